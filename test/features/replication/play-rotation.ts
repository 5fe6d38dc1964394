// The rotated secret of a play: a registered function changes a database's password as the
// superuser of a second secret. In the end the current value logs in, and rotation still works.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Principal } from "../../../src/core/access/principal.ts";
import { inFourSteps } from "../../../src/features/rotation/functions/four-steps.ts";
import { RotationError } from "../../../src/features/rotation/functions/rotation-function.ts";
import { RotationScheduler } from "../../../src/features/rotation/rotation-scheduler.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { isReplica } from "../../../src/core/secrets/placement.ts";
import { policyText } from "../../core/access/example-policy.ts";
import type { Chance } from "../../simulation/chance.ts";
import { orRefused, versionToken, type FleetInProcess } from "./fleet-in-process.ts";
import { isOnHold } from "../../../src/core/storage/recovery-hold.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [secretId, superuser] = ["rotated/user", "rotated/superuser"];
export const rotatedNames: readonly string[] = [secretId, superuser];
/** The longest wait that passes while a rotation runs: between two checks of the replicas. */
const shortWaitMs = 100;

export class PlayRotation {
  readonly #fleet: FleetInProcess;
  readonly #chance: Chance;
  /** The administrator's rotation reads the superuser secret only in its own region. */
  readonly #setUpBy: "administrator" | "user";
  #password = "password-0";
  #count = 0;
  #interrupts = 0.2;
  /** Whether two histories may have existed, so that the one that lost can have the password. */
  #mayHaveForked = false;
  /** Whether a restore has destroyed the only region that had it. */
  #isLost = false;
  /** The region that set the password, until a restore destroys it. */
  #setIn: RegionInProcess | "destroyed" | undefined;

  constructor(fleet: FleetInProcess, chance: Chance) {
    this.#fleet = fleet;
    this.#chance = chance;
    this.#setUpBy = chance.happens(0.5) ? "administrator" : "user";
  }

  async setUp(origin: RegionInProcess): Promise<void> {
    const others = this.#fleet.regions.filter((region) => region !== origin);
    const addReplicaRegions = others.map(({ name }) => ({ region: name }));
    for (const name of rotatedNames) {
      const first = { clientRequestToken: versionToken(0), secretString: this.#password };
      await origin.call("CreateSecret", { name, addReplicaRegions, ...first });
    }
    const registered = { name: "database", builtin: "random-value" };
    const { arn: rotationLambdaArn } = await origin.call("RegisterRotationFunction", registered);
    const rotationRules = { automaticallyAfterDays: 1 };
    const request = { ...this.#request(), rotationLambdaArn, rotationRules };
    const caller = this.#setUpBy === "user" ? await operatorIn(origin) : undefined;
    await origin.call("RotateSecret", request, caller);
    await this.work(origin);
  }

  async rotate(region: RegionInProcess): Promise<void> {
    const begun = await orRefused(region.call("RotateSecret", this.#request()));
    // Unlike a scheduled rotation, a request does not ask whether the secret has moved.
    if (begun !== undefined && this.#isReplaced(region)) this.#mayHaveForked = true;
    await this.work(region);
  }

  /** The region's leader does what is due, and replicates while a rotation waits for that. */
  async work(region: RegionInProcess): Promise<void> {
    const [before, wasOnHold] = [this.#password, isOnHold(region.group.view)];
    const due = new Map<() => void, number>();
    const errors: unknown[] = [];
    const upkeep = new RotationScheduler({
      services: region.parts,
      caller: region.service.caller,
      functionAt: () => this.#functionIn(region),
      later: (ms, callback) => {
        if (ms <= shortWaitMs) due.set(callback, ms);
        return () => due.delete(callback);
      },
      onEvent: () => undefined,
      onInternalError: (error) => errors.push(error),
      onJobError: (error) => errors.push(error),
    });
    upkeep.poll();
    for (let waits = 0; due.size > 0; waits += 1) {
      assert.ok(waits < 1_000, "the rotation never rests");
      if (waits < 4 && [...due.values()].includes(shortWaitMs)) await this.#replicate(region);
      const callbacks = [...due.keys()];
      due.clear();
      for (const callback of callbacks) callback();
      await nextTurn();
    }
    await upkeep.close();
    assert.deepEqual(errors, []);
    assert.ok(!wasOnHold || this.#password === before, "a cluster on hold changed the password");
  }

  noteFailover(): void {
    this.#mayHaveForked = true;
  }

  async noteRestore(destroyed: RegionInProcess): Promise<void> {
    if (this.#setIn === destroyed) this.#setIn = "destroyed";
    this.#isLost = !(await this.#isAnywhere());
  }

  /** Everybody is in contact again, and the replicas are repaired. */
  async checkEnd(origin: RegionInProcess): Promise<void> {
    this.#interrupts = 0;
    await this.#finish();
    if (!this.#isLost && (await this.#primary().value(secretId)) !== this.#password) {
      assert.ok(this.#mayHaveForked, "the current value does not log in, without any conflict");
      await this.#adopt();
    }
    for (const region of this.#isLost ? [] : this.#fleet.regions) {
      assert.equal(await region.value(secretId), this.#password, "the current value logs in");
    }
    const elsewhere = this.#fleet.regions.filter((region) => region !== origin);
    for (const region of [...(this.#setUpBy === "user" ? elsewhere : []), origin]) {
      await this.#checkRotationIn(region);
    }
  }

  async #checkRotationIn(region: RegionInProcess): Promise<void> {
    const primary = this.#primary();
    // As its problem advises: this rotation cannot go on here, and would hold back the switchover.
    const stuck = primary.group.view.secret(secretId)?.rotation?.run;
    if (stuck?.state === "running" && stuck.problem?.includes("no principal of this region")) {
      await primary.call("AbandonRotation", { secretId });
    }
    // A switchover waits until the leader has tried the login, which it does after a due rotation.
    await this.work(primary);
    await this.work(primary);
    await this.#fleet.settle();
    const before = this.#password;
    if (primary !== region) await primary.call("SwitchOver", { to: region.name, name: secretId });
    await this.#fleet.settle();
    await orRefused(region.call("AbandonRotation", { secretId }));
    await region.call("RotateSecret", this.#request());
    await this.work(region);
    await this.#fleet.settle();
    const { problem } = region.group.view.secret(secretId)?.rotation?.run ?? {};
    assert.notEqual(this.#password, before, `it does not rotate in ${region.name}: ${problem}`);
    assert.equal(await region.value(secretId), this.#password);
  }

  /** An interrupted rotation goes on, and so does a failed one whose retry a restore has lost. */
  async #finish(): Promise<void> {
    const primary = this.#primary();
    const { state, versionId } = primary.group.view.secret(secretId)?.rotation?.run ?? {};
    const isRetryLost =
      state === "failed" &&
      this.#setIn === "destroyed" &&
      (await versionWith(primary, this.#password)) === versionId;
    if (state !== "running" && !isRetryLost) return;
    this.#fleet.clock.advance(isRetryLost ? 2 * dayMs : 3_600_000);
    // After a restore, the scheduler waits for the leader's pass over the rotated logins.
    if (isRetryLost) await this.work(primary);
    await this.work(primary);
    await this.#fleet.settle();
  }

  /** As the runbook says: the value that logs in is an orphan, or an earlier version. */
  async #adopt(): Promise<void> {
    const primary = this.#primary();
    const versionId = await versionWith(primary, this.#password);
    if (versionId !== undefined) {
      const removeFromVersionId = primary.group.view.secret(secretId)?.labels.get("AWSCURRENT");
      const move = { versionStage: "AWSCURRENT", moveToVersionId: versionId, removeFromVersionId };
      await primary.call("UpdateSecretVersionStage", { secretId, ...move });
    }
    for (const region of versionId === undefined ? this.#fleet.regions : []) {
      const id = await region.orphanWith(secretId, this.#password);
      if (id !== undefined) await region.call("AdoptOrphan", { id });
    }
    await this.#fleet.settle();
  }

  async #isAnywhere(): Promise<boolean> {
    for (const region of this.#fleet.regions) {
      if ((await versionWith(region, this.#password)) !== undefined) return true;
      if ((await region.orphanWith(secretId, this.#password)) !== undefined) return true;
    }
    return false;
  }

  #functionIn(region: RegionInProcess) {
    return inFourSteps("database", {
      next: async () => {
        if (this.#isBehind(region)) this.#mayHaveForked = true;
        return `password-${(this.#count += 1)}`;
      },
      set: async (call, pending) => {
        if (this.#password === pending) return call.confirm?.("again");
        await call.secrets.getSecretValue(superuser);
        await call.confirm?.();
        if (this.#isBehind(region)) this.#mayHaveForked = true;
        [this.#password, this.#isLost, this.#setIn] = [pending, false, region];
        if (!this.#chance.happens(this.#interrupts)) return undefined;
        throw new RotationError("transport", "The response of the database was lost.");
      },
      test: async (_call, pending) => {
        if (this.#password !== pending) throw new RotationError("transport", "It does not log in.");
      },
    });
  }

  /** Whether another region has a labelled version that this one lacks. */
  #isBehind({ group }: RegionInProcess): boolean {
    const own = group.view.secret(secretId)?.versions;
    return this.#fleet.regions
      .flatMap((other) => [...(other.group.view.secret(secretId)?.labels.values() ?? [])])
      .some((versionId) => own?.has(versionId) !== true);
  }

  /** Whether the secret has a later primary, which a restore has made this region forget. */
  #isReplaced(region: RegionInProcess): boolean {
    const epochIn = ({ group }: RegionInProcess) =>
      group.view.secret(secretId)?.placement?.epoch ?? 0;
    return this.#fleet.regions.some((other) => epochIn(other) > epochIn(region));
  }

  async #replicate(region: RegionInProcess): Promise<void> {
    // A scratch cluster has the name of a region, and is known to none.
    if (!this.#fleet.regions.includes(region)) return;
    for (const { name } of this.#fleet.regions) {
      if (region.known(name) !== undefined) await orRefused(region.push(name));
    }
  }

  #primary(): RegionInProcess {
    const primary = this.#fleet.regions.find(({ group }) => {
      const secret = group.view.secret(secretId);
      return secret !== undefined && !isReplica(secret);
    });
    assert.ok(primary !== undefined, "the rotated secret has a primary region");
    return primary;
  }

  #request() {
    return { secretId, clientRequestToken: versionToken((this.#count += 1)) };
  }
}

async function versionWith(region: RegionInProcess, value: string): Promise<string | undefined> {
  const versions = region.group.view.secret(secretId)?.versions.keys() ?? [];
  for (const versionId of [...versions].reverse()) {
    if ((await region.value(secretId, versionId)) === value) return versionId;
  }
  return undefined;
}

async function operatorIn(region: RegionInProcess): Promise<Principal> {
  const holder = "user/operator";
  const { principal } = await region.call("CreatePrincipal", { principal: holder });
  const policyDocument = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
  await region.call("PutPolicy", { policyName: "operates", policyDocument });
  await region.call("AttachPolicy", { holder, policyName: "operates" });
  const { account } = region.parts.identity;
  return { kind: "user", arn: principal?.arn ?? "", userId: principal?.uniqueId, account };
}
