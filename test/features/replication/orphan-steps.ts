// Steps that make orphans. A failover loses what was written since the last `settle`.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Principal } from "../../../src/core/access/principal.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { changesFor, type Values } from "./play-environments.ts";
import { from, ProtectedFleet } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

/** Opens America and its standby Europe, which both have these secrets. */
export async function openWithStandby(values: Values): Promise<ProtectedFleet> {
  const regions = await ProtectedFleet.open();
  await regions.europe.call("SetStandIn", { region: from, enabled: true });
  await regions.protect({ standby: true });
  await save(regions, values);
  await regions.settle();
  return regions;
}

/** Writes one batch in America. The value undefined deletes a secret. */
export async function save({ america, fleet }: ProtectedFleet, values: Values): Promise<void> {
  fleet.clock.advance(10);
  const changes = changesFor(america, values);
  await america.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
}

export async function purge({ america }: ProtectedFleet, secretId: string): Promise<void> {
  await america.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
}

export async function putPolicy(
  { america }: ProtectedFleet,
  secretId: string,
  principal: Principal,
  statement: object,
): Promise<void> {
  const resourcePolicy = policyText({ ...statement, Principal: { AWS: principal.arn } });
  await america.call("PutResourcePolicy", { secretId, resourcePolicy });
}

export async function failOver(regions: ProtectedFleet): Promise<void> {
  await regions.europe.call("FailOver", { from });
  await regions.settle();
}

export async function failOverAndBack(regions: ProtectedFleet): Promise<void> {
  await failOver(regions);
  assert.equal((await regions.failBack()).complete, true);
}

/** The IDs of the orphans that hold a secret's value and its settings. */
export async function findOrphans(region: RegionInProcess, name: string) {
  const { orphans = [] } = await region.call("ListOrphans", { prefix: `${name} ` });
  return {
    value: orphans.find(({ versionId }) => versionId !== undefined)?.id,
    settings: orphans.find(({ versionId }) => versionId === undefined)?.id,
  };
}

export async function listOrphanedNames(region: RegionInProcess, prefix: string) {
  const { orphans = [] } = await region.call("ListOrphans", { prefix });
  return [...new Set(orphans.map(({ name }) => name))];
}
