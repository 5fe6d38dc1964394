// An env file: lines such as `export NAME='value'`, which a POSIX shell can source and which can be
// read without one.

/** The variables that it sets. Other lines are ignored. */
export function variablesIn(text: string): Readonly<Record<string, string>> {
  const variables: Record<string, string> = {};
  for (const line of text.split("\n")) {
    const [, name, quoted] = /^export ([A-Z0-9_]+)='(.*)'$/.exec(line) ?? [];
    if (name !== undefined && quoted !== undefined) {
      variables[name] = quoted.replaceAll(`'\\''`, "'");
    }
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
