// A JSON parser for policies. It limits nesting, rejects duplicate keys and reports the position of
// an error. Numbers and booleans keep their source text, because policies compare strings.
import { tokenAt } from "../../base/json-tokens.ts";
import { positionIn } from "../../base/text.ts";
import { jsonIfAny } from "../../base/json-object.ts";

export type PolicyJson = PolicyText | PolicyLiteral | PolicyList | PolicyObject;

export interface PolicyText {
  readonly kind: "text";
  readonly text: string;
}

/** A number, `true`, `false` or `null`, as it was written. */
export interface PolicyLiteral {
  readonly kind: "number" | "boolean" | "null";
  readonly text: string;
}

export interface PolicyList {
  readonly kind: "list";
  readonly items: readonly PolicyJson[];
}

export interface PolicyObject {
  readonly kind: "object";
  readonly members: ReadonlyMap<string, PolicyJson>;
}

export type JsonReading =
  | { readonly ok: true; readonly json: PolicyJson }
  /** `at` is a line and a column, both from 1. */
  | { readonly ok: false; readonly at: string; readonly reason: string };

/** A policy needs 7 levels: document, statements, statement, Condition, operator, key, values. */
const deepest = 10;

/** Never throws for invalid input: a syntax error is returned with its position. */
export function readPolicyJson(text: string): JsonReading {
  const reader = new JsonReader(text);
  try {
    return { ok: true, json: reader.document() };
  } catch (error) {
    if (!(error instanceof JsonTrouble)) throw error;
    return { ok: false, at: positionIn(text, error.at), reason: error.reason };
  }
}

/** Unwinds the parser from any depth. Always caught in this file. */
class JsonTrouble extends Error {
  readonly at: number;
  readonly reason: string;

  constructor(at: number, reason: string) {
    super(reason);
    this.at = at;
    this.reason = reason;
  }
}

const numberForm = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;

const halfSurrogate = /\p{Surrogate}/u;
const words: readonly PolicyLiteral[] = [
  { kind: "boolean", text: "true" },
  { kind: "boolean", text: "false" },
  { kind: "null", text: "null" },
];

class JsonReader {
  readonly #text: string;
  #at = 0;
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
  }

  document(): PolicyJson {
    const json = this.#value();
    if (this.#next() !== "") throw this.#trouble("there is content after the end of the document");
    return json;
  }

  #value(): PolicyJson {
    const first = this.#next();
    if (first === "{") return this.#nested(() => this.#object());
    if (first === "[") return this.#nested(() => this.#list());
    if (first === '"') return { kind: "text", text: this.#string() };
    return this.#literal();
  }

  #nested(read: () => PolicyJson): PolicyJson {
    if (this.#depth === deepest) throw this.#trouble(`it is nested deeper than ${deepest} levels`);
    this.#depth += 1;
    this.#at += 1;
    const json = read();
    this.#depth -= 1;
    return json;
  }

  #object(): PolicyObject {
    const members = new Map<string, PolicyJson>();
    while (!this.#closes("}", members.size)) {
      if (this.#next() !== '"') throw this.#trouble("a key in double quotes is expected");
      const keyAt = this.#at;
      const key = this.#string();
      if (members.has(key)) {
        throw new JsonTrouble(keyAt, `the key ${displayText(key)} appears twice`);
      }
      if (this.#next() !== ":") throw this.#trouble("a colon is expected");
      this.#at += 1;
      members.set(key, this.#value());
    }
    return { kind: "object", members };
  }

  #list(): PolicyList {
    const items: PolicyJson[] = [];
    while (!this.#closes("]", items.length)) items.push(this.#value());
    return { kind: "list", items };
  }

  /** Consumes the closing bracket and returns true, or consumes the comma before the next item. */
  #closes(bracket: "}" | "]", itemsBefore: number): boolean {
    const next = this.#next();
    if (next === bracket) {
      this.#at += 1;
      return true;
    }
    if (itemsBefore === 0) return false;
    if (next !== ",") throw this.#trouble(`a comma or ${bracket} is expected`);
    this.#at += 1;
    return false;
  }

  #string(): string {
    const start = this.#at;
    const { end } = tokenAt(this.#text, start);
    if (end > this.#text.length) throw this.#trouble("the string is not terminated");
    this.#at = end;
    const text = jsonIfAny(this.#text.slice(start, end)) as string | undefined;
    if (text === undefined) throw new JsonTrouble(start, "the string is not valid JSON");
    if (halfSurrogate.test(text)) {
      throw new JsonTrouble(start, "the string has an unpaired surrogate");
    }
    return text;
  }

  #literal(): PolicyLiteral {
    const word = words.find(({ text }) => this.#text.startsWith(text, this.#at));
    if (word !== undefined) {
      this.#at += word.text.length;
      return word;
    }
    numberForm.lastIndex = this.#at;
    const [text] = numberForm.exec(this.#text) ?? [];
    if (text === undefined) throw this.#trouble("a value is expected");
    this.#at += text.length;
    return { kind: "number", text };
  }

  /** Skips white space and returns the next character without consuming it; empty at the end. */
  #next(): string {
    const { mark, start } = tokenAt(this.#text, this.#at);
    this.#at = start;
    return mark;
  }

  #trouble(reason: string): JsonTrouble {
    return new JsonTrouble(this.#at, reason);
  }
}

/** Quotes a string for an error message, truncated to `limit` characters. */
export function displayText(text: string, limit = 60): string {
  const characters = Array.from(text);
  return JSON.stringify(
    characters.length > limit ? `${characters.slice(0, limit).join("")}...` : text,
  );
}
