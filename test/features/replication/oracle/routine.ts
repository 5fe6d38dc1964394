// Without a disaster, ordinary work leaves no orphan, follow-up or warning in any region.
import assert from "node:assert/strict";
import { dayMs, defaultSecretLimits } from "../../../../src/core/secrets/limits.ts";
import type { FleetInProcess } from "../fleet-in-process.ts";
import { clientOf } from "./clients.ts";
import type { StepContext } from "./workload.ts";

export async function checkCalm({ regions }: FleetInProcess): Promise<void> {
  for (const region of regions) {
    const client = clientOf(region);
    // A script's own pushes bypass the link, which is where a region keeps what the others report.
    for (const { name } of regions) {
      if (region.known(name) !== undefined) await region.links.runRound(name);
    }
    assert.deepEqual((await client.listOrphans({})).orphans, [], `${region.name} has orphans`);
    const problems = (await client.checkHealth({})).findings.filter(
      ({ check = "", status = "" }) => /warning|error/.test(status) && ofDisasters.includes(check),
    );
    assert.deepEqual(problems, [], `${region.name} warns without a disaster`);
  }
}

/** The others are about the simulated configuration, or about keys that a script has disabled. */
const ofDisasters = ["orphans", "follow-ups", "rotations", "deadlines", "exposure"];

/** Takes a day, which no script has. Each state reaches the replicas. */
export async function prune(
  { clock }: FleetInProcess,
  { client, operator }: Pick<StepContext, "client" | "operator">,
): Promise<void> {
  const secretId = "app/pruned";
  const put = (at: number) => client.putSecretValue({ secretId, secretString: `value-${at}` });
  const { versionId } = await client.createSecret({ name: secretId, secretString: "first" });
  for (let at = 0; at < defaultSecretLimits.versions - 1; at += 1) await put(at);
  await operator.replicate();
  // A step may have left the stored time, which dates the versions, ahead of the clock.
  clock.advance(dayMs + 3_600_000);
  for (const at of [-1, -2]) await put(at);
  await operator.replicate();
  const first = client.getSecretValue({ secretId, versionId });
  await assert.rejects(first, { code: "version_not_found" });
}
