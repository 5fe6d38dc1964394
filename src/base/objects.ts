// Copies an object without one field, and sorts objects by name.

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
