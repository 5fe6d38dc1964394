// `holdfast run`: starts the program, passes signals on, restarts it when its secrets change, and
// ends as it ends.
import { closeSync } from "node:fs";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { ResolveError } from "../../contract/references.ts";
import { dependsOn, refreshOnChange, untilStable } from "../../client/refresh-loop.ts";
import type { SecretSource } from "../../client/secret-cache.ts";
import { Resolver, type ReferenceSource } from "../../client/resolver.ts";
import { isCallError, SilentExit } from "../core/errors.ts";
import {
  Child,
  forwarded,
  replaceProcess,
  terminating,
  type Ending,
  type Launch,
} from "./child.ts";
import { buildEnvironment, type Sources } from "./environment.ts";
import { Listing } from "./listing.ts";
import { patternsFor } from "./masking.ts";
import type { OfflineCopy } from "./offline.ts";
import { OutputCheck } from "./output-check.ts";
import { requestEnvironment } from "./personal-overrides.ts";
import { dieOf } from "./processes.ts";
import { removeAbandonedFiles, ValueFiles } from "./value-files.ts";
import { SeenVersions } from "../../client/steady-source.ts";

export interface RunPlan {
  readonly argv: readonly string[];
  readonly sources: Sources;
  readonly copy: OfflineCopy | undefined;
  /** True for a log and false for data. Undefined if the caller has not said which it is. */
  readonly mask: boolean | undefined;
  /** The descriptors above 2 that the wrapper inherited. */
  readonly descriptors: readonly number[];
  /** Present with --watch. */
  readonly watch: { readonly intervalMs: number; readonly stopTimeoutMs: number } | undefined;
}

/** Throws `SilentExit` for the program's exit code, or does not return. */
export async function supervise(client: HoldfastClient, plan: RunPlan): Promise<void> {
  removeAbandonedFiles();
  const files = new ValueFiles();
  // An uncaught exception skips `finally`, and a death by signal skips this event.
  process.once("exit", files.remove);
  const supervisor = new Supervisor(client, plan, files);
  const ending = await supervisor.run().finally(files.remove);
  const problem = supervisor.output.findProblem();
  if (problem !== undefined) printErr(`holdfast: ${problem}\n`);
  if (typeof ending === "string") dieOf(ending);
  if (ending !== 0) throw new SilentExit(ending);
  if (problem !== undefined) throw new SilentExit(1);
}

class Supervisor {
  readonly output = new OutputCheck();
  readonly #client: HoldfastClient;
  readonly #plan: RunPlan;
  readonly #files: ValueFiles;
  readonly #watching = new AbortController();
  /** The latest attempt's resolver, which knows the secrets that the environment depends on. */
  #resolver: Resolver;
  readonly #versions: SeenVersions;
  /** What the prefixes have matched so far. */
  readonly #listing: Listing;
  #child: Child | undefined;
  #isRestarting = false;
  /** A signal to end that arrived during a restart. */
  #interruption: NodeJS.Signals | undefined;
  #lastWarning = "";

  constructor(client: HoldfastClient, plan: RunPlan, files: ValueFiles) {
    this.#files = files;
    this.#client = client;
    this.#plan = plan;
    this.#listing = new Listing(client, async (request) =>
      this.#versions.environment(
        await (plan.copy?.load(client, request) ?? requestEnvironment(client, request)),
      ),
    );
    this.#versions = new SeenVersions(plan.sources.warn);
    this.#resolver = new Resolver(client);
  }

  async run(): Promise<Ending> {
    const { watch, descriptors } = this.#plan;
    const { asFiles = [] } = this.#plan.sources;
    // PID 1 gets no signal for which it has no handler. Any other process may yet be replaced, and
    // would lose a signal that it has caught but not handled.
    const late = process.pid === 1 ? [] : ["SIGTERM", "SIGINT", "SIGHUP"];
    this.#handle(forwarded.filter((signal) => !late.includes(signal)));
    let launch = await this.#prepare();
    if (watch === undefined) this.#client.close();
    if (asFiles.length === 0) replaceProcess(launch);
    this.#handle(forwarded.filter((signal) => late.includes(signal)));
    for (;;) {
      const environment = this.#files.write(asFiles, launch.environment);
      const child = (this.#child = await Child.start({ ...launch, environment }));
      this.#isRestarting = false;
      if (this.#interruption !== undefined) await child.forward(this.#interruption);
      if (watch === undefined) {
        // A lock or a pipe must be released when the program closes it.
        for (const fd of descriptors) closeSync(fd);
        return child.ended;
      }
      const next = await this.#nextLaunch(child, launch, watch.intervalMs);
      if (next === undefined) return child.ended;
      this.#isRestarting = true;
      await child.stop(watch.stopTimeoutMs);
      if (this.#interruption !== undefined) return this.#interruption;
      launch = next;
    }
  }

  #handle(signals: readonly NodeJS.Signals[]): void {
    for (const signal of signals) process.on(signal, this.#onSignal.bind(this, signal));
  }

  #onSignal(signal: NodeJS.Signals): void {
    const die = (): void => {
      this.#files.remove();
      dieOf(signal);
    };
    const isTerminating = terminating.includes(signal);
    if (this.#isRestarting && isTerminating) this.#interruption = signal;
    // A program that is shutting down is not started again.
    if (signal === "SIGTERM") this.#watching.abort();
    if (this.#child?.hasExited === false) void this.#child.forward(signal);
    // An exited child's ending is about to be reported, and Ctrl-C may reach us after it.
    else if (this.#child === undefined && isTerminating) die();
    else if (isTerminating && !this.#isRestarting) setTimeout(die, 2_000).unref();
  }

  async #prepare(): Promise<Launch> {
    const { argv, sources, copy, mask, descriptors, watch } = this.#plan;
    // Only a single read keeps a region that is back from an outage from serving an old value.
    const server = watch === undefined ? this.#listing : this.#client;
    const reads: SecretSource = {
      getSecretValue: (request) => copy?.read(server, request) ?? server.getSecretValue(request),
    };
    const steady = watch === undefined ? reads : this.#versions.steady(reads);
    const source: ReferenceSource = {
      getSecretValue: async (request) =>
        this.#listing.loaded(request) ?? steady.getSecretValue(request),
      getEnvironment: (request) => this.#client.getEnvironment(request),
    };
    const naming = sources.environment ? "environment" : "keys";
    const resolver = (this.#resolver = new Resolver(source, naming));
    const environment = await buildEnvironment(sources, this.#listing, resolver).catch(
      (error: unknown) => {
        copy?.deleteIfDenied(error);
        throw error;
      },
    );
    copy?.save();
    for (const notice of watch === undefined ? resolver.expiryNotices : []) {
      sources.warn(
        `${notice} With --watch, the program is restarted in time if there is a new one.`,
      );
    }
    const patterns = mask === false ? [] : patternsFor(resolver.revealed);
    const onOutput =
      mask === undefined ? this.output.recorder(resolver.revealed, environment) : undefined;
    // The kernel does not let a signal without a handler end PID 1, so the program must not be it.
    const isSupervised = watch !== undefined || process.pid === 1;
    return { argv, environment, patterns, onOutput, descriptors, isSupervised };
  }

  /** Waits for a complete environment that differs. Undefined if the program ends first. */
  async #nextLaunch(
    child: Child,
    current: Launch,
    intervalMs: number,
  ): Promise<Launch | undefined> {
    const done = new AbortController();
    const signal = AbortSignal.any([done.signal, this.#watching.signal]);
    const prefixes = (): string[] => [
      ...this.#plan.sources.prefixes,
      ...this.#listing.watchPrefixes,
    ];
    let next: Launch | undefined;
    const refreshing = refreshOnChange(
      {
        source: this.#client,
        intervalMs: () => this.#versions.pauseMs(intervalMs),
        isRelevant: (change) =>
          dependsOn(this.#resolver, change) ||
          prefixes().some((prefix) => change.name?.startsWith(prefix) === true),
        refresh: async () => {
          const launch = await untilStable(
            current,
            () => this.#prepareOrWarn(signal),
            (one, other) => changedNames(one, other).length === 0,
          );
          if (launch === undefined || signal.aborted || child.hasExited) return;
          const changed = changedNames(current, launch);
          if (changed.length === 0) return;
          printErr(
            `holdfast: Restarting, because of a change to ${oneLine(changed.join(", "))}.\n`,
          );
          next = launch;
          done.abort();
        },
      },
      signal,
    );
    await Promise.race([refreshing, child.ended]);
    done.abort();
    return next;
  }

  async #prepareOrWarn(signal: AbortSignal): Promise<Launch | undefined> {
    try {
      const launch = await this.#prepare();
      if (this.#lastWarning !== "") printErr("holdfast: The secrets can be read again.\n");
      this.#lastWarning = "";
      return launch;
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!(isCallError(error) || error instanceof ResolveError)) throw error;
      // A message has the ID of its request, and a denial that of its decision.
      const warning = error.message.replace(/[\da-f-]{16,}/g, "");
      if (warning === this.#lastWarning) return undefined;
      this.#lastWarning = warning;
      const reason = oneLine(error.message).replace(/\.$/, "");
      printErr(`holdfast: ${reason}. The program keeps running with its current values.\n`);
      return undefined;
    }
  }
}

function changedNames(one: Launch, other: Launch): string[] {
  const [before, after] = [one.environment, other.environment];
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  const changed = [...names].filter((name) => before[name] !== after[name]);
  // A program's output is masked with the patterns that it was started with.
  const isMoreMasked = other.patterns.length > one.patterns.length;
  return changed.length === 0 && isMoreMasked ? ["what is marked as a setting"] : changed;
}
