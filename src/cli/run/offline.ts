// Keeps a copy of an environment's sources, and starts from it when no region responds. Sources are
// kept instead of variables, so that overrides and masking work offline as they do online.
import { readFailure } from "../../base/text-file.ts";
import { durationMs, durationOf } from "../../base/time-text.ts";
import { codeOf, HoldfastError } from "../../client/call-errors.ts";
import { HoldfastClient, type ClientOptions } from "../../client/client.ts";
import { loginExpiry } from "../../client/leased-login.ts";
import type { SecretSource } from "../../client/secret-cache.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { foldersIn } from "../../features/environments/shared/load.ts";
import { variablesOf } from "../../features/environments/shared/variables.ts";
import { nameOf, ResolveError } from "../../contract/references.ts";
import type {
  GetEnvironmentResponse,
  GetSecretValueRequest,
  GetSecretValueResponse,
} from "../../generated/public-contract.ts";
import { attempt } from "../core/attempt.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { readProfiles, type Profile } from "../core/profiles.ts";
import type { Sources } from "./environment.ts";
import {
  decryptCopy,
  deleteCopies,
  isExpired,
  listCopies,
  namePart,
  ownerOf,
  writeCopy,
  type CopyFile,
} from "./offline-files.ts";
import { overriddenIn, requestEnvironment, type EnvironmentRequest } from "./personal-overrides.ts";

interface Copy {
  readonly response: GetEnvironmentResponse;
  /** The response may lack these variables, so the copy is whole only if they are overridden. */
  readonly overridden: readonly string[];
  /** What references to a version or an ARN have read, by reference. */
  readonly reads: [string, GetSecretValueResponse][];
}

interface Opened extends Copy {
  readonly savedAt: number;
}

type RunSources = Omit<Sources, "inherited">;
type Use = "always" | "without a response" | "never";

const timeoutMs = 3_000;
const probeAfterMs = 1_000;

/** Undefined if the sources have no environment that could allow a copy. Throws `UsageError`. */
export function offlineCopyFor(
  options: ClientOptions,
  sources: RunSources,
  flags: { readonly offline?: true },
): OfflineCopy | undefined {
  const { environment, from, prefixes } = sources;
  const mayBeDefined = environment?.definition !== undefined;
  const isUsable = mayBeDefined && from.length + prefixes.length === 0;
  if (flags.offline && !isUsable) {
    throw new UsageError(
      "--offline needs an environment with a definition, and cannot be used with --from or --from-prefix",
    );
  }
  const use = flags.offline ? "always" : "without a response";
  return mayBeDefined ? new OfflineCopy(options, sources, isUsable ? use : "never") : undefined;
}

/** For another command that finds the environment denied, or its copy no longer allowed. */
export function deleteCopiesFor(options: ClientOptions, environment: Sources["environment"]): void {
  new OfflineCopy(options, { environment, warn: () => undefined }, "never").delete();
}

export class OfflineCopy {
  /** The client must be made with these, because they report its contact with a server. */
  readonly clientOptions: ClientOptions;
  readonly #folder: string;
  readonly #warn: Sources["warn"];
  readonly #owner: string;
  readonly #hasProfile: boolean;
  /** The file name of each copy for this identity, server and environment has this prefix. */
  readonly #prefix: string;
  #use: Use;
  /** `load` keeps the server's response in `#fresh`, or the copy that replaces it in `#opened`. */
  #fresh: Copy | undefined;
  #opened: Opened | undefined;

  constructor(
    options: ClientOptions,
    { environment, warn }: Pick<Sources, "environment" | "warn">,
    use: Use,
  ) {
    const token = options.token.trim();
    const profile = profiles().find(
      (each) => ownerOf({ token: each.token }) === ownerOf({ token }),
    );
    this.#folder = environment?.folders.at(-1) ?? "";
    this.#warn = warn;
    this.#owner = ownerOf(profile ?? { token });
    this.#hasProfile = profile !== undefined;
    this.#prefix = this.#owner + namePart([...options.endpoints].sort(), this.#folder);
    this.#use = use;
    const onContact = (): void => {
      this.#use = "never";
    };
    this.clientOptions = { ...options, onContact };
  }

  /** Only the first call can return the copy: a running program already has values. */
  async load(client: HoldfastClient, request: EnvironmentRequest): Promise<GetEnvironmentResponse> {
    const all = listCopies("");
    const files = all.filter(({ name }) => name.startsWith(this.#prefix));
    const open = (): Opened | string => this.#open(files, request);
    [this.#fresh, this.#opened] = [undefined, undefined];
    try {
      if (this.#use === "always") return this.#replay(open(), "");
      const reading = requestEnvironment(client, request);
      const found = await (files.length === 0 ? reading : this.#orCopy(reading, open));
      const silence = `No response from ${this.clientOptions.endpoints.join(", ")}. `;
      if ("savedAt" in found) return this.#replay(found, silence);
      const periodMs = periodOf(found);
      deleteCopies(files.filter((file) => file.periodMs !== periodMs));
      if (periodMs > 0) {
        const overridden = among(found, overriddenIn(found.folders, request));
        this.#fresh = { response: found, overridden, reads: [] };
      }
      return found;
    } catch (error) {
      if (codeOf(error) === "secret_not_found") deleteCopies(files);
      throw error;
    } finally {
      this.#use = "never";
      deleteCopies(all.filter(isExpired));
    }
  }

  /** Without a usable copy, a slow server gets all of its usual time. */
  async #orCopy(
    reading: Promise<GetEnvironmentResponse>,
    open: () => Opened | string,
  ): Promise<GetEnvironmentResponse | Opened> {
    await this.#wait(reading);
    const copy = this.#use === "never" ? undefined : open();
    if (typeof copy === "object") return copy;
    return reading.catch((error: unknown) => {
      if (this.#use === "never" || !(error instanceof HoldfastError)) throw error;
      throw new HoldfastError(`${error.message.replace(/\.$/, "")}. ${copy}`, error, {
        cause: error,
      });
    });
  }

  /** The client tries nodes in turn, so a silent one could hide the others until the timeout. */
  async #wait(reading: Promise<unknown>): Promise<void> {
    if ((await settlesWithin(reading, probeAfterMs)) || this.#use === "never") return;
    const { otherRegions = [], ...near } = this.clientOptions;
    const probes = [near, ...otherRegions].flatMap((region) =>
      region.endpoints.map(
        (each) => new HoldfastClient({ ...region, endpoints: [each], onContact: near.onContact }),
      ),
    );
    void Promise.allSettled(probes.map((probe) => probe.whoAmI()));
    await settlesWithin(reading, timeoutMs - probeAfterMs);
    for (const probe of probes) probe.close();
  }

  /** The latest usable copy, or else a message that says why there is none. */
  #open(files: readonly CopyFile[], request: EnvironmentRequest): Opened | string {
    const outcomes = files.map((file) => openCopy(file, request));
    const best = outcomes.find((each) => typeof each === "object") ?? outcomes[0];
    if (best === undefined) {
      return `There is no offline copy of ${this.#folder} for this server and identity`;
    }
    if (typeof outcomes[0] === "string" && best !== outcomes[0]) {
      this.#warn(`A newer offline copy of ${this.#folder} ${outcomes[0]}.`);
    }
    return typeof best === "string" ? `The offline copy of ${this.#folder} ${best}` : best;
  }

  #replay(copy: Opened | string, reason: string): GetEnvironmentResponse {
    if (typeof copy === "string") {
      const allow = quotedCommand("env update", this.#folder, { offline: "7d" });
      throw new CommandFailure(
        "command_failed",
        copy,
        `Run the program online once. The environment must allow a copy, as after ${allow}.`,
      );
    }
    const age = durationOf(Math.max(0, Math.round((Date.now() - copy.savedAt) / 1_000)));
    this.#warn(`${reason}Using the offline copy of ${this.#folder}, which is ${age} old.`);
    this.#opened = copy;
    return copy.response;
  }

  /** Reads a value that did not come with the environment. */
  async read(
    source: SecretSource,
    request: GetSecretValueRequest,
  ): Promise<GetSecretValueResponse> {
    const [reference, fresh] = [nameOf(request), this.#fresh];
    if (this.#opened === undefined) {
      const value = await source.getSecretValue(request);
      if (fresh && mayKeep(fresh.response, value)) fresh.reads.push([reference, value]);
      return value;
    }
    // A copy of 0.9.0 has a stored reference under its ARN, where this request has the name.
    const [, value] =
      this.#opened.reads.find(([each, { name = "" }]) =>
        [each, each.replace(/^\S+/, name)].includes(reference),
      ) ?? [];
    if (value !== undefined) return value;
    throw new ResolveError(
      `${reference} is not in the offline copy, which has no leased login and no secret from outside the environment. Give the variable a value with --set`,
    );
  }

  /** Call it when the environment has resolved. Never throws. */
  save(): void {
    const copy = this.#fresh;
    if (copy === undefined) return;
    // With --watch, the user may have logged out since the start.
    if (this.#hasProfile && !profiles().some((each) => ownerOf(each) === this.#owner)) return;
    const name = this.#prefix + namePart([...copy.overridden].sort());
    try {
      writeCopy({ name, savedAt: Date.now(), periodMs: periodOf(copy.response) }, textOf(copy));
    } catch (error) {
      this.#warn(`Cannot keep an offline copy of ${this.#folder}: ${readFailure(error)}.`);
    }
  }

  /** An expired sign-in is no denial: it says nothing about the user's rights. */
  deleteIfDenied(error: unknown): void {
    if (!(error instanceof HoldfastError)) return;
    if (error.code === "unrecognized_client") deleteCopies(listCopies(this.#owner));
    if (error.awsType === "AccessDeniedException") this.delete();
  }

  delete(): void {
    deleteCopies(listCopies(this.#prefix));
  }
}

function profiles(): Profile[] {
  return [...(attempt(readProfiles)?.byName.values() ?? [])];
}

/** An override of a name that the environment lacks leaves nothing out of the response. */
function among(response: GetEnvironmentResponse, names: readonly string[]): readonly string[] {
  if (names.length === 0) return names;
  const variables = variablesOf(foldersIn(response));
  return names.filter((name) => variables.has(name));
}

/** NaN unless the environment's own definition allows a copy. */
function periodOf({ folders }: GetEnvironmentResponse): number {
  return durationMs(folders.at(-1)?.definition?.offline ?? "");
}

/** A definition speaks only for its own sources. */
function mayKeep({ folders }: GetEnvironmentResponse, value: GetSecretValueResponse): boolean {
  const isSource = folders.some(
    ({ secrets, definition }) =>
      secrets.some(({ name }) => name === value.name) ||
      definition?.uses.includes(value.name ?? "") === true,
  );
  return isSource && loginExpiry(value) === Infinity;
}

function settlesWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms, false);
    void Promise.allSettled([work]).then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}

/** A replacer is called for every field, which is too slow for the usual copy without bytes. */
function textOf(copy: Copy): string {
  const text = JSON.stringify(copy);
  if (!text.includes('"secretBinary":')) return text;
  return JSON.stringify(copy, function base64(this: Record<string, unknown>, key, value: unknown) {
    const field = this[key];
    return field instanceof Uint8Array ? Buffer.from(field).toString("base64") : value;
  });
}

/** Returns what is wrong with it instead. */
function openCopy(file: CopyFile, request: EnvironmentRequest): Opened | string {
  const text = decryptCopy(file);
  if (text === undefined) return "is damaged, or was made for another identity or machine";
  if (isExpired(file)) return "has expired";
  const copy = JSON.parse(text, (key, value: unknown) =>
    key === "secretBinary" ? Buffer.from(String(value), "base64") : value,
  ) as Copy;
  const overridden = overriddenIn(copy.response.folders, request);
  const lacking = copy.overridden.filter((name) => !overridden.includes(name));
  if (lacking.length === 0) return { ...copy, savedAt: file.savedAt };
  return `was made with overrides for ${lacking.join(", ")}, so it needs them too`;
}
