// Changes the replication state of secrets optimistically: a secret that another request changed in
// the meantime is planned again.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { PlacementChange } from "../../secrets/commands/place-secret.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { propose, type OperationCall } from "../operation-call.ts";

/** How many times a change is planned before it fails with `records_changed`. */
const maxAttempts = 20;

/**
 * Applies the change that `plan` returns for each existing secret, and skips a secret for which it
 * returns undefined. Returns the names of the secrets that were changed.
 */
export async function placeSecrets(
  call: Pick<OperationCall, "deps" | "caller">,
  names: readonly string[],
  plan: (secret: SecretRecord) => PlacementChange | undefined,
): Promise<readonly string[]> {
  const { view } = call.deps.group;
  const placed: string[] = [];
  let left = names;
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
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
