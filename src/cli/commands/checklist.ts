// The options and the text that `access offboard` and `cluster exposed` share.
import { Option } from "commander";
import type { Output } from "../core/output.ts";
import { acceptanceLimits } from "../../contract/limits.ts";
import { parseAcceptances } from "../../features/incidents/shared/acceptance-file.ts";
import {
  formatTally,
  isOpen,
  type Checklist,
  groupRows,
  formatAcceptanceFile,
} from "../../features/incidents/shared/checklist.ts";
import { inFile, readText } from "../core/input.ts";
import { oneLine } from "../../base/terminal.ts";
import { collect } from "../core/command.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { InquiryOptions } from "../../features/incidents/shared/inquiry.ts";
import { summarize } from "../../features/incidents/shared/summary.ts";

export interface ChecklistFlags {
  readonly accept?: readonly string[] | undefined;
  readonly acceptFile?: string;
}

export const checklistOptions = [
  new Option(
    "--accept <name>",
    "mark as done a credential, a check that could not run, or a folder's replaced credentials; repeatable",
  ).argParser(collect),
  new Option("--accept-file <file>", "close the rows whose NAME@VERSION lines this file has"),
];

/** Throws `UsageError`. */
export async function acceptedBy({
  accept = [],
  acceptFile,
}: ChecklistFlags): Promise<readonly string[]> {
  if (acceptFile === undefined) return accept;
  const input = { what: "the acceptances", limitBytes: acceptanceLimits.bytes };
  const text = await readText(acceptFile, input);
  return [...accept, ...inFile(acceptFile, input, () => parseAcceptances(text))];
}

/** With its other lines, the summary fits a terminal of 24 rows. */
const maxSummarized = 15;

/** Puts the summary and the rows before the sections of a report. */
export function withChecklist(output: Output, checklist: Checklist): Output {
  const { rows } = checklist;
  const { gaps = [] } = output.verdict ?? {};
  const open = groupRows({ ...checklist, rows: rows.filter(isOpen) }).map(
    (each) => `${String(each.rows.length).padStart(5)}  ${each.title}`,
  );
  const more = open.splice(maxSummarized).length;
  const advice =
    "Replace each credential that is still in use, and revoke the old one at the service that issued it. Then mark it as done with --accept NAME, or copy its lines into a file for --accept-file; Holdfast audits this but does not remember it, so repeat the option on each run.";
  const summary = [
    ...summarize(checklist, gaps),
    ...open,
    ...(more > 0 ? [`       Further groups: ${more}`] : []),
    ...(open.length > 0 ? [advice] : []),
  ];
  // Only a line that can be accepted is no comment, so any part of the list is a valid file.
  const list = formatAcceptanceFile(checklist, () => true);
  const text = `${[...summary, ...list].map(oneLine).join("\n")}\n\n`;
  return {
    ...output,
    json: { ...output.json, Checklist: rows, Open: rows.filter(isOpen).length },
    sections: [{ text }, ...(output.sections ?? [])],
    // A long list scrolls its summary away, so the report also ends with it.
    lastLines: (all) => [...summarize(checklist, all), formatTally(checklist, all)],
  };
}

export function callsOf(client: HoldfastClient): InquiryOptions["call"] {
  return (operation, request) => {
    const method = operation.replace(/^./, (first) => first.toLowerCase());
    return client[method as Uncapitalize<typeof operation>](request);
  };
}
