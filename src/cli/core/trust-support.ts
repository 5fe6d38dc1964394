// A server of release 0.8.0 ignores the fields of a request that it does not know. So a command
// checks the server's release before it opens a provider or creates a trust.
import type { HoldfastClient } from "../../client/client.ts";
import { since } from "../../contract/feature-levels.ts";
import { CommandFailure } from "./errors.ts";

/** Throws `CommandFailure`. */
export async function requireTrustSupport(client: HoldfastClient): Promise<void> {
  const { releaseFeatureLevel = 0 } = await client.status();
  if (releaseFeatureLevel < since.trusts) throw lackingTrusts("Nothing was changed");
}

function lackingTrusts(outcome: string): CommandFailure {
  return new CommandFailure(
    "operation_unimplemented",
    `${outcome}, because the server's release has no service tokens that trust a workload.`,
    "Upgrade every node first.",
  );
}
