// Lets the checks of a batch read environments as they are now, and as they would be afterwards.
// Nothing is written: the later state is a view that lays the batch's records over the store.
//
// A batch reaches an environment if it changes a secret that the environment has, includes or uses.
// A change of `shared/HOST` can reach hundreds of environments with the same sources, so both
// states cache their listings, access decisions and decrypted values for the whole call.
import { RefusedError } from "../../contract/errors/errors.ts";
import { folderOf, ResolveError } from "../../contract/references.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { sourceTerm } from "../../core/secrets/queries/index-entries.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import { partialNotice } from "../../core/services/listing/visible-secrets.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import { overriding, plannedView } from "../../core/services/secrets/batch-steps.ts";
import { findDefinition, indexedDefinitions, maySeeDefinition } from "./definitions.ts";
import { takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";
import { SourceAccess } from "./source-access.ts";
import { SourceCache, Sources } from "./sources.ts";
import { reachedFolders } from "./shared/reach.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import type { RecordWrite } from "../../core/machine/change-records.ts";
import { recordKey } from "../../core/machine/record-place.ts";
import { listSources } from "./protected-sources.ts";

const maxCachedPages = 64;

/** Gives access to environments in one state of the store, present, planned or past. */
export class State {
  /** Whatever is read through this call comes from this state. */
  readonly call: OperationCall;
  readonly cache: SourceCache;
  readonly #planned: ReadonlyMap<string, PlannedSecret>;
  readonly #unindexed: readonly string[];
  #last: { readonly target: Target; readonly snapshot: Promise<Snapshot> } | undefined;

  /** `unindexed` names the secrets of this state that the name index may lack. */
  constructor(
    call: OperationCall,
    cache: SourceCache,
    planned: ReadonlyMap<string, PlannedSecret> = new Map(),
    unindexed: readonly string[] = [...planned.keys()],
  ) {
    this.#unindexed = unindexed;
    this.call = call;
    this.cache = cache;
    this.#planned = planned;
  }

  /** A plain list of folders always exists. An environment exists only if it has a definition. */
  has(target: Target): boolean {
    return typeof target !== "string" || findDefinition(this.call, target) !== undefined;
  }

  /** Returns whether the planned batch supplies a value for this secret. */
  isSupplied(name: string): boolean {
    return (
      this.#planned.get(name)?.steps.some((step) => "version" in step && step.version) === true
    );
  }

  /** Keeps only the latest snapshot, because the checks finish one environment before the next. */
  snapshot(target: Target): Promise<Snapshot> {
    if (this.#last?.target !== target) {
      this.#last = { target, snapshot: takeSnapshot(this.call, target, this.#unindexed) };
    }
    return this.#last.snapshot;
  }
}

export interface Reached {
  readonly targets: readonly Target[];
  readonly hidden: readonly string[];
  readonly hiddenLists: number;
}

export class PlannedBatch {
  readonly before: State;
  readonly after: State;
  readonly secrets: ReadonlyMap<string, PlannedSecret>;
  readonly changesKeys: boolean;
  /** The checks stop after half of the remaining time, so that the call can meet its deadline. */
  readonly untilMs: number;
  readonly #access: SourceAccess;

  /** If `keyWrites` changes keys or aliases, `secrets` holds the secrets that use those keys. */
  constructor(
    call: OperationCall,
    secrets: ReadonlyMap<string, PlannedSecret>,
    keyWrites: readonly RecordWrite[] = [],
  ) {
    const { group } = call.deps;
    const { view } = group;
    const indexed = cacheIndexPages(view);
    const callWithView = (overrides: Partial<QueryView>): OperationCall => {
      const changedGroup = overriding(group, { view: overriding(view, overrides) });
      return callWith(call, { deps: { ...call.deps, group: changedGroup } });
    };
    const callAfter = callWithView({
      indexed,
      ...plannedView(view, secrets),
      ...(keyWrites.length > 0 && { record: withWrites(view, keyWrites) }),
    });
    // A secret that the caller may not read now stays unreadable in the planned state. Otherwise a
    // caller who may read secrets with the tag `team=web` could add that tag in a dry run, and
    // learn about the value without ever changing the secret.
    const present = new Sources(call);
    const unreadableNow = [...secrets.values()].flatMap(({ before }) =>
      before && !present.mayRead(before) ? before.name : [],
    );
    const cache = new SourceCache(new Set(unreadableNow));
    // A value that one state can decrypt may be lost with its key in the other.
    const cacheAfter = keyWrites.length > 0 ? new SourceCache(new Set(unreadableNow)) : cache;
    this.secrets = secrets;
    this.#access = new SourceAccess(call);
    this.changesKeys = keyWrites.length > 0;
    this.untilMs = (call.deps.clock.monotonicMs() + call.caller.deadlineMs) / 2;
    this.before = new State(callWithView({ indexed }), cache);
    this.after = new State(callAfter, cacheAfter, secrets);
  }

  /** Returns the batch's secrets that the environment has, includes or uses. */
  findReaching(folder: string): readonly (readonly [name: string, PlannedSecret])[] {
    const sources = listSources(this.before.call.deps.group.view, folder);
    return [...this.secrets].filter(([name]) =>
      sources.some((each) => (each.endsWith("/") ? name.startsWith(each) : name === each)),
    );
  }

  /**
   * Returns false if the environment has already lost its access to every source that the batch
   * changes. A folder is judged by its present secrets, because a new one may lock a reader out.
   */
  async concerns(target: Target): Promise<boolean> {
    if (typeof target !== "string" || !this.before.has(target)) return true;
    const snapshot = await this.before.snapshot(target).catch((error: unknown) => {
      if (!(error instanceof ResolveError || error instanceof RefusedError)) throw error;
    });
    const changed = this.findReaching(target).map(([name]) => name);
    if (snapshot === undefined || changed.some((name) => name.startsWith(target))) return true;
    const members = snapshot.folders
      .filter(({ prefix }) => changed.some((name) => name.startsWith(prefix)))
      .flatMap((folder) => folder.members.map(({ name }) => name));
    const names = [...members, ...changed.filter((name) => snapshot.used.get(name))];
    return names.length === 0 || this.#access.mayRead(target, names);
  }

  /**
   * Finds the environments and the `folderLists` that the batch reaches. `targets` has those that
   * the caller may see, with the least deeply nested environments first. `hidden` has the other
   * environments, and `hiddenLists` counts the other lists.
   */
  async findReached(folderLists: readonly (readonly string[])[]): Promise<Reached> {
    const { call } = this.before;
    const names = [...this.secrets.keys()];
    // The two states differ here if the batch creates or deletes a definition.
    const reachedBefore = await findReachedEnvironments(call, names);
    const reachedAfter = await findReachedEnvironments(this.after.call, names);
    const folders = new Set([...reachedBefore, ...reachedAfter]);
    const lists = folderLists.filter((list) =>
      list.some((folder) => names.some((name) => name.startsWith(folder))),
    );
    const visibleFolders = [...folders]
      .filter((each) => maySeeDefinition(call, each))
      .sort((one, other) => one.split("/").length - other.split("/").length);
    const visibleLists = lists.filter((list) =>
      list.every((folder) => !partialNotice(call, folder).isPartial),
    );
    const targets = [...visibleFolders, ...visibleLists];
    for (const each of visibleFolders) folders.delete(each);
    return { targets, hidden: [...folders], hiddenLists: lists.length - visibleLists.length };
  }
}

/** Returns a replacement for `view.record` that shows the writes as applied. */
function withWrites(view: QueryView, writes: readonly RecordWrite[]): QueryView["record"] {
  const written = new Map(writes.map((each) => [recordKey(each), each]));
  return (place) => {
    const write = written.get(recordKey(place));
    if (write === undefined) return view.record(place);
    return write.content && { revision: 0, content: write.content };
  };
}

/** Returns a replacement for `view.indexed` that remembers the pages that it has read. */
export function cacheIndexPages(view: QueryView): QueryView["indexed"] {
  const pages = new Map<string, ReturnType<QueryView["indexed"]>>();
  return (range) => {
    // `nextOrder` rises with each new secret, so no page is reused after a secret was created.
    const key = JSON.stringify([range, view.counters().nextOrder]);
    if (pages.size >= maxCachedPages) pages.clear();
    const page = pages.get(key) ?? view.indexed(range);
    pages.set(key, page);
    return page;
  };
}

/**
 * Returns the folders of the environments that have, include or use one of the named secrets, in
 * the region that the call addresses. This function checks no permission and decrypts nothing.
 */
export async function findReachedEnvironments(
  call: CallerInState,
  names: readonly string[],
): Promise<readonly string[]> {
  const definitions = await findReachedDefinitions(call.deps.group.view, names);
  const folders = definitions.map(({ name }) => folderOf(name));
  return folders.filter((folder) => findDefinition(call, folder) !== undefined);
}

/** Returns every stored definition whose environment has, includes or uses one of the secrets. */
export async function findReachedDefinitions(
  view: QueryView,
  names: readonly string[],
): Promise<readonly SecretRecord[]> {
  const findDependents = async (sources: ReadonlySet<string>): Promise<readonly string[]> => {
    const found: string[] = [];
    for (const source of sources) {
      for await (const { name } of indexedDefinitions(view, sourceTerm(source))) {
        found.push(folderOf(name));
      }
    }
    return found;
  };
  const all = await reachedFolders(names, findDependents);
  return [...all]
    .flatMap((folder) => view.secret(definitionName(folder)) ?? [])
    .filter(definesEnvironment);
}
