// Rejects a batch that would break an environment, for example by deleting `shared/HOST` while
// `shop/prod/URL` refers to it. Only new problems count, so an environment that is already broken
// can still be changed and repaired.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { PlannedBatch, type State } from "./planned-batch.ts";
import { findProblems, isProblem, maxNamedProblems, type Problems } from "./problems.ts";
import { foldersNamedBy, type Target } from "./snapshot.ts";
import { Sources } from "./sources.ts";

/**
 * Says how to treat an environment whose folders have a secret that the caller may not read. With
 * `peek`, the server decrypts that secret to check it. With `skip`, the environment is not checked.
 */
type Unreadable = "peek" | "skip";

/**
 * Throws `environments_broken` if the batch would break an environment. Each entry of
 * `folderLists`, such as `["shared/", "shop/prod/"]`, counts as an environment too. Returns the
 * number of environments that were not checked because the caller may not see them.
 */
export async function checkBatch(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  folderLists: readonly (readonly string[])[],
  unreadable: Unreadable = "peek",
): Promise<number> {
  const batch = new PlannedBatch(call, planned);
  const { targets, hidden } = await batch.findReached(folderLists);
  const messagesByEnvironment: string[][] = [];
  for (const target of targets) {
    const found = await findNewProblems(batch, target, unreadable);
    if (found.size === 0) continue;
    const where = foldersNamedBy(target).join(" + ");
    const named = [...found.values()].slice(0, maxNamedProblems);
    messagesByEnvironment.push(named.map((each) => `In ${where}: ${each}.`));
  }
  const count = messagesByEnvironment.length;
  if (count === 0) return hidden;
  const perEnvironment = Math.max(1, Math.floor(maxNamedProblems / count));
  const problems = messagesByEnvironment
    .slice(0, maxNamedProblems)
    .flatMap((each) => each.slice(0, perEnvironment));
  throw refuseCall("environments_broken", { problems, count });
}

/** Returns the problems that the environment would have after the batch, and does not have now. */
export async function findNewProblems(
  { before, after }: PlannedBatch,
  target: Target,
  unreadable: Unreadable,
): Promise<Problems> {
  if (unreadable === "skip") {
    const mayReadAll = (await isReadable(before, target)) && (await isReadable(after, target));
    if (!mayReadAll) return new Map();
  }
  const problemsAfter = await findProblems(after, target, "plan");
  if (problemsAfter.size === 0) return problemsAfter;
  const problemsBefore = await findProblems(before, target, "plan");
  return new Map([...problemsAfter].filter(([key]) => !problemsBefore.has(key)));
}

/** Returns whether the caller may read every secret in the environment's folders. */
async function isReadable(state: State, target: Target): Promise<boolean> {
  if (!state.has(target)) return true;
  try {
    const { folders } = await state.snapshot(target);
    const sources = new Sources(state.call, state.cache);
    return folders.every(({ members }) => members.every((each) => sources.mayRead(each)));
  } catch (error) {
    if (isProblem(error)) return false;
    throw error;
  }
}
