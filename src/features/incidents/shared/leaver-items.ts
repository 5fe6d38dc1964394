// Builds the items of the checklist for a leaver, a person who is being offboarded. Each version
// that the leaver has seen becomes an item, whose state depends on what all regions report about
// that version. If another secret holds a copy of what the leaver saw, it becomes an item too.
//
// A version is "retired" only on evidence that its credential no longer works. Without such
// evidence it is "in-use" if any region still uses it, and otherwise "replaced". For example, an
// API key that was overwritten in `us-east-1` is in use while a lagging replica still serves it.
import { exposedStates } from "../../../contract/audit-activity.ts";
import { isoTime } from "./coverage.ts";
import {
  isExposedState,
  isUnappliedProposal,
  type Sighting,
  type KnownValues,
  type Compared,
  type Exposure,
} from "./known-values.ts";
import type { Inquiry } from "./inquiry.ts";
import { type KnownItem, retiredReason } from "./checklist.ts";
import { setupVersionPrefix } from "../../rotation/shared/setup-version.ts";
import { describeLeftSessions, fetchCredentialEvents, type RoleSessions } from "./role-sessions.ts";
import { formatNames } from "./credentials.ts";

export interface LeaseState {
  /** Names the leased secrets of which the leaver still holds a login. */
  readonly held: ReadonlySet<string>;
  /** These regions have listed or revoked the leaver's logins, and report no failed removal. */
  readonly confirmed: ReadonlySet<string>;
}

type Judgement = Pick<KnownItem, "state" | "why" | "sessionOwner">;

/** Holds what Holdfast knows about the credentials that it issues itself. */
interface Issued {
  readonly leases: LeaseState;
  /** Has the results that are about a deleted token. */
  readonly deletedTokens: ReadonlyMap<Compared, DeletedToken>;
}

interface DeletedToken {
  /** Names the token's owner if role sessions that the token started may still work. */
  readonly sessionOwner: string | undefined;
}

export async function judgeKnownValues(
  inquiry: Inquiry,
  { compared, copies }: KnownValues,
  leases: LeaseState,
  sessions: RoleSessions,
): Promise<readonly KnownItem[]> {
  const results = [...compared.values()].flat();
  const issued = { leases, deletedTokens: await findDeletedTokens(inquiry, results, sessions) };
  const seenItems = [...compared].flatMap(
    ([seen, versions]) => judgeSighting(seen, versions, issued) ?? [],
  );
  const warned = seenItems.map((item) => warnOfLiveCopies(item, copies));
  return [...warned, ...judgeCopies(copies, seenItems)];
}

/** Revoking a replaced value at its issuer would stop a program that still reads a copy of it. */
function warnOfLiveCopies(item: KnownItem, copies: readonly Exposure[]): KnownItem {
  if (item.state !== "replaced") return item;
  const live = copies
    .filter(({ seen }) => seen.name === item.name && seen.versionId === item.versionId)
    .filter(({ state, secret }) => state === "copy" && !secret.isDeleted)
    .map(({ name }) => name);
  if (live.length === 0) return item;
  return { ...item, why: `${item.why}; first replace its copy in ${formatNames(live)}` };
}

/** Returns undefined for a version that holds only names, such as an environment's definition. */
function judgeSighting(
  seen: Sighting,
  versions: readonly Compared[],
  issued: Issued,
): KnownItem | undefined {
  const evidence = versions.flatMap((each) => each.evidence ?? []);
  if (evidence.some(({ kind }) => kind === "definition")) return undefined;
  const { state, why, sessionOwner } =
    judgeTokenOrLease(seen, versions, issued) ?? judgeValue(seen, versions);
  const day = isoTime(seen.at).slice(0, 10);
  const by = seen.through === undefined ? "" : ` by their ${seen.through}`;
  return {
    name: seen.name,
    versionId: seen.versionId,
    environment: evidence.find((each) => each.environment)?.environment,
    logins: [...new Set(evidence.flatMap((each) => each.logins))],
    sessionOwner,
    state,
    why: `${seen.how}${by} on ${day}; ${why}`,
  };
}

/**
 * Returns the items for the copies. The search for copies also finds the originals that the leaver
 * saw, so this function skips two kinds of match:
 *
 * 1. The matching version already has an item in `seenItems`.
 * 2. The match is in the very secret where the leaver saw the value, and that secret already has an
 *    "in-use" item.
 */
function judgeCopies(
  copies: readonly Exposure[],
  seenItems: readonly KnownItem[],
): readonly KnownItem[] {
  const inUse = new Set(
    seenItems.filter(({ state }) => state === "in-use").map(({ name }) => name),
  );
  const judged = new Set(seenItems.map(({ name, versionId }) => `${name} ${versionId}`));
  return copies
    .filter(({ name, secret }) => !judged.has(`${name} ${secret.versionId}`))
    .filter(({ name, seen }) => !(seen.name === name && inUse.has(name)))
    .map(judgeCopy);
}

function judgeCopy({ name, state, secret, seen }: Exposure): KnownItem {
  const openState = secret.isDeleted ? "replaced" : "in-use";
  const holder =
    secret.proposalId === undefined ? "it" : `the pending proposal ${secret.proposalId}`;
  return {
    name,
    versionId: secret.versionId ?? "current",
    environment: secret.environment,
    state: state === "plain" ? "setting" : openState,
    why: `${holder} holds something that they saw in ${seen.name}`,
  };
}

/** Judges a leased login or a Holdfast token. Returns undefined if the evidence shows neither. */
function judgeTokenOrLease(
  { name }: Sighting,
  versions: readonly Compared[],
  issued: Issued,
): Judgement | undefined {
  if (versions.some(({ evidence }) => evidence?.hasWorkingToken)) {
    return { state: "in-use", why: `${exposedStates.token}; delete it` };
  }
  const deleted = versions.map((each) => issued.deletedTokens.get(each)).find(Boolean);
  const expired = versions.find(({ evidence }) => evidence?.sessionOwner)?.evidence;
  const sessionOwner = (deleted ?? expired)?.sessionOwner;
  if (sessionOwner) {
    return { state: "in-use", why: describeLeftSessions(sessionOwner), sessionOwner };
  }
  if (deleted) return { state: "retired", why: "the token is deleted" };
  const lease = versions.find(({ evidence }) => evidence?.kind === "lease");
  if (lease === undefined) return undefined;
  const { confirmed, held } = issued.leases;
  const isConfirmed = lease.primaryRegion !== undefined && confirmed.has(lease.primaryRegion);
  return isConfirmed && !held.has(name)
    ? { state: "retired", why: "they hold no leased login" }
    : { state: "in-use", why: "a leased login that may still work" };
}

/**
 * A token that a region does not know may belong to another deployment, and still work there. The
 * token counts as deleted only if the same region's audit log shows its creation.
 */
async function findDeletedTokens(
  inquiry: Inquiry,
  results: readonly Compared[],
  sessions: RoleSessions,
): Promise<Issued["deletedTokens"]> {
  const deleted = new Map<Compared, DeletedToken>();
  if (!results.some(({ evidence }) => evidence?.absentTokenId)) return deleted;
  const creations = await fetchCredentialEvents(inquiry, ["CreateToken"]);
  for (const result of results.filter(({ region }) => region === inquiry.nearest)) {
    const id = result.evidence?.absentTokenId;
    const owner = id && creations.get(id)?.owner;
    if (!id || !owner) continue;
    deleted.set(result, {
      sessionOwner: (await sessions.mayOutlive(owner, id)) ? owner : undefined,
    });
  }
  return deleted;
}

function judgeValue(seen: Sighting, versions: readonly Compared[]): Judgement {
  const evidence = versions.flatMap((each) => each.evidence ?? []);
  const setting = evidence.find(({ kind }) => kind === "setting");
  if (setting) return { state: "setting", why: setting.why ?? "marked as plain" };
  if (seen.isSetting) return { state: "setting", why: "proposed as a setting" };
  if (evidence.some((each) => each.isRetired)) return { state: "retired", why: retiredReason };
  if (evidence.some((each) => each.isProposed)) {
    return { state: "in-use", why: exposedStates.proposal };
  }
  if (versions.length === 0) {
    return { state: "in-use", why: "no region could check whether it is still in use" };
  }
  if (isUnappliedProposal([seen, versions])) {
    return {
      state: "replaced",
      why: "a proposal that was not applied, so nothing was replaced, but its value may work at its issuer",
    };
  }
  return judgeUnretired(seen, versions);
}

/** Decides between "in-use" and "replaced", and explains why the version is not retired. */
function judgeUnretired({ versionId }: Sighting, versions: readonly Compared[]): Judgement {
  const live = versions.filter(({ state, isDeleted }) => state !== "absent" && !isDeleted);
  const use = live.map(describeUse).find((each) => each !== undefined);
  const isUnreadSetup =
    versionId.startsWith(setupVersionPrefix) && !versions.some(({ isOpened }) => isOpened);
  if (use === exposedStates.current && !isUnreadSetup) return { state: "in-use", why: use };

  const reasons = [use ?? (live.length === 0 ? "deleted" : "no longer current")];
  const doubt = versions.map(describeDoubt).find((each) => each !== undefined);
  if (doubt !== undefined) reasons.push(doubt);
  if (isUnreadSetup) {
    reasons.push(
      "it was stored by rotation setup, and checking whether it still works needs values that you may not read",
    );
  }
  return { state: use === undefined ? "replaced" : "in-use", why: reasons.join("; ") };
}

/** Says how one region still uses the version, or returns undefined if it does not. */
function describeUse({ state, evidence, isUnverified }: Compared): string | undefined {
  if (evidence?.isCurrent) return exposedStates.current;
  // `isUnverified` means that the old and the new value share some text. That does not show that
  // the old one is in use, because keys of one issuer often share a prefix such as `sk_live_`.
  if (isUnverified || state === "replaced" || state === "plain") return undefined;
  return isExposedState(state) ? exposedStates[state] : exposedStates.unknown;
}

/** Says why one region could not show that the version is retired, if a reason is known. */
function describeDoubt({ evidence, isUnverified }: Compared): string | undefined {
  if (evidence === undefined) return undefined;
  if (evidence.isRetirable) return `${evidence.why}; --rotate can close it`;
  if (evidence.absentTokenId) {
    return "this region's audit log does not show that it issued the token";
  }
  return evidence.why ?? (isUnverified ? "the current value may contain a part of it" : undefined);
}
