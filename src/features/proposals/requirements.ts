// Who may propose, see and decide. Each operation is allowed unless a policy denies it on one of
// the proposal's secrets. Nothing here needs a value, so a listing decrypts nothing.
import type { AttachedPolicy } from "../../core/access/decide.ts";
import {
  federatedPersonOf,
  personIdsOf,
  personOf,
} from "../../core/access/principal.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { OperationOf } from "../../contract/operations.ts";
import { displayName } from "../../core/services/access/holder-names.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import { provenAddresses } from "../../core/services/authorization/persons.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import {
  isMet,
  own,
  required,
  unlessDenied,
  type CallerInState,
  type Requirement,
  type Requirements,
  type RequirementTable,
} from "../../core/services/requirements.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import {
  inBatch,
  secretRequirements,
  secretResource,
} from "../../core/services/secrets/requirements.ts";
import type { ProposalStep, StoredProposal } from "../../generated/record-types.ts";
import { proposalTables } from "./tables.ts";

type Name = OperationOf<"Proposals">;
type Secrets = readonly { readonly name: string }[];

/** With the person's former addresses, which link accounts that an administrator has merged. */
function idsOf({ deps, caller: { principal } }: CallerInState): readonly string[] {
  const person = federatedPersonOf(principal);
  const addresses = person ? provenAddresses(deps.access.known.records, person) : [];
  const names = addresses.map((each) => `name ${each.toLowerCase()}`);
  return [...new Set([...personIdsOf(principal), ...names])];
}

/** Throws `proposal_denied` for a caller who is no person. */
export function stepOf(call: CallerInState): ProposalStep {
  const [{ principal }, personIds] = [call.caller, [...idsOf(call)]];
  if (personIds.length === 0) throw refuseCall("proposal_denied", { cause: "no_person" });
  const [name, person] = [displayName(principal), personOf(principal)];
  return { name, person, personIds, principal: principal.arn, at: call.deps.clock.now() };
}

export function isByCaller(call: CallerInState, step: ProposalStep | undefined): boolean {
  return idsOf(call).some((id) => step?.personIds.includes(id));
}

export function* toCall(
  call: CallerInState,
  operation: Name,
  secrets: Secrets,
): Generator<Requirement> {
  for (const secretId of secrets.length === 0 ? [undefined] : secrets.map(({ name }) => name)) {
    yield unlessDenied(own({ operation, context: {} }, secretResource(call, { secretId })));
  }
}

function* toDescribe(call: CallerInState, secrets: Secrets): Generator<Requirement> {
  for (const { name: secretId } of secrets) {
    yield* required(secretRequirements, call, "DescribeSecret", { secretId });
  }
}

export function* toPropose(call: CallerInState, secrets: Secrets): Generator<Requirement> {
  yield* toCall(call, "CreateProposal", secrets);
  yield* toDescribe(call, secrets);
}

export function maySee(call: CallerInState, { proposed, targets }: StoredProposal): boolean {
  return isByCaller(call, proposed) || isMet(call, toDescribe(call, targets));
}

/** The same call with `holdfast:Reviewed` true, and with `grant` among the caller's policies. */
export function reviewed(call: OperationCall, grant?: AttachedPolicy): OperationCall {
  const authorize: Authorize = (requester, action, resource) =>
    call.deps.authorize({ ...requester, review: { grant } }, action, resource);
  return callWith(call, { deps: { ...call.deps, authorize } });
}

/** What the batch's steps require. An approval also plans the batch, which has the last word. */
export function* toChange(call: CallerInState, proposal: StoredProposal): Generator<Requirement> {
  for (const { name, action, hasValue, outline } of proposal.targets) {
    const change = JSON.parse(outline) as Change;
    const { tags, removeTagKeys: tagKeys } = change;
    const request = { ...change, secretId: name, clientRequestToken: proposal.versionId };
    const steps = [
      ["CreateSecret", action === "create"],
      ["DeleteSecret", action === "delete"],
      ["RestoreSecret", action === "restore"],
      ["PutSecretValue", action !== "create" && hasValue],
      ["TagResource", action !== "create" && tags !== undefined],
    ] as const;
    for (const [operation, isStep] of steps) {
      if (isStep) yield* required(secretRequirements, call, operation, request);
    }
    if (tagKeys) yield* required(secretRequirements, call, "UntagResource", { secretId: name, tagKeys });
    yield inBatch(secretResource(call, request));
  }
}

export function mayDecide(call: OperationCall, proposal: StoredProposal): boolean {
  return (
    idsOf(call).length > 0 &&
    !isByCaller(call, proposal.proposed) &&
    isMet(call, toCall(call, "ApproveProposal", proposal.targets)) &&
    isMet(reviewed(call), toChange(call, proposal))
  );
}

/** A proposal that the caller may not see is authorized as one that does not exist. */
function onProposal(operation: Name): Requirements<"ApproveProposal"> {
  return (scope, { proposalId }) => {
    const found = proposalId && scope.records.get(proposalTables.proposal, proposalId);
    return toCall(scope, operation, found && maySee(scope, found) ? found.targets : []);
  };
}

export const proposalRequirements: RequirementTable<Name> = {
  CreateProposal: (scope, { changes = [] }) => toPropose(scope, changes),
  ListProposals: (scope) => toCall(scope, "ListProposals", []),
  GetProposal: onProposal("GetProposal"),
  ApproveProposal: onProposal("ApproveProposal"),
  RejectProposal: onProposal("RejectProposal"),
  WithdrawProposal: onProposal("WithdrawProposal"),
};
