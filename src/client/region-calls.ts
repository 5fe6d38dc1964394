// Routes calls on secrets between regions: to the nearest one, or to another if that is down or is
// not the secret's primary region. The primary can change at any time.
import { setTimeout as sleep } from "node:timers/promises";
import { inRegion, regionOf, storedSecretArn, type SecretArn } from "../base/arn.ts";
import { assert } from "../base/assert.ts";
import { LruCache } from "../base/lru-cache.ts";
import { operations } from "../contract/operations.ts";
import type { DescribeSecretResponse, StatusResponse } from "../generated/public-contract.ts";
import { finalError, HoldfastError, isOutage, type CallErrorCode } from "./call-errors.ts";
import type { ClientCalls, LogicalCall } from "./client-calls.ts";

type Region = Pick<ClientCalls, "call" | "name">;

/** The region is unavailable. */
const down: ReadonlySet<CallErrorCode> = new Set([
  "unreachable",
  "no_leader",
  "timed_out",
  "node_locked",
]);
/** The request had no effect, and another region may be able to serve it. */
const elsewhere: ReadonlySet<CallErrorCode> = new Set(["replica_read_only", ...down]);
/** A fallback region has no replica, or does not know the caller. */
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
  /** For each secret written, the region that accepted the write. */
  readonly #homes = new LruCache<string, Region>(rememberedHomes);
  /** Tried last, until a call or a probe succeeds there. */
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

  /** Rejects with the most informative `HoldfastError`. */
  call(call: LogicalCall): Promise<object> {
    const { service, nearOnly = service !== "SecretsManager" } = operations[call.method];
    if (this.#others.length === 0 || nearOnly) return this.#near.call(call);
    const arn = arnOf(call.request);
    const named = arn && this.#others.find(({ name }) => name === regionOf(arn));
    return this.#callInTurn(call, named ?? this.#near);
  }

  /** `meant`: the region of the secret that the caller named. */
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

  /** In the order in which they are tried. */
  #regionsFor(meant: Region, written: string | undefined): readonly Region[] {
    const home = written === undefined ? undefined : this.#homes.get(written);
    const rank = (region: Region): number => Number(this.#down.has(region));
    const preferred = new Set([home ?? meant, meant, this.#near, ...this.#others]);
    return [...preferred].sort((one, other) => rank(one) - rank(other));
  }
}

async function isServing(region: Region): Promise<boolean> {
  const probe = { method: "Status", request: {}, repeatability: "read" } as const;
  try {
    const { leader, locked } = (await region.call(probe)) as StatusResponse;
    return leader !== undefined && locked !== true;
  } catch (error) {
    // A region that rejects the caller is up, and the caller's next call should learn why.
    return error instanceof HoldfastError && !isOutage(error.code);
  }
}

/** Undefined for a write to a region that is not the secret's primary. */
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

/** Two regions may have unrelated secrets of the same name. */
async function isHomeFor(region: Region, request: object, { name }: Region): Promise<boolean> {
  const { replicationStatus } = (await region.call({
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

/** An unavailable primary region explains why the others reject a write. */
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
