// Holds the effect in a plan to what every reader gets before and after the change.
import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import type { ResponseOf } from "../../../../src/contract/operations.ts";
import type { Effect } from "../../../../src/features/environments/effect.ts";
import { Reading, type Rights, type Store } from "./model.ts";

type EnvironmentEffect = NonNullable<Effect["environments"]>[number];
type VariableEffect = NonNullable<EnvironmentEffect["variables"]>[number];

export interface Reader {
  readonly name: string;
  readonly rights: Rights;
  read(folder: string): Promise<Pick<ResponseOf<"GetEnvironment">, "variables">>;
}

interface State {
  readonly model: Reading;
  readonly isDefined: boolean;
  readonly resolves: boolean;
  /** The readers whose read succeeded. */
  readonly served: readonly string[];
}

export type States = ReadonlyMap<string, State>;
export interface Outcome {
  readonly before: States;
  readonly after: States;
  readonly written: readonly string[];
}

/** What the caller of a plan may not do. A plan may be vague only for these reasons. */
export interface Limits {
  readonly unreadable: readonly string[];
  readonly hidden: readonly string[];
  readonly seesReaders: boolean;
}

export const noLimits: Limits = { unreadable: [], hidden: [], seesReaders: true };
export const isUnder = (prefixes: readonly string[], name: string): boolean =>
  prefixes.some((each) => name.startsWith(each));
const followed = ({ model }: State, name: string): string[] => [
  ...(model.follows[model.origins[name] ?? ""] ?? []),
];

/** The server reads only defined folders, so the model stands in for `run` in the others. */
export async function observe(
  store: Store,
  folders: readonly string[],
  readers: readonly Reader[],
): Promise<States> {
  const states = new Map<string, State>();
  const plain = new Map([...store].filter(([name]) => !name.endsWith("/.environment")));
  for (const folder of folders) {
    const isDefined = store.has(`${folder}.environment`);
    const model = new Reading(isDefined ? store : plain, folder);
    const resolves = isDefined
      ? model.causes.size === 0
      : !model.causes.has("unresolved") || model.sources.size === 1;
    const served = (isDefined ? [] : readers)
      .filter(({ rights }) => !new Reading(plain, folder, rights).causes.has("denied"))
      .map(({ name }) => name);
    for (const reader of isDefined ? readers : []) {
      const response = await reader.read(folder).catch(() => undefined);
      if (reader.rights.granted.includes("*")) {
        assert.equal(response !== undefined, resolves, folder);
      }
      if (response === undefined) continue;
      const values = response.variables?.map(({ name, value = "" }) => [name, value]) ?? [];
      assert.deepEqual(Object.fromEntries(values), model.variables);
      served.push(reader.name);
    }
    states.set(folder, { model, isDefined, resolves, served });
  }
  return states;
}

/** Compares one environment's effect with what happened to it. */
class Comparison {
  readonly #before: State;
  readonly #after: State;
  readonly #written: readonly string[];

  constructor({ before, after, written }: Outcome, folder: string) {
    this.#before = before.get(folder) ?? assert.fail(folder);
    this.#after = after.get(folder) ?? assert.fail(folder);
    this.#written = written;
  }

  /** Returns the differences that the effect neither names nor counts. */
  missing(effect: EnvironmentEffect, limits: Limits): string[] {
    const [before, after] = [this.#before, this.#after];
    if (before.isDefined !== after.isDefined && effect.definition === undefined) {
      return ["the definition"];
    }
    if (!before.resolves || (!before.isDefined && !after.isDefined)) return [];
    const isVague = (effect.uncheckedValues ?? 0) > 0;
    if (!after.resolves) {
      return effect.problems?.length || isVague || !after.isDefined ? [] : ["the break"];
    }
    const unnamed = Object.keys({ ...before.model.variables, ...after.model.variables })
      .filter((name) => this.#differs("variables", name) || this.#differs("origins", name))
      .filter((name) => !effect.variables?.some((each) => each.name === name && each.change));
    const isWarned = limits.seesReaders
      ? effect.hasUncheckedReaders
      : effect.hasUncheckedReaders === true || effect.newSources?.length;
    const lockedOut = before.served
      .filter((name) => !after.served.includes(name) && !isWarned)
      .filter((name) => !effect.lockedOut?.some(({ principal }) => principal === name));
    // One unchecked value may hold any number of variables and references.
    return isVague ? [] : [...unnamed.slice(effect.omittedVariables), ...lockedOut];
  }

  checkClaims(effect: EnvironmentEffect): void {
    const [before, after] = [this.#before, this.#after];
    if (effect.problems?.length) assert.ok(!after.resolves, "it did not break");
    if (!before.resolves || !after.resolves) return;
    for (const variable of effect.variables ?? []) this.#checkVariable(variable);
    for (const { principal = "" } of effect.lockedOut ?? []) {
      if (!principal.startsWith("user/reader")) continue;
      // An unreadable value may need a secret that the principal lacks already.
      assert.ok(
        before.served.includes(principal) || effect.uncheckedValues,
        `${principal} was no reader`,
      );
      assert.ok(!after.served.includes(principal), `${principal} was not locked out`);
    }
  }

  /** Returns the stored values of which the effect must, and may, have told a part. */
  told(effect: EnvironmentEffect): Record<"must" | "may", string[]> {
    const states = [this.#before, this.#after];
    const all = states.flatMap(({ model }) => [...model.sources]);
    if (states.some(({ resolves }) => !resolves)) return { must: [], may: all };
    const [must, may] = [[] as string[], effect.newSources?.length ? all : []];
    // The caller may take a secret for an origin that an unreadable object overrides.
    if (effect.uncheckedValues) return { must: [], may: effect.variables?.length ? all : may };
    for (const { name = "", cut = [], staysWith = [], loses } of effect.variables ?? []) {
      if (loses !== undefined) may.push(...followed(this.#before, name));
      for (const [state, references] of [
        [this.#before, cut],
        [this.#after, staysWith],
      ] as const) {
        const [secret = "", key] = String(state.model.origins[name]).split("#");
        if (key === undefined && references.length === 0) continue;
        may.push(secret, ...(references.length > 0 ? followed(state, name) : []));
        if (state === this.#before || !this.#written.includes(secret)) must.push(secret);
      }
    }
    return { must, may };
  }

  #differs(part: "variables" | "origins", name: string): boolean {
    return this.#before.model[part][name] !== this.#after.model[part][name];
  }

  #checkVariable({ name = "", change, cut = [], ...claim }: VariableEffect): void {
    const [from, to] = [this.#before.model.origins[name], this.#after.model.origins[name]];
    const [was, is] = [followed(this.#before, name), followed(this.#after, name)];
    const isNew =
      this.#differs("variables", name) ||
      !isDeepStrictEqual(was, is) ||
      is.some((each) => this.#written.includes(each));
    const happened: Record<string, boolean> = {
      added: from === undefined && to !== undefined,
      removed: from !== undefined && to === undefined,
      changed: from !== undefined && from === to && isNew,
      moved: from !== to && from === claim.originBefore && to === claim.originAfter,
      may_change: true,
      stays: !this.#differs("variables", name),
    };
    assert.ok(happened[change ?? "stays"], `the claim about ${name} is wrong`);
    for (const { name: secret = "" } of cut) {
      assert.ok(was.includes(secret) && !is.includes(secret), `${name} is not cut from ${secret}`);
    }
    for (const origin of claim.staysWith ?? []) {
      assert.ok(is.includes(origin.replace(/#.*/, "")), `${name} does not stay with ${origin}`);
    }
  }
}

export function checkEffect(effect: Effect, outcome: Outcome, limits = noLimits): void {
  let hidden = effect.hiddenEnvironments ?? 0;
  for (const folder of outcome.before.keys()) {
    const own = effect.environments?.find(({ folders }) => folders?.join() === folder) ?? {};
    const comparison = new Comparison(outcome, folder);
    const missing = comparison.missing(own, limits).join();
    if (isUnder(limits.hidden, folder)) {
      assert.deepEqual(own, {}, `${folder} is not hidden`);
      assert.ok(missing === "" || hidden-- > 0, `${folder} is not counted`);
    } else assert.equal(missing, "", `the effect on ${folder} lacks ${missing}`);
    comparison.checkClaims(own);
    // The server does not follow a reference out of a plain folder or a broken environment.
    if (limits === noLimits && outcome.after.get(folder)?.model.causes.size === 0) {
      assert.ok(
        !own.uncheckedValues && !own.omittedVariables && !own.hasUncheckedReaders,
        `${folder} is vague`,
      );
    }
    if (!limits.seesReaders) {
      assert.ok(!own.lockedOut?.length && !own.omittedLockOuts, "it tells of readers");
    }
  }
}

export function checkAudit(effect: Effect, outcome: Outcome, audited: readonly string[]): void {
  const told = (effect.environments ?? []).map((each) =>
    new Comparison(outcome, each.folders?.join() ?? "").told(each),
  );
  for (const name of told.flatMap(({ must }) => must)) {
    assert.ok(audited.includes(name), `${name} is not audited`);
  }
  for (const name of audited.filter((each) => !each.endsWith("/.environment"))) {
    assert.ok(
      told.some(({ may }) => may.includes(name)),
      `${name} is audited, and was only inspected`,
    );
  }
}

/** Adds what is needed to understand a failure of `check`. */
export function explained(context: object, check: () => void): void {
  try {
    check();
  } catch (error) {
    assert.fail(
      `${String(error)}\n${inspect(context, { depth: 9, breakLength: 200, compact: 6 })}`,
    );
  }
}
