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
import type { EnvironmentCheck } from "../../generated/public-contract.ts";
import type { State } from "./planned-batch.ts";
import { findMissingFolders, Resolution, type Link } from "./resolution.ts";
import { forecastOf } from "./shared/links.ts";
import type { Variable } from "./shared/variables.ts";
import { type Target, type Snapshot, hasDefinition } from "./snapshot.ts";
import { ReadLimitError } from "./shared/delivery.ts";
import { isDescribable, Sources } from "./sources.ts";
import { type Graph, traceChain } from "./graph.ts";
import { describeWhatItControls, isGuardedInEnvironment } from "./shared/guarded-names.ts";
import { withoutPeriod } from "../../contract/health/finding.ts";

export const maxNamedProblems = 5;

const lostKey = "a key that it needs would be disabled or gone";
const keyObstacle = "a key that it needs is disabled or gone";

export interface Problem {
  readonly message: string;
  /** Lists the values of which the message reveals a part. They must be audited as read. */
  readonly quoted: readonly Link[];
}

/**
 * Maps the name of each broken variable to its problem. A problem of the whole environment, such as
 * a missing folder, has its message as its key.
 */
export type Problems = ReadonlyMap<string, Problem>;

/**
 * The two ways to read an environment fail for different reasons. Only `holdfast run` follows a
 * reference to a leased secret, and only the server obeys the definition's list `allow`.
 */
export interface Inspection {
  /** These problems stop the server from delivering the environment, as for GetSecretValue. */
  readonly read: Problems;
  /** These problems stop `holdfast run` without further flags. */
  readonly run: Problems;
  /** The graph is absent if there is no such environment, or if it fails as a whole. */
  readonly graph?: Graph;
  /** Says why the environment, or some value of it, cannot be evaluated. */
  readonly obstacle?: string | undefined;
}

/**
 * Says why an environment is inspected, which decides how far the server follows references into
 * values that the caller may not read.
 *
 * - `health` follows none. It tolerates a reference to a leased secret, because such an environment
 *   is meant for `holdfast run`.
 * - `plan` follows the references in stored values, but not those in the batch's own values. A
 *   caller therefore cannot try `{{holdfast:./DB#token}}` to learn whether DB has that key.
 * - `protection` follows all of them, because a mistyped key would stop production.
 */
export type Purpose = "health" | "plan" | "protection";

/** Checks the present state. The result quotes no part of a value, so no read is audited. */
export async function checkEnvironment(
  state: State,
  folder: string,
): Promise<Omit<EnvironmentCheck, "undeclared" | "lockedOut">> {
  const { call, cache } = state;
  const { read, run } = await inspect(state, folder, "health");
  const messages = [...new Set(Array.from(read.values(), ({ message }) => message))];
  if (messages.length > 0) {
    const problems = messages.slice(0, maxNamedProblems);
    const omittedProblems = messages.length - problems.length;
    return { omittedProblems, problems, isServerOnly: run.size === 0 };
  }
  // The definition may have been deleted since the environment was listed.
  if (!state.has(folder)) return { omittedProblems: 0, problems: [], isServerOnly: false };
  const { folders, used } = await state.snapshot(folder);
  const sources = new Sources(call, cache);
  const secrets = [...folders.flatMap(({ members }) => members), ...used.values()];
  return { problems: [], hasUnreadable: secrets.some((each) => each && !sources.mayRead(each)) };
}

export async function inspect(state: State, target: Target, purpose: Purpose): Promise<Inspection> {
  if (!state.has(target)) return { read: new Map(), run: new Map() };
  try {
    return await inspectSnapshot(state, await state.snapshot(target), purpose);
  } catch (error) {
    if (!isProblem(error)) throw error;
    // This error concerns the whole target, which may have too many secrets, for example.
    const message = isUndecryptable(error) && purpose !== "health" ? lostKey : error.message;
    const problems = wholeProblems([message]);
    const obstacle = isUndecryptable(error)
      ? keyObstacle
      : `it cannot be read (${withoutPeriod(error.message)})`;
    return { read: problems, run: problems, obstacle };
  }
}

function wholeProblems(messages: readonly string[]): Map<string, Problem> {
  return new Map(messages.map((message) => [message, { message, quoted: [] }]));
}

async function inspectSnapshot(
  state: State,
  snapshot: Snapshot,
  purpose: Purpose,
): Promise<Inspection> {
  const { call, cache } = state;
  const links = new Map<string, Link>();
  const followsFrom = (referrer: string): boolean =>
    purpose === "protection" || (purpose === "plan" && !state.isSupplied(referrer));
  const rules = { unreadable: "peek", outside: "reject", followsFrom, cache, links } as const;
  const resolve = (leased: "reject" | "keys"): Resolution =>
    new Resolution(call, snapshot, { ...rules, leased: purpose === "health" ? "skip" : leased });
  const isDefined = hasDefinition(snapshot);
  const server = resolve(isDefined ? "reject" : "keys");
  const client = resolve("keys");
  const graph = { state, snapshot, links, variables: await server.variables() };
  client.evaluator.binding = server.evaluator.binding;

  const read = wholeProblems(findMissingFolders(snapshot));
  const run = new Map(read);
  let obstacle: string | undefined;
  for (const variable of graph.variables.values()) {
    const noteIn =
      (problems: Map<string, Problem>, key = variable.name) =>
      (error: unknown): void => {
        if (!isProblem(error) || error instanceof ReadLimitError) throw error;
        if (isUndecryptable(error)) obstacle = keyObstacle;
        problems.set(
          key,
          describeProblem(graph, variable, purpose === "health" ? undefined : error),
        );
      };
    // Without a definition, only the project file can allow a guarded name.
    await server.deliver(variable, isDefined ? "check" : "allow").catch(noteIn(read));
    // What the server delivers, `run` delivers too, unless the variable has a guarded name.
    if (isDefined && (read.has(variable.name) || isGuardedInEnvironment(variable.name))) {
      // A health check counts a guarded variable as working, because a project file may allow it.
      await (
        purpose === "health"
          ? client.deliver(variable, "allow")
          : requireRunnable(client, variable, call.deps.writeOptions?.allowedVariables)
      ).catch(noteIn(run));
    }
    // A guarded name counts as a problem of `run`, unless the caller's project file allows it. A
    // broken reference in its value needs another key, or it would not count as a new problem.
    if (isDefined && purpose !== "health" && isGuardedInEnvironment(variable.name)) {
      await client.deliver(variable, "allow").catch(noteIn(run, `value of ${variable.name}`));
    }
  }
  return { read, run, graph, obstacle };
}

/** `allowed` is the list `allow` of the caller's project file, which the server cannot see. */
async function requireRunnable(
  resolution: Resolution,
  variable: Variable,
  allowed: readonly string[] = [],
): Promise<void> {
  const { name } = variable;
  if (isGuardedInEnvironment(name) && !allowed.includes(name)) {
    throw new ResolveError(
      `it controls ${describeWhatItControls(name)}, which stops "run" unless the project file lists it under "allow"`,
    );
  }
  await resolution.deliver(variable, "allow");
}

/** Returns whether the error is a defect of the environment, rather than a failure of the call. */
export function isProblem(error: unknown): error is Error {
  return isUndecryptable(error) || error instanceof ResolveError;
}

function isUndecryptable(error: unknown): boolean {
  return error instanceof RefusedError && error.refusal.code === "decryption_failed";
}

/**
 * Returns the message for a broken variable. Only the check of a batch passes a `reason`. The
 * reason can quote a reference, which is part of a value, so the message includes it only if the
 * caller may read every value whose references the server has followed.
 */
function describeProblem(graph: Graph, variable: Variable, reason: Error | undefined): Problem {
  const { call, cache } = graph.state;
  const { view } = call.deps.group;
  const sources = new Sources(call, cache);
  const secrets = [variable, ...variable.rivals].flatMap(
    ({ secret }) => view.secret(secret.name) ?? [],
  );
  const chain = [...traceChain(graph, variable.name).values()];
  const isReadable = ({ name, reference, isOpen }: Link): boolean => {
    const secret = view.secret(name);
    return !isOpen || secret === undefined || sources.mayRead(secret, reference);
  };
  if (reason && secrets.every((each) => sources.mayRead(each)) && chain.every(isReadable)) {
    const quoted = chain.filter(({ refersTo }) => refersTo.size > 0);
    return {
      message: `${variable.name}: ${isUndecryptable(reason) ? lostKey : forecastOf(reason)}`,
      quoted,
    };
  }
  const names = secrets.filter((each) => isDescribable(call, each)).map(({ name }) => name);
  const subject = names.length > 0 ? names.join(" and ") : "a secret that you may not describe";
  return { message: `${subject} ${reason ? "would" : "does"} not resolve`, quoted: [] };
}
