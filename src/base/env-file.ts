// An env file: lines such as `export NAME='value'`, which a POSIX shell can source and which can be
// read without one.

/** The pieces of a shell word: in single quotes, in double quotes, escaped, or bare. */
const piece = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\;])/g;
const assignment = RegExp(
  String.raw`^(?:export\s+)?(\w+)\s*=(?:\s+(?![\s#]))?((?:${piece.source})*);?(?:\s+#.*)?$`,
);

/** The variables that it sets, with or without `export`. Nothing is expanded or run. */
export function variablesIn(text: string): Readonly<Record<string, string>> {
  const variables: Record<string, string> = {};
  for (const line of text.split("\n")) {
    const [, name, word = ""] = assignment.exec(line.trim()) ?? [];
    if (name === undefined) continue;
    const pieces = Array.from(
      word.matchAll(piece),
      ([, single, double, escaped, bare]) =>
        single ?? double?.replaceAll(/\\([$`"\\])/g, "$1") ?? escaped ?? bare,
    );
    variables[name] = pieces.join("");
  }
  return variables;
}

export function renderEnvFile(variables: object): string {
  return Object.entries(variables)
    .map(([name, value]) => `export ${name}=${shellQuoted(String(value))}\n`)
    .join("");
}

/** Inside single quotes, only a single quote is special. */
export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Quoted only if a shell would otherwise change it. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : shellQuoted(text);
}
