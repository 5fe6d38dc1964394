// The principals that the agent reads as: its own, and the roles that its clients name. Each has
// its own cache, so that no principal is served a value that only another may read.
import { HoldfastError, isOutage, isUnauthenticated } from "../client/call-errors.ts";
import { HoldfastClient, type ClientOptions } from "../client/client.ts";
import { SecretCache, type SecretSource } from "../client/secret-cache.ts";
import type { WatchOptions } from "../client/watch.ts";
import { maxEnvironmentBytes } from "../features/environments/shared/variables.ts";
import type {
  GetEnvironmentRequest,
  GetEnvironmentResponse,
  GetSecretValueRequest,
  GetSecretValueResponse,
  WatchResponse,
} from "../generated/public-contract.ts";
import type { ServiceConfig } from "./config.ts";

/** For one call with its retries. During an outage, a client waits this long for a stale value. */
const deadlineMs = 5_000;
const renewBeforeMs = 5 * 60_000;
/** How long a successful AssumeRole shows that the agent may still use the role. */
const assumeIntervalMs = 1_000;
const maxEntryBytes = 65_536 + 512;

export class TooManyRoles extends Error {}

/** Its code makes the cache drop every value of the role. */
export class RoleDenied extends HoldfastError {
  constructor(arn: string, cause: HoldfastError) {
    const { requestId, decisionId } = cause;
    const details = { awsType: "AccessDeniedException", requestId, decisionId };
    const message = `Failed to create caching client from role: ${arn}`;
    super(message, { code: "unrecognized_client", ...details }, { cause });
  }
}

/** A client whose token can be replaced. */
export class Identity implements Required<SecretSource>, Disposable {
  readonly cache: SecretCache;
  /** Resolves when the cache's watch first connects, which expires all that was read before. */
  readonly watching: Promise<void>;
  #client: HoldfastClient;
  readonly #retired = new Set<HoldfastClient>();

  constructor(options: ClientOptions, config: ServiceConfig) {
    this.#client = new HoldfastClient({ ...options, deadlineMs });
    const { ttl_seconds: ttl, cache_size: maxEntries } = config.cache;
    const maxStale = config.ignore_transient_errors && ttl > 0 ? config.cache.max_stale_seconds : 0;
    let onWatching: () => void;
    this.watching = new Promise((resolve) => (onWatching = resolve));
    this.cache = new SecretCache(this, {
      maxEntries,
      maxBytes: maxEntries * maxEntryBytes + maxEnvironmentBytes.all,
      ttlMs: ttl * 1_000,
      revalidateMs: config.cache.revalidate_seconds * 1_000,
      maxStaleMs: Math.max(ttl, maxStale) * 1_000,
      // AWS's agent caches no errors.
      negativeTtlMs: 0,
      watch: ttl > 0 ? "on" : "off",
      onEvent: (event) => {
        if (event.kind === "watch") onWatching();
      },
    });
  }

  get client(): HoldfastClient {
    return this.#client;
  }

  getSecretValue(request: GetSecretValueRequest): Promise<GetSecretValueResponse> {
    return this.#client.getSecretValue(request);
  }

  getEnvironment(request: GetEnvironmentRequest): Promise<GetEnvironmentResponse> {
    return this.#client.getEnvironment(request);
  }

  watch(options: WatchOptions): AsyncIterable<WatchResponse> {
    return this.#client.watch(options);
  }

  /** Calls in progress finish on the old client. Closing it moves the watches to the new one. */
  reconnect(options: ClientOptions): void {
    const old = this.#client;
    this.#client = new HoldfastClient({ ...options, deadlineMs });
    this.#retired.add(old);
    setTimeout(() => {
      old.close();
      this.#retired.delete(old);
    }, deadlineMs).unref();
  }

  [Symbol.dispose](): void {
    this.cache.dispose();
    for (const client of [this.#client, ...this.#retired]) client.close();
  }
}

interface Session {
  readonly options: ClientOptions;
  readonly expiresAt: number;
  /** By the monotonic clock. */
  readonly startedAt: number;
}

/**
 * A session outlives the token and the trust policy that allowed it. So the role is assumed again
 * before it reads, and the new session is used once the old one is about to expire or has ended.
 */
class Role extends Identity {
  readonly #assume: () => Promise<Session>;
  #inUse: Session;
  #latest: Session;
  #assuming: Promise<Session> | undefined;

  constructor(session: Session, assume: () => Promise<Session>, config: ServiceConfig) {
    super(session.options, config);
    this.#assume = assume;
    this.#inUse = session;
    this.#latest = session;
  }

  override async getSecretValue(request: GetSecretValueRequest): Promise<GetSecretValueResponse> {
    if (performance.now() - this.#latest.startedAt > assumeIntervalMs) await this.#assumeAgain();
    if (this.#inUse.expiresAt - Date.now() < renewBeforeMs) this.#use(this.#latest);
    const used = this.#inUse;
    try {
      return await super.getSecretValue(request);
    } catch (error) {
      if (!isUnauthenticated(error)) throw error;
      if (this.#inUse === used) this.#use(await this.#assumeAgain());
      return super.getSecretValue(request);
    }
  }

  async #assumeAgain(): Promise<Session> {
    this.#assuming ??= this.#assume().finally(() => (this.#assuming = undefined));
    this.#latest = await this.#assuming;
    return this.#latest;
  }

  #use(session: Session): void {
    if (session === this.#inUse) return;
    this.#inUse = session;
    this.reconnect(session.options);
  }
}

export class Identities implements Disposable {
  readonly own: Identity;
  readonly #config: ServiceConfig;
  readonly #options: ClientOptions;
  readonly #pending = new Map<string, Promise<Role>>();
  readonly #roles = new Map<string, Role>();

  constructor(options: ClientOptions, config: ServiceConfig) {
    this.own = new Identity(options, config);
    this.#options = options;
    this.#config = config;
  }

  /** Rejects with `TooManyRoles`, `RoleDenied`, or the `HoldfastError` of an outage. */
  async for(roleArn: string | undefined): Promise<Identity> {
    if (roleArn === undefined) return this.own;
    const known = this.#roles.get(roleArn) ?? this.#pending.get(roleArn);
    if (known !== undefined) return known;
    const { max_roles: max } = this.#config;
    if (this.#roles.size + this.#pending.size >= max) {
      throw new TooManyRoles(
        `The maximum number of assumed roles (${max}) has been reached. ` +
          `Unable to assume the following role to create a client: ${roleArn}`,
      );
    }
    const opening = this.#open(roleArn);
    this.#pending.set(roleArn, opening);
    return opening;
  }

  /** The new token may belong to another principal, so nothing stays cached. */
  useToken(token: string): void {
    this.own.reconnect({ ...this.#options, token });
    for (const { cache } of [this.own, ...this.#roles.values()]) cache.clear();
  }

  [Symbol.dispose](): void {
    for (const identity of [this.own, ...this.#roles.values()]) identity[Symbol.dispose]();
  }

  async #open(arn: string): Promise<Role> {
    try {
      const role = new Role(await this.#assume(arn), () => this.#assume(arn), this.#config);
      this.#roles.set(arn, role);
      return role;
    } finally {
      this.#pending.delete(arn);
    }
  }

  async #assume(role: string): Promise<Session> {
    const startedAt = performance.now();
    try {
      const request = { role, sessionName: "secrets-manager-provider" };
      const { token = "", expiresDate = 0 } = await this.own.client.assumeRole(request);
      const options = { ...this.#options, token, otherRegions: [] };
      return { options, expiresAt: expiresDate, startedAt };
    } catch (error) {
      if (isUnauthenticated(error)) this.own.cache.clear();
      const isDenial = error instanceof HoldfastError && !isOutage(error.code);
      throw isDenial ? new RoleDenied(role, error) : error;
    }
  }
}
