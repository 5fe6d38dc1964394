// The part of the agent that talks to Holdfast and to local clients: the caches, the listeners and
// the token. It outlasts a reload that changes none of its settings.
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { follow, textIfRegular } from "../base/followed-file.ts";
import type { Logger } from "pino";
import { HoldfastError, isUnauthenticated } from "../client/call-errors.ts";
import type { AnswerNote } from "../client/client.ts";
import { unreadableAmong } from "../contract/permissions.ts";
import { Identities, type Identity } from "./identities.ts";
import { Listeners } from "./listeners.ts";
import { prefetch } from "./prefetch.ts";
import { ServedSecrets } from "./served-secrets.ts";
import type { ServiceSettings } from "./settings.ts";
import { describeTokenExpiry } from "../client/token-expiry.ts";

export interface ServiceDeps {
  readonly log: Logger;
  /** Why the templates make the agent unready, if they do. */
  readonly findTemplateProblem: () => string | undefined;
}

export class Service implements AsyncDisposable {
  readonly identities: Identities;
  readonly listeners: Listeners;
  readonly #settings: ServiceSettings;
  readonly #log: Logger;
  readonly #served: ServedSecrets;
  readonly #upstream: Upstream;
  readonly #stopping = new AbortController();
  #isPrefetched = false;

  /** Rejects with `SettingsError`, or the `HoldfastError` for a rejected token. */
  static async start(settings: ServiceSettings, deps: ServiceDeps): Promise<Service> {
    const service = new Service(settings, deps);
    try {
      await service.#start();
      return service;
    } catch (error) {
      await service[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(settings: ServiceSettings, { log, findTemplateProblem }: ServiceDeps) {
    const { config, ssrf, options } = settings;
    const ssrfToken = follow(ssrf.token, () => ssrf.file && textIfRegular(ssrf.file)?.trim());
    const identities = new Identities({ ...options, onAnswer: logWarnings(log) }, config);
    const served = new ServedSecrets({
      cacheFor: async (roleArn) => (await identities.for(roleArn)).cache,
      findUnreadable: (secretIds) => unreadableAmong(identities.own.client, secretIds),
      maxEntries: config.cache.cache_size,
    });
    const unreadiness = async (): Promise<string | undefined> => {
      if (!this.#isPrefetched) return "prefetching";
      return findTemplateProblem() ?? this.#upstream.unreadiness();
    };
    this.identities = identities;
    this.listeners = new Listeners({ config, ssrfToken, served, unreadiness, log });
    this.#settings = settings;
    this.#log = log;
    this.#served = served;
    this.#upstream = new Upstream(identities.own, served);
  }

  /** Ignores the token if it comes from a file, because the service reloads that file itself. */
  hasSettings(settings: ServiceSettings): boolean {
    const [own, other] = [this.#settings, settings].map(({ options, ...rest }) => {
      const token = rest.tokenFile ?? options.token;
      return { ...rest, readToken: undefined, options: { ...options, token, onAnswer: undefined } };
    });
    return isDeepStrictEqual(own, other);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await this.listeners[Symbol.asyncDispose]();
    this.identities[Symbol.dispose]();
  }

  async #start(): Promise<void> {
    const { config } = this.#settings;
    const [identities, log, { signal }] = [this.identities, this.#log, this.#stopping];
    if (config.validate_credentials) await validateCredentials(this.#upstream, log);
    if (config.enabled) await this.listeners.listen();
    void prefetch({ config, identities, served: this.#served, log }, signal).then(
      () => (this.#isPrefetched = true),
      (error: unknown) => {
        if (!signal.aborted) throw error;
      },
    );
    void followToken(this.#settings, { identities, log }, signal);
  }
}

/** Logs at most one warning a minute. */
function logWarnings(log: Logger): (response: AnswerNote) => void {
  let warnedAt = -Infinity;
  let warnedOfTokenAt = -Infinity;
  return ({ endpoint, onHold, unconfirmed, tokenExpiresAt }) => {
    if (tokenExpiresAt !== undefined && performance.now() - warnedOfTokenAt >= 86_400_000) {
      warnedOfTokenAt = performance.now();
      log.warn(describeTokenExpiry(tokenExpiresAt));
    }
    if ((onHold ?? unconfirmed) !== true || performance.now() - warnedAt < 60_000) return;
    warnedAt = performance.now();
    const state = onHold
      ? "is on hold after a recovery"
      : "has had no contact with its standby since it was down";
    log.warn({ endpoint }, `The region ${state}; its values may be out of date`);
  };
}

/** An outage is no reason to exit: the agent reports it, and serves when it is over. */
async function validateCredentials(upstream: Upstream, log: Logger): Promise<void> {
  const failure = await upstream.check();
  if (failure === undefined) return;
  if (isUnauthenticated(failure)) throw failure;
  log.warn({ reason: failure.message }, "Holdfast is unavailable");
}

/** Whether Holdfast accepts the agent. Checked on demand, because each check is audited. */
class Upstream {
  readonly #identity: Identity;
  readonly #served: ServedSecrets;
  #checking: Promise<unknown> | undefined;
  #failure: HoldfastError | undefined;
  #hasChecked = false;

  constructor(identity: Identity, served: ServedSecrets) {
    this.#identity = identity;
    this.#served = served;
  }

  async check(): Promise<HoldfastError | undefined> {
    try {
      await this.#identity.client.whoAmI();
      this.#failure = undefined;
      await this.#served.recheck();
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      if (isUnauthenticated(error)) this.#identity.cache.clear();
      this.#failure = error;
    }
    this.#hasChecked = true;
    return this.#failure;
  }

  /** During an outage, an agent that still has values to serve stays ready. */
  async unreadiness(): Promise<string | undefined> {
    // The route needs no token, so it causes at most one check a second.
    if (this.#checking === undefined) {
      this.#checking = this.check().catch(() => undefined);
      void this.#checking
        .then(() => sleep(1_000, undefined, { ref: false }))
        .then(() => (this.#checking = undefined));
    }
    // A probe's usual timeout is one second. After a slow check, the previous result stands.
    await Promise.race([this.#checking, sleep(500, undefined, { ref: false })]);
    if (!this.#hasChecked) return "connecting";
    if (isUnauthenticated(this.#failure)) return "credentials rejected";
    if (this.#served.isAnyDenied) return "access denied";
    if (this.#failure === undefined) return undefined;
    return this.#identity.cache.hasUsableValue ? undefined : "Holdfast is unavailable";
  }
}

/** Workload tokens are short-lived, and whatever renews them rewrites the file. */
async function followToken(
  { tokenFile: file, readToken, options: { token: first } }: ServiceSettings,
  { identities, log }: { identities: Identities; log: Logger },
  signal: AbortSignal,
): Promise<void> {
  const seen = new Set([first]);
  while (!signal.aborted) {
    try {
      await sleep(1_000, undefined, { signal });
      const token = readToken();
      if (token === undefined || seen.has(token)) continue;
      seen.clear();
      seen.add(token);
      identities.useToken(token);
      log.info({ file }, "Loaded a new token");
    } catch {
      log.debug({ file }, "Failed to read the token; keeping the previous one");
    }
  }
}
