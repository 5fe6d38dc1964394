// Finds the readers whom a batch would lock out of an environment. An environment is served whole
// or not at all, so a reader who lacks one newly needed secret loses every variable.
//
// For example, role/api may read only `shop/prod/`, and a batch makes that environment include
// `shared/`. The role may read all that is needed now, but not `shared/HOST`, so it is locked out.
// The finding also says whether sharing `shared/` with the environment's readers would help.
//
// The search simulates the reads of each principal that the caller may inspect. If it cannot cover
// all principals, or runs out of time, it says so with `hasUncheckedReaders`.
//
// The search compares two outlines, from before and after the batch. An outline (outline.ts) is the
// graph of an environment's references. Its `links` are the secrets and JSON keys from which the
// variables are built, and its `home` is the environment's own folder.
import { definitionName } from "../../contract/environment-definition.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { compileGrant } from "../../core/access/grant-policy.ts";
import { contains, sourcePrefix } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import type { CallersAround } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, required, type CallerInState } from "../../core/services/requirements.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { EnvironmentEffect, LockOut } from "../../generated/public-contract.ts";
import { toReadEnvironment } from "./definitions.ts";
import { isShared, visibleUses } from "./needs.ts";
import type { Outline } from "./outline.ts";
import type { PlannedBatch } from "./planned-batch.ts";
import type { Link } from "./resolution.ts";
import { ownFolder } from "./snapshot.ts";
import { toRead, type Version } from "./sources.ts";

/**
 * `lockOuts` applies to each environment, and `ms` to all environments of a batch together. See
 * docs/reference/limits.md.
 */
const limits = { lockOuts: 1_000, ms: 2_000 };

/** A need is a secret to which a reader must have access in order to read the environment. */
interface ReaderNeed {
  readonly name: string;
  readonly version: Version;
  /**
   * If the secret is in one of the environment's folders, the source is that folder, such as
   * `shared/`. For any other secret, the source is the secret's name, such as `keys/MAIL`.
   */
  readonly source: string;
}

interface ChangedNeeds {
  /** Holds the needs before the batch, by the names of their secrets. */
  readonly present: ReadonlyMap<string, ReaderNeed>;
  readonly added: readonly ReaderNeed[];
  /**
   * Names the secrets that the batch adds to `uses`, and that readers may or may not need. No value
   * that the caller may read refers to these secrets, but a value hidden from the caller might.
   */
  readonly possible: readonly string[];
  /** Names the folders and secrets outside its own folder that the environment begins to need. */
  readonly newSources: readonly string[];
}

interface Search {
  readonly lockOuts: readonly LockOut[];
  /** A search is complete if it has tried every principal. */
  readonly isComplete: boolean;
}

type Findings = Pick<
  EnvironmentEffect,
  "newSources" | "lockedOut" | "omittedLockOuts" | "hasUncheckedReaders"
> & {
  /**
   * Lists the values that refer to a secret in `newSources`. A reference is part of a value, and
   * the response reveals it by naming that secret. The server must therefore audit these values as
   * read.
   */
  readonly quoted: readonly Link[];
};

/** One instance serves all environments of a batch, so that they have one time limit. */
export class LockOuts {
  readonly #callersAround: CallersAround | undefined;
  readonly #call: OperationCall;
  /**
   * Remembers for each principal one secret that it may not read now. The principal is no reader of
   * any other environment that needs this secret, so the search can skip it there.
   */
  readonly #deniedSecrets = new Map<Principal, string>();
  #spentMs = 0;

  constructor({ before: { call } }: PlannedBatch) {
    this.#call = call;
    this.#callersAround = call.deps.extensions.knownCallers?.(call);
  }

  async find(before: Outline, after: Outline): Promise<Findings> {
    const needs = compareNeeds(before, after);
    const { present, added, possible, newSources } = needs;
    // An environment without present needs is new or empty, and so has no readers to lose.
    const couldLockOut = added.length > 0 && present.size > 0;
    const { lockOuts, isComplete } = couldLockOut
      ? await this.#search(before, after, needs)
      : { lockOuts: [], isComplete: true };
    const isNewSource = (id: string): boolean => {
      const link = after.links.get(id);
      return link !== undefined && newSources.includes(link.name);
    };
    return {
      newSources: newSources.map((source) => ({
        source,
        isShared: isShared(this.#call, after.home, source),
      })),
      lockedOut: lockOuts.slice(0, limits.lockOuts),
      omittedLockOuts: Math.max(0, lockOuts.length - limits.lockOuts),
      hasUncheckedReaders: !isComplete || possible.length > 0,
      quoted: [...after.links.values()].filter(({ refersTo }) => [...refersTo].some(isNewSource)),
    };
  }

  /** Finds the principals that meet every present need, but not every added one. */
  async #search(
    before: Outline,
    after: Outline,
    { present, added }: ChangedNeeds,
  ): Promise<Search> {
    const { deps, caller } = this.#call;
    const slices = new WorkSlices(deps.clock, caller.deadlineMs);
    const startMs = deps.clock.monotonicMs() - this.#spentMs;
    const candidates = await this.#callersAround?.(after.home);
    if (candidates === undefined) return { lockOuts: [], isComplete: false };
    // The search tries the secrets outside the environment's own folder first. If a principal may
    // not read `shared/HOST`, `#deniedSecrets` records that name, and the search can skip the
    // principal in every other environment that needs `shared/HOST`.
    const inheritedFirst = [...present.values()].sort(
      (one, other) => Number(one.source === after.home) - Number(other.source === after.home),
    );
    const lockOuts: LockOut[] = [];
    for (const [name, principal] of candidates.callers) {
      if (slices.isOver()) await slices.rest();
      this.#spentMs = deps.clock.monotonicMs() - startMs;
      if (this.#spentMs > limits.ms) return { lockOuts, isComplete: false };
      const deniedSecret = this.#deniedSecrets.get(principal);
      if (deniedSecret !== undefined && present.has(deniedSecret)) continue;
      const callBefore = simulateCall(before, principal);
      const callAfter = simulateCall(after, principal);
      if (added.every((each) => meetsNeed(callAfter, each))) continue;
      if (this.#findUnmetNeed(callBefore, inheritedFirst) !== undefined) continue;
      const unmet = added.filter((each) => !meetsNeed(callAfter, each));
      lockOuts.push(...describeLockOuts(name, callAfter, after, unmet));
    }
    return { lockOuts, isComplete: !candidates.isPartial };
  }

  /**
   * Returns a present need that the principal does not meet, which shows that the principal is not
   * a reader. Records the denial in `#deniedSecrets`, for the search in other environments.
   */
  #findUnmetNeed(call: CallerInState, present: readonly ReaderNeed[]): ReaderNeed | undefined {
    // In an environment without variables, the only need is the definition. `meetsNeed` accepts any
    // principal who may describe the definition, so it would count the holder of a mere `list`
    // grant as a reader. A single need is therefore tested with GetSecretValue.
    if (present.length === 1) return present.find((each) => !mayReadSecret(call, each));
    const unmet = present.find((each) => !meetsNeed(call, each));
    if (unmet !== undefined) this.#deniedSecrets.set(call.caller.principal, unmet.name);
    return unmet;
  }
}

function compareNeeds(before: Outline, after: Outline): ChangedNeeds {
  const { home } = after;
  const present = listNeeds(before);
  const future = listNeeds(after);
  const declaredBefore = new Set([...listFolders(before), ...before.snapshot.used.keys()]);

  const hasUnknownReferences = [...after.links.values()].some((each) => after.isWithheld(each));
  const uses = hasUnknownReferences ? visibleUses(after.state.call, after.snapshot) : [];
  const possible = uses.filter((name) => !declaredBefore.has(name) && !future.has(name));

  // If a definition lists nothing under `include` or `uses`, `holdfast run` works without access to
  // it. Such a definition therefore does not count as a need.
  //
  // The exception is an environment that has no variables before the batch. Its definition stays in
  // `present`, because the search has no other secret by which to recognize the present readers.
  const definition = definitionName(home);
  const sourcesAfter = ownFolder(after.snapshot).definedBy?.definition?.sources ?? [];
  const hadSources = declaredBefore.size > 1;
  if (sourcesAfter.length === 0) future.delete(definition);
  if (!hadSources && present.size > 1) present.delete(definition);
  const added = [...future.values()].filter(({ name }) => !present.has(name));

  const presentSources = new Set(Array.from(present.values(), ({ source }) => source));
  const newlyIncluded = listFolders(after).filter((each) => !declaredBefore.has(each));
  const sources = new Set([...newlyIncluded, ...possible, ...added.map(({ source }) => source)]);
  const newSources = [...sources].filter(
    (each) => !presentSources.has(each) && !each.startsWith(home),
  );
  return { present, added, possible, newSources };
}

function listFolders({ snapshot }: Outline): string[] {
  return snapshot.folders.map(({ prefix }) => prefix);
}

/** Returns the definition and every secret that a variable needs, by name. */
function listNeeds(outline: Outline): Map<string, ReaderNeed> {
  const { links, snapshot, home } = outline;
  const needs = new Map<string, ReaderNeed>();
  const innermostFirst = listFolders(outline).sort((one, other) => other.length - one.length);
  const { definedBy } = ownFolder(snapshot);
  if (definedBy) needs.set(definedBy.name, { name: definedBy.name, version: {}, source: home });
  for (const { name, reference: version } of links.values()) {
    const folder = snapshot.contains(name)
      ? innermostFirst.find((each) => name.startsWith(each))
      : undefined;
    needs.set(name, { name, version, source: folder ?? name });
  }
  return needs;
}

/** Returns one lock-out for each source in which the principal lacks a secret. */
function describeLockOuts(
  principalName: string,
  callAfter: CallerInState,
  after: Outline,
  unmet: readonly ReaderNeed[],
): readonly LockOut[] {
  const bySource = new Map<string, LockOut>();
  for (const { name, source } of unmet) {
    if (bySource.has(source)) continue;
    const unmetInSource = unmet.filter((each) => each.source === source);
    const callWithShare = simulateShare(callAfter, after.home, source);
    bySource.set(source, {
      principal: principalName,
      source,
      ...(after.findVisible(name) && { secret: name }),
      isLiftedByShare:
        callWithShare !== undefined &&
        unmetInSource.every((each) => meetsNeed(callWithShare, each)),
    });
  }
  return [...bySource.values()];
}

function simulateCall({ state }: Outline, principal: Principal): CallerInState {
  return predicting(state.call.deps, principal, "caller", () => undefined);
}

function meetsNeed(call: CallerInState, need: ReaderNeed): boolean {
  const isDefinition = need.name === definitionName(need.source);
  return isDefinition
    ? isMet(call, toReadEnvironment(call, need.source))
    : mayReadSecret(call, need);
}

function mayReadSecret(call: CallerInState, { name, version }: ReaderNeed): boolean {
  const secret = call.deps.group.view.secret(name);
  const permissions = secret
    ? toRead(call, secret, version, name)
    : required(secretRequirements, call, "GetSecretValue", { secretId: name });
  return isMet(call, permissions);
}

/**
 * Returns the reader's call as it would be if the source were shared with the readers of `home`.
 * Returns undefined if such a share would not apply to this reader. A share applies only to those
 * who have a grant of at least `read` on the folder: a policy or another share does not count.
 */
function simulateShare(
  { deps, caller }: CallerInState,
  home: string,
  source: string,
): CallerInState | undefined {
  const effective = effectivePolicies(caller.principal, deps.access.known, deps.clock.now());
  if (typeof effective === "string") return undefined;
  const qualifies = effective.identity.some(
    (each) =>
      "grant" in each &&
      !each.through &&
      each.grant.level !== "list" &&
      contains(each.grant.prefix, sharedFolderOf(home)),
  );
  const policy = qualifies && compileGrant({ level: "read", prefix: sourcePrefix(source) });
  if (!policy) return undefined;
  const authorize: Authorize = (requester, action, resource) =>
    deps.authorize(
      { ...requester, review: { grant: { name: "share", policy } } },
      action,
      resource,
    );
  return { deps: { ...deps, authorize }, caller };
}
