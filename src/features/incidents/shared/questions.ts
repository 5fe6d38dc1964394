// Builds three reports: who can read a secret, who has read it, and which permissions a principal
// really uses. Each report combines the results of all linked regions. If a region does not
// respond, the report says so, so that a partial result never looks complete.
import { listVisibleSyncs } from "../../environments/shared/visible-syncs.ts";
import {
  nearestRegion,
  type Inquiry,
  type RegionActivity,
  type Report,
  type Row,
} from "./inquiry.ts";
import { batchesOf } from "../../../base/batches.ts";
import { isoTime } from "./coverage.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { csvText } from "../../../contract/csv.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type { SecretAccess } from "../../../generated/public-contract.ts";
import { createApiClient } from "../../../contract/api-client.ts";

export async function whoCan(inquiry: Inquiry, secretId: string, asked?: string): Promise<Report> {
  const rows = new Map<string, Row & { readonly Regions: string[] }>();
  // An ARN is valid in one region only, so later calls use the name from the first response.
  let named = secretId;
  let action = asked;
  await inquiry.inEachRegion(async (region) => {
    const pages = pagesOf((nextToken) =>
      inquiry.call(region, "ListSecretAccess", { secretId: named, action, nextToken }),
    );
    for await (const page of pages) {
      named = page.name ?? secretId;
      action = page.action ?? asked;
      if (page.isPartial === true) {
        inquiry.problems.add(
          "Some principals are left out. Seeing all needs holdfast:TestAccess, ListIdentityProviders, ListGrants and ListApprovalRules.",
        );
      }
      for (const entry of page.entries) {
        const { sync, syncDestination = "its destination", through, reasons, conditions } = entry;
        if (sync !== undefined) {
          inquiry.notes.add(
            `Whatever the sync ${sync} copies, anyone who can read ${syncDestination} gets too.`,
          );
        }
        const fields = {
          Principal: namePrincipal(entry),
          Through: through,
          Reasons: reasons,
          Conditions: conditions,
        };
        const key = JSON.stringify(fields);
        const Regions = [...(rows.get(key)?.Regions ?? []), region || inquiry.nearest];
        rows.set(key, { ...fields, Regions });
      }
    }
  });
  const isEnvironment = action === undefined && named.endsWith("/");
  if (action === undefined) await notePausedSyncs(inquiry, named);
  if (isEnvironment) {
    const grants = quotedCommand("access grants", { prefix: named });
    inquiry.notes.add(
      `Those who may read only some of its secrets are not listed. To find them, run ${grants}, also for each included folder, or ask about one secret.`,
    );
  }
  const title = isEnvironment
    ? `May read all of ${named}`
    : `May call ${action ?? "GetSecretValue"} on ${named}`;
  const sorted = [...rows].sort().map(([, row]) => row);
  const csv = (): string => formatAccessCsv(sorted, secretId, action);
  return inquiry.report([{ name: "Access", title, rows: sorted, csv }], rows.size);
}

/** The report has no row for a paused sync, although the destination keeps the earlier copies. */
async function notePausedSyncs(inquiry: Inquiry, name: string): Promise<void> {
  const client = createApiClient((operation, request) => inquiry.call("", operation, request));
  const isFolder = name.endsWith("/");
  const filter = isFolder ? { prefix: name } : { secret: name };
  for (const sync of await listVisibleSyncs(client, filter)) {
    if (sync.state !== "paused" || (isFolder && sync.prefix !== name)) continue;
    inquiry.notes.add(
      `The sync ${sync.name} of ${sync.prefix} is paused, but anyone who can read ${sync.destination} still gets its copies.`,
    );
  }
}

function namePrincipal({ principal = "", serviceToken, sync }: SecretAccess): string {
  if (sync !== undefined) return `sync ${sync}`;
  return serviceToken === undefined ? principal : `service token ${serviceToken}`;
}

const accessColumns = ["Principal", "Through", "Reasons", "Conditions", "Regions"];

/** Each row repeats the question, so that the files of several secrets can be joined. */
function formatAccessCsv(
  rows: readonly Row[],
  secretId: string,
  action = "GetSecretValue",
): string {
  return csvText([
    ["Secret", "Action", ...accessColumns],
    ...rows.map((row) => [
      secretId,
      action,
      ...accessColumns.map((column) => [row[column] ?? []].flat().join("\n")),
    ]),
  ]);
}

/**
 * The report calls a reader stale if the reader's last fetch did not include the current version. A
 * fetch consists of the last read and all reads within this interval before it. An application that
 * reads the current version and then the previous one is therefore not stale.
 */
export const togetherMs = 10_000;

export async function readers(inquiry: Inquiry, secretId: string, since: number): Promise<Report> {
  const described = await inquiry.call(nearestRegion, "DescribeSecret", { secretId });
  const { name = "", versionIdsToStages, lastChangedDate = Infinity } = described;
  // A read of a whole environment is audited without a version ID. Such a read counts as current if
  // it happened after the last change.
  const isCurrent = ({ id, lastDate }: RegionActivity) =>
    id === undefined ? lastDate > lastChangedDate : versionIdsToStages[id]?.includes("AWSCURRENT");
  const activities = [...(await inquiry.activities({ secretName: name, since }))];
  if (name.endsWith("/")) {
    inquiry.notes.add("Those who read an environment's secrets one by one are not listed.");
    for (const secretName of await findIncluders(inquiry, name)) {
      // The version of another environment says nothing about this one, so the time decides.
      for (const read of await inquiry.activities({ secretName, since })) {
        activities.push({ ...read, id: undefined });
      }
    }
    activities.sort((one, other) => one.lastDate - other.lastDate);
  }
  const byPerson = new Map<string, RegionActivity[]>();
  for (const read of activities) {
    const { person = "" } = read;
    const reads = byPerson.get(person) ?? [];
    reads.push(read);
    byPerson.set(person, reads);
  }
  const outdated = name.endsWith("/") ? [] : await findOutdated(inquiry, { name, since }, byPerson);
  const rows = [...byPerson].flatMap(([person, reads]) =>
    reads.slice(-1).map((last) => ({
      Person: last.personName ?? person,
      As: [...new Set(reads.map(({ principal = "" }) => principal))],
      Reads: reads.reduce((sum, { count }) => sum + count, 0),
      LastRead: isoTime(last.lastDate),
      VersionId: last.id ?? "",
      Stale:
        outdated.includes(person) ||
        !reads.some((each) => isCurrent(each) && each.lastDate > last.lastDate - togetherMs),
      Regions: [...new Set(reads.map(({ region }) => region))],
    })),
  );
  rows.sort((one, other) => (one.LastRead < other.LastRead ? 1 : -1));
  return inquiry.report([{ name: "Readers", title: `Readers of ${name}`, rows }], rows.length);
}

/** Asks the region of each reader's last read whether a reference has outdated the value. */
async function findOutdated(
  inquiry: Inquiry,
  { name: secretName, since }: { readonly name: string; readonly since: number },
  byPerson: ReadonlyMap<string, readonly RegionActivity[]>,
): Promise<readonly string[]> {
  const lastReads = [...byPerson.values()].flatMap((reads) => reads.slice(-1));
  const outdated: string[] = [];
  await inquiry.inEachRegion(async (region) => {
    // The log of a lost region comes from an archive, and only the nearest region can judge it.
    const isHere = (read: RegionActivity): boolean =>
      read.region === region || (region === inquiry.nearest && !inquiry.reaches(read.region));
    const all = lastReads.filter(isHere).map(({ person = "", lastDate }) => ({ person, lastDate }));
    for (const readers of batchesOf(all, 1_000)) {
      const found = await inquiry.call(region, "FindStaleReaders", { secretName, since, readers });
      outdated.push(...found.stalePersons);
      if (found.isComplete === true) continue;
      inquiry.problems.add(`${region}: Not all reads of what it refers to could be checked.`);
    }
  });
  return outdated;
}

/** Returns the environments that include the folder. Their readers also hold its values. */
async function findIncluders(inquiry: Inquiry, source: string): Promise<ReadonlySet<string>> {
  const includers = new Set<string>();
  await inquiry.inEachRegion(async (region) => {
    // A region does not relay listings.
    if (region !== inquiry.nearest) {
      inquiry.notes.add(
        `Only ${inquiry.nearest} was searched for environments that include ${source}.`,
      );
      return;
    }
    const pages = pagesOf((nextToken) =>
      inquiry.call(region, "ListEnvironments", { source, nextToken }),
    );
    for await (const { environments } of pages) {
      for (const { prefix } of environments) if (prefix !== undefined) includers.add(prefix);
    }
    const { isPartial } = await inquiry.call(region, "ListFolder", { maxResults: 0 });
    if (isPartial === true) {
      inquiry.problems.add(
        `Readers of environments that you may not see are left out, and those may include ${source}.`,
      );
    }
  });
  return includers;
}

export async function suggest(inquiry: Inquiry, who: string, since: number): Promise<Report> {
  const { statements } = await inquiry.call(nearestRegion, "TracePermissions", { who });
  const unused = new Set(statements.map(({ name = "" }) => name));
  const activities = await inquiry.activities({ who, since, view: "calls" });
  const resources = new Map<string, Set<string>>();
  await inquiry.inEachRegion(async (region) => {
    const made = activities
      .filter((each) => each.region === region)
      .map(({ operation = "", request }) => ({ operation, request }));
    for (const calls of batchesOf(made, 100)) {
      const traced = await inquiry.call(region, "TracePermissions", { who, calls });
      for (const { name = "", isUsed } of traced.statements) if (isUsed) unused.delete(name);
      for (const { action = "", resource = "" } of traced.permissions) {
        // A policy that names its region stops working after a failover.
        const anywhere = resource.replace(`:${region}:`, ":*:");
        resources.set(action, (resources.get(action) ?? new Set<string>()).add(anywhere));
      }
    }
  });
  inquiry.notes.add(
    resources.size === 0
      ? `${who} made no call that needs a permission.`
      : "This suggested policy leaves out the conditions and Deny statements of the current policies. Copy them into it before you use it.",
  );
  // TracePermissions evaluates past calls as if they were made now, so it can miss a statement that
  // applied only then, such as during a failover. A statement therefore also counts as used if an
  // audit record names it.
  const recorded = new Set(activities.map(({ id }) => id));
  const rows = [...unused]
    .filter((name) => !recorded.has(name.replace(/^policy (\S+) of \S+ statement/, "identity $1")))
    .map((Statement) => ({ Statement }));
  const policy = resources.size === 0 ? undefined : buildPolicy(resources);
  return {
    ...inquiry.report([{ name: "Unused", title: "Never used", rows }], rows.length),
    policy,
  };
}

/** Builds a policy in which actions with the same resources share one statement. */
function buildPolicy(resources: ReadonlyMap<string, ReadonlySet<string>>): object {
  const statements = new Map<string, { Effect: string; Action: string[]; Resource: string[] }>();
  for (const [action, arns] of [...resources].sort()) {
    const Resource = arns.has("*") ? ["*"] : [...arns].sort();
    const Action = [...(statements.get(Resource.join())?.Action ?? []), action];
    statements.set(Resource.join(), { Effect: "Allow", Action, Resource });
  }
  return { Version: "2012-10-17", Statement: [...statements.values()] };
}
