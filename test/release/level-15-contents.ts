// What the fixture of 0.4.0 has beside its team: the state that feature level 15 added.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { leaseOf, leasingPostgres } from "../support/leasing-postgres.ts";
import { postgresServer, type PostgresServer } from "../support/postgres-server.ts";
import { requireProgram } from "../support/private-server.ts";
import { until } from "../support/waiting.ts";
import type { InitializedNode } from "./initialized-node.ts";
import { asJson, primaryRegion, replicaRegion, runCli } from "./observations.ts";
import { signIn, type Team } from "./team-contents.ts";

type Cli = (words: string) => Promise<unknown>;

const leased = "leased/db";
const key = "alias/scheduled";

/**
 * A failover loses writes of the primary region, and after the failback the standby is stolen.
 * Returns the token that replaces the administrator's, with both nodes stopped.
 */
export async function writeDisasters(
  program: string,
  start: (region: string) => Promise<InitializedNode>,
  valueFile: (value: string) => string,
): Promise<string> {
  await using primary = await start(primaryRegion);
  await using standby = await start(replicaRegion);
  const { HOLDFAST_TOKEN = "" } = primary.environment();
  const on = (node: InitializedNode, line: string, token: object = { HOLDFAST_TOKEN }) =>
    runCli(program, line.split(" "), { ...node.environment(), ...token });
  const succeeds = (node: InitializedNode, line: string) =>
    until(line, () => on(node, line).then(Boolean, () => false));

  await on(primary, `secret create moved/key --value-file ${valueFile("first")} --tag team=shop`);
  const { Ticket } = await on(primary, "region invite");
  await on(standby, `region join ${String(Ticket)} --follow`, {});
  await on(primary, `region protect --to ${replicaRegion} --prefix moved/`);
  await succeeds(standby, "secret get moved/key");

  await standby[Symbol.asyncDispose]();
  await on(primary, `secret put moved/key --value-file ${valueFile("lost")}`);
  await on(primary, "secret untag moved/key team");
  await on(primary, "access user create lost");
  await primary[Symbol.asyncDispose]();
  await using survivor = await start(replicaRegion);
  await on(survivor, `region failover --to ${replicaRegion} --yes`);
  await using returned = await start(primaryRegion);
  await succeeds(survivor, "region failback --yes");

  await survivor[Symbol.asyncDispose]();
  const report = await on(returned, `region forget ${replicaRegion} --stolen --yes`);
  const [token] = /\bhft_[\w-]+/.exec(JSON.stringify(report)) ?? assert.fail("no new token");
  // It will not be rebuilt, so no report waits for it.
  await on(returned, `region forget ${replicaRegion} --yes`, { HOLDFAST_TOKEN: token });
  return token;
}

export function libfaketime(test = { skip: (): never => assert.fail("no libfaketime") }): string {
  const places = readdirSync("/usr/lib").map((folder) =>
    join("/usr/lib", folder, "faketime/libfaketimeMT.so.1"),
  );
  return requireProgram(test, { places, install: "apt-get install libfaketime" });
}

/** A node issues logins only if its database has the same time. Needs Debian's libfaketime. */
export async function earlierPostgres(days: number): Promise<PostgresServer> {
  Object.assign(process.env, { LD_PRELOAD: libfaketime(), FAKETIME: `-${days}d` });
  try {
    // The port is stored, so it is one that no other test listens on.
    return await postgresServer({ skip: () => assert.fail("no PostgreSQL") }, "Debian's", 17_598);
  } finally {
    delete process.env["LD_PRELOAD"];
  }
}

export async function writeLevel15(team: Team, cli: Cli, server: PostgresServer): Promise<void> {
  using admin = team.clientOf(team.environment);
  await leasingPostgres(server, admin, "leased/root");
  for (const name of ["billing/api", "billing/cards/key", "billing/LOG_LEVEL"]) {
    await cli(`secret create ${name} --value=${name}`);
  }
  for (const line of [
    "secret tag billing/LOG_LEVEL holdfast:plain=true",
    "access grant company:group/leads read billing/api",
    "access approval set billing/ --level read --approvers company:person/lead@example.com",
    "access approval set billing/cards/ --level read --approvers company:group/on-call",
    `key create --alias ${key}`,
    `key rotate ${key} --every 2560`,
    `key rotate ${key}`,
    `lease create ${leased} --superuser leased/root --role orders --period 7d`,
    `access grant company:group/developers read ${leased}`,
  ]) {
    await cli(line);
  }

  // The grant is on the folder without `cards/`, which has other approvers.
  using member = await signIn(team, "member");
  using lead = await signIn(team, "lead");
  const wanted = { prefix: "billing/", level: "read", durationSeconds: 3_600, reason: "invoices" };
  await lead.approveAccessRequest({ id: (await member.requestAccess(wanted)).request?.id ?? "" });

  await leaseOf(member, leased);
  await cli(`lease revoke ${await leaseOf(admin, leased)}`);

  // Another account has the lead's address, which stays the lead's.
  const token = { sub: "00u-namesake", email: "lead@example.com", groups: ["developers"] };
  await team.provider.signIn(team.environment, { token });
}

/** What a restore brings back too. */
export async function observeLevel15(team: Team): Promise<unknown> {
  using admin = team.clientOf(team.environment);
  const { people } = await admin.listPeople({});
  const { nextRotationDate, versions } =
    (await admin.describeKey({ keyId: key })).keyMetadata ?? {};
  const { settings, leases } = await admin.listLeases({ secretId: leased });
  const reads: Record<string, string[]> = {};
  for (const name of ["member", "lead"] as const) {
    using client = await signIn(team, name);
    const allowed: string[] = (reads[name] = []);
    for (const secretId of ["billing/api", "billing/cards/key", "billing/LOG_LEVEL"]) {
      const isAllowed = await client.getSecretValue({ secretId }).then(Boolean, () => false);
      if (isAllowed) allowed.push(secretId);
    }
  }
  return asJson({
    people: Object.fromEntries(
      people.map((person) => [
        person.subject ?? "",
        { ...person, lastSignInDate: undefined, grants: undefined },
      ]),
    ),
    key: { rotatesAt: nextRotationDate, versions },
    leases: { settings, leases },
    history: await admin.getSecretHistory({ secretId: "moved/key" }),
    reads,
  });
}

/** What the failover and the theft have left to do. */
export async function observeDisasters(team: Team): Promise<unknown> {
  using admin = team.clientOf(team.environment);
  const { findings } = await admin.checkHealth({});
  return asJson({
    followUps: findings.filter(({ check }) => check === "follow-ups").map(({ message }) => message),
    orphans: await admin.listOrphans({}),
    exposures: await admin.listExposures({}),
  });
}
