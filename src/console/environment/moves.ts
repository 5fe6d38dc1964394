// Stages a promotion or a rename, which each move values that the user need not see.
import { preparePromotion } from "../../features/environments/shared/promotion.ts";
import {
  planRename,
  type RenamePlan,
  type RenameRefusal,
} from "../../features/environments/shared/rename.ts";
import type { Rename } from "../../features/environments/shared/renamed-references.ts";
import { call, callDryRun } from "../api.ts";
import { lastPart } from "../folders/inside.ts";
import { client } from "../ui/client.ts";
import { ownVariable, secretsOf, type Edit, type Sheet, type Side } from "./sheet.ts";

/** Reads the values in `from`, and the secrets in `to` that would get one as a key. */
export async function stagePromotion(
  sheet: Sheet,
  names: readonly string[],
  from: string,
  to: string,
): Promise<void> {
  const namesake = (name: string): string | undefined => {
    const source = ownVariable(sheet.side(from), name);
    return source?.isOwn === false ? to + source.secret.name.slice(from.length) : undefined;
  };
  const sources = names.map((name) => ownVariable(sheet.side(from), name)?.secret.name);
  const needed = new Set([...sources, ...names.map(namesake)]);
  if (!(await sheet.readAgain(({ name }) => needed.has(name)))) return;
  const wishes = names.map((name) => {
    const side = sheet.side(from);
    const stored = ownVariable(side, name);
    const { prefix: origin = from } = side?.variables.get(name) ?? {};
    const lack = origin === from ? "does not have it" : `inherits it from ${origin}`;
    const edit = side?.edits.get(name);
    const own = { name, prefix: from, secret: { name: from + name, mark: undefined }, isOwn: true };
    const source = { ...own, covered: [], rivals: [], ...stored, value: (edit ?? stored)?.value };
    const isMissing = edit === undefined ? stored === undefined : edit.value === undefined;
    const wish =
      isMissing || side === undefined
        ? { reason: `${lastPart(from)} ${lack}` }
        : preparePromotion(
            edit ? { ...source, secret: { ...source.secret, mark: "", details: {} } } : source,
            [...side.included, side],
          );
    return [name, { value: undefined, ...wish, needs: namesake(name) }] as const;
  });
  sheet.stage(to, wishes);
}

/** Each added column may bring further ones, such as the previews of a preview. */
const maxRounds = 3;

/**
 * Renames in each environment that the user may change, or in none. An environment that overrides
 * the variable or refers to it becomes a column first, so that it follows.
 */
export async function stageRename(
  sheet: Sheet,
  rename: Rename,
  addColumns: (prefixes: readonly string[]) => Promise<void>,
): Promise<void> {
  let plan = await planInColumns(sheet, rename);
  for (let round = 0; round < maxRounds; round += 1) {
    const hidden = (await findConcerned(plan)).filter((each) => sheet.side(each) === undefined);
    if (hidden.length === 0) break;
    await addColumns(hidden);
    plan = await planInColumns(sheet, rename);
  }
  const { from, to } = rename;
  if ("reason" in plan) {
    const holder = findWritable(sheet).find((it) => ownVariable(it, from) ?? it.edits.has(from));
    if (holder) sheet.stage(holder.prefix, [[to, { value: undefined, reason: plan.reason }]]);
    return;
  }
  const { wanted, warnings, hazards } = plan;
  for (const [prefix, wishes] of wanted) {
    const edits = Array.from(wishes, ([name, wish]): [string, Edit] => {
      const notes = [...(name === to ? warnings : []), ...(wish.notes ?? [])];
      const previous = sheet.side(prefix)?.edits.get(name);
      return [name, { ...wish, notes, rename, previous, hazards }];
    });
    sheet.stage(prefix, edits);
  }
}

function findWritable(sheet: Sheet): readonly Side[] {
  return sheet.store.get().sides.filter(({ may }) => may.write);
}

const renamer: typeof client = {
  ...client,
  // The response may have values, which `read` rejects.
  getEnvironment: (request = {}) => call("GetEnvironment", request),
};

async function planInColumns(sheet: Sheet, rename: Rename): Promise<RenamePlan | RenameRefusal> {
  const needed = new Set(
    findWritable(sheet).flatMap((side) => secretsOf(side).map((it) => it.name)),
  );
  await sheet.read(({ name }) => needed.has(name));
  const targets = findWritable(sheet).map((side) => ({
    folders: [...side.included, side],
    staged: new Map([...side.edits].filter(([, { reason }]) => reason === undefined)),
  }));
  return planRename(renamer, targets, rename).catch((error: unknown) => ({
    reason: `it cannot be checked: ${(error as Error).message}`,
  }));
}

/** Returns the environments that the plan would break, or whose override is in its way. */
async function findConcerned(plan: RenamePlan | RenameRefusal): Promise<readonly string[]> {
  if ("reason" in plan) return plan.overrider === undefined ? [] : [plan.overrider];
  // The review repeats the dry run, and reports its error.
  const request = { changes: plan.changes, withEffect: true };
  const response = await callDryRun("ChangeSecrets", request).catch(() => undefined);
  const broken = response?.effect?.environments.filter(({ problems }) => problems.length > 0) ?? [];
  return broken.flatMap(({ folders }) => folders.slice(-1));
}
