// `holdfast cluster exposed`: what remains to be changed after `server restore --new-keys`.
import type { Command } from "commander";
import { byCredential, placesIn, type Credential } from "../../contract/incidents/credentials.ts";
import { leftOutNote } from "../../contract/sensitive.ts";
import type { Exposure, ListExposuresResponse } from "../../generated/public-contract.ts";
import { command, wholeNumber } from "../core/command.ts";
import { formatOf, isStructured, printWarning, reply, showProgress } from "../core/output.ts";
import { pagesOf } from "../../contract/pages.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { isCallError } from "../core/errors.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

interface Options {
  readonly limit: number;
  readonly failIfAny?: true;
  readonly includePlain?: true;
}

const neverReplaced = `This region's keys were never replaced, so nothing was examined. The list begins with ${quotedCommand("server restore", { newKeys: true })} or ${quotedCommand("region forget", { stolen: true })}.`;

export const exposedCommand = command(
  "cluster exposed",
  "list what stolen or replaced keys still reveal",
  "--fail-if-any",
)
  .option("--limit <count>", "show this many; all are counted", wholeNumber, 10_000)
  .option("--fail-if-any", "exit with 1 if anything is listed")
  .option("--include-plain", "also list the settings that the tag holdfast:plain marks")
  .call(async (client, { limit, failIfAny, includePlain }: Options, self: Command) => {
    using progress = showProgress("Finding what is exposed");
    const exposures: Exposure[] = [];
    let [count, plain] = [0, 0];
    const isListed = ({ kind }: Exposure): boolean => includePlain ?? kind !== "plain";
    let gap: string | undefined;
    const known = new Set<string>();
    let page: ListExposuresResponse = { exposures: [] };
    for await (const each of pagesOf((nextToken) =>
      client.listExposures({ nextToken, includePlain: true }),
    )) {
      page = each;
      gap ??= each.gap;
      const listed = page.exposures.filter(isListed);
      exposures.push(...listed.slice(0, limit - exposures.length));
      for (const exposure of listed) known.add(keyOf(exposure));
      count += listed.length;
      plain += page.exposures.length - listed.length;
      progress.update(count);
    }
    const { others, gaps } =
      page.keysReplacedAt === undefined
        ? { others: [], gaps: [neverReplaced] }
        : await inOtherRegions(client, (each) => isListed(each) && !known.has(keyOf(each)));
    for (const { Region, Count } of others) {
      printWarning(`${Region} has ${Count} more. Run this command there to list them.`, self);
    }
    const findings = others.reduce((sum, { Count }) => sum + Count, count);
    if (plain > 0) printWarning(leftOutNote(plain), self);
    if (count > limit) {
      printWarning(`Showing ${limit} of ${count}. Raise --limit for more.`, self);
    }
    const output = reply(
      "ListExposuresResponse",
      { ...page, exposures: exposures.map((each) => ({ ...each, parts: [] })) },
      { columns: ["Exposures", "Kind", "Name", "Principal", "Active"] },
    );
    const Credentials = byCredential(exposures).map(rowOf);
    const json = { Count: count, Plain: plain, OtherRegions: others, ...output.json };
    const { Exposures: _each, ...summary } = json as Record<string, unknown>;
    const table = {
      json: { ...summary, Credentials },
      columns: ["Credentials", "Kind", "StillIn", "Principal", "Active"],
    } as const;
    return {
      ...output,
      // Scripts split the lines of the text format.
      ...(formatOf(self) === "table" && { sections: [table] }),
      json: isStructured(self) ? { ...json, Credentials } : json,
      verdict: { findings, gaps: gaps.concat(gap ?? []) },
      isFailure: failIfAny === true && findings > 0,
    };
  });

function rowOf({ digests, holders }: Credential<Exposure>): object {
  const [first] = holders;
  const StillIn = holders.flatMap(({ name = "", parts }) => placesIn(name, parts, digests));
  return { Kind: first?.kind, StillIn, Principal: first?.principal, Active: first?.active };
}

function keyOf({ kind, name }: Exposure): string {
  return `${kind} ${name}`;
}

/** A stolen region may have had secrets that this one never got. */
async function inOtherRegions(client: HoldfastClient, isCounted: (each: Exposure) => boolean) {
  const others: { Region: string; Count: number }[] = [];
  const gaps: string[] = [];
  const asGap = (subject: string) => (error: unknown) => {
    if (!isCallError(error)) throw error;
    gaps.push(`${subject} could not be asked: ${error.message}`);
  };
  const countIn = async (region: string): Promise<void> => {
    let count = 0;
    const { callInRegion } = await import("../../contract/incidents/inquiry.ts");
    const pages = pagesOf((nextToken) =>
      callInRegion(client.callRegion.bind(client), region, "ListExposures", {
        nextToken,
        includePlain: true,
      }),
    );
    let gap: string | undefined;
    for await (const page of pages) {
      count += page.exposures.filter(isCounted).length;
      gap ??= page.gap;
    }
    if (gap !== undefined) gaps.push(`${region}: ${gap}`);
    if (count > 0) others.push({ Region: region, Count: count });
  };
  const links = await client.listRegions({}).catch(asGap("The other regions"));
  for (const { region = "", clusterId } of links?.regions ?? []) {
    if (clusterId && links?.identityRegions.includes(region)) {
      await countIn(region).catch(asGap(region));
    }
  }
  return { others, gaps };
}
