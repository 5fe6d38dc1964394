// The state of a grid: the values that were read, those that are revealed, and the staged edits.
// It lives as long as its page, and is in no cache.
//
// A value that the page holds is never shown without a new read. Otherwise a user whose access has
// ended could still reveal it, and the audit log would not know.
import { notify } from "../ui/notifications.tsx";
import { isSameContent, type Wanted } from "../../features/environments/shared/changes.ts";
import type { RenamePlan } from "../../features/environments/shared/rename.ts";
import type { Rename } from "../../features/environments/shared/renamed-references.ts";
import { resultsOf, type Result } from "../../features/environments/shared/results.ts";
import {
  hasVariables,
  isNamedByValue,
  type FolderSecret,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { autoMark } from "../../contract/sensitive.ts";
import { createStore } from "../ui/store.ts";
import type { Column } from "./columns.ts";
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

export type Verdict = "Missing" | "Differs" | "Same" | "Same text";

/** What a comparison has found about one row. */
export interface Judgement {
  readonly name: string;
  readonly verdict: Verdict;
  /** It holds until one of these secrets changes, appears or disappears. */
  readonly sources: readonly string[];
  /** For a variable: the secret that has it in each column. */
  readonly origins?: readonly (string | undefined)[];
}

/** The keys are the IDs of rows. */
export type Judgements = ReadonlyMap<string, Judgement>;

export interface State {
  readonly sides: readonly Side[];
  /** Each as its folder and its variable's name. */
  readonly revealed: ReadonlySet<string> | undefined;
  /** New rows, which may not have a value yet. */
  readonly added: readonly string[];
  /** Why each of these secrets could not be read. */
  readonly problems: ReadonlyMap<string, string>;
  /** These are the judgements of the last comparison whose secrets have not changed since. */
  readonly judgements: Judgements;
  /** The last comparison has covered the present version of each secret. */
  readonly isCompared: boolean;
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

function isPlain({ mark }: FolderSecret): boolean {
  return mark === "true" || mark === autoMark;
}

export function isReadable(column: Column): boolean {
  return (column.may.read || column.isPartial) && secretsOf(column).length > 0;
}

function listVersions(columns: readonly Column[]): ReadonlyMap<string, string | undefined> {
  return new Map(columns.flatMap(secretsOf).map(({ name, versionId }) => [name, versionId]));
}

function describeLayout(columns: readonly Column[]): string {
  return columns.map((each) => [each.prefix, each.definitionVersionId, each.may.read]).join();
}

function keyOf({ name, versionId }: FolderSecret): string {
  return `${name} ${versionId}`;
}

function keep(values: Map<string, Outcome>, key: string, name: string, outcome: Outcome): void {
  values.set(key, outcome);
  // The listing may be behind.
  if ("value" in outcome) values.set(keyOf({ name, mark: undefined, ...outcome }), outcome);
}

function hasCopiedValue(edit: Edit | undefined): boolean {
  return (edit?.like ?? edit?.rename) !== undefined;
}

const keptMs = 300_000;

export class Sheet {
  readonly store = createStore<State>({
    sides: [],
    revealed: undefined,
    added: [],
    problems: new Map(),
    judgements: new Map(),
    isCompared: false,
    reads: 0,
  });
  /** The folders that stay on screen. */
  prefixes: readonly string[];
  #columns: readonly Column[] = [];
  readonly #values = new Map<string, Outcome>();
  readonly #reading = new Map<string, Promise<void>>();
  readonly #edits = new Map<string, ReadonlyMap<string, Edit>>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #comparison: { readonly columns: readonly Column[]; readonly rows: Judgements } | undefined;
  /** The last save, if its outcome is not known. The server applies it at most once. */
  unconfirmed: { readonly names: readonly string[]; send(): Promise<void> } | undefined;

  constructor(prefixes: readonly string[]) {
    this.prefixes = prefixes;
  }

  /** Reads the settings, and the new versions of the secrets that an edit needs. */
  show(columns: readonly Column[]): void {
    const closed = columns.filter(({ may }) => !may.read).map(({ prefix }) => prefix);
    if (this.#columns.some(({ may, prefix }) => may.read && closed.includes(prefix))) {
      this.forget();
    }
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

  /** Drops every value that was read, also from the edits that have copied one. */
  forget(): void {
    this.#values.clear();
    for (const [prefix, edits] of this.#edits) {
      const copies = [...edits.keys()].filter((name) => hasCopiedValue(edits.get(name)));
      if (copies.length === 0) continue;
      this.#edits.set(prefix, new Map([...edits].filter(([, edit]) => !hasCopiedValue(edit))));
      notify(`Your access has changed, so ${copies.join(", ")} of ${prefix} must be staged again.`);
    }
    this.hide();
    this.#rebuild();
  }

  side(prefix: string): Side | undefined {
    return this.store.get().sides.find((side) => side.prefix === prefix);
  }

  /** Reads the values that the page lacks. Never rejects: a failure is in the state. */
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
      const reading = this.#fetch(fresh, this.#values).then(() => {
        for (const secret of fresh) this.#reading.delete(keyOf(secret));
      });
      for (const secret of fresh) this.#reading.set(keyOf(secret), reading);
    }
    await Promise.all(wanted.flatMap((secret) => this.#reading.get(keyOf(secret)) ?? []));
  }

  /** Reads values in order to show or copy them. Returns false if a whole call fails. */
  async readAgain(isWanted: (secret: FolderSecret) => boolean): Promise<boolean> {
    this.#forgetLater();
    return this.#fetch(this.#columns.flatMap(secretsOf).filter(isWanted), this.#values);
  }

  /** Reads all values, and keeps only the verdicts that `judge` finds with them. */
  async compare(judge: (state: State) => Judgements): Promise<void> {
    const columns = this.#columns;
    const values = new Map<string, Outcome>();
    if (!(await this.#fetch(columns.filter(isReadable).flatMap(secretsOf), values))) return;
    for (const [key, outcome] of values) if ("problem" in outcome) this.#values.set(key, outcome);
    const { sides, problems } = this.#build(columns, values);
    const stored = sides.map((side) => ({ ...side, edits: new Map<string, Edit>() }));
    const state = { ...this.store.get(), sides: stored, problems, judgements: new Map() };
    this.#comparison = { columns, rows: judge(state) };
    this.#rebuild();
  }

  /** Each read is audited. Returns false after a failure. */
  async #fetch(secrets: readonly FolderSecret[], values: Map<string, Outcome>): Promise<boolean> {
    const keys = new Map(secrets.map((secret) => [secret.name, keyOf(secret)]));
    this.#set({ reads: this.store.get().reads + 1, error: undefined });
    try {
      for await (const outcomes of readValues([...keys.keys()])) {
        for (const [name, outcome] of outcomes) keep(values, keys.get(name) ?? "", name, outcome);
        this.#rebuild();
      }
      return true;
    } catch (error) {
      this.#set({ error });
      return false;
    } finally {
      this.#set({ reads: this.store.get().reads - 1 });
    }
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

  /** Returns the variable as it would be with its edit, or undefined if it cannot be read now. */
  async valueOf(prefix: string, name: string): Promise<Edit["value"]> {
    const find = () => this.side(prefix)?.edits.get(name) ?? this.side(prefix)?.variables.get(name);
    const source = this.#findSource(prefix, name);
    const isRead = await this.readAgain((secret) => secret.name === source);
    return isRead && !this.store.get().problems.has(source ?? "") ? find()?.value : undefined;
  }

  /** Returns the name of the secret from which a cell has its value. A typed value has none. */
  #findSource(prefix: string, name: string): string | undefined {
    const side = this.side(prefix);
    const edit = side?.edits.get(name);
    if (edit === undefined) return side?.variables.get(name)?.secret.name;
    return (edit.like ?? (edit.rename && side?.variables.get(edit.rename.from)))?.secret.name;
  }

  /** Reads the variable, and then the secrets that its references lead to. */
  async revealOne(prefix: string, name: string): Promise<void> {
    const listSources = (): readonly string[] => {
      const side = this.side(prefix);
      const { sources = [] } = side?.edits.has(name) ? {} : (side?.variables.get(name) ?? {});
      return [this.#findSource(prefix, name) ?? [], sources.map((it) => it.secretId)].flat();
    };
    for (const read = new Set<string>(); ;) {
      const fresh = listSources().filter((each) => !read.has(each));
      if (fresh.length === 0) break;
      if (!(await this.readAgain((secret) => fresh.includes(secret.name)))) return;
      for (const each of fresh) read.add(each);
    }
    this.#reveal([[prefix, name]]);
  }

  async revealAll(): Promise<void> {
    const readable = new Set(this.#columns.filter(isReadable).flatMap(secretsOf));
    if (!(await this.readAgain((secret) => readable.has(secret)))) return;
    const cells = this.store
      .get()
      .sides.flatMap(({ prefix, variables, edits }) =>
        [...variables.keys(), ...edits.keys()].map((name) => [prefix, name] as const),
      );
    this.#reveal(cells);
  }

  #reveal(cells: readonly (readonly [prefix: string, name: string])[]): void {
    const { revealed = [], problems } = this.store.get();
    const read = cells.filter((cell) => !problems.has(this.#findSource(...cell) ?? ""));
    this.#set({ revealed: new Set([...revealed, ...read.map((cell) => cell.join(""))]) });
  }

  hide(): void {
    this.#set({ revealed: undefined });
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
        const { base, protection, notes = [], rename, previous } = earlier;
        // A new value for a renamed variable is still a part of that rename.
        const kept = {
          ...(protection && { protection, notes }),
          ...(rename && { rename, previous }),
        };
        edits.set(name, { ...kept, ...edit, base, needs });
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

  /** A rename is left out as a whole, because its references and columns depend on each other. */
  leaveOut(prefix: string, name: string): void {
    const rename = this.side(prefix)?.edits.get(name)?.rename;
    if (rename === undefined) {
      this.stage(prefix, [[name, undefined]]);
      return;
    }
    for (const side of this.store.get().sides) {
      const parts = [...side.edits].filter(([, edit]) => edit.rename === rename);
      const removed = parts.map(([each]) => [each, undefined] as const);
      this.stage(side.prefix, [
        ...removed,
        ...parts.map(([it, edit]) => [it, edit.previous] as const),
      ]);
    }
  }

  #rebuild(): void {
    const { columns = [], rows = [] } = this.#comparison ?? {};
    const [then, now] = [listVersions(columns), listVersions(this.#columns)];
    const isSame = (name: string): boolean => then.get(name) === now.get(name);
    const isOfLayout = describeLayout(columns) === describeLayout(this.#columns);
    const holding = [...rows].filter(([, { sources }]) => isOfLayout && sources.every(isSame));
    this.#set({
      ...this.#build(this.#columns, this.#values),
      judgements: new Map(holding),
      isCompared: isOfLayout && [...now.keys()].every(isSame),
    });
  }

  #build(
    columns: readonly Column[],
    values: ReadonlyMap<string, Outcome>,
  ): Pick<State, "sides" | "problems"> {
    const problems = new Map<string, string>();
    const withValue = (secret: FolderSecret): FolderSecret => {
      const outcome = hasVariables(secret) ? values.get(keyOf(secret)) : undefined;
      if (outcome === undefined || "value" in outcome) return { ...secret, ...outcome };
      problems.set(secret.name, outcome.problem);
      return secret;
    };
    const sides = columns.map((column): Side => {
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
    return { sides, problems };
  }

  #set(changed: Partial<State>): void {
    this.store.set({ ...this.store.get(), ...changed });
  }
}
