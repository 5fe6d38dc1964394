// Finds out why an environment would still differ from an earlier time after a restore of its own
// folder. It compares the environment of that time with one whose own secrets are as they were,
// and whose other sources are as they are now.
//
// The history cannot tell this. Suppose that production inherited HOST on Monday, overrode it on
// Tuesday, and that the shared HOST changed on Wednesday. That change never reached production, but
// it would once the override is gone.
import { jsonFields } from "../../../base/json-object.ts";
import { definedFolder, definitionName } from "../../../contract/environment-definition.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { HistoryEntry } from "../../../core/secrets/history-entry.ts";
import { currentLabel } from "../../../core/secrets/secret.ts";
import {
  ownFolder,
  type Link,
  type Target,
  isSameContent,
  formatOrigin,
  type Content,
  Sources,
} from "../../environments/api.ts";
import { hasValueChanged, findNested } from "./changed-items.ts";
import { toChangeId } from "../secret-history.ts";
import { findFolder, findPossiblyUsed } from "./past-variables.ts";
import { present, type Moment, type Timeline } from "./timeline.ts";

type Result = Pick<ResponseOf<"GetPastEnvironment">, "ownSecrets" | "obstacles">;
type Obstacle = NonNullable<Result["obstacles"]>[number];

interface Pair {
  readonly before: Moment;
  readonly after: Moment;
}

export async function findObstacles(
  timeline: Timeline,
  target: Target,
  {
    then,
    now,
    deleteNew,
  }: { readonly then: Moment; readonly now: Moment; readonly deleteNew: boolean },
): Promise<Result> {
  const { access, lifelines } = timeline;
  const members = [then, now].flatMap(({ outline }) => ownFolder(outline.snapshot).members);
  // A subfolder that is or was an environment of its own is not this one's to restore.
  const isOwn = (name: string) =>
    [then, now].every(({ outline }) => outline.snapshot.contains(name));
  const own = new Set(members.map(({ name }) => name).filter(isOwn));
  if (typeof target === "string") own.add(definitionName(target));
  const existed = (name: string) => lifelines.of(name).some((each) => each.recordAt(then.at));
  const timeOf = (name: string) =>
    own.has(name) && (deleteNew || existed(name)) ? then.at : present;
  const pair = { before: then, after: await timeline.outline(target, present, timeOf) };
  const isVisible = (name: string): boolean =>
    lifelines.of(name).some((each) => access.visibilityOf(each) !== "hidden");
  const obstacles = [...findCauses(pair)].sort().map((secret): Obstacle => {
    if (!isVisible(secret)) return {};
    const folder = definedFolder(secret) ?? findNested(now, secret) ?? findFolder(secret, then);
    if (own.has(secret)) return { secret, folder, isKept: true };
    return { secret, folder, ...findChange(timeline, secret, then.at) };
  });
  return { ownSecrets: [...own].filter(isVisible).sort(), obstacles };
}

/**
 * Returns the change whose undo brings the secret back, unless it was only rotated. No undo
 * may go back beyond a rotation, because the password from before it does not work any more.
 */
function findChange(timeline: Timeline, secret: string, at: number): Obstacle {
  const later = timeline.lifelines
    .of(secret)
    .flatMap(({ entries }) => entries.filter((each) => each.at > at && reachesReaders(each)));
  const rotation = later.findLast(({ changes }) => changes.includes("rotated"));
  const [first, second] = rotation ? later.slice(later.indexOf(rotation) + 1) : later;
  if (rotation && (first === undefined || hasValueOf(timeline, secret, rotation.at))) {
    return { isRotated: true };
  }
  if (first === undefined) return {};
  return { changeId: toChangeId(first), isChangedAgain: second !== undefined };
}

/** Whether the secret is known to have the value that it had at that time. */
function hasValueOf({ call, lifelines, access }: Timeline, secret: string, at: number): boolean {
  const sources = new Sources(call, access);
  const [was, is] = [at, present].map((time) => {
    const record = lifelines.of(secret).at(-1)?.recordAt(time);
    const versionId = record?.labels.get(currentLabel);
    if (!record || versionId === undefined || !sources.mayRead(record)) return undefined;
    return sources.open(record, versionId).value;
  });
  return was !== undefined && isSameContent(was, is);
}

/** A version that is older than the history has an entry without labels. */
function reachesReaders({ changes, labels }: HistoryEntry): boolean {
  if (changes.some((each) => ["created", "deleted", "undeleted"].includes(each))) return true;
  return labels?.some(([label]) => label === currentLabel) ?? changes.includes("value");
}

function findCauses(pair: Pair): ReadonlySet<string> {
  const sides = [pair.before, pair.after];
  const unread = sides.flatMap((each) => [
    ...each.outline.opaqueSecrets,
    ...findPossiblyUsed(each),
  ]);
  const causes = new Set(unread.filter((name) => hasChanged(pair, name)));
  for (const name of new Set(sides.flatMap(({ outline }) => [...outline.variables.keys()]))) {
    for (const cause of findCausesFor(pair, name)) causes.add(cause);
  }
  return causes;
}

function findCausesFor(pair: Pair, name: string): readonly string[] {
  const sides = [pair.before, pair.after];
  const [old, next] = sides.map(({ outline }) => outline.variables.get(name));
  // A newer variable that hides no other is named by the plan.
  if (old === undefined && next?.prefix === pair.after.outline.home) return [];
  const [was, is] = sides.map(({ outline }) => outline.outcomeOf(name));
  if (isContent(was) && isContent(is) && isSameContent(was, is)) return [];
  const links = sides.flatMap(({ outline }) => [...outline.chainOf(name).values()]);
  const changed = links.filter((link) => hasChanged(pair, link.name) && !isSame(pair, link));
  if (changed.length > 0) return changed.map((link) => link.name);
  if ((old && formatOrigin(old)) === (next && formatOrigin(next))) return [];
  const names = sides.flatMap(({ state }) => [...state.seen.keys()]);
  // A definition has moved it, or it was a key that its secret has gained or lost.
  const suspects = [old, next].flatMap((each) => each?.secret.name ?? []);
  const definitions = names.filter((each) => definedFolder(each) !== undefined);
  return [...suspects, ...definitions].filter((each) => hasChanged(pair, each));
}

/** A secret that only one side has as a source, such as one of a new include, need not differ. */
function hasChanged(pair: Pair, name: string): boolean {
  for (const { state } of [pair.before, pair.after]) state.lookUp(name);
  return hasValueChanged(pair, name);
}

function isContent(outcome: Content | Error | undefined): outcome is Content {
  return outcome !== undefined && !(outcome instanceof Error);
}

/** Whether the link's part of its secret is known to be as it was, as it is after an undo. */
function isSame({ before, after }: Pair, { name, reference }: Link): boolean {
  if ((reference.versionId ?? reference.versionStage) !== undefined) return false;
  const [was, is] = [before, after].map(({ outline, state }) => {
    const record = state.seen.get(name);
    const value = record && outline.storedValue(record);
    if (reference.key === undefined) return value;
    return typeof value === "string" ? jsonFields(value)?.get(reference.key) : undefined;
  });
  return was !== undefined && isSameContent(was, is);
}
