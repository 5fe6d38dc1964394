// Two regions in process that share identities and the key `alias/app`.
import assert from "node:assert/strict";
import type { Principal } from "../../../src/core/access/principal.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { KeyJob } from "../../../src/core/services/keys/key-job.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";

export const keyId = "alias/app";

export interface KeyFleet {
  readonly regions: ProtectedFleet;
  /** The key's ID. */
  readonly id: string;
}

export async function openKeyFleet(): Promise<KeyFleet> {
  const regions = await ProtectedFleet.open();
  const { keyMetadata } = await regions.america.call("CreateKey", { aliasName: keyId });
  await regions.settle();
  return { regions, id: keyMetadata?.keyId ?? assert.fail() };
}

export async function encryptIn(region: RegionInProcess, key = keyId, caller?: Principal) {
  const request = { keyId: key, plaintext: Buffer.from("data") };
  return (await region.call("Encrypt", request, caller)).ciphertextBlob ?? assert.fail();
}

export async function decryptIn(
  region: RegionInProcess,
  ciphertextBlob: Uint8Array,
  caller?: Principal,
): Promise<string> {
  const { plaintext = [] } = await region.call("Decrypt", { ciphertextBlob }, caller);
  return Buffer.from(plaintext).toString();
}

/** Returns the state of each version, oldest first. */
export async function statesIn(region: RegionInProcess, key = keyId): Promise<string> {
  const { versions = [] } = await region.call("DescribeKeyUse", { keyId: key });
  return versions.map(({ state }) => state).join(" ");
}

/** Returns the function that repairs the link. */
export function cutLink({ fleet }: ProtectedFleet): () => void {
  const { network } = fleet;
  fleet.network = () => Promise.reject(new RegionUnreachable("the link is down"));
  return () => {
    fleet.network = network;
  };
}

/** Lets time pass with the region's job for keys, which rotates on schedule and destroys. */
export async function passDays(regions: ProtectedFleet, region: RegionInProcess, days: number) {
  const { parts } = region;
  const timers = new SetTimers();
  const job = new KeyJob({
    services: parts,
    caller: (options) => nodeCaller(parts, nodeId(`${region.name}-n1`), options),
    later: timers.later,
    onJobError: assert.ifError,
  });
  for (let day = 0; day <= days; day += 1) {
    regions.fleet.clock.advance(86_400_000);
    await timers.run();
  }
  await job.close();
}
