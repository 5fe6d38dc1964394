// The part of the plays with keys that disables, enables, deletes and restores keys in any region.
// It has keys of its own, because the rest of a play must be able to decrypt at any time.
//
// A key that was disabled anywhere, or deleted in the managing region, must end up unusable in
// every region. Two things excuse that: the key was enabled afterwards in a region where it was
// disabled, or the disabling was lost with the disks of its region. The regions must agree unless a
// follower has deleted its own copy, and in any case the key can be enabled again.
import assert from "node:assert/strict";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import type { Chance } from "../../simulation/chance.ts";
import { orRefused, type FleetInProcess } from "../replication/fleet-in-process.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";

interface ModelledKey {
  readonly keyId: string;
  /** The regions in which the key was disabled since it was last enabled. */
  readonly disabledIn: Set<string>;
  wasEverEnabled: boolean;
  wasDeletedInFollower: boolean;
}

export class KeyStateModel {
  readonly #fleet: FleetInProcess;
  readonly #random: Chance;
  readonly #log: string[];
  readonly #keys: ModelledKey[] = [];

  constructor(fleet: FleetInProcess, random: Chance, log: string[]) {
    this.#fleet = fleet;
    this.#random = random;
    this.#log = log;
  }

  async create(region: RegionInProcess): Promise<void> {
    const { keyMetadata } = await region.call("CreateKey", {});
    const keyId = keyMetadata?.keyId ?? assert.fail();
    this.#keys.push({
      keyId,
      disabledIn: new Set(),
      wasEverEnabled: false,
      wasDeletedInFollower: false,
    });
  }

  async disable(region: RegionInProcess): Promise<void> {
    const { keyId, disabledIn } = this.#anyKey();
    await region.call("DisableKey", { keyId });
    disabledIn.add(region.name);
  }

  async delete(region: RegionInProcess): Promise<void> {
    const key = this.#anyKey();
    await region.call("ScheduleKeyDeletion", { keyId: key.keyId, force: true });
    const { identityHome } = await region.call("ListRegions", {});
    if (identityHome === region.name) key.disabledIn.add(region.name);
    else key.wasDeletedInFollower = true;
  }

  async cancelDeletion(region: RegionInProcess): Promise<void> {
    await region.call("CancelKeyDeletion", { keyId: this.#anyKey().keyId });
  }

  async enable(region: RegionInProcess): Promise<void> {
    const key = this.#anyKey();
    const before = await stateIn(region, key.keyId);
    await region.call("EnableKey", { keyId: key.keyId });
    if (before === "Enabled") return;
    key.disabledIn.clear();
    key.wasEverEnabled = true;
  }

  /**
   * Call it once a region has lost its disks. If a key was ever enabled again, its state in another
   * region does not show which of its disablings that region knows.
   */
  async excuseLost(name: string): Promise<void> {
    for (const { keyId, disabledIn, wasEverEnabled, wasDeletedInFollower } of this.#keys) {
      if (!disabledIn.delete(name) || wasEverEnabled || wasDeletedInFollower) continue;
      for (const [region, state] of await this.#states(keyId)) {
        if (state !== "Enabled") disabledIn.add(region);
      }
    }
  }

  /** Returns how many keys had to be disabled. */
  async check(replicate: () => Promise<void>): Promise<number> {
    for (const [at, { keyId, disabledIn, wasDeletedInFollower }] of this.#keys.entries()) {
      const states = await this.#states(keyId);
      const story = `switched key ${at}: ${JSON.stringify([...states])}`;
      const enabled = [...states.values()].filter((state) => state === "Enabled").length;
      if (disabledIn.size > 0) assert.equal(enabled, 0, `a disabling was undone for ${story}`);
      const doAgree = enabled === 0 || enabled === states.size;
      assert.ok(doAgree || wasDeletedInFollower, `the regions disagree about ${story}`);
      await this.#requireDeletionsNamed(keyId, states);
      const holders = [...states.keys()];
      if (wasDeletedInFollower) for (const each of holders) await this.#enableAgain(keyId, [each]);
      else await this.#enableAgain(keyId, holders);
    }
    await replicate();
    for (const [at, { keyId }] of this.#keys.entries()) {
      for (const [region, state] of await this.#states(keyId)) {
        assert.equal(state, "Enabled", `switched key ${at} in ${region}, after it was enabled`);
      }
    }
    return this.#keys.filter(({ disabledIn }) => disabledIn.size > 0).length;
  }

  async #requireDeletionsNamed(keyId: string, states: ReadonlyMap<string, string>): Promise<void> {
    const { identityHome = assert.fail() } = await this.#anyRegion().call("ListRegions", {});
    if (!["Enabled", "Disabled"].includes(String(states.get(identityHome)))) return;
    for (const [to, state] of states) {
      if (state !== "PendingDeletion") continue;
      const { findings } = await this.#fleet.region(identityHome).call("CheckReadiness", { to });
      const named = findings?.find(({ kind }) => kind === "key_deletion_pending")?.examples;
      assert.ok(named?.includes(keyId), `readiness does not say that ${to} will destroy a key`);
    }
  }

  /** Begins in any region that has the key, and goes where the error says. */
  async #enableAgain(keyId: string, holders: readonly string[]): Promise<void> {
    if (holders.length === 0) return;
    const enableIn = async (name: string): Promise<void> => {
      await orRefused(this.#fleet.region(name).call("CancelKeyDeletion", { keyId }));
      await this.#fleet.region(name).call("EnableKey", { keyId });
    };
    try {
      await enableIn(this.#random.pick(holders));
    } catch (error) {
      const refusal = error instanceof RefusedError ? error.refusal : undefined;
      if (refusal?.code !== "kms_enabling_elsewhere") throw error;
      await enableIn(refusal.facts.region);
    }
  }

  #anyRegion(): RegionInProcess {
    return this.#random.pick(this.#fleet.regions);
  }

  #anyKey(): ModelledKey {
    const key = this.#random.pick(this.#keys);
    this.#log.push(`  switched key ${this.#keys.indexOf(key)}`);
    return key;
  }

  /** Leaves out the regions that lack the key. */
  async #states(keyId: string): Promise<ReadonlyMap<string, string>> {
    const states = new Map<string, string>();
    for (const region of this.#fleet.regions) {
      const state = await stateIn(region, keyId);
      if (state !== undefined) states.set(region.name, state);
    }
    return states;
  }
}

async function stateIn(region: RegionInProcess, keyId: string): Promise<string | undefined> {
  return (await orRefused(region.call("DescribeKey", { keyId })))?.keyMetadata?.keyState;
}
