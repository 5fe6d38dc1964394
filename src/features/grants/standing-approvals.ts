// An approval counts only while its approver could still give it.
import { personId, type Principal } from "../../core/access/principal.ts";
import type { AccessRequest, AccessRequestStep } from "../../generated/record-types.ts";
import { allOf } from "../../core/services/all-records.ts";
import { issuerOf } from "../../core/services/authorization/persons.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  callersNamed,
  callersOfPerson,
  rolesOpenTo,
} from "../../core/services/prediction/callers.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, required, type CallerInState } from "../../core/services/requirements.ts";
import { toApprove } from "./requirements.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

type Pending = ReturnType<typeof toApprove>;

/** The approvals of a pending request that no longer count. */
export async function lapsedApprovals(
  { deps }: CallerInState,
  { id, approvals }: AccessRequest,
): Promise<readonly AccessRequestStep[]> {
  const lapsed: AccessRequestStep[] = [];
  for (const step of approvals) if (!(await stands(deps, id, step))) lapsed.push(step);
  return lapsed;
}

async function stands(deps: ServiceDeps, id: string, step: AccessRequestStep): Promise<boolean> {
  const callers = await callersBehind(deps, step);
  if (typeof callers === "boolean") return callers;
  for (const caller of callers) {
    if (await couldApprove(deps, id, caller)) return true;
    for (const { session } of await rolesOpenTo(deps, caller)) {
      if (await couldApprove(deps, id, startedBy(session, caller, step))) return true;
    }
  }
  return false;
}

/** Of a person without a record, all that is known is whether they are still admitted. */
async function callersBehind(
  deps: ServiceDeps,
  { personIds, name }: AccessRequestStep,
): Promise<readonly Principal[] | boolean> {
  const { known } = deps.access;
  const federated = personIds.find((each) => !/^(?:user\/|name )/.test(each));
  if (federated === undefined) return callersNamed(deps, personIds[0] ?? "");
  for (const [provider] of await allOf(deps.group.view, recordTables.identityProvider)) {
    const issuer = issuerOf(provider);
    const start = personId({ issuer, subject: "" });
    if (!federated.startsWith(start)) continue;
    const identity = { issuer, subject: federated.slice(start.length) };
    const person = known.person(identity);
    if (person !== undefined) return callersOfPerson(deps, provider, person);
    const user = personIds.find((each) => each.startsWith("user/"));
    return (
      !known.isPersonDisabled({ ...identity, name }) && (user ? callersNamed(deps, user) : true)
    );
  }
  return false;
}

/** A role's session may decide only if a person started it. */
function startedBy(role: Principal, starter: Principal, step: AccessRequestStep): Principal {
  const { session } = role;
  const person = starter.session?.person ?? starter.person;
  const begunBy = [{ id: step.personIds[0] ?? "", uniqueId: "", sessionsEnded: 0 }];
  return {
    ...role,
    session: session && { ...session, begunBy, person: person && { ...person, signOn: undefined } },
  };
}

async function couldApprove(deps: ServiceDeps, id: string, caller: Principal): Promise<boolean> {
  const call = predicting(deps, caller, "caller", () => undefined);
  const table = { ApproveAccessRequest: toApprove };
  const name = "ApproveAccessRequest";
  return isMet(call, await required<typeof name, Pending>(table, call, name, { id }));
}
