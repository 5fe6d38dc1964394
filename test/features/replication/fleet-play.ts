// A random play on a few regions, from a seed: callers write, people move homes about, the network
// loses, repeats and splits; regions are restored, passwords rotated, users revoked, clocks set
// wrong. In the end everybody talks again, and then certain things must hold.
import assert from "node:assert/strict";
import { arnSuffix } from "../../../src/base/arn.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { compareMarks, isReplica, type DocumentMark } from "../../../src/core/secrets/placement.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { MalformedBytesError } from "../../../src/core/storage/codecs/internal-codec.ts";
import type { KeptState } from "../../support/kept-state.ts";
import { Chance } from "../../simulation/chance.ts";
import { FleetInProcess, orRefused, versionToken, type Travelling } from "./fleet-in-process.ts";
import { PlayDeletions } from "./play-deletions.ts";
import { documentsIn, PlayEnding } from "./play-ending.ts";
import { PlayRevocations } from "./play-revocations.ts";
import { PlayRotation, rotatedNames } from "./play-rotation.ts";
import { RegionInProcess } from "./region-in-process.ts";
import { storeLocalState } from "./local-key-state.ts";

/** Between two things that happen, at most; half of it on average. */
const stepMsMost = 60_000;
const steps = 240;

const names = ["db", "web", "app/key"];
const allNames = [...names, ...rotatedNames];

type Act = (region: RegionInProcess, name: string, other: RegionInProcess) => unknown;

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
  readonly #rotation: PlayRotation;
  readonly #revocations: PlayRevocations;
  readonly #deletions: PlayDeletions;
  /** Some plays lack these, so that more can be demanded of them. */
  readonly #has: Readonly<Record<"failovers" | "forgetting", boolean>>;
  #hasForgotten = false;
  #count = 0;

  private constructor(fleet: FleetInProcess, seed: number) {
    this.#fleet = fleet;
    this.#chance = new Chance(seed);
    this.#rotation = new PlayRotation(fleet, this.#chance.split("rotation"));
    this.#revocations = new PlayRevocations(fleet, this.#chance.split("revocations"));
    this.#deletions = new PlayDeletions(fleet, this.#chance.split("deletions"));
    this.#has = { failovers: this.#chance.happens(0.75), forgetting: this.#chance.happens(0.35) };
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

  /** Resolves with the simulated milliseconds. */
  static async run(seed: number, regions: readonly string[]): Promise<number> {
    const fleet = await FleetInProcess.open(...regions);
    const play = new FleetPlay(fleet, seed);
    await play.#setUp();
    for (let step = 0; step < steps; step += 1) {
      await play.#step();
      play.#checkMarks();
      play.#checkContents();
      fleet.clock.advance(1 + play.#chance.below(stepMsMost));
    }
    const ending = new PlayEnding(fleet, allNames);
    await ending.reconnect();
    await ending.checkReported();
    for (const region of fleet.regions) await play.#enableKey(region);
    await ending.heal();
    await ending.checkAgreement();
    await play.#checkEnd();
    return fleet.clock.monotonicMs();
  }

  async #setUp(): Promise<void> {
    const fleet = this.#fleet;
    const faulty = fleet.network;
    fleet.network = (sent, deliver) => deliver(sent.body);
    for (const region of fleet.regions) {
      const { keyMetadata } = await region.call("CreateKey", {});
      this.#keys.set(region.name, keyMetadata?.keyId ?? "");
    }
    await this.#deletions.setUp();
    await this.#revocations.setUp(this.#origin());
    await this.#rotation.setUp(this.#origin());
    await fleet.settle();
    for (const region of fleet.regions) this.#backups.set(region.name, region.keep());
    fleet.clock.advance(1);
    fleet.network = faulty;
  }

  /** Where the users and the rotated secret were created. */
  #origin(): RegionInProcess {
    const [first] = this.#fleet.regions;
    assert.ok(first !== undefined);
    return first;
  }

  async #step(): Promise<void> {
    const region = this.#chance.pick(this.#fleet.regions);
    const other = this.#chance.pick(this.#fleet.regions.filter((each) => each !== region));
    const name = this.#chance.pick(names);
    const act = this.#chance.pick(
      this.#acts.flatMap(([weight, each]) => Array<Act>(weight).fill(each)),
    );
    await act(region, name, other);
  }

  /** What may happen, and how often. */
  readonly #acts: readonly (readonly [number, Act])[] = [
    [35, (region, name) => this.#write(region, name)],
    [40, (region, _, other) => this.#push(region, other)],
    [10, (region, name, other) => this.#replicate(region, name, other)],
    [4, (region, name) => this.#describe(region, name)],
    [3, (region, name, other) => this.#removeRegion(region, name, other)],
    [2, (region, secretId) => orRefused(region.call("StopReplicationToReplica", { secretId }))],
    [4, (region, _, { name: to }) => this.#move(() => region.call("SwitchOver", { to }))],
    [2, (region, _, other) => this.#failOver(region, other)],
    [2, (region) => this.#move(() => region.call("FailBack", {}))],
    [2, (region, _, other) => this.#drill(region, other)],
    [2, (region, name) => this.#adopt(region, name)],
    [1, (region, name) => this.#delete(region, name)],
    [2, () => this.#overhear()],
    [3, (region) => this.#switchKey(region)],
    [2, (region) => this.#backups.set(region.name, region.keep())],
    [2, (region) => this.#restore(region)],
    [1, (region) => this.#restoreBeside(region)],
    [10, (region) => this.#resume(region)],
    [1, (region, _, other) => this.#forget(region, other)],
    [1, (region) => this.#splitOrHeal(region)],
    [6, (region) => this.#rotation.rotate(region)],
    [6, (region) => this.#work(region)],
    [10, (region) => this.#revocations.change(region)],
    [2, (region) => this.#deletions.delete(region)],
    [
      2,
      (region) => {
        this.#deletions.skew(region);
      },
    ],
    [
      2,
      () => {
        this.#fleet.clock.advance(this.#chance.below(4 * dayMs));
      },
    ],
  ];

  /** The background jobs of a leader. */
  async #work(region: RegionInProcess): Promise<void> {
    await this.#rotation.work(region);
    await this.#deletions.work(region);
  }

  /** Operators repeat commands: the second moves nothing. */
  async #move(
    command: () => Promise<{ readonly secrets?: number | undefined } | undefined>,
  ): Promise<void> {
    if ((await orRefused(command())) === undefined || this.#chance.happens(0.5)) return;
    assert.equal((await orRefused(command()))?.secrets ?? 0, 0, "a repeated command moved secrets");
  }

  async #failOver(region: RegionInProcess, { name: from }: RegionInProcess): Promise<void> {
    if (!this.#has.failovers) return;
    this.#rotation.noteFailover();
    await this.#move(async () => {
      const response = await this.#fleet.failOver(region.name, { from });
      // A region that could not be asked may yet have more.
      const isWhole = response.complete && response.consulted?.every(({ problem }) => !problem);
      return isWhole ? response : undefined;
    });
  }

  /** There and back, and then the failback once more, in the wrong region. */
  async #drill(region: RegionInProcess, other: RegionInProcess): Promise<void> {
    const primaryIn = (at: RegionInProcess) =>
      allNames.filter((name) => {
        const secret = at.group.view.secret(name);
        return secret?.placement !== undefined && !isReplica(secret);
      });
    const epochOf = (name: string) => region.group.view.secret(name)?.placement?.epoch ?? 0;
    const before = new Map(primaryIn(region).map((name) => [name, epochOf(name)]));
    await orRefused(region.call("SwitchOver", { to: other.name }));
    const given = [...before.keys()].filter((name) => !primaryIn(region).includes(name));
    await this.#push(region, other);
    await this.#push(other, region);
    const taken = given.filter((name) => primaryIn(other).includes(name));
    await orRefused(other.call("FailBack", {}));
    await this.#push(other, region);
    await this.#push(region, other);
    const isBack = (name: string): boolean =>
      primaryIn(region).includes(name) && epochOf(name) === (before.get(name) ?? 0) + 2;
    for (const name of taken.filter(isBack)) {
      await orRefused(region.call("FailBack", { name }));
      assert.ok(isBack(name), `a failback in the wrong region moved ${name}`);
    }
  }

  /** Works wherever the orphan is, as long as the primary region can be reached and can write. */
  async #adopt(region: RegionInProcess, name: string): Promise<void> {
    for (const [at, written] of this.#acknowledged.entries()) {
      if (written.name !== name) continue;
      const id = await orRefused(region.orphanWith(name, written.value));
      if (id === undefined) continue;
      const { versionId } = (await orRefused(region.call("AdoptOrphan", { id }))) ?? written;
      this.#acknowledged[at] = { ...written, versionId: versionId ?? "" };
      return;
    }
  }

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
    if (deleted === undefined || secret === undefined) return;
    this.#deleted.add(arnSuffix(secret.arn));
    // A former replica that is deleted leaves its name to the secret that it came from.
    this.#marks.delete(`${region.name} ${secret.arn}`);
  }

  /** Makes replicas fail in one region alone. The plays with keys disable them for all regions. */
  async #switchKey(region: RegionInProcess): Promise<void> {
    const keyId = this.#keys.get(region.name) ?? assert.fail();
    const { keyMetadata } = await region.call("DescribeKey", { keyId });
    if (keyMetadata?.keyState !== "Enabled") await this.#enableKey(region);
    else await storeLocalState(this.#fleet, region.name, keyId, "Disabled");
  }

  /** Whoever was forgotten may be introduced again, or stay unknown until the end. */
  async #forget(region: RegionInProcess, other: RegionInProcess): Promise<void> {
    if (!this.#has.forgetting) return;
    this.#hasForgotten = true;
    this.#rotation.noteFailover();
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
    if (!this.#hasForgotten) await this.#revocations.noteLoss(region);
    const restored = await this.#fleet.restoreOnHold(region, backup);
    await this.#enableKey(restored);
    await this.#rotation.noteRestore(region);
    const kept: Acknowledged[] = [];
    for (const written of this.#acknowledged) {
      if (await this.#isKept(written)) kept.push(written);
    }
    this.#acknowledged = kept;
    // The backup may also have a replica that was removed since, and creates it again.
    const held = this.#fleet.regions.flatMap(({ name: at, group }) =>
      at === region.name ? [] : names.map((name) => `${at} ${group.view.secret(name)?.arn}`),
    );
    for (const key of this.#marks.keys()) {
      if (!held.includes(key)) this.#marks.delete(key);
    }

    if (this.#chance.happens(0.5)) await this.#resume(restored);
  }

  /** The operator lifts the hold, and links the region to those that it cannot reach yet. */
  async #resume(region: RegionInProcess): Promise<void> {
    await region.call("ResumeCluster", {});
    for (const other of this.#fleet.regions) {
      const linked = other.known(region.name)?.clusterId ?? region.service.clusterId;
      if (linked !== region.service.clusterId) await this.#introduce(other, region);
    }
  }

  /** As to get one secret out of a backup: production must not notice. */
  async #restoreBeside(region: RegionInProcess): Promise<void> {
    const backup = this.#backups.get(region.name);
    if (backup !== undefined) await this.#work(await this.#fleet.restoreBeside(region, backup));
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
    const before = JSON.stringify(documentsIn(this.#fleet.region(attempt.to), allNames));
    await assert.rejects(this.#fleet.deliver(attempt), (error) =>
      [RefusedError, MalformedBytesError, RegionUnreachable].some((kind) => error instanceof kind),
    );
    assert.equal(JSON.stringify(documentsIn(this.#fleet.region(attempt.to), allNames)), before);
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

  async #checkEnd(): Promise<void> {
    for (const written of this.#acknowledged) {
      if (this.#deleted.has(written.suffix)) continue;
      assert.ok(
        await this.#isKept(written),
        `${written.value}, version ${written.versionId} of ${written.name}, is nowhere`,
      );
    }
    // Regions that have forgotten each other share no identities, and no rotation functions.
    if (!this.#hasForgotten) {
      await this.#revocations.checkEnd();
      await this.#rotation.checkEnd(this.#origin());
    }
    await this.#deletions.checkEnd();
  }

  async #isKept(written: Acknowledged): Promise<boolean> {
    for (const region of this.#fleet.regions) {
      if (await isVersion(region, written)) return true;
      if ((await region.orphanWith(written.name, written.value)) !== undefined) return true;
    }
    return false;
  }
}

async function isVersion(region: RegionInProcess, written: Acknowledged): Promise<boolean> {
  const { name, suffix, versionId, value } = written;
  const secret = region.group.view.secret(name);
  if (secret === undefined || arnSuffix(secret.arn) !== suffix) return false;
  return secret.versions.has(versionId) && (await region.value(name, versionId)) === value;
}
