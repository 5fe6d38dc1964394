// Calls to one region: each is sent to one node, retried on another where that is safe, and
// abandoned at its deadline.
import { setTimeout as sleep } from "node:timers/promises";
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { assert } from "../base/assert.ts";
import { follow } from "../base/followed-file.ts";
import { backoffMs } from "../base/backoff.ts";
import { later, systemClock, type Clock } from "../base/clock.ts";
import { systemEntropy, type Entropy } from "../base/entropy.ts";
import { toWire } from "../base/message-shape.ts";
import { responding } from "../base/nearby-addresses.ts";
import { publicService } from "../contract/public-services.ts";
import { operations, type CallName, type StreamName } from "../contract/operations.ts";
import {
  messageShapes,
  type StatusResponse,
  type WatchRequest,
  type WatchResponse,
  type WhoAmIResponse,
} from "../generated/public-contract.ts";
import { connectMs, decode, decodedMessages, errorOf, isFinal, mayQueue } from "./call-attempts.ts";
import type { Attempt, BegunStream, Failed, FailureCounts, Success } from "./call-attempts.ts";
import {
  failureOf,
  finalError,
  requireSendable,
  unreachable,
  type HoldfastError,
  type Repeatability,
} from "./call-errors.ts";
import { LeaderSearch, Routes, type ReadRouting } from "./routes.ts";
import { NodeConnection, type EncodedCall, type UnaryResult } from "./node-connection.ts";
import { NodeSurvey } from "./node-survey.ts";
import { readRegionCas, storeRegionCas } from "./region-cas.ts";
import {
  chooseCheckTime,
  isRegionSupported,
  mayBeDueToOldServer,
  serverTooOld,
} from "./server-release.ts";
import { watchSecrets, type WatchedNode, type WatchOptions } from "./watch.ts";
import { environmentMetadata } from "../contract/environment-metadata.ts";

/** The clock, randomness and timer of a client. Tests supply their own. */
export interface World {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly wait: (ms: number) => Promise<void>;
}

export const realWorld: World = {
  clock: systemClock,
  entropy: systemEntropy,
  wait: async (ms) => {
    await sleep(ms);
  },
};

export interface CallSettings {
  readonly region?: string | undefined;
  readonly endpoints: readonly string[];
  readonly token: string;
  readonly ca: string | undefined;
  readonly caFile?: string | undefined;
  readonly regionCasFile?: string | undefined;
  readonly readToken?: (() => string | undefined) | undefined;
  readonly deadlineMs: number;
  readonly environment?: string | undefined;
  readonly reads: ReadRouting;
  readonly onAnswer: ((response: AnswerNote) => void) | undefined;
  readonly onContact?: (() => void) | undefined;
}

/** Metadata of a response. */
export interface AnswerNote {
  readonly method: string;
  /** `host:port` of the node that responded. */
  readonly endpoint: string;
  /**
   * The Raft log index that the response reflects: where a write was applied, or the state that a
   * read saw. Undefined for an operation that reads no state.
   */
  readonly index: number | undefined;
  /** Present if the region is on hold after a recovery: what it serves may be out of date. */
  readonly onHold?: true;
  /** Present if the region has not reached its standby since an outage. */
  readonly unconfirmed?: true;
  /** When the token expires, in epoch milliseconds. The server reports it at most 7 days ahead. */
  readonly tokenExpiresAt?: number;
  /** Present if one of `otherRegions` responded. */
  readonly isOtherRegion?: true;
}

export interface HoldChoice {
  /** A region on hold rejects the request with `cluster_on_hold`, before it has any effect. */
  readonly unlessOnHold?: boolean;
}

export interface LogicalCall extends HoldChoice {
  readonly method: CallName;
  readonly request: object;
  readonly repeatability: Repeatability;
  /** How much of its deadline the call has already spent waiting for a move between regions. */
  readonly spentMs?: number;
}

const backoff = { firstMs: 50, mostMs: 1_000 };
const maxAttempts = 12;
/** A throttled caller waits longer, and retries less often. */
const throttleBackoff = { firstMs: 200, mostMs: 5_000 };
const maxThrottled = 5;
/** How often each node may be unreachable before the call fails. */
const maxRounds = 2;
/** A node that holds a queued call is checked at least this often. */
const maxCheckMs = 10_000;

export class ClientCalls {
  /** The region's name, if it is configured. */
  readonly name: string | undefined;
  readonly #settings: CallSettings;
  readonly #token: () => string;
  readonly #world: World;
  readonly #routes: Routes<NodeConnection>;
  readonly #survey: NodeSurvey<NodeConnection>;
  readonly #leaderSearch: LeaderSearch<NodeConnection>;
  readonly #connections: readonly NodeConnection[];
  readonly #checks = new Map<NodeConnection, Promise<boolean>>();
  readonly #releaseChecks = new Map<string, Promise<Failed | undefined>>();
  readonly #closing = new AbortController();
  /** Of the CAs that this client last stored, or found stored. */
  #caDigest: string | undefined;

  constructor(settings: CallSettings, world: World) {
    this.name = settings.region;
    this.#settings = settings;
    const { token, readToken } = settings;
    const latest = readToken === undefined ? () => token : follow(token, readToken);
    this.#token = () => latest().trim();
    this.#world = world;
    this.#connections = settings.endpoints.map(
      (endpoint) => new NodeConnection(endpoint, settings, world.clock),
    );
    const [first, ...others] = this.#connections;
    if (first === undefined) throw new TypeError("A client needs at least one endpoint");
    const { clock, entropy } = world;
    // A random start spreads clients with the same endpoint list over the nodes.
    const start = entropy.below(this.#connections.length);
    this.#routes = new Routes([first, ...others], {
      clock,
      reads: settings.reads,
      first: start,
      draw: (below) => entropy.below(below),
    });
    this.#survey = new NodeSurvey(this.#routes, clock, async (node) => {
      const status = await this.#statusOf(node).catch(() => undefined);
      return status === undefined ? undefined : status.leader !== undefined;
    });
    this.#leaderSearch = new LeaderSearch({
      nodes: this.#connections,
      clock,
      ask: (node) => this.#statusOf(node),
      onLearnt: (leader) => {
        this.#routes.leader = leader;
      },
    });
  }

  /** Rejects with a `HoldfastError`. */
  async call(call: LogicalCall): Promise<object> {
    requireSendable(this.#token());
    const end = this.#world.clock.monotonicMs() + this.#settings.deadlineMs - (call.spentMs ?? 0);
    if (call.repeatability !== "read") this.#leaderSearch.noteWrite(this.#routes.leader);
    const failures = { all: 0, unreachable: 0, throttled: 0 };
    let error: HoldfastError | undefined;
    for (;;) {
      const result = await this.#attempt(call, end);
      if (result.kind === "reply") return result.reply;
      failures.all += 1;
      if (result.kind === "unreachable") failures.unreachable += 1;
      else if (result.throttle !== undefined) failures.throttled += 1;

      const pauseMs = this.#pauseMs(result, failures);
      const isOver =
        isFinal(result, failures) || this.#isEnough(failures) || pauseMs >= this.#leftMs(end);
      if (isOver) throw finalError(error, await errorOf(result));
      if (result.kind === "failure") error = finalError(error, result.error);
      await this.#world.wait(pauseMs);
    }
  }

  /**
   * Retries on another node only until the first message arrives, and has no deadline. Throws a
   * `HoldfastError`.
   */
  async *stream(name: StreamName, request: object): AsyncGenerator<object> {
    requireSendable(this.#token());
    const call = this.#encode(name, request);
    const failures = { all: 0, unreachable: 0, throttled: 0 };
    for (;;) {
      const begun = await this.#beginStream(call);
      if (begun.kind === "reply") {
        yield* decodedMessages(name, begun.reply);
        return;
      }
      failures.all += 1;
      const isLast = failures.all >= maxRounds * this.#routes.size;
      if (isLast || isFinal(begun, failures)) {
        throw await errorOf(begun);
      }
      await this.#world.wait(this.#pauseMs(begun, failures));
    }
  }

  /** Reconnects to any node until its signal aborts or the client is closed. */
  async *watch(options: WatchOptions, choice: HoldChoice = {}): AsyncGenerator<WatchResponse> {
    requireSendable(this.#token());
    await this.#survey.refresh(this.#settings.deadlineMs / 3);
    const first = this.#connections.indexOf(this.#routes.choose("read"));
    const nodes = [...this.#connections.slice(first), ...this.#connections.slice(0, first)].map(
      (node): WatchedNode => ({
        endpoint: node.endpoint,
        isReady: (timeoutMs) => node.isReady(timeoutMs),
        explain: (timeoutMs) => node.explain(timeoutMs),
        watch: (request, signal) => this.#watchAt(node, request, choice, signal),
      }),
    );
    const ends = [this.#closing.signal, options.signal].filter((end) => end !== undefined);
    yield* watchSecrets(nodes, { ...options, signal: AbortSignal.any(ends) }, this.#world);
  }

  close(): void {
    this.#closing.abort();
    for (const connection of this.#connections) connection.close();
  }

  async *#watchAt(
    node: NodeConnection,
    request: WatchRequest,
    choice: HoldChoice,
    signal: AbortSignal,
  ): AsyncGenerator<WatchResponse> {
    const failed = await this.#connectChecked(node, choice);
    if (failed !== undefined) throw await errorOf(failed);
    if (signal.aborted) return;
    const stream = node.stream(this.#encode("Watch", request, choice), signal);
    const first = await this.#survey.unlessSilent(node, stream.next());
    if (first === undefined) throw unreachable(node.endpoint, "no response");
    if (first.done === true) return;
    yield decode("Watch", first.value);
    for await (const message of stream) yield decode("Watch", message);
  }

  async #attempt(call: LogicalCall, end: number): Promise<Attempt> {
    await this.#survey.refresh(this.#settings.deadlineMs / 3);
    const node = this.#routes.choose(call.repeatability === "read" ? "read" : "write");
    const checkTime = chooseCheckTime(call.method, call.repeatability);
    const obstacle = await (checkTime === "before"
      ? this.#connectChecked(node, call, end)
      : this.#connect(node, end));
    if (obstacle !== undefined) return obstacle;
    const result = await this.#exchange(node, call, end);
    const needsCheck = checkTime === "after" && !node.isKnownSupported;
    if (result.kind === "reply") {
      const failed = needsCheck ? await this.#checkRelease(node, call, end) : undefined;
      return failed ?? { kind: "reply", reply: await this.#accept(node, call, result.reply) };
    }
    if (!needsCheck || result.kind !== "failure" || !mayBeDueToOldServer(result.error)) {
      return result;
    }
    return (await this.#checkRelease(node, call, end)) ?? result;
  }

  async #connect(node: NodeConnection, end: number): Promise<Failed | undefined> {
    if (await node.isReady(Math.min(connectMs, this.#leftMs(end)))) return undefined;
    this.#routes.failed(node);
    return { kind: "unreachable", node };
  }

  /** Connects again after a check, because the connection may have ended meanwhile. */
  async #connectChecked(
    node: NodeConnection,
    choice: HoldChoice,
    end: number = this.#world.clock.monotonicMs() + this.#settings.deadlineMs,
  ): Promise<Failed | undefined> {
    let failed = await this.#connect(node, end);
    while (failed === undefined && !node.isKnownSupported) {
      failed = (await this.#checkRelease(node, choice, end)) ?? (await this.#connect(node, end));
    }
    return failed;
  }

  /** Fails unless the node's status shows a supported region. Concurrent calls share a request. */
  #checkRelease(
    node: NodeConnection,
    { unlessOnHold = false }: HoldChoice,
    end: number,
  ): Promise<Failed | undefined> {
    const check = async (): Promise<Failed | undefined> => {
      const call = { method: "Status", request: {}, repeatability: "read", unlessOnHold } as const;
      const result = (await this.#connect(node, end)) ?? (await this.#exchange(node, call, end));
      // A failure's trailers name the level too. The call itself is then sent, so that the audit
      // log shows what a rejected token tried to do.
      if (result.kind === "failure" && node.isKnownSupported) return undefined;
      if (result.kind !== "reply") return result;
      node.isKnownSupported ||= isRegionSupported(
        decode("Status", result.reply.reply) as StatusResponse,
      );
      if (node.isKnownSupported) return undefined;
      return {
        kind: "failure",
        error: serverTooOld(node.endpoint),
        again: "give_up",
        node: "fine",
      };
    };
    const key = `${node.endpoint} ${unlessOnHold}`;
    const checking =
      this.#releaseChecks.get(key) ?? check().finally(() => this.#releaseChecks.delete(key));
    this.#releaseChecks.set(key, checking);
    return checking;
  }

  /** Sends the call to a node that is connected. */
  async #exchange(node: NodeConnection, call: LogicalCall, end: number): Promise<Attempt<Success>> {
    const isQueued = call.repeatability === "read" && mayQueue(call.method, call.request);
    const leaving = isQueued ? new AbortController() : undefined;
    const sent = this.#send(node, call, this.#leftMs(end), leaving);
    let result = await this.#survey.unlessSilent(node, sent);
    if (result === undefined) {
      leaving?.abort();
      this.#routes.failed(node);
      if (call.repeatability === "read") return { kind: "unreachable", node };
      // The node may still apply a write, so only later calls avoid it.
      result = await sent;
    }
    if (result.ok) {
      this.#routes.answered(node);
      return { kind: "reply", reply: result };
    }
    const failure = failureOf(result.error, call.repeatability);
    if (failure.node === "doubtful") this.#routes.failed(node);
    else this.#routes.answered(node);
    return { kind: "failure", ...failure };
  }

  /** Acts on the trailers of a response, and decodes it. */
  async #accept(node: NodeConnection, { method }: LogicalCall, result: Success): Promise<object> {
    const file = this.#settings.regionCasFile;
    // A region on hold may have been restored with the CA of one that was stolen since.
    if (file !== undefined && !result.isOnHold) await this.#refreshCas(node, file, result.caDigest);
    let note: AnswerNote = { method, endpoint: node.endpoint, index: result.index };
    if (result.isUnconfirmed) note = { ...note, unconfirmed: true };
    if (result.tokenExpiry !== "") {
      note = { ...note, tokenExpiresAt: Date.parse(result.tokenExpiry) };
    }
    this.#settings.onAnswer?.(result.isOnHold ? { ...note, onHold: true } : note);
    return decode(method, result.reply);
  }

  /**
   * An unresponsive node may use only a third of the deadline if another can be tried. A call with
   * `leaving` keeps its place in the node's queue for as long as the node responds to other calls.
   */
  #send(
    node: NodeConnection,
    call: LogicalCall,
    leftMs: number,
    leaving: AbortController | undefined,
  ): Promise<UnaryResult> {
    const encoded = this.#encode(call.method, call.request, call);
    const attemptMs = call.repeatability === "once" ? Infinity : this.#settings.deadlineMs / 3;
    if (leaving === undefined) return node.call(encoded, Math.min(leftMs, Math.ceil(attemptMs)));
    const sent = node.call(encoded, leftMs, leaving.signal);
    const checkMs = Math.min(Math.ceil(attemptMs / 2), maxCheckMs);
    const check = (): void => {
      cancel = later(checkMs, check);
      void this.#responds(node, checkMs).then((responds) => {
        if (!responds) leaving.abort();
      });
    };
    let cancel = later(checkMs, check);
    return sent.finally(() => {
      cancel();
    });
  }

  /** Concurrent callers share one request. A denial or a throttling error is a response too. */
  #responds(node: NodeConnection, timeoutMs: number): Promise<boolean> {
    const ask = async (): Promise<boolean> => {
      const result = await node.call(this.#encode("Status", {}), timeoutMs);
      return result.ok || failureOf(result.error, "read").error.code !== "timed_out";
    };
    // `ask` rejects once the client is closed.
    const check =
      this.#checks.get(node) ??
      ask()
        .catch(() => false)
        .finally(() => this.#checks.delete(node));
    this.#checks.set(node, check);
    return check;
  }

  /** Never fails the call that reported `digest`. After a failed request, the next call retries. */
  async #refreshCas(node: NodeConnection, file: string, digest: string): Promise<void> {
    this.#caDigest ??= readRegionCas(file).digest;
    if (digest === this.#caDigest) return;
    this.#caDigest = digest;
    try {
      const call = this.#encode("WhoAmI", { includeCaBundle: true });
      const result = await node.call(call, this.#settings.deadlineMs / 3);
      this.#caDigest = result.ok ? result.caDigest : undefined;
      if (!result.ok) return;
      const { caBundle }: WhoAmIResponse = decode("WhoAmI", result.reply);
      storeRegionCas(file, result.caDigest, caBundle);
    } catch {
      // The client was closed, or the profile's folder is read-only.
    }
  }

  #isEnough({ all, unreachable: unreached, throttled }: FailureCounts): boolean {
    return (
      all >= maxAttempts || unreached >= maxRounds * this.#routes.size || throttled >= maxThrottled
    );
  }

  /** Every node is tried once before the first pause. */
  #pauseMs(result: Failed, failures: FailureCounts): number {
    if (result.kind === "unreachable" && failures.all < this.#routes.size) return 0;
    const random = this.#world.entropy.below(1_000) / 1_000;
    const throttle = result.kind === "failure" ? result.throttle : undefined;
    if (throttle === undefined) return backoffMs(backoff, failures.all, random);
    // Jitter keeps clients that got the same retry delay from retrying together.
    return throttle.leastMs + backoffMs(throttleBackoff, failures.throttled, random);
  }

  /** One node's status, without retries. */
  async #statusOf(node: NodeConnection): Promise<StatusResponse | undefined> {
    // A connection attempt that gets no response would keep the process alive.
    if ((await responding([node.endpoint], "all")).length === 0) return undefined;
    if (!(await node.isReady(connectMs))) return undefined;
    const result = await node.call(this.#encode("Status", {}), connectMs);
    return result.ok ? (decode("Status", result.reply) as StatusResponse) : undefined;
  }

  /** Waits for the stream's first message, or its end. */
  async #beginStream(call: EncodedCall): Promise<Attempt<BegunStream>> {
    await this.#survey.refresh(this.#settings.deadlineMs / 3);
    const node = this.#routes.choose("read");
    const failed = await this.#connectChecked(node, {});
    if (failed !== undefined) return failed;
    const rest = node.stream(call);
    try {
      return { kind: "reply", reply: { first: await rest.next(), rest } };
    } catch (error) {
      this.#routes.failed(node);
      return { kind: "failure", ...failureOf(error as ServiceError, "read") };
    }
  }

  #encode(name: CallName, request: object, { unlessOnHold }: HoldChoice = {}): EncodedCall {
    const { service, method } = operations[name];
    const definition = publicService(service)[method];
    assert(definition !== undefined, "proto/ has the RPC of every operation");
    const metadata = new Metadata();
    metadata.set("authorization", `Bearer ${this.#token()}`);
    const { environment } = this.#settings;
    if (environment !== undefined) metadata.set(environmentMetadata, environment);
    if (unlessOnHold === true) metadata.set("holdfast-unless-on-hold", "true");
    return { definition, request: toWire(messageShapes, `${name}Request`, request), metadata };
  }

  #leftMs(end: number): number {
    return Math.max(end - this.#world.clock.monotonicMs(), 0);
  }
}
