// Predicts a call by a principal that has not made it, with the operation's own requirements and
// the real evaluator.
import type { AttachedPolicy } from "../../access/decide.ts";
import { explainDecision, type ConsideredStatement } from "../../access/explain-decision.ts";
import type { PolicyStatement } from "../../access/policy-document.ts";
import { recordIdOf, sessionCaller, type Principal } from "../../access/principal.ts";
import { assuming, type Assumption } from "../../access/undecided.ts";
import { isClaimKey } from "../../access/web-identity.ts";
import { refuse } from "../../contract/errors/errors.ts";
import type { CallName } from "../../contract/operations.ts";
import type { IdentityProvider, PrincipalRecord } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { sessionRoleOf } from "../access/manage-sessions.ts";
import type { Authorize } from "../authorization/authorization.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import { evaluationOf } from "../authorization/evaluation.ts";
import { signOnHolders } from "../authorization/grant-holders.ts";
import { issuerOf } from "../authorization/outside-identity.ts";
import type { Resource } from "../authorization/resource.ts";
import type { ServiceDeps } from "../deps.ts";
import { requirements } from "../dispatch/requirements.ts";
import { required, type CallerInState, type PendingRequirements } from "../requirements.ts";

/** The keys that a caller chooses, or that come from its connection. */
const requestKeys =
  /^(aws:(sourceip|useragent|tagkeys|requesttag\/)|sts:|secretsmanager:(?!secretid|secretprimaryregion|resource))/;
const sessionKeys = /^aws:(userid|sourceidentity|federatedprovider)$/;

export interface Step {
  readonly resource: Resource | undefined;
  /** The statements that apply, each with what was assumed of it. */
  readonly applying: readonly (ConsideredStatement & { readonly assumed: readonly string[] })[];
}

/** A call whose `authorize` assumes what it cannot know, records nothing, and reports each step. */
export function predicting(
  real: ServiceDeps,
  principal: Principal,
  favours: Assumption["favours"],
  onStep: (step: Step) => void,
): CallerInState {
  const { known, region, clock } = real.access;
  const authorize: Authorize = (requester, action, resource) => {
    const now = clock.now();
    const effective = effectivePolicies(requester.principal, known, now);
    const denial = refuse("access_denied", { principal: principal.arn, action, resource: "" });
    if (typeof effective === "string") return denial.refusal;
    const assumed = new Map<PolicyStatement, Set<string>>();
    const assumption: Assumption = {
      favours,
      isUndecided: (key) => isUndecided(real, requester.principal, key),
      onAssumed: (each, text) => assumed.set(each, new Set(assumed.get(each)).add(text)),
    };
    const { request, policies } = evaluationOf(
      { requester, action, resource },
      { known, effective, region, now, rewrite: (all) => assuming(all, assumption) },
    );
    const { decision, considered } = explainDecision(request, policies);
    const applying = considered
      .filter(({ misses }) => misses.length === 0)
      .map((each) => ({ ...each, assumed: [...(assumed.get(each.statement) ?? [])] }));
    onStep({ resource, applying });
    const isAllowed =
      decision.allowed || (requester.allowedByDefault === true && decision.reason === "no_allow");
    return isAllowed ? undefined : denial.refusal;
  };
  return { deps: { ...real, authorize, isSimulated: true }, caller: { principal } };
}

export function requirementsOf(
  call: CallerInState,
  operation: CallName,
  request: object,
): PendingRequirements {
  return required<CallName, PendingRequirements>(requirements, call, operation, request);
}

function isUndecided({ access }: ServiceDeps, { kind, session }: Principal, key: string): boolean {
  if (requestKeys.test(key)) return true;
  if (kind === "user") return false;
  if (!key.startsWith("aws:principaltag/")) return sessionKeys.test(key) || isClaimKey(key);
  // Session tags override the role's own, if its trust policy lets a caller set them.
  const trust = session && access.known.principal(session.role.id)?.record.trustPolicy;
  if (trust === undefined) return false;
  const question = { context: () => undefined, allowance: { left: Infinity } };
  const { statements } = access.known.compiled("", trust, "trust").policy;
  return statements.some(({ coversAction }) => coversAction("sts:tagsession", question));
}

/** A user or role that presents its own credential. */
export function asItself({ identity }: ServiceDeps, record: PrincipalRecord): Principal {
  return { arn: record.arn, account: identity.account, kind: "user", userId: record.uniqueId };
}

export function asSession(deps: ServiceDeps, role: PrincipalRecord, name = "-"): Principal {
  const { account } = deps.identity;
  const now = deps.clock.now();
  const session = { name, role: sessionRoleOf(role), issuedAt: now, expiresAt: now };
  return { ...sessionCaller(account, session), account, kind: "session", session };
}

/** A person who signs in as `record`, and has the grants of `name`, such as `group/leads`. */
export function asSignedOn(
  deps: ServiceDeps,
  record: PrincipalRecord,
  provider: IdentityProvider,
  name: string,
): Principal {
  const person = {
    issuer: issuerOf(provider),
    subject: name.startsWith("person/") ? name.slice("person/".length) : "",
    sessionsEnded: 0,
    signOn: { provider: provider.name, names: [name] },
  };
  const base = (record.kind === "role" ? asSession : asItself)(deps, record);
  return base.session ? { ...base, session: { ...base.session, person } } : { ...base, person };
}

/** The principal's Allow statements and grants. Equal policies share their statements. */
export function statementNames(
  { access: { known }, clock }: ServiceDeps,
  principal: Principal,
): readonly (readonly [PolicyStatement, name: string])[] {
  const id = recordIdOf(principal.arn);
  const record = known.principal(id)?.record;
  const groups = record?.groups.map((name) => `group/${name}`) ?? [];
  const allowsOf = ({ policy }: AttachedPolicy) =>
    policy.statements.filter(({ statement }) => statement.effect === "allow");
  return [id, ...groups, ...signOnHolders(principal)].flatMap((holder) => {
    const group = () => known.records.get(recordTables.group, holder.slice("group/".length));
    const found = groups.includes(holder) ? group() : holder === id ? record : undefined;
    const managed = found?.attachedPolicies.flatMap((name) => known.managedPolicy(name) ?? []);
    const written = [...(found?.policies ?? []), ...(managed ?? [])].flatMap(({ name, document }) =>
      allowsOf(known.compiled(name, document, "identity")).map(
        ({ statement, place }) =>
          [statement, `policy ${name} of ${holder}, statement ${place + 1}`] as const,
      ),
    );
    const granted = known
      .grantsOf(holder)
      .filter(({ grant }) => (grant.expiresAt ?? Infinity) > clock.now())
      .flatMap((each) =>
        allowsOf(each).map(({ statement }) => [statement, `${each.name} to ${holder}`] as const),
      );
    return [...written, ...granted];
  });
}
