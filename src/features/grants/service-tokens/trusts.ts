// Creates and describes the trust that a service token can have instead of a credential.
// core/services/authorization/trusts.ts authenticates workloads by it.
import { optionalTime, epochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { invalid } from "../../../contract/errors/invalid.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { nameReceiver, toReceiver } from "../../../core/services/access/credential-receivers.ts";
import { allOf } from "../../../core/services/all-records.ts";
import {
  isOpenToOwners,
  judgeTrust,
  toTrustId,
  toUseId,
} from "../../../core/services/authorization/trusts.ts";
import type { PlannedRecords } from "../../../core/services/change-records.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { entityId, parseEntity } from "../../../core/services/entity-names.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import type { RecordReader } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import type { TrustedWorkload } from "../../../generated/record-types.ts";
import { isOfPullRequests } from "../shared/pull-request-subject.ts";
import { findTokenTrust, type TokenUser } from "../service-token-records.ts";
import {
  bestBindings,
  describeBindings,
} from "../../../core/services/authorization/outside-identity.ts";
import type { KnownPrincipals } from "../../../core/services/authorization/known-principals.ts";
import { explainBinding } from "../../../contract/errors/access.ts";

type Description = NonNullable<ResponseOf<"CreateServiceToken">["serviceToken"]>;
type OpenProviders = NonNullable<ResponseOf<"ListServiceTokens">["openProviders"]>;

/**
 * Returns the workload that the request wants to trust, if any. The request must state the kind
 * `trust`. Throws `validation_failed` and `provider_not_for_owners`.
 */
export async function parseWorkload(
  call: OperationCall,
  { kind, provider, subject }: RequestOf<"CreateServiceToken">,
): Promise<TrustedWorkload | undefined> {
  if (kind !== "trust") {
    if ((provider ?? subject) === undefined) return undefined;
    throw invalid("kind", "be trust if provider or subject is set");
  }
  if (provider === undefined) throw invalid("provider", "not be null for the kind trust");
  if (subject === undefined) throw invalid("subject", "not be null for the kind trust");
  // Neither a wildcard nor a pasted line break would ever match, and the owner would not see why.
  if (/[*\p{C}]|^\s|\s$/u.test(subject)) {
    throw invalid("subject", "be one exact subject, without *, control characters or outer spaces");
  }
  const id = provider.includes("/") ? provider : `provider/${provider}`;
  const { name } = parseEntity(call.deps.identity.account, "provider", id);
  const open = (await listOpenProviders(call.deps)).map((each) => each.name);
  if (open.includes(name)) return { provider: name, subject };
  const others = open.length > 0 && { open: open.join(", ") };
  throw refuseCall("provider_not_for_owners", { provider: name, ...others });
}

export async function listOpenProviders({ group, access }: ServiceDeps): Promise<OpenProviders> {
  return (await allOf(group.view, recordTables.identityProvider))
    .filter(([provider]) => isOpenToOwners(provider, access.known))
    .map(([{ name, issuer, audience }]) => ({ name, issuer, audience }));
}

/** Throws `provider_not_for_owners` and `service_token_trust_exists`. */
export function addTrust(
  call: OperationCall,
  records: PlannedRecords,
  user: TokenUser,
  terms: TrustedWorkload & {
    readonly lifetimeSeconds: number | undefined;
    readonly coversSubfolders: boolean;
  },
): void {
  const { folder } = user.serviceToken;
  const { lifetimeSeconds } = terms;
  const provider = records.get(recordTables.identityProvider, terms.provider);
  if (provider === undefined || !isOpenToOwners(provider, call.deps.access.known)) {
    throw refuseCall("provider_not_for_owners", { provider: terms.provider });
  }
  const id = toTrustId(terms, folder);
  const taken = records.get(recordTables.trust, id);
  const other = taken && records.get(recordTables.principal, taken.principal);
  if (other?.serviceToken !== undefined && other.uniqueId === taken?.uniqueId) {
    const { name } = other.serviceToken;
    const state = judgeTrust(taken, call.deps.access.known, user.createdAt);
    throw refuseCall("service_token_trust_exists", { name, prefix: folder, state });
  }
  records.put(recordTables.trust, id, {
    principal: entityId(user),
    uniqueId: user.uniqueId,
    provider: provider.name,
    providerCreatedAt: provider.createdAt,
    issuer: provider.issuer,
    createdAt: user.createdAt,
    expiresAt: lifetimeSeconds && user.createdAt + lifetimeSeconds * 1_000,
    creator: toReceiver(call, folder),
    coversSubfolders: terms.coversSubfolders || undefined,
  });
}

/** Returns nothing for a token that has credentials. */
export function describeTrust(
  { access, clock }: ServiceDeps,
  records: RecordReader,
  user: TokenUser,
): Pick<Description, "provider" | "subject" | "trust"> {
  const { workload } = user.serviceToken;
  if (workload === undefined) return {};
  const found = findTokenTrust(records, user);
  // A follower may have received the user, but not yet its trust.
  if (found === undefined) return { ...workload, trust: { state: "stopped" } };
  const { id, trust } = found;
  const { creator, expiresAt, lastUsedDay } = trust;
  const state = judgeTrust(trust, access.known, clock.now());
  const isOverruled = state === "active" && nameBindings(access.known, workload) !== undefined;
  return {
    ...workload,
    trust: {
      createdBy: creator && nameReceiver(records, creator),
      expiresDate: optionalTime(expiresAt),
      lastUsedDate: access.uses.lastUsed({ id: toUseId(id, trust), lastUsedDay }),
      state: isOverruled ? "overruled" : state,
    },
  };
}

export function warnOfTrust({ access }: ServiceDeps, workload: TrustedWorkload): readonly string[] {
  const bindings = nameBindings(access.known, workload);
  return [
    bindings && `${explainBinding(bindings)} Ask an administrator to remove that binding.`,
    isOfPullRequests(workload.subject) &&
      "Every pull request of that repository has this subject, so anyone who can push a branch there can use it.",
    /^repo:.*:environment:[^:]*$/.test(workload.subject) &&
      "This subject names no branch. A workflow on any branch can use it, unless you restrict that GitHub environment's deployment branches.",
  ].filter((each) => typeof each === "string");
}

/** Only a binding of nothing but the subject is certain to match every token of the workload. */
function nameBindings(known: KnownPrincipals, workload: TrustedWorkload): string | undefined {
  const provider = known.identityProvider(workload.provider);
  if (provider === undefined) return undefined;
  const claims = new Map([["sub", [workload.subject]]]);
  const bindings = bestBindings({ provider, claims, expiresAt: epochMs(0) }, known);
  return bindings.length === 0 ? undefined : describeBindings(provider, bindings);
}
