// `holdfast copy`: plans the changes that make one location like another.
import type { Command } from "commander";
import { jsonObject } from "../../base/json-object.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { folderOf } from "../../contract/references.ts";
import { UsageError } from "../core/errors.ts";
import { printWarning, type Output } from "../core/output.ts";
import { withChosenKeys, withFields, type Fields } from "./chosen-keys.ts";
import { differences, type Difference } from "./diff.ts";
import { openBoth, type Location } from "./locations.ts";
import { applyPlan, type ApplyPlanOptions, type PlanItem } from "./plan.ts";
import { forEachSecret, readProblem, userTags, type ListedSecret } from "./read-secrets.ts";
import type { Value } from "../../contract/secret-value.ts";
import { definitionTag, isMarkedAsDefinition } from "../../contract/environment-definition.ts";
import { type Pair, pairsOf, live, withoutLeased, currentOf, valueOf, nothingAt } from "./pairs.ts";
import { markIn, plainTag, toMarkChange } from "../../contract/sensitive.ts";
import { markAfterWrite } from "../../features/environments/shared/setting-marks.ts";
import { warnOfSources } from "./copied-sources.ts";

export interface CopyOptions extends ApplyPlanOptions {
  readonly key?: readonly string[];
  readonly overwrite?: true;
  readonly withTags?: true;
  readonly kmsKey?: string;
}

export async function copy(
  texts: readonly [string, string],
  options: CopyOptions,
  self: Command,
): Promise<Output> {
  const both = await openBoth(texts, self);
  using from = both[0];
  using to = both[1];
  // A second run would copy the copies.
  const isNested = from.isPrefix ? to.name.startsWith(from.name) : to.name === from.name;
  if (from.clusterId === to.clusterId && from.region === to.region && isNested) {
    throw new UsageError("Cannot copy: the destination is the source, or lies inside it");
  }
  const { pairs: all, partial } = await pairsOf(from, to, self);
  const pairs = all.flatMap(({ left, ...rest }) =>
    left === undefined || left.deletedDate !== undefined ? [] : [{ left, ...rest }],
  );
  if (pairs.length === 0) throw nothingAt(texts[0]);
  const copyable = withoutLeased(pairs, self);
  // An existing folder keeps its definition, or production would inherit what staging does.
  const keptDefinitions = copyable.filter(({ suffix, left }) => {
    if (!from.isPrefix || from.name === to.name || !isMarkedAsDefinition(left)) return false;
    return all.some(({ right }) => live(right)?.name.startsWith(folderOf(to.name + suffix)));
  });
  for (const pair of keptDefinitions) {
    if (await isCopiedAlready(from, to, pair)) continue;
    const folder = folderOf(to.name + pair.suffix);
    printWarning(`${folder} exists, so what it inherits stays as it is.`, self);
  }
  const stored = copyable.filter((pair) => !keptDefinitions.includes(pair));
  const chosen: readonly (Pair & { left: ListedSecret; fields?: Fields })[] =
    options.key === undefined
      ? stored
      : await withChosenKeys(stored, options.key, {
          name: texts[0],
          read: ({ left }) => valueOf(from, left),
        });
  const items = await forEachSecret(chosen, async ({ suffix, left, right, fields }) => {
    const name = to.name + suffix;
    const route = { from, to, name, fields, options };
    return planCopy(route, left, right).catch((error: unknown): PlanItem[] => [
      cannot(name, readProblem(error)),
    ]);
  });
  if (options.kmsKey !== undefined && chosen.some(({ right }) => right !== undefined)) {
    printWarning("--kms-key applies to new secrets. Those that exist keep their keys.", self);
  }
  // A copy that still needs the original should be repaired, and a share would only hide that.
  const unshareable = from.isPrefix && from.name !== to.name ? from.name : undefined;
  const output = await applyPlan(to.client, items.flat(), { ...options, unshareable }, self);
  return partial.includes(from) ? { ...output, isFailure: true } : output;
}

/** Returns whether the two definitions differ only in the name of the copied folder. */
async function isCopiedAlready(from: Location, to: Location, pair: Pair): Promise<boolean> {
  // Only a warning depends on the definitions, so a failed read must not stop the copy.
  const reads = [valueOf(from, pair.left), valueOf(to, live(pair.right))];
  const [source, target] = await Promise.all(reads.map((each) => each.catch(() => undefined)));
  const renamed = source?.secretString?.replaceAll(`"${from.name}`, `"${to.name}`);
  return renamed !== undefined && renamed === target?.secretString;
}

interface Route {
  readonly from: Location;
  readonly to: Location;
  /** At the destination. */
  readonly name: string;
  /** With --key: the part of the source's value to copy. */
  readonly fields: Fields | undefined;
  readonly options: CopyOptions;
}

async function planCopy(
  route: Route,
  source: ListedSecret,
  target: ListedSecret | undefined,
): Promise<PlanItem[]> {
  const { from, name, fields } = route;
  if (target?.deletedDate !== undefined) return [cannot(name, "it is scheduled for deletion")];
  const value =
    fields === undefined ? await valueOf(from, source) : { secretString: jsonObject(fields) };
  const item =
    target === undefined
      ? creation(route, source, value)
      : await update(route, { source, target, value });
  if (item?.change === undefined) return item === undefined ? [] : [item];
  const found = item.change.versions?.length ? findRotationHazard(source, target) : undefined;
  return [{ ...item, warning: warnOfSources(route, value), hazard: found }];
}

function findRotationHazard(source: ListedSecret, target?: ListedSecret): Hazard | undefined {
  if (target?.rotationEnabled) return hazard("rotated_login_replaced", { name: target.name });
  return source.rotationEnabled ? hazard("rotation_not_copied", { name: source.name }) : undefined;
}

function cannot(name: string, detail: string): PlanItem {
  return { name, action: "cannot", detail };
}

type Update = Record<"source" | "target", ListedSecret> & { readonly value: Value };

/** Undefined if there is nothing to change. */
async function update(route: Route, whole: Update): Promise<PlanItem | undefined> {
  const { to, name, fields } = route;
  const { source, target } = whole;
  const isEmpty = fields !== undefined && currentOf(target) === undefined;
  const before = isEmpty ? { secretString: "{}" } : await valueOf(to, target);
  const value = fields === undefined ? whole.value : withFields(before, fields);
  if (value === undefined) return cannot(name, "its value is not a JSON object, so it has no keys");
  const changed = differences(value, before);
  if (changed.length === 0 || currentOf(source) === undefined) return tagging(route, whole);
  const obstacle = obstacleTo(route, target, changed);
  return obstacle === undefined
    ? overwriting(route, { source, target, value }, changed)
    : cannot(name, obstacle);
}

/** For a secret whose value stays. Undefined if it has the source's tags, or needs none. */
function tagging(route: Route, { source, target }: Update): PlanItem | undefined {
  const { name, to, options } = route;
  const present = new Map(userTags(target.tags).map(({ key, value }) => [key, value]));
  const tags = userTags(source.tags).filter(({ key, value }) => present.get(key) !== value);
  if (options.withTags !== true || tags.length === 0) return undefined;
  const isReplica = (target.primaryRegion ?? to.region) !== to.region;
  if (isReplica || options.overwrite !== true) {
    const detail = `its tags differ; ${isReplica ? "it is a replica" : "use --overwrite"}`;
    return { name, action: "keep", detail };
  }
  const change = { name, action: "update", expectedVersionId: currentOf(target) ?? "", tags };
  return { name, action: "update", detail: `tags from ${source.name}`, change };
}

function obstacleTo(
  { to, fields, options }: Route,
  target: ListedSecret,
  changed: readonly Difference[],
): string | undefined {
  if ((target.primaryRegion ?? to.region) !== to.region) return "it is a replica";
  if (options.overwrite === true) return undefined;
  if (fields === undefined) return "it exists with another value; use --overwrite";
  const keys = changed.filter((each) => each.Difference === "changed").map(({ Key }) => Key);
  return keys.length === 0
    ? undefined
    : `it has another value for ${keys.join(", ")}; use --overwrite`;
}

/** Two tags are always copied, because they make a value a definition or a setting. */
function copiedTags(
  source: ListedSecret,
  { withTags }: CopyOptions,
): ListedSecret["tags"] | undefined {
  const tags = userTags(source.tags).filter(
    ({ key }) => withTags === true || key === definitionTag || key === plainTag,
  );
  return tags.length > 0 ? tags : undefined;
}

function creation(
  { from, to, name, fields, options }: Route,
  source: ListedSecret,
  value: Value,
): PlanItem {
  const isLocal = from.clusterId === to.clusterId && from.region === to.region;
  // The default key is open to everyone who may read the secret, so it is never chosen silently.
  if (source.kmsKeyId !== undefined && options.kmsKey === undefined && !isLocal) {
    return cannot(name, "the source has its own key; choose one with --kms-key");
  }
  const change = {
    name,
    action: "create",
    description: source.description,
    kmsKeyId: options.kmsKey ?? source.kmsKeyId,
    tags: copiedTags(source, options),
    versions: currentOf(source) === undefined ? [] : [value],
  };
  const keys = fields === undefined ? "" : `: ${[...fields.keys()].join(", ")}`;
  return { name, action: "create", detail: `from ${source.name}${keys}`, change };
}

function overwriting(
  { name, fields, options }: Route,
  { source, target, value }: Update,
  changed: readonly Difference[],
): PlanItem {
  const keys = changed.flatMap(({ Key, Difference }) =>
    Key === undefined ? [] : [Difference === "only right" ? `${Key} (removed)` : Key],
  );
  // With --key, the target keeps its other keys, which the source's mark does not describe.
  const [present, copied] = [target, source].map(({ tags }) => markIn(tags));
  const mark =
    fields === undefined || present === copied
      ? copied
      : fields.keys().reduce((each, key) => markAfterWrite(each, key, undefined), present);
  const { tags = [], removeTagKeys } = toMarkChange(present, mark);
  const others = copiedTags(source, options)?.filter(({ key }) => key !== plainTag) ?? [];
  return {
    name,
    action: "update",
    detail: `from ${source.name}${keys.length === 0 ? "" : `: ${keys.join(", ")}`}`,
    change: {
      name,
      action: "update",
      expectedVersionId: currentOf(target) ?? "",
      tags: others.length + tags.length > 0 ? [...others, ...tags] : undefined,
      removeTagKeys,
      versions: [value],
    },
  };
}
