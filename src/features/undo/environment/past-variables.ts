// The variables of a moment, as far as the caller may see them.
import { assert } from "../../../base/assert.ts";
import { folderOf } from "../../../contract/references.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { partialNotice } from "../../../core/services/listing/visible-secrets.ts";
import {
  isNamedByValue,
  originsIn,
  type Link,
  isSetting,
  type Variable,
} from "../../environments/api.ts";
import type { Moment, Timeline } from "./timeline.ts";

export function recordOf({ state }: Moment, { secret }: Variable): SecretRecord {
  const record = state.seen.get(secret.name);
  assert(record !== undefined, "a variable's secret exists");
  return record;
}

/** Returns the folder of the environment that has the secret, or else the secret's own folder. */
export function findFolder(name: string, ...moments: readonly Moment[]): string {
  const prefixes = moments.flatMap(({ outline }) =>
    outline.snapshot.folders.map(({ prefix }) => prefix).filter((each) => name.startsWith(each)),
  );
  return prefixes.toSorted((one, other) => other.length - one.length)[0] ?? folderOf(name);
}

/**
 * Returns whether the caller may learn the variable's name. If that comes from a key of a value,
 * the value is audited as read.
 */
export function revealName({ access }: Timeline, moment: Moment, variable: Variable): boolean {
  const record = recordOf(moment, variable);
  if (!isNamedByValue(variable.prefix, record)) return access.isVisible(record);
  if (access.judge(record) !== "readable") return false;
  access.quote(record);
  return true;
}

/** Returns the stored text of a setting, which is then audited as read. */
export function revealSetting(
  { access }: Timeline,
  moment: Moment,
  variable: Variable,
): string | undefined {
  const record = recordOf(moment, variable);
  if (access.judge(record) !== "readable") return undefined;
  const value = moment.outline.storedValue(record);
  const secret = { ...variable.secret, value, mark: access.findMark(record, moment.at) };
  const origin = originsIn(variable.prefix, secret).find(({ key }) => key === variable.key);
  if (typeof origin?.value !== "string" || !isSetting(origin)) return undefined;
  access.quote(record);
  return origin.value;
}

/** Returns the links to which some value refers. A variable's own link need not be among them. */
export function findReferred({ outline: { links } }: Moment): readonly Link[] {
  const ids = [...links.values()].flatMap(({ refersTo }) => [...refersTo]);
  return ids.flatMap((id) => links.get(id) ?? []);
}

function isUnread({ isOpen, versionId }: Link): boolean {
  return !isOpen && versionId !== undefined;
}

/** References are parts of values, so the history of one variable follows only readable ones. */
export function describeUnfollowed(
  { access }: Timeline,
  now: Moment,
  name: string | undefined,
): readonly string[] {
  const variable = name === undefined ? undefined : now.outline.variables.get(name);
  if (variable === undefined || !access.isVisible(recordOf(now, variable))) return [];
  if (![...now.outline.chainOf(variable.name).values()].some(isUnread)) return [];
  return [`You may not read ${variable.name}, so the changes of what it refers to are left out.`];
}

/** A value that was not decrypted may refer to any secret that the definitions allow. */
export function findPossiblyUsed({ outline }: Moment): readonly string[] {
  return [...outline.links.values()].some(isUnread) ? [...outline.snapshot.used.keys()] : [];
}

/**
 * Returns a sentence for each source with a secret that the caller may not see. It names only the
 * sources that the environment has now, because the caller may not know an earlier definition.
 */
export function describeHidden(
  { call, access }: Timeline,
  moment: Moment,
  now: Moment,
): readonly string[] {
  const { folders, contains, used } = moment.outline.snapshot;
  const isHidden = (record: SecretRecord | undefined): boolean =>
    record !== undefined && !access.isVisible(record);
  const hasDefinition = folders.at(-1)?.definition !== undefined;
  const partial = folders.filter(
    ({ prefix, members }) =>
      members.some(isHidden) || (!hasDefinition && partialNotice(call, prefix).isPartial),
  );
  const known = now.outline.snapshot.folders.map(({ prefix }) => prefix);
  const outside = [
    ...findReferred(moment).map(({ name }) => name),
    ...findPossiblyUsed(moment),
  ].filter((name) => !contains(name));
  // Any writer can refer to any name, so the gap must not tell whether an undeclared one exists.
  const mayBeHidden = (name: string): boolean => {
    const record = moment.state.seen.get(name);
    if (record !== undefined || used.has(name)) return isHidden(record);
    return partialNotice(call, name).isPartial === true;
  };
  return [
    ...partial.map(({ prefix }) =>
      known.includes(prefix)
        ? `You may not see all secrets of ${prefix}.`
        : "You may not see all secrets of a folder that it included earlier.",
    ),
    ...(outside.some(mayBeHidden) ? ["You may not see a secret that it uses."] : []),
  ];
}
