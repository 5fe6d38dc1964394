// Keeps rendered templates current. One pass reads the secrets of all templates, puts every changed
// file in place, and then runs the commands. No file changes while a command runs.
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "pino";
import type { StagedFile } from "../base/rendered-file.ts";
import { HoldfastError, isOutage } from "../client/call-errors.ts";
import { ResolveError } from "../contract/references.ts";
import { dependsOn, refreshOnChange, untilStable } from "../client/refresh-loop.ts";
import { Resolver, type ReferenceSource } from "../client/resolver.ts";
import { stageRendered } from "../client/template-file.ts";
import { Commands } from "./commands.ts";
import type { TemplateFile } from "./settings.ts";
import { SeenVersions } from "../client/steady-source.ts";

const intervalMs = 10_000;
/** The limit for all rendered files together. Three passes are in memory at a time. */
const maxBytes = 128 * 1024 * 1024;

/** By destination. A template that cannot be rendered is absent. */
type Contents = ReadonlyMap<string, Buffer>;

export class Templates {
  readonly #log: Logger;
  readonly #stop: AbortSignal;
  readonly #commands: Commands;
  readonly #versions: SeenVersions;
  /** Destinations that this process has brought up to date, together with their group. */
  readonly #rendered = new Set<string>();
  /** Destinations for which the latest response of the server was a denial. */
  readonly #denied = new Set<string>();
  #files: readonly TemplateFile[];
  /** The secrets that the latest pass read. Only changes to these trigger a refresh. */
  #resolvers: readonly Pick<Resolver, "secretIds" | "sources">[] = [];
  #contents: Contents = new Map();

  /** After `stop`, no command starts, and one that runs gets a moment to finish. */
  constructor(files: readonly TemplateFile[], log: Logger, stop: AbortSignal) {
    this.#files = files;
    this.#log = log;
    this.#stop = stop;
    this.#commands = new Commands(log);
    this.#versions = new SeenVersions((message) => {
      log.warn(message);
    });
  }

  /** Call only while `run` is not in progress. */
  configure(files: readonly TemplateFile[]): void {
    this.#files = files;
    this.#denied.clear();
  }

  get areRendered(): boolean {
    return this.#files.every(({ destination }) => this.#rendered.has(destination));
  }

  findProblem(): string | undefined {
    if (!this.areRendered) return "a template is not rendered";
    return this.#denied.size > 0 ? "access denied" : undefined;
  }

  /** Resolves when `signal` has aborted and no command runs any more. */
  async run(source: Required<ReferenceSource>, signal: AbortSignal): Promise<void> {
    while (this.#files.length === 0 && !signal.aborted) {
      await sleep(intervalMs, undefined, { signal }).catch(() => undefined);
    }
    if (signal.aborted) return;
    const getEnvironment = source.getEnvironment.bind(source);
    const steady = { ...this.#versions.steady(source), getEnvironment };
    const refresh = (): Promise<void> => this.#refresh(steady);
    await refresh();
    await refreshOnChange(
      {
        source,
        intervalMs: () => this.#versions.pauseMs(intervalMs),
        refresh,
        isRelevant: (change) => this.#resolvers.some((resolver) => dependsOn(resolver, change)),
      },
      signal,
    );
  }

  async #refresh(source: ReferenceSource): Promise<void> {
    const failures = new Map<string, string>();
    const contents = await untilStable(
      this.#contents,
      () => this.#render(source, failures),
      isDeepStrictEqual,
    );
    for (const [destination, reason] of failures) this.#reportFailure(destination, reason);
    const groups = groupsOf(this.#files);
    if (contents !== undefined) {
      this.#contents = contents;
      this.#write(groups, contents);
    }
    const whole = groups.filter((group) =>
      group.every(({ destination }) => this.#rendered.has(destination)),
    );
    await Promise.all(whole.map((group) => this.#commands.runIfDue(group, this.#stop)));
  }

  /** Returns undefined during an outage: a partial result could mix old and new values. */
  async #render(
    source: ReferenceSource,
    failures: Map<string, string>,
  ): Promise<Contents | undefined> {
    const contents = new Map<string, Buffer>();
    const readers = this.#files.map((file) => ({ ...file, resolver: new Resolver(source) }));
    failures.clear();
    this.#resolvers = readers.map(({ resolver: { secretIds, sources } }) => ({
      secretIds,
      sources,
    }));
    for (const { resolver, template } of readers) resolver.prefetch(template);
    let bytes = 0;
    for (let next = readers.shift(); next !== undefined; next = readers.shift()) {
      try {
        const content = await next.resolver.render(next.template);
        bytes += content.length;
        if (bytes > maxBytes) {
          throw new ResolveError(`All templates together exceed ${maxBytes} bytes`);
        }
        contents.set(next.destination, content);
        this.#denied.delete(next.destination);
      } catch (error) {
        if (!(error instanceof HoldfastError || error instanceof ResolveError)) throw error;
        failures.set(next.destination, error.message);
        if (error instanceof HoldfastError && isOutage(error.code)) return undefined;
        const isDenied =
          error instanceof HoldfastError && error.awsType === "AccessDeniedException";
        this.#denied[isDenied ? "add" : "delete"](next.destination);
      }
    }
    return contents;
  }

  /** Stages all files before it commits any, so that they change in quick succession. */
  #write(groups: readonly (readonly TemplateFile[])[], contents: Contents): void {
    const staged = new Map(this.#files.map((file) => [file, this.#stage(file, contents)]));
    try {
      const changing = (file: TemplateFile): boolean => staged.get(file)?.state !== "same";
      const complete = groups.filter((group) =>
        group.every((file) => staged.get(file) !== undefined),
      );
      for (const file of groups.filter((group) => !complete.includes(group)).flat()) {
        if (staged.get(file) === undefined || !changing(file)) continue;
        this.#reportFailure(file.destination, "another template with the same command has failed");
      }
      for (const file of complete.flat().filter(changing)) this.#commands.markDue(file);
      for (const group of complete) this.#commitGroup(group, staged);
    } finally {
      for (const each of staged.values()) each?.[Symbol.dispose]();
    }
  }

  #stage(file: TemplateFile, contents: Contents): StagedFile | undefined {
    const content = contents.get(file.destination);
    try {
      if (content !== undefined) makeFolder(file.destination);
      const staged = content && stageRendered(content, file);
      if (staged?.state !== "stream") return staged;
      this.#reportFailure(file.destination, "it is not a regular file");
    } catch (error) {
      this.#reportFailure(file.destination, (error as ResolveError).message);
    }
    return undefined;
  }

  /** If a file fails, the group's earlier files are restored to their previous content. */
  #commitGroup(
    group: readonly TemplateFile[],
    staged: ReadonlyMap<TemplateFile, StagedFile | undefined>,
  ): void {
    for (const [at, file] of group.entries()) {
      try {
        staged.get(file)?.commit();
      } catch (error) {
        this.#rendered.delete(file.destination);
        this.#reportFailure(file.destination, (error as ResolveError).message);
        for (const done of group.slice(0, at)) this.#restore(done, staged.get(done)?.previous);
        return;
      }
    }
    for (const file of group) this.#reportRendered(file, staged.get(file));
  }

  #restore(file: TemplateFile, previous: Buffer | undefined): void {
    try {
      using staged = previous && stageRendered(previous, file);
      staged?.commit();
    } catch (error) {
      this.#reportFailure(file.destination, (error as ResolveError).message);
    }
  }

  #reportRendered({ destination }: TemplateFile, staged: StagedFile | undefined): void {
    if (staged?.state !== "same") this.#log.info({ destination }, "Rendered a template");
    this.#rendered.add(destination);
  }

  #reportFailure(destination: string, reason: string): void {
    if (!this.#stop.aborted) {
      this.#log.error({ destination, reason }, "Failed to render a template");
    }
  }
}

/** A volume, or /run after a reboot, begins empty. */
function makeFolder(destination: string): void {
  try {
    mkdirSync(dirname(destination), { recursive: true, mode: 0o755 });
  } catch {
    // Reported by the write.
  }
}

/** Templates with the same command belong together. One without a command is alone. */
function groupsOf(files: readonly TemplateFile[]): readonly (readonly TemplateFile[])[] {
  const groups = new Map<string, TemplateFile[]>();
  for (const file of files) {
    const key = JSON.stringify(file.command?.argv ?? file.destination);
    groups.set(key, [...(groups.get(key) ?? []), file]);
  }
  return [...groups.values()];
}
