// Keeps rendered templates current, and runs each one's command after its file has changed.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import type { Logger } from "pino";
import { readFailure } from "../base/text-file.ts";
import { HoldfastError } from "../client/call-errors.ts";
import { withoutOwnCredentials } from "../client/environment.ts";
import { ResolveError, type Template } from "../client/references.ts";
import { dependsOn, refreshOnChange } from "../client/refresh-loop.ts";
import { Resolver } from "../client/resolver.ts";
import type { SecretSource } from "../client/secret-cache.ts";
import { maxTemplateBytes, templateIn, writeRendered } from "../client/template-file.ts";
import type { TemplateConfig } from "./config.ts";

const intervalMs = 10_000;

interface TemplateFile {
  readonly config: TemplateConfig;
  readonly template: Template;
  /** That of the latest attempt. */
  resolver?: Resolver;
  isRendered: boolean;
  /** The file has changed since the last successful command began. */
  needsCommand: boolean;
  command?: Promise<void> | undefined;
}

export class Templates {
  readonly #files: readonly TemplateFile[];
  readonly #source: Required<SecretSource>;
  readonly #log: Logger;

  /** Throws `ResolveError` for a template that is unreadable or malformed. */
  constructor(configs: readonly TemplateConfig[], source: Required<SecretSource>, log: Logger) {
    this.#files = configs.map((config) => ({
      config,
      template: readTemplate(config.source),
      isRendered: false,
      needsCommand: false,
    }));
    this.#source = source;
    this.#log = log;
  }

  get areRendered(): boolean {
    return this.#files.every(({ isRendered }) => isRendered);
  }

  /** Resolves when `signal` has aborted and no command runs any more. */
  async run(signal: AbortSignal): Promise<void> {
    if (this.#files.length === 0) return;
    const refresh = async (): Promise<void> => {
      await Promise.all(this.#files.map((file) => this.#render(file, signal)));
    };
    await refresh();
    await refreshOnChange(
      {
        source: this.#source,
        intervalMs,
        refresh,
        isRelevant: (change) =>
          this.#files.some(({ resolver }) => resolver !== undefined && dependsOn(resolver, change)),
      },
      signal,
    );
    for (const { command } of this.#files) await command;
  }

  async #render(file: TemplateFile, signal: AbortSignal): Promise<void> {
    const { destination } = file.config;
    try {
      file.resolver = new Resolver(this.#source);
      if (writeRendered(await file.resolver.render(file.template), file.config) === "changed") {
        this.#log.info({ destination }, "Rendered a template");
        file.needsCommand = true;
      }
      file.isRendered = true;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof HoldfastError || error instanceof ResolveError)) throw error;
      this.#log.error({ destination, reason: error.message }, "Failed to render a template");
    }
    // A slow command delays no file.
    file.command ??= this.#runCommands(file, signal).finally(() => (file.command = undefined));
  }

  /** A command that fails runs again after the next refresh. */
  async #runCommands(file: TemplateFile, signal: AbortSignal): Promise<void> {
    const { destination } = file.config;
    while (file.needsCommand && !signal.aborted) {
      file.needsCommand = false;
      const reason = await runCommand(file.config, signal);
      if (reason === undefined) continue;
      this.#log.error({ destination, reason }, "The template's command failed");
      file.needsCommand = true;
      return;
    }
  }
}

function readTemplate(file: string): Template {
  let problem = `it is not a regular file of at most ${maxTemplateBytes} bytes`;
  let bytes: Buffer | undefined;
  try {
    const stats = statSync(file);
    if (stats.isFile() && stats.size <= maxTemplateBytes) bytes = readFileSync(file);
  } catch (error) {
    problem = readFailure(error);
  }
  if (bytes === undefined) throw new ResolveError(`Cannot read the template "${file}": ${problem}`);
  return templateIn(bytes, file);
}

/** Why it failed, if it did. Its output is discarded: a syntax error often quotes the file. */
async function runCommand(
  config: TemplateConfig,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { command, command_timeout_seconds: timeout } = config;
  if (command === undefined) return undefined;
  const [program = "", ...args] =
    typeof command === "string" ? ["/bin/sh", "-c", command] : command;
  const env = withoutOwnCredentials(process.env, []);
  const child = spawn(program, args, { env, stdio: "ignore", detached: true });
  const kill = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
    } catch {
      // It has just ended.
    }
  };
  const timer = setTimeout(kill, timeout * 1_000);
  // At shutdown, a reload that is nearly done may finish.
  const hurry = (): void => void setTimeout(kill, 2_000).unref();
  signal.addEventListener("abort", hurry);
  try {
    const [code, killedBy] = (await once(child, "exit")) as [number | null, string];
    if (code === null) return `ended by ${killedBy}; its time limit is ${timeout} s`;
    return code === 0 ? undefined : `exit code ${code}`;
  } catch (error) {
    return readFailure(error);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", hurry);
  }
}
