// The one query for what depends on a secret. A deletion, a retirement, protection, the objections
// to a rotation and `doctor` all ask here. Each feature declares its finders in `dependents`.
//
// The query follows one step. If `shop/prod/db` is rotated with `admin/postgres`, that rotation
// depends on the superuser's secret, and the environment `shop/prod/` depends on `shop/prod/db`.
// For what depends on a key, ../keys/key-dependents.ts finds its secrets, and this query the rest.
import type { Dependent, DependentKind } from "../dependents.ts";
import type { OperationCall } from "../operation-call.ts";
import { findSuperuserDependents } from "./superusers.ts";

/** The kinds that log in with a superuser's secret. */
export const loginKinds = ["rotation", "lease"] as const;

/** Leaves out a dependent that can no longer read the secret, because it has nothing to lose. */
export async function findDependentsOf(
  call: OperationCall,
  secrets: Iterable<string>,
  kinds: readonly DependentKind[] = ["environment", ...loginKinds, "sync"],
): Promise<Dependent[]> {
  const names = new Set(secrets);
  const found: Dependent[] = [];
  for (const kind of names.size > 0 ? kinds : []) {
    const ofKind = await (kind === "rotation" || kind === "lease"
      ? findSuperuserDependents(call, kind, names)
      : call.deps.extensions.dependents[kind]?.(call, names));
    for (const each of ofKind ?? []) {
      if (await each.mayRead()) found.push(each);
    }
  }
  return found;
}
