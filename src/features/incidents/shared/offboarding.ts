// Offboards a leaver in every region, for `access offboard` and the console.
//
// 1. Revoke their access and pause their syncs, and then read the audit logs. In this order, the
//    leaver cannot read a value after the logs have been searched. A token or a trust of theirs
//    still can, so each has an open row, and what it reads counts as seen.
// 2. Find out which of the values that they saw, and of the things that they created, still exist.
// 3. Build the checklist, and apply the operator's acceptances.
// 4. With `--rotate`, start rotations. Their rows close only in a later run, which has the proof.
//
// The checklist has a row for each credential that may still work anywhere, and a "gap" for each
// thing that could not be checked. For example, the row of a Stripe key stays open after the key is
// overwritten. The verdict is clear once access has ended and no row or gap is open. ../DESIGN.md
// has a worked case.
import { includePlainAdvice, leftOutNote } from "../../../contract/sensitive.ts";
import { Acceptance, acceptedPerCall } from "./acceptance.ts";
import { withoutAcceptedReads } from "./accepted-trusts.ts";
import { exposedStates } from "../../../contract/audit-activity.ts";
import {
  nearestRegion,
  type Inquiry,
  type RegionActivity,
  type Report,
  type Row,
} from "./inquiry.ts";
import { codeOf } from "../../../contract/api-client.ts";
import { groupByCredential } from "./credentials.ts";
import {
  findKnownValues,
  isUnappliedProposal,
  type Exposure,
  type KnownValues,
  reportGoneVersions,
} from "./known-values.ts";
import { listCreations, listSpellings, parseGrantTarget } from "./creations.ts";
import { rotateExposed } from "./rotate-exposed.ts";
import {
  emptyRevocation,
  recordAcceptances,
  revoke,
  type RevocationResult,
} from "./revoke-leaver.ts";
import {
  type ChecklistRow,
  isOpen,
  buildRows,
  createdGroup,
  createdVersion,
  type Checklist,
  type KnownItem,
} from "./checklist.ts";
import { judgeKnownValues, type LeaseState } from "./leaver-items.ts";
import { describeLeftSessions, RoleSessions } from "./role-sessions.ts";
import {
  formatCredential,
  formatLeasedLogin,
  formatSecret,
  type ReportedExposure,
} from "./leaver-tables.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { formatCount } from "../../environments/shared/effect-findings.ts";
import { listKnownKeys } from "./known-keys.ts";

export interface OffboardOptions {
  readonly dryRun?: boolean | undefined;
  readonly rotate?: boolean | undefined;
  readonly since?: number | undefined;
  readonly accept?: readonly string[] | undefined;
  readonly includePlain?: boolean | undefined;
}

export async function offboard(
  inquiry: Inquiry,
  who: string,
  options: OffboardOptions,
): Promise<Report> {
  const { dryRun } = options;
  const acceptance = new Acceptance(options.accept);
  const { found, activities } = await revokeAndReadAudit(inquiry, who, acceptance, options);
  const isOfNobody = !found.isKnown && activities.length === 0;
  if (isOfNobody) inquiry.problems.add(describeUnknownName(who, found, options));
  for (const region of inquiry.leftOut) inquiry.problems.add(`${region} was left out.`);
  await recordAcceptances(inquiry, who, acceptance.names);

  const seen = await withoutAcceptedReads(inquiry, activities, found, acceptance.names);
  const known = await findKnownValues(inquiry, seen, acceptance);
  const sessions = new RoleSessions(inquiry);
  const created = await listCreations(inquiry, activities, found.names, {
    configured: found.configured,
    sessions,
  });
  const leftBehind = withoutRepeatedGrants([...found.remaining.values(), ...created]);
  const judged = await judgeKnownValues(inquiry, known, summarizeLeases(found), sessions);
  const seenItems = options.includePlain ? judged.map(openSetting) : judged;
  const keys = await listKnownKeys(inquiry, activities);
  const rows = buildRows([...seenItems, ...keys, ...leftBehind.map(toCreatedItem)], acceptance);
  reportGoneVersions(inquiry, known, acceptance);
  reportLeftSessions(inquiry, seenItems, acceptance);

  const exposures: ReportedExposure[] = [];
  for (const exposure of leaveOutSettings(inquiry, known.exposures, options)) {
    if (acceptance.tryAccept(exposure.name, exposedStates[exposure.state])) continue;
    const rotation = await rotateExposed(inquiry, exposure, found.configured, options);
    exposures.push({ ...exposure, rotation });
  }
  for (const each of findRetirableLogins(known, rows)) {
    await rotateExposed(inquiry, each, found.configured, options);
  }

  const logins = [...found.logins.values()];
  const credentials = [
    ...logins.map(formatLeasedLogin),
    ...groupByCredential(exposures).map((each) => formatCredential(each, known)),
  ];
  const revoked = [...found.revoked.values()];
  const remaining = leftBehind.filter(
    ({ Name, Kind }) => !acceptance.tryAccept(String(Name), String(Kind)),
  );
  const tables = [
    { name: "Revoked", title: dryRun ? "Would be revoked" : "Revoked", rows: revoked },
    { name: "Remaining", title: "Created by them, and not removed", rows: remaining },
    { name: "Credentials", rows: credentials },
    { name: "Secrets", rows: [...logins, ...exposures.map(formatSecret)] },
  ];
  const access = dryRun ? revoked.length + found.openAccess.size : 0;
  const report = inquiry.report(tables, access + rows.filter(isOpen).length, acceptance);
  const checklist: Checklist = {
    ...describeAccess(who, found, { dryRun, regions: report.regions, leftOut: inquiry.leftOut }),
    rows,
    acceptedBy: found.acceptedBy,
    acceptedGaps: acceptance.acceptedGaps,
    openGaps: acceptance.openGaps,
    openAccess: found.openAccess,
    protectedFolders: await findProtected(inquiry, rows),
    ownedFolders: revoked.flatMap(({ Name }) => /^own (\S+)/.exec(String(Name))?.[1] ?? []),
    hasUnappliedProposals: [...known.compared].some(isUnappliedProposal),
  };
  return { ...report, checklist, isOfNobody };
}

/**
 * Revokes access and reads the audit logs under each of the leaver's names. A person of an identity
 * provider has at least two names: a subject and an email address.
 */
async function revokeAndReadAudit(
  inquiry: Inquiry,
  who: string,
  acceptance: Acceptance,
  { dryRun, since }: OffboardOptions,
): Promise<{ found: RevocationResult; activities: readonly RegionActivity[] }> {
  const found = emptyRevocation(new Set([who]));
  const accepted = acceptance.names?.slice(0, acceptedPerCall);
  let activities: readonly RegionActivity[] = [];
  // The first pass adds the aliases to `found.names`, and the loop then visits them too.
  for (const name of found.names) {
    await revoke(inquiry, found, { who: name, dryRun, accepted });
    const own = await inquiry.activities({ who: name, since, view: "exposure" });
    activities = activities.concat(own);
    if (name === who && !found.isRecorded) {
      for (const alias of await findAuditedAliases(inquiry, who, own)) found.names.add(alias);
    }
  }
  return { found, activities };
}

/** Writes the checklist's heading, which says that access has ended only if every region agrees. */
function describeAccess(
  who: string,
  { revoked, mayHaveAccess, openAccess, isKnown }: RevocationResult,
  { dryRun, regions, leftOut }: OffboardOptions & Record<"regions" | "leftOut", readonly string[]>,
): Pick<Checklist, "heading" | "hasAccess"> {
  if (leftOut.length > 0) {
    const heading = `The list is incomplete: the access of ${who} in ${leftOut.join(", ")}, and what they saw there, were not checked.`;
    return { heading, hasAccess: true };
  }
  if (dryRun && revoked.size > 0) {
    return {
      heading: `The access of ${who} has not ended. This dry run changed nothing.`,
      hasAccess: true,
    };
  }
  if (mayHaveAccess) {
    return { heading: `The access of ${who} may not have ended everywhere.`, hasAccess: true };
  }
  const where = regions.join(", ");
  if (openAccess.size > 0) {
    const ways = formatCount(openAccess.size, "other way");
    const heading = `${who} can no longer sign in to ${where}, but still has access in ${ways}.`;
    return { heading, hasAccess: true };
  }
  return {
    heading: isKnown
      ? `The access of ${who} has ended in ${where}.`
      : `There is no ${who} in ${where}.`,
  };
}

function summarizeLeases({ logins, stuckLeases }: RevocationResult): LeaseState {
  const held = new Set([...logins.values()].map(({ Name }) => Name));
  const confirmed = new Set([...stuckLeases.keys()].filter((region) => !stuckLeases.get(region)));
  return { held, confirmed };
}

function openSetting(item: KnownItem): KnownItem {
  return item.state === "setting" ? { ...item, state: "in-use" } : item;
}

/** Adds a gap, because no region can list its role sessions. Accepting a row accepts its gap. */
function reportLeftSessions(
  { problems }: Inquiry,
  items: readonly KnownItem[],
  acceptance: Acceptance,
): void {
  for (const { name, sessionOwner } of items) {
    if (sessionOwner === undefined || acceptance.tryAccept(name, "its role sessions")) continue;
    problems.add(`${name}: ${describeLeftSessions(sessionOwner)}`);
  }
}

/** The server lists the grants that they gave, and the audit log has the call that made each. */
function withoutRepeatedGrants(rows: readonly Row[]): readonly Row[] {
  const given = new Set(
    rows.filter(({ Kind }) => Kind === "grant to another").map(({ Name }) => Name),
  );
  return rows.filter(({ Kind, Name }) => {
    const { holder, level, prefix } = parseGrantTarget(String(Name));
    const isListed = listSpellings(prefix).some((each) =>
      given.has(`${level} ${each} to ${holder}`),
    );
    return Kind !== "access change (PutGrant)" || !isListed;
  });
}

/** The result only orders the list, so a region that cannot say leaves it empty. */
async function findProtected(
  inquiry: Inquiry,
  rows: readonly ChecklistRow[],
): Promise<Set<string>> {
  const folders: string[] = [];
  if (!rows.some(isOpen)) return new Set();
  const pages = pagesOf((nextToken) =>
    inquiry.call(nearestRegion, "ListEnvironments", { nextToken }),
  );
  try {
    for await (const { environments } of pages) {
      const found = environments.filter(({ isProtected }) => isProtected);
      folders.push(...found.flatMap(({ prefix }) => prefix ?? []));
    }
  } catch (error) {
    if (codeOf(error) === undefined) throw error;
  }
  return new Set(folders);
}

const adviceByKind: Readonly<Record<string, string>> = {
  webhook: "it sends nothing without their access, so create it again if the team needs it",
  "service token": "renew it before you replace a value that it reads",
  "trusted workload":
    "before you replace a value that it reads, revoke it, or accept it if they can no longer run that workload",
  sync: "delete it, or have an owner resume it if they can no longer read its destination",
  "sync's credential": "give the sync a new one, and revoke the old one at the destination",
  "grant to another": "it still works, so revoke it if its holder should not have it",
  "access change (PutGrant)": "its holder may still have that access, so check that they should",
};

function toCreatedItem({ Name, Kind }: Row): KnownItem {
  const advice = adviceByKind[String(Kind)];
  return {
    name: String(Name),
    versionId: createdVersion,
    // A sync's credential is not theirs to review, but one more credential to replace.
    environment: Kind === "sync's credential" ? "given by them" : createdGroup,
    state: "in-use",
    why: `their ${String(Kind)}${advice === undefined ? "" : `; ${advice}`}`,
  };
}

/**
 * Returns the logins that are no longer exposed, but whose open row a rotation could close. For
 * example, a password that was overwritten by hand may still work at its database.
 */
function findRetirableLogins(
  { compared, exposures }: KnownValues,
  rows: readonly ChecklistRow[],
): Exposure[] {
  const candidates = new Set(rows.filter(isOpen).map(({ Name }) => Name));
  // `offboard` has already dealt with the exposed secrets, and must not rotate them again.
  for (const { name, secret, state } of exposures) {
    if (secret.hasRotation && state !== "plain") candidates.delete(name);
  }
  const retirable: Exposure[] = [];
  for (const [seen, versions] of compared) {
    const secret = versions.find(({ evidence }) => evidence?.isRetirable);
    if (secret === undefined || !candidates.has(seen.name)) continue;
    candidates.delete(seen.name);
    retirable.push({ name: seen.name, state: "unverified", secret, seen, parts: [] });
  }
  return retirable;
}

function describeUnknownName(
  who: string,
  { unmatched }: RevocationResult,
  { dryRun }: OffboardOptions,
): string {
  if (unmatched === undefined) {
    return `No grant, request or audit record names ${who}. Check the spelling.`;
  }
  return dryRun ? unmatched : `${unmatched} The name is blocked, in case they sign in later.`;
}

/**
 * Finds a person's subject and email address in their audit records. The server cannot supply these
 * aliases for someone who last signed in under release 0.3.0, which kept no record of people.
 *
 * That release also replaced some characters of an address, so the audited address may be someone
 * else's. The address is therefore skipped if it belongs to a recorded person.
 */
async function findAuditedAliases(
  inquiry: Inquiry,
  who: string,
  activities: readonly RegionActivity[],
): Promise<readonly string[]> {
  const prefix = /^[^:/]+:person\//.exec(who)?.[0];
  const { person = "", personName } = activities.findLast((each) => each.personName) ?? {};
  if (prefix === undefined || personName === undefined) return [];
  // The audit log names a person as `ISSUER#SUBJECT`.
  const subject = prefix + person.slice(person.indexOf("#") + 1);
  const address = prefix + personName;
  const isNew = (name: string): boolean => name.toLowerCase() !== who.toLowerCase();
  if (!isNew(address)) return [subject].filter(isNew);
  const { isRecorded } = await inquiry.call(nearestRegion, "Offboard", {
    who: address,
    dryRun: true,
  });
  return (isRecorded ? [subject] : [subject, address]).filter(isNew);
}

/**
 * Leaves settings out of the findings, and adds a note about them. The note names the secrets that
 * were marked as plain by hand, because the leaver could have marked one to hide it.
 */
function leaveOutSettings(
  inquiry: Inquiry,
  exposures: readonly Exposure[],
  { includePlain = false }: OffboardOptions,
): readonly Exposure[] {
  const plain = includePlain ? [] : exposures.filter(({ state }) => state === "plain");
  if (plain.length === 0) return exposures;
  const markedByHand = plain.filter(({ secret }) => !secret.hasAutoMark).map(({ name }) => name);
  inquiry.notes.add(
    leftOutNote(plain.length, markedByHand, inquiry.forCommand(includePlainAdvice)),
  );
  return exposures.filter(({ state }) => state !== "plain");
}
