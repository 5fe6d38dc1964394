// The role of a leased secret in MySQL and MariaDB: what it lets a holder do, and what its members
// need besides their membership.
import {
  quoted,
  ignoreLasting,
  isLasting,
  misconfigured,
  displayText,
  definitionOf,
  itemsOf,
  masked,
  quotedAccount,
  setGrants,
  type MysqlClient,
} from "../../rotation/api.ts";
import type { Definer } from "./leased-users.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

/** A line of `SHOW GRANTS` with privileges. A REVOKE is an exception to a global privilege. */
interface Privileges {
  readonly isRevoke: boolean;
  readonly items: readonly string[];
  /** Unquoted, and undefined for `*`. */
  readonly schema: string | undefined;
  /** The line up to its grantee. */
  readonly start: string;
}

function privilegesIn(line: string): readonly Privileges[] {
  const form = /^(GRANT|REVOKE) (.+?) ON (?:[A-Z ]+ )?(\*|'_*')\S* (?:TO|FROM) /d.exec(
    masked(line),
  );
  if (form === null) return [];
  const [start = "", , list = "", schema = ""] = Array.from(form.indices ?? [], (range) =>
    line.slice(...(range ?? [0, 0])),
  );
  const unquoted = schema === "*" ? undefined : schema.slice(1, -1);
  return [{ isRevoke: form[1] === "REVOKE", items: itemsOf(list), schema: unquoted, start }];
}

/** On the grant tables or the whole server, any other privilege can create or keep an account. */
const reading =
  /^(USAGE|SELECT|REFERENCES|PROCESS|CREATE TEMPORARY TABLES|SHOW[ _].*|REPLICATION (CLIENT|SLAVE|REPLICA)|.* MONITOR)( \(|$)/;
const defining = /^(ALL PRIVILEGES|CREATE VIEW|CREATE ROUTINE|TRIGGER|EVENT)$/;

/** A schema in a grant is a pattern of LIKE. */
function covers({ schema = "%" }: Privileges, name: string): boolean {
  const form = schema.replaceAll(/\\?./gs, (each) => {
    if (each === "%") return ".*";
    return each === "_" ? "." : RegExp.escape(each.slice(-1));
  });
  return RegExp(`^${form}$`, "is").test(name);
}

/** Tests whether the members of `role` have any privilege in a schema. */
export async function schemaTest(
  client: MysqlClient,
  role: string,
): Promise<(schema: string) => boolean> {
  const all = (await grantsOfMembers(client, role).catch(ignoreLasting))?.flatMap(privilegesIn);
  return (schema) => all?.some((each) => each.items[0] !== "USAGE" && covers(each, schema)) ?? true;
}

/** Every member has these: the role's, those of the roles granted to it, and those of everyone. */
async function grantsOfMembers(client: MysqlClient, role: string): Promise<readonly string[]> {
  const { run, text } = client;
  const show = `SHOW GRANTS FOR ${text(role)}`;
  if (client.isMariadb) {
    const everyone = (await run("SHOW GRANTS FOR PUBLIC").catch(ignoreLasting)) ?? [];
    return [...(await run(show)), ...everyone].map(String);
  }
  const granted = await run(
    "SELECT CONCAT(QUOTE(FROM_USER), '@', QUOTE(FROM_HOST)) FROM mysql.role_edges " +
      `WHERE TO_USER = ${text(role)} AND TO_HOST = '%'`,
  );
  const own = await run(granted.length === 0 ? show : `${show} USING ${granted.join(", ")}`);
  const mandatory = (await run("SELECT @@GLOBAL.mandatory_roles")).join();
  const everyone =
    mandatory === "" ? [] : await run(`${show} USING ${mandatory}`).catch(ignoreLasting);
  return [...own, ...(everyone ?? [])].map(String);
}

/** The first line that lets a member create a user, pass on its rights or block a revocation. */
function dangerAmong(lines: readonly string[]): string | undefined {
  const withheld = lines
    .flatMap(privilegesIn)
    .flatMap(({ isRevoke, schema, items }) => (isRevoke && schema === "mysql" ? items : []));
  const isDanger = (each: Privileges): boolean =>
    !each.isRevoke &&
    covers(each, "mysql") &&
    each.items.some((item) => !reading.test(item) && !withheld.includes(item));
  return lines.find(
    (line) =>
      /^GRANT PROXY | WITH (GRANT|ADMIN) OPTION/.test(masked(line)) ||
      privilegesIn(line).some(isDanger),
  );
}

function canDefine(lines: readonly string[]): boolean {
  return lines
    .flatMap(privilegesIn)
    .some(({ isRevoke, items }) => !isRevoke && items.some((item) => defining.test(item)));
}

/** As `LeasedUsers.checkRole`. */
export async function checkLeasedRole(
  client: MysqlClient,
  role: string,
): Promise<readonly string[]> {
  const { run, text, isMariadb } = client;
  // A role of MySQL is a locked account.
  const flags = await run(
    isMariadb
      ? `SELECT is_role FROM mysql.user WHERE User = ${text(role)} ORDER BY 1 DESC`
      : `SELECT account_locked FROM mysql.user WHERE User = ${text(role)} AND Host = '%'`,
  );
  const [isRole] = flags.map(String);
  if (isRole === undefined) throw misconfigured(`The role ${quoted(role)} does not exist.`);
  if (isRole !== "Y") {
    throw misconfigured(`${quoted(role)} can log in. Use a role made with CREATE ROLE.`);
  }
  const grants = await grantsOfMembers(client, role);
  const danger = dangerAmong(grants);
  if (danger !== undefined) {
    throw misconfigured(
      `The role ${quoted(role)} can create roles or users, pass on its privileges, or block a revocation (${displayText(danger, [])}). Use a role with privileges only on the application's databases.`,
    );
  }
  if (!canDefine(grants)) return [];
  return [
    `A view, routine, trigger or event needs the login that defined it, so that account stays, locked, when its lease ends. Later logins can use and replace such an object, but not ALTER a view, read the body of a routine or load a dump that names a DEFINER. ${quotedCommand("doctor")} names each.`,
  ];
}

/** As `LeasedUsers.align`. */
export async function alignWithRole(
  client: MysqlClient,
  role: string,
  usernames: readonly string[],
): Promise<readonly string[]> {
  const failures = new Set<string>();
  const run: MysqlClient["run"] = (statement) =>
    client.run(statement).catch((error: unknown) => {
      if (!isLasting(error)) throw error;
      // A role keeps its privileges on a table that is dropped.
      if (!error.message.includes("doesn't exist")) failures.add(error.message);
      return [];
    });
  await (client.isMariadb ? copyPrivileges : copyLimits)({ ...client, run }, role, usernames);
  const [failure] = failures;
  if (failure === undefined) return [];
  return [
    client.isMariadb
      ? `Views, routines, triggers and events that a login defines will fail, because MariaDB ignores a definer's role, and Holdfast cannot give logins the privileges of ${quoted(role)}: ${failure}. Grant those to the superuser WITH GRANT OPTION, or define such objects with DEFINER = CURRENT_ROLE.`
      : `Logins lack a limit of the role ${quoted(role)}: ${failure}.`,
  ];
}

/** A role of MySQL is an account, and can require TLS or have limits, which are not inherited. */
async function copyLimits(
  client: MysqlClient,
  role: string,
  usernames: readonly string[],
): Promise<void> {
  const { options } = await definitionOf(client, quotedAccount(role, "%"));
  const accounts = usernames.map((username) => quotedAccount(username, "%")).join(", ");
  for (const clause of options) {
    if (!/^REQUIRE (?!NONE)|^WITH \w+ [1-9]/.test(clause ?? "")) continue;
    await client.run(`ALTER USER IF EXISTS ${accounts} ${clause}`);
  }
}

/** MariaDB runs an object with its definer's own privileges, without those of any role. */
async function copyPrivileges(
  client: MysqlClient,
  role: string,
  usernames: readonly string[],
): Promise<void> {
  const { run, text } = client;
  const lines = (await run(`SHOW GRANTS FOR ${text(role)}`)).map(String);
  const among = `WHERE Host = '%' AND User IN (${usernames.map(text).join(", ")})`;
  // A user that has copies must also lose what the role loses.
  const tables = canDefine(lines) ? ["user"] : ["db", "tables_priv", "procs_priv"];
  const users = await run(
    tables.map((table) => `SELECT User FROM mysql.${table} ${among}`).join(" UNION "),
  );
  const starts = lines
    .flatMap(privilegesIn)
    .flatMap(({ items, start }) => (items[0] === "USAGE" ? [] : start));
  const name = `\`${role.replaceAll("`", "``")}\``;
  for (const username of users.map(String)) {
    const account = quotedAccount(username, "%");
    await setGrants(client, { username, host: "%" }, [
      `GRANT ${name} TO ${account}`,
      `SET DEFAULT ROLE ${name} FOR ${account}`,
      ...starts.map((start) => start + account),
    ]);
  }
}

const objectKinds = {
  view: ["VIEWS", "TABLE_SCHEMA", "TABLE_NAME"],
  routine: ["ROUTINES", "ROUTINE_SCHEMA", "ROUTINE_NAME"],
  trigger: ["TRIGGERS", "TRIGGER_SCHEMA", "TRIGGER_NAME"],
  event: ["EVENTS", "EVENT_SCHEMA", "EVENT_NAME"],
};

/** By user, one object of each kind: a holder can define any number. */
async function definedBy(
  client: MysqlClient,
  prefix: string,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = new Map<string, string[]>();
  for (const [kind, [table, schema, name]] of Object.entries(objectKinds)) {
    const rows = await client.run(
      `/*M! SET STATEMENT max_statement_time = 0 FOR */ SELECT CAST(CONCAT(DEFINER, ' ', COUNT(*), ' ',
        MIN(CONCAT(${schema}, '.', ${name}))) AS BINARY) FROM information_schema.${table}
        WHERE INSTR(DEFINER, ${client.text(prefix)}) = 1 GROUP BY DEFINER`,
    );
    for (const row of rows) {
      const [, username = "", count, object = ""] = /^(.*?)@% (\d+) (.*)/s.exec(String(row)) ?? [];
      const more = count === "1" ? "" : ` and ${Number(count) - 1} more`;
      const named = `the ${kind} ${quoted(displayText(object, []))}${more}`;
      if (username !== "") found.set(username, [...(found.get(username) ?? []), named]);
    }
  }
  return found;
}

export async function definersAmong(
  client: MysqlClient,
  prefix: string,
): Promise<readonly Definer[]> {
  const found = await definedBy(client, prefix);
  if (found.size === 0) return [];
  const isLocked = client.isMariadb
    ? "global_priv WHERE JSON_EXTRACT(Priv, '$.account_locked') = TRUE"
    : "user WHERE account_locked = 'Y'";
  const locked = await client.run(
    `SELECT User FROM mysql.${isLocked} AND INSTR(User, ${client.text(prefix)}) = 1`,
  );
  const definer = client.isMariadb
    ? "create it again with DEFINER = CURRENT_ROLE"
    : "have an administrator create it again with the role as its DEFINER";
  return [...found].map(([username, objects]) => ({
    username,
    isLocked: locked.map(String).includes(username),
    remedy: `${username} is the DEFINER of ${objects.join(", ")}. These go on running with the role's privileges, and keep the account after its lease. Drop each, or ${definer}.`,
  }));
}
