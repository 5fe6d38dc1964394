// How much there is in a request, counted the same way whichever wire it came over: a request that
// one node takes from its caller must not be too much for the leader it is forwarded to.
import { malformed, requestJsonLimits, tooManyValues } from "./guarded-json.ts";

/** Refuses with malformed_request what as AWS JSON would have too many tokens to be read. */
export function checkTokens(draft: object): void {
  if (tokensOf(draft) > requestJsonLimits.tokens) throw malformed(tooManyValues);
}

/** As guarded-json.ts counts them: values, brackets, colons and commas. */
function tokensOf(value: unknown): number {
  if (Array.isArray(value)) return inBrackets(value, 0);
  if (value instanceof Uint8Array || typeof value !== "object" || value === null) return 1;
  return inBrackets(value instanceof Map ? value.values() : Object.values(value), 2);
}

/** `eachMore`: the name of a member and its colon. What is undefined is not there. */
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
