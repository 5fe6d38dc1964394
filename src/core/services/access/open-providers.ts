// Opens identity providers to the owners of folders, whose service tokens can then trust the
// provider's workloads (../authorization/trusts.ts).
import { invalid } from "../../../contract/errors/invalid.ts";
import type { IdentityProvider } from "../../../generated/record-types.ts";
import type { KnownPrincipals } from "../authorization/known-principals.ts";
import { isDefaultBinding } from "./sign-on-clients.ts";

/** Returns the stored value of `forOwners` after a put. Throws `validation_failed`. */
export function chooseOpening(
  wanted: boolean | undefined,
  provider: Omit<IdentityProvider, "forOwners">,
  {
    before,
    known,
  }: { readonly before: IdentityProvider | undefined; readonly known: KnownPrincipals },
): true | undefined {
  const { name, kind, identities } = provider;
  if (wanted === undefined) return kind === "oidc" && before?.forOwners ? true : undefined;
  if (!wanted) return undefined;
  if (kind !== "oidc") throw invalid("forOwners", "be set only for an OIDC provider");
  if (identities.some(isDefaultBinding) || known.configuredSignOn.has(name)) {
    throw invalid("forOwners", "not be set for a provider that is used for single sign-on");
  }
  return true;
}
