// A trust lets a workload act as a service token without a stored credential.
//
// The workload presents its platform's OIDC token and names a folder. The node takes the trust of
// that provider and subject in that folder, or else in the nearest folder above it. Suppose the
// owner of `lib/` trusts the pipeline of `shop/`. That pipeline names `shop/prod/`, and never meets
// the trust of `lib/`. A caller that names no folder meets none at all, and neither does one that a
// binding matches.
import { folderOf } from "../../../contract/references.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { IdentityProvider, Trust, TrustedWorkload } from "../../../generated/record-types.ts";
import { nameServiceToken, type Principal } from "../../access/principal.ts";
import { digestOf } from "../../crypto/digest.ts";
import { claimedNames } from "./claimed-names.ts";
import type { KnownPrincipals } from "./known-principals.ts";
import { bestBindings, type OutsideIdentity, describeBindings } from "./outside-identity.ts";
import { issuerOf } from "./persons.ts";
import { explainBinding } from "../../../contract/errors/access.ts";

type Known = Pick<KnownPrincipals, "trust" | "identityProvider" | "configuredSignOn">;

/** Returns the key in the table `trust`. */
export function toTrustId({ provider, subject }: TrustedWorkload, folder: string): string {
  return digestOf(JSON.stringify([provider, subject, folder]));
}

/**
 * The tokens of a provider for single sign-on belong to people, whom an owner could otherwise let
 * in as a service token. Setting that up through the API closes the provider, but a node's
 * configuration cannot change a record, so it is checked here.
 */
export function isOpenToOwners(provider: IdentityProvider, known: Known): boolean {
  return provider.forOwners === true && !known.configuredSignOn.has(provider.name);
}

export function judgeTrust(
  trust: Trust,
  known: Known,
  now: number,
): "active" | "expired" | "stopped" {
  if ((trust.expiresAt ?? Infinity) <= now) return "expired";
  const provider = known.identityProvider(trust.provider);
  const isSame =
    provider?.createdAt === trust.providerCreatedAt && provider.issuer === trust.issuer;
  return isSame && isOpenToOwners(provider, known) ? "active" : "stopped";
}

/**
 * The nearest trust decides even if it has ended. Otherwise the end of a trust to read
 * `shop/prod/` would give its workload whatever a trust on `shop/` allows.
 */
function findNearestTrust(workload: TrustedWorkload, folder: string, known: Known) {
  for (let each = folder; each !== ""; each = folderOf(each.slice(0, -1))) {
    const id = toTrustId(workload, each);
    const trust = known.trust(id);
    if (trust && (each === folder || trust.coversSubfolders)) return { id, trust };
  }
  return undefined;
}

/** Returns the service token that trusts the workload in this folder, if it works now. */
export function findTrustingPrincipal(
  identity: OutsideIdentity,
  folder: string,
  deps: { readonly known: KnownPrincipals; readonly account: string; readonly now: EpochMs },
): Principal | undefined {
  const { known, account, now } = deps;
  const { provider, claims, expiresAt } = identity;
  const [subject, another] = claims.get("sub") ?? [];
  if (subject === undefined || another !== undefined) return undefined;
  // A binding that is tied or disabled counts too: disabling a role must lock its workloads out.
  if (bestBindings(identity, known).length > 0) return undefined;
  const nearest = findNearestTrust({ provider: provider.name, subject }, folder, known);
  if (nearest === undefined || judgeTrust(nearest.trust, known, now) !== "active") return undefined;
  const { id, trust } = nearest;
  const user = known.principal(trust.principal)?.record;
  if (user?.uniqueId !== trust.uniqueId || user.disabled || !user.serviceToken) return undefined;
  const person = { issuer: issuerOf(provider), subject, ...claimedNames(known, identity) };
  if (known.isPersonDisabled(person)) return undefined;
  return {
    arn: user.arn,
    kind: "user",
    userId: user.uniqueId,
    account,
    credential: `${toUseId(id, trust)}:${provider.changedAt}:${expiresAt}`,
    serviceTokenName: nameServiceToken(user.serviceToken),
    setUpBy: trust.creator?.name,
    workload: { issuer: provider.issuer, subject },
  };
}

/** Says why no trust accepted a workload. Only those who may explain decisions see this. */
export function explainMissingTrust(
  identity: OutsideIdentity,
  folder: string | undefined,
  known: KnownPrincipals,
): string | undefined {
  const { provider } = identity;
  if (!isOpenToOwners(provider, known)) {
    return folder && "The provider is not open to owners, so no service token's trust applies.";
  }
  const bindings = bestBindings(identity, known);
  if (bindings.length > 0) return explainBinding(describeBindings(provider, bindings));
  return folder === undefined
    ? "The request names no environment, so no service token's trust applies."
    : `No working service token of ${folder} trusts it.`;
}

/**
 * Returns the ID under which the uses of a trust are reported. A credential ID adds the time of the
 * provider's last change and the end of the OIDC token, which `findTrustHolder` checks again.
 */
export function toUseId(id: string, { uniqueId }: Trust): string {
  return `trust:${id}:${uniqueId}`;
}

const credentialForm = /^trust:(\w+):(\w+)(?::(\d+):(\d+))?$/;

/** Finds the trust of a credential ID or of a use's ID, unless it has been replaced since. */
export function findTrust(
  text: string,
  read: (id: string) => Trust | undefined,
): { readonly id: string; readonly trust: Trust } | undefined {
  const [, id, uniqueId] = credentialForm.exec(text) ?? [];
  if (id === undefined) return undefined;
  const trust = read(id);
  return trust !== undefined && trust.uniqueId === uniqueId ? { id, trust } : undefined;
}

/** Returns the ID of the token's user, unless the trust or the workload's OIDC token has ended. */
export function findTrustHolder(
  credential: string,
  known: Known,
  now: EpochMs,
): string | undefined {
  const { trust } = findTrust(credential, (id) => known.trust(id)) ?? {};
  if (trust === undefined || judgeTrust(trust, known, now) !== "active") return undefined;
  const [changedAt, expiresAt] = credential.split(":").slice(3).map(Number);
  const isCurrent = known.identityProvider(trust.provider)?.changedAt === changedAt;
  return isCurrent && expiresAt !== undefined && expiresAt > now ? trust.principal : undefined;
}
