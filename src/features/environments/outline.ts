// An environment's variables and their references, as far as the caller may read them.
import { winnersOf } from "./shared/binding.ts";
import { isNamedByValue, originOf, type Content, type Variable } from "./shared/variables.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isProblem } from "./check-batch.ts";
import { State } from "./planned-batch.ts";
import { Resolution, type Link, type Rules } from "./resolution.ts";
import { givesVariables, type Snapshot, type Target } from "./snapshot.ts";
import { isDescribable, ReadLimitError, SourceCache } from "./sources.ts";

export class Outline {
  readonly state: State;
  readonly snapshot: Snapshot;
  readonly home: string;
  readonly variables: ReadonlyMap<string, Variable>;
  readonly links: ReadonlyMap<string, Link>;
  /** By origin, the variable of a later folder that overrides it. */
  readonly winners: ReadonlyMap<string, Variable>;
  /** The secrets whose variables are unknown, because only their unreadable values name them. */
  readonly closed: readonly string[];
  readonly #resolution: Resolution;
  readonly #values = new Map<string, Content>();

  /** Follows outside references, as `run` does. Undefined at a limit or without an index. */
  static ofStored(call: OperationCall, target: Target): Promise<Outline | undefined> {
    const read = () => Outline.of(new State(call, new SourceCache()), target, "follow");
    return planUntilApplied({}, read).catch((error: unknown) => {
      if (error instanceof RefusedError && error.refusal.code === "index_rebuilding") {
        return undefined;
      }
      if (!isProblem(error)) throw error;
      return undefined;
    });
  }

  /** A folder without a definition is read as a plain list. Throws `ResolveError` at a limit. */
  static async of(
    state: State,
    target: Target,
    outside: Rules["outside"] = "skip",
  ): Promise<Outline> {
    const snapshot = await state.snapshot(state.has(target) ? target : [target].flat());
    const rules = {
      unreadable: "skip",
      outside,
      cache: state.cache,
      links: new Map(),
    } as const;
    const resolution = new Resolution(state.call, snapshot, rules);
    const variables = await resolution.variables();
    const outline = new Outline(state, resolution, { snapshot, variables, links: rules.links });
    for (const variable of variables.values()) {
      const value = await resolution.trace(variable).catch((error: unknown) => {
        if (!isProblem(error) || error instanceof ReadLimitError) throw error;
      });
      if (value !== undefined) outline.#values.set(variable.name, value);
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
    this.home = snapshot.folders.at(-1)?.prefix ?? "";
    this.variables = variables;
    this.links = links;
    this.winners = winnersOf(variables);
    this.closed = snapshot.folders.flatMap(({ prefix, members }) =>
      members
        .filter(
          (each) =>
            isNamedByValue(prefix, each) &&
            givesVariables(each) &&
            !resolution.sources.current(each),
        )
        .map(({ name }) => name),
    );
    this.#resolution = resolution;
  }

  /** The variable's own link first, and then every link to which its references lead. */
  chainOf(name: string): ReadonlyMap<string, Link> {
    const variable = this.variables.get(name);
    const chain = new Map<string, Link>();
    const visit = (id: string): void => {
      const link = chain.has(id) ? undefined : this.links.get(id);
      if (link !== undefined) chain.set(id, link);
      link?.refersTo.forEach(visit);
    };
    if (variable !== undefined) visit(originOf(variable));
    return chain;
  }

  /** The variable's resolved value, if it is text and the caller may read all that it needs. */
  textOf(name: string): string | undefined {
    const value = this.#values.get(name);
    const isOpen = [...this.chainOf(name).values()].every((each) => each.isOpen);
    return isOpen && typeof value === "string" ? value : undefined;
  }

  /** The secret's current value, if a variable needs it and the caller may read it. */
  storedValue(secret: SecretRecord): Content | undefined {
    return this.#resolution.sources.current(secret)?.value;
  }

  /** The values whose references a message about this variable may quote. */
  referrersOf(name: string): readonly Link[] {
    return [...this.chainOf(name).values()].filter(({ refersTo }) => refersTo.size > 0);
  }

  /** A missing secret hides nothing. Without a definition, it may be an outside one instead. */
  isWithheld({ isOpen, versionId }: Link): boolean {
    return !isOpen && (versionId !== undefined || !this.snapshot.folders.at(-1)?.definition);
  }

  /** Returns undefined unless the secret exists and the caller may know that. */
  visible(name: string): SecretRecord | undefined {
    const { call } = this.state;
    const secret = call.deps.group.view.secret(name);
    return secret && (this.#resolution.sources.mayRead(secret) || isDescribable(call, secret))
      ? secret
      : undefined;
  }
}
