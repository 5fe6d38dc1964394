// The rights of a MySQL or MariaDB account as the server writes them down (`SHOW GRANTS`), written
// for another account.

/** An account as statements and `SHOW GRANTS` have it: a name, and where it may come from. */
export function quotedAccount(username: string, host: string, quote = "`"): string {
  const quoted = (name: string): string => quote + name.replaceAll(quote, quote + quote) + quote;
  return `${quoted(username)}@${quoted(host)}`;
}

/** MariaDB lists the account's options with its global rights. Only `GRANT OPTION` is a right. */
const options =
  / (?:IDENTIFIED|REQUIRE) .*?(?= WITH GRANT OPTION|$)| (?:WITH )?MAX_[A-Z_]+ [-\d.]+/g;

/**
 * One line of the rights of `from`, for `to`: a `GRANT`, a `SET DEFAULT ROLE` or a `REVOKE`. A name
 * in it cannot pass for the account, for quotes in names are doubled.
 */
export function grantFor(line: string, from: Account, to: Account): string {
  const account = quotedAccount(to.username, to.host);
  for (const quote of ["`", "'"]) {
    for (const word of [" TO ", " FOR ", " FROM "]) {
      const mark = word + quotedAccount(from.username, from.host, quote);
      const at = line.indexOf(mark);
      if (at === -1) continue;
      const rest = line.slice(at + mark.length).replace(options, "");
      return line.slice(0, at) + word + account + rest;
    }
  }
  return line;
}

export interface Account {
  readonly username: string;
  readonly host: string;
}

/** The same string with the inside of all quotes blanked, so that a search finds only keywords. */
export function masked(statement: string): string {
  return statement.replaceAll(
    /`(?:[^`]|``)*`|'(?:[^'\\]|\\.|'')*'/gs,
    (quoted) => `'${"_".repeat(quoted.length - 2)}'`,
  );
}

/**
 * The statements that take from an account each single right which it has and should not have.
 * Both lists are lines of `SHOW GRANTS`, written for that account.
 */
export function revocations(
  there: readonly string[],
  wanted: readonly string[],
  { username, host }: Account,
): readonly string[] {
  const account = quotedAccount(username, host);
  const kept = new Set(wanted.flatMap((line) => rightsIn(line, account)).map(({ key }) => key));
  const rights = there.flatMap((line) => rightsIn(line, account));
  return [...new Set(rights.filter(({ key }) => !kept.has(key)).map(({ undo }) => undo))];
}

interface Right {
  readonly key: string;
  readonly undo: string;
}

function rightsIn(line: string, account: string): readonly Right[] {
  if (line.startsWith("SET DEFAULT ROLE")) {
    return [{ key: line, undo: `SET DEFAULT ROLE NONE FOR ${account}` }];
  }
  const form = /^(GRANT|REVOKE) (.+?)( ON .+)? (?:TO|FROM) '_*'@'_*'(.*)$/ds.exec(masked(line));
  const [verb, list = "", object = "", option = ""] = [1, 2, 3, 4].map((group) =>
    line.slice(...(form?.indices?.[group] ?? [0, 0])),
  );
  const hasOption = option.includes(" OPTION");
  const items = itemsOf(list).filter((item) => item !== "" && item !== "USAGE");
  // A REVOKE line is MySQL's exception from a global privilege.
  const undo = (item: string): string =>
    verb === "GRANT"
      ? `REVOKE ${item}${object} FROM ${account}`
      : `GRANT ${item}${object} TO ${account}`;
  const plain = items.map((item) => ({ key: undo(item), undo: undo(item) }));
  if (!hasOption) return plain;
  if (object === "" || list === "PROXY") {
    return [...plain, ...plain.map((right) => ({ ...right, key: `${right.key} OPTION` }))];
  }
  return [...plain, { key: undo("GRANT OPTION"), undo: undo("GRANT OPTION") }];
}

/** `SELECT (a, b), INSERT` has the items `SELECT (a)`, `SELECT (b)` and `INSERT`. */
function itemsOf(list: string): readonly string[] {
  const pieces = (text: string, pattern: RegExp): readonly string[] =>
    Array.from(masked(text).matchAll(pattern), ({ 0: found, index }) =>
      text.slice(index, index + found.length).trim(),
    );
  return pieces(list, /(?:[^,(]|\([^)]*\))+/g).flatMap((item) => {
    const [, privilege, columns] = /^([A-Z]+) \((.*)\)$/s.exec(item) ?? [];
    if (columns === undefined) return [item];
    return pieces(columns, /[^,]+/g).map((column) => `${privilege ?? ""} (${column})`);
  });
}
