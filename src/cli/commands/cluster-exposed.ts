// `holdfast cluster exposed`: what remains to be changed after `server restore --new-keys`.
import type { Command } from "commander";
import type { Exposure, ListExposuresResponse } from "../../generated/public-contract.ts";
import { command, wholeNumber } from "../core/command.ts";
import { printWarning, reply, showProgress } from "../core/output.ts";

export const exposedCommand = command(
  "cluster exposed",
  "list what the keys from before a restore with --new-keys still reveal",
  "--fail-if-any",
)
  .option("--limit <count>", "show this many; all are counted", wholeNumber, 10_000)
  .option("--fail-if-any", "exit with 1 unless the keys were replaced and the list is empty")
  .call(
    async (client, { limit, failIfAny }: { limit: number; failIfAny?: true }, self: Command) => {
      using progress = showProgress("Finding what is exposed");
      const exposures: Exposure[] = [];
      let count = 0;
      let page: ListExposuresResponse | undefined;
      do {
        page = await client.listExposures({ nextToken: page?.nextToken });
        exposures.push(...page.exposures.slice(0, limit - exposures.length));
        count += page.exposures.length;
        progress.update(count);
      } while (page.nextToken !== undefined);
      if (page.keysReplacedAt === undefined) {
        printWarning("This region's keys were never replaced.", self);
      }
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
        json: { Count: count, ...output.json },
        isFailure: failIfAny === true && (count > 0 || page.keysReplacedAt === undefined),
      };
    },
  );
