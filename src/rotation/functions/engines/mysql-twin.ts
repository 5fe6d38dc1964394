// Makes one MySQL or MariaDB user like another: the same hosts, plugins, options and privileges.
import { systemEntropy } from "../../../base/entropy.ts";
import type { TwinChange } from "../database-engine.ts";
import { shown } from "../login.ts";
import { RotationError } from "../rotation-function.ts";
import { accountsOf, definitionOf, type DescribedAccount } from "./mysql-accounts.ts";
import type { MysqlClient } from "./mysql-client.ts";
import { grantFor, quotedAccount, revocations, type Account } from "./mysql-grants.ts";
import { identification, setPasswords } from "./mysql-passwords.ts";

/** Nothing here is undone when it stops halfway, so the password comes last. */
export async function setTwin(client: MysqlClient, change: TwinChange): Promise<void> {
  const { username, twin, rights } = change;
  const twins = await accountsOf(client, twin);
  if (twins.length === 0) {
    throw new RotationError("misconfigured", `There is no account of ${shown(twin)} to copy.`);
  }
  const there = await accountsOf(client, username);
  if (there.length === 0 || rights === "of_twin") {
    await setPasswords(client, await makeClones(client, change, { twins, there }), change);
    return;
  }
  // The clone is in use until this rotation ends: it keeps its hosts, plugins and password.
  for (const first of there) {
    const clone = twins.find(({ host }) => host === first.host);
    if (clone !== undefined && !first.isLocked) await makeAlike(client, first, clone);
  }
  await setPasswords(client, there, change);
}

/** Returns the accounts with the plugins that they are to have. */
async function makeClones(
  client: MysqlClient,
  { username, password }: TwinChange,
  { twins, there }: Record<"twins" | "there", readonly DescribedAccount[]>,
): Promise<readonly DescribedAccount[]> {
  const clones: DescribedAccount[] = [];
  for (const model of twins) {
    const name = quotedAccount(username, model.host);
    clones.push({ ...model, username, name });
    if (!there.some(({ host }) => host === model.host)) {
      // Nobody knows this password, and it meets every rule that the coming one meets.
      const unknown = systemEntropy.uuid() + password;
      const identified = await identification(client, model.methods, unknown);
      await client.run(`CREATE USER ${name} ${identified}`, [unknown, password]);
    }
    const clone = { username, host: model.host, name, ...(await definitionOf(client, name)) };
    await makeAlike(client, model, clone);
  }
  for (const { host, name } of there) {
    if (!twins.some((model) => model.host === host)) await client.run(`DROP USER ${name}`);
  }
  return clones;
}

async function makeAlike(
  client: MysqlClient,
  from: DescribedAccount,
  to: DescribedAccount,
): Promise<void> {
  for (const [index, clause] of from.options.entries()) {
    if (clause !== undefined && clause !== to.options[index]) {
      await client.run(`ALTER USER ${to.name} ${clause}`);
    }
  }
  const grantsOf = async (account: DescribedAccount): Promise<readonly string[]> => {
    const lines = await client.run(`SHOW GRANTS FOR ${account.name}`);
    return lines.map((line) => grantFor(String(line), account, to));
  };
  const wanted = await grantsOf(from);
  const grantMissing = async (): Promise<void> => {
    const there = await grantsOf(to);
    for (const grant of wanted) if (!there.includes(grant)) await client.run(grant);
  };
  // Granting first leaves a user in use without a gap. Revoking ALL takes too much, hence again.
  await grantMissing();
  for (const revoke of revocations(await grantsOf(to), wanted, to)) await client.run(revoke);
  await grantMissing();
  if (!client.isMariadb) await copyDefaultRoles(client, from, to);
}

/** MariaDB has them among the rights. MySQL keeps them apart, and before release 8 has none. */
async function copyDefaultRoles(
  { run, text }: MysqlClient,
  from: Account,
  to: DescribedAccount,
): Promise<void> {
  const [hasRoles] = await run(
    "SELECT 1 FROM information_schema.TABLES " +
      "WHERE TABLE_SCHEMA = 'mysql' AND TABLE_NAME = 'default_roles'",
  );
  if (hasRoles === undefined) return;
  const rolesOf = async ({ username, host }: Account): Promise<string> => {
    const roles = await run(
      "SELECT CONCAT(QUOTE(DEFAULT_ROLE_USER), '@', QUOTE(DEFAULT_ROLE_HOST)) " +
        `FROM mysql.default_roles WHERE USER = ${text(username)} AND HOST = ${text(host)}`,
    );
    return roles.join(", ") || "NONE";
  };
  const wanted = await rolesOf(from);
  if (wanted !== (await rolesOf(to))) await run(`SET DEFAULT ROLE ${wanted} TO ${to.name}`);
}
