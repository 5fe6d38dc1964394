// The accounts of a MySQL or MariaDB user, one for each host, as `SHOW CREATE USER` and
// `SHOW GRANTS` describe them.
import type { MysqlClient } from "./mysql-client.ts";

export interface AuthMethod {
  readonly plugin: string;
  /** The hash or the plugin's argument, as a literal. */
  readonly stored: string | undefined;
}

export interface AccountDefinition {
  /** MariaDB tries several in turn. */
  readonly methods: readonly AuthMethod[];
  /** One clause of `ALTER USER` for each option, always in the same order. */
  readonly options: readonly (string | undefined)[];
  readonly isLocked: boolean;
}

export interface DescribedAccount extends Account, AccountDefinition {
  /** The account, quoted for SQL. */
  readonly name: string;
}

const passwordPlugins =
  /^(mysql_native_password|caching_sha2_password|sha256_password|ed25519|parsec)$/;

/** False for plugins that store no password in the server, such as `unix_socket` and `pam`. */
export function hasPassword({ plugin }: AuthMethod): boolean {
  return passwordPlugins.test(plugin);
}

/** Needs SELECT on the schema `mysql`. */
export async function accountsOf(
  client: MysqlClient,
  username: string,
): Promise<readonly DescribedAccount[]> {
  const noRoles = client.isMariadb ? " AND is_role = 'N'" : "";
  const hosts = await client.run(
    `SELECT Host FROM mysql.user WHERE User = ${client.text(username)}${noRoles}`,
  );
  const accounts: DescribedAccount[] = [];
  for (const host of hosts.map(String)) {
    const name = quotedAccount(username, host);
    accounts.push({ username, host, name, ...(await definitionOf(client, name)) });
  }
  return accounts;
}

export async function dropUser(client: MysqlClient, username: string): Promise<void> {
  for (const { name } of await accountsOf(client, username)) await client.run(`DROP USER ${name}`);
}

const limit = (name: string) => [RegExp(`(?<= )MAX_${name} [-\\d.]+`), `MAX_${name} 0`] as const;

/** Each option's syntax, and the clause that applies when it is absent. */
const options: readonly (readonly [form: RegExp, absent?: string])[] = [
  [/REQUIRE (?:NONE|SSL|X509|(?: ?(?:AND )?(?:ISSUER|SUBJECT|CIPHER) '_*')+)/, "REQUIRE NONE"],
  limit("QUERIES_PER_HOUR"),
  limit("UPDATES_PER_HOUR"),
  limit("CONNECTIONS_PER_HOUR"),
  limit("USER_CONNECTIONS"),
  limit("STATEMENT_TIME"),
  // A bare PASSWORD EXPIRE is the account's state, not an option, so it is not matched.
  [/PASSWORD EXPIRE (?:DEFAULT|NEVER|INTERVAL \d+ DAY)/, "PASSWORD EXPIRE DEFAULT"],
  [/ACCOUNT LOCK/, "ACCOUNT UNLOCK"],
  [/PASSWORD HISTORY \w+/],
  [/PASSWORD REUSE INTERVAL (?:DEFAULT|\d+ DAY)/],
  [/PASSWORD REQUIRE CURRENT(?: DEFAULT| OPTIONAL)?/],
  [/FAILED_LOGIN_ATTEMPTS \d+/, "FAILED_LOGIN_ATTEMPTS 0"],
  [/PASSWORD_LOCK_TIME \w+/, "PASSWORD_LOCK_TIME 0"],
  [/ATTRIBUTE '_*'/],
];

const method =
  /(?:IDENTIFIED (?:WITH|VIA)|OR) ('_*'|\w+)(?: (?:AS|USING) ('_*'|0x\w+))?|IDENTIFIED BY PASSWORD ('_*')/dg;

/** `account` must be quoted for SQL. */
export async function definitionOf(
  client: MysqlClient,
  account: string,
): Promise<AccountDefinition> {
  const statement = (await client.run(`SHOW CREATE USER ${account}`)).join(" ");
  const keywords = masked(statement);
  const at = (range: readonly [number, number] | undefined) => range && statement.slice(...range);
  const methods = Array.from(keywords.matchAll(method), ({ indices = [] }) => ({
    plugin: at(indices[1])?.replaceAll("'", "") ?? "mysql_native_password",
    stored: at(indices[2] ?? indices[3]),
  }));
  return {
    // MariaDB names no plugin for an account without a password.
    methods:
      methods.length > 0 ? methods : [{ plugin: "mysql_native_password", stored: undefined }],
    options: options.map(([form, absent]) => {
      const found = form.exec(keywords);
      const clause = found ? at([found.index, found.index + found[0].length]) : absent;
      return clause?.replace(/^MAX_/, "WITH MAX_");
    }),
    isLocked: keywords.includes(" ACCOUNT LOCK"),
  };
}

/** Formats `user@host`, quoted as in statements and in the output of `SHOW GRANTS`. */
export function quotedAccount(username: string, host: string, quote = "`"): string {
  const quoted = (name: string): string => quote + name.replaceAll(quote, quote + quote) + quote;
  return `${quoted(username)}@${quoted(host)}`;
}

/** Account options that MariaDB lists with global grants. Keeps `GRANT OPTION`, a privilege. */
const listedOptions =
  / (?:IDENTIFIED|REQUIRE) .*?(?= WITH GRANT OPTION|$)| (?:WITH )?MAX_[A-Z_]+ [-\d.]+/g;

/**
 * Rewrites a `SHOW GRANTS` line of `from` for `to`: a `GRANT`, `SET DEFAULT ROLE` or `REVOKE`. No
 * other name in the line can be mistaken for the account, because quotes in names are doubled.
 */
export function grantFor(line: string, from: Account, to: Account): string {
  const account = quotedAccount(to.username, to.host);
  for (const quote of ["`", "'"]) {
    for (const word of [" TO ", " FOR ", " FROM "]) {
      const mark = word + quotedAccount(from.username, from.host, quote);
      const at = line.indexOf(mark);
      if (at === -1) continue;
      const rest = line.slice(at + mark.length).replace(listedOptions, "");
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

/** Gives an account exactly the privileges of `wanted`: lines of `SHOW GRANTS`, written for it. */
export async function setGrants(
  { run }: Pick<MysqlClient, "run">,
  account: Account,
  wanted: readonly string[],
): Promise<void> {
  const present = async (): Promise<readonly string[]> => {
    const lines = await run(`SHOW GRANTS FOR ${quotedAccount(account.username, account.host)}`);
    return lines.map((line) => grantFor(String(line), account, account));
  };
  const grantMissing = async (there: readonly string[]): Promise<readonly string[]> => {
    const missing = wanted.filter((grant) => !there.includes(grant));
    for (const grant of missing) await run(grant);
    return missing.length === 0 ? there : await present();
  };
  // Grant first, so that an active user never lacks a privilege. Grant again afterwards, because
  // revoking ALL removes too much.
  const excess = revocations(await grantMissing(await present()), wanted, account);
  for (const revoke of excess) await run(revoke);
  if (excess.length > 0) await grantMissing(await present());
}

/**
 * The statements that revoke each privilege that is in `there` but not in `wanted`. Both lists are
 * lines of `SHOW GRANTS`, written for this account.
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
  // A REVOKE line is MySQL's partial revoke: an exception to a global privilege.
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
export function itemsOf(list: string): readonly string[] {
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
