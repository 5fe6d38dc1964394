// The accounts of a MySQL or MariaDB user, one for each host, as `SHOW CREATE USER` describes them.
import type { MysqlClient } from "./mysql-client.ts";
import { masked, quotedAccount, type Account } from "./mysql-grants.ts";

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
  /** As it stands in a statement. */
  readonly name: string;
}

const passwordPlugins =
  /^(mysql_native_password|caching_sha2_password|sha256_password|ed25519|parsec)$/;

/** Others, such as `unix_socket` and `pam`, keep no password in the server. */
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

/** How each option is written, and its value where it is absent. */
const options: readonly (readonly [form: RegExp, absent?: string])[] = [
  [/REQUIRE (?:NONE|SSL|X509|(?: ?(?:AND )?(?:ISSUER|SUBJECT|CIPHER) '_*')+)/, "REQUIRE NONE"],
  limit("QUERIES_PER_HOUR"),
  limit("UPDATES_PER_HOUR"),
  limit("CONNECTIONS_PER_HOUR"),
  limit("USER_CONNECTIONS"),
  limit("STATEMENT_TIME"),
  // A password that has expired is the account's state, and no option.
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

/** `account`: as it stands in a statement. */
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
