// Changing where secrets live: planned on what is there, and planned again for those that somebody
// else changed meanwhile.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { PlacementChange } from "../../secrets/commands/place-secret.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { propose, type OperationCall } from "../operation-call.ts";

/** How often a change is planned before it is refused as `records_changed`. */
const attemptsMost = 20;

/**
 * Carries out what `plan` says for each secret that is there; nothing where it says nothing. Gives
 * the names of those that were changed.
 */
export async function placeSecrets(
  call: Pick<OperationCall, "deps" | "caller">,
  names: readonly string[],
  plan: (secret: SecretRecord) => PlacementChange | undefined,
): Promise<readonly string[]> {
  const { view } = call.deps.group;
  const placed: string[] = [];
  let left = names;
  for (let attempt = 1; attempt <= attemptsMost; attempt += 1) {
    const secrets = left.flatMap((name) => {
      const secret = view.secret(name);
      if (secret === undefined) return [];
      const change = plan(secret);
      if (change === undefined) return [];
      return [{ name, found: { arn: secret.arn, placement: secret.placement }, change }];
    });
    if (secrets.length === 0) return placed;
    const command = { kind: "place_secrets", expected: [], writes: [], secrets } as const;
    const { changed } = await propose(call, command);
    placed.push(...secrets.map(({ name }) => name).filter((name) => !changed.includes(name)));
    left = changed;
  }
  throw refuseCall("records_changed", {});
}
