// `holdfast cluster exposed`: what remains to be changed after `server restore --new-keys`.
import type { Command } from "commander";
import { leftOutNote } from "../../contract/sensitive.ts";
import type { Exposure, ListExposuresResponse } from "../../generated/public-contract.ts";
import { command, wholeNumber } from "../core/command.ts";
import { printWarning, reply, showProgress } from "../core/output.ts";

interface Options {
  readonly limit: number;
  readonly failIfAny?: true;
  readonly includePlain?: true;
}

const neverReplaced =
  'This region\'s keys were never replaced, so nothing was examined. The list begins with "holdfast server restore --new-keys" or "holdfast region forget --stolen".';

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
    let page: ListExposuresResponse | undefined;
    do {
      page = await client.listExposures({ nextToken: page?.nextToken, includePlain: true });
      const listed = page.exposures.filter(({ kind }) => includePlain ?? kind !== "plain");
      exposures.push(...listed.slice(0, limit - exposures.length));
      count += listed.length;
      plain += page.exposures.length - listed.length;
      progress.update(count);
    } while (page.nextToken !== undefined);
    if (plain > 0) printWarning(leftOutNote(plain), self);
    if (count > limit) {
      printWarning(`Showing ${limit} of ${count}. Raise --limit for more.`, self);
    }
    const output = reply(
      "ListExposuresResponse",
      { ...page, exposures },
      { columns: ["Exposures", "Kind", "Name", "Principal", "Active"] },
    );
    return {
      ...output,
      json: { Count: count, Plain: plain, ...output.json },
      verdict: { findings: count, gaps: page.keysReplacedAt === undefined ? [neverReplaced] : [] },
      isFailure: failIfAny === true && count > 0,
    };
  });
