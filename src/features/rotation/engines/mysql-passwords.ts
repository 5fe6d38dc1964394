// Sets and compares passwords of MySQL and MariaDB accounts. MariaDB logs statements verbatim, so
// it is sent hashes where possible. MySQL redacts passwords in its logs.
import { createHash } from "node:crypto";
import { isSameSecret } from "../../../base/same-secret.ts";
import type { Credential, PasswordChange } from "../strategies/database-engine.ts";
import { quoted } from "../functions/login.ts";
import {
  ignoreLasting,
  isLasting,
  misconfigured,
  RotationError,
} from "../functions/rotation-function.ts";
import { displayText } from "../functions/target-failure.ts";
import { throwAwayName } from "../strategies/throw-away-login.ts";
import { ed25519Hash } from "./mariadb-ed25519.ts";
import {
  accountsOf,
  definitionOf,
  hasPassword,
  type AuthMethod,
  type DescribedAccount,
} from "./mysql-accounts.ts";
import type { MysqlClient } from "./mysql-client.ts";

/** The account that the server matched this login to. */
const own = "CURRENT_USER()";

/** A user without privileges can change one password of one account, with `SET PASSWORD` only. */
export async function setOwnPassword(
  client: MysqlClient,
  { password, former }: PasswordChange,
): Promise<void> {
  const set = (value: string) =>
    client.run(`SET PASSWORD FOR ${own} = ${value}`, [password, former]);
  if (client.isMariadb) {
    const hash = hashOf(await ownPlugin(client), password);
    const clear = `PASSWORD(${client.text(password)})`;
    if (hash === undefined || !(await takesHashes(client))) await set(clear);
    // An expired session cannot query whether a plugin validates passwords.
    else if (!(await set(`'${hash}'`).catch(ignoreLasting))) await set(clear);
    return;
  }
  await set(client.text(password)).catch(async (error: unknown) => {
    // PASSWORD REQUIRE CURRENT. Releases before 8.0.13 do not know the clause.
    if (!isLasting(error) || !error.message.includes("REPLACE")) throw error;
    await set(`${client.text(password)} REPLACE ${client.text(former)}`);
  });
  // Discards any secondary password. A user who may retain one may also discard it.
  await client.run(`ALTER USER ${own} DISCARD OLD PASSWORD`).catch(ignoreLasting);
}

/** Throws `misconfigured` for a MariaDB account with several passwords. */
export async function ownPlugin(client: MysqlClient): Promise<string> {
  if (client.isExpired) return client.usedEd25519 ? "ed25519" : "mysql_native_password";
  const [first, ...others] = (await definitionOf(client, own)).methods.filter(hasPassword);
  if (others.length === 0) return first?.plugin ?? "";
  throw misconfigured(
    "The account has a password for each of several plugins, and can change only the first " +
      "itself: add masterarn to the secret.",
  );
}

/** Whether `SET PASSWORD` by the user would leave the old password valid somewhere. */
export async function hasSeveralPasswords(client: MysqlClient, username: string): Promise<boolean> {
  const methods = (await accountsOf(client, username)).flatMap((account) => account.methods);
  return methods.filter(hasPassword).length > 1 || (await hasSecondary(client, username));
}

/** Whether the user has a secondary password (MySQL: `RETAIN CURRENT PASSWORD`). */
async function hasSecondary(
  { run, text, isMariadb }: MysqlClient,
  username: string,
): Promise<boolean> {
  if (isMariadb) return false;
  const found = await run(
    `SELECT 1 FROM mysql.user WHERE User = ${text(username)} ` +
      "AND JSON_CONTAINS_PATH(User_attributes, 'one', '$.additional_password')",
  ).catch(ignoreLasting);
  return found !== undefined && found.length > 0;
}

/** Sets the password of each account that has one, in one statement. */
export async function setPasswords(
  client: MysqlClient,
  accounts: readonly DescribedAccount[],
  { username, password }: Credential,
): Promise<void> {
  const changed = accounts.filter(({ methods }) => methods.some(hasPassword));
  if (changed.length === 0) {
    throw misconfigured(
      `No account of ${quoted(username)} has a password. Check the username and its plugin.`,
    );
  }
  const clauseOf = ({ methods }: DescribedAccount) => identification(client, methods, password);
  await alterUsers(client, changed, clauseOf, [password]);
  for (const { name, isLocked } of changed) {
    // Ends a lockout that wrong passwords caused. An operator's ACCOUNT LOCK stays.
    if (!isLocked) await client.run(`ALTER USER ${name} ACCOUNT UNLOCK`).catch(ignoreLasting);
  }
  if (!(await hasSecondary(client, username))) return;
  for (const { name } of changed) await client.run(`ALTER USER ${name} DISCARD OLD PASSWORD`);
}

/** Alters all accounts in one statement. A `misconfigured` error names them. */
export async function alterUsers(
  client: MysqlClient,
  accounts: readonly DescribedAccount[],
  clauseOf: (account: DescribedAccount) => Promise<string> | string,
  secrets: readonly string[] = [],
): Promise<void> {
  const clauses: string[] = [];
  for (const account of accounts) clauses.push(`${account.name} ${await clauseOf(account)}`);
  await client.run(`ALTER USER ${clauses.join(", ")}`, secrets).catch((error: unknown) => {
    if (!isLasting(error)) throw error;
    const names = displayText(accounts.map(({ name }) => name).join(", "), []);
    throw misconfigured(`Cannot change ${names}: ${error.message}`);
  });
}

/** The `IDENTIFIED` clause for these plugins with this password. */
export async function identification(
  client: MysqlClient,
  methods: readonly AuthMethod[],
  password: string,
): Promise<string> {
  const text = client.text(password);
  const withHashes = client.isMariadb && (await takesHashes(client));
  const clauses = methods.map((method) => {
    const { plugin, stored } = method;
    if (!hasPassword(method)) return stored === undefined ? plugin : `${plugin} AS ${stored}`;
    if (!client.isMariadb) return `${plugin} BY ${text}`;
    const hash = withHashes ? hashOf(plugin, password) : undefined;
    return `${plugin} USING ${hash === undefined ? `PASSWORD(${text})` : `'${hash}'`}`;
  });
  return `IDENTIFIED WITH ${clauses.join(client.isMariadb ? " OR " : " AND IDENTIFIED WITH ")}`;
}

/** Makes `IDENTIFIED` clauses for the server's default plugin. */
export async function defaultIdentification(
  client: MysqlClient,
): Promise<(password: string) => string> {
  const withHashes = client.isMariadb && (await takesHashes(client));
  return (password) => {
    const hash = withHashes ? hashOf("mysql_native_password", password) : undefined;
    return `IDENTIFIED BY ${hash === undefined ? client.text(password) : `PASSWORD '${hash}'`}`;
  };
}

/** `logsIn`: tries a login to the same server. */
export async function holdsPassword(
  client: MysqlClient,
  { username, password }: Credential,
  logsIn: (credential: Credential) => Promise<boolean>,
): Promise<"all" | "some" | "none"> {
  const methods = (await accountsOf(client, username)).flatMap((account) => account.methods);
  const matches = async ({ plugin, stored }: AuthMethod): Promise<boolean> => {
    const hash = hashOf(plugin, password);
    if (stored === undefined) return false;
    if (hash !== undefined) return isSameSecret(Buffer.from(stored), Buffer.from(`'${hash}'`));
    if (client.isMariadb) return false;
    // The server compares a salted hash for us, on a temporary account without any privilege.
    const probe = throwAwayName();
    await client.run(`CREATE USER ${probe} IDENTIFIED WITH ${plugin} AS ${stored}`, [stored]);
    try {
      return await logsIn({ username: probe, password });
    } finally {
      await client.run(`DROP USER ${probe}`);
    }
  };
  const results: boolean[] = [];
  for (const method of methods.filter(hasPassword)) results.push(await matches(method));
  if (!results.includes(true)) return "none";
  return results.includes(false) ? "some" : "all";
}

/** The minimums of MySQL's and MariaDB's password policies, and the characters that each counts. */
const policyMinimums = [
  ["validate_password.length", /./g],
  ["validate_password.number_count", /\d/g],
  ["validate_password.special_char_count", /[^a-z\d]/gi],
  ["validate_password.mixed_case_count", /[a-z]/g],
  ["validate_password.mixed_case_count", /[A-Z]/g],
  ["simple_password_check_minimal_length", /./g],
  ["simple_password_check_digits", /\d/g],
  ["simple_password_check_other_characters", /[^a-z\d]/gi],
  ["simple_password_check_letters_same_case", /[a-z]/g],
  ["simple_password_check_letters_same_case", /[A-Z]/g],
] as const;

/** Throws `refused` if `password` violates the policy settings that any user can read. */
export async function requirePolicyMet(client: MysqlClient, password: string): Promise<void> {
  const setting = async (variable: string): Promise<unknown> =>
    (await client.run(`SELECT @@GLOBAL.${variable}`).catch(ignoreLasting))?.[0];
  // The LOW policy checks only the length.
  const isLow = (await setting("validate_password.policy")) === "LOW";
  for (const [variable, counted] of isLow ? policyMinimums.slice(0, 1) : policyMinimums) {
    const minimum = Number((await setting(variable)) ?? 0);
    if (minimum <= (password.match(counted)?.length ?? 0)) continue;
    throw new RotationError(
      "refused",
      `Generated passwords do not satisfy the current policy: ${variable} is ${minimum}. ` +
        "Set passwordLength or excludeCharacters in the secret.",
    );
  }
}

/** Whether the server accepts hashes. A password validation plugin needs the plaintext. */
async function takesHashes({ run, isExpired }: MysqlClient): Promise<boolean> {
  if (isExpired) return true;
  const [validators] = await run(
    "SELECT COUNT(*) FROM information_schema.PLUGINS " +
      "WHERE PLUGIN_TYPE = 'PASSWORD VALIDATION' AND PLUGIN_STATUS = 'ACTIVE'",
  );
  return Number(validators) === 0;
}

/** The hash that `plugin` stores. Undefined for plugins that use a salt. */
function hashOf(plugin: string, password: string): string | undefined {
  if (plugin === "ed25519") return ed25519Hash(password);
  if (plugin !== "mysql_native_password") return undefined;
  const once = createHash("sha1").update(password).digest();
  return `*${createHash("sha1").update(once).digest("hex").toUpperCase()}`;
}
