// Says what a change of one secret meant for an environment, by comparing the environment just
// before it with the environment just after it. A change that did not reach it has no item.
import { definedFolder } from "../../../contract/environment-definition.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { expiryTag, plainTag } from "../../../contract/sensitive.ts";
import type { HistoryEntry } from "../../../core/secrets/history-entry.ts";
import { currentLabel } from "../../../core/secrets/secret.ts";
import {
  isNamedByValue,
  ownFolder,
  isSameContent,
  formatOrigin,
  type Variable,
} from "../../environments/api.ts";
import type { Lifeline } from "./lifelines.ts";
import {
  findFolder,
  findPossiblyUsed,
  findReferred,
  recordOf,
  revealName,
  revealSetting,
} from "./past-variables.ts";
import type { Moment, Timeline } from "./timeline.ts";

export type Change = NonNullable<ResponseOf<"GetEnvironmentHistory">["changes"]>[number];
export type Item = NonNullable<Change["items"]>[number];
type Detail = Pick<Item, "variable" | "action" | "before" | "after">;

/** The environment around one time at which something was changed. */
export interface Step {
  readonly timeline: Timeline;
  readonly before: Moment;
  readonly after: Moment;
  readonly now: Moment;
}

/** What one author did to one secret at that time. */
export interface Edit {
  readonly lifeline: Lifeline;
  readonly entries: readonly HistoryEntry[];
}

/** See docs/reference/limits.md. */
const maxShownLength = 256;
const settingsOfSecret = ["description", "type", "policy", "key", "rotation"];

/** With `only`, the result has just what changed that variable. */
export function describeEdit(step: Step, edit: Edit, only?: string): readonly Item[] {
  const { name: secret } = edit.lifeline.record;
  const { before, after } = step;
  const names = new Set([before, after].flatMap((each) => listVariablesFrom(each, secret)));
  const isNeededWhole = isNeededAsSecret(step, secret);
  const folder = findFolder(secret, before, after);
  const isOwn = [before, after].some(({ outline }) =>
    ownFolder(outline.snapshot).members.some(({ name }) => name === secret),
  );
  if (names.size === 0 && !isNeededWhole && !isOwn) return [];
  const details: Detail[] = [];
  if (hasValueChanged(step, secret)) {
    const wanted = [...names].filter((name) => name === (only ?? name));
    details.push(...wanted.flatMap((name) => describeVariable(step, name, edit)));
    if (only !== undefined && details.length === 0) {
      details.push(...followChain(step, only, secret));
    }
    const isRewritten = names.size > 0 && !isNeededWhole;
    if (details.length === 0 && (isNeededWhole || isOwn)) {
      details.push({ action: isRewritten ? "rewritten" : nameAction(step, edit) });
    }
  }
  // The name of such a secret is that of its one variable.
  const variable = isNamedByValue(folder, { name: secret }) ? undefined : [...names][0];
  details.push(...describeSettings(step, edit).map((each) => ({ ...each, variable })));
  const distinct = new Map(details.map((each) => [`${each.variable} ${each.action}`, each]));
  return [...distinct.values()]
    .filter((each) => only === undefined || (each.variable ?? secret.slice(folder.length)) === only)
    .map((each) => ({ ...each, secret, folder: findNested(step.now, secret) ?? folder }));
}

/** A rename leaves no trace of its own. It removes one variable, and adds one with that value. */
export function markRenames({ before, after }: Step, items: readonly Item[]): readonly Item[] {
  const withValues = (moment: Moment, actions: readonly string[]) =>
    items.flatMap((item) => {
      const variable = moment.outline.variables.get(String(item.variable));
      if (variable === undefined || !actions.includes(String(item.action))) return [];
      return {
        item,
        value: variable.value ?? moment.outline.storedValue(recordOf(moment, variable)),
      };
    });
  const removed = withValues(before, ["removed"]);
  const added = removed.length === 0 ? [] : withValues(after, ["added", "restored"]);
  const formerNames = new Map<Item, string | undefined>();
  for (const { item, value } of removed) {
    const [olds = [], news = []] = [removed, added].map((side) =>
      side.filter((each) => each.item.folder === item.folder && isSameContent(each.value, value)),
    );
    const [next] = news;
    if (next && olds.length + news.length === 2) formerNames.set(next.item, item.variable);
  }
  return items.map((item) =>
    formerNames.has(item) ? { ...item, renamedFrom: formerNames.get(item) } : item,
  );
}

/** A subfolder may have become an environment since. Its secrets are undone only there. */
export function findNested({ outline: { snapshot } }: Moment, secret: string): string | undefined {
  if (snapshot.contains(secret)) return undefined;
  const folders = snapshot.nestedDefinitions.flatMap(({ name }) => definedFolder(name) ?? []);
  return folders.find((folder) => secret.startsWith(folder));
}

function listVariablesFrom({ outline }: Moment, secret: string): readonly string[] {
  const variables = [...outline.variables.values()];
  return variables.filter((each) => each.secret.name === secret).map(({ name }) => name);
}

/** Whether the secret matters apart from the variables that are known to come from it. */
function isNeededAsSecret({ before, after }: Step, secret: string): boolean {
  return [before, after].some(
    (moment) =>
      moment.outline.opaqueSecrets.includes(secret) ||
      findReferred(moment).some(({ name }) => name === secret) ||
      findPossiblyUsed(moment).includes(secret),
  );
}

/** A version that only gets another label, such as a rotation's pending one, reaches no reader. */
export function hasValueChanged(
  { before, after }: Pick<Step, "before" | "after">,
  secret: string,
): boolean {
  const [one, other] = [before, after].map(({ state }) => state.seen.get(secret));
  if (one?.arn !== other?.arn) return true;
  const pinned = [before, after]
    .flatMap(findReferred)
    .flatMap(({ name, reference }) => (name === secret ? (reference.versionStage ?? []) : []));
  return [currentLabel, ...pinned].some(
    (each) => one?.labels.get(each) !== other?.labels.get(each),
  );
}

function hasDone({ entries }: Edit, change: string): boolean {
  return entries.some(({ changes }) => changes.includes(change));
}

function nameAction({ before, after }: Step, edit: Edit): string {
  const { name } = edit.lifeline.record;
  if (after.state.seen.get(name) === undefined) return "removed";
  if (hasDone(edit, "undeleted")) return "restored";
  if (before.state.seen.get(name) === undefined) return "added";
  return hasDone(edit, "rotated") ? "rotated" : "changed";
}

/** Without `edit`, the cause is a change of a definition. */
export function describeVariable(step: Step, name: string, edit?: Edit): readonly Detail[] {
  const { timeline, before, after } = step;
  // A variable from a hidden secret must not show, not even as one that is overridden.
  const [old, next] = [before, after].map((moment) => {
    const variable = moment.outline.variables.get(name);
    return variable && timeline.access.isVisible(recordOf(moment, variable)) ? variable : undefined;
  });
  const isSameOrigin = old && next && formatOrigin(old) === formatOrigin(next);
  if (isSameOrigin && old.key !== undefined && isSameContent(old.value, next.value)) return [];
  const isNamed =
    (old === undefined || revealName(timeline, before, old)) &&
    (next === undefined || revealName(timeline, after, next));
  const whole = edit ? nameAction(step, edit) : undefined;
  const isOpaque = [before, after].some(
    ({ outline }) => edit && outline.opaqueSecrets.includes(edit.lifeline.record.name),
  );
  if (!isNamed || isOpaque) return whole === undefined ? [] : [{ action: whole }];
  const values = {
    before: old && revealSetting(timeline, before, old),
    after: next && revealSetting(timeline, after, next),
  };
  const isRewritten = isSameOrigin && values.before !== undefined && values.before === values.after;
  const action = isRewritten ? "rewritten" : nameOutcome(step, [old, next], whole);
  if (action === undefined) return [];
  return [{ variable: name, action, before: shorten(values.before), after: shorten(values.after) }];
}

function nameOutcome(
  { after }: Step,
  [old, next]: readonly (Variable | undefined)[],
  whole: string | undefined,
): string | undefined {
  if (next === undefined) return old && "removed";
  if (old === undefined) return whole === "restored" ? whole : "added";
  if (old.prefix === next.prefix) return whole === "rotated" ? whole : "changed";
  if (next.prefix === after.outline.home) return "overridden";
  return old.prefix === after.outline.home ? "inherited" : "changed";
}

function shorten(value: string | undefined): string | undefined {
  if (value === undefined || value.length <= maxShownLength) return value;
  return `${value.slice(0, maxShownLength - 1).toWellFormed()}…`;
}

/** A reference is a part of a value, so the values that lead to the secret are quoted. */
function followChain({ timeline, before, after }: Step, name: string, secret: string): Detail[] {
  const { access } = timeline;
  for (const { outline, state } of [after, before]) {
    const [, ...referred] = outline.chainOf(name).values();
    if (!referred.some((link) => link.name === secret)) continue;
    const referrers = outline.referrersOf(name).flatMap((link) => {
      const record = state.seen.get(link.name);
      return record === undefined ? [] : { record, link };
    });
    if (referrers.some(({ record, link }) => access.judge(record, link.reference) !== "readable")) {
      continue;
    }
    for (const { record, link } of referrers) access.quote(record, link.versionId);
    return [{ variable: name, action: "followed" }];
  }
  return [];
}

/** The history has the keys of tags, but no values. Only the last change of a tag has today's. */
export function describeSettings({ after }: Step, edit: Edit): readonly Detail[] {
  const { lifeline, entries } = edit;
  const keys = new Set(entries.flatMap(({ tagKeys = [] }) => tagKeys));
  const describeTag = (key: string, actions: Record<"set" | "removed" | "unknown", string>) => {
    if (!keys.delete(key)) return [];
    if (lifeline.hasTagChanged(key, after.at)) return [{ action: actions.unknown }];
    const value = lifeline.record.tags?.find((tag) => tag.key === key)?.value;
    if (value === undefined) return [{ action: actions.removed }];
    return [{ action: actions.set, after: key === expiryTag ? value : undefined }];
  };
  const expiry = describeTag(expiryTag, {
    set: "expiry",
    removed: "expiry_removed",
    unknown: "expiry_changed",
  });
  const mark = describeTag(plainTag, {
    set: "marked",
    removed: "unmarked",
    unknown: "mark_changed",
  });
  if (hasDone(edit, "created")) return expiry.filter(({ action }) => action === "expiry");
  const others = settingsOfSecret.filter((each) => hasDone(edit, each));
  const actions = keys.size > 0 ? ["tags", ...others] : others;
  return [...expiry, ...mark, ...actions.map((action) => ({ action }))];
}
