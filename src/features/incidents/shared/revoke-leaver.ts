// Ends a leaver's access in every region, and collects what each region reports.
import type { Holding, LeftRotation } from "../../../generated/public-contract.ts";
import { Acceptance, unrecordedAcceptance, acceptedPerCall } from "./acceptance.ts";
import { pause, type Inquiry, type Response, type Row, batchesOf } from "./inquiry.ts";
import type { Configured } from "./creations.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

/** How long a follower may take to receive the revocations, before it makes them itself. */
const replication = { attempts: 12, intervalMs: 250 };

export interface Findings {
  /** The person's names. More are added while they are being offboarded. */
  readonly names: Set<string>;
  readonly revoked: Map<string, Row>;
  readonly remaining: Map<string, Row>;
  /** In a dry run: the leased secrets of which they hold a login. */
  readonly logins: Map<string, Row>;
  readonly configured: Configured;
  /** The regions that run a release before 0.6.0. */
  readonly earlierReleases: Set<string>;
  /** Whether a database may still have one of their leased logins, by region. */
  readonly stuckLeases: Map<string, boolean>;
  /** Whether a region has failed to confirm that their access has ended. */
  mayHaveAccess?: boolean;
  acceptedBy?: string | undefined;
  isKnown: boolean;
  isRecorded: boolean;
  unmatched?: string | undefined;
}

export function noFindings(names: Set<string>): Findings {
  return {
    names,
    revoked: new Map(),
    remaining: new Map(),
    logins: new Map(),
    configured: { byRegion: new Map(), partial: new Set(), takenOver: new Set() },
    earlierReleases: new Set(),
    stuckLeases: new Map(),
    isKnown: false,
    isRecorded: false,
  };
}

export async function revoke(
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
    const response = await inquiry
      .call(named, "Offboard", { ...request, ...more })
      .catch((error: unknown) => {
        found.mayHaveAccess = true;
        throw error;
      });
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
  found.mayHaveAccess ||= pending.size > 0;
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
  found.stuckLeases.set(
    Region,
    found.stuckLeases.get(Region) === true || response.hasStuckLeases === true,
  );
  found.mayHaveAccess ||= response.remaining.some((each) => each.givesAccess);
  found.acceptedBy ??= response.acceptedBy;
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

/** Audits the acceptances that did not fit the first call. */
export async function recordAcceptances(
  inquiry: Inquiry,
  who: string,
  all: readonly string[] = [],
): Promise<void> {
  try {
    for (const accepted of batchesOf(all.slice(acceptedPerCall), acceptedPerCall)) {
      await inquiry.call("", "Offboard", { who, dryRun: true, acceptOnly: true, accepted });
    }
  } catch (error) {
    inquiry.fail("The audit log lacks some of what you accepted", error);
  }
}
