// Recognizes the most common write: a short plain text becomes the value of a variable, as a new
// API key does. It changes no JSON key and no reference. So it can break only an environment that
// has almost reached a limit of size, unless a new variable overrides another: a new `shared/DB`
// hides `base/DB`, whose key `./DB#user` may be in use.
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { PlannedBatch, State } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import { listSources } from "./protected-sources.ts";
import { Resolution } from "./resolution.ts";
import { isGuardedInEnvironment } from "./shared/guarded-names.ts";
import { takeSnapshot } from "./snapshot.ts";
import { Sources, findVersionId } from "./sources.ts";

/** This limit is in characters, for the whole batch. See docs/reference/limits.md. */
const maxGrowth = 4_096;

/**
 * Returns a test of whether the batch can change only the size of an environment. The test skips
 * the environment's own folder, because the variables there override a new inherited one.
 */
export function testForPlainWrite(batch: PlannedBatch): (folder: string) => Promise<boolean> {
  const isPlain = isPlainWrite(batch);
  const added = [...batch.secrets].flatMap(([name, { before }]) => (before ? [] : name));
  const byIncludes = new Map<string, Promise<boolean>>();
  return async (folder) => {
    if (!isPlain || added.some((name) => name.startsWith(folder))) return false;
    const sources = listSources(batch.after.call.deps.group.view, folder).slice(1);
    const includes = sources.filter((each) => each.endsWith("/"));
    if (added.length === 0 || includes.length === 0) return true;
    return byIncludes.getOrInsertComputed(includes.join(), () =>
      keepsNames(batch.after, includes, added),
    );
  };
}

/** Returns whether every reader needs the same secrets and keys after the batch as before. */
export function keepsNeeds(batch: PlannedBatch): boolean {
  const isReplacement = ({ before, steps }: PlannedSecret): boolean =>
    before !== undefined && steps.every(({ kind }) => kind === "put_secret_value");
  return (
    !batch.changesKeys && [...batch.secrets.values()].every(isReplacement) && isPlainWrite(batch)
  );
}

function isPlainWrite({ before, after, secrets }: PlannedBatch): boolean {
  let growth = 0;
  for (const [name, planned] of secrets) {
    if (planned.steps.some(({ kind }) => kind === "update_version_stage")) return false;
    const oldLength = planned.before === undefined ? 0 : measurePlainText(before, name);
    const newLength = measurePlainText(after, name);
    if (oldLength === undefined || newLength === undefined) return false;
    growth += Math.max(0, newLength - oldLength);
  }
  return growth <= maxGrowth;
}

/** Returns undefined unless the value is plain text that the caller may read. */
function measurePlainText({ call, cache }: State, name: string): number | undefined {
  const secret = call.deps.group.view.secret(name);
  const versionId = secret && findVersionId(secret);
  const sources = new Sources(call, cache);
  if (secret === undefined || versionId === undefined || !sources.mayRead(secret)) return undefined;
  try {
    const { value } = sources.open(secret, versionId);
    const isPlain = typeof value === "string" && !value.includes("{") && !value.includes("\0");
    return isPlain ? value.length : undefined;
  } catch (error) {
    if (isProblem(error)) return undefined;
    throw error;
  }
}

/** Returns whether none of the new secrets competes for a variable's name in these folders. */
async function keepsNames(
  { call, cache }: State,
  folders: readonly string[],
  added: readonly string[],
): Promise<boolean> {
  try {
    const snapshot = await takeSnapshot(call, folders, added);
    const rules = { unreadable: "peek", outside: "skip", cache } as const;
    const variables = await new Resolution(call, snapshot, rules).variables();
    return [...variables.values()].every(
      (variable) =>
        ![variable, ...variable.covered].some(({ secret }) => added.includes(secret.name)) ||
        (variable.covered.length === 0 && !isGuardedInEnvironment(variable.name)),
    );
  } catch (error) {
    if (isProblem(error)) return false;
    throw error;
  }
}
