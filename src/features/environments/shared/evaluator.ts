// Replaces the references in a value with the values to which they lead. The server, the command
// line and the console all use this evaluator, so a value resolves in the same way everywhere.
//
// The evaluator reads no secrets itself. `render` returns a generator that yields a `Need` for each
// reference, and the caller resumes it with the stored secret. The caller thus decides how to read
// a secret, and whether the read is allowed. For example, `shop/dev/URL` resolves in these steps:
//
//   the evaluator yields   the caller supplies
//   shop/dev/URL           postgres://{{holdfast:./db#host}}/shop
//   shop/dev/db#host       {"host": "localhost"}
//
// The generator then returns `postgres://localhost/shop`.
//
// Evaluation always ends: a cycle, deep nesting or an excessive expansion throws `ResolveError`. An
// evaluator caches the values that it has resolved, so create a new one when a secret changes.
import { jsonFields, plainValue } from "../../../base/json-object.ts";
import { binaryInJson } from "../../../base/base64.ts";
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

/**
 * These limits bound the total work of one evaluator. Every substitution counts toward them, even
 * if its value is cached. docs/reference/limits.md lists them.
 */
const limits = { references: 200_000, bytes: 16 * 1024 * 1024 };
export const maxSecretsRead = 1_000;

/** Matches each string literal of a JSON text, with its quotes. */
export const jsonString = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

/** A chain lists the references that the evaluator followed to reach a value, outermost first. */
type Chain = readonly string[];

/**
 * Describes a secret that the caller supplies. If the caller omits `value`, the evaluator inserts
 * an empty string and continues. A caller can thus check the other references without this secret.
 */
export interface Stored extends Pick<FolderSecret, "name" | "value"> {
  readonly mark?: string | undefined;
  /**
   * If this is true, the server has already resolved the value, and the evaluator does not look for
   * references in it.
   */
  readonly isResolved?: boolean;
  /**
   * If this is true, the evaluator follows the value's references, but inserts a stand-in for its
   * text. A check can then tell whether a reference resolves, and its result says nothing of the
   * text, except for its length in whole KiB.
   */
  readonly isConcealed?: boolean;
  /**
   * The references in the value obey this scope, in place of the evaluator's `binding`. A client
   * gives each value one, because its values may come from several environments.
   */
  readonly scope?: Scope;
}

interface StoredValue extends Stored {
  readonly value: Content;
}

/** Selects a part of a secret. A variable's value may be wrapped in JSON: see `wrappedValue`. */
interface Part {
  readonly key: string | undefined;
  readonly isVariable: boolean;
}

function hasValue(stored: Stored): stored is StoredValue {
  return stored.value !== undefined;
}

/** Asks the caller to supply the secret that `reference` names. */
export interface Need {
  readonly reference: Reference;
  /** The last entry of the chain is the name of `reference`. */
  readonly chain: Chain;
  /**
   * Names the secret whose value contains the reference. The field is undefined if the reference is
   * in a template that the caller passed to `render` or `override`.
   */
  readonly from: string | undefined;
  /** This is the scope that the caller supplied with the secret `from`. */
  readonly scope?: Scope | undefined;
}

/**
 * Represents an evaluation in progress, which can throw `ResolveError` at any step. The caller
 * should supply the same object each time for the same version, so that its JSON is parsed only
 * once.
 */
export type Steps<Result> = Generator<Need, Result, Stored>;

/** Redirects a relative reference, found in the secret `from`, to its target in an environment. */
export type Binding = (reference: Reference, from: string | undefined) => Reference;

/** Says what the references in an environment's stored values mean, and how far they may reach. */
export interface Scope {
  readonly binding?: Binding | undefined;
  /** Returns why the secret `from` may not refer to that name or ARN, or undefined if it may. */
  readonly findObjection: (secretId: string, from: string) => string | undefined;
}

interface Observer {
  /**
   * Receives each reference of a template in advance, so that the caller can read them
   * concurrently. It receives none to which a scope objects.
   */
  readonly onAhead?: (need: Need) => void;
  /** Receives the resolved value of each secret or key that holds text. */
  readonly onResolved?: (stored: Stored, key: string | undefined, value: Content) => void;
  /** Receives each value that a filter has changed, so that the caller can mask that form too. */
  readonly onFiltered?: (value: string) => void;
}

export class UnresolvedError extends ResolveError {
  /**
   * The forecast words the error for a change that is only planned, as in "it refers to
   * shop/dev/HOST, which would not exist".
   */
  readonly forecast: string;

  constructor(chain: Chain, reason: string, forecast?: string) {
    super(`Cannot resolve ${chain.join(" -> ")}: ${reason}`);
    this.forecast = forecast ?? `at ${lastReference(chain)}, ${reason}`;
  }
}

export function missingError(chain: Chain, reason: string): UnresolvedError {
  const forecast = `it refers to ${lastReference(chain)}, which would not exist`;
  return new UnresolvedError(chain, reason, forecast);
}

/** Names the innermost reference for a message. An empty chain has nothing to name. */
function lastReference(chain: Chain): string {
  return chain.at(-1) ?? "";
}

export class Evaluator {
  /** If the environment has a definition, the caller must set this before it renders any value. */
  binding: Binding | undefined;
  /** This set collects each override that the evaluator has inserted into a value. */
  readonly usedOverrides = new Set<Template>();
  readonly #naming: Naming;
  readonly #observer: Observer;
  readonly #parsedFields = new Map<Stored, ReadonlyMap<string, string> | undefined>();
  readonly #resolvedValues = new Map<Scope | undefined, Map<string, Content>>();
  readonly #overrides = new Map<string, Template>();
  readonly #spent = { references: 0, bytes: 0 };

  /**
   * `naming` decides how to read a JSON secret whose only key is the last part of its name. Suppose
   * that `shop/dev/PORT` holds `{"PORT": "80"}`. The caller's reference by that full name gives
   * `80` with the naming `environment`, and the whole JSON object with the naming `keys`. The
   * relative reference `./PORT`, and any reference in a stored value, gives `80` with either.
   */
  constructor(naming: Naming, observer: Observer = {}) {
    this.#naming = naming;
    this.#observer = observer;
  }

  render(template: Template): Steps<Content> {
    return this.#render(template, [], undefined);
  }

  /**
   * Makes the evaluator insert `value` wherever another value refers to `target`. This has no
   * effect unless `target` consists of exactly one reference without a filter.
   */
  override(target: Template, value: Template): void {
    const [reference] = target;
    if (target.length !== 1 || typeof reference !== "object") return;
    if (reference.filter === undefined) this.#overrides.set(nameOf(reference), value);
  }

  /**
   * Applies the binding to the template's relative references, and returns the result. It also
   * reports to `onAhead` each reference that has no override.
   */
  announce(template: Template, referrer?: Stored): Template {
    const { name: from, scope } = referrer ?? {};
    const { binding } = scope ?? this;
    return template.map((part) => {
      if (typeof part === "string") return part;
      const reference = part.isRelative && binding ? binding(part, from) : part;
      const name = nameOf(reference);
      if (!this.#overrides.has(name) && findObjection(reference, referrer) === undefined) {
        this.#observer.onAhead?.({ reference, chain: [name], from, scope });
      }
      return reference;
    });
  }

  *#render(template: Template, chain: Chain, referrer: Stored | undefined): Steps<Content> {
    // Overrides apply only inside other values. If the caller's whole template is one reference,
    // the caller is asking for the stored secret itself.
    const overrides = template.length === 1 && chain.length === 0 ? "ignore" : "apply";
    const parts: Content[] = [];
    for (const part of this.announce(template, referrer)) {
      let value: Content;
      if (typeof part === "string") {
        value = part.toWellFormed();
      } else {
        const unfiltered = yield* this.#follow(part, chain, referrer, overrides);
        value = this.#applyFilter(part, unfiltered, chain);
      }
      this.#spend("bytes", value.length);
      parts.push(value);
    }
    return concatenate(parts);
  }

  #spend(what: keyof typeof limits, amount: number): void {
    this.#spent[what] += amount;
    if (this.#spent[what] <= limits[what]) return;
    throw new ResolveError(`The references expand to more than ${limits[what]} ${what}`);
  }

  /**
   * Returns the value of one reference, before its filter. `outer` is the chain that led to the
   * reference.
   */
  *#follow(
    reference: Reference,
    outer: Chain,
    referrer: Stored | undefined,
    overrides: "apply" | "ignore",
  ): Steps<Content> {
    this.#spend("references", 1);
    const name = nameOf(reference);
    const chain = [...outer, name];
    const objection = findObjection(reference, referrer);
    if (objection !== undefined) throw new UnresolvedError(chain, objection);
    const override = this.#overrides.get(name);
    const step = `the override of ${name}`;
    // An override may refer to the secret that it replaces. That reference gets the stored value.
    if (override !== undefined && overrides === "apply" && !outer.includes(step)) {
      this.usedOverrides.add(override);
      return yield* this.#render(override, [...outer, step], undefined);
    }
    if (outer.includes(name)) {
      const forecast = `its references form a cycle through ${name}`;
      throw new UnresolvedError(chain, "the references form a cycle", forecast);
    }
    if (outer.length > maxDepth) {
      throw new UnresolvedError(chain, `references are nested more than ${maxDepth} deep`);
    }
    // Yield even if the value is cached, because the caller may allow a reference from one secret
    // and reject the same reference from another.
    const stored = yield { reference, chain, from: referrer?.name, scope: referrer?.scope };
    if (!hasValue(stored)) return "";
    // The cache key includes the depth. Otherwise a value that was first reached through a short
    // chain would escape the limit on nesting when a longer chain reaches it.
    const isVariable = reference.isRelative ?? (referrer !== undefined || this.#naming !== "keys");
    const cacheKey = `${outer.length} ${isVariable} ${reference.versionId} ${name}`;
    const cache = this.#resolvedValues.get(stored.scope) ?? new Map<string, Content>();
    this.#resolvedValues.set(stored.scope, cache);
    const part = { key: reference.key, isVariable };
    const value = cache.get(cacheKey) ?? (yield* this.#resolve(part, stored, chain));
    cache.set(cacheKey, value);
    return value;
  }

  #applyFilter(reference: Reference, value: Content, outer: Chain): Content {
    const { filter } = reference;
    if (filter === undefined) return value;
    const chain = [...outer, nameOf(reference)];
    const filtered =
      filter === "base64" ? bytesOf(value).toBase64() : textFilters[filter](textIn(value, chain));
    if (filtered !== value) this.#observer.onFiltered?.(filtered);
    return filtered;
  }

  /** Selects the part of a secret that the reference names, and resolves the references in it. */
  *#resolve({ key, isVariable }: Part, stored: StoredValue, chain: Chain): Steps<Content> {
    const selected = key === undefined ? stored.value : this.#readField(stored, key, chain);
    if (typeof selected !== "string") return selected;
    const meansVariable = key === undefined && isVariable;
    const unwrapped = meansVariable ? wrappedValue(stored.name, selected) : undefined;
    const text = (unwrapped ?? selected).toWellFormed();
    const needsExpansion = stored.isResolved !== true && mayRefer(text);
    const value = needsExpansion ? yield* this.#expand(text, stored, chain) : text;
    this.#observer.onResolved?.(stored, key, value);
    return stored.isConcealed && typeof value === "string" ? standInFor(value) : value;
  }

  /**
   * Replaces the references in `text`, which comes from the secret `referrer`.
   *
   * In a JSON object, each string is expanded separately and escaped again, so a password that
   * contains a quote cannot corrupt the object. The rest of the object stays exactly as written.
   */
  *#expand(text: string, referrer: Stored, chain: Chain): Steps<Content> {
    const location = `the value of ${lastReference(chain)}`;
    const render = (part: string): Steps<Content> => {
      const template = inFolder(parseTemplate(part, location), folderOf(referrer.name));
      return this.#render(template, chain, referrer);
    };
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

  #readField(stored: Stored, key: string, chain: Chain): Content {
    if (!this.#parsedFields.has(stored)) {
      const { value } = stored;
      this.#parsedFields.set(stored, typeof value === "string" ? jsonFields(value) : undefined);
    }
    const fields = this.#parsedFields.get(stored);
    if (fields === undefined) throw missingError(chain, "the value is not a JSON object");
    const field = fields.get(key);
    if (field === undefined) throw missingError(chain, "the value has no such key");
    const bytes = binaryInJson(field);
    return bytes === undefined ? plainValue(field) : contentOf(bytes);
  }
}

function findObjection({ secretId }: Reference, referrer: Stored | undefined): string | undefined {
  return referrer?.scope?.findObjection(secretId, referrer.name);
}

/** A NUL character stays, because no variable may contain one. */
function standInFor(text: string): string {
  return "x".repeat(text.length - (text.length % 1024)) + (text.includes("\0") ? "\0" : "");
}

/** Runs an evaluation to its end, and calls `supply` for each secret that it needs. */
export function evaluate<Result>(steps: Steps<Result>, supply: (need: Need) => Stored): Result {
  let next = steps.next();
  while (next.done !== true) next = steps.next(supply(next.value));
  return next.value;
}

/** Works like `evaluate`, but awaits each secret that `supply` returns. */
export async function evaluateAsync<Result>(
  steps: Steps<Result>,
  supply: (need: Need) => Stored | Promise<Stored>,
): Promise<Result> {
  let next = steps.next();
  while (next.done !== true) next = steps.next(await supply(next.value));
  return next.value;
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes the bytes if they are valid UTF-8, and otherwise returns a copy of them. */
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

function concatenate(parts: readonly Content[]): Content {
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

/** Returns the value if it is text, and throws `UnresolvedError` if it is binary. */
export function textIn(value: Content, chain: Chain): string {
  if (typeof value === "string") return value;
  throw new UnresolvedError(chain, "a binary value is used as text; add the filter base64");
}
