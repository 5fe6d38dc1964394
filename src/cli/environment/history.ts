// `holdfast history` of an environment, or of one of its variables.
import type { Command } from "commander";
import { durationOf } from "../../base/time-text.ts";
import { pagesOf } from "../../contract/pages.ts";
import {
  describeEndOfRecords,
  describeItems,
  formatHistoryCsv,
  nameAuthor,
} from "../../features/undo/shared/change-text.ts";
import type {
  EnvironmentChange,
  GetEnvironmentHistoryRequest,
} from "../../generated/public-contract.ts";
import { UsageError } from "../core/errors.ts";
import { formatOf, isoDate, printWarning, type Output } from "../core/output.ts";
import { labelOf } from "../run/project.ts";
import { openForHistory, targetOf } from "./past.ts";
import type { Session } from "./session.ts";
import { aligned } from "./show.ts";

export interface HistoryOptions {
  readonly environment?: string | undefined;
  readonly since?: number;
  readonly until?: number;
  readonly csv?: true;
}

/** Without a period, a person gets this many of the newest changes. */
const defaultCount = 50;
const dayMs = 86_400_000;

export interface Found {
  readonly changes: readonly EnvironmentChange[];
  readonly gaps: readonly string[];
  readonly completeSince: number | undefined;
  readonly hasMore: boolean;
}

/** Stops once it has `count` changes. */
export async function findChanges(
  session: Session,
  filter: GetEnvironmentHistoryRequest,
  count = Infinity,
): Promise<Found> {
  const changes: EnvironmentChange[] = [];
  const gaps = new Set<string>();
  let [end, hasMore] = [0, false];
  const request = { ...targetOf(session), ...filter };
  for await (const page of pagesOf((nextToken) => {
    const maxResults = Math.min(100, count - changes.length);
    return session.client.getEnvironmentHistory({ ...request, maxResults, nextToken });
  })) {
    changes.push(...page.changes);
    for (const gap of page.gaps) gaps.add(gap);
    end = Math.max(end, page.completeSince ?? 0);
    hasMore = page.nextToken !== undefined;
    if (changes.length >= count) break;
  }
  return { changes, gaps: [...gaps], completeSince: end === 0 ? undefined : end, hasMore };
}

export async function showHistory(
  variable: string | undefined,
  { environment, since, until, csv }: HistoryOptions,
  self: Command,
): Promise<Output> {
  if (csv && formatOf(self) !== "table") {
    throw new UsageError("--csv and --output both choose the format: give only one");
  }
  using session = await openForHistory(environment, "read", self);
  const { home } = session;
  const count = (since ?? csv) === undefined ? defaultCount : Infinity;
  const found = await findChanges(session, { since, until, variable }, count);
  const { changes, completeSince, hasMore } = found;
  const gaps = [...(session.fallback === undefined ? [] : [session.fallback]), ...found.gaps];
  for (const gap of gaps) printWarning(`Some changes may be missing. ${gap}`, self);
  if (completeSince !== undefined) printWarning(describeEndOfRecords(completeSince), self);
  if (hasMore) printWarning("These are the newest changes. For more, add --since.", self);
  // This throws for a misspelled name, and suggests the right one.
  if (variable !== undefined && changes.length === 0 && (since ?? until) === undefined) {
    session.require(variable);
  }
  const isUnmatched = changes.length === 0 && session.isBareFolder && session.isEmpty;
  const outcome = { isFailure: gaps.length > 0 || isUnmatched, isUnmatched };
  if (csv) return { text: formatHistoryCsv(changes, home), ...outcome };
  const Changes = changes.map((change) => toRow(change, home));
  const lines = changes.map((change, at) => [
    String(change.changeId),
    formatWhen(change.date ?? 0),
    nameAuthor(change),
    `${Changes[at]?.What}${change.proposedBy ? ` (proposed by ${change.proposedBy})` : ""}`,
  ]);
  return {
    json: {
      Environment: session.environment.name,
      Changes,
      CompleteSince: completeSince === undefined ? undefined : isoDate(completeSince),
      HasMore: hasMore,
    },
    text:
      lines.length === 0
        ? `${labelOf(session.environment)} has no such changes.`
        : aligned([["CHANGE", "WHEN", "WHO", "WHAT"], ...lines]),
    rows: lines.map((line, at) => line.with(1, String(Changes[at]?.Date))),
    ...outcome,
  };
}

function toRow(change: EnvironmentChange, home: string) {
  return {
    ChangeId: change.changeId,
    Date: isoDate(change.date ?? 0),
    Who: nameAuthor(change),
    Principal: change.principal,
    ProposedBy: change.proposedBy,
    What: describeItems(change, { home, arrow: "->" }).join("; "),
    Items: change.items.map(({ secret, folder, variable, action, before, after, renamedFrom }) => ({
      Secret: secret,
      Folder: folder,
      Variable: variable,
      Action: action,
      Before: before,
      After: after,
      RenamedFrom: renamedFrom,
    })),
  };
}

function formatWhen(date: number): string {
  const agoMs = Math.max(0, Date.now() - date);
  if (agoMs < dayMs) return `${durationOf(Math.round(agoMs / 1_000))} ago`;
  const isYesterday = new Date(date + dayMs).toDateString() === new Date().toDateString();
  return isYesterday ? "yesterday" : isoDate(date).replace(/:\d\d\.\d+Z$/, "Z");
}
