// Copies of an object with fields added or removed.

/**
 * `{ ...record, ...members }`, for records that are kept by the thousand. In Node.js 20 a spread
 * that is added to has a hidden class of its own, which costs memory and slows every reader down.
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
