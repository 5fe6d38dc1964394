// Decides one permission: gathers the policies that apply and the condition keys, and calls the
// evaluator in access/. Which permissions a request needs is decided in ../requirements.ts.
import type { RequestContext } from "../../access/access-attributes.ts";
import {
  decide,
  type AttachedPolicy,
  type DecidingStatement,
  type Decision,
} from "../../access/decide.ts";
import { describeExplanation, explainDecision } from "../../access/explain-decision.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";
import { type Refusal, type ErrorDetailsByCode, refuse } from "../../../contract/errors/errors.ts";
import { nameServiceToken, recordIdOf } from "../../access/principal.ts";
import { nameGrantedPolicy } from "./shown-names.ts";
import type { Caller } from "./caller.ts";
import { CredentialUses } from "./credential-uses.ts";
import { Decisions, whyRejected, type Reasons } from "./decisions.ts";
import { effectivePolicies } from "./effective-policies.ts";
import {
  evaluationOf,
  type Evaluation,
  type EvaluationState,
  type PermissionRequest,
} from "./evaluation.ts";
import { KnownPrincipals } from "./known-principals.ts";
import { asIfAbsent, checksToDescribe, type Resource, checksForContext } from "./resource.ts";
import { nodeRows } from "../../../contract/node-rows.ts";
import { missingGrant } from "./missing-grant.ts";
import { findRetirementOf } from "./retired-folders.ts";
import { Sightings } from "./sightings.ts";
import { bindingIn, describeBindings } from "./outside-identity.ts";
import { isOpenToOwners } from "./trusts.ts";

/** The caller, with the options for evaluating one permission. */
export interface Requester extends Pick<
  Caller,
  "principal" | "sourceIp" | "userAgent" | "onAllowed" | "onDenied"
> {
  /** The source of the request's condition keys. */
  readonly context?: RequestContext | undefined;
  /** AWS's other names for the action, in lower case: see contract/aws-actions.ts. */
  readonly awsActions?: readonly string[] | undefined;
  /** No statement has to allow the action; only an explicit Deny denies it. */
  readonly allowedByDefault?: true | undefined;
  /** Do not record a denial; the caller gets no decision ID. */
  readonly silent?: true | undefined;
  readonly simulation?: Simulation | undefined;
  /**
   * Set while a proposal is planned. `grant` counts as one more identity policy. A prediction sets
   * `isShare` for a share that does not exist yet, which would also reach a service token.
   */
  readonly review?:
    | { readonly grant: AttachedPolicy | undefined; readonly isShare?: true }
    | undefined;
}

/** For TestAccess. */
export interface Simulation {
  /** Values that replace the known ones, by lower-case condition key. */
  readonly keys: ReadonlyMap<string, readonly string[]>;
  readonly onDecision: (reasons: Reasons, outcome: "allowed" | "denied") => void;
}

/** Returns the denial, or undefined if allowed. `action` is spelled as in a policy. */
export type Authorize = (
  requester: Requester,
  action: string,
  resource: Resource | undefined,
  consulted?: EvaluationState["consulted"],
) => Refusal | undefined;

export interface AuthorizationDeps {
  readonly known: KnownPrincipals;
  readonly uses: CredentialUses;
  readonly sightings: Sightings;
  /** Stores each denial with its reasons. */
  readonly decisions: Decisions;
  readonly region: string;
  readonly clock: Pick<Clock, "now">;
}

export interface AccessSetting extends Pick<AuthorizationDeps, "region" | "clock"> {
  readonly view: ConstructorParameters<typeof KnownPrincipals>[0];
  readonly nodeId: string;
  readonly entropy: Pick<Entropy, "bytes">;
}

/** Creates the services' `authorize` function and the state that it uses. */
export function accessOn(setting: AccessSetting): {
  readonly access: AuthorizationDeps;
  readonly authorize: Authorize;
} {
  const { view, nodeId, entropy, region, clock } = setting;
  const known = new KnownPrincipals(view);
  const uses = new CredentialUses(clock, known);
  const [sightings, decisions] = [new Sightings(clock, known), new Decisions(nodeId, entropy)];
  const access = { known, uses, sightings, decisions, region, clock };
  return { access, authorize: authorization(access) };
}

/** Only nodes may perform these, and nodes may perform no others. */
const actionsOfNodes: ReadonlySet<string> = new Set(
  Object.keys(nodeRows).map((name) => `holdfast:${name}`),
);

/**
 * Authorizes against the policies in the current state. Returns `access_denied` on a denial, or
 * `credentials_expired` or `unrecognized_client` if the credential expired or was revoked since
 * authentication.
 */
export function authorization(deps: AuthorizationDeps): Authorize {
  const { known, uses, region, clock } = deps;
  return (requester, action, resource, consulted) => {
    const { principal } = requester;
    const permission = { requester, action, resource };
    if (principal.kind === "node" || actionsOfNodes.has(action)) {
      const isAllowed = principal.kind === "node" && actionsOfNodes.has(action);
      return isAllowed ? undefined : denied(deps, permission, forNodesOnly);
    }
    const now = clock.now();
    const effective = effectivePolicies(principal, known, now);
    // A newer node may forward a kind of principal that this one does not know.
    if (effective === "unknown") return denied(deps, permission, ofUnknownKind);
    if (effective === "expired" || effective === "revoked") {
      return ended(deps, requester, effective);
    }
    uses.note(principal);
    return byDecision(deps, permission, { known, effective, region, now, consulted });
  };
}

function byDecision(
  deps: AuthorizationDeps,
  permission: PermissionRequest,
  state: EvaluationState,
): Refusal | undefined {
  const { requester, action } = permission;
  const decision = decisionOf(evaluationOf(permission, state), requester);
  if (decision === undefined) return undefined;
  requester.simulation?.onDecision(
    reasonsFor(permission, state),
    decision.allowed ? "allowed" : "denied",
  );
  if (!decision.allowed) {
    const retired = explainRetirement(permission, state);
    return retired ?? denied(deps, permission, byPolicies(permission, state, decision));
  }
  requester.onAllowed?.(action, nameOf(decision.by));
  return undefined;
}

/** A caller who lacks nothing but the right to a retired secret learns why its name is taken. */
function explainRetirement(
  permission: PermissionRequest,
  state: EvaluationState,
): Refusal | undefined {
  const { requester, resource } = permission;
  const retired = resource && findRetirementOf(state.known.records, resource);
  if (resource === undefined || retired === undefined) return undefined;
  const ifAbsent = decisionOf(evaluationOf(withoutResource(permission), state), requester);
  if (ifAbsent?.allowed !== true) return undefined;
  return refuse("secret_retired", { name: resource.named, folder: retired.folder }).refusal;
}

/** Undefined if the action is allowed by default and is denied only for lack of an Allow. */
function decisionOf(
  { request, policies }: Evaluation,
  { allowedByDefault }: Requester,
): Decision | undefined {
  const decision = decide(request, policies);
  return allowedByDefault && !decision.allowed && decision.reason === "no_allow"
    ? undefined
    : decision;
}

interface Denial {
  /** What the caller learns: which kind of policy denied it, never a policy's name. */
  readonly cause: () => Omit<
    ErrorDetailsByCode["access_denied"],
    "principal" | "action" | "resource"
  >;
  readonly reasons: () => Reasons;
}

const forNodesOnly: Denial = {
  cause: () => ({}),
  reasons: () => ({
    reasons: ["Only nodes may perform internal actions, and nodes may perform no others."],
  }),
};

const ofUnknownKind: Denial = {
  cause: () => ({}),
  reasons: () => ({
    reasons: ["This node does not support this kind of principal. Upgrade the node."],
  }),
};

function withoutResource(permission: PermissionRequest): PermissionRequest {
  const { requester, resource } = permission;
  // These ARNs also come from lookups, so they could reveal what exists.
  const context = {
    ...requester.context,
    kmsKeyArn: undefined,
    policyArn: undefined,
    boundaryArn: undefined,
  };
  return {
    ...permission,
    requester: { ...requester, context },
    resource: resource && asIfAbsent(resource),
  };
}

/**
 * A caller that would also be denied if the resource did not exist gets that denial, so the cause
 * reveals neither the resource nor its tags or policy.
 */
function byPolicies(
  permission: PermissionRequest,
  state: EvaluationState,
  actual: Exclude<Decision, { readonly allowed: true }>,
): Denial {
  const cause: Denial["cause"] = () => {
    const absent = withoutResource(permission);
    const ifAbsent = decisionOf(evaluationOf(absent, state), permission.requester);
    const decision = ifAbsent?.allowed === false ? ifAbsent : actual;
    if (decision.reason === "too_costly") return { denial: "too_costly" };
    const decider = decision.reason === "explicit_deny" ? decision.by.source : decision.source;
    // A web identity has no policies of its own.
    const source = permission.action === "sts:AssumeRoleWithWebIdentity" ? "trust" : decider;
    const isLiftable = decision.reason === "no_allow" && source === "identity";
    const { resource } = permission;
    const missing = isLiftable && resource && missingGrant(absent, resource, state);
    return { denial: decision.reason, source, ...missing };
  };
  return { cause, reasons: () => reasonsFor(permission, state) };
}

function reasonsFor(permission: PermissionRequest, state: EvaluationState): Reasons {
  const identity = state.effective.identity.map((each) =>
    "grant" in each ? { ...each, name: nameGrantedPolicy(state.known.records, each) } : each,
  );
  // A service token is confined to its grants by their identity, so they must not be copied.
  const isConfined = state.effective.confinedTo !== undefined;
  const named = isConfined ? state : { ...state, effective: { ...state.effective, identity } };
  const explain = (each: PermissionRequest) => {
    const { request, policies } = evaluationOf(each, named);
    return explainDecision(request, policies);
  };
  const { requester, action, resource } = permission;
  const who = nameCaller(state.known, requester.principal);
  const actual = explain(permission);
  const reasons = describeExplanation(actual, who);
  const needs = [
    ...(resource === undefined ? [] : checksToDescribe(resource)),
    ...checksForContext(requester.context, reasons),
  ];
  if (needs.length === 0) return { reasons };
  const isKeyUse = requester.context?.keyUse !== undefined;
  const ifAbsent = explain(withoutResource(permission));
  const { allowed } = actual.decision;
  const target = isKeyUse ? "the secret's key" : (resource?.named ?? "*");
  const redacted =
    !isKeyUse && ifAbsent.decision.allowed === allowed
      ? describeExplanation(ifAbsent, who)
      : [`${who} may ${allowed ? "" : "not "}call ${action} on ${target}.`];
  return { reasons, restricted: { needs, redacted } };
}

/** Returns the subject of a sentence about the caller. */
function nameCaller(known: EvaluationState["known"], { arn }: Requester["principal"]): string {
  const token = known.principal(recordIdOf(arn))?.record.serviceToken;
  return token === undefined ? arn : `The ${nameServiceToken(token)}`;
}

/** The error for a credential that expired or was revoked after authentication. */
function ended(
  { known, decisions, clock }: AuthorizationDeps,
  requester: Requester,
  how: "expired" | "revoked",
): Refusal {
  const code = how === "expired" ? "credentials_expired" : "unrecognized_client";
  if (requester.silent === true) return refuse(code, {}).refusal;
  const { credential = "" } = requester.principal;
  const now = clock.now();
  const reasons = [
    `${nameCaller(known, requester.principal)} authenticated with a credential that is no longer valid.`,
    whyRejected(credential, known, now),
  ];
  return refuse(code, { decision: decisions.keep(requester, { decidedAt: now, reasons }) }).refusal;
}

function denied(
  { known, decisions, clock }: AuthorizationDeps,
  { requester, action, resource }: PermissionRequest,
  { cause, reasons }: Denial,
): Refusal {
  const facts = { principal: requester.principal.arn, action, resource: resource?.named };
  if (requester.silent === true) return refuse("access_denied", facts).refusal;
  const decision = decisions.keep(requester, { decidedAt: clock.now(), ...reasons() });
  const binding = nameOverrulingBinding(requester.principal, known);
  const details = { ...facts, ...cause(), decision, ...(binding && { binding }) };
  return refuse("access_denied", details).refusal;
}

/** An owner who has trusted a bound workload could not otherwise see why that has no effect. */
function nameOverrulingBinding(
  { credential }: Requester["principal"],
  known: KnownPrincipals,
): string | undefined {
  const used = bindingIn(credential);
  const provider = used && known.identityProvider(used.provider);
  if (provider === undefined || !isOpenToOwners(provider, known)) return undefined;
  return describeBindings(
    provider,
    provider.identities.filter(({ id }) => id === used?.id),
  );
}

/** For example `identity own 1`: the first statement of the identity policy `own`. */
function nameOf({ source, policy, statement }: DecidingStatement): string {
  return `${source} ${policy.name} ${statement.place + 1}`;
}

/** The access request whose grant a statement, as `nameOf` names it, comes from. */
export function accessRequestIn(allowedBy: string | undefined): string | undefined {
  return (
    allowedBy && /^identity (?:share of \S+ with \S+ and )?request (\S+) \d+$/.exec(allowedBy)?.[1]
  );
}
