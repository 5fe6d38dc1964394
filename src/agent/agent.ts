// `holdfast agent`: assembles the caches, the listeners and the templates, and runs until a signal.
import { once } from "node:events";
import { statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { maxFileBytes } from "../base/text-file.ts";
import { HoldfastError, isUnauthenticated } from "../client/call-errors.ts";
import type { AnswerNote, ClientOptions } from "../client/client.ts";
import { readSetting, SettingsError } from "../client/environment.ts";
import { readConfig, type ServiceConfig } from "./config.ts";
import { Identities, type Identity } from "./identities.ts";
import { Listeners } from "./listeners.ts";
import { openLog } from "./log.ts";
import { prefetch } from "./prefetch.ts";
import { Templates } from "./templates.ts";

export interface AgentOptions {
  readonly configFile: string | undefined;
  /** `--token-file`, which wins over `credentials_file_path`. */
  readonly tokenFile: string | undefined;
  /** The connection settings, with `token` in place of HOLDFAST_TOKEN. */
  readonly clientOptions: (token: string | undefined) => ClientOptions;
}

/** Throws `SettingsError`, `ResolveError`, or the `HoldfastError` for a rejected token. */
export async function runAgent({
  configFile,
  tokenFile,
  clientOptions,
}: AgentOptions): Promise<void> {
  const stopping = stopOnSignals();
  const { signal } = stopping;
  const stopped = once(signal, "abort");
  const { logging, capabilities, templates: templateConfigs } = readConfig(configFile);
  const config = capabilities.secrets_manager;
  const ssrfToken = config.enabled ? readSsrfToken(config) : "";
  const credentials = tokenFile === undefined ? config.credentials_file_path : undefined;
  const options = inRegion(clientOptions(credentials && readToken(credentials)), config.region);
  const log = openLog(logging);
  using identities = new Identities({ ...options, onAnswer: holdWarning(log) }, config);
  const templates = new Templates(templateConfigs, identities.own, log);
  const upstream = new Upstream(identities.own);
  if (config.validate_credentials) await validateCredentials(upstream, log);

  let isPrefetched = false;
  const unreadiness = async (): Promise<string | undefined> => {
    if (!isPrefetched) return "prefetching";
    return templates.areRendered ? upstream.unreadiness() : "a template is not rendered";
  };
  await using listeners = new Listeners({ config, ssrfToken, identities, unreadiness, log });
  if (config.enabled) await listeners.listen();
  log.info(
    { addresses: listeners.addresses, templates: templateConfigs.length },
    "The agent has started",
  );

  const rendering = templates.run(signal);
  try {
    await Promise.race([
      stopped,
      Promise.all([
        stopped,
        rendering,
        prefetch({ config, identities, log }, signal).then(() => (isPrefetched = true)),
        followToken(tokenFile ?? credentials, { first: options.token, identities, log }, signal),
      ]),
    ]);
  } finally {
    stopping.abort();
  }
  await rendering;
}

/** Logs at most one warning a minute. */
function holdWarning(log: Logger): (answer: AnswerNote) => void {
  let warnedAt = -Infinity;
  return ({ endpoint, onHold }) => {
    if (onHold !== true || performance.now() - warnedAt < 60_000) return;
    warnedAt = performance.now();
    log.warn({ endpoint }, "The region is on hold after a recovery; its values may be out of date");
  };
}

function stopOnSignals(): AbortController {
  const stopping = new AbortController();
  for (const name of ["SIGTERM", "SIGINT", "SIGHUP"]) {
    process.on(name, () => {
      stopping.abort();
    });
  }
  // SIGUSR1 would open the inspector of a process that holds secrets.
  process.on("SIGUSR1", () => undefined);
  return stopping;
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
  #checking: Promise<unknown> | undefined;
  #failure: HoldfastError | undefined;
  #hasChecked = false;

  constructor(identity: Identity) {
    this.#identity = identity;
  }

  async check(): Promise<HoldfastError | undefined> {
    try {
      await this.#identity.client.whoAmI();
      this.#failure = undefined;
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
    // The route needs no token, so it causes at most one call a second.
    if (this.#checking === undefined) {
      this.#checking = this.check().catch(() => undefined);
      void this.#checking
        .then(() => sleep(1_000, undefined, { ref: false }))
        .then(() => (this.#checking = undefined));
    }
    // A probe's usual timeout is one second. After a slow check, the previous result stands.
    await Promise.race([this.#checking, sleep(500, undefined, { ref: false })]);
    if (!this.#hasChecked) return "connecting";
    if (this.#failure === undefined) return undefined;
    if (isUnauthenticated(this.#failure)) return "credentials rejected";
    return this.#identity.cache.hasUsableValue ? undefined : "Holdfast is unavailable";
  }
}

function readSsrfToken({ security: { ssrf_env_variables: names } }: ServiceConfig): string {
  const name = names.find((each) => process.env[each] !== undefined) ?? "";
  const value = process.env[name] ?? "";
  const token = value.startsWith("file://")
    ? readSetting(name, value.slice("file://".length), maxFileBytes.token).trim()
    : value;
  if (token !== "") return token;
  throw new SettingsError(
    `The agent has no token for its clients: set ${names.join(" or ")} to a random string, or to file://PATH`,
  );
}

/** The file holds a token alone, or the output of `holdfast access assume-role`. */
function readToken(file: string): string {
  const text = readSetting("credentials_file_path", file, maxFileBytes.token);
  const token = /\bhf[tsc]_[\w-]+/.exec(text)?.[0] ?? /^\s*(eyJ[\w.-]+)\s*$/.exec(text)?.[1];
  if (token === undefined) throw new SettingsError(`The file "${file}" has no Holdfast token`);
  return token;
}

/** Workload tokens are short-lived, and whatever renews them rewrites the file. */
async function followToken(
  file: string | undefined,
  { first, identities, log }: { first: string; identities: Identities; log: Logger },
  signal: AbortSignal,
): Promise<void> {
  const seen = new Set([first]);
  while (file !== undefined && !signal.aborted) {
    await sleep(1_000, undefined, { signal }).catch(() => undefined);
    try {
      // A pipe can be read only once.
      if (!statSync(file).isFile()) return;
      const token = readToken(file);
      if (seen.has(token)) continue;
      seen.clear();
      seen.add(token);
      identities.useToken(token);
      log.info({ file }, "Loaded a new token");
    } catch {
      log.debug({ file }, "Failed to read the token; keeping the previous one");
    }
  }
}

/** Makes `region` the nearest one. Unnamed endpoints are taken to be in it. */
function inRegion(options: ClientOptions, region: string | undefined): ClientOptions {
  if (region === undefined || region === options.region) return options;
  const { otherRegions = [], ...near } = options;
  const chosen = otherRegions.find((other) => other.region === region);
  if (chosen !== undefined) {
    return { ...chosen, otherRegions: [near, ...otherRegions.filter((other) => other !== chosen)] };
  }
  if (options.region === undefined) return { ...options, region };
  throw new SettingsError(
    `The configuration's region "${region}" is neither HOLDFAST_REGION nor in HOLDFAST_OTHER_REGIONS`,
  );
}
