// Finds the environments that a batch would stop from resolving. The server reads the values, so
// the caller need not, and learns only the names of the variables that it may not read.
import { referenceTo } from "./shared/binding.ts";
import { forecastOf } from "./shared/links.ts";
import type { Variable } from "./shared/variables.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { EnvironmentCheck } from "../../generated/public-contract.ts";
import { missingFolders, Resolution } from "./resolution.ts";
import type { Target } from "./snapshot.ts";
import { isDescribable, ReadLimitError, Sources, type SourceCache } from "./sources.ts";
import { PlannedBatch, State } from "./planned-batch.ts";

const maxNamed = 5;

/** With `skip`, only the environments in which the caller may read every secret are checked. */
type Unreadable = "peek" | "skip";

/** Returns the number of hidden environments. Throws `environments_broken`. */
export async function checkBatch(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  folderLists: readonly (readonly string[])[],
  unreadable: Unreadable = "peek",
): Promise<number> {
  const batch = new PlannedBatch(call, planned);
  const { targets, hidden } = await batch.reached(folderLists);
  const broken: string[][] = [];
  for (const target of targets) {
    const found = [...(await newProblems(batch, target, unreadable)).values()].slice(0, maxNamed);
    if (found.length > 0) {
      broken.push(found.map((each) => `In ${[target].flat().join(" + ")}: ${each}.`));
    }
  }
  if (broken.length === 0) return hidden;
  const perEnvironment = Math.max(1, Math.floor(maxNamed / broken.length));
  const problems = broken.slice(0, maxNamed).flatMap((each) => each.slice(0, perEnvironment));
  throw refuseCall("environments_broken", { problems, count: broken.length });
}

/** The problems that the environment has only after the batch. */
export async function newProblems(
  { before, after }: PlannedBatch,
  target: Target,
  unreadable: Unreadable,
): Promise<ReadonlyMap<string, string>> {
  const isOpen =
    unreadable === "peek" ||
    ((await isReadable(before, target)) && (await isReadable(after, target)));
  const found = isOpen ? await problemsOf(after, target) : new Map<string, string>();
  const earlier = found.size === 0 ? found : await problemsOf(before, target);
  return new Map([...found].filter(([key]) => !earlier.has(key)));
}

/** Checks the present state. The result quotes no part of a value, so no read is recorded. */
export async function checkEnvironment(
  call: OperationCall,
  folder: string,
  cache: SourceCache,
): Promise<EnvironmentCheck> {
  const state = new State(call, cache);
  const problems = [...new Set((await problemsOf(state, folder, "health")).values())];
  if (problems.length > 0 || !state.has(folder)) {
    const isServerOnly = problems.length > 0 && (await problemsOf(state, folder, "run")).size === 0;
    return { omittedProblems: problems.splice(maxNamed).length, problems, isServerOnly };
  }
  const [{ folders, used }, sources] = [await state.snapshot(folder), new Sources(call, cache)];
  const secrets = [...folders.flatMap(({ members }) => members), ...used.values()];
  return { problems, hasUnreadable: secrets.some((each) => each && !sources.mayRead(each)) };
}

async function isReadable(state: State, target: Target): Promise<boolean> {
  if (!state.has(target)) return true;
  try {
    const [{ folders }, sources] = [
      await state.snapshot(target),
      new Sources(state.call, state.cache),
    ];
    return folders.every(({ members }) => members.every((each) => sources.mayRead(each)));
  } catch (error) {
    if (isProblem(error)) return false;
    throw error;
  }
}

/** By variable, or by the problem itself if it is the whole environment's. */
async function problemsOf(
  state: State,
  target: Target,
  purpose: "plan" | "health" | "run" = "plan",
): Promise<ReadonlyMap<string, string>> {
  const { call, cache } = state;
  const problems = new Map<string, string>();
  const isDefined = typeof target === "string";
  // Only the command line reads a list of folders, and it can deliver more than the server.
  const isServed = isDefined && purpose !== "run";
  if (!state.has(target)) return problems;
  try {
    const snapshot = await state.snapshot(target);
    for (const each of missingFolders(snapshot)) problems.set(each, each);
    const outside = isServed ? "reject" : purpose === "run" ? "readable" : "skip";
    // An environment that refers to a leased secret is healthy, because `run` can deliver it.
    const leased = isServed && purpose === "plan" ? "reject" : "skip";
    const resolution = new Resolution(call, snapshot, {
      unreadable: "peek",
      outside,
      leased,
      cache,
    });
    for (const variable of (await resolution.variables()).values()) {
      const trying = isServed
        ? resolution.deliver(variable)
        : resolution.render(variable).then(() => referenceTo(variable));
      await trying.catch((error: unknown) => {
        if (!isProblem(error) || error instanceof ReadLimitError) throw error;
        const reason = purpose === "plan" ? error : undefined;
        problems.set(variable.name, described(call, resolution, variable, reason));
      });
    }
  } catch (error) {
    if (!isProblem(error)) throw error;
    if (isDefined) problems.set(error.message, error.message);
  }
  return problems;
}

export function isProblem(error: unknown): error is Error {
  const isUnreadable = error instanceof RefusedError && error.refusal.code === "decryption_failed";
  return isUnreadable || error instanceof ResolveError;
}

/** The reason quotes references, which are part of a value. Without it, this names secrets. */
function described(
  call: OperationCall,
  resolution: Resolution,
  variable: Variable,
  reason: Error | undefined,
): string {
  const secrets = [variable, ...variable.rivals].flatMap(
    ({ secret }) => resolution.member(secret.name) ?? [],
  );
  if (reason && secrets.every((each) => resolution.sources.mayRead(each))) {
    return `${variable.name}: ${forecastOf(reason)}`;
  }
  const names = secrets.filter((each) => isDescribable(call, each)).map(({ name }) => name);
  return `${names.join(" and ") || "a secret that you may not describe"} ${reason ? "would" : "does"} not resolve`;
}
