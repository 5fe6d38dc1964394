// A random play on a few regions, from a seed: callers write, people move homes about, the network
// loses, repeats and splits. In the end everybody talks again, and then certain things must hold.
import assert from "node:assert/strict";
import { arnSuffix } from "../../src/base/arn.ts";
import { RefusedError } from "../../src/base/errors.ts";
import { compareMarks, isReplica, markOf, type DocumentMark } from "../../src/secrets/placement.ts";
import type { SecretRecord } from "../../src/secrets/secret.ts";
import { RegionUnreachable } from "../../src/replication/region-wire.ts";
import { MalformedBytesError } from "../../src/storage/codecs/internal-codec.ts";
import type { KeptState } from "../support/kept-state.ts";
import { Chance } from "../simulation/chance.ts";
import {
  FleetInProcess,
  orRefused,
  versionToken,
  type RegionInProcess,
  type Travelling,
} from "./fleet-in-process.ts";

/** Between two things that happen, at most; half of it on average. */
export const stepMsMost = 60_000;

const names = ["db", "web", "app/key"];

interface Acknowledged {
  readonly name: string;
  readonly suffix: string;
  readonly versionId: string;
  readonly value: string;
}

export class FleetPlay {
  readonly #fleet: FleetInProcess;
  readonly #chance: Chance;
  #acknowledged: Acknowledged[] = [];
  /** Of secrets that were deleted on purpose nothing needs to be left. */
  readonly #deleted = new Set<string>();
  readonly #marks = new Map<string, DocumentMark>();
  /** Whatever a secret has been in a region that decided about it. */
  readonly #decided = new Set<string>();
  readonly #overheard: Travelling[] = [];
  readonly #split = new Set<string>();
  /** Of each region, what was kept of it last, and the key that some of its secrets have. */
  readonly #backups = new Map<string, KeptState>();
  readonly #keys = new Map<string, string>();
  #count = 0;

  private constructor(fleet: FleetInProcess, seed: number) {
    this.#fleet = fleet;
    this.#chance = new Chance(seed);
    const [loss, doubles] = [this.#chance.strength(0.3), this.#chance.strength(0.3)];
    fleet.network = async (sent, deliver) => {
      if (this.#split.has(sent.from) || this.#split.has(sent.to)) {
        throw new RegionUnreachable("the network is split");
      }
      if (this.#chance.happens(loss)) throw new RegionUnreachable("the request was lost");
      if (sent.call === "deliver") this.#overheard.push(sent);
      const answer = await deliver(sent.body);
      if (this.#chance.happens(doubles)) await orRefused(deliver(sent.body));
      if (this.#chance.happens(loss)) throw new RegionUnreachable("the answer was lost");
      return answer;
    };
  }

  static async run(seed: number, steps: number, regions: readonly string[]): Promise<void> {
    const play = new FleetPlay(await FleetInProcess.open(...regions), seed);
    for (const region of play.#fleet.regions) {
      const { keyMetadata } = await region.call("CreateKey", {});
      play.#keys.set(region.name, keyMetadata?.keyId ?? "");
    }
    for (let step = 0; step < steps; step += 1) {
      await play.#step();
      play.#checkMarks();
      play.#checkContents();
      play.#fleet.clock.advance(play.#chance.below(stepMsMost));
    }
    await play.#heal();
    await play.#checkEnd();
  }

  async #step(): Promise<void> {
    const region = this.#chance.pick(this.#fleet.regions);
    const other = this.#chance.pick(this.#fleet.regions.filter((each) => each !== region));
    const name = this.#chance.pick(names);
    const draw = this.#chance.below(100);
    const [, act] = this.#acts.find(([below]) => draw < below) ?? [];
    await act?.(region, name, other);
  }

  /** What may happen, by the part of a hundred below which it does. */
  readonly #acts: readonly (readonly [
    number,
    (region: RegionInProcess, name: string, other: RegionInProcess) => Promise<unknown>,
  ])[] = [
    [35, (region, name) => this.#write(region, name)],
    [65, (region, _, other) => this.#push(region, other)],
    [75, (region, name, other) => this.#replicate(region, name, other)],
    [79, (region, name) => this.#describe(region, name)],
    [82, (region, name, other) => this.#removeRegion(region, name, other)],
    [84, (region, secretId) => orRefused(region.call("StopReplicationToReplica", { secretId }))],
    [88, (region, _, other) => orRefused(region.call("SwitchOver", { to: other.name }))],
    [90, (region, _, other) => orRefused(region.call("FailOver", { from: other.name }))],
    [92, (region) => orRefused(region.call("FailBack", {}))],
    [93, (region, name) => this.#delete(region, name)],
    [95, () => this.#overhear()],
    [96, (region) => this.#switchKey(region)],
    [97, async (region) => this.#backups.set(region.name, region.keep())],
    [98, (region) => this.#restore(region)],
    [99, (region, _, other) => this.#forget(region, other)],
    [100, (region) => this.#splitOrHeal(region)],
  ];

  async #push(region: RegionInProcess, other: RegionInProcess): Promise<void> {
    if (region.known(other.name) !== undefined) await orRefused(region.push(other.name));
  }

  async #splitOrHeal({ name }: RegionInProcess): Promise<void> {
    if (this.#split.size > 0) this.#split.clear();
    else this.#split.add(name);
  }

  async #write(region: RegionInProcess, name: string): Promise<void> {
    this.#count += 1;
    const value = `canary-${this.#count}-of-${region.name}`;
    this.#fleet.canaries.add(value);
    // Now and then the token of a write before: a caller who tries again somewhere else.
    const number = this.#chance.happens(0.1) ? Math.max(1, this.#count - 1) : this.#count;
    const token = versionToken(number);
    const request = { clientRequestToken: token, secretString: value };
    const before = region.group.view.secret(name);
    const written =
      before === undefined
        ? await orRefused(region.call("CreateSecret", { name, ...request }))
        : await orRefused(region.call("PutSecretValue", { secretId: name, ...request }));
    const secret = region.group.view.secret(name);
    if (written === undefined || secret === undefined) return;
    assert.ok(before === undefined || !isReplica(before), `a copy of ${name} took a write`);
    const suffix = arnSuffix(secret.arn);
    this.#acknowledged.push({ name, suffix, versionId: token, value });
  }

  async #describe(region: RegionInProcess, name: string): Promise<void> {
    this.#count += 1;
    const tags = [{ key: "count", value: String(this.#count) }];
    await orRefused(region.call("TagResource", { secretId: name, tags }));
  }

  async #replicate(region: RegionInProcess, name: string, to: RegionInProcess): Promise<void> {
    const kmsKeyId = this.#chance.happens(0.3) ? this.#keys.get(to.name) : undefined;
    const addReplicaRegions = [{ region: to.name, kmsKeyId }];
    await orRefused(region.call("ReplicateSecretToRegions", { secretId: name, addReplicaRegions }));
  }

  async #removeRegion(region: RegionInProcess, name: string, from: RegionInProcess): Promise<void> {
    const removeReplicaRegions = [from.name];
    await orRefused(
      region.call("RemoveRegionsFromReplication", { secretId: name, removeReplicaRegions }),
    );
  }

  async #delete(region: RegionInProcess, name: string): Promise<void> {
    const secret = region.group.view.secret(name);
    const request = { secretId: name, forceDeleteWithoutRecovery: true };
    const deleted = await orRefused(region.call("DeleteSecret", request));
    if (deleted !== undefined && secret !== undefined) this.#deleted.add(arnSuffix(secret.arn));
  }

  async #switchKey(region: RegionInProcess): Promise<void> {
    const key = { keyId: this.#keys.get(region.name) ?? "" };
    const { keyMetadata } = await region.call("DescribeKey", key);
    await region.call(keyMetadata?.keyState === "Enabled" ? "DisableKey" : "EnableKey", key);
  }

  /** Whoever was forgotten may be introduced again, or stay unknown until the end. */
  async #forget(region: RegionInProcess, other: RegionInProcess): Promise<void> {
    if (region.known(other.name) === undefined) await this.#introduce(region, other);
    else await orRefused(region.call("ForgetRegion", { region: other.name }));
  }

  #introduce(host: RegionInProcess, guest: RegionInProcess): Promise<unknown> {
    return orRefused(this.#fleet.introduce(host, guest));
  }

  /** What had reached no other region since the backup is lost, and nothing else. */
  async #restore(region: RegionInProcess): Promise<void> {
    const backup = this.#backups.get(region.name);
    if (backup === undefined) return;
    for (const each of this.#fleet.regions) await this.#enableKey(each);
    const restored = await this.#fleet.restore(region, backup);
    await this.#enableKey(restored);
    const kept: Acknowledged[] = [];
    for (const written of this.#acknowledged) {
      if (await this.#isKept(written)) kept.push(written);
    }
    this.#acknowledged = kept;
    for (const key of this.#marks.keys()) {
      if (key.startsWith(`${region.name} `)) this.#marks.delete(key);
    }
    for (const other of this.#fleet.regions) {
      if (other !== restored) await this.#introduce(other, restored);
    }
  }

  async #enableKey(region: RegionInProcess): Promise<void> {
    await region.call("EnableKey", { keyId: this.#keys.get(region.name) ?? "" });
  }

  /** Somebody sends again what was sent before: to its region, back to its sender, or changed. */
  async #overhear(): Promise<void> {
    if (this.#overheard.length === 0) return;
    const { from, to, call, body } = this.#chance.pick(this.#overheard);
    const changed = Uint8Array.from(body);
    const at = this.#chance.below(changed.length);
    changed[at] = (changed[at] ?? 0) ^ 1;
    const attempts = [
      { from, to, call, body },
      { from: to, to: from, call, body },
      { from, to, call, body: changed },
    ];
    const attempt = this.#chance.pick(attempts);
    const before = JSON.stringify(this.#documents(this.#fleet.region(attempt.to)));
    await assert.rejects(this.#fleet.deliver(attempt), (error) =>
      [RefusedError, MalformedBytesError, RegionUnreachable].some((kind) => error instanceof kind),
    );
    assert.equal(JSON.stringify(this.#documents(this.#fleet.region(attempt.to))), before);
  }

  /** In a region that only follows, documents never go back. */
  #checkMarks(): void {
    for (const { name: region, group } of this.#fleet.regions) {
      for (const name of names) {
        const secret = group.view.secret(name);
        if (secret?.placement === undefined) continue;
        const key = `${region} ${secret.arn}`;
        const before = this.#marks.get(key);
        const isBack = before !== undefined && compareMarks(secret.placement, before) < 0;
        assert.ok(!isBack, `${key} went back`);
        this.#marks.set(key, secret.placement);
      }
    }
  }

  /** At every moment a copy is what a home once had, with each version that has a label. */
  #checkContents(): void {
    const secrets = this.#fleet.regions.flatMap(({ group }) =>
      names.flatMap((name) => group.view.secret(name) ?? []),
    );
    for (const secret of secrets) {
      const { arn, tags, labels, versions } = secret;
      const labelled = [...labels].map(([label, id]) => [label, id, versions.get(id)?.createdAt]);
      const content = JSON.stringify([arnSuffix(arn), tags, labelled.sort()]);
      if (isReplica(secret)) assert.ok(this.#decided.has(content), `no home had ${content}`);
      else this.#decided.add(content);
    }
  }

  async #heal(): Promise<void> {
    this.#split.clear();
    this.#fleet.network = (sent, deliver) => deliver(sent.body);
    for (const region of this.#fleet.regions) await this.#enableKey(region);
    for (const [host, guest] of this.#pairs()) await this.#fleet.introduce(host, guest);
    let before = "";
    for (let round = 0; round < 10; round += 1) {
      await this.#fleet.settle();
      const now = JSON.stringify(this.#fleet.regions.map((region) => this.#documents(region)));
      const mended: boolean[] = [];
      for (const [home, other] of this.#pairs()) mended.push(await this.#mend(home, other));
      if (!mended.includes(true) && now === before) return;
      before = now;
    }
    assert.fail("the regions differ after ten comparisons");
  }

  #pairs(): readonly (readonly [RegionInProcess, RegionInProcess])[] {
    const { regions } = this.#fleet;
    return regions.flatMap((one) =>
      regions.filter((other) => other !== one).map((other) => [one, other] as const),
    );
  }

  /** What people do who are told of copies that nobody keeps up to date, or decides about. */
  async #mend(home: RegionInProcess, other: RegionInProcess): Promise<boolean> {
    const request = { region: other.name };
    const { stranded, undecided = [] } = await home.call("CompareRegion", request);
    if (undecided.length > 0) await home.call("CompareRegion", { ...request, decide: true });
    for (const secretId of stranded ?? []) {
      const copy = other.group.view.secret(secretId);
      const owner = this.#fleet.regions.find(({ group }) => {
        const secret = group.view.secret(secretId);
        return copy !== undefined && secret !== undefined && isHomeOf(secret, copy);
      });
      const addReplicaRegions = [{ region: other.name }];
      await (owner === undefined
        ? other.call("StopReplicationToReplica", { secretId })
        : owner.call("ReplicateSecretToRegions", { secretId, addReplicaRegions }));
    }
    const rivals = names.filter((name) => this.#areRivals(name, home, other));
    for (const secretId of rivals) await this.#replicate(home, secretId, other);
    return [...(stranded ?? []), ...undecided, ...rivals].length > 0;
  }

  /** After the two had forgotten each other, each goes on with the secret. */
  #areRivals(name: string, home: RegionInProcess, other: RegionInProcess): boolean {
    const [one, two] = [home, other].map(({ group }) => group.view.secret(name));
    return one !== undefined && two !== undefined && !isReplica(two) && isHomeOf(one, two);
  }

  async #checkEnd(): Promise<void> {
    for (const home of this.#fleet.regions) {
      for (const name of names) await this.#checkCopies(home, name);
    }
    for (const name of names) this.#checkHomes(name);
    for (const written of this.#acknowledged) {
      if (this.#deleted.has(written.suffix)) continue;
      assert.ok(
        await this.#isKept(written),
        `${written.value}, version ${written.versionId} of ${written.name}, is nowhere`,
      );
    }
  }

  /** One secret, one region that decides: with another word it would be another secret. */
  #checkHomes(name: string): void {
    const homes = this.#fleet.regions.flatMap(({ group }) => {
      const secret = group.view.secret(name);
      if (secret?.placement === undefined || isReplica(secret)) return [];
      return [`${arnSuffix(secret.arn)} ${secret.placement.family}`];
    });
    assert.equal(new Set(homes).size, homes.length, `${name} has one home`);
  }

  /** Whoever is a copy is one of a home that knows it, and holds the very same. */
  async #checkCopies(region: RegionInProcess, name: string): Promise<void> {
    const secret = region.group.view.secret(name);
    if (secret?.placement === undefined || !isReplica(secret)) return;
    const home = this.#fleet.region(secret.placement.home);
    const original = home.group.view.secret(name);
    assert.ok(original !== undefined && !isReplica(original), `${name} has a home`);
    assert.equal(arnSuffix(original.arn), arnSuffix(secret.arn));
    assert.deepEqual(shownDocument(secret), shownDocument(original));
    if (secret.labels.size === 0) return;
    assert.equal(await region.value(name), await home.value(name));
  }

  async #isKept(written: Acknowledged): Promise<boolean> {
    for (const region of this.#fleet.regions) {
      if (await isVersion(region, written)) return true;
      if (await isOrphan(region, written)) return true;
    }
    return false;
  }

  #documents({ group }: RegionInProcess): readonly unknown[] {
    return names.map((name) => {
      const secret = group.view.secret(name);
      return secret && shownDocument(secret);
    });
  }
}

/** A secret that has forgotten that it was ever copied is still the one that the copy is of. */
function isHomeOf(secret: SecretRecord, copy: SecretRecord): boolean {
  const { placement } = secret;
  const isSame = placement === undefined || placement.family === copy.placement?.family;
  return !isReplica(secret) && isSame && arnSuffix(secret.arn) === arnSuffix(copy.arn);
}

async function isVersion(region: RegionInProcess, written: Acknowledged): Promise<boolean> {
  const { name, suffix, versionId, value } = written;
  const secret = region.group.view.secret(name);
  if (secret === undefined || arnSuffix(secret.arn) !== suffix) return false;
  return secret.versions.has(versionId) && (await region.value(name, versionId)) === value;
}

async function isOrphan(region: RegionInProcess, { name, value }: Acknowledged): Promise<boolean> {
  const { orphans = [] } = await region.call("ListOrphans", { prefix: `${name} ` });
  for (const { id, versionId } of orphans) {
    if (versionId === undefined || id === undefined) continue;
    const { secretString } = await region.call("GetOrphan", { id });
    if (secretString === value) return true;
  }
  return false;
}

/** What every copy of a secret has alike. */
function shownDocument({ description, tags, labels, versions, placement }: SecretRecord) {
  return {
    description,
    tags,
    labels: [...labels].sort(),
    versions: [...versions].map(([id, { createdAt }]) => [id, createdAt]),
    mark: placement && markOf(placement),
  };
}
