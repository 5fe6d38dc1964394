// What a caught value says about itself.

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : "unknown error";
}

/** The `code` of a system error, such as `ENOENT`. */
export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && "code" in error ? String(error.code) : undefined;
}
