// Replicas that a region could not apply, such as while their key is disabled. They leave the
// backlog so that they do not block it, which is why they are counted, named and retried here.
import type { QueryView } from "../../machine/state-view.ts";
import type { PlacementChange } from "../../secrets/commands/place-secret.ts";
import { isOwed } from "../../secrets/placement.ts";
import { owedTerm } from "../../secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { placeSecrets } from "../../services/secrets/place-secrets.ts";

/** How many are named in a status and in an offer. */
export const maxNamedFailures = 100;
const maxCounted = 10_000;
const batchSize = 200;

/** Names of the secrets whose replica in `region` has failed, oldest secret first. */
export async function failedReplicas(
  view: Pick<QueryView, "indexed">,
  region: string,
  limit = maxCounted,
): Promise<readonly string[]> {
  const range = { index: "replica-failed", prefix: owedTerm(region), after: undefined } as const;
  const found = await view.indexed({ ...range, direction: "ascending", limit });
  return found.map(({ name }) => name);
}

/** Puts them back into the backlog. Returns how many have failed. */
export async function retryFailedReplicas(
  call: Pick<OperationCall, "parts" | "caller">,
  region: string,
): Promise<number> {
  const names = await failedReplicas(call.parts.group.view, region);
  for (let at = 0; at < names.length; at += batchSize) {
    await placeSecrets(call, names.slice(at, at + batchSize), (secret) =>
      owedAgain(secret, region),
    );
  }
  return names.length;
}

/** The secret is sent to `region` again. A failure stays on record until that succeeds. */
export function owedAgain(
  { placement, changedAt }: SecretRecord,
  region: string,
): PlacementChange | undefined {
  const sent = placement?.copies.find((copy) => copy.region === region);
  if (placement === undefined || sent === undefined || isOwed(sent, placement)) return undefined;
  const again = { ...sent, answered: undefined, behindSince: sent.behindSince ?? changedAt };
  const copies = placement.copies.map((copy) => (copy === sent ? again : copy));
  return { kind: "placed", placement: { ...placement, copies } };
}
