// Parses untrusted JSON. Depth, token count and keys are checked before any value is built.
import { hasBatch } from "./batch-limits.ts";
import { textOf } from "../base/bytes.ts";
import { refuseCall, type RefusedError } from "./errors/errors.ts";
import { tokenAt } from "../base/json-tokens.ts";

export interface JsonLimits {
  /** The maximum nesting of objects and arrays. */
  readonly depth: number;
  /** The maximum number of values and punctuation marks. */
  readonly tokens: number;
}

/** For requests on every transport. */
export const requestJsonLimits: JsonLimits = { depth: 32, tokens: 10_000 };

/** A batch has hundreds of secrets with their tags; contract/batch.ts limits its size. */
export function jsonLimitsOf(operation: string): JsonLimits {
  return hasBatch(operation) ? responseJsonLimits : requestJsonLimits;
}

/** For responses between nodes: fits a page of 100 secrets with all their tags and labels. */
export const responseJsonLimits: JsonLimits = { depth: 32, tokens: 1_000_000 };

export const tooManyValues = "The body has too many values.";
export const nestedTooDeeply = "The body is nested too deeply.";

/** The keys seen so far in an object; a list has none. */
type Frame = Set<string> | undefined;

/**
 * Parses a JSON document.
 *
 * Throws `malformed_request` for invalid UTF-8 or JSON, a document that exceeds `limits`, a
 * duplicate key, or the key `__proto__`. Lone surrogates are left for codec.ts to reject.
 */
export function parseGuardedJson(bytes: Uint8Array, limits: JsonLimits): unknown {
  const text = textOf(bytes);
  if (text === undefined) throw malformed("The body is not UTF-8.");
  scan(text, limits);
  return parseJson(text);
}

export function malformed(reason: string): RefusedError {
  return refuseCall("malformed_request", { reason });
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's error quotes the input, which may be a secret, so it is discarded.
    throw malformed("The body is not valid JSON.");
  }
}

/** Checks tokens only, and leaves syntax errors for the parser to report. */
function scan(text: string, limits: JsonLimits): void {
  const frames: Frame[] = [];
  let lastString = "";
  let tokens = 0;
  for (let token = tokenAt(text, 0); token.mark !== ""; token = tokenAt(text, token.end)) {
    const { mark, start, end } = token;
    tokens += 1;
    if (tokens > limits.tokens) throw malformed(tooManyValues);
    if (mark === '"') lastString = text.slice(start, end);
    if (mark === ":") noteKey(frames.at(-1), lastString);
    if (mark === "{") frames.push(new Set());
    if (mark === "[") frames.push(undefined);
    if (mark === "}" || mark === "]") frames.pop();
    if (frames.length > limits.depth) throw malformed(nestedTooDeeply);
  }
}

function noteKey(keys: Frame, literal: string): void {
  const key = /^"\w*"$/.test(literal) ? literal.slice(1, -1) : parseJson(literal);
  if (keys === undefined || typeof key !== "string") return;
  if (key === "__proto__") throw malformed("The body uses a key that is not allowed.");
  if (keys.has(key)) throw malformed("The body has an object with the same key twice.");
  keys.add(key);
}

/**
 * Throws `malformed_request` for a request that would have too many tokens as JSON. A request that
 * a follower accepts over gRPC must not be too large for the leader that it is forwarded to.
 */
export function checkTokens(draft: object, limits: JsonLimits = requestJsonLimits): void {
  if (tokensOf(draft) > limits.tokens) throw malformed(tooManyValues);
}

/** Counts tokens as `scan` does: values, brackets, colons and commas. */
function tokensOf(value: unknown): number {
  if (Array.isArray(value)) return inBrackets(value, 0);
  if (value instanceof Uint8Array || typeof value !== "object" || value === null) return 1;
  return inBrackets(value instanceof Map ? value.values() : Object.values(value), 2);
}

/** `eachMore`: extra tokens per item (a property's name and colon). Skips undefined items. */
function inBrackets(items: Iterable<unknown>, eachMore: number): number {
  let tokens = 2;
  let count = 0;
  for (const item of items) {
    if (item === undefined) continue;
    tokens += eachMore + tokensOf(item);
    count += 1;
  }
  return tokens + Math.max(0, count - 1);
}

export const tooManyFields = "There are too many header fields.";
