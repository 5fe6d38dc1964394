// The state of a grid: the values that were read, those that are revealed, and the staged edits.
// It lives as long as its page, and is in no cache.
import { isSameContent, type Wanted } from "../../features/environments/shared/changes.ts";
import { preparePromotion } from "../../features/environments/shared/promotion.ts";
import { type RenamePlan, planRename } from "../../features/environments/shared/rename.ts";
import type { Rename } from "../../features/environments/shared/renamed-references.ts";
import { resultsOf, type Result } from "../../features/environments/shared/results.ts";
import {
  hasVariables,
  isNamedByValue,
  type FolderSecret,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { autoMark } from "../../contract/sensitive.ts";
import { call } from "../api.ts";
import { createStore } from "../ui/store.ts";
import type { Column } from "./columns.ts";
import { client } from "../ui/client.ts";
import { lastPart } from "../folders/inside.ts";
import { readValues, type Outcome } from "./read-values.ts";

export interface Edit extends Wanted {
  /** The user typed the value, so it need not be masked. */
  readonly isTyped?: true;
  /** Why it cannot be saved. */
  readonly reason?: string;
  /** The `stampOf` the variable at the first edit. */
  readonly base?: string | undefined;
  /** A secret that cannot be changed without its value, because it holds other variables too. */
  readonly needs?: string | undefined;
  /** All edits of one rename have the same object. */
  readonly rename?: Rename;
  /** The edit that the rename has replaced. */
  readonly previous?: Edit | undefined;
  readonly hazards?: RenamePlan["hazards"];
}

/** Whether the edit removes the old name of a rename, which the new name's row shows too. */
export function isOldName({ edits }: Side, name: string): boolean {
  const rename = edits.get(name)?.rename;
  return rename?.from === name && edits.get(rename.to)?.rename === rename;
}

/** A column whose secrets have the values that were read. */
export interface Side extends Column {
  readonly variables: ReadonlyMap<string, Result>;
  readonly edits: ReadonlyMap<string, Edit>;
}

export interface State {
  readonly sides: readonly Side[];
  /** Each as its folder and its variable's name. */
  readonly revealed: ReadonlySet<string> | undefined;
  /** New rows, which may not have a value yet. */
  readonly added: readonly string[];
  /** Why each of these secrets could not be read. */
  readonly problems: ReadonlyMap<string, string>;
  readonly reads: number;
  readonly error?: unknown;
}

/** It changes when someone else changes the variable. */
export function stampOf(variable: Variable | undefined): string | undefined {
  return variable?.key === undefined ? variable?.secret.versionId : `=${String(variable.value)}`;
}

/** Undefined if the variable is inherited. */
export function ownVariable(side: Side | undefined, name: string): Result | undefined {
  const variable = side?.variables.get(name);
  return variable?.prefix === side?.prefix ? variable : undefined;
}

export function maySave({ may, own, variables }: Side, name: string): boolean {
  return may.write || own.has(variables.get(name)?.secret.name ?? "");
}

/** Whether its edits need another person's approval. They are never split. */
export function isProposed(side: Side): boolean {
  const needsReview = ([name, { value }]: [string, Edit]): boolean =>
    side.may.write || !maySave(side, name) || (value === undefined && !side.may.delete);
  return side.may.propose && [...side.edits].some(needsReview);
}

/** Those from which its variables can get their values. */
export function secretsOf({ included, secrets, used }: Column): FolderSecret[] {
  return [...included.flatMap((each) => each.secrets), ...secrets, ...used].filter(hasVariables);
}

const renamer: typeof client = {
  ...client,
  // The response may have values, which `read` rejects.
  getEnvironment: (request = {}) => call("GetEnvironment", request),
};

function isPlain({ mark }: FolderSecret): boolean {
  return mark === "true" || mark === autoMark;
}

function keyOf({ name, versionId }: FolderSecret): string {
  return `${name} ${versionId}`;
}

const keptMs = 300_000;

export class Sheet {
  readonly store = createStore<State>({
    sides: [],
    revealed: undefined,
    added: [],
    problems: new Map(),
    reads: 0,
  });
  /** The folders that stay on screen. */
  prefixes: readonly string[];
  #columns: readonly Column[] = [];
  readonly #values = new Map<string, Outcome>();
  readonly #reading = new Map<string, Promise<void>>();
  readonly #edits = new Map<string, ReadonlyMap<string, Edit>>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(prefixes: readonly string[]) {
    this.prefixes = prefixes;
  }

  /** Reads the settings, and the new versions of the secrets that an edit needs. */
  show(columns: readonly Column[]): void {
    this.#columns = columns;
    this.prefixes = columns.map(({ prefix }) => prefix);
    this.#rebuild();
    for (const column of columns) {
      const { may, isPartial, prefix } = column;
      const secrets = new Set(secretsOf(column));
      const needed = Array.from(this.#edits.get(prefix)?.values() ?? [], ({ needs }) => needs);
      const isWanted = (secret: FolderSecret): boolean =>
        secrets.has(secret) && (isPlain(secret) || needed.includes(secret.name));
      if (may.read || isPartial) void this.#read(isWanted);
    }
  }

  side(prefix: string): Side | undefined {
    return this.store.get().sides.find((side) => side.prefix === prefix);
  }

  /** Each read is audited. Never rejects: a failure is in the state. */
  async read(isWanted: (secret: FolderSecret) => boolean): Promise<void> {
    for (const [key, outcome] of this.#values) if ("problem" in outcome) this.#values.delete(key);
    await this.#read(isWanted);
    this.#forgetLater();
  }

  async #read(isWanted: (secret: FolderSecret) => boolean): Promise<void> {
    const all = this.#columns.flatMap(secretsOf);
    const wanted = all.filter((secret) => !this.#values.has(keyOf(secret)) && isWanted(secret));
    const fresh = wanted.filter((secret) => !this.#reading.has(keyOf(secret)));
    if (fresh.length > 0) {
      const reading = this.#fetch(new Map(fresh.map((secret) => [secret.name, keyOf(secret)])));
      for (const secret of fresh) this.#reading.set(keyOf(secret), reading);
    }
    await Promise.all(wanted.flatMap((secret) => this.#reading.get(keyOf(secret)) ?? []));
  }

  async #fetch(keys: ReadonlyMap<string, string>): Promise<void> {
    this.#set({ reads: this.store.get().reads + 1, error: undefined });
    try {
      for await (const outcomes of readValues([...keys.keys()])) {
        for (const [name, outcome] of outcomes) this.#keep(keys.get(name) ?? "", name, outcome);
        this.#rebuild();
      }
    } catch (error) {
      this.#set({ error });
    }
    for (const key of keys.values()) this.#reading.delete(key);
    this.#set({ reads: this.store.get().reads - 1 });
  }

  #keep(key: string, name: string, outcome: Outcome): void {
    this.#values.set(key, outcome);
    // The listing may be behind.
    if ("value" in outcome) this.#values.set(keyOf({ name, mark: undefined, ...outcome }), outcome);
  }

  /** Secret values do not stay in an abandoned browser, unless an edit may need them. */
  #forgetLater(): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      if (this.store.get().sides.some(({ edits }) => edits.size > 0)) {
        this.#forgetLater();
        return;
      }
      const kept = new Set(this.#columns.flatMap(secretsOf).filter(isPlain).map(keyOf));
      for (const key of this.#values.keys()) if (!kept.has(key)) this.#values.delete(key);
      this.#rebuild();
    }, keptMs);
  }

  /** The variable as it would be with its edit. It reads the value if it must. */
  async valueOf(prefix: string, name: string): Promise<Edit["value"]> {
    const edit = this.side(prefix)?.edits.get(name);
    if (edit !== undefined) return edit.value;
    const secretName = this.side(prefix)?.variables.get(name)?.secret.name;
    await this.read((secret) => secret.name === secretName);
    return this.side(prefix)?.variables.get(name)?.value;
  }

  /** Reads the variable, and then the secrets that its references lead to. */
  async resolve(prefix: string, name: string): Promise<void> {
    if (this.side(prefix)?.edits.has(name) === true) return;
    for (const needed = new Set<string>(); ;) {
      const { sources = [] } = this.side(prefix)?.variables.get(name) ?? {};
      if (sources.every(({ secretId }) => needed.has(secretId))) return;
      for (const { secretId } of sources) needed.add(secretId);
      await this.read((secret) => needed.has(secret.name));
    }
  }

  reveal(cells: Iterable<string> | undefined): void {
    this.#set({ revealed: cells && new Set(cells) });
  }

  addRow(name: string): void {
    this.#set({ added: [...this.store.get().added, name] });
  }

  /** An edit that changes nothing, or undefined, removes the staged one. */
  stage(prefix: string, wishes: Iterable<readonly [string, Edit | undefined]>): void {
    const edits = new Map(this.#edits.get(prefix));
    for (const [name, edit] of wishes) {
      const current = this.side(prefix)?.variables.get(name);
      const own = ownVariable(this.side(prefix), name);
      // Only a typed value overrides an inherited one that is the same.
      const isSame =
        edit?.value === undefined
          ? own === undefined
          : isSameContent((edit.isTyped ? own : current)?.value, edit.value);
      if (edit === undefined || (isSame && edit.reason === undefined)) edits.delete(name);
      else {
        const needs = own && isNamedByValue(prefix, own.secret) ? own.secret.name : edit.needs;
        const earlier: Partial<Edit> = edits.get(name) ?? { base: stampOf(current) };
        const { base, protection, notes = [] } = earlier;
        edits.set(name, { ...(protection && { protection, notes }), ...edit, base, needs });
      }
    }
    this.#edits.set(prefix, edits);
    const sides = this.store.get().sides;
    this.#set({ sides: sides.map((side) => (side.prefix === prefix ? { ...side, edits } : side)) });
  }

  discard(prefixes: readonly string[] = [...this.#edits.keys()]): void {
    for (const prefix of prefixes) this.#edits.delete(prefix);
    this.#set({ added: [] });
    this.#rebuild();
  }

  /** Reads the values in `from`, and the secrets in `to` that would get one as a key. */
  async promote(names: readonly string[], from: string, to: string): Promise<void> {
    const namesake = (name: string): string | undefined => {
      const source = ownVariable(this.side(from), name);
      return source?.isOwn === false ? to + source.secret.name.slice(from.length) : undefined;
    };
    const sources = names.map((name) => ownVariable(this.side(from), name)?.secret.name);
    const needed = new Set([...sources, ...names.map(namesake)]);
    await this.read(({ name }) => needed.has(name));
    const wishes = names.map((name) => {
      const stored = ownVariable(this.side(from), name);
      const { prefix: origin = from } = this.side(from)?.variables.get(name) ?? {};
      const lack = origin === from ? "does not have it" : `inherits it from ${origin}`;
      const edit = this.side(from)?.edits.get(name);
      const own = {
        name,
        prefix: from,
        secret: { name: from + name, mark: undefined },
        isOwn: true,
      };
      const source = { ...own, covered: [], rivals: [], ...stored, value: (edit ?? stored)?.value };
      const isMissing = edit === undefined ? stored === undefined : edit.value === undefined;
      const side = this.side(from);
      const wish =
        isMissing || side === undefined
          ? { reason: `${lastPart(from)} ${lack}` }
          : preparePromotion(
              edit ? { ...source, secret: { ...source.secret, mark: "", details: {} } } : source,
              [...side.included, side],
            );
      return [name, { value: undefined, ...wish, needs: namesake(name) }] as const;
    });
    this.stage(to, wishes);
  }

  /** In each environment that the user may change, or in none. It reads their values. */
  async rename(from: string, to: string): Promise<void> {
    const findWritable = (): Side[] => this.store.get().sides.filter(({ may }) => may.write);
    const needed = new Set(
      findWritable()
        .flatMap(secretsOf)
        .map(({ name }) => name),
    );
    await this.read(({ name }) => needed.has(name));
    const sides = findWritable();
    const holder = sides.find((side) => ownVariable(side, from) ?? side.edits.has(from));
    if (holder === undefined) return;
    const targets = sides.map((side) => ({
      folders: [...side.included, side],
      staged: new Map([...side.edits].filter(([, { reason }]) => reason === undefined)),
    }));
    const rename = { from, to };
    const plan = await planRename(renamer, targets, rename).catch((error: unknown) => ({
      reason: `it cannot be checked: ${(error as Error).message}`,
    }));
    if ("reason" in plan) {
      const overrider = "overrider" in plan ? plan.overrider : undefined;
      const isHidden = overrider !== undefined && this.side(overrider) === undefined;
      const how = isHidden
        ? `. To rename both, show the column of ${overrider} and rename again`
        : "";
      this.stage(holder.prefix, [[to, { value: undefined, reason: plan.reason + how }]]);
      return;
    }
    for (const [prefix, wishes] of plan.wanted) {
      const edits = Array.from(wishes, ([name, wish]): [string, Edit] => {
        const notes = [...(name === to ? plan.warnings : []), ...(wish.notes ?? [])];
        const previous = this.side(prefix)?.edits.get(name);
        return [name, { ...wish, notes, rename, previous, hazards: plan.hazards }];
      });
      this.stage(prefix, edits);
    }
  }

  /** A rename is left out as a whole, because its references and columns depend on each other. */
  leaveOut(prefix: string, name: string): void {
    const rename = this.side(prefix)?.edits.get(name)?.rename;
    if (rename === undefined) {
      this.stage(prefix, [[name, undefined]]);
      return;
    }
    for (const side of this.store.get().sides) {
      const parts = [...side.edits].filter(([, edit]) => edit.rename === rename);
      this.stage(
        side.prefix,
        parts.map(([each, { previous }]) => [each, previous]),
      );
    }
  }

  #rebuild(): void {
    const problems = new Map<string, string>();
    const withValue = (secret: FolderSecret): FolderSecret => {
      const outcome = hasVariables(secret) ? this.#values.get(keyOf(secret)) : undefined;
      if (outcome === undefined || "value" in outcome) return { ...secret, ...outcome };
      problems.set(secret.name, outcome.problem);
      return secret;
    };
    const sides = this.#columns.map((column): Side => {
      const folder = { ...column, secrets: column.secrets.map(withValue) };
      const edits = this.#edits.get(column.prefix) ?? new Map<string, Edit>();
      const included = column.included.map((each) => ({
        ...each,
        secrets: each.secrets.map(withValue),
      }));
      const used = column.used.map(withValue);
      const variables = resultsOf([...included, folder], used);
      return { ...folder, included, used, variables, edits };
    });
    this.#set({ sides, problems });
  }

  #set(changed: Partial<State>): void {
    this.store.set({ ...this.store.get(), ...changed });
  }
}
