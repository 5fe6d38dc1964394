// The Holdfast client. Every operation is a method with the operation's name in camelCase:
//
//   const client = new HoldfastClient({ endpoints: ["localhost:7400"], token, ca });
//   const { secretString } = await client.getSecretValue({ secretId: "prod/db" });
//
// The methods, their routing and their retries are derived from the table of operations.
import { uncapitalize } from "../base/text.ts";
import { callNames, operations, type CallName } from "../contract/operations.ts";
import type {
  CreateBackupResponse,
  OperationMethods,
  StatusResponse,
  WatchEvent,
  WatchHeartbeat,
  WatchResponse,
} from "../generated/public-contract.ts";
import type { CachedSecret } from "./cached-secret.ts";
import type { CacheEvent, CacheOptions } from "./cache-settings.ts";
import { HoldfastError, type CallErrorCode } from "./call-errors.ts";
import { ClientCalls, realWorld, type AnswerNote, type World } from "./client-calls.ts";
import { optionsFromEnvironment, SettingsError } from "./environment.ts";
import { callThroughMove, type MoveRetryDeps } from "./move-retries.ts";
import { RegionCalls } from "./region-calls.ts";
import type { ReadRouting } from "./routes.ts";
import { SecretCache, type SecretSource } from "./secret-cache.ts";
import type { WatchOptions } from "./watch.ts";
import { isFullFolder } from "../contract/environment-metadata.ts";

export { HoldfastError, optionsFromEnvironment, SecretCache, SettingsError };
export type {
  AnswerNote,
  CachedSecret,
  CacheEvent,
  CacheOptions,
  CallErrorCode,
  ReadRouting,
  SecretSource,
  WatchEvent,
  WatchHeartbeat,
  WatchOptions,
  WatchResponse,
};

/** How to connect to a region. */
export interface RegionAccess {
  /** The region's name, as in ARNs. Needed to route a request by ARN to another region. */
  readonly region?: string;
  /** `host:port` of one or more of its nodes. */
  readonly endpoints: readonly string[];
  /** An access token, `hft_...`. */
  readonly token: string;
  /** The CA bundle to trust, in PEM. Default: the system's CAs. */
  readonly ca?: string;
  /** The file that `ca` came from. A later connection uses what it holds then. */
  readonly caFile?: string;
  /** For the command line's profiles: where the client keeps the CAs that the regions report. */
  readonly regionCasFile?: string;
  /** Returns the token that replaces `token`, as from a file. Called at most once a second. */
  readonly readToken?: (() => string | undefined) | undefined;
}

export interface ClientOptions extends RegionAccess {
  /** Other regions of the deployment, for writes to a primary region and reads during an outage. */
  readonly otherRegions?: readonly RegionAccess[];
  /**
   * The full folder of an environment, such as `shop/prod/`. If `token` is a workload's OIDC token,
   * the client acts as the service token of exactly that folder which trusts the workload.
   */
  readonly environment?: string | undefined;
  /** The time allowed for a call, including retries. Default: 10 seconds. */
  readonly deadlineMs?: number;
  /**
   * `stick` (default): reads use one of the nearest nodes until it fails. `spread`: round robin
   * among those. Writes go to the leader once the client has found it.
   */
  readonly reads?: ReadRouting;
  /** Called for each response before its call resolves, with the log index that it reflects. */
  readonly onAnswer?: (response: AnswerNote) => void;
  /**
   * For the command line's offline copy: called when an attempt gets a response or an error from
   * Holdfast itself, or rejects a server's certificate.
   */
  readonly onContact?: (() => void) | undefined;
}

export type { ReplyFrom, RequestTo } from "../contract/api-client.ts";

/** The request fields that decide whether a call can be retried. */
interface Retriable {
  readonly clientRequestToken?: unknown;
  readonly secretString?: unknown;
  readonly secretBinary?: unknown;
}

const defaultDeadlineMs = 10_000;

/* oxlint-disable typescript/no-unsafe-declaration-merging -- the static block defines them */
// oxlint-disable-next-line typescript/no-empty-object-type
export interface HoldfastClient extends OperationMethods {}

/**
 * Every method rejects with a `HoldfastError`, and retries only where that cannot apply a write
 * twice. Dates are milliseconds since the Unix epoch.
 */
export class HoldfastClient implements Disposable {
  readonly #near: ClientCalls;
  readonly #others: readonly ClientCalls[];
  readonly #regions: RegionCalls;
  readonly #moveRetries: MoveRetryDeps;
  readonly #world: World;

  static {
    for (const name of callNames.filter((each) => !operations[each].isStream)) {
      function value(this: HoldfastClient, request?: object): Promise<object> {
        return this.#call(name, request);
      }
      const asMethod = { value, writable: true, configurable: true };
      Object.defineProperty(this.prototype, uncapitalize(name), asMethod);
    }
  }

  /** Connects on the first call. `world` is for tests. */
  constructor(options: ClientOptions, world: World = realWorld) {
    const { deadlineMs = defaultDeadlineMs, reads = "stick", onAnswer, environment } = options;
    if (environment !== undefined && !isFullFolder(environment)) {
      throw new TypeError("The option environment must be a full folder, such as shop/prod/");
    }
    const callsTo = (
      { region, endpoints, token, ca, caFile, regionCasFile, readToken }: RegionAccess,
      notify = onAnswer,
    ): ClientCalls =>
      new ClientCalls(
        {
          region,
          endpoints,
          token,
          ca,
          caFile,
          regionCasFile,
          readToken,
          environment,
          deadlineMs,
          reads,
          onAnswer: notify,
          onContact: options.onContact,
        },
        world,
      );
    this.#world = world;
    this.#near = callsTo(options);
    this.#others = (options.otherRegions ?? []).map((other) =>
      callsTo(other, (note) => onAnswer?.({ ...note, isOtherRegion: true })),
    );
    this.#regions = new RegionCalls(this.#near, this.#others);
    this.#moveRetries = { regions: this.#regions, otherRegions: this.#others, deadlineMs, world };
  }

  /** Closes the connections and ends all watches. */
  close(): void {
    this.#regions.close();
    for (const calls of [this.#near, ...this.#others]) calls.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Streams a backup of the region: the file's chunks in order, then its summary. A stream that
   * ends without the summary is incomplete.
   */
  createBackup(): AsyncGenerator<CreateBackupResponse> {
    return this.#near.stream("CreateBackup", {});
  }

  /**
   * Streams changes to secrets, each exactly once, with heartbeats in between. Reconnects to any
   * node until `signal` aborts or the client is closed. After the error `position_too_old` or
   * `position_elsewhere`, list the secrets again and watch without a position.
   */
  watch(options: WatchOptions = {}): AsyncGenerator<WatchResponse> {
    return this.#regions.watch(options);
  }

  /** The same as `status()`. */
  clusterStatus(): Promise<StatusResponse> {
    return this.status();
  }

  async #call(method: CallName, given: object = {}): Promise<object> {
    const { retry } = operations[method];
    if (retry === "read" || retry === "once" || retry === "replayed") {
      return callThroughMove(this.#moveRetries, {
        method,
        request: given,
        repeatability: retry === "replayed" ? "token" : retry,
      });
    }
    const { clientRequestToken, secretString, secretBinary }: Retriable = given;
    // Generated here, so that every retry carries the same token.
    const token = clientRequestToken ?? this.#world.entropy.uuid();
    const request = { ...given, clientRequestToken: token };
    // The server recognizes a token by the version that it created. Without a version, a retry
    // could undo a concurrent change.
    const isIdempotent = retry === "token" || (secretString ?? secretBinary) !== undefined;
    const repeatability = isIdempotent ? "token" : "once";
    return callThroughMove(this.#moveRetries, { method, request, repeatability });
  }
}
