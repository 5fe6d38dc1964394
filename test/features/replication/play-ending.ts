// The end of a play: the regions are in contact again, operators repair what is reported to them,
// and then every secret has one primary region and equal replicas.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { arnSuffix } from "../../../src/base/arn.ts";
import { copyRegions, isReplica, markOf } from "../../../src/core/secrets/placement.ts";
import type { SecretRecord } from "../../../src/core/secrets/secret.ts";
import { orRefused, type FleetInProcess } from "./fleet-in-process.ts";
import { isOnHold } from "../../../src/core/storage/recovery-hold.ts";
import { RegionInProcess } from "./region-in-process.ts";

export class PlayEnding {
  readonly #fleet: FleetInProcess;
  readonly #names: readonly string[];

  constructor(fleet: FleetInProcess, names: readonly string[]) {
    this.#fleet = fleet;
    this.#names = names;
  }

  async reconnect(): Promise<void> {
    this.#fleet.network = (sent, deliver) => deliver(sent.body);
    for (const region of this.#fleet.regions) {
      if (isOnHold(region.group.view)) await region.call("ResumeCluster", {});
    }
    for (const [host, guest] of this.#pairs()) await this.#fleet.introduce(host, guest);
    // A leader compares replicas when it reaches a new cluster.
    for (const [home, { name }] of this.#pairs()) {
      await home.call("CompareRegion", { region: name });
    }
    await this.#fleet.settle();
  }

  /** Before any operator has repaired anything, every replica is equal or is reported. */
  async checkReported(): Promise<void> {
    for (const [home, other] of this.#pairs()) {
      const { regions = [] } = await home.call("ListRegions", {});
      const { failedSecrets = [] } = regions.find(({ region }) => region === other.name) ?? {};
      const differing = this.#names.filter((name) => differs(name, home, other));
      const unreported = differing.filter((name) => !failedSecrets.includes(name));
      assert.deepEqual(unreported, [], `${home.name} does not report replicas in ${other.name}`);
    }
  }

  async heal(): Promise<void> {
    let before = "";
    for (let round = 0; round < 10; round += 1) {
      await this.#fleet.settle();
      const now = JSON.stringify(
        this.#fleet.regions.map((region) => documentsIn(region, this.#names)),
      );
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
    const rivals = this.#names.filter((name) => this.#areRivals(name, home, other));
    for (const secretId of rivals) {
      const addReplicaRegions = [{ region: other.name }];
      await orRefused(home.call("ReplicateSecretToRegions", { secretId, addReplicaRegions }));
    }
    return [...(stranded ?? []), ...undecided, ...rivals].length > 0;
  }

  /** After the two had forgotten each other, each goes on with the secret. */
  #areRivals(name: string, home: RegionInProcess, other: RegionInProcess): boolean {
    const [one, two] = [home, other].map(({ group }) => group.view.secret(name));
    return one !== undefined && two !== undefined && !isReplica(two) && isHomeOf(one, two);
  }

  async checkAgreement(): Promise<void> {
    for (const name of this.#names) {
      for (const region of this.#fleet.regions) await this.#checkCopies(region, name);
      this.#checkHomes(name);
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
}

export function documentsIn(
  { group }: RegionInProcess,
  names: readonly string[],
): readonly unknown[] {
  return names.map((name) => {
    const secret = group.view.secret(name);
    return secret && shownDocument(secret);
  });
}

/** Whether `home` has a replica of the secret in `other` on record, and it is not the same. */
function differs(name: string, home: RegionInProcess, other: RegionInProcess): boolean {
  const [secret, replica] = [home, other].map(({ group }) => group.view.secret(name));
  if (secret === undefined || isReplica(secret)) return false;
  if (!copyRegions(secret).some(({ region }) => region === other.name)) return false;
  return !isDeepStrictEqual(shownDocument(secret), replica && shownDocument(replica));
}

/** A secret that has forgotten that it was ever copied is still the one that the copy is of. */
function isHomeOf(secret: SecretRecord, copy: SecretRecord): boolean {
  const { placement } = secret;
  const isSame = placement === undefined || placement.family === copy.placement?.family;
  return !isReplica(secret) && isSame && arnSuffix(secret.arn) === arnSuffix(copy.arn);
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
