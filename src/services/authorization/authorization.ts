// Who may do what. One function, asked by every operation behind its read barrier: it gathers the
// policies that have a say and what the request is about, and lets access/ decide.
import type { RequestFacts } from "../../access/access-facts.ts";
import { decide, type DecidingStatement, type Decision } from "../../access/decide.ts";
import { describeExplanation, explainDecision } from "../../access/explain-decision.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import { type Refusal, type RefusalFacts, refuse } from "../../contract/errors/errors.ts";
import type { Key, PrincipalRecord } from "../../generated/record-types.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { CredentialUses } from "./credential-uses.ts";
import { Decisions, whyRefused } from "./decisions.ts";
import { effectivePolicies } from "./effective-policies.ts";
import { KnownPrincipals } from "./known-principals.ts";
import { evaluationOf, type PermissionRequest, type Evaluation } from "./evaluation.ts";
import type { Caller } from "./caller.ts";

/** What an action is about. */
export interface Resource {
  /** As the caller named it: a refusal repeats no more, or it would tell what exists. */
  readonly named: string;
  /** What a decision rests on. Of what is not there, the ARN it might have. */
  readonly arn: string;
  /** Whose tags and policy have a say. */
  readonly secret?: SecretRecord | undefined;
  /** A secret whose regions choose as which region to decide, and whose policy has no say. */
  readonly placed?: SecretRecord;
  /** The text of its policy, where the secret is gone and was kept with it. */
  readonly keptPolicy?: string | undefined;
  /** The tags that it had, where the secret is gone. */
  readonly keptTags?: SecretRecord["tags"];
  /** Whether it is the request that makes it. */
  readonly isNew?: true;
  /** The same, of a KMS key: who is not let in by its policy may do nothing with it. */
  readonly key?: Pick<Key, "policy" | "policyPrincipals" | "tags" | "aliases"> | undefined;
  /** The same, of a role that somebody wants to act as: its trust policy has to say so. */
  readonly role?: Pick<PrincipalRecord, "trustPolicy" | "trusted" | "tags"> | undefined;
  /** The same, of a user or role that something is done to: it has tags, and no policy about it. */
  readonly entity?: Pick<PrincipalRecord, "tags"> | undefined;
}

/** Who asks, and what the request says that policies may ask about. */
export interface Requester extends Pick<
  Caller,
  "principal" | "sourceIp" | "userAgent" | "onAllowed" | "onDenied"
> {
  readonly context?: RequestFacts | undefined;
  /** Whether nobody is told of a denial: then nobody can ask about it, and it is not kept. */
  readonly silent?: true;
}

/** Gives a refusal, or nothing when the asker may. `action` as in a policy. */
export type Authorize = (
  requester: Requester,
  action: string,
  resource: Resource | undefined,
) => Refusal | undefined;

export interface AuthorizationDeps {
  readonly known: KnownPrincipals;
  readonly uses: CredentialUses;
  /** Where every denial is kept with its reasons. */
  readonly decisions: Decisions;
  readonly region: string;
  readonly clock: Pick<Clock, "now">;
}

export interface AccessSetting extends Pick<AuthorizationDeps, "region" | "clock"> {
  readonly view: ConstructorParameters<typeof KnownPrincipals>[0];
  readonly nodeId: string;
  readonly entropy: Pick<Entropy, "bytes">;
}

/** The two that belong together among the parts of the services. */
export function accessOn(setting: AccessSetting): {
  readonly access: AuthorizationDeps;
  readonly authorize: Authorize;
} {
  const { view, nodeId, entropy, region, clock } = setting;
  const known = new KnownPrincipals(view);
  const uses = new CredentialUses(clock, known);
  const access = { known, uses, decisions: new Decisions(nodeId, entropy), region, clock };
  return { access, authorize: authorization(access) };
}

/** What nodes do by themselves, and nobody else may. */
const actionsOfNodes: ReadonlySet<string> = new Set([
  "holdfast:NoteAccesses",
  "holdfast:NoteCredentialUses",
  "holdfast:NoteAuditHead",
  "holdfast:NoteCertificates",
  "holdfast:NoteUsage",
  "holdfast:AnnounceListener",
]);

/**
 * By the policies that are in force now, of this very state. Refuses `access_denied`, and to
 * whoever signed in with what is over or taken back since `credentials_expired` or
 * `unrecognized_client`.
 */
function authorization(parts: AuthorizationDeps): Authorize {
  const { known, uses, region, clock } = parts;
  return (requester, action, resource) => {
    const { principal } = requester;
    // Principals come from another node as bytes, and from newer nodes in kinds not known here.
    if (principal.kind === "node" || actionsOfNodes.has(action)) {
      const isAllowed = principal.kind === "node" && actionsOfNodes.has(action);
      return isAllowed ? undefined : denied(parts, { requester, action, resource }, forNodesOnly);
    }
    const now = clock.now();
    const effective = effectivePolicies(principal, known, now);
    if (effective === "unknown")
      return denied(parts, { requester, action, resource }, ofUnknownKind);
    if (effective === "expired" || effective === "revoked")
      return lost(parts, requester, effective);
    uses.note(principal);
    const evaluation = evaluationOf(
      { requester, action, resource },
      { known, effective, region, now },
    );
    const decision = decide(evaluation.request, evaluation.policies);
    if (!decision.allowed) {
      return denied(parts, { requester, action, resource }, byPolicies(evaluation, decision));
    }
    requester.onAllowed?.(action, nameOf(decision.by));
    return undefined;
  };
}

interface Denial {
  /** What may be told of it: on which side it failed, and never a policy's name. */
  readonly told: Pick<RefusalFacts["access_denied"], "denial" | "source">;
  readonly reasons: () => readonly string[];
}

const forNodesOnly: Denial = {
  told: {},
  reasons: () => ["Only nodes may perform internal actions, and nodes may perform no others."],
};

const ofUnknownKind: Denial = {
  told: {},
  reasons: () => ["This node does not support this kind of principal. Upgrade the node."],
};

function byPolicies(
  { request, policies }: Evaluation,
  decision: Exclude<Decision, { readonly allowed: true }>,
): Denial {
  const reasons = () => describeExplanation(explainDecision(request, policies));
  if (decision.reason === "too_costly") return { told: { denial: "too_costly" }, reasons };
  const decider = decision.reason === "explicit_deny" ? decision.by.source : decision.source;
  // A web identity has no policies of its own.
  const source = request.action === "sts:AssumeRoleWithWebIdentity" ? "trust" : decider;
  return { told: { denial: decision.reason, source }, reasons };
}

/** Since it signed in. */
function lost(
  { known, decisions, clock }: AuthorizationDeps,
  requester: Requester,
  effective: "expired" | "revoked",
): Refusal {
  const code = effective === "expired" ? "credentials_expired" : "unrecognized_client";
  if (requester.silent === true) return refuse(code, {}).refusal;
  const { arn, credential = "" } = requester.principal;
  const now = clock.now();
  const reasons = [
    `${arn} authenticated with a credential that is no longer valid.`,
    whyRefused(credential, known, now),
  ];
  return refuse(code, { decision: decisions.keep(requester, { decidedAt: now, reasons }) }).refusal;
}

/** The reasons are kept, unless nobody will hear of it. */
function denied(
  { decisions, clock }: AuthorizationDeps,
  { requester, action, resource }: PermissionRequest,
  { told, reasons }: Denial,
): Refusal {
  const facts = { principal: requester.principal.arn, action, resource: resource?.named, ...told };
  if (requester.silent === true) return refuse("access_denied", facts).refusal;
  const decision = decisions.keep(requester, { decidedAt: clock.now(), reasons: reasons() });
  return refuse("access_denied", { ...facts, decision }).refusal;
}

/** As people look for it: `identity own 1`, the first statement of the policy `own`. */
function nameOf({ source, policy, statement }: DecidingStatement): string {
  return `${source} ${policy.name} ${statement.place + 1}`;
}
