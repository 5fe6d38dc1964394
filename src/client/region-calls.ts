// Which region is asked: the near one, and another where that does not decide about the secret, or
// does not answer. A secret may get another home at any time, and back.
import { inRegion, regionOf, storedSecretArn, type SecretArn } from "../base/arn.ts";
import { assert } from "../base/assert.ts";
import { LruCache } from "../base/lru-cache.ts";
import type { DescribeSecretResponse } from "../generated/public-contract.ts";
import { finalError, HoldfastError, isOutage, type CallErrorCode } from "./call-errors.ts";
import type { ClientCalls, LogicalCall } from "./client-calls.ts";

type Region = Pick<ClientCalls, "call" | "name">;

/** What is said of a region itself. Done in another one, it would be something else. */
const nearOnly: ReadonlySet<string> = new Set([
  "CreateSecret",
  "DeleteSecret",
  "StopReplicationToReplica",
]);

/** The region could not do it, and has done nothing: another one may. */
const elsewhere: ReadonlySet<CallErrorCode> = new Set([
  "replica_read_only",
  "unreachable",
  "no_leader",
  "timed_out",
  "node_locked",
]);
/** Of a region that is only tried: it has no copy, or does not know who asks. */
const notThere: ReadonlySet<CallErrorCode> = new Set([
  ...elsewhere,
  "access_denied",
  "secret_not_found",
  "unrecognized_client",
]);

const rememberedHomes = 1_000;

export class RegionCalls {
  readonly #near: Region;
  readonly #others: readonly Region[];
  /** Of each secret that was changed, the region that did it. */
  readonly #homes = new LruCache<string, Region>(rememberedHomes);

  constructor(near: Region, others: readonly Region[]) {
    this.#near = near;
    this.#others = others;
  }

  /** Resolves to the answer; rejects with the `HoldfastError` that tells most. */
  call(call: LogicalCall): Promise<object> {
    if (this.#others.length === 0 || nearOnly.has(call.method)) return this.#near.call(call);
    const arn = arnOf(call.request);
    const named = arn && this.#others.find(({ name }) => name === regionOf(arn));
    return this.#callInTurn(call, named ?? this.#near);
  }

  /** `meant`: the region whose secret the caller speaks of. */
  async #callInTurn(call: LogicalCall, meant: Region): Promise<object> {
    const written = call.repeatability === "read" ? undefined : secretIdOf(call.request);
    let failure: HoldfastError | undefined;
    for (const region of this.#regionsFor(meant, written)) {
      try {
        const reply = await callIn(region, call, meant);
        if (reply === undefined) continue;
        if (written !== undefined) this.#homes.set(written, region);
        return reply;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        const passed = region === meant ? elsewhere : notThere;
        if (!mayAskOthers(call, error, passed)) throw finalError(failure, error);
        failure = tellingFailure(failure, error);
      }
    }
    assert(failure !== undefined, "a region was asked");
    throw failure;
  }

  /** In the order in which they are asked. */
  #regionsFor(meant: Region, written: string | undefined): ReadonlySet<Region> {
    const home = written === undefined ? undefined : this.#homes.get(written);
    return new Set([home ?? meant, meant, this.#near, ...this.#others]);
  }
}

/** Nothing for a change, where the region is not the home of the secret that is meant. */
async function callIn(
  region: Region,
  call: LogicalCall,
  meant: Region,
): Promise<object | undefined> {
  if (region === meant) return region.call(call);
  const arn = arnOf(call.request);
  const request =
    arn !== undefined && regionOf(arn) === meant.name && region.name !== undefined
      ? { ...call.request, secretId: inRegion(arn, region.name) }
      : call.request;
  const mayAsk = call.repeatability === "read" || (await isHomeFor(region, request, meant));
  return mayAsk ? region.call({ ...call, request }) : undefined;
}

/** Regions may have secrets of one name that have nothing to do with each other. */
async function isHomeFor(region: Region, request: object, { name }: Region): Promise<boolean> {
  const { replicationStatus } = (await region.call({
    service: "SecretsManager",
    method: "DescribeSecret",
    request: { secretId: secretIdOf(request) },
    repeatability: "read",
  })) as DescribeSecretResponse;
  return replicationStatus.some((copy) => name === undefined || copy.region === name);
}

function mayAskOthers(
  { repeatability }: LogicalCall,
  { code }: HoldfastError,
  passed: ReadonlySet<CallErrorCode>,
): boolean {
  // Only a home takes a write, and the next home knows the token if the version has reached it.
  return code === "outcome_unknown" ? repeatability === "token" : passed.has(code);
}

/** A home that does not answer is why all the others refuse. */
function tellingFailure(earlier: HoldfastError | undefined, last: HoldfastError): HoldfastError {
  return earlier === undefined || isOutage(last.code) ? finalError(earlier, last) : earlier;
}

function arnOf(request: object): SecretArn | undefined {
  const secretId = secretIdOf(request);
  return secretId?.startsWith("arn:") === true ? storedSecretArn(secretId) : undefined;
}

function secretIdOf(request: object): string | undefined {
  return "secretId" in request && typeof request.secretId === "string"
    ? request.secretId
    : undefined;
}
