// `holdfast lease`: secrets that give each reader its own database login.
import { Option, type Command } from "commander";
import type { HoldfastClient, ReplyFrom } from "../../client/client.ts";
import { leaseService, parseLeaseVersion } from "../../contract/leases.ts";
import { requireHolder } from "../core/bare-names.ts";
import { command, secretArgument, wholeNumber } from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { CommandFailure, isCallError, unlessDenied, UsageError } from "../core/errors.ts";
import { printWarning, reply, type Output } from "../core/output.ts";
import { partialListNotice, warningOf } from "../core/partial-list.ts";
import { seconds } from "../core/time.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { writeSecret } from "./write-secret.ts";
import { yesOption } from "../core/input.ts";
import { callInRegion } from "../../contract/api-client.ts";

interface Settings {
  readonly superuser?: string;
  readonly period?: number;
  readonly grace?: number;
  readonly max?: number;
}

interface CreateOptions extends Settings {
  readonly superuser: string;
  readonly role: string;
  readonly database?: string;
}

interface RevokeOptions {
  readonly secret?: string;
  readonly principal?: string;
  readonly forget?: true;
}

const settingOptions = [
  new Option("--period <duration>", "how often holders get a new login, 60s to 7d").argParser(
    seconds,
  ),
  new Option("--grace <duration>", "how long a login outlives its period, 60s to 7d").argParser(
    seconds,
  ),
  new Option("--max <count>", "the most holders in one period, up to 10000").argParser(wholeNumber),
];
/** The calls wait for the database, and only the primary region knows the holders. */
const oneRegion = { deadlineMs: 30_000, otherRegions: [] };
const leaseFields = ["LeaseId", "Holder", "ExpiresDate", "State", "Error"];

export const commands = [
  command(
    "lease create",
    "create a leased secret, after a check with a throw-away login",
    "prod/orders --superuser prod/postgres --role orders",
  )
    .argument("<name>", "the new secret's name")
    .requiredOption(
      "--superuser <secret>",
      "the secret of a user that may create users; read as you",
    )
    .requiredOption("--role <text>", "the database role that every login is a member of")
    .option("--database <name>", "the database; that of the superuser's secret by default")
    .addOptions([...settingOptions, yesOption])
    .details("The defaults are --period 12h --grace 4h --max 200.")
    .call(async (client, name: string, options: CreateOptions, self: Command) => {
      const { superuser, role: databaseRole, database } = options;
      const request = { ...settingsOf(options), name, superuser, databaseRole, database };
      const { warnings, ...created } = await writeSecret(
        client,
        "createLeasedSecret",
        request,
        self,
      );
      for (const warning of warnings) printWarning(warning, self);
      return reply("CreateLeasedSecretResponse", created);
    }, oneRegion),

  command("lease update", "change a leased secret's settings", "prod/orders --max 500")
    .argument(...secretArgument)
    .option("--superuser <secret>", "the secret of another superuser of the same server")
    .addOptions(settingOptions)
    .details("The superuser's secret is read as you from now on. Logins keep their expiry.")
    .call(async (client, secretId: string, options: Settings, self: Command) => {
      const request = { ...settingsOf(options), secretId };
      const { warnings, ...updated } = await client.updateLeasedSecret(request);
      for (const warning of warnings) printWarning(warning, self);
      return reply("UpdateLeasedSecretResponse", updated);
    }, oneRegion),

  command("lease list", "show the holder of each database user", "", "prod/orders")
    .argument("[secret]", "a secret's name or ARN, to show its settings too; all by default")
    .call(list, oneRegion),

  command(
    "lease revoke",
    "end the sessions of logins, and drop their users",
    "--principal user/alice",
    "--secret prod/orders",
  )
    .argument("[id]", "a lease ID, which is the name of the database user")
    .option("--secret <secret>", "a secret's name or ARN; alone, it selects all of its logins")
    .option("--principal <person>", "the logins of user/NAME, role/NAME or PROVIDER:person/NAME")
    .option("--forget", "for a deleted --secret: give up on its users if the database is gone")
    .details(
      `A holder that may still read the secret gets a new login with its next read.
Exits with 1 unless every secret was checked and every user is dropped.`,
    )
    .call(revoke, oneRegion),
];

function settingsOf({ superuser, period, grace, max }: Settings) {
  return { superuser, periodSeconds: period, graceSeconds: grace, maxHolders: max };
}

function replicaWarning(name: string, primaryRegion = ""): string {
  return `${name}: its primary region is ${primaryRegion}. Run this command there.`;
}

/** Prints the warnings. */
async function leasesOf(
  client: HoldfastClient,
  secretId: string,
  self: Command,
): Promise<ReplyFrom<"ListLeases">> {
  const all = await allPages("leases", (nextToken) => client.listLeases({ secretId, nextToken }));
  for (const warning of all.warnings) printWarning(`${secretId}: ${warning}`, self);
  for (const { holder, leaseId = "" } of all.leases.filter((each) => each.hasLostAccess)) {
    printWarning(
      `${secretId}: ${holder} could no longer read it, and its login still works. To end it: ${commandLine("lease revoke", leaseId)}`,
      self,
    );
  }
  return all;
}

/** Logins that should have ended, and failures of the database. */
function findingsIn({ leases, problem, gap }: ReplyFrom<"ListLeases">): number {
  const open = leases.filter((each) => each.hasLostAccess === true || each.error !== undefined);
  return open.length + Number(problem !== undefined && gap === undefined);
}

function gapsOf(name: string, { gap }: ReplyFrom<"ListLeases">): readonly string[] {
  return gap === undefined ? [] : [`${name}: ${gap}`];
}

async function list(
  client: HoldfastClient,
  secretId: string | undefined,
  _options: object,
  self: Command,
): Promise<Output> {
  if (secretId !== undefined) {
    const listed = await leasesOf(client, secretId, self);
    return {
      json: { Leases: [], ...reply("ListLeasesResponse", listed).json },
      columns: ["Leases", ...leaseFields],
      verdict: { findings: findingsIn(listed), gaps: gapsOf(secretId, listed) },
      isInformative: true,
    };
  }
  let findings = 0;
  const unknown: string[] = [];
  const { results, gaps } = await forEachLeased(client, undefined, async (Secret) => {
    const listed = await leasesOf(client, Secret, self);
    if (listed.problem !== undefined) printWarning(`${Secret}: ${listed.problem}`, self);
    findings += findingsIn(listed);
    unknown.push(...gapsOf(Secret, listed));
    return listed.leases.map((lease) => ({ Secret, ...reply("DatabaseLease", lease).json }));
  });
  return {
    json: { Leases: results.flat(), Complete: gaps.length === 0 },
    columns: ["Leases", "Secret", ...leaseFields],
    verdict: { findings, gaps: [...gaps, ...unknown] },
    isInformative: true,
  };
}

function checkSelection(
  id: string | undefined,
  { secret, principal, forget }: RevokeOptions,
): void {
  if ((id ?? secret ?? principal) === undefined) {
    throw new UsageError("Name the logins to revoke: a lease ID, --secret or --principal");
  }
  if (id !== undefined && principal !== undefined) {
    throw new UsageError("Use either a lease ID or --principal");
  }
  if (forget === true && (id ?? principal) !== undefined) {
    throw new UsageError("--forget applies to a whole secret: use it with --secret alone");
  }
}

async function revoke(
  client: HoldfastClient,
  leaseId: string | undefined,
  options: RevokeOptions,
  self: Command,
): Promise<Output> {
  checkSelection(leaseId, options);
  const { secret, principal: who, forget } = options;
  const found = { isUnknown: false };
  const revokeIn = async (secretId: string) => {
    const request = { secretId, leaseId, who, forget };
    const response = await client.revokeLeases(request);
    const { revoked = 0, pending = 0, problem, warnings } = response;
    found.isUnknown ||= response.isUnknown === true;
    for (const warning of warnings) printWarning(`${secretId}: ${warning}`, self);
    return { Secret: secretId, Revoked: revoked, Pending: pending, Problem: problem };
  };
  const { results, gaps } =
    secret === undefined
      ? await forEachLeased(client, leaseId, revokeIn)
      : { results: [await revokeIn(secret)], gaps: [] };
  if (who !== undefined && secret === undefined && gaps.length === 0) {
    gaps.push(
      ...(await loginsElsewhere(
        client,
        who,
        results.map(({ Secret }) => Secret),
      )),
    );
  }
  const isUnmatched = results.every(({ Revoked }) => Revoked === 0);
  if (isUnmatched && found.isUnknown) {
    gaps.push(`This region knows no ${who}. Check the name with ${quotedCommand("lease list")}.`);
  }
  if (who !== undefined && results.length + gaps.length === 0) await requireHolder(client, who);
  const open = results.filter(({ Pending, Problem }) => Pending > 0 || Problem !== undefined);
  const Complete = open.length + gaps.length === 0;
  if (open.length > 0) {
    printWarning(
      `Some logins may still work. Run ${quotedCommand("lease list")} to follow them.`,
      self,
    );
  } else if (Complete && forget !== true && isUnmatched) {
    printWarning(`No login matched. Run ${quotedCommand("lease list")} to see the holders.`, self);
  }
  return {
    json: { Secrets: results, Complete },
    columns: ["Secrets", "Secret", "Revoked", "Pending", "Problem"],
    ...(results.length === 0 && { text: "This region has no leased secret." }),
    verdict: {
      findings: open.filter(({ Pending }) => Pending > 0).length,
      gaps: [
        ...gaps,
        ...open.flatMap(({ Secret, Pending, Problem }) =>
          Pending > 0 ? [] : `${Secret}: ${Problem}`,
        ),
      ],
    },
  };
}

/** A linked region may have leased secrets of which this one has no replica. */
async function loginsElsewhere(
  client: HoldfastClient,
  who: string,
  handled: readonly string[],
): Promise<string[]> {
  const { regions = [], identityRegions = [] } = (await unlessDenied(client.listRegions({}))) ?? {};
  const others = regions.filter(
    ({ region = "", clusterId }) => clusterId && identityRegions.includes(region),
  );
  const found = others.map(async ({ region = "" }) => {
    const remedy = `Run this command in ${region} too.`;
    try {
      const send = client.callRegion.bind(client);
      const { leasedSecrets: held } = await callInRegion(send, region, "Offboard", {
        who,
        dryRun: true,
      });
      const names = held.map(({ name = "" }) => name).filter((name) => !handled.includes(name));
      return names.map((name) => `${region} has a login of ${name}. ${remedy}`);
    } catch (error) {
      if (!isCallError(error)) throw error;
      return [
        `${region} could not be asked for leased secrets that only it has: ${error.message} ${remedy}`,
      ];
    }
  });
  return (await Promise.all(found)).flat();
}

/** For every leased secret, or for that of `leaseId`. A failure is a gap, and stops no other. */
async function forEachLeased<Result>(
  client: HoldfastClient,
  leaseId: string | undefined,
  work: (name: string) => Promise<Result>,
): Promise<{ results: Result[]; gaps: string[] }> {
  const secrets = await leasedSecrets(client, leaseId);
  const { region } = await client.status();
  const partial =
    leaseId === undefined ? warningOf(await partialListNotice(client, "")) : undefined;
  const gaps = partial === undefined ? [] : [partial];
  const results: Result[] = [];
  for (const { name = "", primaryRegion = region } of secrets) {
    try {
      if (primaryRegion === region) results.push(await work(name));
      else gaps.push(replicaWarning(name, primaryRegion));
    } catch (error) {
      if (!isCallError(error)) throw error;
      gaps.push(`${name}: ${error.message}`);
    }
  }
  return { results, gaps };
}

/** A secret that is scheduled for deletion may still have users. */
async function leasedSecrets(client: HoldfastClient, leaseId: string | undefined) {
  const filters = [{ key: "owning-service", values: [leaseService] }];
  const { secretList } = await allPages("secretList", (nextToken) =>
    client.listSecrets({ filters, includePlannedDeletion: true, sortBy: "name", nextToken }),
  );
  if (leaseId === undefined) return secretList;
  const found = secretList.filter(({ secretVersionsToStages }) =>
    Object.keys(secretVersionsToStages).some((id) =>
      leaseId.startsWith(`hf_${parseLeaseVersion(id)?.hash}`),
    ),
  );
  if (found.length > 0) return found;
  throw new CommandFailure(
    "secret_not_found",
    "The lease ID belongs to no secret that you may list in this region",
    `Check it with ${quotedCommand("lease list")}, or name its secret with --secret.`,
  );
}
