// Decides whom a person signs in as, once the provider has authenticated them, and records it.
import {
  foldedAddress,
  type FederatedPerson,
  type Principal,
} from "../../core/access/principal.ts";
import { RefusedError, refuseCall, type ErrorDetailsByCode } from "../../contract/errors/errors.ts";
import type { BoundIdentity, Person, PersonSignIn } from "../../generated/record-types.ts";
import { sessionRoleOf } from "../../core/services/access/manage-sessions.ts";
import { sessionPrincipal } from "../../core/services/access/session-credentials.ts";
import { isDefaultBinding } from "../../core/services/access/sign-on-clients.ts";
import {
  claimedNames,
  nameProblem,
  sessionNameOf,
} from "../../core/services/authorization/claimed-names.ts";
import type { KnownPrincipals } from "../../core/services/authorization/known-principals.ts";
import {
  bestBindings,
  federatedPerson,
  principalFor,
  type OutsideIdentity,
} from "../../core/services/authorization/outside-identity.ts";
import {
  isAnother,
  issuerOf,
  provenAddresses,
  type PersonNames,
} from "../../core/services/authorization/persons.ts";
import { sightingOf, type SightingBatch } from "../../core/services/authorization/sightings.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { signOnNames, type SignOnNames } from "./sign-on-names.ts";

export interface AdmissionDeps extends Pick<
  ServiceDeps,
  "access" | "clock" | "identity" | "group"
> {
  /** Has the leader record them, and waits until this node's state shows it. */
  readonly record: (batch: SightingBatch) => Promise<unknown>;
}

export interface Admission {
  readonly nameClaim: string;
  readonly groupsClaim?: string | undefined;
  /** The user's choice, if several roles fit. */
  readonly chosen?: string | undefined;
}

export function ssoFailure(
  cause: ErrorDetailsByCode["sso_failed"]["cause"],
  detail = "",
): RefusedError {
  return refuseCall("sso_failed", { cause, detail });
}

const maxDisplayName = 100;

/** A role is assumed as a session named after the person. Throws `sso_failed`. */
export async function admitPerson(
  deps: AdmissionDeps,
  identity: OutsideIdentity,
  admission: Admission,
): Promise<Principal> {
  const { access, clock } = deps;
  const { provider, claims, expiresAt } = identity;
  const own = {
    issuer: issuerOf(provider),
    subject: claims.get("sub")?.[0] ?? "",
    ...claimedNames(access.known, identity, admission.nameClaim),
  };
  await requireAdmissible(deps, own);
  const names = await signOnNames(deps, identity, {
    groupsClaim: admission.groupsClaim,
    name: own.name,
  });
  const name = claims.get("name")?.[0]?.slice(0, maxDisplayName).toWellFormed();
  const signIn = { at: clock.now(), name, groups: [...names.inRecord] };
  const bound = boundPrincipal(deps, identity, admission, names);
  if (bound === undefined) {
    await recordRejection(deps, own, signIn);
    const cause = whyUnbound(access.known, identity, admission.nameClaim, names);
    throw ssoFailure(cause, described(claims));
  }
  const [id, principal] = bound;
  const isRecorded = await record(deps, sightingOf(own, "signOn", { ...signIn, principal: id }));
  const inCookie = isRecorded && !names.fitsCookie ? [] : names.inCookie;
  const signOn = {
    provider: provider.name,
    names: [...names.persons, ...inCookie],
    ...(isRecorded && { hasRecordedGroups: true as const }),
  };
  const person = federatedPerson(access.known, { ...own, name: own.name ?? own.subject, signOn });
  return sessionIn(deps, id, { ...principal, person }, expiresAt);
}

async function requireAdmissible(deps: AdmissionDeps, person: PersonNames): Promise<void> {
  const { known } = deps.access;
  const { issuer, subject } = person;
  if (subject === "") throw ssoFailure("provider", "the sub claim is empty");
  if (known.isPersonDisabled(person)) {
    // Release 0.3.0 blocked each name by itself. With a record, one reinstatement lifts them all.
    if (known.isPersonDisabled({ issuer, subject }) && known.person(person) === undefined) {
      const signIn = { at: deps.clock.now(), principal: "", groups: [], isRejected: true };
      await record(deps, sightingOf(person, "signOn", signIn));
    }
    throw ssoFailure("offboarded", `sub=${subject}`);
  }
  // A grant is stored under a subject or an address, so these must not be two people's.
  if (isAnother(known.ownerOfName(issuer, subject), subject)) {
    throw ssoFailure("address_taken", `sub=${subject}`);
  }
}

/** A principal that is bound to a user has no session. */
function sessionIn(
  { access, clock, identity }: AdmissionDeps,
  id: string,
  principal: Principal & { readonly person: FederatedPerson },
  expiresAt: OutsideIdentity["expiresAt"],
): Principal {
  const { person } = principal;
  const role = access.known.principal(id)?.record;
  if (role?.kind !== "role") return principal;
  const session = {
    name: sessionNameOf(access.known, person),
    role: sessionRoleOf(role),
    issuedAt: clock.now(),
    expiresAt,
    person,
  };
  return sessionPrincipal(identity.account, session, principal.credential ?? "");
}

/** People sign in without a leader too. The node then reports them when it can. */
async function record(deps: AdmissionDeps, sighting: Person): Promise<boolean> {
  try {
    await deps.record({ people: [JSON.stringify(sighting)] });
    return true;
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
  }
  deps.access.sightings.note(sighting);
  return false;
}

/** The provider may have removed them from their groups, which their record must then show. */
async function recordRejection(
  deps: AdmissionDeps,
  own: PersonNames,
  signIn: Omit<PersonSignIn, "principal">,
): Promise<void> {
  const { known } = deps.access;
  // The provider may have given them a new subject, which an administrator can then find.
  const isTaken = own.claimed?.some((each) => known.ownerOfName(own.issuer, each) !== undefined);
  const principal = known.person(own)?.signOn?.principal ?? (isTaken ? "" : undefined);
  if (principal === undefined) return;
  await record(deps, sightingOf(own, "signOn", { ...signIn, principal, isRejected: true }));
}

function boundPrincipal(
  { access: { known }, identity: { account } }: AdmissionDeps,
  identity: OutsideIdentity,
  { chosen }: Admission,
  names: SignOnNames,
): readonly [id: string, principal: Principal] | undefined {
  const { provider, claims } = identity;
  const best = bestBindings(identity, known);
  const person = { issuer: issuerOf(provider), subject: claims.get("sub")?.[0] ?? "" };
  const former = provenAddresses(known.records, person).map((each) => `person/${each}`);
  const isNamed = [...names.persons, ...former, ...names.inCookie].some(names.isUsed);
  const candidates = new Map(
    (best.length > 0 || !isNamed ? best : defaultBindings(identity)).flatMap((binding) => {
      const only = { ...identity, provider: { ...provider, identities: [binding] } };
      const principal = principalFor(only, { known, account });
      const isWanted =
        principal !== undefined && (chosen ?? binding.principal) === binding.principal;
      return isWanted ? [[binding.principal, principal] as const] : [];
    }),
  );
  const [first, second] = candidates;
  if (second !== undefined) throw ssoFailure("ambiguous", [...candidates.keys()].join(" "));
  return first;
}

/** The address is blamed only if it would have admitted the person. */
function whyUnbound(
  known: KnownPrincipals,
  identity: OutsideIdentity,
  nameClaim: string,
  names: SignOnNames,
) {
  const { provider, claims } = identity;
  const [address = ""] = claims.get(nameClaim) ?? [];
  const wouldAdmit =
    known.ownerOfName(issuerOf(provider), address) !== undefined ||
    names.isUsed(`person/${foldedAddress(address)}`) ||
    provider.identities.some((each) => each.claims.some(({ value }) => value === address));
  return (wouldAdmit ? nameProblem(known, identity, nameClaim) : undefined) ?? "unbound";
}

/** For a person whom no binding matches, but whom a grant or a rule names. */
function defaultBindings({ provider, claims }: OutsideIdentity): readonly BoundIdentity[] {
  const own = [{ key: "sub", value: claims.get("sub")?.[0] ?? "" }];
  return provider.identities.filter(isDefaultBinding).map((each) => ({ ...each, claims: own }));
}

/** What an administrator needs in order to write the missing binding. */
function described(claims: OutsideIdentity["claims"]): string {
  const values = ["sub", "email", "groups"].flatMap((name) =>
    (claims.get(name) ?? []).map((value) => `${name}=${value}`),
  );
  const isOverage = claims.has("/_claim_names/groups");
  const cause = isOverage ? "the provider sent a link in place of too many groups; " : "";
  return `${cause}claims: ${[...claims.keys()].join(" ")}; ${values.join(", ")}`.slice(0, 1_000);
}
