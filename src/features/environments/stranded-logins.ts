// Rejects the deletion of a superuser's secret with which a login is rotated or leased. No read of
// an environment needs that secret today, so the search for breaks does not see the loss.
import { refuseCall } from "../../contract/errors/errors.ts";
import { findDependentsOf, loginKinds } from "../../core/services/secrets/find-dependents.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { maySeeDefinition } from "./definitions.ts";
import { maxNamedProblems } from "./problems.ts";

type Planned = ReadonlyMap<string, PlannedSecret>;

interface Stranded {
  /** These sentences say what would stop working. */
  readonly problems: readonly string[];
  /** These protected environments use such a login. */
  readonly folders: readonly string[];
  /** This is the one protected environment, if the caller may see it. */
  readonly environment: string | undefined;
}

/** Finds the logins that the batch keeps, and whose superuser's secret it deletes. */
export async function findStrandedLogins(call: OperationCall, secrets: Planned): Promise<Stranded> {
  const deleted = [...secrets].flatMap(([name, { before, after }]) =>
    before && !before.deletion && (!after || after.deletion) ? name : [],
  );
  const all = await findDependentsOf(call, deleted, loginKinds);
  const logins = all.filter(({ name }) => !deleted.includes(name));
  const sentences = new Set(logins.map(({ sentence }) => `${sentence} That would stop working.`));
  const problems = [...sentences].slice(0, maxNamedProblems);
  const names = logins.map(({ name }) => name);
  const users = await findDependentsOf(call, names, ["environment"]);
  const folders = [...new Set(users.filter((each) => each.isProtected).map(({ name }) => name))];
  const visible = folders.find((each) => maySeeDefinition(call, each));
  if (folders.length > 0) {
    const subject = visible ?? "An environment that you may not see";
    problems.unshift(`${subject} is protected, and uses a login that needs this secret.`);
  }
  return { problems, folders, environment: folders.length === 1 ? visible : undefined };
}

/**
 * Throws `environment_protected` if a protected environment uses such a login. Otherwise, with
 * `rejectBreaks`, it throws `environments_broken`. Returns the overridden environments.
 */
export async function checkStrandedLogins(
  call: OperationCall,
  secrets: Planned,
): Promise<readonly string[]> {
  const { overrideProtection, rejectBreaks } = call.deps.writeOptions ?? {};
  const { problems, folders, environment } = await findStrandedLogins(call, secrets);
  if (folders.length > 0 && !overrideProtection) {
    throw refuseCall("environment_protected", { problems, ...(environment && { environment }) });
  }
  if (folders.length === 0 && problems.length > 0 && rejectBreaks) {
    throw refuseCall("environments_broken", { problems, count: 0 });
  }
  return folders;
}
