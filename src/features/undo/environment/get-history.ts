// GetEnvironmentHistory walks back through the times at which a source of the environment changed.
// Each state shows which secrets the environment had then, and so which change comes next.
import { wasEmergency } from "../../../core/machine/history.ts";
import { epochMs } from "../../../base/ids.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import type { Handler } from "../../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../../core/services/page-token.ts";
import { authorOf } from "../../../core/services/secrets/author.ts";
import type { Target } from "../../environments/api.ts";
import { toChangeId } from "../secret-history.ts";
import { describeDefinition, findDefinedFolder } from "./changed-definitions.ts";
import {
  describeEdit,
  markRenames,
  type Change,
  type Edit,
  type Step,
  type Item,
} from "./changed-items.ts";
import { describeHidden, describeUnfollowed } from "./past-variables.ts";
import { withTimeline } from "./requests.ts";
import { present, type Moment, type Timeline } from "./timeline.ts";

type Request = RequestOf<"GetEnvironmentHistory">;
type Page = ResponseOf<"GetEnvironmentHistory"> & { readonly rest: number | undefined };

/** A page ends early after this many changes that do not match, or with this many items. */
const maxSteps = 200;
const maxItems = 2_000;

export const getEnvironmentHistory: Handler<"GetEnvironmentHistory"> = async (call, request) => {
  const { name, folders, since, until, variable, who, changeId, nextToken } = request;
  const query = [name, folders, since, until, variable, who, changeId];
  const listing = { operation: "GetEnvironmentHistory", query } as const;
  const position = openPosition(call, listing, nextToken) as number | undefined;
  const start = position ?? (until === undefined ? present : until - 1);
  const { rest, ...page } = await withTimeline(call, request, (timeline, target) =>
    walkBack(timeline, target, { ...request, start }),
  );
  return { ...page, nextToken: rest === undefined ? undefined : sealPosition(call, listing, rest) };
};

async function walkBack(
  timeline: Timeline,
  target: Target,
  request: Request & { readonly start: number },
): Promise<Page> {
  const { start, since = 0, maxResults = 50 } = request;
  const now = await timeline.outline(target, present);
  let after = start === present ? now : await timeline.outline(target, start);
  const changes: Change[] = [];
  const moments = [after];
  const gaps = new Set(describeHidden(timeline, after, now));
  for (const gap of describeUnfollowed(timeline, now, request.variable)) gaps.add(gap);
  let at = timeline.findLastChange(after.state, after.at);
  for (let steps = 0, items = 0; at !== undefined && at >= since; steps += 1) {
    if (changes.length >= maxResults || steps === maxSteps || items >= maxItems) break;
    const before = await timeline.outline(target, at - 1);
    const found = describeStep({ timeline, before, after, now }, at, request);
    changes.push(...found);
    items += found.reduce((sum, each) => sum + (each.items?.length ?? 0), 0);
    for (const gap of describeHidden(timeline, before, now)) gaps.add(gap);
    if (hasOtherSources(before, after)) moments.push(before);
    after = before;
    at = timeline.findLastChange(after.state, after.at);
  }
  const end = findEndOfRecords(timeline, moments);
  const rest = at !== undefined && at >= since ? at : undefined;
  const isReached = end > Math.max(since, rest ?? 0);
  return { changes, gaps: [...gaps], completeSince: isReached ? epochMs(end) : undefined, rest };
}

function hasOtherSources(before: Moment, after: Moment): boolean {
  return (
    before.state.lostDefinitions.length > 0 ||
    [...before.state.seen.keys()].some((name) => !after.state.seen.has(name))
  );
}

/**
 * Returns the time from which no change is missing. A secret keeps only its last changes, and none
 * once it is purged. Nothing is known of the sources of a definition that is lost.
 */
function findEndOfRecords(timeline: Timeline, moments: readonly Moment[]): number {
  const { access } = timeline;
  const ends = timeline
    .lifelinesIn(...moments.map(({ state }) => state))
    .filter((each) => access.visibilityOf(each) !== "hidden")
    .map(({ history, purged }) => purged?.deletedAt ?? history.since);
  const lost = moments.filter(({ state }) => state.lostDefinitions.length > 0).map(({ at }) => at);
  return [...ends, ...lost].filter(Number.isFinite).reduce((one, other) => Math.max(one, other), 0);
}

/** Returns one change for each author of that time. */
function describeStep(step: Step, at: number, { variable, who, changeId }: Request): Change[] {
  const { timeline, before, after } = step;
  const { access, call } = timeline;
  const byAuthor = new Map<string, Edit[]>();
  const edited = new Set<string>();
  for (const lifeline of timeline.lifelinesIn(before.state, after.state)) {
    const all = lifeline.entries.filter((entry) => entry.at === at);
    if (all.length === 0) continue;
    edited.add(lifeline.record.name);
    if (access.visibilityOf(lifeline) === "hidden") continue;
    for (const by of new Set(all.map((entry) => entry.by))) {
      const entries = all.filter((entry) => entry.by === by);
      byAuthor.set(by, [...(byAuthor.get(by) ?? []), { lifeline, entries }]);
    }
  }
  return [...byAuthor].flatMap(([by, edits]) => {
    const isKnown = edits.some(({ lifeline }) => access.visibilityOf(lifeline) === "history");
    const author = authorOf(call, isKnown ? by : "");
    const id = toChangeId({ at, by });
    const isBy = (name: string | undefined) =>
      name?.toLowerCase().includes(String(who).toLowerCase());
    if (id !== (changeId ?? id) || (who !== undefined && !Object.values(author).some(isBy))) {
      return [];
    }
    const items = edits
      .toSorted((one, other) => (one.lifeline.record.name < other.lifeline.record.name ? -1 : 1))
      .flatMap((edit) => {
        const folder = findDefinedFolder(edit);
        return folder === undefined
          ? describeEdit(step, edit, variable)
          : describeDefinition(step, edit, { folder, edited, only: variable });
      });
    if (items.length === 0) return [];
    const shown = markRenames(step, dropImplied(items));
    const emergency = isKnown && wasEmergency(by) && { isEmergency: true };
    return { changeId: id, date: epochMs(at), ...author, ...emergency, items: shown };
  });
}

/** A variable that came or went needs no note that a secret of its chain changed with it. */
function dropImplied(items: readonly Item[]): readonly Item[] {
  const isAddedOrRemoved = items.some(({ action }) => action === "added" || action === "removed");
  return isAddedOrRemoved ? items.filter(({ action }) => action !== "followed") : items;
}
