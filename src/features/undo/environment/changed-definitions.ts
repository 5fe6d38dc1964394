// Says what a change of a definition meant for an environment. That may be its own definition, the
// one of a folder that it includes, or the one that takes a subfolder out of it.
import { definedFolder, type Definition } from "../../../contract/environment-definition.ts";
import {
  describeSettings,
  describeVariable,
  hasValueChanged,
  type Edit,
  type Item,
  type Step,
} from "./changed-items.ts";
import type { Moment } from "./timeline.ts";
import { formatOrigin } from "../../environments/api.ts";

const lists = ["include", "uses", "allow"] as const;

/** Returns the folder that the secret defines or once defined, if it is a definition. */
export function findDefinedFolder({ lifeline: { record } }: Edit): string | undefined {
  return record.definition && definedFolder(record.name);
}

/** `edited` names the other secrets of the same time, whose variables are not this edit's doing. */
export function describeDefinition(
  step: Step,
  edit: Edit,
  {
    folder,
    edited,
    only,
  }: { folder: string; edited: ReadonlySet<string>; only: string | undefined },
): readonly Item[] {
  const { name: secret } = edit.lifeline.record;
  const isOwn = folder === step.after.outline.home;
  const isChanged = hasValueChanged(step, secret);
  const moved = isChanged ? findMoved(step, edited).filter((name) => name === (only ?? name)) : [];
  const variables = moved.flatMap((name) => describeVariable(step, name));
  const [old, next] = [step.before, step.after].map((each) => findDefinitionIn(each, folder));
  // Of an included folder's definition, only `uses` applies.
  const isIncluded =
    (old ?? next) !== undefined && String(old?.uses ?? []) !== String(next?.uses ?? []);
  const matters = isChanged && (isOwn || isIncluded || moved.length > 0);
  const protection = edit.entries
    .flatMap(({ changes }) => changes.filter((each) => /(?:protected|reviewed)$/.test(each)))
    .map((action) => ({ action }));
  const ofDefinition = [
    ...(matters ? compareDefinitions(step, secret, [old, next]) : []),
    ...(isOwn ? [...protection, ...describeSettings(step, edit)] : []),
  ];
  const details = only === undefined ? [...ofDefinition, ...variables] : variables;
  return details.map((each) => ({ ...each, secret, folder }));
}

function findDefinitionIn({ outline }: Moment, folder: string): Definition | undefined {
  return outline.snapshot.folders.find(({ prefix }) => prefix === folder)?.definition;
}

/** Returns the variables that have appeared, disappeared or got another origin. */
function findMoved({ before, after }: Step, edited: ReadonlySet<string>): readonly string[] {
  const sides = [before.outline.variables, after.outline.variables];
  const names = new Set(sides.flatMap((variables) => [...variables.keys()]));
  return [...names].sort().filter((name) => {
    const [old, next] = sides.map((variables) => variables.get(name));
    const isEdited = [old, next].some((each) => each && edited.has(each.secret.name));
    return !isEdited && (old && formatOrigin(old)) !== (next && formatOrigin(next));
  });
}

/** An earlier version names folders and secrets, so the caller must be allowed to read it. */
function compareDefinitions(
  { timeline: { access }, before, after }: Step,
  secret: string,
  [old, next]: readonly (Definition | undefined)[],
): readonly Item[] {
  const [was, is] = [before, after].map(({ state }) => state.seen.get(secret));
  if (is === undefined) return [{ action: "undefined" }];
  const records = was === undefined ? [is] : [was, is];
  const isReadable = records.every((each) => access.judge(each) === "readable");
  const entries = lists.flatMap((list) => {
    const [earlier, later] = [old?.[list] ?? [], next?.[list] ?? []];
    const only = (ours: readonly string[], theirs: readonly string[], action: string) =>
      ours.filter((each) => !theirs.includes(each)).map((each) => ({ action, after: each }));
    return [...only(later, earlier, `${list}_added`), ...only(earlier, later, `${list}_removed`)];
  });
  const shown = isReadable ? entries : [];
  if (shown.length > 0) for (const each of records) access.quote(each);
  if (was === undefined) return [{ action: "defined" }, ...shown];
  return shown.length > 0 ? shown : [{ action: "redefined" }];
}
