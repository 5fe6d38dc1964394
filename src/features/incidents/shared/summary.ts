// The three lines with which a checklist begins, in the console and on the command line.
import { formatCount } from "../../environments/shared/effect-findings.ts";
import { createdGroup, findUnchecked, isOpen, type Checklist } from "./checklist.ts";
import { formatNames } from "./credentials.ts";

/** The lines say whether access has ended, what must be replaced, and what was not checked. */
export type Summary = readonly [access: string, work: string, coverage: string];

export function summarize(checklist: Checklist, gaps: readonly string[]): Summary {
  const work = [describeWork(checklist), ...describeOwned(checklist)].join(" ");
  return [checklist.heading, work, describeCoverage(checklist, gaps)];
}

function describeCoverage(checklist: Checklist, gaps: readonly string[]): string {
  const { length } = findUnchecked(checklist, gaps);
  if (length > 0) return `${formatCount(length, "thing")} could not be checked or done.`;
  return checklist.hasUnappliedProposals
    ? "Copies of a value that was proposed and never stored cannot be found. Everything else could be checked."
    : "Everything could be checked.";
}

function describeOwned({ ownedFolders = [] }: Checklist): readonly string[] {
  if (ownedFolders.length === 0) return [];
  return [`Check that someone else owns ${formatNames(ownedFolders)}.`];
}

function describeWork({ rows, totals, protectedFolders }: Checklist): string {
  const open = rows.filter(isOpen);
  const created = open.filter(({ Environment }) => Environment === createdGroup).length;
  const count = totals
    ? (totals.get("in-use") ?? 0) + (totals.get("replaced") ?? 0)
    : open.length - created;
  const urgent = open.filter(({ Environment }) => protectedFolders?.has(Environment)).length;
  const among = urgent > 0 ? `, ${urgent} of them in protected environments` : "";
  const credentials =
    count === 0
      ? "No credentials need replacing."
      : `${formatCount(count, "credential")} must be replaced${among}.`;
  return created === 0
    ? credentials
    : `${credentials} Also review ${formatCount(created, "thing")} that they created.`;
}
