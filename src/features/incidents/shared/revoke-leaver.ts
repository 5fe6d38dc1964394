// Ends the access of a leaver, a person who is being offboarded, in every region, and collects what
// each region reports.
//
// Among regions that share identities, one is the source and the others follow it. A follower
// responds with `isPending` until the source's revocations have reached it. The client retries for
// three seconds, and then tells the follower to revoke the access itself. So Ann loses her access
// in `eu-west-1` even while its source `us-east-1` is down.
//
// If any region does not confirm that the access has ended, the report has a "gap": an entry that
// says what could not be done or checked, and marks the report as incomplete.
import type { Holding, LeftRotation } from "../../../generated/public-contract.ts";
import { Acceptance, acceptedPerCall } from "./acceptance.ts";
import { nearestRegion, pause, type Inquiry, type Row } from "./inquiry.ts";
import { batchesOf } from "../../../base/batches.ts";
import type { ReplyFrom } from "../../../contract/api-client.ts";
import type { Configured } from "./creations.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

/** Says how often the client checks whether the revocations have reached another region. */
const replication = { attempts: 12, intervalMs: 250 };

export type LeasedLoginRow = Readonly<
  Record<"Name" | "Region" | "Knows" | "How" | "When" | "Rotation", string>
>;

/** Merges the responses to Offboard, from all regions and for all of the leaver's names. */
export interface RevocationResult {
  /** Begins with the name that the operator gave. Aliases are added as they are found. */
  readonly names: Set<string>;
  readonly revoked: Map<string, Row>;
  /** Lists what the leaver created and Offboard does not remove, such as webhooks. */
  readonly remaining: Map<string, Row>;
  /** Maps the principal of each trust in `remaining` to the name of its row. */
  readonly trusts: Map<string, string>;
  /** Lists the leased secrets of which the leaver holds a login. Only a dry run reports them. */
  readonly logins: Map<string, LeasedLoginRow>;
  readonly configured: Configured;
  /** Says for each region that responded whether it failed to remove a leased login. */
  readonly stuckLeases: Map<string, boolean>;
  /** Lists the other ways in which they can still get in, by the gap that reports each. */
  readonly openAccess: Map<string, Holding>;
  /** This is true if some region has not confirmed that the leaver's access has ended. */
  mayHaveAccess?: boolean;
  acceptedBy?: string | undefined;
  /** This is true if some region knows the leaver as a principal, a person or a requester. */
  isKnown: boolean;
  /** This is true if some region has a record of the person's sign-in. */
  isRecorded: boolean;
  /**
   * If the name matches no person, this is the server's message, which may suggest another name.
   */
  unmatched?: string | undefined;
}

export function emptyRevocation(names: Set<string>): RevocationResult {
  return {
    names,
    revoked: new Map(),
    remaining: new Map(),
    trusts: new Map(),
    openAccess: new Map(),
    logins: new Map(),
    configured: { byRegion: new Map(), partial: new Set(), takenOver: new Set() },
    stuckLeases: new Map(),
    isKnown: false,
    isRecorded: false,
  };
}

interface RevokeRequest {
  readonly who: string;
  readonly dryRun: boolean | undefined;
  readonly accepted: Acceptance["names"];
}

/** Revokes the access of one of the leaver's names, and adds the responses to `found`. */
export async function revoke(
  inquiry: Inquiry,
  found: RevocationResult,
  request: RevokeRequest,
): Promise<void> {
  const pending = new Set<string>();
  const send = async (named: string, more: { readonly withoutSource?: true } = {}) => {
    const response = await inquiry
      .call(named, "Offboard", { ...request, ...more })
      .catch((error: unknown) => {
        found.mayHaveAccess = true;
        throw error;
      });
    const region = named || inquiry.nearest;
    mergeResponse(found, region, response);
    // Collect only the aliases of the name that the operator gave. One of Ann's aliases may be an
    // email address that has since passed to Bob, and its aliases would then be Bob's names.
    const [givenName] = found.names;
    if (request.who === givenName) {
      for (const alias of response.aliases) found.names.add(alias);
    }
    reportGaps(inquiry, region, request, response);
    if (response.isPending) pending.add(region);
    else pending.delete(region);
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
  if (request.dryRun) return;
  for (const region of inquiry.unreachable) {
    inquiry.problems.add(
      `${region}: They may keep their access there until it has caught up. Offboard them again when it is back, or if it takes over.`,
    );
  }
}

function mergeResponse(
  found: RevocationResult,
  Region: string,
  response: ReplyFrom<"Offboard">,
): void {
  for (const { kind: Kind = "", name: Name = "" } of response.revoked) {
    const key = `${Kind} ${Name}`;
    if (!found.revoked.has(key)) found.revoked.set(key, { Kind, Name, Region });
  }
  for (const each of response.remaining) noteRemaining(found, Region, each);
  noteLogins(found, Region, response);
  noteConfigured(found.configured, Region, response);
  const wasStuck = found.stuckLeases.get(Region) === true;
  found.stuckLeases.set(Region, wasStuck || response.hasStuckLeases === true);
  for (const each of response.remaining.filter(({ givesAccess }) => givesAccess)) {
    found.openAccess.set(describeOpenAccess(each), each);
  }
  found.acceptedBy ??= response.acceptedBy;
  found.isKnown ||= response.isKnown === true;
  found.isRecorded ||= response.isRecorded === true;
  found.unmatched ??= response.unmatched;
}

function noteConfigured(
  { byRegion, partial, takenOver }: Configured,
  region: string,
  { rotations, hasAllRotations, leasedByOthers }: ReplyFrom<"Offboard">,
): void {
  const listed = byRegion.get(region) ?? new Map<string, LeftRotation>();
  for (const each of rotations) listed.set(each.name ?? "", each);
  byRegion.set(region, listed);
  if (hasAllRotations !== true) partial.add(region);
  for (const name of leasedByOthers) takenOver.add(`${region} ${name}`);
}

function noteLogins(
  { logins }: RevocationResult,
  Region: string,
  { leasedSecrets }: ReplyFrom<"Offboard">,
): void {
  const Knows = "a leased login that still works";
  for (const [at, { name = "", command = "" }] of leasedSecrets.entries()) {
    // The server gives one placeholder name to all secrets that the caller may not see. Numbering
    // the repeats keeps a row for each of them.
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
  { remaining, trusts }: RevocationResult,
  Region: string,
  { kind: Kind = "", name: Name = "", command: Command = "", principal }: Holding,
): void {
  if (principal !== undefined) trusts.set(principal, Name);
  // Each region lists only the webhooks that it manages. Anything else counts once.
  const key = `${Kind === "webhook" ? Region : ""} ${Kind} ${Name}`;
  if (!remaining.has(key)) remaining.set(key, { Kind, Name, Region, Command });
}

function describeOpenAccess({ name, command }: Holding): string {
  return `They still have access as ${name}. Run: ${command}`;
}

function reportGaps(
  { problems }: Inquiry,
  region: string,
  request: RevokeRequest,
  response: ReplyFrom<"Offboard">,
): void {
  if (!request.dryRun) {
    for (const each of response.remaining) {
      if (each.givesAccess) problems.add(describeOpenAccess(each));
    }
  }
  if (response.isPartial) {
    problems.add("Their webhooks were not checked, because that needs holdfast:ListWebhooks.");
  }
  if (response.hasStuckLeases) {
    problems.add(
      `${region}: A database may still have their login. See ${quotedCommand("lease list")}.`,
    );
  }
}

/** Sends the acceptances that did not fit in the first Offboard call, so that all are audited. */
export async function recordAcceptances(
  inquiry: Inquiry,
  who: string,
  all: readonly string[] = [],
): Promise<void> {
  try {
    for (const accepted of batchesOf(all.slice(acceptedPerCall), acceptedPerCall)) {
      await inquiry.call(nearestRegion, "Offboard", {
        who,
        dryRun: true,
        acceptOnly: true,
        accepted,
      });
    }
  } catch (error) {
    inquiry.fail("The audit log lacks some of what you accepted", error);
  }
}
