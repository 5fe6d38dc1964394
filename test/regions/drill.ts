// One drill: a home region dies under writes, another takes over, and the first comes back.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { HoldfastError } from "../../src/client/call-errors.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import {
  holdsVersion,
  isHeard,
  orphanValues,
  writeUntilLost,
  type Written,
} from "../system/region-recorder.ts";
import { home, other, type FarRegions } from "./far-regions.ts";
import { hangMs, until } from "../support/waiting.ts";

export interface DrillReport {
  readonly acknowledged: number;
  /** Of those, what had not arrived: exactly that was listed. */
  readonly missing: number;
  /** From the command to the first write that the new home took. */
  readonly takeoverMs: number;
}

/** Throws when anything was lost, or listed and not lost, or the regions differ afterwards. */
export async function drill(far: FarRegions, number: number): Promise<DrillReport> {
  const [first, second] = [far.client(home), far.client(other)];
  const secretIds = Array.from({ length: 12 }, (_, place) => `drill-${number}/${place}`);
  for (const name of secretIds) {
    const addReplicaRegions = far.replicas.map((region) => ({ region }));
    await first.createSecret({ name, secretString: "first", addReplicaRegions });
  }
  await until("every secret is copied", () => isHeard(first));

  const acknowledged: Written[] = [];
  const writing = writeUntilLost(first, secretIds, acknowledged);
  await pause(300 + 1_500 * Math.random());
  await far.fleet.stop({ kind: "region", region: home }, "at_once");
  await writing;
  const takeoverMs = await takeOver(far, secretIds[0] ?? "");

  const missing: Written[] = [];
  for (const written of acknowledged) {
    if (!(await holdsVersion(second, written))) missing.push(written);
  }
  await far.fleet.start({ kind: "region", region: home });
  await far.fleet.waitReady({ part: { kind: "region", region: home }, withinMs: hangMs });
  await until("the old home has heard", () => isHeard(second));
  const kept = await orphanValues(first, `drill-${number}/`);
  const listed = acknowledged.filter(({ versionId, value }) => kept.get(versionId) === value);
  assert.deepEqual(listed, missing, "what is kept aside is what had not arrived");

  await comeHome(far, secretIds[0] ?? "");
  return { acknowledged: acknowledged.length, missing: missing.length, takeoverMs };
}

async function takeOver(far: FarRegions, secretId: string): Promise<number> {
  const began = performance.now();
  const environment = far.fleet.environment(other);
  const command = runHoldfast(["region", "failover", "--from", home, "--to", other, "--yes"], {
    environment,
  });
  await untilWritten(far, other, secretId);
  const takeoverMs = performance.now() - began;
  const { exitCode, stderr } = await command;
  assert.equal(exitCode, 0, stderr);
  return takeoverMs;
}

async function comeHome(far: FarRegions, secretId: string): Promise<void> {
  const environment = far.fleet.environment(other);
  const { exitCode, stderr } = await runHoldfast(["region", "failback", "--yes"], { environment });
  assert.equal(exitCode, 0, stderr);
  await untilWritten(far, home, secretId);
  for (const region of [home, other]) {
    await until(`${region} was heard`, () => isHeard(far.client(region)));
  }
  for (const region of far.replicas) {
    const compared = await far.client(home).compareRegion({ region });
    assert.deepEqual(compared, { repaired: 0, stranded: [], undecided: [], unchecked: [] });
  }
}

async function untilWritten(far: FarRegions, region: string, secretId: string): Promise<void> {
  const isWritten = async (): Promise<boolean> => {
    try {
      await far.client(region).putSecretValue({ secretId, secretString: `written in ${region}` });
      return true;
    } catch (error) {
      assert.ok(error instanceof HoldfastError, String(error));
      return false;
    }
  };
  await until(`${region} takes writes`, isWritten);
}
