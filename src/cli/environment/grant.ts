// `access grant` and `access revoke`, with the sources of the environments in their folders.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { findNestedEnvironment, grantTarget } from "../../features/environments/shared/shares.ts";
import { describeRevoked } from "../../features/grants/shared/revocation.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { folderOfReaders } from "../../base/share-holders.ts";
import type { PutGrantResponse } from "../../generated/public-contract.ts";
import { isCallError, UsageError, unlessDenied } from "../core/errors.ts";
import { printEachWarning, printWarning, reply, type Output } from "../core/output.ts";
import { passHazards } from "../core/hazards.ts";
import { findShareHazards } from "../../features/environments/shared/trust-hazards.ts";
import { warnIfMistyped } from "../guesses/names.ts";
import { shareLines, shareMissing } from "../changes/sharing.ts";
import { folderPrefix } from "../../base/folder-prefix.ts";

export interface GrantOptions {
  readonly for?: number;
  readonly withSources?: true;
}

type Level = RequestOf<"PutGrant">["level"];

const maxFolders = 200;

export function until(date: number | undefined): string {
  return date === undefined ? "" : ` until ${new Date(date).toISOString().slice(0, 19)}Z`;
}

export function openingText(alsoOpens: readonly string[] = []): string {
  return alsoOpens.length === 0 ? "" : ` Through shares, this also opens ${alsoOpens.join(", ")}.`;
}

/** One folder's error is thrown. With several folders, the others are still changed. */
async function changeEach<Result>(
  prefixes: readonly string[],
  change: (prefix: string) => Promise<Result>,
  self: Command,
): Promise<ReadonlyMap<string, Result>> {
  if (prefixes.length > maxFolders) throw new UsageError(`Expected at most ${maxFolders} folders`);
  const results = new Map<string, Result>();
  for (const prefix of new Set(prefixes)) {
    try {
      results.set(prefix, await change(prefix));
    } catch (error) {
      if (prefixes.length === 1 || !(isCallError(error) || error instanceof UsageError)) {
        throw error;
      }
      printWarning(`${prefix} failed: ${error.message}`, self);
    }
  }
  return results;
}

function combined(prefixes: readonly string[], outputs: ReadonlyMap<string, Output>): Output {
  const all = [...outputs.values()];
  if (prefixes.length === 1 && all[0] !== undefined) return all[0];
  const [Changed, Failed] = [[...outputs.keys()], prefixes.filter((each) => !outputs.has(each))];
  const summary = `Changed: ${Changed.join(", ") || "nothing"}. Failed: ${Failed.join(", ")}.`;
  return {
    json: { Changed, Failed, Results: all.map(({ json }) => json) },
    text: [...all.map(({ text }) => text), ...(Failed.length > 0 ? [summary] : [])].join("\n"),
    isFailure: Failed.length > 0 || all.some(({ isFailure }) => isFailure === true),
  };
}

/** `access grants` shows a key as `key:ID`, and an alias such as `alias/sops` is a valid folder. */
function warnIfKey(prefixes: string[], commandFor: (key: string) => string, self: Command): void {
  for (const prefix of prefixes.filter((each) => /^(?:key:|alias\/)/.test(each))) {
    const command = commandFor(prefix.replace(/^key:/, ""));
    printWarning(`${prefix} is taken as a folder. If you mean a key, run: ${command}`, self);
  }
}

export async function revokeAccess(
  client: HoldfastClient,
  ...[holder, prefixes, , self]: [string, string[], object, Command]
): Promise<Output> {
  warnIfKey(prefixes, (key) => commandLine("key revoke", key, holder), self);
  // An outer folder comes last, because the caller's own right may depend on its grant.
  const ordered = [...new Set(prefixes)].toSorted((one, other) => depthOf(other) - depthOf(one));
  const revoke = async (prefix: string): Promise<Output> => {
    const laterPrefixes = ordered
      .slice(ordered.indexOf(prefix) + 1)
      .filter((each) => folderPrefix(each) !== undefined);
    const message = await client.deleteGrant({
      holder,
      prefix,
      withInnerGrants: true,
      laterPrefixes,
    });
    printEachWarning(message.warnings, self);
    return reply("DeleteGrantResponse", message, describeRevoked(holder, prefix, message));
  };
  return combined(prefixes, await changeEach(ordered, revoke, self));
}

/** `shop/*` and `shop/` are at the same depth as `shop`, which may be a secret or that folder. */
function depthOf(prefix: string): number {
  return (folderPrefix(prefix) ?? prefix).split("/").length;
}

export async function grantAccess(
  client: HoldfastClient,
  ...[holder, level, prefixes, options, self]: [string, Level, string[], GrantOptions, Command]
): Promise<Output> {
  warnIfKey(prefixes, (key) => commandLine("key grant", key, holder, "decrypt"), self);
  const readers = folderOfReaders(holder);
  if (readers !== undefined && level !== "list") {
    for (const source of prefixes) {
      await passHazards(await findShareHazards(client, { folder: readers, source }), self);
    }
  }
  const granting = new Granting(client, { holder, level, ...options }, self);
  const responses = await changeEach(prefixes, (prefix) => granting.put(level, prefix), self);
  if (readers !== undefined && responses.size > 0) await warnIfMistyped(client, readers, self);
  const outputs = new Map<string, Output>();
  for (const [prefix, response] of responses) {
    await warnIfMistyped(client, response.grant?.prefix ?? prefix, self);
    outputs.set(prefix, await granting.complete(prefix, response));
  }
  return combined(prefixes, outputs);
}

function lineOf({ grant }: PutGrantResponse): string {
  return `${grant?.holder} may ${grant?.level} ${grant?.prefix}${until(grant?.expiresDate)}.${openingText(grant?.alsoOpens)}`;
}

type Wanted = GrantOptions & Pick<RequestOf<"PutGrant">, "holder" | "level">;

class Granting {
  readonly #client: HoldfastClient;
  readonly #wanted: Wanted;
  readonly #self: Command;
  /** The folders and secrets that this command has opened to the holder so far. */
  readonly #opened: string[] = [];

  constructor(client: HoldfastClient, wanted: Wanted, self: Command) {
    this.#client = client;
    this.#wanted = wanted;
    this.#self = self;
  }

  async put(level: Level, prefix: string): Promise<PutGrantResponse> {
    const { holder, for: durationSeconds } = this.#wanted;
    const response = await this.#client.putGrant({ holder, durationSeconds, level, prefix });
    printEachWarning(response.warnings, this.#self);
    this.#opened.push(response.grant?.prefix ?? prefix);
    return response;
  }

  /** Grants the sources that the holder lacks, or offers to share them. */
  async complete(prefix: string, response: PutGrantResponse): Promise<Output> {
    const { holder, level, withSources = false } = this.#wanted;
    const isClosed = (source = ""): boolean =>
      !this.#opened.some((each) =>
        each.endsWith("/") ? source.startsWith(each) : source === each,
      );
    const isLacking = (source: string): boolean =>
      isClosed(source) && !response.unusedSources.includes(source);
    const needed = level === "list" ? level : "read";
    const lines = [lineOf(response)];
    for (const source of withSources ? response.missingSources.filter(isLacking) : []) {
      lines.push(...(await this.#grantSource(needed, source, response)));
    }
    const lacking = response.missingSources.filter(isLacking);
    const missingShares = response.missingShares.filter(({ source }) => isClosed(source));
    if (lacking.length > 0 && !withSources) {
      printWarning(
        `To ${needed} the environments in ${prefix}, ${holder} also needs ${lacking.join(", ")}, from which they take values. Share those with everyone who can read ${prefix}, or, if you manage them, add --with-sources to grant them to ${holder} alone.`,
        this.#self,
      );
      lines.push(
        ...shareLines(await shareMissing(this.#client, missingShares, this.#self), "Shared"),
      );
    }
    const message = {
      ...response,
      missingShares,
      missingSources: response.missingSources.filter(isClosed),
    };
    return {
      ...reply("PutGrantResponse", message, lines.join("\n")),
      isFailure: response.hasRemainingAccess === true || (withSources && lacking.length > 0),
    };
  }

  async #obstacleTo(source: string, granted: string): Promise<string | undefined> {
    const inner = await findNestedEnvironment(this.#client, source, granted);
    if (inner !== undefined) {
      return `it contains the environment ${inner}. Grant it separately if the holder may read that too.`;
    }
    const { holder, level } = this.#wanted;
    const { grants = [] } =
      (await unlessDenied(this.#client.listGrants({ holder, prefix: source }))) ?? {};
    const replaceable = level === "list" ? ["list"] : ["list", "read"];
    const higher = grants.find(
      (each) =>
        each.prefix === source && !each.accessRequestId && !replaceable.includes(each.level ?? ""),
    );
    return higher && `that would replace a temporary grant of ${higher.level}. Share it instead.`;
  }

  async #grantSource(
    level: Level,
    source: string,
    { grant }: PutGrantResponse,
  ): Promise<readonly string[]> {
    let reason: string | undefined;
    try {
      reason = await this.#obstacleTo(source, grant?.prefix ?? "");
      if (reason === undefined) {
        return [lineOf(await this.put(level, await grantTarget(this.#client, source)))];
      }
    } catch (error) {
      if (!isCallError(error)) throw error;
      reason = error.message;
    }
    printWarning(`Cannot grant ${source}: ${reason}`, this.#self);
    return [];
  }
}
