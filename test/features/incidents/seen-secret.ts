// One secret in a region in process, of which a leaver or a thief has seen a version.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { inFourSteps } from "../../../src/features/rotation/functions/four-steps.ts";
import { RotationScheduler } from "../../../src/features/rotation/rotation-scheduler.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { FleetInProcess } from "../replication/fleet-in-process.ts";
import { clientOf } from "../replication/oracle/clients.ts";
import { allow, deny, from } from "../replication/protected-fleet.ts";

export const secretId = "app/LOGIN";
export const seenKey = "k3Jq9ZpL0vXw72Hd";
export const otherKey = "Ub58mRt1YcNe46Gs";

export function login(password: string, fields: object = {}): string {
  const account = { engine: "postgres", host: "127.0.0.1", port: 5433, username: "app" };
  return JSON.stringify({ ...account, password, ...fields });
}

export class SeenSecret {
  readonly fleet: FleetInProcess;

  constructor(fleet: FleetInProcess) {
    this.fleet = fleet;
  }

  static async open(): Promise<SeenSecret> {
    return new SeenSecret(await FleetInProcess.open(from));
  }

  get region() {
    return this.fleet.region(from);
  }

  get client() {
    return clientOf(this.region);
  }

  /** Returns the version's ID, as `put` does. */
  async create(secretString: string, more: DraftOf<"CreateSecret"> = {}): Promise<string> {
    const clientRequestToken = this.region.parts.entropy.uuid();
    const request = { name: secretId, secretString, clientRequestToken, ...more };
    return (await this.region.call("CreateSecret", request)).versionId ?? assert.fail();
  }

  async put(secretString: string, label = "AWSCURRENT"): Promise<string> {
    const request = { secretId, secretString, versionStages: [label] };
    return (await this.client.putSecretValue(request)).versionId ?? assert.fail();
  }

  /** Runs a rotation to `value` under the name of a built-in function, without any database. */
  async rotate(value: string, builtIn = "postgres-single-user", warning?: string): Promise<void> {
    const steps = inFourSteps(builtIn, {
      next: async () => value,
      set: async (call) => (warning === undefined ? undefined : call.warn?.(warning)),
      test: async () => undefined,
    });
    // The history tells runs apart by their start time.
    this.fleet.clock.advance(1_000);
    await this.client.rotateSecret({ secretId, rotationLambdaArn: builtIn });
    const due = new Set<() => void>();
    const scheduler = new RotationScheduler({
      services: this.region.parts,
      caller: this.region.service.caller,
      functionAt: () => steps,
      later: (ms, callback) => {
        if (ms <= 100) due.add(callback);
        return () => due.delete(callback);
      },
      onEvent: () => undefined,
      onInternalError: assert.ifError,
      onJobError: assert.ifError,
    });
    scheduler.poll();
    for (const callback of due) {
      due.delete(callback);
      callback();
      await nextTurn();
    }
    await scheduler.close();
    assert.equal(await this.region.value(secretId), value);
  }

  /** A user who may do everything but this action of Secrets Manager. */
  async userWithout(action: string, resource = "*"): Promise<Principal> {
    const node = { parts: this.region.parts, clock: this.fleet.clock };
    const statements = [allow("*"), deny(`secretsmanager:${action}`, resource)];
    return (await addUser(node, "auditor", { statements })).principal;
  }

  async propose(
    name: string,
    secretString: string,
    more: Pick<SecretChange, "tags" | "kmsKeyId"> = {},
  ) {
    const changes = [{ name, action: "create", versions: [{ secretString }], ...more }];
    const { proposal } = await this.client.createProposal({
      folder: "app/",
      reason: "New",
      changes,
    });
    const { proposalId, versionId } = proposal ?? {};
    assert.ok(proposalId && versionId);
    return { proposalId, versionId };
  }

  async issueToken(lifetimeSeconds?: number) {
    const principal = "user/ci";
    await this.client.createPrincipal({ principal });
    const { token, tokenId } = await this.client.createToken({ principal, lifetimeSeconds });
    assert.ok(token && tokenId);
    return { principal, token, tokenId };
  }

  async compare(versionId: string, caller?: Principal, name = secretId) {
    const { versions } = await clientOf(this.region, caller).compareVersions({
      versions: [{ name, versionId, seenDate: this.fleet.clock.now() }],
      withEvidence: true,
    });
    return versions[0] ?? assert.fail("no result");
  }

  async evidence(versionId: string, caller?: Principal, name = secretId) {
    return (await this.compare(versionId, caller, name)).evidence ?? assert.fail("no evidence");
  }
}
