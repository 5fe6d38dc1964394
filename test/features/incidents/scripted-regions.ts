// Two regions whose responses a test chooses, for the workflows that merge them into a checklist.
import assert from "node:assert/strict";
import { withAllLists } from "../../../src/base/message-shape.ts";
import { outcomeOf } from "../../../src/contract/verdict.ts";
import { Inquiry, type Report } from "../../../src/features/incidents/shared/inquiry.ts";
import type { PublicOperationName } from "../../../src/contract/operations.ts";
import { messageShapes } from "../../../src/generated/public-contract.ts";

type Request = Readonly<Record<string, unknown>>;
/** By operation: a response, an error to throw, or a function of the request that returns one. */
type Responses = Partial<Record<PublicOperationName, object>>;

export const unreachable = Object.assign(new Error("No response."), { code: "region_unreachable" });

export class ScriptedRegions {
  /** The nearest region. */
  readonly us: Responses = {};
  readonly eu: Responses = {};
  readonly #calls: { operation: string; request: Request }[] = [];

  inquiry(options: { readonly localOnly?: boolean } = {}): Inquiry {
    return new Inquiry({
      ...options,
      onProgress: () => undefined,
      call: async (operation, request: Request) => {
        if (operation !== "CallRegion") return this.#respond(this.us, operation, request);
        const relayed = JSON.parse(String(request["request"])) as Request;
        const name = request["operation"] as PublicOperationName;
        return { response: JSON.stringify(this.#respond(this.eu, name, relayed)) };
      },
    });
  }

  /** The values of one field in all requests of an operation so far. */
  sent(operation: PublicOperationName, field: string): unknown[] {
    const calls = this.#calls.filter((each) => each.operation === operation);
    return calls.flatMap(({ request }) => request[field] ?? []);
  }

  #respond(responses: Responses, operation: PublicOperationName, request: Request): object {
    this.#calls.push({ operation, request });
    const given = responses[operation] ?? {};
    const response =
      typeof given === "function" ? (given as (request: Request) => object)(request) : given;
    if (response instanceof Error) throw response;
    return withAllLists(messageShapes, `${operation}Response`, response);
  }
}

/** Runs `work` with timers that fire immediately, so that its retries do not wait. */
export async function withoutPauses<Result>(work: () => Promise<Result>): Promise<Result> {
  const original = globalThis.setTimeout;
  Object.assign(globalThis, { setTimeout: (callback: () => void) => setImmediate(callback) });
  try {
    return await work();
  } finally {
    globalThis.setTimeout = original;
  }
}

export function summarize({ checklist, verdict: { gaps, findings } }: Report) {
  assert.ok(checklist);
  return {
    states: Object.fromEntries(checklist.rows.map(({ Name, State }) => [Name, State])),
    gaps: gaps.join("\n"),
    findings,
    isSettled: outcomeOf({ gaps, findings }) === "clear",
    checklist,
  };
}
