// Offboards a person in every region. Access ends first, so the audit logs that are read afterwards
// have every value that they saw.
import type { Holding, LeftRotation } from "../../generated/public-contract.ts";
import { leftOutNote } from "../sensitive.ts";
import { Acceptance, unrecordedAcceptance } from "./acceptance.ts";
import { exposedStates } from "./activity.ts";
import {
  pause,
  type Inquiry,
  type RegionActivity,
  type Report,
  type Response,
  type Row,
} from "./inquiry.ts";
import { isoTime } from "./coverage.ts";
import { byCredential, placesIn, someOf, type Credential } from "./credentials.ts";
import { knownValues, type Exposure, type KnownValues } from "./known-values.ts";
import { creations, type Configured } from "./creations.ts";
import { rotateExposed } from "./rotate-exposed.ts";
import { quotedCommand } from "../commands/remedy.ts";

export interface OffboardOptions {
  readonly dryRun?: boolean | undefined;
  readonly rotate?: boolean | undefined;
  readonly since?: number | undefined;
  readonly accept?: readonly string[] | undefined;
  readonly includePlain?: boolean | undefined;
}

/** How long a follower may take to receive the revocations, before it makes them itself. */
const replication = { attempts: 12, intervalMs: 250 };

interface Findings {
  /** The person's names. More are added while they are being offboarded. */
  readonly names: Set<string>;
  readonly revoked: Map<string, Row>;
  readonly remaining: Map<string, Row>;
  /** In a dry run: the leased secrets of which they hold a login. */
  readonly logins: Map<string, Row>;
  readonly configured: Configured;
  /** The regions that run a release before 0.6.0. */
  readonly earlierReleases: Set<string>;
  isKnown: boolean;
  isRecorded: boolean;
  unmatched?: string | undefined;
}

export async function offboard(
  inquiry: Inquiry,
  who: string,
  options: OffboardOptions,
): Promise<Report> {
  const { dryRun, since } = options;
  const names = new Set([who]);
  const acceptance = new Acceptance(options.accept);
  const found: Findings = {
    names,
    revoked: new Map(),
    remaining: new Map(),
    logins: new Map(),
    configured: { byRegion: new Map(), partial: new Set(), takenOver: new Set() },
    earlierReleases: new Set(),
    isKnown: false,
    isRecorded: false,
  };
  let activities: readonly RegionActivity[] = [];
  for (const name of names) {
    await revoke(inquiry, found, { who: name, dryRun, accepted: acceptance.names });
    const own = await inquiry.activities({ who: name, since, view: "exposure" });
    activities = activities.concat(own);
    if (name !== who || found.isRecorded) continue;
    for (const alias of await formerAliases(inquiry, who, own)) names.add(alias);
  }
  if (!found.isKnown && activities.length === 0) inquiry.problems.add(unknown(who, found, options));
  const known = await knownValues(inquiry, activities, acceptance);
  const exposures: Rotated[] = [];
  for (const exposure of withoutSettings(inquiry, known.exposures, options)) {
    if (isAccepted(acceptance, exposure)) continue;
    const rotation = await rotateExposed(inquiry, exposure, found.configured, options);
    exposures.push({ ...exposure, rotation });
  }
  await doubtEarlierReleases(inquiry, found, known, acceptance);
  const logins = [...found.logins.values()];
  const credentials = [
    ...logins.map(loginRow),
    ...byCredential(exposures).map((each) => credentialRow(each, known)),
  ];
  const revoked = [...found.revoked.values()];
  const remaining = [
    ...found.remaining.values(),
    ...(await creations(inquiry, activities, names, found.configured)),
  ].filter(({ Name, Kind }) => !acceptance.takesFinding(String(Name), String(Kind)));
  const tables = [
    { name: "Revoked", title: dryRun ? "Would be revoked" : "Revoked", rows: revoked },
    { name: "Remaining", title: "Created by them, and not removed", rows: remaining },
    { name: "Credentials", title: "Credentials to change", rows: credentials },
    { name: "Secrets", rows: [...logins, ...exposures.map(secretRow)] },
  ];
  return inquiry.report(
    tables,
    (dryRun ? revoked.length : 0) + remaining.length + credentials.length,
    acceptance,
  );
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
    `An earlier release overlooks a previous Redis password that still works, so these were not checked: ${someOf(names)}. Upgrade ${[...earlierReleases].join(", ")}${orAccept}.`,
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

async function revoke(
  inquiry: Inquiry,
  found: Findings,
  request: {
    readonly who: string;
    readonly dryRun: boolean | undefined;
    readonly accepted: Acceptance["names"];
  },
): Promise<void> {
  const pending = new Set<string>();
  const send = async (named: string, more: { readonly withoutSource?: true } = {}) => {
    const response = await inquiry.call(named, "Offboard", { ...request, ...more });
    const Region = named || inquiry.nearest;
    noteFindings(found, Region, response);
    // An address can pass to another person, so the aliases of an alias are not followed.
    const [first] = found.names;
    for (const each of request.who === first ? response.aliases : []) found.names.add(each);
    const open = request.dryRun ? [] : response.remaining.filter((each) => each.givesAccess);
    for (const { name, command } of open) {
      inquiry.problems.add(`They still have access as ${name}. Run: ${command}`);
    }
    noteProblems(inquiry, Region, response);
    if (request.accepted && Region === inquiry.nearest && !response.isAcknowledged) {
      inquiry.problems.add(unrecordedAcceptance);
    }
    if (response.isPending) pending.add(Region);
    else pending.delete(Region);
  };
  await inquiry.inEachRegion(send);
  await inquiry.inEachRegion(async (region) => {
    for (let attempt = 0; pending.has(region) && attempt < replication.attempts; attempt += 1) {
      await pause(replication.intervalMs);
      await send(region);
    }
    if (pending.has(region)) await send(region, { withoutSource: true });
    if (pending.has(region)) inquiry.problems.add(`${region}: They still have access. Try again.`);
  });
  for (const region of request.dryRun ? [] : inquiry.unreachable) {
    inquiry.problems.add(
      `${region}: They may keep their access there until it has caught up. Offboard them again when it is back, or if it takes over.`,
    );
  }
}

function noteFindings(found: Findings, Region: string, response: Response<"Offboard">): void {
  for (const { kind: Kind = "", name: Name = "" } of response.revoked) {
    const key = `${Kind} ${Name}`;
    if (!found.revoked.has(key)) found.revoked.set(key, { Kind, Name, Region });
  }
  for (const each of response.remaining) noteRemaining(found, Region, each);
  noteLogins(found, Region, response);
  noteConfigured(found.configured, Region, response);
  if (response.hasAllRotations === undefined) found.earlierReleases.add(Region);
  found.isKnown ||= response.isKnown === true;
  found.isRecorded ||= response.isRecorded === true;
  found.unmatched ??= response.unmatched;
}

function noteConfigured(
  { byRegion, partial, takenOver }: Configured,
  region: string,
  { rotations, hasAllRotations, leasedByOthers }: Response<"Offboard">,
): void {
  const listed = byRegion.get(region) ?? new Map<string, LeftRotation>();
  for (const each of rotations) listed.set(each.name ?? "", each);
  byRegion.set(region, listed);
  if (hasAllRotations !== true) partial.add(region);
  for (const name of leasedByOthers) takenOver.add(`${region} ${name}`);
}

function noteLogins(
  { logins }: Findings,
  Region: string,
  { leasedSecrets }: Response<"Offboard">,
): void {
  const Knows = "a leased login that still works";
  for (const [at, { name = "", command = "" }] of leasedSecrets.entries()) {
    // Secrets that the caller may not see all have one name.
    const repeats = leasedSecrets.slice(0, at).filter((each) => each.name === name).length;
    logins.set(`${name} ${repeats}`, {
      Name: name,
      Region,
      Knows,
      How: "read",
      When: "",
      Rotation: command,
    });
  }
}

function noteRemaining(
  { remaining }: Findings,
  Region: string,
  { kind: Kind = "", name: Name = "", command: Command = "" }: Holding,
): void {
  // Only webhooks differ between regions that share identities.
  const key = `${Kind === "webhook" ? Region : ""} ${Kind} ${Name}`;
  if (!remaining.has(key)) remaining.set(key, { Kind, Name, Region, Command });
}

function noteProblems({ problems }: Inquiry, region: string, response: Response<"Offboard">): void {
  if (response.isPartial) problems.add("Their webhooks need holdfast:ListWebhooks.");
  if (!response.hasStuckLeases) return;
  problems.add(
    `${region}: A database may still have their login. See ${quotedCommand("lease list")}.`,
  );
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
