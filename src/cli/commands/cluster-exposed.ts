// `holdfast cluster exposed`: what remains to be changed after `server restore --new-keys`.
import type { Command } from "commander";
import {
  groupByCredential,
  nameMatchingFields,
  unverified,
  type Credential,
} from "../../features/incidents/shared/credentials.ts";
import type { TheftReport } from "../../features/incidents/shared/theft.ts";
import type { Exposure } from "../../generated/public-contract.ts";
import { command, wholeNumber } from "../core/command.ts";
import {
  formatOf,
  isStructured,
  printWarning,
  reply,
  showProgress,
  type Output,
} from "../core/output.ts";
import {
  acceptedBy,
  checklistOptions,
  withChecklist,
  type ChecklistFlags,
  callsOf,
} from "./checklist.ts";

interface Options extends ChecklistFlags {
  readonly limit: number;
  readonly includePlain?: true;
}

export const exposedCommand = command(
  "cluster exposed",
  "print a checklist of what stolen or replaced keys reveal",
  "",
  "--accept prod/",
)
  .option("--limit <count>", "show this many; all are counted", wholeNumber, 10_000)
  .addOptions(checklistOptions)
  .option(
    "--include-plain",
    "treat values tagged holdfast:plain (non-secret settings) as credentials too",
  )
  .call(async (client, options: Options, self: Command) => {
    const { Inquiry } = await import("../../features/incidents/shared/inquiry.ts");
    const { theft } = await import("../../features/incidents/shared/theft.ts");
    using progress = showProgress("Finding what is exposed");
    const inquiry = new Inquiry({
      onProgress: (count) => {
        progress.update(count);
      },
      call: callsOf(client),
    });
    const report = await theft(inquiry, { ...options, accept: await acceptedBy(options) });
    for (const warning of warningsOf(report, options)) printWarning(warning, self);
    const stored = outputOf(report, self);
    // Scripts split the lines of the text format.
    if (formatOf(self) === "text") return stored;
    const output = withChecklist(stored, report.checklist);
    const { verdict, possiblyUsedKeys: PossiblyUsedKeys } = report;
    return { ...output, json: { ...output.json, Open: verdict.findings, PossiblyUsedKeys } };
  });

function warningsOf({ stored, notes, verdict }: TheftReport, { limit }: Options) {
  const count = Math.max(stored.count, verdict.findings);
  return [
    ...stored.others.map(
      ({ Region, Count }) => `${Region} has ${Count} more. Run this command there to list them.`,
    ),
    ...notes,
    ...(count > limit ? [`Showing ${limit} of ${count}. Raise --limit for more.`] : []),
  ];
}

/** The part of the output that says what is still stored. */
function outputOf(report: TheftReport, self: Command): Output {
  const { exposures, count, plain, others, ...page } = report.stored;
  const output = reply(
    "ListExposuresResponse",
    { ...page, exposures: exposures.map((each) => ({ ...each, parts: [] })) },
    { columns: ["Exposures", "Kind", "Name", "Principal", "Active"] },
  );
  const Credentials = groupByCredential(exposures).map(rowOf);
  const json = { Count: count, Plain: plain, OtherRegions: others, ...output.json };
  const columns = ["Credentials", "Kind", "StillIn", "Principal", "Active"] as const;
  const Accepted = report.tables[0]?.rows;
  for (const { Name, What } of formatOf(self) === "text" ? (Accepted ?? []) : []) {
    printWarning(`Accepted ${String(Name)}: ${String(What)}`, self);
  }
  return {
    ...output,
    ...(formatOf(self) === "table" &&
      count > 0 && { sections: [{ json: { Credentials }, columns }] }),
    json: isStructured(self) ? { ...json, Credentials, ...(Accepted && { Accepted }) } : json,
    verdict: report.verdict,
  };
}

function rowOf({ digests, holders }: Credential<Exposure>): object {
  const [first] = holders;
  const StillIn = holders.flatMap(({ name = "", parts, isUnverified }) =>
    isUnverified ? `${name} (${unverified})` : nameMatchingFields(name, parts, digests),
  );
  return { Kind: first?.kind, StillIn, Principal: first?.principal, Active: first?.active };
}
