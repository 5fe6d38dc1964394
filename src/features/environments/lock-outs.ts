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
// The search covers every principal, but simulates the reads of few. It passes over a principal
// whose grants settle that it meets every changed need, and one who has no access to the
// environment. What it learns of a principal in one environment, it remembers for the others.
import { definitionName } from "../../contract/environment-definition.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { compileGrant } from "../../core/access/grant-policy.ts";
import { contains, sourcePrefix } from "../../core/access/grant-scope.ts";
import { nameServiceToken, type Principal } from "../../core/access/principal.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, type CallerInState, type Permission } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { ownFolder, hasDefinition } from "./snapshot.ts";
import type { PlannedBatch } from "./planned-batch.ts";
import { type Version } from "./sources.ts";
import { type Graph, findVisible } from "./graph.ts";
import type { LockedOutReader } from "./shared/affected-environments.ts";
import {
  findVisibleCallers,
  listCallers,
  type KnownCaller,
} from "../../core/services/prediction/known-callers.ts";
import { findReadScopes, type ReadScope } from "../../core/services/prediction/read-scope.ts";
import {
  listOwnNeeds,
  toBeginRead,
  toBeReader,
  toReadValue,
  toReadVersion,
  toFind,
} from "./readers.ts";
import { chosenKey, keyUse } from "../../core/services/keys/key-use.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";

/** A search may take this long in each environment. See docs/reference/limits.md. */
const searchMs = 2_000;
/** A time limit alone would let a harmful write pass whenever the machine is busy. */
const minSimulated = 1_000;
const maxNamedReaders = 3;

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

export interface LockOut extends LockedOutReader {
  /** The caller may not see this reader, so a response only counts it. */
  readonly isHidden: boolean;
}

export interface ReaderChanges extends Pick<ChangedNeeds, "newSources"> {
  readonly lockOuts: readonly LockOut[];
  /** A search is complete if it has tried every principal. */
  readonly isComplete: boolean;
}

interface Candidate extends KnownCaller {
  readonly scope: ReadScope;
  /** Says by the ID of a need whether the principal may use its secret or key after the batch. */
  readonly mayUse: Map<string, boolean>;
  /**
   * This is the ID of an inherited need that the principal does not meet now. If it may not read
   * `shared/HOST`, it is no reader of any environment that needs that secret.
   */
  denied?: string | undefined;
}

/** The states of one environment, and what changes for its readers. */
interface Question extends ChangedNeeds {
  readonly before: Graph;
  readonly after: Graph;
  /** Holds the changed needs of new variables to which no value refers. See `isLeftOut`. */
  readonly standalone: ReadonlySet<ReaderNeed>;
}

/** One instance serves all environments of a batch, and lists the principals only once. */
export class ReaderSearch {
  readonly #call: OperationCall;
  readonly #untilMs: number;
  #candidates: Promise<readonly Candidate[]> | undefined;

  constructor({ before, untilMs }: PlannedBatch) {
    this.#call = before.call;
    this.#untilMs = untilMs;
  }

  /** Finds the new sources, and the present readers that would not meet every changed need. */
  async search(before: Graph, after: Graph, options: Options): Promise<ReaderChanges> {
    const needs = compareNeeds(before, after, options);
    const { newSources } = needs;
    // An empty folder without a definition has no readers to lose.
    const isNew = before.links.size === 0 && !hasDefinition(before.snapshot);
    if (needs.changed.length === 0 || isNew) return { lockOuts: [], newSources, isComplete: true };
    const { deps, caller } = this.#call;
    const slices = new WorkSlices(deps.clock, caller.deadlineMs);
    const untilMs = Math.min(this.#untilMs, deps.clock.monotonicMs() + searchMs);
    const question = { ...needs, before, after, standalone: findStandalone(before, after, needs) };
    const sufficient = findSufficientSources(question);
    const essential = findEssentialSecret(before);
    const lockOuts: LockOut[] = [];
    let isVisible: ((name: string) => boolean) | undefined;
    let tried = 0;
    for (const candidate of await (this.#candidates ??= this.#listCandidates())) {
      const { name, principal, scope } = candidate;
      if (sufficient?.every((source) => scope.surelyReads(source))) continue;
      if (essential !== undefined && !scope.couldRead(essential)) continue;
      if (slices.isOver()) await slices.rest();
      tried += 1;
      if (tried > minSimulated && deps.clock.monotonicMs() > untilMs) {
        return { lockOuts, newSources, isComplete: false };
      }
      const unmet = findUnmetNeeds(candidate, question);
      if (unmet.length === 0) continue;
      isVisible ??= findVisibleCallers(this.#call, ownFolder(after.snapshot).prefix);
      const isHidden = !isVisible(name);
      const found = describeLockOuts(name, simulateCall(after, principal), after, unmet);
      lockOuts.push(...found.map((each) => ({ ...each, isHidden })));
    }
    return { lockOuts, newSources, isComplete: true };
  }

  async #listCandidates(): Promise<readonly Candidate[]> {
    const findScope = findReadScopes(this.#call.deps);
    return (await listCallers(this.#call)).map((each) => ({
      ...each,
      scope: findScope(each.principal),
      mayUse: new Map(),
    }));
  }
}

function findStandalone(before: Graph, after: Graph, { changed }: ChangedNeeds): Set<ReaderNeed> {
  const targets = [...after.links.values()].flatMap(({ refersTo }) => [...refersTo]);
  const links = [...before.links.values(), ...targets.flatMap((id) => after.links.get(id) ?? [])];
  const tied = new Set(links.map(({ name }) => name));
  return new Set(changed.filter(({ kind, name }) => kind !== "definition" && !tied.has(name)));
}

/**
 * Returns the sources whose grants are enough to meet every changed need. Returns undefined if a
 * resource policy or a key has a say too.
 */
function findSufficientSources({ after, changed, standalone }: Question): string[] | undefined {
  const { call } = after.state;
  const { prefix: home, definedBy } = ownFolder(after.snapshot);
  const isOrdinary = ({ kind, name, version }: ReaderNeed): boolean =>
    kind !== "next_value" &&
    call.deps.group.view.secret(name)?.hasResourcePolicy !== true &&
    (kind === "definition" || toReadValue(call, name, version).length === 1);
  if (!changed.every(isOrdinary)) return undefined;
  const sources = new Set(changed.map(({ source }) => source));
  if (standalone.size === changed.length) return [...sources];
  // The read must also come across the secrets. It does if the reader sees the definition.
  return definedBy && !definedBy.hasResourcePolicy ? [home, ...sources] : undefined;
}

/** Names a secret in the own folder that every reader needs, and that no resource policy opens. */
function findEssentialSecret(before: Graph): string | undefined {
  const { view } = before.state.call.deps.group;
  return listOwnNeeds(before).find((name) => view.secret(name)?.hasResourcePolicy !== true);
}

/** Returns nothing unless the candidate is a present reader. */
function findUnmetNeeds(candidate: Candidate, question: Question): readonly ReaderNeed[] {
  const { before, after, present, changed, standalone } = question;
  if (candidate.denied !== undefined && present.has(candidate.denied)) return [];
  const callAfter = simulateCall(after, candidate.principal);
  const isHarmless = (need: ReaderNeed): boolean =>
    standalone.has(need)
      ? candidate.mayUse.getOrInsertComputed(need.id, () =>
          isMet(callAfter, toUse(callAfter, need)),
        )
      : meetsNeed(callAfter, after, need);
  const doubtful = changed.filter((each) => !isHarmless(each));
  if (doubtful.length === 0) return [];

  const callBefore = simulateCall(before, candidate.principal);
  const home = ownFolder(before.snapshot).prefix;
  const inherited = [...present.values()].filter(
    ({ kind, source }) => kind === "value" && source !== home,
  );
  const denied = inherited.find((each) => !isMet(callBefore, toUse(callBefore, each)));
  if (denied !== undefined) candidate.denied = denied.id;
  if (denied !== undefined || !isMet(callBefore, toBeReader(callBefore, before))) return [];
  return doubtful.filter((each) => {
    if (standalone.has(each)) return !isLeftOut(callAfter, after, each);
    // A present reader may already be unable to decrypt the next value. That is not this batch's
    // doing.
    return !present.has(each.id) || meetsNeed(callBefore, before, each);
  });
}

interface Options {
  /** Names further secrets that count as new sources, although no known value needs them. */
  readonly possible?: readonly string[];
  /** Says whether policies may decide differently for the secret, as after a change of its tags. */
  readonly mayDecideDifferently?: (name: string) => boolean;
}

function compareNeeds(
  before: Graph,
  after: Graph,
  { possible = [], mayDecideDifferently }: Options,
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
  const add = (
    { kind, name, version, source }: Omit<ReaderNeed, "id">,
    ...details: readonly unknown[]
  ): void => {
    const id = [kind, name, ...details].join("\n");
    needs.set(id, { kind, name, version, source, id });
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
    const source = folder ?? name;
    const secret = state.call.deps.group.view.secret(name);
    const keyRef = versionId === undefined ? undefined : secret?.versions.get(versionId)?.keyRef;
    // A key's policy is the same for all of its versions.
    const keyId = keyRef && keyIdOf(keyRef);
    add({ kind: "value", name, version, source }, version.versionId, version.versionStage, keyId);
    const nextKey = version.versionId === undefined && chosenKey(state.call, secret?.kmsKeyId);
    // Enabling a rotation makes the next value certain, so the need then counts as new.
    if (nextKey) {
      add({ kind: "next_value", name, version, source }, nextKey.id, secret?.rotation?.isEnabled);
    }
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
      ...(token && { shownName: `the ${nameServiceToken(token)}`, tokenFolder: token.folder }),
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

function meetsNeed(call: CallerInState, { snapshot }: Graph, need: ReaderNeed): boolean {
  const { kind, name, version } = need;
  if (kind === "definition") return isMet(call, toBeginRead(call, snapshot));
  if (kind === "value") return isMet(call, toReadVersion(call, snapshot, name, version));
  return isMet(call, toUse(call, need));
}

/** Returns the part of a need that is the same in every environment. */
function toUse(call: CallerInState, { kind, name, version }: ReaderNeed): readonly Permission[] {
  if (kind === "value") return toReadValue(call, name, version);
  const secret = call.deps.group.view.secret(name);
  const key = chosenKey(call, secret?.kmsKeyId);
  return secret === undefined ? [] : keyUse(call, key, ["Decrypt"], { arn: secret.arn });
}

/**
 * A plain folder is read as far as the reader can see it. Someone who may read only `shared/prod/`
 * does not see a new `shared/HOST`, and gets the same variables as before. That holds only for a
 * standalone need: no variable that they get refers to the new secret.
 */
function isLeftOut(call: CallerInState, { snapshot }: Graph, { name }: ReaderNeed): boolean {
  return !isMet(call, toFind(call, snapshot, name));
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

/** Returns a subject such as "role/api and 2 more of its readers". */
export function nameReaders(lockOuts: readonly LockOut[]): string {
  const all = new Map(lockOuts.map((each) => [each.principal, each]));
  const named = [...all.values()]
    .flatMap(({ isHidden, principal, shownName = principal }) => (isHidden ? [] : shownName))
    .slice(0, maxNamedReaders);
  if (named.length === 0) return `${all.size || "some"} of its readers`;
  const more = all.size - named.length;
  return named.join(", ") + (more > 0 ? ` and ${more} more of its readers` : "");
}
