// Optional fields are absent rather than empty, in requests and in stored records.

/** Returns the list or the string, or undefined if it is empty or absent. */
export function unlessEmpty<Value extends string | readonly unknown[]>(
  value: Value | null | undefined,
): Value | undefined {
  return value?.length ? value : undefined;
}
