// An outline is the graph of an environment's variables and references in one state of the store.
// The effect of a batch compares two outlines, and the checks of a rotation search one for logins.
// graph.ts explains links and chains.
// An outline decrypts only values that the caller may read, so a chain ends at an unreadable value.
// It audits nothing: code that quotes a value from an outline must record that read itself.
import { referenceTo, winnersOf } from "./shared/binding.ts";
import { isNamedByValue, type Content, type Variable } from "./shared/variables.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isProblem } from "./problems.ts";
import { State } from "./planned-batch.ts";
import { Resolution, type Link, type Rules } from "./resolution.ts";
import {
  foldersNamedBy,
  givesVariables,
  hasDefinition,
  ownFolder,
  type Snapshot,
  type Target,
} from "./snapshot.ts";
import { ReadLimitError } from "./shared/delivery.ts";
import { SourceCache } from "./sources.ts";
import { type Graph, findVisible, traceChain } from "./graph.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";

export class Outline implements Graph {
  readonly state: State;
  readonly snapshot: Snapshot;
  /** This is the environment's own folder, such as `shop/prod/`. */
  readonly home: string;
  readonly variables: ReadonlyMap<string, Variable>;
  readonly links: ReadonlyMap<string, Link>;
  /** Maps each overridden origin, such as `shared/HOST`, to the variable that overrides it. */
  readonly winners: ReadonlyMap<string, Variable>;
  /**
   * Names the unreadable secrets whose variables are unknown. A secret with a lower-case name, such
   * as `db`, may be a JSON object, and only its keys would say which variables it gives.
   */
  readonly opaqueSecrets: readonly string[];
  readonly #resolution: Resolution;
  readonly #values = new Map<string, Content | Error>();

  /**
   * Builds the outline of the present state. It also follows undeclared references, as a client of
   * 0.9.0 does. Returns undefined if the environment cannot be read as a whole, for
   * example because it exceeds a limit or the index is being rebuilt. If the call's view has
   * unsaved secrets, `planned` must list them, because the index does not.
   */
  static buildFromStore(
    call: OperationCall,
    target: Target,
    planned?: ReadonlyMap<string, PlannedSecret>,
  ): Promise<Outline | undefined> {
    const read = () => Outline.build(new State(call, new SourceCache(), planned), target, "follow");
    return planUntilApplied({}, read).catch((error: unknown) => {
      if (error instanceof RefusedError && error.refusal.code === "index_rebuilding") {
        return undefined;
      }
      if (!isProblem(error)) throw error;
      return undefined;
    });
  }

  /**
   * Builds the outline of a state. If the target has no definition in that state, it is read as a
   * plain list: a list of folders to which no definition applies. A variable that does not resolve
   * merely gets no value, but an environment that exceeds a limit throws `ResolveError`.
   */
  static async build(
    state: State,
    target: Target,
    outside: Rules["outside"] = "skip",
  ): Promise<Outline> {
    const snapshot = await state.snapshot(state.has(target) ? target : foldersNamedBy(target));
    const links = new Map<string, Link>();
    const rules: Rules = { unreadable: "skip", outside, cache: state.cache, links };
    const resolution = new Resolution(state.call, snapshot, rules);
    const variables = await resolution.variables();
    const outline = new Outline(state, resolution, { snapshot, variables, links });
    for (const variable of variables.values()) {
      const value = await resolution.trace(variable).catch((error: unknown) => {
        if (!isProblem(error) || error instanceof ReadLimitError) throw error;
        return error;
      });
      outline.#values.set(variable.name, value);
    }
    return outline;
  }

  private constructor(
    state: State,
    resolution: Resolution,
    { snapshot, variables, links }: Pick<Outline, "snapshot" | "variables" | "links">,
  ) {
    this.state = state;
    this.snapshot = snapshot;
    this.home = ownFolder(snapshot).prefix;
    this.variables = variables;
    this.links = links;
    this.winners = winnersOf(variables);
    this.opaqueSecrets = snapshot.folders.flatMap(({ prefix, members }) => {
      const namedByValue = members.filter(
        (each) => isNamedByValue(prefix, each) && givesVariables(each),
      );
      const unread = namedByValue.filter((each) => !resolution.sources.current(each));
      return unread.map(({ name }) => name);
    });
    this.#resolution = resolution;
  }

  chainOf(name: string): ReadonlyMap<string, Link> {
    return traceChain(this, name);
  }

  /** Returns the variable's resolved value, if it is text and its whole chain was decrypted. */
  textOf(name: string): string | undefined {
    const value = this.#values.get(name);
    return typeof value === "string" && this.#isOpen(name) ? value : undefined;
  }

  /** Returns the resolved value or its error, and undefined if a link was not decrypted. */
  outcomeOf(name: string): Content | Error | undefined {
    const value = this.#values.get(name);
    if (value instanceof Error) return value;
    const variable = this.variables.get(name);
    try {
      if (variable !== undefined) referenceTo(variable);
    } catch (error) {
      if (isProblem(error)) return error;
      throw error;
    }
    return this.#isOpen(name) ? value : undefined;
  }

  #isOpen(name: string): boolean {
    return [...this.chainOf(name).values()].every((each) => each.isOpen);
  }

  /** Returns the secret's current value, if a variable needs it and the caller may read it. */
  storedValue(secret: SecretRecord): Content | undefined {
    return this.#resolution.sources.current(secret)?.value;
  }

  /**
   * Returns the links in the variable's chain whose values contain a reference. A message that
   * names one of those references reveals part of the value, which must then be audited as read.
   */
  referrersOf(name: string): readonly Link[] {
    return [...this.chainOf(name).values()].filter(({ refersTo }) => refersTo.size > 0);
  }

  /**
   * Returns whether the link could hide further references, because its value was not decrypted.
   * There are two such cases:
   *
   * 1. The outline found its version, but skipped it, for example for lack of permission.
   * 2. The outline found no version, but the environment has no definition. Such an environment can
   *    refer to any secret outside its folders, and the outline does not always look there.
   */
  isWithheld({ isOpen, versionId }: Link): boolean {
    return !isOpen && (versionId !== undefined || !hasDefinition(this.snapshot));
  }

  findVisible(name: string): SecretRecord | undefined {
    return findVisible(this.state, name);
  }
}
