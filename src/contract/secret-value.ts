// The value of one version of a secret, which is either text or bytes.

export interface Value {
  readonly secretString?: string | undefined;
  readonly secretBinary?: Uint8Array | undefined;
}

export function isSameValue(one: Value, other: Value): boolean {
  const [ours, theirs] = [one.secretBinary, other.secretBinary];
  return (
    one.secretString === other.secretString &&
    ours?.length === theirs?.length &&
    (ours?.every((byte, at) => byte === theirs?.[at]) ?? true)
  );
}
