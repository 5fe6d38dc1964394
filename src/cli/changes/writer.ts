// Sends every write of secrets that a command makes, and has the server check it against the
// environments that it reaches. The lint rule `no-unchecked-write` leaves a command no other way.
//
// Suppose that a command deletes `shared/HOST`, to which `shop/prod/URL` refers:
//
// - A person on a terminal sees that and is asked. A script gets a warning, and the write is made.
// - If `shop/prod/` is protected, the person must type its name. A script fails, unless it has
//   passed --override-protection.
//
// Most commands first show a whole plan with `consentTo` (effect.ts). That function returns a
// `Writer` which knows what the user has accepted, so that nobody is asked twice.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient, ReplyFrom, RequestTo } from "../../client/client.ts";
import { overrideWord } from "../../features/environments/shared/effect.ts";
import type { GuardedMethod, GuardedRequest } from "../../contract/api-client.ts";
import {
  sendInBatches,
  splitIntoBatches,
  type Change,
  type ChangeResult,
  type OnProgress,
} from "../core/batches.ts";
import { isCallError, UsageError } from "../core/errors.ts";
import { confirm, mayPrompt, promptForLine } from "../core/input.ts";
import { printWarning } from "../core/output.ts";
import { overrideAdvice } from "../../contract/errors/environments.ts";

export type Reply<Method extends GuardedMethod> = Awaited<ReturnType<HoldfastClient[Method]>>;

/** Says what the user has seen and accepted before the write is sent. */
export interface Accepted {
  readonly breaks?: boolean;
  readonly override?: boolean;
  /**
   * This is present if the user cannot accept that an environment stops resolving. The server then
   * rejects such a batch. Each entry is a list of folders that counts as an environment too.
   */
  readonly mustResolve?: readonly (readonly string[])[] | undefined;
}

type WriteOptions = Readonly<Record<"rejectBreaks" | "overrideProtection", boolean>>;

export function hasOverrideFlag(self: Command): boolean {
  return self.optsWithGlobals()["overrideProtection"] === true;
}

/** Throws `UsageError` unless the person types `word`. The flag --yes never skips this question. */
export async function confirmOverride(word: string): Promise<void> {
  const typed = await promptForLine(`To override the protection, type ${word}: `);
  // The warning above the prompt has the environment's name with its final slash.
  if (overrideWord(typed) === word) return;
  throw new UsageError(`Nothing was changed: type "${word}" to override the protection`);
}

export class Writer {
  readonly #client: HoldfastClient;
  readonly #self: Command;
  readonly #accepted: Accepted;

  constructor(client: HoldfastClient, self: Command, accepted: Accepted = {}) {
    this.#client = client;
    this.#self = self;
    this.#accepted = accepted;
  }

  /** Throws `UsageError` if a person declines. */
  async send<Method extends GuardedMethod>(
    method: Method,
    request: GuardedRequest<Method>,
  ): Promise<Reply<Method>> {
    const { breaks, override, mustResolve } = this.#accepted;
    let options: WriteOptions = {
      rejectBreaks: breaks !== true && mustResolve === undefined,
      overrideProtection: override === true || hasOverrideFlag(this.#self),
    };
    const call = this.#client[method].bind(this.#client) as (sent: object) => Promise<unknown>;
    // Each repetition follows a change of one option, so there are at most three calls.
    for (;;) {
      try {
        return (await call({ ...request, ...options })) as Reply<Method>;
      } catch (error) {
        options = await this.#decideAfter(error, options);
      }
    }
  }

  /** Returns the options with which to repeat a rejected write, or throws. */
  async #decideAfter(error: unknown, options: WriteOptions): Promise<WriteOptions> {
    if (!isCallError(error)) throw error;
    const mayAsk = mayPrompt(this.#self);
    if (error.code === "environment_protected" && !options.overrideProtection && mayAsk) {
      printErr(`${oneLine(error.message.replace(overrideAdvice, ""))}\n`);
      await confirmOverride(overrideWord(error.environment));
      return { ...options, overrideProtection: true };
    }
    if (error.code !== "environments_broken" || !options.rejectBreaks) throw error;
    printWarning(error.message, this.#self);
    if (mayAsk) await confirm({}, "yes");
    return { ...options, rejectBreaks: false };
  }

  /** Applies any number of changes, and returns one result for each. */
  apply(changes: readonly Change[], onProgress?: OnProgress): Promise<readonly ChangeResult[]> {
    const { mustResolve: lists } = this.#accepted;
    const check = lists && {
      checkEnvironments: true,
      plainEnvironments: lists.map((folders) => ({ folders })),
    };
    const send = (request: RequestTo<"ChangeSecrets">) =>
      this.send("changeSecrets", { ...request, ...check });
    return sendInBatches(send, changes, { onProgress });
  }

  /** Has the server authorize and validate the changes, and changes nothing. */
  async dryRun(changes: readonly Change[], onProgress?: OnProgress): Promise<void> {
    const batchCount = splitIntoBatches(changes).length;
    const send = (request: RequestTo<"ChangeSecrets">) => this.dryRunBatch(request, batchCount);
    await sendInBatches(send, changes, { dryRun: true, onProgress });
  }

  /**
   * Makes the dry run of one of `batchCount` batches. It fails if a protected environment would
   * reject the batch, unless a person can be asked when it is applied. With several batches it
   * fails now, because a later question would leave the earlier batches applied.
   */
  async dryRunBatch(
    request: RequestTo<"ChangeSecrets">,
    batchCount: number,
  ): Promise<ReplyFrom<"ChangeSecrets">> {
    const overrideProtection =
      hasOverrideFlag(this.#self) || (batchCount === 1 && mayPrompt(this.#self));
    try {
      return await this.#client.changeSecrets({ ...request, dryRun: true, overrideProtection });
    } catch (error) {
      if (batchCount > 1 && isCallError(error) && error.code === "environment_protected") {
        error.message += ` This is one of ${batchCount} batches, and was checked without the others. If it depends on them, first apply only the changes that concern that environment.`;
      }
      throw error;
    }
  }
}
