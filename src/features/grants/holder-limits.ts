// Tells whether a Deny or a boundary limits a grant's holder in a folder. A client needs this
// before it copies the grant to another folder, where that Deny would not apply.
//
// For example, `group/developers` may write `api/`, but one of its members is denied `api/prod/`.
// The same grant on `billing/` would give that member `billing/prod/`. So a group counts as limited
// if any of its members is. A provider's group has the members who have signed in, and a future one
// who has nothing else.
import { policyAction } from "../../contract/operations.ts";
import type { Principal } from "../../core/access/principal.ts";
import { allOf } from "../../core/services/all-records.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import {
  everyPerson,
  holderIdsOf,
  holdersNamed,
} from "../../core/services/authorization/grant-holders.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { asItself, callersNamed, callersOfPerson } from "../../core/services/prediction/callers.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { isCircumvention, isDeniedInside } from "./giver-limits.ts";
import { folderResource, mayOnFolder } from "../../core/services/access/folder-resource.ts";

export class HolderLimits {
  readonly #call: OperationCall;
  readonly #folder: string;
  readonly #slices: WorkSlices;
  /** The keys are a level and a holder. */
  readonly #results = new Map<string, boolean>();
  #everyone: Promise<readonly Principal[]> | undefined;

  private constructor(call: OperationCall, folder: string) {
    this.#call = call;
    this.#folder = folder;
    this.#slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  }

  /** Returns undefined unless the caller may list every grant and approval rule in the folder. */
  static open(call: OperationCall, folder: string): HolderLimits | undefined {
    const resource = folderResource(call, folder);
    const seesAll = (["ListGrants", "ListApprovalRules"] as const).every(
      (operation) =>
        mayOnFolder(call, operation, folder) &&
        !isDeniedInside(call, { action: policyAction(operation), resource }, { prefix: folder }),
    );
    return seesAll ? new HolderLimits(call, folder) : undefined;
  }

  /** Returns whether any holder is kept from a part of the level, anywhere in the folder. */
  async limitsAny(holders: readonly string[], level: string): Promise<boolean> {
    for (const holder of holders) {
      const key = `${level} ${holder}`;
      const isLimited = this.#results.get(key) ?? (await this.#limits(holder, level));
      this.#results.set(key, isLimited);
      if (isLimited) return true;
    }
    return false;
  }

  async #limits(holder: string, level: string): Promise<boolean> {
    const { deps } = this.#call;
    // A Deny on a source outside the folder also applies to a copy, so shares are not followed.
    const gift = { prefix: this.#folder, level, isShare: true };
    for (const principal of await this.#callersBehind(holder)) {
      if (this.#slices.isOver()) await this.#slices.rest();
      const policies = effectivePolicies(principal, deps.access.known, deps.clock.now());
      // A disabled member can do nothing, and must not count as a limit of its whole group.
      if (typeof policies === "string") continue;
      if (await isCircumvention({ deps, caller: { principal } }, gift)) return true;
    }
    return false;
  }

  async #callersBehind(holder: string): Promise<readonly Principal[]> {
    const { deps } = this.#call;
    const { records } = deps.access.known;
    this.#everyone ??= listEveryone(deps);
    const everyone = await this.#everyone;
    if (holder === everyPerson.name) return everyone;
    const ids = holdersNamed(records, holder).map(({ id }) => id);
    const members = everyone.filter((each) => {
      const own = holderIdsOf(records, each);
      return ids.some((id) => own.has(id));
    });
    return [...callersNamed(deps, holder), ...members];
  }
}

async function listEveryone(deps: ServiceDeps): Promise<readonly Principal[]> {
  const { view } = deps.group;
  const principals = await allOf(view, recordTables.principal);
  const people = await allOf(view, recordTables.person);
  return [
    ...principals.map(([record]) => asItself(deps, record)),
    ...people.flatMap(([person]) => {
      const provider = deps.access.known.identityProviderAt(person.issuer);
      return provider ? callersOfPerson(deps, provider, person) : [];
    }),
  ];
}
