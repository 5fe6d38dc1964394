// Completes a name without its kind, for the command line and the console.

/** Returns those of `names` that `bare` may mean, such as `group/leads` for `leads`. */
export function findByBareName(bare: string, names: readonly string[]): readonly string[] {
  const fold = (text: string): string => (bare.includes("@") ? text.toLowerCase() : text);
  return [...new Set(names)].filter(
    (name) => fold(name.slice(name.indexOf("/") + 1)) === fold(bare),
  );
}
