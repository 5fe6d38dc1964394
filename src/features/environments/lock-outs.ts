// Finds the readers whom a batch would lock out of an environment. An environment is served whole
// or not at all, so a reader who lacks one newly needed secret loses every variable.
//
// For example, role/api may read only `shop/prod/`, and a batch makes that environment include
// `shared/`. The role may read all that is needed now, but not `shared/HOST`, so it is locked out.
// The finding also says whether sharing `shared/` with the environment's readers would help.
//
// A reader must also be able to decrypt each secret's next value, which a rotation may write at any
// time. A secret's chosen key is therefore a need too, even while its values are under another.
//
// The search simulates the reads of each principal that the caller may inspect. If it cannot cover
// all principals, or runs out of time, its result says so.
import { definitionName } from "../../contract/environment-definition.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { compileGrant } from "../../core/access/grant-policy.ts";
import { contains, sourcePrefix } from "../../core/access/grant-scope.ts";
import { nameServiceToken, type Principal } from "../../core/access/principal.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, type CallerInState } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { ownFolder, hasDefinition } from "./snapshot.ts";
import { type Version } from "./sources.ts";
import { type Graph, findVisible } from "./graph.ts";
import type { LockedOutReader } from "./shared/affected-environments.ts";
import { knownCallers, type CallersAround } from "../../core/services/prediction/known-callers.ts";
import { toBeginRead, toBeReader, toReadValue, toReadVersion, toFind } from "./readers.ts";
import { chosenKey, keyUse } from "../../core/services/keys/key-use.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";

/** This limit is documented in docs/reference/limits.md. */
export const readerSearchMs = 2_000;

/** A need is something that a reader must be allowed to do, for one secret. */
interface ReaderNeed {
  /**
   * - `definition`: to begin the read, which usually means to see the environment's definition.
   * - `value`: to read one version.
   * - `next_value`: to decrypt with the key that the secret has chosen.
   */
  readonly kind: "definition" | "value" | "next_value";
  readonly name: string;
  readonly version: Version;
  /** Needs are equal if they have the same kind, secret, selector of a version, and key. */
  readonly id: string;
  /**
   * If the secret is in one of the environment's folders, the source is that folder, such as
   * `shared/`. For any other secret, the source is the secret's name, such as `keys/MAIL`.
   */
  readonly source: string;
}

interface ChangedNeeds {
  /** Holds the needs before the batch, by their IDs. */
  readonly present: ReadonlyMap<string, ReaderNeed>;
  /** Holds the new needs, and the present ones whose policies may now decide differently. */
  readonly changed: readonly ReaderNeed[];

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
   * Remembers for each principal one inherited need that it does not meet now. If it may not read
   * `shared/HOST`, the search can skip it in every other environment that needs that secret. Only a
   * denial of the value itself counts: a principal that cannot see the definition of `shop/dev/`
   * does not find `shared/HOST` there, but may well read it through `shop/prod/`.
   */
  readonly #deniedSecrets = new Map<Principal, string>();

  /** The search covers the principals that the caller of `inspector` may inspect. */
  constructor(inspector: OperationCall) {
    this.#callersAround = knownCallers(inspector);
  }

  /** Finds the present readers that would not meet every changed need. */
  async search(
    before: Graph,
    after: Graph,
    { present, changed }: ChangedNeeds,
    { untilMs, minCallers = 0 }: Bound,
  ): Promise<Search> {
    // An empty folder without a definition has no readers to lose.
    const isNew = before.links.size === 0 && !hasDefinition(before.snapshot);
    if (changed.length === 0 || isNew) return { lockOuts: [], isComplete: true };
    const { deps, caller } = before.state.call;
    const slices = new WorkSlices(deps.clock, caller.deadlineMs);
    const home = ownFolder(after.snapshot).prefix;
    const candidates = await this.#callersAround(home);
    if (candidates === undefined) return { lockOuts: [], isComplete: false };
    const inherited = [...present.values()].filter(
      ({ kind, source }) => kind === "value" && source !== home,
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
      if (changed.every((each) => meetsNeed(callAfter, after, each))) continue;
      const denied = inherited.find(
        (each) => !isMet(callBefore, toReadValue(callBefore, each.name, each.version)),
      );
      if (denied !== undefined) this.#deniedSecrets.set(principal, denied.id);
      if (denied !== undefined || !isMet(callBefore, toBeReader(callBefore, before))) continue;
      // A present reader may already be unable to decrypt the next value. That is not this batch's
      // doing.
      const unmet = changed.filter(
        (each) =>
          !meetsNeed(callAfter, after, each) &&
          (present.has(each.id)
            ? meetsNeed(callBefore, before, each)
            : !isLeftOut(callAfter, { before, after }, each)),
      );
      lockOuts.push(...describeLockOuts(name, callAfter, after, unmet));
    }
    return { lockOuts, isComplete: !candidates.isPartial };
  }
}

interface Comparison {
  /** Names further secrets that count as new sources, although no known value needs them. */
  readonly possible?: readonly string[];
  /** Says whether policies may decide differently for the secret, as after a change of its tags. */
  readonly mayDecideDifferently?: (name: string) => boolean;
}

export function compareNeeds(
  before: Graph,
  after: Graph,
  { possible = [], mayDecideDifferently }: Comparison,
): ChangedNeeds {
  const home = ownFolder(after.snapshot).prefix;
  const present = listNeeds(before);
  const future = [...listNeeds(after).values()];
  const changed = future.filter(({ id, name }) => !present.has(id) || mayDecideDifferently?.(name));

  const declaredBefore = new Set([...listFolders(before), ...before.snapshot.used.keys()]);
  const presentSources = new Set(Array.from(present.values(), ({ source }) => source));
  const newlyIncluded = listFolders(after).filter((each) => !declaredBefore.has(each));
  const sources = new Set([...newlyIncluded, ...possible, ...changed.map(({ source }) => source)]);
  const newSources = [...sources].filter(
    (each) => !presentSources.has(each) && !each.startsWith(home),
  );
  return { present, changed, newSources };
}

function listFolders({ snapshot }: Graph): string[] {
  return snapshot.folders.map(({ prefix }) => prefix);
}

/** Returns all that a reader needs, by ID. */
function listNeeds(graph: Graph): Map<string, ReaderNeed> {
  const { links, snapshot, state } = graph;
  const needs = new Map<string, ReaderNeed>();
  const add = (need: Omit<ReaderNeed, "id">, ...details: readonly unknown[]): void => {
    const id = JSON.stringify([need.kind, need.name, ...details]);
    needs.set(id, { ...need, id });
  };
  const innermostFirst = listFolders(graph).sort((one, other) => other.length - one.length);
  const { definedBy, prefix: home } = ownFolder(snapshot);
  // Without sources, a read needs no right on the definition.
  const hasSources = Boolean(definedBy?.definition?.sources.length);
  add({ kind: "definition", name: definitionName(home), version: {}, source: home }, hasSources);
  for (const { name, reference: version, versionId } of links.values()) {
    const folder = snapshot.contains(name)
      ? innermostFirst.find((each) => name.startsWith(each))
      : undefined;
    const need = { name, version, source: folder ?? name };
    const secret = state.call.deps.group.view.secret(name);
    const keyRef = versionId === undefined ? undefined : secret?.versions.get(versionId)?.keyRef;
    // A key's policy is the same for all of its versions.
    const keyId = keyRef && keyIdOf(keyRef);
    add({ ...need, kind: "value" }, version.versionId, version.versionStage, keyId);
    const nextKey = version.versionId === undefined && chosenKey(state.call, secret?.kmsKeyId);
    // Enabling a rotation makes the next value certain, so the need then counts as new.
    if (nextKey) add({ ...need, kind: "next_value" }, nextKey.id, secret?.rotation?.isEnabled);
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
  const token = callAfter.deps.access.known.principal(principalName)?.record.serviceToken;
  for (const { name, source } of unmet) {
    if (bySource.has(source)) continue;
    const unmetInSource = unmet.filter((each) => each.source === source);
    const callWithShare = simulateShare(callAfter, ownFolder(after.snapshot).prefix, source);
    bySource.set(source, {
      principal: principalName,
      ...(token && { shownName: `the ${nameServiceToken(token)}` }),
      source,
      ...(findVisible(after.state, name) && { secret: name }),
      isLiftedByShare:
        callWithShare !== undefined &&
        unmetInSource.every((each) => meetsNeed(callWithShare, after, each)),
    });
  }
  return [...bySource.values()];
}

function simulateCall({ state }: Graph, principal: Principal): CallerInState {
  return predicting(state.call.deps, principal, "caller", () => undefined);
}

function meetsNeed(
  call: CallerInState,
  { snapshot }: Graph,
  { kind, name, version }: ReaderNeed,
): boolean {
  if (kind === "definition") return isMet(call, toBeginRead(call, snapshot));
  if (kind === "value") return isMet(call, toReadVersion(call, snapshot, name, version));
  const secret = call.deps.group.view.secret(name);
  const key = chosenKey(call, secret?.kmsKeyId);
  return secret === undefined || isMet(call, keyUse(call, key, ["Decrypt"], { arn: secret.arn }));
}

/**
 * A plain folder is read as far as the reader can see it. Someone who may read only `shared/prod/`
 * does not see a new `shared/HOST`, and gets the same variables as before, unless one of those
 * refers to the new secret.
 */
function isLeftOut(
  call: CallerInState,
  { before, after }: Readonly<Record<"before" | "after", Graph>>,
  { kind, name }: ReaderNeed,
): boolean {
  if (kind === "definition" || isMet(call, toFind(call, after.snapshot, name))) return false;
  const wasNeeded = [...before.links.values()].some((each) => each.name === name);
  const targets = [...after.links.values()].flatMap(({ refersTo }) => [...refersTo]);
  return !wasNeeded && !targets.some((id) => after.links.get(id)?.name === name);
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
      { ...requester, review: { grant: { name: "share", policy }, isShare: true } },
      action,
      resource,
    );
  return { deps: { ...deps, authorize }, caller };
}
