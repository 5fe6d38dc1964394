// The states before and after a batch, and the environments that it reaches. Many environments have
// the same sources, so each is listed, authorized and decrypted once.
import { folderOf } from "../../contract/references.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { sourceTerm } from "../../core/secrets/queries/index-entries.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import { partialNotice } from "../../core/services/listing/visible-secrets.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import { overriding, plannedView } from "../../core/services/secrets/batch-steps.ts";
import { findDefinition, indexedDefinitions, maySeeDefinition } from "./definitions.ts";
import { takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";
import { SourceCache, Sources } from "./sources.ts";
import { reachedFolders } from "./shared/reach.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { definitionName } from "../../contract/environment-definition.ts";

export class State {
  readonly call: OperationCall;
  readonly cache: SourceCache;
  readonly #planned: readonly string[];
  #last: { readonly target: Target; readonly snapshot: Promise<Snapshot> } | undefined;

  constructor(call: OperationCall, cache: SourceCache, planned: readonly string[] = []) {
    this.call = call;
    this.cache = cache;
    this.#planned = planned;
  }

  /** False for a folder that has no definition in this state. */
  has(target: Target): boolean {
    return typeof target !== "string" || findDefinition(this.call, target) !== undefined;
  }

  snapshot(target: Target): Promise<Snapshot> {
    if (this.#last?.target !== target) {
      this.#last = { target, snapshot: takeSnapshot(this.call, target, this.#planned) };
    }
    return this.#last.snapshot;
  }
}

export class PlannedBatch {
  readonly before: State;
  readonly after: State;
  readonly secrets: ReadonlyMap<string, PlannedSecret>;

  constructor(call: OperationCall, secrets: ReadonlyMap<string, PlannedSecret>) {
    const { group } = call.deps;
    const { view } = group;
    const pages = new Map<string, ReturnType<QueryView["indexed"]>>();
    const indexed: QueryView["indexed"] = (range) => {
      const key = JSON.stringify([range, view.counters().nextOrder]);
      if (pages.size >= maxCachedPages) pages.clear();
      const page = pages.get(key) ?? view.indexed(range);
      pages.set(key, page);
      return page;
    };
    const seeing = (members: Partial<QueryView>): OperationCall =>
      callWith(call, {
        deps: { ...call.deps, group: overriding(group, { view: overriding(view, members) }) },
      });
    const afterwards = seeing({ indexed, ...plannedView(view, secrets) });
    // A tag that is only planned must not open a secret to the caller.
    const present = new Sources(call);
    const closed = [...secrets.values()].flatMap(({ before }) =>
      before && !present.mayRead(before) ? before.name : [],
    );
    const cache = new SourceCache(new Set(closed));
    this.secrets = secrets;
    this.before = new State(seeing({ indexed }), cache);
    this.after = new State(afterwards, cache, [...secrets.keys()]);
  }

  /** The environments that the caller may describe, outermost first, and the number of others. */
  async reached(
    folderLists: readonly (readonly string[])[],
  ): Promise<{ readonly targets: readonly Target[]; readonly hidden: number }> {
    const [{ call }, names] = [this.before, [...this.secrets.keys()]];
    const folders = new Set([
      ...(await reachedBy(call, names)),
      ...(await reachedBy(this.after.call, names)),
    ]);
    const lists = folderLists.filter((list) =>
      list.some((folder) => names.some((name) => name.startsWith(folder))),
    );
    const targets = [
      ...[...folders]
        .filter((each) => maySeeDefinition(call, each))
        .sort((one, other) => one.split("/").length - other.split("/").length),
      ...lists.filter((list) => list.every((folder) => !partialNotice(call, folder).isPartial)),
    ];
    return { targets, hidden: folders.size + lists.length - targets.length };
  }
}

const maxCachedPages = 64;

/** The environments that have, include or use one of the secrets. No other secret is looked at. */
export async function reachedBy(
  call: CallerInState,
  names: readonly string[],
): Promise<readonly string[]> {
  const folders = (await definitionsReached(call.deps.group.view, names)).map(({ name }) =>
    folderOf(name),
  );
  return folders.filter((folder) => findDefinition(call, folder) !== undefined);
}

/** The definitions of those environments, whichever region a request addresses. */
export async function definitionsReached(
  view: QueryView,
  names: readonly string[],
): Promise<readonly SecretRecord[]> {
  const dependents = async (sources: ReadonlySet<string>): Promise<readonly string[]> => {
    const found: string[] = [];
    for (const source of sources) {
      for await (const { name } of indexedDefinitions(view, sourceTerm(source))) {
        found.push(folderOf(name));
      }
    }
    return found;
  };
  const all = await reachedFolders(names, dependents);
  return [...all]
    .flatMap((folder) => view.secret(definitionName(folder)) ?? [])
    .filter(definesEnvironment);
}
