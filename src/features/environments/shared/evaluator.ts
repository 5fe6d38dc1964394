// The one evaluator of references, for the server, the command line and the console. It reads
// nothing itself: it yields each secret that it needs, so a caller can supply it in any way.
import { jsonFields, plainValue } from "../../../base/json-object.ts";
import { base64Of, binaryInJson } from "../../../base/portable-base64.ts";
import {
  folderOf,
  inFolder,
  maxDepth,
  mayRefer,
  nameOf,
  parseTemplate,
  ResolveError,
  textFilters,
  type Reference,
  type Template,
} from "../../../contract/references.ts";
import { wrappedValue } from "../../../contract/value-marks.ts";
import type { Content, FolderSecret, Naming } from "./variables.ts";

/** See docs/reference/limits.md. Both count every substitution, so they bound the work. */
const limits = { references: 200_000, bytes: 16 * 1024 * 1024 };
export const maxSecretsRead = 1_000;

const jsonString = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

/** The references that led to a value, outermost first. */
type Chain = readonly string[];

/** Without `value`, a reference to it is not followed, and stands for the empty string. */
export interface Stored extends Pick<FolderSecret, "name" | "value" | "mark"> {
  /** The server has resolved the value, so whatever looks like a reference in it is text. */
  readonly isResolved?: boolean;
}

export interface Need {
  readonly reference: Reference;
  /** Ends with this reference. */
  readonly chain: Chain;
  /** The secret whose value has the reference. */
  readonly from: string | undefined;
}

/** Throws `ResolveError`. Answer the same version with the same object, which is parsed once. */
export type Steps<Result> = Generator<Need, Result, Stored>;

/** What a `./` reference in the value of `from` means in an environment. */
export type Binding = (reference: Reference, from: string | undefined) => Reference;

interface Observer {
  /** A reference that is about to be needed. */
  readonly onAhead?: (reference: Reference) => void;
  readonly onResolved?: (stored: Stored, key: string | undefined, value: Content) => void;
  readonly onFiltered?: (value: string) => void;
}

export class UnresolvedError extends ResolveError {
  /** For a plan, which speaks of a variable as it would be. */
  readonly forecast: string;

  constructor(chain: Chain, reason: string, forecast?: string) {
    super(`Cannot resolve ${chain.join(" -> ")}: ${reason}`);
    this.forecast = forecast ?? `at ${chain.at(-1) ?? ""}, ${reason}`;
  }
}

export function missingError(chain: Chain, reason: string): UnresolvedError {
  const forecast = `it refers to ${chain.at(-1) ?? ""}, which would not exist`;
  return new UnresolvedError(chain, reason, forecast);
}

export class Evaluator {
  /** Set it before the first value of an environment that has a definition is rendered. */
  binding: Binding | undefined;
  /** The overrides that have been inserted into a value so far. */
  readonly usedOverrides = new Set<Template>();
  readonly #naming: Naming;
  readonly #observer: Observer;
  readonly #fields = new Map<Stored, ReadonlyMap<string, string> | undefined>();
  readonly #values = new Map<string, Content>();
  readonly #overrides = new Map<string, Template>();
  readonly #spent = { references: 0, bytes: 0 };

  /** In an environment, a secret that wraps one variable stands for that variable's value. */
  constructor(naming: Naming, observer: Observer = {}) {
    this.#naming = naming;
    this.#observer = observer;
  }

  render(template: Template): Steps<Content> {
    return this.#render(template, [], undefined);
  }

  /** If `source` is one plain reference, other values that contain it get `value` in its place. */
  override([source, ...rest]: Template, value: Template): void {
    if (typeof source !== "object" || rest.length > 0 || source.filter !== undefined) return;
    this.#overrides.set(nameOf(source), value);
  }

  /** Binds the template's references, and reports those that it will need. */
  announce(template: Template, from?: string): Template {
    return template.map((part) => {
      if (typeof part === "string") return part;
      const bound = part.isRelative && this.binding ? this.binding(part, from) : part;
      if (!this.#overrides.has(nameOf(bound))) this.#observer.onAhead?.(bound);
      return bound;
    });
  }

  *#render(template: Template, chain: Chain, from: string | undefined): Steps<Content> {
    const which = template.length === 1 && chain.length === 0 ? "stored" : "own";
    const parts: Content[] = [];
    for (const part of this.announce(template, from)) {
      const value =
        typeof part === "string"
          ? part.toWellFormed()
          : this.#filtered(part, yield* this.#insert(part, chain, from, which), chain);
      this.#spend("bytes", value.length);
      parts.push(value);
    }
    return joined(parts);
  }

  #spend(what: keyof typeof limits, amount: number): void {
    this.#spent[what] += amount;
    if (this.#spent[what] <= limits[what]) return;
    throw new ResolveError(`The references expand to more than ${limits[what]} ${what}`);
  }

  /** `own`: an override applies, except inside itself. */
  *#insert(
    reference: Reference,
    outer: Chain,
    from: string | undefined,
    which: "own" | "stored",
  ): Steps<Content> {
    this.#spend("references", 1);
    const name = nameOf(reference);
    const [override, step] = [this.#overrides.get(name), `the override of ${name}`];
    if (override !== undefined && which === "own" && !outer.includes(step)) {
      this.usedOverrides.add(override);
      return yield* this.#render(override, [...outer, step], undefined);
    }
    const chain = [...outer, name];
    if (outer.includes(name)) {
      const forecast = `its references form a cycle through ${name}`;
      throw new UnresolvedError(chain, "the references form a cycle", forecast);
    }
    if (outer.length > maxDepth) {
      throw new UnresolvedError(chain, `references are nested more than ${maxDepth} deep`);
    }
    // Also for a known value, because whether it may be followed can depend on `from`.
    const stored = yield { reference, chain, from };
    if (stored.value === undefined) return "";
    // With the depth in the key, the limit holds whichever path reaches a value first.
    const key = `${outer.length} ${reference.isRelative ?? ""} ${name}`;
    const value = this.#values.get(key) ?? (yield* this.#resolve(reference, stored, chain));
    this.#values.set(key, value);
    return value;
  }

  #filtered(reference: Reference, value: Content, outer: Chain): Content {
    const { filter } = reference;
    if (filter === undefined) return value;
    const chain = [...outer, nameOf(reference)];
    const filtered =
      filter === "base64" ? base64Of(bytesOf(value)) : textFilters[filter](textIn(value, chain));
    if (filtered !== value) this.#observer.onFiltered?.(filtered);
    return filtered;
  }

  *#resolve({ key, isRelative }: Reference, stored: Stored, chain: Chain): Steps<Content> {
    const { name, value: whole = "" } = stored;
    const text = key === undefined ? whole : this.#fieldOf(stored, key, chain);
    if (typeof text !== "string") return text;
    const isVariable = key === undefined && (isRelative ?? this.#naming !== "keys");
    const own = ((isVariable ? wrappedValue(name, text) : undefined) ?? text).toWellFormed();
    const value =
      stored.isResolved !== true && mayRefer(own) ? yield* this.#expand(own, name, chain) : own;
    this.#observer.onResolved?.(stored, key, value);
    return value;
  }

  /** Inside a JSON object, substitutions are escaped and everything else stays as written. */
  *#expand(text: string, from: string, chain: Chain): Steps<Content> {
    const source = `the value of ${chain.at(-1) ?? ""}`;
    const render = (part: string): Steps<Content> =>
      this.#render(inFolder(parseTemplate(part, source), folderOf(from)), chain, from);
    if (jsonFields(text) === undefined) return yield* render(text);
    let result = "";
    let end = 0;
    for (const { 0: literal, index } of text.matchAll(jsonString)) {
      const before = plainValue(literal).toWellFormed();
      if (!before.includes("{{")) continue;
      const after = textIn(yield* render(before), chain);
      result += text.slice(end, index) + (after === before ? literal : JSON.stringify(after));
      end = index + literal.length;
    }
    return result + text.slice(end);
  }

  #fieldOf(stored: Stored, key: string, chain: Chain): Content {
    if (!this.#fields.has(stored)) {
      const { value } = stored;
      this.#fields.set(stored, typeof value === "string" ? jsonFields(value) : undefined);
    }
    const fields = this.#fields.get(stored);
    if (fields === undefined) throw missingError(chain, "the value is not a JSON object");
    const field = fields.get(key);
    if (field === undefined) throw missingError(chain, "the value has no such key");
    const bytes = binaryInJson(field);
    return bytes === undefined ? plainValue(field) : contentOf(bytes);
  }
}

/** Runs the steps with secrets that are at hand. */
export function evaluate<Result>(steps: Steps<Result>, supply: (need: Need) => Stored): Result {
  let next = steps.next();
  while (next.done !== true) next = steps.next(supply(next.value));
  return next.value;
}

/** Runs the steps with secrets for which it may have to wait. */
export async function evaluateAsync<Result>(
  steps: Steps<Result>,
  supply: (need: Need) => Stored | Promise<Stored>,
): Promise<Result> {
  let next = steps.next();
  while (next.done !== true) next = steps.next(await supply(next.value));
  return next.value;
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Text if it is UTF-8, and otherwise a copy of the bytes. */
export function contentOf(bytes: Uint8Array): Content {
  try {
    return decoder.decode(bytes);
  } catch {
    return new Uint8Array(bytes);
  }
}

function bytesOf(value: Content): Uint8Array {
  return typeof value === "string" ? new TextEncoder().encode(value) : value;
}

function joined(parts: readonly Content[]): Content {
  if (parts.every((part) => typeof part === "string")) return parts.join("");
  const chunks = parts.map(bytesOf);
  const whole = new Uint8Array(chunks.reduce((length, chunk) => length + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return contentOf(whole);
}

export function textIn(value: Content, chain: Chain): string {
  if (typeof value === "string") return value;
  throw new UnresolvedError(chain, "a binary value is used as text; add the filter base64");
}
