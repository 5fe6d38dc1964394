// Turns what a leaver has seen, as the regions judge it, into the items of a checklist.
import { exposedStates } from "../../../contract/audit-activity.ts";
import { isoTime } from "./coverage.ts";
import type { Sighting, KnownValues, Compared, Exposure } from "./known-values.ts";
import type { VersionEvidence, AuditRecord } from "../../../generated/public-contract.ts";
import { codeOf, Inquiry } from "./inquiry.ts";
import { type KnownItem, retiredReason } from "./checklist.ts";
import { setupVersionPrefix } from "../../rotation/shared/setup-version.ts";
import { pagesOf } from "../../../contract/pages.ts";

export interface LeaseState {
  /** The leased secrets of which they still hold a login. */
  readonly held: ReadonlySet<string>;
  /** The regions that have listed or revoked their logins, with none stuck at a database. */
  readonly confirmed: ReadonlySet<string>;
}

type Judgement = Pick<KnownItem, "state" | "why">;

export async function leaverItems(
  inquiry: Inquiry,
  { compared, copies }: KnownValues,
  leases: LeaseState,
): Promise<readonly KnownItem[]> {
  const all = [...compared.values()].flat();
  const issued = all.some(({ evidence }) => evidence?.absentTokenId)
    ? await issuedTokens(inquiry)
    : [];
  const isEnded = ({ region, evidence }: Compared): boolean =>
    region === inquiry.nearest && issued.includes(evidence?.absentTokenId ?? "");
  const seenItems = [...compared].flatMap(([seen, versions]): KnownItem[] => {
    const evidence = versions.flatMap((each) => each.evidence ?? []);
    if (evidence.some(({ kind }) => kind === "definition")) return [];
    const { state, why } =
      ownCredential(seen, versions, { leases, isEnded }) ?? storedCredential(seen, versions);
    const { name, versionId, how, at } = seen;
    const environment = evidence.find((each) => each.environment)?.environment;
    const logins = evidence.flatMap((each) => each.logins);
    const when = `${how} on ${isoTime(at).slice(0, 10)}`;
    return [
      { name, versionId, environment, logins: [...new Set(logins)], state, why: `${when}; ${why}` },
    ];
  });
  return [...seenItems, ...copyItems(copies, seenItems)];
}

/** A version that they have seen is no copy, nor is a secret that is in use a copy of itself. */
function copyItems(
  copies: readonly Exposure[],
  seenItems: readonly KnownItem[],
): readonly KnownItem[] {
  const inUse = new Set(seenItems.flatMap(({ name, state }) => (state === "in-use" ? name : [])));
  const judged = new Set(seenItems.map(({ name, versionId }) => `${name} ${versionId}`));
  return copies
    .filter(({ name, secret }) => !judged.has(`${name} ${secret.versionId}`))
    .filter(({ name, seen }) => !inUse.has(name) || seen.name !== name)
    .map(({ name, state, secret: { versionId = "current", environment, isDeleted }, seen }) => ({
      name,
      versionId,
      environment,
      state: state === "plain" ? "setting" : isDeleted ? "replaced" : "in-use",
      why: `it holds something that they saw in ${seen.name}`,
    }));
}

/** Judges a token or a lease, of which Holdfast is the issuer. */
function ownCredential(
  { name }: Sighting,
  versions: readonly Compared[],
  {
    leases,
    isEnded,
  }: { readonly leases: LeaseState; readonly isEnded: (each: Compared) => boolean },
): Judgement | undefined {
  if (versions.some(({ evidence }) => evidence?.hasWorkingToken)) {
    return { state: "in-use", why: `${exposedStates.token}; delete it` };
  }
  if (versions.some(isEnded)) return { state: "retired", why: "the token is deleted" };
  const lease = versions.find(({ evidence }) => evidence?.kind === "lease");
  if (lease === undefined) return undefined;
  return leases.confirmed.has(lease.primaryRegion ?? "") && !leases.held.has(name)
    ? { state: "retired", why: "they hold no leased login" }
    : { state: "in-use", why: "a leased login that may still work" };
}

function storedCredential(
  { isProposed, versionId }: Sighting,
  versions: readonly Compared[],
): Judgement {
  const has = (test: (evidence: VersionEvidence) => unknown): boolean =>
    versions.some(({ evidence }) => evidence && test(evidence));
  if (has(({ kind }) => kind === "setting")) return { state: "setting", why: "marked as plain" };
  if (has(({ isRetired }) => isRetired)) return { state: "retired", why: retiredReason };
  if (has((each) => each.isProposed)) return { state: "in-use", why: exposedStates.proposal };
  if (versions.length === 0) return { state: "in-use", why: "no region has compared it" };
  if (isProposed && versions.every(({ isGone }) => isGone)) {
    return {
      state: "replaced",
      why: "a proposal that was not applied, whose value may be stored anyway",
    };
  }
  const live = versions.filter(({ state, isDeleted }) => state !== "absent" && !isDeleted);
  const [use] = live.flatMap(useOf);
  const doubts = versions.flatMap(doubtOf).slice(0, 1);
  if (versionId.startsWith(setupVersionPrefix) && !versions.some(({ isOpened }) => isOpened)) {
    doubts.push("rotation set-up wrote it, and the proof needs values that you may not read");
  } else if (use === exposedStates.current) return { state: "in-use", why: use };
  const why = [use ?? (live.length === 0 ? "deleted" : "no longer current"), ...doubts].join("; ");
  return { state: use === undefined ? "replaced" : "in-use", why };
}

/** Two keys of one issuer often share a prefix, so shared text does not show that one is in use. */
function useOf({ state = "", evidence, isUnverified }: Compared): string[] {
  if (evidence?.isCurrent) return [exposedStates.current];
  if (isUnverified || ["replaced", "plain"].includes(state)) return [];
  return [(exposedStates as Record<string, string>)[state] ?? exposedStates.unknown];
}

function doubtOf({ evidence, isUnverified, state, region }: Compared): string[] {
  if (evidence === undefined) {
    return state === "denied" ? [] : [`${region} runs an earlier release`];
  }
  if (evidence.isRetirable) return [`${evidence.why}; --rotate can close it`];
  if (evidence.absentTokenId) {
    return ["this region's audit log does not show that it issued the token"];
  }
  return [evidence.why ?? (isUnverified ? "the current value shares text with it" : [])].flat();
}

/** A token that a region lacks may be another deployment's, unless its creation is audited. */
async function issuedTokens(inquiry: Inquiry): Promise<readonly string[]> {
  const ids: string[] = [];
  const pages = pagesOf((nextToken) =>
    inquiry.call("", "SearchAudit", { action: "CreateToken", nextToken }),
  );
  try {
    for await (const { records } of pages) ids.push(...records.flatMap(tokenIdIn));
  } catch (error) {
    if (codeOf(error) === undefined) throw error;
  }
  return ids;
}

function tokenIdIn({ json = "{}" }: AuditRecord): string | [] {
  const { responseElements } = JSON.parse(json) as { responseElements?: { tokenId?: string } };
  return responseElements?.tokenId ?? [];
}
