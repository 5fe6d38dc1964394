// Copies of an object with fields added or removed.

/**
 * `{ ...record, ...members }`, for records retained in large numbers. In Node.js 20, each spread
 * with added properties gets its own hidden class, which costs memory and slows property access.
 */
export function withMembers<Content extends object>(
  record: Content,
  members: Partial<NoInfer<Content>>,
): Content {
  return Object.assign({}, record, members);
}

export function without<Content extends object, Name extends keyof Content>(
  record: Content,
  member: Name,
): Omit<Content, Name> {
  const { [member]: dropped, ...rest } = record;
  return dropped === undefined ? { ...rest } : rest;
}

export function byName(one: { readonly name: string }, other: { readonly name: string }): number {
  return Number(one.name > other.name) - Number(one.name < other.name);
}
