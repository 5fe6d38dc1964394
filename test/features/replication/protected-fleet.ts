// Two regions in process that share identities, and what the tests of rules and stand-ins do in
// them.
import { randomUUID } from "node:crypto";
import type { Principal } from "../../../src/core/access/principal.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import type { DraftOf, ResponseOf } from "../../../src/contract/operations.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

export const [from, to] = ["us-east-1", "eu-west-1"] as const;

export class ProtectedFleet {
  readonly fleet: FleetInProcess;

  private constructor(fleet: FleetInProcess) {
    this.fleet = fleet;
  }

  /** The region's current cluster, also after a restore or a rebuild. */
  get america(): RegionInProcess {
    return this.fleet.region(from);
  }

  get europe(): RegionInProcess {
    return this.fleet.region(to);
  }

  static async open(identities: "shared" | "separate" = "shared"): Promise<ProtectedFleet> {
    const opened = new ProtectedFleet(await FleetInProcess.open(from, to));
    if (identities === "separate") return opened;
    await opened.america.call("ShareIdentities", { region: to });
    await opened.europe.call("FollowIdentities", { region: from });
    await opened.settle();
    return opened;
  }

  settle(): Promise<void> {
    return this.fleet.settle();
  }

  /** Links the regions again, after one has become a new cluster. */
  async relink(): Promise<void> {
    await this.fleet.introduce(this.america, this.europe);
    await this.settle();
  }

  /** What each leader does when it first reaches a new cluster. */
  async compare(): Promise<void> {
    for (const [region, other] of [
      [this.america, to],
      [this.europe, from],
      [this.america, to],
    ] as const) {
      await region.call("CompareRegion", { region: other });
      await this.settle();
    }
  }

  /** Repeats the call as the command line does, and returns the last response. */
  async failBack(request: DraftOf<"FailBack"> = {}): Promise<ResponseOf<"FailBack">> {
    for (let calls = 1; ; calls += 1) {
      const response = await this.europe.call("FailBack", request);
      if (response.complete === true || calls === 10) return response;
      await this.settle();
    }
  }

  async protect(filter: Omit<DraftOf<"ProtectRegion">, "to"> = {}): Promise<void> {
    await this.america.call("ProtectRegion", { to, ...filter });
    await this.settle();
  }

  /** In the primary region, with its name for a value. Returns the ARN. */
  async create(name: string, more: DraftOf<"CreateSecret"> = {}): Promise<string> {
    const request = { name, secretString: name, clientRequestToken: randomUUID(), ...more };
    return (await this.america.call("CreateSecret", request)).arn ?? "";
  }

  async createKey(): Promise<string> {
    return (await this.america.call("CreateKey", {})).keyMetadata?.keyId ?? "";
  }

  async user(name: string, ...statements: readonly object[]): Promise<Principal> {
    const node = { parts: this.america.parts, clock: this.fleet.clock };
    return (await addUser(node, name, { statements })).principal;
  }

  /** Configures a rotation, as `principal` or the administrator, without running it. */
  async rotate(secretId: string, name: string, principal?: Principal): Promise<void> {
    const request = {
      secretId,
      clientRequestToken: randomUUID(),
      rotationLambdaArn: `arn:aws:lambda:${from}:000000000000:function:${name}`,
      rotationRules: { automaticallyAfterDays: 30 },
      rotateImmediately: false,
    };
    await this.america.call("RotateSecret", request, principal);
  }

  async replicas(): Promise<readonly string[]> {
    const { secretList = [] } = await this.europe.call("ListSecrets", { sortBy: "name" });
    return secretList.map(({ name = "" }) => name);
  }
}

export function allow(Action: string, Resource = "*", Condition?: object): object {
  return { Effect: "Allow", Action, Resource, Condition };
}

export function deny(Action: string, Resource = "*", Condition?: object): object {
  return { Effect: "Deny", Action, Resource, Condition };
}

/** "ok", or the code of the error. */
export async function outcomeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "ok";
  } catch (error) {
    if (error instanceof RefusedError) return error.refusal.code;
    throw error;
  }
}

/** Policies whose decisions depend on the region, and one of each outcome that do not. */
export function regionalStatements(keyId: string): Readonly<Record<string, readonly object[]>> {
  const everything = allow("*");
  const inRegion = (region: string) => ({ StringEquals: { "aws:RequestedRegion": region } });
  const via = { StringEquals: { "kms:ViaService": `secretsmanager.${from}.amazonaws.com` } };
  return {
    everything: [everything],
    nothing: [allow("secretsmanager:GetRandomPassword")],
    onlyHere: [allow("*", `arn:aws:*:${from}:*`)],
    onlyThere: [allow("*", `arn:aws:*:${to}:*`)],
    requestedHere: [allow("*", "*", inRegion(from))],
    requestedThere: [allow("*", "*", inRegion(to))],
    deniedHere: [everything, deny("*", `arn:aws:secretsmanager:${from}:*`)],
    deniedKey: [everything, deny("kms:*", `arn:aws:kms:${from}:*:key/${keyId}`)],
    deniedKeyUse: [everything, deny("kms:*", "*", via)],
    onlyReplicated: [allow("*", "*", { Null: { "secretsmanager:SecretPrimaryRegion": "false" } })],
  };
}
