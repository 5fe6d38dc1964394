// Who may propose, see and decide. Each operation is allowed unless a policy denies it on one of
// the proposal's secrets. Nothing here needs a value, so a listing decrypts nothing.
import { compileGrant } from "../../core/access/grant-policy.ts";
import type { AttachedPolicy } from "../../core/access/decide.ts";
import {
  federatedPersonOf,
  personIdsOf,
  personOf,
  displayName,
} from "../../core/access/principal.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { OperationOf } from "../../contract/operations.ts";
import { provenAddresses } from "../../core/services/authorization/persons.ts";
import {
  isMet,
  own,
  required,
  unlessDenied,
  type CallerInState,
  type Requirement,
  type PartialRequest,
  type Scope,
  type RequirementTable,
} from "../../core/services/requirements.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import {
  inBatch,
  secretRequirements,
  secretResource,
} from "../../core/services/secrets/requirements.ts";
import type { ProposalStep, ProposalTarget, StoredProposal } from "../../generated/record-types.ts";
import { targetOf } from "./batch.ts";
import { proposalTables } from "./tables.ts";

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
  operation: Scope["operation"],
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
  // In the other order, a Deny by tag would reveal a secret to a caller who may not describe it.
  yield* toDescribe(call, secrets);
  yield* toCall(call, "CreateProposal", secrets);
}

export function maySee(call: CallerInState, { proposed, targets }: StoredProposal): boolean {
  const asProposed = (each: Requirement): Requirement =>
    "action" in each && each.resource
      ? { ...each, resource: { ...each.resource, asOf: proposed?.at } }
      : each;
  return isByCaller(call, proposed) || isMet(call, toDescribe(call, targets).map(asProposed));
}

/** Returns whether GetProposal would show the proposal to the caller. */
export function mayGetProposal(call: CallerInState, proposal: StoredProposal): boolean {
  return maySee(call, proposal) && isMet(call, toCall(call, "GetProposal", proposal.targets));
}

/** What a proposer is planned with, in addition to their own policies. */
export function writeGrant(prefix: string): AttachedPolicy {
  return {
    name: "proposal",
    policy: compileGrant({ level: "write", prefix }) ?? { statements: [] },
  };
}

/** What the steps of a change require. Planning the batch has the last word. */
function* toWrite(
  call: CallerInState,
  { action, hasValue, outline }: ProposalTarget,
): Generator<Requirement> {
  const {
    name,
    tags,
    kmsKeyId,
    removeTagKeys: tagKeys,
    recoveryWindowInDays,
  } = JSON.parse(outline) as Change;
  const [table, secretId] = [secretRequirements, name];
  if (action === "create") yield* required(table, call, "CreateSecret", { name, tags, kmsKeyId });
  if (action === "restore") yield* required(table, call, "RestoreSecret", { secretId });
  if (action === "delete") {
    yield* required(table, call, "DeleteSecret", { secretId, recoveryWindowInDays });
  } else if (action !== "create") {
    if (hasValue) yield* required(table, call, "PutSecretValue", { secretId });
    if (tags) yield* required(table, call, "TagResource", { secretId, tags });
  }
  if (tagKeys) yield* required(table, call, "UntagResource", { secretId, tagKeys });
  yield inBatch(secretResource(call, { secretId }));
}

function* toChange(
  call: CallerInState,
  targets: readonly ProposalTarget[],
  grant?: AttachedPolicy,
): Generator<Requirement> {
  for (const target of targets) {
    for (const each of toWrite(call, target)) yield { ...each, review: { grant } };
  }
}

export function mayDecide(call: CallerInState, { proposed, targets }: StoredProposal): boolean {
  return (
    idsOf(call).length > 0 &&
    !isByCaller(call, proposed) &&
    isMet(call, toCall(call, "ApproveProposal", targets)) &&
    isMet(call, toChange(call, targets))
  );
}

/** A proposal that the caller may not see is authorized as one that does not exist. */
function* onProposal(
  scope: Scope,
  { proposalId }: PartialRequest<"ApproveProposal">,
): Generator<Requirement, StoredProposal | undefined> {
  const found = proposalId && scope.records.get(proposalTables.proposal, proposalId);
  const proposal = found && maySee(scope, found) ? found : undefined;
  yield* toCall(scope, scope.operation, proposal?.targets ?? []);
  return proposal;
}

function* toDecide(
  scope: Scope,
  request: PartialRequest<"ApproveProposal">,
): Generator<Requirement> {
  const proposal = yield* onProposal(scope, request);
  if (proposal === undefined) return;
  if (isByCaller(scope, proposal.proposed)) throw refuseCall("own_proposal", {});
  if (["pending", "outdated"].includes(proposal.status)) yield* toChange(scope, proposal.targets);
}

function* toCreate(
  scope: Scope,
  { folder, changes = [] }: PartialRequest<"CreateProposal">,
): Generator<Requirement> {
  yield* toPropose(scope, changes);
  if (folder === undefined) return;
  // The handler rejects the others as invalid.
  const inside = changes.filter(({ name }) => name.startsWith(folder));
  yield* toChange(
    scope,
    inside.map((change) => targetOf(scope, change)),
    writeGrant(folder),
  );
}

export const proposalRequirements: RequirementTable<OperationOf<"Proposals">> = {
  CreateProposal: toCreate,
  ListProposals: (scope) => toCall(scope, "ListProposals", []),
  GetProposal: onProposal,
  ApproveProposal: toDecide,
  RejectProposal: toDecide,
  WithdrawProposal: onProposal,
};
