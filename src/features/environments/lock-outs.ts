// Finds the readers whom a batch would lock out of an environment. An environment is served whole
// or not at all, so a reader who lacks one newly needed secret loses every variable.
//
// For example, role/api may read only `shop/prod/`, and a batch makes that environment include
// `shared/`. The role may read all that is needed now, but not `shared/HOST`, so it is locked out.
// The finding also says whether sharing `shared/` with the environment's readers would help.
//
// The search simulates the reads of each principal that the caller may inspect. If it cannot cover
// all principals, or runs out of time, its result says so.
import { definitionName } from "../../contract/environment-definition.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { compileGrant } from "../../core/access/grant-policy.ts";
import { contains, sourcePrefix } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, required, type CallerInState } from "../../core/services/requirements.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { toReadEnvironment } from "./definitions.ts";
import { ownFolder } from "./snapshot.ts";
import { isDescribable, toRead, type Version } from "./sources.ts";
import { type Graph, findVisible } from "./graph.ts";
import type { LockedOutReader } from "./shared/affected-environments.ts";
import { knownCallers, type CallersAround } from "../../core/services/prediction/known-callers.ts";

/** This limit is documented in docs/reference/limits.md. */
export const readerSearchMs = 2_000;

/** A need is a secret to which a reader must have access in order to read the environment. */
interface ReaderNeed {
  readonly name: string;
  readonly version: Version;
  /** Needs are equal if they have the same secret, selector of a version, and encryption key. */
  readonly id: string;
  /** This is true for the environment's own definition, which a reader only has to see. */
  readonly isDefinition?: true;
  /**
   * If the secret is in one of the environment's folders, the source is that folder, such as
   * `shared/`. For any other secret, the source is the secret's name, such as `keys/MAIL`.
   */
  readonly source: string;
}

interface ChangedNeeds {
  /** Holds the needs before the batch, by their IDs. */
  readonly present: ReadonlyMap<string, ReaderNeed>;
  readonly added: readonly ReaderNeed[];

  /** Names the folders and secrets outside its own folder that the environment begins to need. */
  readonly newSources: readonly string[];
}

interface Bound {
  readonly untilMs: number;
  /** This many principals are tried even after `untilMs`. */
  readonly minCallers?: number;
}

interface Search {
  readonly lockOuts: readonly LockedOutReader[];
  /** A search is complete if it has tried every principal. */
  readonly isComplete: boolean;
}

/** One instance serves all environments of a batch, and lists the principals only once. */
export class ReaderSearch {
  readonly #callersAround: CallersAround;
  /**
   * Remembers for each principal one need that it does not meet now. The principal is no reader of
   * any other environment with this need, so the search can skip it there.
   */
  readonly #deniedSecrets = new Map<Principal, string>();

  /** The search covers the principals that the caller of `inspector` may inspect. */
  constructor(inspector: OperationCall) {
    this.#callersAround = knownCallers(inspector);
  }

  /** Finds the principals that meet every present need, but not every added one. */
  async search(
    before: Graph,
    after: Graph,
    { present, added }: ChangedNeeds,
    { untilMs, minCallers = 0 }: Bound,
  ): Promise<Search> {
    // An environment without present needs is new or empty, and so has no readers to lose.
    if (added.length === 0 || present.size === 0) return { lockOuts: [], isComplete: true };
    const { deps, caller } = before.state.call;
    const slices = new WorkSlices(deps.clock, caller.deadlineMs);
    const home = ownFolder(after.snapshot).prefix;
    const candidates = await this.#callersAround(home);
    if (candidates === undefined) return { lockOuts: [], isComplete: false };
    // The search tries the secrets outside the environment's own folder first. If a principal may
    // not read `shared/HOST`, `#deniedSecrets` records that name, and the search can skip the
    // principal in every other environment that needs `shared/HOST`.
    const inheritedFirst = [...present.values()].sort(
      (one, other) => Number(one.source === home) - Number(other.source === home),
    );
    const lockOuts: LockedOutReader[] = [];
    let tried = 0;
    for (const [name, principal] of candidates.callers) {
      if (slices.isOver()) await slices.rest();
      tried += 1;
      if (tried > minCallers && deps.clock.monotonicMs() > untilMs) {
        return { lockOuts, isComplete: false };
      }
      const deniedSecret = this.#deniedSecrets.get(principal);
      if (deniedSecret !== undefined && present.has(deniedSecret)) continue;
      const callBefore = simulateCall(before, principal);
      const callAfter = simulateCall(after, principal);
      if (added.every((each) => meetsNeed(callAfter, each))) continue;
      if (this.#findUnmetNeed(callBefore, inheritedFirst) !== undefined) continue;
      const unmet = added.filter(
        (each) => !meetsNeed(callAfter, each) && !isLeftOut(callAfter, after, each),
      );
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
    if (unmet !== undefined) this.#deniedSecrets.set(call.caller.principal, unmet.id);
    return unmet;
  }
}

/**
 * `possible` names further secrets that count as new sources, although no known value needs them.
 */
export function compareNeeds(
  before: Graph,
  after: Graph,
  possible: readonly string[],
): ChangedNeeds {
  const home = ownFolder(after.snapshot).prefix;
  const present = listNeeds(before);
  const future = listNeeds(after);
  const declaredBefore = new Set([...listFolders(before), ...before.snapshot.used.keys()]);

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
  const added = [...future.values()].filter(({ id }) => !present.has(id));

  const presentSources = new Set(Array.from(present.values(), ({ source }) => source));
  const newlyIncluded = listFolders(after).filter((each) => !declaredBefore.has(each));
  const sources = new Set([...newlyIncluded, ...possible, ...added.map(({ source }) => source)]);
  const newSources = [...sources].filter(
    (each) => !presentSources.has(each) && !each.startsWith(home),
  );
  return { present, added, newSources };
}

function listFolders({ snapshot }: Graph): string[] {
  return snapshot.folders.map(({ prefix }) => prefix);
}

/** Returns the definition and every secret that a variable needs, by ID. */
function listNeeds(graph: Graph): Map<string, ReaderNeed> {
  const { links, snapshot, state } = graph;
  const needs = new Map<string, ReaderNeed>();
  const innermostFirst = listFolders(graph).sort((one, other) => other.length - one.length);
  const { definedBy, prefix: home } = ownFolder(snapshot);
  if (definedBy) {
    const { name } = definedBy;
    needs.set(name, { id: name, name, version: {}, source: home, isDefinition: true });
  }
  for (const { name, reference: version, versionId } of links.values()) {
    const folder = snapshot.contains(name)
      ? innermostFirst.find((each) => name.startsWith(each))
      : undefined;
    const stored =
      versionId === undefined
        ? undefined
        : state.call.deps.group.view.secret(name)?.versions.get(versionId);
    // A key's reference has the form `KEY#VERSION`, and its policy is the same for all versions.
    const [keyId] = stored?.keyRef.split("#") ?? [];
    const id = JSON.stringify([name, version.versionId, version.versionStage, keyId]);
    needs.set(id, { id, name, version, source: folder ?? name });
  }
  return needs;
}

/** Returns one lock-out for each source in which the principal lacks a secret. */
function describeLockOuts(
  principalName: string,
  callAfter: CallerInState,
  after: Graph,
  unmet: readonly ReaderNeed[],
): readonly LockedOutReader[] {
  const bySource = new Map<string, LockedOutReader>();
  for (const { name, source } of unmet) {
    if (bySource.has(source)) continue;
    const unmetInSource = unmet.filter((each) => each.source === source);
    const callWithShare = simulateShare(callAfter, ownFolder(after.snapshot).prefix, source);
    bySource.set(source, {
      principal: principalName,
      source,
      ...(findVisible(after.state, name) && { secret: name }),
      isLiftedByShare:
        callWithShare !== undefined &&
        unmetInSource.every((each) => meetsNeed(callWithShare, each)),
    });
  }
  return [...bySource.values()];
}

function simulateCall({ state }: Graph, principal: Principal): CallerInState {
  return predicting(state.call.deps, principal, "caller", () => undefined);
}

function meetsNeed(call: CallerInState, need: ReaderNeed): boolean {
  return need.isDefinition
    ? isMet(call, toReadEnvironment(call, need.source))
    : mayReadSecret(call, need);
}

/**
 * A folder without a definition is read as far as the reader can see it. Someone who may read only
 * `shared/prod/` does not see a new `shared/HOST`, and gets the same variables as before.
 */
function isLeftOut(call: CallerInState, { snapshot }: Graph, { name }: ReaderNeed): boolean {
  const { definedBy, prefix } = ownFolder(snapshot);
  if (definedBy !== undefined || !name.startsWith(prefix)) return false;
  const secret = call.deps.group.view.secret(name);
  return secret !== undefined && !isDescribable(call, secret);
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
