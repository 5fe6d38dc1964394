// Somebody who writes to a region until it is lost, and remembers what was acknowledged.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import type { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { HoldfastError } from "../../src/client/call-errors.ts";
import type { ListOrphansResponse } from "../../src/generated/public-contract.ts";
import { hangMs } from "../support/waiting.ts";

export interface Written {
  readonly secretId: string;
  readonly versionId: string;
  readonly value: string;
}

/** One client for the nodes of a region, as its administrator. */
export async function clientOfRegion(fleet: LocalFleet, region: string): Promise<HoldfastClient> {
  const environment = fleet.environment(region);
  const nodes = await fleet.nodes({ kind: "region", region });
  return new HoldfastClient({
    endpoints: nodes.map(({ grpc }) => grpc),
    token: environment["HOLDFAST_TOKEN"] ?? "",
    ca: readFileSync(environment["HOLDFAST_CA_FILE"] ?? "", "utf8"),
    deadlineMs: hangMs,
  });
}

/** Writes to each secret in turn until the region does not answer any more. */
export async function writeUntilLost(
  client: HoldfastClient,
  secretIds: readonly string[],
  acknowledged: Written[],
): Promise<void> {
  for (let count = 0; ; count += 1) {
    const [secretId = "", versionId] = [secretIds[count % secretIds.length], randomUUID()];
    const value = `value ${count} of ${secretId}`;
    const request = { secretId, clientRequestToken: versionId, secretString: value };
    try {
      await client.putSecretValue(request);
    } catch (error) {
      assert.ok(error instanceof HoldfastError, String(error));
      return;
    }
    acknowledged.push({ secretId, versionId, value });
  }
}

/** Whether the region has the very value under the version's id. */
export async function holdsVersion(
  client: HoldfastClient,
  { secretId, versionId, value }: Written,
): Promise<boolean> {
  try {
    const { secretString } = await client.getSecretValue({ secretId, versionId });
    return secretString === value;
  } catch (error) {
    assert.ok(error instanceof HoldfastError && error.code === "version_not_found", String(error));
    return false;
  }
}

/** The values that the region keeps aside, by their versions. */
export async function orphanValues(
  client: HoldfastClient,
  prefix = "",
): Promise<ReadonlyMap<string, string | undefined>> {
  const kept = new Map<string, string | undefined>();
  let page: { readonly after?: string } | undefined = {};
  while (page !== undefined) {
    const found: ListOrphansResponse = await client.listOrphans({ prefix, ...page });
    for (const { id, versionId } of found.orphans) {
      if (versionId === undefined || id === undefined) continue;
      kept.set(versionId, (await client.getOrphan({ id })).secretString);
    }
    page = found.next === undefined ? undefined : { after: found.next };
  }
  return kept;
}

/** Whether every other region has heard everything. */
export async function isHeard(client: HoldfastClient): Promise<boolean> {
  const { regions } = await client.listRegions({});
  return regions.every(({ owed, trouble }) => owed === 0 && trouble === undefined);
}
