// Validates a watch request, compiles its filter, and encodes and parses positions.
import { characterCount } from "../../base/bytes.ts";
import { logIndex, type ClusterId, type LogIndex } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { WatchRequest, WatchTag } from "../../generated/public-contract.ts";
import type { SecretEvent } from "../../core/secrets/secret-event.ts";

/** Whether an event's secret matches the watch request. */
export type WatchFilter = (event: Pick<SecretEvent, "name" | "tags" | "formerTags">) => boolean;

const bounds = { prefixes: 100, prefix: 512, tags: 50, key: 128, value: 256, position: 256 };

/** Throws `validation_failed`. */
export function watchFilter(request: WatchRequest): WatchFilter {
  const violations = violationsOf(request);
  if (violations.length > 0) throw refuseCall("validation_failed", { violations });
  const { namePrefixes = [], tags = [] } = request;
  return (event) =>
    (namePrefixes.length === 0 || namePrefixes.some((prefix) => event.name.startsWith(prefix))) &&
    (tags.length === 0 || tags.some((tag) => hasTag(event, tag)));
}

/** A watcher of a tag also receives the event that removes the tag. */
function hasTag(
  { tags, formerTags = [] }: Pick<SecretEvent, "tags" | "formerTags">,
  { key, value }: WatchTag,
): boolean {
  return [...tags, ...formerTags].some(
    (tag) => tag.key === key && (value === undefined || tag.value === value),
  );
}

function violationsOf({ namePrefixes = [], tags = [], position }: WatchRequest): string[] {
  // For a list that is too long, only its length is reported.
  const tooMany = [
    ...violation("namePrefixes", namePrefixes.length, { max: bounds.prefixes }),
    ...violation("tags", tags.length, { max: bounds.tags }),
  ];
  if (tooMany.length > 0) return tooMany;
  return [
    ...namePrefixes.flatMap((prefix, at) =>
      violation(`namePrefixes.${at + 1}.member`, characterCount(prefix), {
        min: 1,
        max: bounds.prefix,
      }),
    ),
    ...tags.flatMap((tag, at) => tagViolations(tag, `tags.${at + 1}.member`)),
    ...violation("position", characterCount(position ?? ""), { max: bounds.position }),
  ];
}

function tagViolations({ key, value = "" }: Partial<WatchTag>, path: string): string[] {
  return [
    ...violation(`${path}.key`, characterCount(key ?? ""), { min: 1, max: bounds.key }),
    ...violation(`${path}.value`, characterCount(value), { max: bounds.value }),
  ];
}

function violation(
  path: string,
  length: number,
  { min = 0, max }: { readonly min?: number; readonly max: number },
): string[] {
  if (length >= min && length <= max) return [];
  const bound = length < min ? `greater than or equal to ${min}` : `less than or equal to ${max}`;
  return [`Value at '${path}' failed to satisfy constraint: Member must have length ${bound}`];
}

// A watch position identifies a region's log and how much of it the watcher has received.
//
//   <region>:<cluster id>:<log index>             up to and including this entry
//   <region>:<cluster id>:<log index>.<count>     up to the first `count` events of this entry
//
// A restored region has a new cluster ID, because its log is different but reuses the same indexes.

export interface WatchHome {
  readonly region: string;
  readonly clusterId: ClusterId;
}

export interface WatchPosition {
  readonly index: LogIndex;
  /** How many events of that entry were delivered. */
  readonly seen: number | "all";
}

const pattern =
  /^(?<region>[a-z0-9-]{1,64}):(?<cluster>[A-Za-z0-9-]{1,64}):(?<index>\d{1,15})(?:\.(?<seen>\d{1,6}))?$/;

export function positionText({ region, clusterId }: WatchHome, at: WatchPosition): string {
  const within = at.seen === "all" ? "" : `.${at.seen}`;
  return `${region}:${clusterId}:${at.index}${within}`;
}

/** Throws `validation_failed`, and `position_elsewhere` for another cluster's position. */
export function parsePosition(home: WatchHome, text: string): WatchPosition {
  const { region, cluster, index, seen } = pattern.exec(text)?.groups ?? {};
  if (region === undefined || cluster === undefined) {
    const violation =
      "Value at 'position' failed to satisfy constraint: Member must be a position returned by a watch";
    throw refuseCall("validation_failed", { violations: [violation] });
  }
  if (region !== home.region || cluster !== home.clusterId) {
    throw refuseCall("position_elsewhere", { region });
  }
  return { index: logIndex(Number(index)), seen: seen === undefined ? "all" : Number(seen) };
}
