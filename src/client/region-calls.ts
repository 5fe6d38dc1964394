// Which region is asked: the near one, and another where that does not decide about the secret, or
// does not answer. A secret may get another home at any time, and back.
import { assert } from "../base/assert.ts";
import { LruCache } from "../base/lru-cache.ts";
import { finalError, HoldfastError, isOutage, type CallErrorCode } from "./call-errors.ts";
import type { ClientCalls, LogicalCall } from "./client-calls.ts";

type Region = Pick<ClientCalls, "call">;

/** What is said of a region itself. Done in another one, it would be something else. */
const nearOnly: ReadonlySet<string> = new Set(["CreateSecret", "StopReplicationToReplica"]);

/** The region could not do it, and has done nothing: another one may. */
const elsewhere: ReadonlySet<CallErrorCode> = new Set(["replica_read_only", "unreachable"]);
/** Of a region that is only tried: it has no copy, or does not know who asks. */
const notThere: ReadonlySet<CallErrorCode> = new Set([
  ...elsewhere,
  "access_denied",
  "secret_not_found",
  "unrecognized_client",
]);

const rememberedHomes = 1_000;

export class RegionCalls implements Region {
  readonly #near: Region;
  readonly #others: readonly Region[];
  /** Of each secret that was changed, the region that did it. */
  readonly #homes = new LruCache<string, Region>(rememberedHomes);

  constructor(near: Region, others: readonly Region[]) {
    this.#near = near;
    this.#others = others;
  }

  /** Resolves to the answer; rejects with the `HoldfastError` that tells most. */
  async call(call: LogicalCall): Promise<object> {
    const written = call.repeatability === "read" ? undefined : secretIdOf(call.request);
    let failure: HoldfastError | undefined;
    for (const region of this.#regionsFor(call.method, written)) {
      try {
        const reply = await region.call(call);
        if (written !== undefined) this.#homes.set(written, region);
        return reply;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        if (!this.#mayAskOthers(region, call, error.code)) throw finalError(failure, error);
        // A home that does not answer is why all the others refuse.
        if (failure === undefined || isOutage(error.code)) failure = finalError(failure, error);
      }
    }
    assert(failure !== undefined, "a region was asked");
    throw failure;
  }

  /** In the order in which they are asked. */
  #regionsFor(method: string, written: string | undefined): ReadonlySet<Region> {
    if (nearOnly.has(method)) return new Set([this.#near]);
    const home = written === undefined ? undefined : this.#homes.get(written);
    return new Set([home ?? this.#near, this.#near, ...this.#others]);
  }

  #mayAskOthers(region: Region, { repeatability }: LogicalCall, code: CallErrorCode): boolean {
    // Only a home takes a write, and the next home knows the token if the version has reached it.
    if (code === "outcome_unknown") return repeatability === "token";
    return (region === this.#near ? elsewhere : notThere).has(code);
  }
}

function secretIdOf(request: object): string | undefined {
  return "secretId" in request && typeof request.secretId === "string"
    ? request.secretId
    : undefined;
}
