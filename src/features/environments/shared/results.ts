// Works out what a program would get from an environment of which the console has read only a part.
//
// A variable gets no resolved value if an unread secret in a later folder could override it.
// Suppose that `shop/prod/` includes `shared/`, and that `shop/prod/db` is unread. The value of
// `shared/DB_HOST` is then not reported, because a key `host` in `shop/prod/db` would override it.
import { nameOf, ResolveError, type Reference } from "../../../contract/references.ts";
import { isPinned, scopeOf } from "./binding.ts";
import type { Need } from "./evaluator.ts";
import { forecastOf, createRenderer } from "./links.ts";
import type { LoadedFolder } from "./load.ts";
import {
  hasUnreadVariables,
  variablesOf,
  type Content,
  type FolderSecret,
  type Variable,
} from "./variables.ts";

export interface Result extends Variable {
  /** This is undefined if the variable does not resolve, or if its value is not certain. */
  readonly resolved: Content | undefined;
  /** Says why the variable does not resolve. It is undefined unless the failure is certain. */
  readonly problem: string | undefined;
  /**
   * Lists the variable's own secret, and then each secret that its references are known to reach.
   */
  readonly sources: readonly Reference[];
}

/**
 * Returns the folders whose variables may be overridden by an unread or hidden secret of a later
 * folder.
 */
export function doubtfulFolders(folders: readonly LoadedFolder[]): readonly LoadedFolder[] {
  const lastIncomplete = folders.findLastIndex(
    ({ prefix, secrets, isPartial }) =>
      isPartial || secrets.some((each) => hasUnreadVariables(prefix, each)),
  );
  return folders.slice(0, Math.max(lastIncomplete, 0));
}

/**
 * Returns the result for each variable, by name. `used` holds the secrets outside the folders that
 * the definitions list under `uses`.
 */
export function resultsOf(
  folders: readonly LoadedFolder[],
  used: readonly FolderSecret[],
): ReadonlyMap<string, Result> {
  const unread = new Set<string>();
  const render = createRenderer(folders, (reference) => {
    const name = reference.secretId;
    const secret = isPinned(reference) ? undefined : used.find((each) => each.name === name);
    if (secret?.value === undefined) unread.add(nameOf(reference));
    return secret ?? { name };
  });
  const possiblyOverridden = new Set(
    doubtfulFolders(folders).flatMap(({ secrets }) => secrets.map(({ name }) => name)),
  );
  const hasDefinition = folders.at(-1)?.definition !== undefined;
  const hasHiddenSecrets = folders.some(({ isPartial }) => isPartial);
  const graph = new ReferenceGraph();
  const variables = variablesOf(folders);
  const scope = scopeOf(folders, variables);
  /** Says for each value, by its name in the graph, why one of its references is not followed. */
  const objections = new Map<string, string>();

  const resolve = (variable: Variable): Result => {
    const origin: Reference = { secretId: variable.secret.name, key: variable.key };
    const rendered = render(origin, (_, need) => {
      graph.add(need);
      const { reference, chain, from } = need;
      const objection = from && scope.findObjection(reference.secretId, from);
      if (objection) objections.set(chain.at(-2) ?? "", `at ${nameOf(reference)}, ${objection}`);
    });
    const sources = graph.reachableFrom(origin);
    // A hidden secret is one that the listing omits because the caller may not see it. It could be
    // the real target of a relative reference. It could also override a variable whose secret has
    // another name: a hidden secret `DB_HOST` would supply DB_HOST in place of `db#host`.
    const mayDependOnHidden =
      hasDefinition && hasHiddenSecrets && (sources.length > 1 || !variable.isOwn);
    const isDoubtful =
      mayDependOnHidden || sources.some(({ secretId }) => possiblyOverridden.has(secretId));
    const objection = sources.map((each) => objections.get(nameOf(each))).find(Boolean);
    if (rendered instanceof ResolveError || objection !== undefined) {
      const problem = rendered instanceof ResolveError ? forecastOf(rendered) : objection;
      return {
        ...variable,
        sources,
        resolved: undefined,
        problem: isDoubtful ? undefined : problem,
      };
    }
    const isFullyRead = !sources.some((each) => unread.has(nameOf(each)));
    const isCertain = isFullyRead && !isDoubtful && variable.rivals.length === 0;
    return { ...variable, sources, resolved: isCertain ? rendered : undefined, problem: undefined };
  };
  return new Map(Array.from(variables, ([name, each]) => [name, resolve(each)]));
}

/**
 * Records which references each value contains. All variables use one graph, because the evaluator
 * does not report the references inside a cached value again when a second variable needs it.
 */
class ReferenceGraph {
  /** Maps the name of a value to the references in it. Both maps use `nameOf` for their keys. */
  readonly #references = new Map<string, Map<string, Reference>>();

  add({ reference, chain }: Need): void {
    const referrer = chain.at(-2);
    if (referrer === undefined) return;
    const references = this.#references.get(referrer) ?? new Map<string, Reference>();
    references.set(nameOf(reference), reference);
    this.#references.set(referrer, references);
  }

  /** Returns `start`, followed by every reference that it reaches directly or indirectly. */
  reachableFrom(start: Reference): Reference[] {
    const reached = new Map([[nameOf(start), start]]);
    // The loop also visits the entries that it adds to the map.
    for (const referrer of reached.keys()) {
      for (const [name, reference] of this.#references.get(referrer) ?? []) {
        reached.set(name, reference);
      }
    }
    return [...reached.values()];
  }
}
