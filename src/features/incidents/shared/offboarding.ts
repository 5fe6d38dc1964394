// Offboards a person in every region. Access ends first, so the audit logs that are read afterwards
// have every value that they saw.
import { leftOutNote } from "../../../contract/sensitive.ts";
import { Acceptance, acceptedPerCall } from "./acceptance.ts";
import { exposedStates } from "../../../contract/audit-activity.ts";
import type { Inquiry, RegionActivity, Report, Row } from "./inquiry.ts";
import { isoTime } from "./coverage.ts";
import { byCredential, placesIn, formatNames, type Credential } from "./credentials.ts";
import { knownValues, type Exposure, type KnownValues, noteGone } from "./known-values.ts";
import { creations } from "./creations.ts";
import { rotateExposed } from "./rotate-exposed.ts";
import { noFindings, recordAcceptances, revoke, type Findings } from "./revoke-leaver.ts";
import { type ChecklistRow, isOpen, rowsOf, type Checklist, type KnownItem } from "./checklist.ts";
import { leaverItems } from "./leaver-items.ts";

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
  const { dryRun, since } = options;
  const names = new Set([who]);
  const acceptance = new Acceptance(options.accept);
  const found = noFindings(names);
  let activities: readonly RegionActivity[] = [];
  for (const name of names) {
    await revoke(inquiry, found, {
      who: name,
      dryRun,
      accepted: acceptance.names?.slice(0, acceptedPerCall),
    });
    const own = await inquiry.activities({ who: name, since, view: "exposure" });
    activities = activities.concat(own);
    if (name !== who || found.isRecorded) continue;
    for (const alias of await formerAliases(inquiry, who, own)) names.add(alias);
  }
  if (!found.isKnown && activities.length === 0) inquiry.problems.add(unknown(who, found, options));
  await recordAcceptances(inquiry, who, acceptance.names);
  const known = await knownValues(inquiry, activities, acceptance);
  const left = [
    ...found.remaining.values(),
    ...(await creations(inquiry, activities, names, found.configured)),
  ];
  const rows = rowsOf(await itemsOf(inquiry, { found, known, left }, options), acceptance);
  noteGone(inquiry, known, acceptance);
  const exposures: Rotated[] = [];
  for (const exposure of withoutSettings(inquiry, known.exposures, options)) {
    if (isAccepted(acceptance, exposure)) continue;
    const rotation = await rotateExposed(inquiry, exposure, found.configured, options);
    exposures.push({ ...exposure, rotation });
  }
  for (const each of unretired(known, rows)) {
    await rotateExposed(inquiry, each, found.configured, options);
  }
  await doubtEarlierReleases(inquiry, found, known, acceptance);
  const logins = [...found.logins.values()];
  const credentials = [
    ...logins.map(loginRow),
    ...byCredential(exposures).map((each) => credentialRow(each, known)),
  ];
  const revoked = [...found.revoked.values()];
  const remaining = left.filter(
    ({ Name, Kind }) => !acceptance.takesFinding(String(Name), String(Kind)),
  );
  const tables = [
    { name: "Revoked", title: dryRun ? "Would be revoked" : "Revoked", rows: revoked },
    { name: "Remaining", title: "Created by them, and not removed", rows: remaining },
    { name: "Credentials", rows: credentials },
    { name: "Secrets", rows: [...logins, ...exposures.map(secretRow)] },
  ];
  const findings = (dryRun ? revoked.length : 0) + remaining.length + credentials.length;
  const report = inquiry.report(tables, findings, acceptance);
  const [{ acceptedBy }, { acceptedGaps, gapLines }] = [found, acceptance];
  const access = accessOf(who, found, {
    ...options,
    regions: report.regions,
    leftOut: inquiry.leftOut,
  });
  return {
    ...report,
    checklist: { ...access, rows, acceptedBy, acceptedGaps, gapLines: [...gapLines] },
  };
}

function accessOf(
  who: string,
  { revoked, mayHaveAccess, isKnown }: Findings,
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
  return {
    heading: isKnown
      ? `The access of ${who} has ended in ${where}.`
      : `There is no ${who} in ${where}.`,
  };
}

async function itemsOf(
  inquiry: Inquiry,
  { found, known, left }: { found: Findings; known: KnownValues; left: readonly Row[] },
  { includePlain }: OffboardOptions,
): Promise<readonly KnownItem[]> {
  const seen = await leaverItems(inquiry, known, {
    held: new Set([...found.logins.values()].map(({ Name }) => String(Name))),
    confirmed: new Set(
      [...found.stuckLeases].flatMap(([region, isStuck]) => (isStuck ? [] : region)),
    ),
  });
  const created = left.map(({ Name, Kind }): KnownItem => ({
    name: String(Name),
    versionId: "created",
    environment: "created by them",
    state: "in-use",
    why: `their ${String(Kind)}`,
  }));
  const isCounted = ({ state }: KnownItem): boolean => includePlain === true && state === "setting";
  return [
    ...seen.map((each): KnownItem => (isCounted(each) ? { ...each, state: "in-use" } : each)),
    ...created,
  ];
}

/** The open logins that look replaced, and that only a further rotation can prove to be retired. */
function unretired(
  { compared, exposures }: KnownValues,
  rows: readonly ChecklistRow[],
): Exposure[] {
  const names = new Set(rows.filter(isOpen).map(({ Name }) => Name));
  for (const { name, secret, state } of exposures) {
    if (secret.hasRotation && state !== "plain") names.delete(name);
  }
  return [...compared].flatMap(([seen, versions]): Exposure[] => {
    const secret = versions.find(({ evidence }) => evidence?.isRetirable);
    const { name } = seen;
    return secret && names.delete(name)
      ? [{ name, state: "unverified", secret, seen, parts: [] }]
      : [];
  });
}

/** A version that is lost or may not be checked is both a gap and a row. */
function isAccepted(acceptance: Acceptance, { name, state }: Exposure): boolean {
  return state === "unknown" || state === "denied"
    ? acceptance.takes(name, exposedStates[state])
    : acceptance.takesFinding(name, exposedStates[state]);
}

async function doubtEarlierReleases(
  inquiry: Inquiry,
  { earlierReleases }: Findings,
  { rotated, exposures }: KnownValues,
  acceptance: Acceptance,
): Promise<void> {
  const listed = new Set(
    exposures.filter(({ state }) => state !== "plain").map(({ name }) => name),
  );
  const doubted: string[] = [];
  for (const [name, region] of rotated) {
    if (!earlierReleases.has(region) || listed.has(name)) continue;
    if (await mayBeRedis(inquiry, region, name)) doubted.push(name);
  }
  const names = acceptance.remaining(doubted, "a previous password was not checked");
  if (names.length === 0) return;
  const orAccept = earlierReleases.has(inquiry.nearest)
    ? ""
    : ", or use --accept for each that is not a Redis login";
  inquiry.problems.add(
    `An earlier release overlooks a previous Redis password that still works, so these were not checked: ${formatNames(names)}. Upgrade ${[...earlierReleases].join(", ")}${orAccept}.`,
  );
}

/** Another region's secrets cannot be described from here. */
async function mayBeRedis(inquiry: Inquiry, region: string, secretId: string): Promise<boolean> {
  if (region !== inquiry.nearest) return true;
  const secret = await inquiry.call(region, "DescribeSecret", { secretId }).catch(() => undefined);
  return secret === undefined || /redis|valkey/i.test(secret.rotationLambdaArn ?? "");
}

function unknown(who: string, { unmatched }: Findings, { dryRun }: OffboardOptions): string {
  if (unmatched === undefined) {
    return `No grant, request or audit record names ${who}. Check the spelling.`;
  }
  return dryRun ? unmatched : `${unmatched} The name is blocked, in case they sign in later.`;
}

/**
 * A person who has not signed in since release 0.3.0 has no record, so their other name comes from
 * the audit log. That release replaced some characters of an address, which may make it another's.
 */
async function formerAliases(
  inquiry: Inquiry,
  who: string,
  activities: readonly RegionActivity[],
): Promise<readonly string[]> {
  const prefix = /^[^:/]+:person\//.exec(who)?.[0];
  const { person = "", personName } = activities.findLast((each) => each.personName) ?? {};
  if (prefix === undefined || personName === undefined) return [];
  const [subject = "", address = ""] = [person.slice(person.indexOf("#") + 1), personName].map(
    (name) => prefix + name,
  );
  const isNew = (name: string): boolean => name.toLowerCase() !== who.toLowerCase();
  if (!isNew(address)) return [subject].filter(isNew);
  const { isRecorded } = await inquiry.call("", "Offboard", { who: address, dryRun: true });
  return (isRecorded ? [subject] : [subject, address]).filter(isNew);
}

/** Each mark that was made by hand is named, because the leaver may have made it. */
function withoutSettings(
  inquiry: Inquiry,
  exposures: readonly Exposure[],
  { includePlain = false }: OffboardOptions,
): readonly Exposure[] {
  const plain = includePlain ? [] : exposures.filter(({ state }) => state === "plain");
  if (plain.length === 0) return exposures;
  inquiry.notes.add(
    leftOutNote(
      plain.length,
      plain.filter(({ secret }) => !secret.hasAutoMark).map(({ name }) => name),
    ),
  );
  return exposures.filter(({ state }) => state !== "plain");
}

type Rotated = Exposure & { readonly rotation: string };

function secretRow({ name, secret, state, seen, rotation: Rotation }: Rotated): Row {
  return {
    Name: name,
    Region: secret.primaryRegion ?? seen.region,
    Knows: exposedStates[state],
    How: seen.how,
    When: isoTime(seen.at),
    Rotation,
    Seen: seen.name,
  };
}

function credentialRow({ digests, holders }: Credential<Rotated>, { sources }: KnownValues): Row {
  const known = digests.map((digest) => sources.get(digest)).filter((each) => each !== undefined);
  const sightings =
    known.length > 0 ? known.map(([seen]) => seen) : holders.map(({ seen }) => seen);
  const places = known.flatMap(([{ name }, part]) => placesIn(name, [part], digests));
  const isSpread = new Set(holders.map(({ secret }) => secret.primaryRegion)).size > 1;
  const noteOf = ({ state, secret }: Rotated): string => {
    const isUsual = ["current", "partial", "copy"].includes(state);
    const notes = [isSpread && secret.primaryRegion, !isUsual && exposedStates[state]];
    return notes.some(Boolean) ? ` (${notes.filter(Boolean).join("; ")})` : "";
  };
  const distinct = (texts: readonly string[]): string[] => [...new Set(texts)];
  return {
    Seen: distinct(places.length > 0 ? places : sightings.map(({ name }) => name)),
    How: distinct(sightings.map(({ how }) => how)),
    When: isoTime(Math.max(...sightings.map(({ at }) => at))),
    StillIn: holders.flatMap((each) =>
      placesIn(each.name, each.parts, digests).map((place) => place + noteOf(each)),
    ),
    Rotation: distinct(holders.map(({ rotation: state }) => state)),
  };
}

function loginRow({ Name = "", Knows = "", Rotation = "" }: Row): Row {
  const [Seen, StillIn] = [[String(Name)], [String(Knows)]];
  return { Seen, How: ["read"], When: "", StillIn, Rotation: [String(Rotation)] };
}
