// Finds the reasons why an environment does not resolve, either now or after a planned batch.
//
// The server also checks values that the caller may not read, but never quotes them. Suppose that a
// batch deletes `keys/MAIL`, to which `shop/dev/MAIL` refers. The message depends on the caller's
// access to `shop/dev/MAIL`:
//
// - May read it:     "MAIL: it refers to keys/MAIL, which would not exist"
// - May describe it: "shop/dev/MAIL would not resolve"
// - Neither:         "a secret that you may not describe would not resolve"
import { RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { EnvironmentCheck } from "../../generated/public-contract.ts";
import { State } from "./planned-batch.ts";
import { describeMissingFolders, Resolution, type Rules } from "./resolution.ts";
import { referenceTo } from "./shared/binding.ts";
import { forecastOf } from "./shared/links.ts";
import type { Variable } from "./shared/variables.ts";
import type { Target } from "./snapshot.ts";
import { isDescribable, ReadLimitError, Sources, type SourceCache } from "./sources.ts";

export const maxNamedProblems = 5;

/**
 * Maps the name of each broken variable to a message. A problem of the whole environment, such as a
 * missing folder, has its message as its key.
 */
export type Problems = ReadonlyMap<string, string>;

/**
 * Says which question a check answers.
 *
 * - `plan`: Could the server resolve the environment in this state of a batch?
 * - `health`: Can the server resolve it now? A reference to a leased secret is tolerated, because
 *   such an environment is meant for `holdfast run`.
 * - `run`: Can `holdfast run` resolve it now? That command also follows references to secrets
 *   outside the environment.
 */
type Purpose = "plan" | "health" | "run";

/** Checks the present state. The result quotes no part of a value, so no read is audited. */
export async function checkEnvironment(
  call: OperationCall,
  folder: string,
  cache: SourceCache,
): Promise<EnvironmentCheck> {
  const state = new State(call, cache);
  const found = await findProblems(state, folder, "health");
  const messages = [...new Set(found.values())];
  if (messages.length > 0) {
    const problemsOfRun = await findProblems(state, folder, "run");
    const problems = messages.slice(0, maxNamedProblems);
    const omittedProblems = messages.length - problems.length;
    return { omittedProblems, problems, isServerOnly: problemsOfRun.size === 0 };
  }
  // The definition may have been deleted since the environment was listed.
  if (!state.has(folder)) return { omittedProblems: 0, problems: [], isServerOnly: false };
  const { folders, used } = await state.snapshot(folder);
  const sources = new Sources(call, cache);
  const secrets = [...folders.flatMap(({ members }) => members), ...used.values()];
  return { problems: [], hasUnreadable: secrets.some((each) => each && !sources.mayRead(each)) };
}

export async function findProblems(
  state: State,
  target: Target,
  purpose: Purpose,
): Promise<Problems> {
  const { call, cache } = state;
  const problems = new Map<string, string>();
  if (!state.has(target)) return problems;
  const isDefined = typeof target === "string";
  // A plain list of folders is resolved by the command line. The server's restrictions on what it
  // delivers, such as its ban on binary values, do not apply there.
  const isResolvedByServer = isDefined && purpose !== "run";
  try {
    const snapshot = await state.snapshot(target);
    for (const message of describeMissingFolders(snapshot)) problems.set(message, message);
    const { outside, leased } = chooseRules(target, purpose);
    const resolution = new Resolution(call, snapshot, {
      unreadable: "peek",
      outside,
      leased,
      cache,
    });
    for (const variable of (await resolution.variables()).values()) {
      // `referenceTo` throws if two secrets have an equal claim to the variable.
      const attempt = isResolvedByServer
        ? resolution.deliver(variable)
        : resolution.render(variable).then(() => referenceTo(variable));
      await attempt.catch((error: unknown) => {
        if (!isProblem(error) || error instanceof ReadLimitError) throw error;
        const reason = purpose === "plan" ? error : undefined;
        problems.set(variable.name, describeProblem(call, resolution, variable, reason));
      });
    }
  } catch (error) {
    if (!isProblem(error)) throw error;
    // This error concerns the whole target, which may have too many secrets, for example. Such an
    // error breaks an environment with a definition. It does not break a plain list of folders,
    // because the client then falls back on reading the secrets one by one.
    if (isDefined) problems.set(error.message, error.message);
  }
  return problems;
}

function chooseRules(
  target: Target,
  purpose: Purpose,
): Required<Pick<Rules, "outside" | "leased">> {
  if (purpose === "run") return { outside: "readable", leased: "skip" };
  if (typeof target !== "string") return { outside: "skip", leased: "skip" };
  return { outside: "reject", leased: purpose === "plan" ? "reject" : "skip" };
}

/** Returns whether the error is a defect of the environment, rather than a failure of the call. */
export function isProblem(error: unknown): error is Error {
  const isUndecryptable =
    error instanceof RefusedError && error.refusal.code === "decryption_failed";
  return isUndecryptable || error instanceof ResolveError;
}

/**
 * Returns the message for a broken variable. Only the check of a batch passes a `reason`. The
 * reason can quote a reference, which is part of a value, so the message includes it only if the
 * caller may read the variable's secrets.
 */
function describeProblem(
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
  const subject = names.length > 0 ? names.join(" and ") : "a secret that you may not describe";
  return `${subject} ${reason ? "would" : "does"} not resolve`;
}
