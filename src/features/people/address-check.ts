// Addresses that may give rights to the wrong person.
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import type { BoundIdentity } from "../../generated/record-types.ts";
import { signOnClients } from "../../core/services/access/sign-on-clients.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import { addressEntry, ownerOf } from "../../core/services/authorization/persons.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Checks } from "../../core/services/extensions.ts";
import { predecessorOf } from "./manage-people.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

async function addressProblems(deps: ServiceDeps): Promise<Problem[]> {
  return [
    ...(await trustedByDefault(deps)),
    ...(await disputed(deps)),
    ...(await newSubjects(deps)),
  ];
}

/** Only a provider that may name people by address: one with sign-ins, or with such a binding. */
async function trustedByDefault({ group, access }: ServiceDeps): Promise<Problem[]> {
  const offered = signOnClients(access.known.records).map(({ provider }) => provider);
  const providers = await allOf(group.view, recordTables.identityProvider);
  const bindsPeople = ({ claims }: BoundIdentity): boolean =>
    claims.some(({ key }) => key === "email" || key === "groups");
  return providers
    .filter(([each]) => each.kind === "oidc" && each.trustsAddresses === undefined)
    .filter(([{ name, identities }]) => offered.includes(name) || identities.some(bindsPeople))
    .map(([{ name }]) =>
      warningOf(
        `The identity provider ${name} is from an earlier release, so an address that it does not mark as verified is believed.`,
        `Run ${quotedCommand("access provider update", name, { noTrustAddresses: true })}, after which its people sign in again. If it sends neither email_verified nor xms_edov, and its users cannot edit their addresses, use --trust-addresses instead.`,
      ),
    );
}

/** Regions without contact may each have given an address to another account. */
async function disputed({ group, access }: ServiceDeps): Promise<Problem[]> {
  let count = 0;
  for await (const [{ issuer, subject, addresses }] of contentsOf(
    group.view,
    recordTables.person,
  )) {
    for (const { address } of addresses.filter((each) => each.ownedSince !== undefined)) {
      const owner = ownerOf(access.known.records, issuer, address);
      const isDecided = owner && addressEntry(owner, address)?.assignedAt !== undefined;
      if (owner?.subject !== subject && !isDecided) count += 1;
    }
  }
  if (count === 0) return [];
  return [
    warningOf(
      `${count} address(es) named two accounts while regions had no contact. The earlier account owns each, and the other keeps what it was granted meanwhile.`,
      `Run ${quotedCommand("access people")}, which shows the address of the other as taken. Check its grants, and then name the owner with ${quotedCommand("access reassign")}.`,
    ),
  ];
}

/** Entra ID gives everyone another subject for another client ID. */
async function newSubjects({ group, access: { known } }: ServiceDeps): Promise<Problem[]> {
  const counts = new Map<string, number>();
  for await (const [person] of contentsOf(group.view, recordTables.person)) {
    const provider = known.identityProviderAt(person.issuer);
    if (provider === undefined || predecessorOf(known, provider, person) === undefined) continue;
    counts.set(provider.name, (counts.get(provider.name) ?? 0) + 1);
  }
  return Array.from(counts, ([provider, count]) =>
    warningOf(
      `People who have signed in with a new subject since ${provider} was changed, and so have lost their address and their access: ${count}.`,
      `If they are the same people, run ${quotedCommand("access reassign", { provider })}.`,
    ),
  );
}

export const addressChecks: Checks<"addresses"> = async ({ deps }) => ({
  addresses: [await addressProblems(deps), "No address is believed by default, or disputed."],
});
