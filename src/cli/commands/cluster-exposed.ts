// `holdfast cluster exposed`: what remains to be changed after `server restore --new-keys`.
import type { Command } from "commander";
import { Acceptance, unrecordedAcceptance } from "../../contract/incidents/acceptance.ts";
import { byCredential, placesIn, type Credential } from "../../contract/incidents/credentials.ts";
import { leftOutNote } from "../../contract/sensitive.ts";
import type { Exposure, ListExposuresResponse } from "../../generated/public-contract.ts";
import { collect, command, wholeNumber } from "../core/command.ts";
import { formatOf, isStructured, printWarning, reply, showProgress } from "../core/output.ts";
import { pagesOf } from "../../contract/pages.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { isCallError } from "../core/errors.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

interface Options {
  readonly accept?: readonly string[];
  readonly limit: number;
  readonly failIfAny?: true;
  readonly includePlain?: true;
}

const unverified = "changed, not verified";
const neverReplaced = `This region's keys were never replaced, so nothing was examined. The list begins with ${quotedCommand("server restore", { newKeys: true })} or ${quotedCommand("region forget", { stolen: true })}.`;

export const exposedCommand = command(
  "cluster exposed",
  "list what stolen or replaced keys still reveal",
  "--fail-if-any",
)
  .option("--limit <count>", "show this many; all are counted", wholeNumber, 10_000)
  .option("--fail-if-any", "exit with 1 if anything is listed")
  .option(
    "--accept <name>",
    "acknowledge a row or a gap that you have checked; repeatable",
    collect,
  )
  .option("--include-plain", "also list the settings that the tag holdfast:plain marks")
  .call(async (client, { limit, failIfAny, includePlain, accept }: Options, self: Command) => {
    using progress = showProgress("Finding what is exposed");
    const acceptance = new Acceptance(accept);
    const isListed = ({ kind = "", name = "", isUnverified }: Exposure): boolean =>
      (includePlain ?? kind !== "plain") &&
      !acceptance.takes(name, isUnverified ? unverified : kind);
    const exposures: Exposure[] = [];
    const settings: Exposure[] = [];
    let count = 0;
    let gap: string | undefined;
    const known = new Set<string>();
    let page: ListExposuresResponse = { exposures: [] };
    for await (const each of pagesOf((nextToken) =>
      client.listExposures({ nextToken, includePlain: true, accepted: accept }),
    )) {
      page = each;
      gap ??= accept && !each.isAcknowledged ? unrecordedAcceptance : each.gap;
      const listed = page.exposures.filter(isListed);
      exposures.push(...listed.slice(0, limit - exposures.length));
      for (const exposure of listed) known.add(keyOf(exposure));
      count += listed.length;
      settings.push(...page.exposures.filter(({ kind }) => !includePlain && kind === "plain"));
      progress.update(count);
    }
    const { others, gaps } =
      page.keysReplacedAt === undefined
        ? { others: [], gaps: [neverReplaced] }
        : await inOtherRegions(
            client,
            acceptance,
            (each) => isListed(each) && !known.has(keyOf(each)),
          );
    for (const { Region, Count } of others) {
      printWarning(`${Region} has ${Count} more. Run this command there to list them.`, self);
    }
    const findings = others.reduce((sum, { Count }) => sum + Count, count);
    for (const note of [...notesOn(settings), ...acceptance.notes]) printWarning(note, self);
    if (count > limit) {
      printWarning(`Showing ${limit} of ${count}. Raise --limit for more.`, self);
    }
    const output = reply(
      "ListExposuresResponse",
      {
        ...page,
        isAcknowledged: undefined,
        exposures: exposures.map((each) => ({ ...each, parts: [] })),
      },
      { columns: ["Exposures", "Kind", "Name", "Principal", "Active"] },
    );
    const Credentials = byCredential(exposures).map(rowOf);
    const json = { Count: count, Plain: settings.length, OtherRegions: others, ...output.json };
    const { Exposures: _each, ...summary } = json as Record<string, unknown>;
    const table = {
      json: { ...summary, Credentials },
      columns: ["Credentials", "Kind", "StillIn", "Principal", "Active"],
    } as const;
    const accepted = accept && { Accepted: acceptance.rows };
    for (const { Name, What } of acceptance.rows) printWarning(`Accepted ${Name}: ${What}`, self);
    return {
      ...output,
      // Scripts split the lines of the text format.
      ...(formatOf(self) === "table" && { sections: [table] }),
      json: isStructured(self) ? { ...json, Credentials, ...accepted } : json,
      verdict: { findings, gaps: gaps.concat(gap ?? []) },
      isFailure: failIfAny === true && findings > 0,
    };
  });

function notesOn(settings: readonly Exposure[]): string[] {
  const byHand = settings.filter(({ hasAutoMark }) => !hasAutoMark).map(({ name = "" }) => name);
  return settings.length > 0 ? [leftOutNote(settings.length, byHand)] : [];
}

function rowOf({ digests, holders }: Credential<Exposure>): object {
  const [first] = holders;
  const StillIn = holders.flatMap(({ name = "", parts, isUnverified }) =>
    isUnverified ? `${name} (${unverified})` : placesIn(name, parts, digests),
  );
  return { Kind: first?.kind, StillIn, Principal: first?.principal, Active: first?.active };
}

function keyOf({ kind, name }: Exposure): string {
  return `${kind} ${name}`;
}

/** A stolen region may have had secrets that this one never got. */
async function inOtherRegions(
  client: HoldfastClient,
  acceptance: Acceptance,
  isCounted: (each: Exposure) => boolean,
) {
  const others: { Region: string; Count: number }[] = [];
  const gaps: string[] = [];
  const asGap = (subject: string) => (error: unknown) => {
    if (!isCallError(error)) throw error;
    const gap = `${subject} could not be asked: ${error.message}`;
    if (!acceptance.takes(subject, gap)) gaps.push(gap);
  };
  const countIn = async (region: string): Promise<void> => {
    let count = 0;
    const { callInRegion } = await import("../../contract/incidents/inquiry.ts");
    const pages = pagesOf((nextToken) =>
      callInRegion(client.callRegion.bind(client), region, "ListExposures", {
        nextToken,
        includePlain: true,
        accepted: acceptance.names,
      }),
    );
    let gap: string | undefined;
    for await (const page of pages) {
      count += page.exposures.filter(isCounted).length;
      gap ??= page.gap;
    }
    if (gap !== undefined && !acceptance.takes(region, gap)) gaps.push(`${region}: ${gap}`);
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
