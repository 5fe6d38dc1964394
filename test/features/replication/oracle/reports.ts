// Whenever a report says that all is well, it must be so. These checks read the regions' state.
import assert from "node:assert/strict";
import { isReplica } from "../../../../src/core/secrets/placement.ts";
import type { SecretRecord } from "../../../../src/core/secrets/secret.ts";
import { startRecordingStolenValues } from "../../../../src/features/incidents/record-stolen-values.ts";
import { until } from "../../../support/waiting.ts";
import type { FleetInProcess } from "../fleet-in-process.ts";
import { from } from "../protected-fleet.ts";
import { clientOf, orCode } from "./clients.ts";
import { leasedName } from "./lease-steps.ts";
import { RegionInProcess } from "../region-in-process.ts";

function liveSecrets({ group }: RegionInProcess): readonly SecretRecord[] {
  return [...group.view.contents().secrets.values()].filter(({ deletion }) => !deletion);
}

/** A standby that is ready has every version under the same labels. */
export async function checkReadiness(fleet: FleetInProcess): Promise<void> {
  const primary = fleet.region(from);
  for (const standby of fleet.regions.filter((each) => each !== primary)) {
    const { ready } = await clientOf(primary).checkReadiness({
      to: standby.name,
      maxLagSeconds: 0,
    });
    for (const { name, labels } of ready === true ? liveSecrets(primary) : []) {
      const there = standby.group.view.secret(name)?.labels ?? [];
      assert.deepEqual(
        new Map(there),
        new Map(labels),
        `${standby.name} is ready, and lacks a change of ${name}`,
      );
    }
  }
}

/** After a failback without problems, the first region accepts every write again. */
export async function checkFailback(fleet: FleetInProcess): Promise<void> {
  const primary = fleet.region(from);
  const away = liveSecrets(primary).filter((secret) => isReplica(secret));
  assert.deepEqual(
    away.map(({ name }) => name),
    [],
    "the failback succeeds, and these are not back",
  );
  const { identityHome } = await clientOf(primary).listRegions({});
  assert.equal(identityHome, from, "the failback succeeds, and the identities are not back");
}

/** The checks of `doctor` that have a finding. */
export async function doctorsFindings(region: RegionInProcess): Promise<readonly string[]> {
  const { findings } = await clientOf(region).checkHealth({});
  return findings
    .filter(({ status }) => status === "warning" || status === "error")
    .map(({ check = "" }) => check);
}

/** What a thief has: every value that the region can decrypt, and every access key. */
export async function lootOf(region: RegionInProcess): Promise<readonly string[]> {
  const loot: string[] = [];
  for (const { name: secretId, versions } of liveSecrets(region)) {
    for (const versionId of secretId === leasedName ? [] : versions.keys()) {
      const read = await orCode(clientOf(region).getSecretValue({ secretId, versionId }));
      if (typeof read !== "string") loot.push(`${secretId} ${read.secretString}`);
    }
  }
  return [...loot, ...(await accessKeys(region))];
}

async function accessKeys({ group }: RegionInProcess): Promise<readonly string[]> {
  const range = { table: "access-key", prefix: "", after: undefined, limit: 100 };
  return (await group.view.records(range)).map(({ id }) => id);
}

/** Runs one round of the leader's job. */
async function recordStolenValues(region: RegionInProcess): Promise<void> {
  const timers: (() => void)[] = [];
  const job = startRecordingStolenValues({
    services: region.parts,
    caller: (options) => region.service.caller(options),
    later: (_ms, run) => {
      timers.push(run);
      return () => undefined;
    },
    onJobError: assert.ifError,
  });
  timers[0]?.();
  await until("the round has ended", () => job.status.lastSuccessAt !== undefined);
  await job.close();
}

/** `cluster exposed` lists all of the loot that is still in use. */
export async function checkExposed(
  region: RegionInProcess,
  loot: ReadonlySet<string>,
): Promise<void> {
  await recordStolenValues(region);
  const client = clientOf(region);
  const { exposures, keysReplacedAt } = await client.listExposures({});
  // The command calls that incomplete.
  if (keysReplacedAt === undefined) return;
  const known = (await accessKeys(region)).filter((id) => loot.has(id));
  for (const { name } of liveSecrets(region).filter((each) => each.name !== leasedName)) {
    const read = await orCode(client.getSecretValue({ secretId: name }));
    if (typeof read !== "string" && loot.has(`${name} ${read.secretString}`)) known.push(name);
  }
  const unlisted = known.filter((name) => !exposures.some((each) => each.name === name));
  assert.deepEqual(unlisted, [], `the thief knows these, and ${region.name} does not list them`);
}
