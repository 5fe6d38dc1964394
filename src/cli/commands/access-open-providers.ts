// The part of `holdfast access provider put` that opens a provider to the owners of folders.
import { Option } from "commander";
import { commandLine } from "../../contract/commands/remedy.ts";
import type { IdentityProviderDescription } from "../../generated/public-contract.ts";

export const ownerOptions = [
  new Option("--for-owners", "let owners create service tokens that trust its workloads").conflicts(
    "sso",
  ),
  new Option("--no-for-owners", "stop those service tokens, until it is opened again"),
];

/** Says whether the provider is now open. */
export function describeOpening(
  { provider, issuer, audience, forOwners }: Partial<IdentityProviderDescription>,
  name: string,
): string {
  if (!forOwners) {
    return `${provider} is closed to owners, so the service tokens that trust its workloads do not work.`;
  }
  const flags = { environment: "ENVIRONMENT", provider: name, subject: "SUBJECT" };
  return `${provider} is open to owners, with the issuer ${issuer} and the audience ${audience}. An owner lets a workload in with: ${commandLine("token create", "NAME", flags)}`;
}
