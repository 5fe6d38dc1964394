// The secrets that a grant covers, as one string, its "prefix":
//
//   (empty)             every secret
//   shop/               a folder
//   shop/db$            one secret
//   shop/ shop/pci/     a folder without some of the folders inside it
//   key:ID              no secret, but the use of a key for the holder's own data
//
// No name has a dollar sign, a space or a colon. So `startsWith` orders folders and secrets alike.

export function secretPrefix(name: string): string {
  return `${name}$`;
}

/** The secret's name, if the prefix stands for one secret. */
export function secretOf(prefix: string): string | undefined {
  return prefix.endsWith("$") ? prefix.slice(0, -1) : undefined;
}

export function keyPrefix(keyId: string): string {
  return `key:${keyId}`;
}

/** The key's ID, if the prefix stands for a key. */
export function keyOf(prefix: string): string | undefined {
  return prefix.startsWith(keyPrefix("")) ? prefix.slice(keyPrefix("").length) : undefined;
}

export function withExceptions(prefix: string, exceptions: readonly string[]): string {
  return [prefix, ...exceptions].join(" ");
}

export function withoutExceptions(prefix: string): string {
  return prefix.split(" ", 1)[0] ?? "";
}

export function exceptionsOf(prefix: string): readonly string[] {
  return prefix.split(" ").slice(1);
}

/** As a user writes it. */
export function prefixText(prefix: string): string {
  const whole = withoutExceptions(prefix);
  return whole === "" ? "*" : (secretOf(whole) ?? whole);
}

export function includesSecret(prefix: string, name: string): boolean {
  return contains(prefix, secretPrefix(name));
}

/** Whether a folder or a secret's prefix is inside `prefix`, and outside its exceptions. */
export function contains(prefix: string, inner: string): boolean {
  const isIn = (scope: string): boolean => inner.startsWith(scope);
  return isIn(withoutExceptions(prefix)) && !exceptionsOf(prefix).some(isIn);
}

/** The prefix of an environment's source, which is a folder or a secret's name. */
export function sourcePrefix(source: string): string {
  return source.endsWith("/") ? source : secretPrefix(source);
}

/** Whether one prefix contains the other. */
export function overlaps(one: string, other: string): boolean {
  return one.startsWith(other) || other.startsWith(one);
}
