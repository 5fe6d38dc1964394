// Which region is asked: the near one, and another where that does not decide about the secret, or
// does not answer. A secret may get another home at any time, and back.
import { setTimeout as sleep } from "node:timers/promises";
import { inRegion, regionOf, storedSecretArn, type SecretArn } from "../base/arn.ts";
import { assert } from "../base/assert.ts";
import { LruCache } from "../base/lru-cache.ts";
import type { DescribeSecretResponse, StatusResponse } from "../generated/public-contract.ts";
import { finalError, HoldfastError, isOutage, type CallErrorCode } from "./call-errors.ts";
import type { ClientCalls, LogicalCall } from "./client-calls.ts";

type Region = Pick<ClientCalls, "call" | "name">;

/** What is said of a region itself. Done in another one, it would be something else. */
const nearOnly: ReadonlySet<string> = new Set([
  "CreateSecret",
  "DeleteSecret",
  "StopReplicationToReplica",
]);

/** The region serves nothing at the moment. */
const down: ReadonlySet<CallErrorCode> = new Set([
  "unreachable",
  "no_leader",
  "timed_out",
  "node_locked",
]);
/** The region could not do it, and has done nothing: another one may. */
const elsewhere: ReadonlySet<CallErrorCode> = new Set(["replica_read_only", ...down]);
/** Of a region that is only tried: it has no copy, or does not know who asks. */
const notThere: ReadonlySet<CallErrorCode> = new Set([
  ...elsewhere,
  "access_denied",
  "secret_not_found",
  "unrecognized_client",
]);

const rememberedHomes = 1_000;
const probeIntervalMs = 1_000;

/** Keeps no process alive. */
function untilNextProbe(): Promise<void> {
  return sleep(probeIntervalMs, undefined, { ref: false });
}

export class RegionCalls {
  readonly #near: Region;
  readonly #others: readonly Region[];
  /** Of each secret that was changed, the region that did it. */
  readonly #homes = new LruCache<string, Region>(rememberedHomes);
  /** Asked last, until a call or a probe succeeds there. */
  readonly #down = new Set<Region>();
  readonly #probed = new Set<Region>();
  readonly #pause: () => Promise<void>;
  #isClosed = false;

  constructor(near: Region, others: readonly Region[], pause = untilNextProbe) {
    this.#near = near;
    this.#others = others;
    this.#pause = pause;
  }

  /** Stops probing. */
  close(): void {
    this.#isClosed = true;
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
        this.#down.delete(region);
        if (reply === undefined) continue;
        if (written !== undefined) this.#homes.set(written, region);
        return reply;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        this.#noteFailure(region, error);
        const passed = region === meant ? elsewhere : notThere;
        if (!mayAskOthers(call, error, passed)) throw finalError(failure, error);
        failure = tellingFailure(failure, error, region === meant ? "meant" : "tried");
      }
    }
    assert(failure !== undefined, "a region was asked");
    throw failure;
  }

  #noteFailure(region: Region, { code }: HoldfastError): void {
    if (!down.has(code)) return;
    this.#down.add(region);
    if (!this.#probed.has(region)) void this.#probe(region);
  }

  async #probe(region: Region): Promise<void> {
    this.#probed.add(region);
    for (;;) {
      await this.#pause();
      if (this.#isClosed || !this.#down.has(region)) break;
      if (await isServing(region)) this.#down.delete(region);
    }
    this.#probed.delete(region);
  }

  /** In the order in which they are asked. */
  #regionsFor(meant: Region, written: string | undefined): readonly Region[] {
    const home = written === undefined ? undefined : this.#homes.get(written);
    const rank = (region: Region): number => Number(this.#down.has(region));
    const preferred = new Set([home ?? meant, meant, this.#near, ...this.#others]);
    return [...preferred].sort((one, other) => rank(one) - rank(other));
  }
}

async function isServing(region: Region): Promise<boolean> {
  const probe = {
    service: "Cluster",
    method: "Status",
    request: {},
    repeatability: "read",
  } as const;
  try {
    const { leader, locked } = (await region.call(probe)) as StatusResponse;
    return leader !== undefined && locked !== true;
  } catch (error) {
    // A region that rejects the caller is up, and the caller's next call should learn why.
    return error instanceof HoldfastError && !isOutage(error.code);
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
function tellingFailure(
  earlier: HoldfastError | undefined,
  last: HoldfastError,
  from: "meant" | "tried",
): HoldfastError {
  if (earlier === undefined || isOutage(last.code)) return finalError(earlier, last);
  return from === "meant" && !isOutage(earlier.code) ? last : earlier;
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
