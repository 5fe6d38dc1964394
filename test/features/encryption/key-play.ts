// A random play of regions that create, rotate and use keys amid disasters. It keeps every
// ciphertext that was returned, and at the end requires that each one decrypts in every region.
//
// The model shares no code with the product, and looks at no stored record. A version is what the
// responses call `keyMaterialId`, and a region has it if it decrypts a ciphertext of that version.
// A region must keep each version until it loses its disks, and a restore must bring back each one
// that the region had at the backup. A ciphertext is excused only if no region has its version
// right after such a loss. key-state-model.ts adds the states of keys.
import assert from "node:assert/strict";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import type { KeptState } from "../../support/kept-state.ts";
import { Chance } from "../../simulation/chance.ts";
import { FleetInProcess, orRefused } from "../replication/fleet-in-process.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { KeyStateModel } from "./key-state-model.ts";

const names = ["us-east-1", "eu-west-1", "ap-south-1"];
const stepCount = 60;

interface Kept {
  readonly keyId: string;
  readonly version: string;
  readonly plaintext: string;
  readonly ciphertextBlob: Uint8Array;
}

interface Backup {
  readonly state: KeptState;
  readonly versions: ReadonlySet<string>;
}

export interface PlayCounts {
  checked: number;
  excused: number;
  versions: number;
  /** The keys that had to be disabled in every region. */
  disabled: number;
}

export async function playWithKeys(seed: number, regionCount: number): Promise<PlayCounts> {
  const play = new KeyPlay(await FleetInProcess.open(...names.slice(0, regionCount)), seed);
  try {
    return await play.run();
  } catch (error) {
    const story = `seed ${seed}, ${regionCount} regions:\n${play.log.join("\n")}`;
    throw new Error(`${String(error)}\n${story}`, { cause: error });
  }
}

class KeyPlay {
  readonly log: string[] = [];
  readonly #fleet: FleetInProcess;
  readonly #random: Chance;
  readonly #states: KeyStateModel;
  readonly #keyIds: string[] = [];
  readonly #backups = new Map<string, Backup[]>();
  /** The versions that each region was last seen to have. */
  readonly #held = new Map<string, ReadonlySet<string>>();
  #kept: Kept[] = [];
  #excused = 0;
  #cutOff: string | undefined;
  #losesResponses = false;

  constructor(fleet: FleetInProcess, seed: number) {
    this.#fleet = fleet;
    this.#random = new Chance(seed);
    this.#states = new KeyStateModel(fleet, this.#random, this.log);
    fleet.network = async (sent, deliver) => {
      const isCut = [sent.from, sent.to].includes(this.#cutOff ?? "");
      if (isCut) throw new RegionUnreachable("the link is down");
      const response = await deliver(sent.body);
      if (this.#losesResponses && this.#random.below(4) === 0) throw new RegionUnreachable("lost");
      return response;
    };
  }

  async run(): Promise<PlayCounts> {
    const [first, ...others] = this.#fleet.regions as [RegionInProcess, ...RegionInProcess[]];
    for (const other of others) {
      await first.call("ShareIdentities", { region: other.name });
      await other.call("FollowIdentities", { region: first.name });
    }
    await this.#states.create(first);
    await this.#replicate();
    await this.#create(first);
    const steps = this.#steps();
    for (let step = 0; step < stepCount; step += 1) {
      const [name, run] = this.#random.pick(steps);
      const region = this.#random.pick(this.#fleet.regions);
      this.log.push(`${region.name}: ${name}`);
      await orRefused(run(region));
      this.#fleet.clock.advance(1_000);
    }
    await this.#heal();
    return this.#check();
  }

  /** Each step appears as often as it should be drawn. */
  #steps() {
    const weighted: [string, number, (region: RegionInProcess) => Promise<unknown>][] = [
      ["create a key", 4, (region) => this.#create(region)],
      ["encrypt", 12, (region) => this.#encrypt(region)],
      ["rotate", 4, (region) => region.call("RotateKeyOnDemand", { keyId: this.#anyKey() })],
      ["force a rotation", 3, (region) => this.#forceRotation(region)],
      ["create a key to switch", 1, (region) => this.#states.create(region)],
      ["disable", 5, (region) => this.#states.disable(region)],
      ["enable", 7, (region) => this.#states.enable(region)],
      ["delete", 2, (region) => this.#states.delete(region)],
      ["cancel a deletion", 3, (region) => this.#states.cancelDeletion(region)],
      ["run the leader's job", 3, (region) => region.encryption.runJob()],
      ["send one round", 5, (region) => this.#sendOnce(region)],
      ["replicate", 3, () => this.#replicate()],
      ["cut off", 2, async (region) => void (this.#cutOff = region.name)],
      ["repair the network", 2, async () => void (this.#cutOff = undefined)],
      ["fail over", 3, (region) => this.#failOver(region)],
      ["switch over", 2, (region) => region.call("SwitchOver", { to: this.#other(region).name })],
      ["fail back", 1, (region) => region.call("FailBack", {})],
      ["elect another leader", 1, (region) => this.#fleet.lead(region)],
      ["back up", 3, (region) => this.#backUp(region)],
      ["restore", 1, (region) => this.#restore(region, "same keys")],
      ["restore with new keys", 1, (region) => this.#restore(region, "new keys")],
      ["rebuild", 1, (region) => this.#rebuild(region)],
    ];
    return weighted.flatMap(([name, weight, run]) =>
      Array.from({ length: weight }, () => [name, run] as const),
    );
  }

  #anyKey(): string {
    return this.#random.pick(this.#keyIds);
  }

  #other({ name }: RegionInProcess): RegionInProcess {
    return this.#random.pick(this.#fleet.regions.filter((each) => each.name !== name));
  }

  async #create(region: RegionInProcess): Promise<void> {
    const aliasName = [undefined, "alias/a", "alias/b", "alias/c"][this.#random.below(4)];
    const { keyMetadata } = await region.call("CreateKey", { aliasName });
    this.#keyIds.push(keyMetadata?.keyId ?? assert.fail());
  }

  async #forceRotation(region: RegionInProcess): Promise<void> {
    const keyId = this.#anyKey();
    await region.call("RotateKeyOnDemand", { keyId, force: true });
    await this.#encrypt(region, keyId);
  }

  async #encrypt(region: RegionInProcess, keyId = this.#anyKey()): Promise<void> {
    const request = { keyId, numberOfBytes: 16, encryptionContext: new Map([["key", keyId]]) };
    const response = await region.call("GenerateDataKey", request);
    const { ciphertextBlob = assert.fail(), keyMaterialId: version = assert.fail() } = response;
    const plaintext = Buffer.from(response.plaintext ?? []).toString("hex");
    this.#kept.push({ keyId, version, plaintext, ciphertextBlob: ciphertextBlob.slice() });
    this.#held.set(region.name, new Set(this.#held.get(region.name)).add(version));
    this.log.push(`  key ${this.#keyIds.indexOf(keyId)}, version ${version.slice(0, 6)}`);
  }

  async #sendOnce(region: RegionInProcess): Promise<void> {
    const { name } = this.#other(region);
    this.#losesResponses = true;
    if (region.known(name)?.clusterId) await orRefused(region.push(name));
    this.#losesResponses = false;
  }

  async #replicate(): Promise<void> {
    const linked = this.#fleet.regions.filter(({ name }) => name !== this.#cutOff);
    for (let turn = 0; turn < 3; turn += 1) {
      await this.#settle(linked);
      for (const region of linked) await region.encryption.runJob();
    }
    await this.#settle(linked);
  }

  /** After a theft, the source takes no revocation until an administrator has a new token. */
  async #settle(linked: readonly RegionInProcess[]): Promise<void> {
    try {
      await this.#fleet.settle(linked);
    } catch (error) {
      const refusal = error instanceof RefusedError ? error.refusal : undefined;
      if (refusal?.code !== "region_keys_replaced") throw error;
      const source = this.#fleet.region(refusal.facts.region);
      const principal = `user/admin-${this.log.length}`;
      this.#fleet.clock.advance(1_000);
      this.log.push(`${source.name}: create a token`);
      await this.#createUser(source, principal);
      await source.call("CreateToken", { principal });
      await this.#settle(linked);
    }
  }

  /** A source that was handing the identities to the stolen region must take them back first. */
  async #createUser(source: RegionInProcess, principal: string): Promise<void> {
    try {
      await source.call("CreatePrincipal", { principal });
    } catch (error) {
      const refusal = error instanceof RefusedError ? error.refusal : undefined;
      if (refusal?.code !== "identities_elsewhere") throw error;
      await this.#fleet.failOver(source.name, { from: refusal.facts.region });
      await source.call("CreatePrincipal", { principal });
    }
  }

  async #managerOf(region: RegionInProcess): Promise<string | undefined> {
    return (await region.call("ListRegions", {})).identityHome;
  }

  async #failOver(region: RegionInProcess): Promise<void> {
    const from = await this.#managerOf(region);
    if (from === undefined || from === region.name) return;
    await this.#fleet.failOver(region.name, { from });
  }

  async #backUp(region: RegionInProcess): Promise<void> {
    const backup = { versions: await this.#survey(region), state: region.keep() };
    this.#backups.set(region.name, [...(this.#backups.get(region.name) ?? []), backup]);
  }

  async #restore(region: RegionInProcess, keys: "same keys" | "new keys"): Promise<void> {
    const backups = this.#backups.get(region.name) ?? [];
    if (backups.length === 0) return;
    const backup = this.#random.pick(backups);
    const survivor = await this.#takeOverFrom(
      region,
      keys === "new keys" ? "required" : "optional",
    );
    if (keys === "same keys") await this.#fleet.restore(region, backup.state);
    else {
      await underNewKeys(this.#fleet, region, backup.state);
      // The earlier backups are under the stolen keys.
      this.#backups.delete(region.name);
    }
    await this.#excuseLost(region.name, backup.versions);
    await this.#bringBack(region.name, keys === "new keys" ? survivor : undefined);
  }

  async #rebuild(region: RegionInProcess): Promise<void> {
    const survivor = await this.#takeOverFrom(region, "required");
    await this.#fleet.rebuild(region);
    this.#backups.delete(region.name);
    await this.#excuseLost(region.name, new Set());
    await this.#bringBack(region.name, survivor);
  }

  /** While the lost region is down, the others agree on who manages the identities. */
  async #takeOverFrom(lost: RegionInProcess, failover: "required" | "optional"): Promise<string> {
    this.#cutOff = lost.name;
    await this.#replicate();
    const survivor = this.#other(lost);
    const isDone = failover === "required" || this.#random.happens(0.5);
    if (isDone && (await this.#managerOf(survivor)) === lost.name) {
      await this.#fleet.failOver(survivor.name, { from: lost.name });
      await this.#replicate();
    }
    return (await this.#managerOf(survivor)) ?? assert.fail();
  }

  /** The new cluster may be used before it is linked again, as applications would. */
  async #bringBack(name: string, follows: string | undefined): Promise<void> {
    const region = this.#fleet.region(name);
    await region.encryption.runJob();
    await orRefused(this.#encrypt(region));
    this.#cutOff = undefined;
    for (const other of this.#fleet.regions) {
      if (other !== region) await this.#fleet.introduce(other, region);
    }
    if (follows !== undefined) {
      await region.call("FollowIdentities", { region: follows, force: true });
    }
    if (follows !== undefined || this.#random.below(2) === 0) await this.#replicate();
  }

  /** Returns the versions that the region has, and requires that it has lost none. */
  async #survey(region: RegionInProcess): Promise<ReadonlySet<string>> {
    const found = new Set<string>();
    for (const kept of new Map(this.#kept.map((each) => [each.version, each])).values()) {
      const result = await decryptIn(region, kept);
      if (result === kept.plaintext) found.add(kept.version);
      else if (this.#held.get(region.name)?.has(kept.version)) {
        assert.fail(`${region.name} has lost version ${kept.version.slice(0, 6)}: ${result}`);
      }
    }
    this.#held.set(region.name, found);
    return found;
  }

  async #excuseLost(name: string, restored: ReadonlySet<string>): Promise<void> {
    this.#held.set(name, restored);
    const surviving = new Set<string>();
    for (const region of this.#fleet.regions) {
      for (const version of await this.#survey(region)) surviving.add(version);
    }
    const left = this.#kept.filter(({ version }) => surviving.has(version));
    this.#excused += this.#kept.length - left.length;
    this.#kept = left;
    await this.#states.excuseLost(name);
  }

  async #heal(): Promise<void> {
    this.log.push("heal");
    this.#cutOff = undefined;
    await this.#replicate();
    for (let turn = 0; turn < 4 && (await this.#followAdvice()); turn += 1) await this.#replicate();
  }

  /** Runs the first command that `region status` recommends, and returns whether there was one. */
  async #followAdvice(): Promise<boolean> {
    for (const region of this.#fleet.regions) {
      const { identityHome, regions = [] } = await region.call("ListRegions", {});
      const advice = regions.flatMap(({ trouble }) => trouble ?? []).join(" ");
      this.log.push(`${region.name} follows ${identityHome}. ${advice}`);
      const [, source, where] = /identities follow ([\w-]+)" in ([\w-]+)/.exec(advice) ?? [];
      if (source === undefined || where === undefined) continue;
      // After the loss of the managing region, the advice begins with a failover.
      await orRefused(this.#fleet.failOver(source, { from: where }));
      await this.#fleet.region(where).call("FollowIdentities", { region: source, force: true });
      return true;
    }
    return false;
  }

  async #check(): Promise<PlayCounts> {
    for (const region of this.#fleet.regions) {
      for (const kept of this.#kept) {
        const what = `version ${kept.version.slice(0, 6)} in ${region.name}`;
        assert.equal(await decryptIn(region, kept), kept.plaintext, what);
      }
    }
    for (const keyId of new Set(this.#kept.map((each) => each.keyId))) {
      const described = this.#fleet.regions.map((each) => each.call("DescribeKey", { keyId }));
      const ids = (await Promise.all(described)).map((each) => each.keyMetadata);
      const current = new Set(ids.map((each) => each?.currentKeyMaterialId));
      assert.equal(current.size, 1, "all regions encrypt with one version");
    }
    const versions = new Set(this.#kept.map(({ version }) => version)).size;
    const disabled = await this.#states.check(() => this.#replicate());
    return { checked: this.#kept.length, excused: this.#excused, versions, disabled };
  }
}

/** Returns the plaintext in hexadecimal, or the code of the error. */
async function decryptIn(region: RegionInProcess, { keyId, ciphertextBlob }: Kept) {
  try {
    const request = { ciphertextBlob, encryptionContext: new Map([["key", keyId]]) };
    const { plaintext = [] } = await region.call("Decrypt", request);
    return Buffer.from(plaintext).toString("hex");
  } catch (error) {
    if (error instanceof RefusedError) return error.refusal.code;
    throw error;
  }
}
