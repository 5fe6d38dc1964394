// Plans a proposal's batch as its proposer plus `write`, and as its approver. See DESIGN.md.
import { assert } from "../../base/assert.ts";
import {
  contentOf,
  originsIn,
  type VariableOrigin,
  type Effect,
  type EffectOptions,
  computeEffect,
  checkBatch,
  Resolution,
  withSnapshot,
  type Target,
  isDescribable,
} from "../environments/api.ts";
import { concernsDefinition } from "../../contract/environment-definition.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { policyAction } from "../../contract/operations.ts";
import type { AttachedPolicy } from "../../core/access/decide.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import {
  isPersonRevoked,
  isSessionRevoked,
  sessionsEndedOf,
} from "../../core/services/authorization/effective-policies.ts";
import type { Environments, PlannedSecret } from "../../core/services/extensions.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import { hasWayIn } from "../../core/services/prediction/callers.ts";
import { decodeOrigin, decodePrincipal } from "../../core/services/principal-codec.ts";
import { requireActive } from "../../core/services/regions/new-secrets.ts";
import { completeTags } from "../../core/services/request-tags.ts";
import { isDenial, isMet, own } from "../../core/services/requirements.ts";
import { planAll } from "../../core/services/secrets/batch-change.ts";
import type { Change, PlannedChange } from "../../core/services/secrets/batch-steps.ts";
import type { StoredProposal } from "../../generated/record-types.ts";
import { environmentAround, invalidChange, requireProposable, type Batch } from "./batch.ts";
import { toPropose, writeGrant } from "./requirements.ts";

type Plan = readonly PlannedChange[];
/** Whether a check may depend on values that the caller may not read. */
type Unreadable = "peek" | "skip";

/** A definition's new sources are checked with the caller's real rights, never with `grant`. */
function planReviewed(
  call: OperationCall,
  { versionId }: StoredProposal,
  { changes }: Batch,
  grant?: AttachedPolicy,
): Promise<Plan> {
  const reviewed: Authorize = (requester, action, resource) =>
    call.deps.authorize({ ...requester, review: { grant } }, action, resource);
  const deps = { ...call.deps, authorize: reviewed };
  const environments = deps.extensions.environments;
  assert(environments !== undefined, "proposals need environments");
  for (const { name, tags } of changes) {
    requireActive(deps, deps.group.view.secret(name) ?? { name, tags: completeTags(tags ?? []) });
  }
  // Allowing a guarded name needs `manage`, which only the approver must have.
  const authorize: Authorize = (requester, action, resource) =>
    action === policyAction("PutGrant")
      ? reviewed({ ...requester, allowedByDefault: grant && true }, action, resource)
      : call.deps.authorize(requester, action, resource);
  const acceptanceOf: Environments["acceptanceOf"] = (_call, planned) =>
    environments.acceptanceOf(callWith(call, { deps: { ...deps, authorize } }), planned);
  const extensions = { ...deps.extensions, environments: { ...environments, acceptanceOf } };
  return planAll(callWith(call, { deps: { ...deps, extensions } }), changes, versionId);
}

export async function planAsProposer(
  call: OperationCall,
  proposal: StoredProposal,
  batch: Batch,
): Promise<Plan> {
  const planned = await planReviewed(call, proposal, batch, writeGrant(proposal.folder));
  const mayRead = (secret: SecretRecord): boolean => {
    const resource = { named: secret.name, arn: secret.arn, secret };
    return isMet(call, [own({ operation: "GetSecretValue", context: {} }, resource)]);
  };
  for (const { before, after } of planned.map(({ secret }) => secret)) {
    if (before === undefined || after?.arn !== before.arn) continue;
    if (mayRead(before) || !mayRead(after)) continue;
    throw invalidChange(before.name, "With that tag, a policy would let the proposer read it.");
  }
  return planned;
}

/** The same call, whose denials are not recorded. */
export function silently(call: OperationCall): OperationCall {
  const authorize: Authorize = (requester, action, resource) =>
    call.deps.authorize({ ...requester, silent: true, onAllowed: undefined }, action, resource);
  return callWith(call, { deps: { ...call.deps, authorize, isSimulated: true } });
}

/** Sessions are ended when one may have been stolen, so the thief's proposal must end too. */
function hasEndedSessions({ deps }: OperationCall, proposal: StoredProposal): boolean {
  const principal = decodePrincipal(proposal.proposer);
  return sessionsEndedOf(principal, deps.access.known) !== proposal.sessionsEnded;
}

/** Undefined once they could no longer propose it. A session that has merely ended still counts. */
function proposerOf(call: OperationCall, proposal: StoredProposal): OperationCall | undefined {
  const [{ known }, { requestId, deadlineMs }] = [call.deps.access, call.caller];
  const principal = decodePrincipal(proposal.proposer);
  const caller = { principal, ...decodeOrigin(proposal.proposer), requestId, deadlineMs };
  const proposer = silently(callWith(call, { caller }));
  const { session, person } = principal;
  const signIn = { binding: session?.signIn?.binding };
  const hasLeft =
    hasEndedSessions(call, proposal) ||
    isPersonRevoked(person, known) ||
    (session !== undefined && isSessionRevoked({ ...session, signIn }, known)) ||
    !isMet(proposer, toPropose(proposer, proposal.targets)) ||
    !hasWayIn(call.deps, principal);
  return hasLeft ? undefined : proposer;
}

/** Throws `proposal_not_allowed`, and what planning and checking the batch as the caller throw. */
export async function planApproval(
  call: OperationCall,
  proposal: StoredProposal,
  batch: Batch,
): Promise<Plan> {
  const notAllowed = (): RefusedError =>
    refuseCall("proposal_not_allowed", {
      proposer: proposal.proposed?.name ?? "",
      ...(hasEndedSessions(call, proposal) && { sessionsEnded: true }),
    });
  const proposer = proposerOf(call, proposal);
  if (proposer === undefined) throw notAllowed();
  // An inner folder may have become an environment since.
  for (const change of batch.changes) requireProposable(call, proposal.folder, change);
  await planAsProposer(proposer, proposal, batch).catch((error: unknown) => {
    const isRevoked = error instanceof RefusedError && error.refusal.code === "unrecognized_client";
    throw isRevoked || isDenial(error) ? notAllowed() : error;
  });
  const planned = await planReviewed(call, proposal, batch);
  await checkEnvironments(call, { ...batch, folder: proposal.folder }, planned, "peek");
  // Planning yields, so the proposer may have been offboarded meanwhile.
  if (proposerOf(call, proposal) === undefined) throw notAllowed();
  return planned;
}

/**
 * Throws `environments_broken`, and `invalid_change` if the batch would hide a variable of its own
 * folder. That secret is neither pinned nor shown, and its direct readers would keep its value.
 */
export async function checkEnvironments(
  call: OperationCall,
  batch: Batch & { readonly folder: string },
  planned: Plan,
  unreadable: Unreadable,
): Promise<void> {
  const { folder, changes } = batch;
  const actions = new Map(changes.map(({ name, action }) => [name, action]));
  for (const { source, hidden } of await overridesOf(call, folder, { changes }, unreadable)) {
    const isReviewed = actions.has(hidden.name) || actions.get(source.secret.name) === "delete";
    if (isReviewed || !hidden.name.startsWith(source.prefix)) continue;
    const other = isDescribable(call, hidden) ? hidden.name : "another secret";
    const rest =
      hidden.rotation?.isEnabled === true
        ? ", which is rotated."
        : ". Someone who may read that secret must set or propose the variable.";
    throw invalidChange(source.secret.name, `It would hide a variable of ${other}${rest}`);
  }
  await checkBatch(call, secretsOf(planned), listsOf(call, folder, batch), unreadable);
}

function secretsOf(planned: Plan): ReadonlyMap<string, PlannedSecret> {
  return new Map(planned.map(({ batched, secret }) => [batched.name, secret]));
}

/** A folder that belongs to no environment is checked as one of its own. */
function listsOf(call: OperationCall, folder: string, { changes, plainEnvironments = [] }: Batch) {
  const lists = plainEnvironments.map(({ folders = [] }) => folders);
  const isCovered =
    environmentAround(call, folder) !== undefined ||
    changes.some(({ name }) => concernsDefinition(name)) ||
    lists.some((list) => list.includes(folder));
  return isCovered ? lists : [...lists, [folder]];
}

/** The batch is planned as its proposer, and its effect is what the caller may know of it. */
export async function effectOfProposal(
  call: OperationCall,
  proposal: StoredProposal,
  batch: Batch,
  options: Omit<EffectOptions, "lists">,
): Promise<Effect | undefined> {
  const proposer = options.author === "proposer" ? proposerOf(call, proposal) : call;
  if (proposer === undefined) return undefined;
  const planned = await planAsProposer(silently(proposer), proposal, batch);
  return computeEffect(call, secretsOf(planned), {
    ...options,
    lists: listsOf(call, proposal.folder, batch),
  });
}

/** The variables that a change sets. */
export function sourcesOf(
  prefix: string,
  { name, versions: [version] = [] }: Change,
): VariableOrigin[] {
  if (version === undefined || concernsDefinition(name)) return [];
  const { secretString, secretBinary } = version;
  const value = secretBinary ? contentOf(secretBinary) : secretString;
  return originsIn(prefix, { name, value, mark: undefined });
}

export interface Override {
  readonly source: VariableOrigin;
  /** The other secret that supplies the variable now, or that will once the source is deleted. */
  readonly hidden: SecretRecord;
}

/** The environment that the batch changes: a defined one, or a list of folders. */
export function environmentOf(
  call: OperationCall,
  folder: string,
  { plainEnvironments = [] }: Batch,
): Target {
  const list = plainEnvironments.find(({ folders }) => folders?.at(-1) === folder);
  return environmentAround(call, folder) ?? list?.folders ?? [folder];
}

export async function overridesOf(
  call: OperationCall,
  folder: string,
  batch: Batch,
  unreadable: Unreadable,
): Promise<readonly Override[]> {
  const [{ changes }, home] = [batch, environmentAround(call, folder)];
  const sources = changes.flatMap((change) => sourcesOf(home ?? folder, change));
  const deleted = new Set(
    changes.filter(({ action }) => action === "delete").map(({ name }) => name),
  );
  if (sources.length + deleted.size === 0) return [];
  return withSnapshot(call, environmentOf(call, folder, batch), async (snapshot) => {
    const resolution = new Resolution(call, snapshot, { unreadable, outside: "skip" });
    const variables = await resolution.variables();
    const removed = [...variables.values()].filter(({ secret }) => deleted.has(secret.name));
    return [...sources, ...removed].flatMap((source) => {
      const current = variables.get(source.name);
      const staysAhead =
        !source.isOwn && current?.isOwn === true && current.prefix === source.prefix;
      if (current === undefined || staysAhead) return [];
      const others =
        current === source
          ? current.covered.filter(({ secret }) => !deleted.has(secret.name)).slice(0, 1)
          : [current, ...current.rivals];
      return others
        .filter(({ secret }) => secret.name !== source.secret.name)
        .flatMap(({ secret }) => resolution.member(secret.name) ?? [])
        .map((hidden) => ({ source, hidden }));
    });
  });
}
