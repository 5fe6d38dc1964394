// Secrets of a real region that let the users of a real database in, and how their rotations end.
import assert from "node:assert/strict";
import { HoldfastClient } from "../../src/client/client.ts";
import type { Credential, RotatedDatabase } from "./rotated-database.ts";
import { regionName, type TestRegion } from "./test-region.ts";
import { hangMs, until } from "../support/waiting.ts";

export const strategies = ["single-user", "alternating-users"] as const;
export type Strategy = (typeof strategies)[number];

/** A secret keeps 100 versions, and none younger than a day is pruned, as with AWS. */
export const maxRotations = 90;

export interface RotatedSecret {
  readonly client: HoldfastClient;
  readonly arn: string;
}

export function clientOf(region: TestRegion): HoldfastClient {
  return new HoldfastClient({
    endpoints: region.nodes().map(({ grpc }) => grpc),
    token: region.environment["HOLDFAST_TOKEN"] ?? "",
    ca: region.ca,
    deadlineMs: hangMs,
  });
}

export function builtInArn(database: RotatedDatabase, strategy: Strategy): string {
  const name = `${database.functions}-${strategy}`;
  return `arn:aws:lambda:${regionName}:000000000000:function:${name}`;
}

export interface NewUser {
  /** Whom nobody else has. */
  readonly user: string;
  readonly rotationLambdaArn: string;
  /** What the secrets say of the database, in place of what they usually do. */
  readonly place?: Readonly<Record<string, unknown>>;
}

/** A user, its secret, and that of the superuser who makes the second user; rotated once. */
export async function rotatedSecret(
  client: HoldfastClient,
  database: RotatedDatabase,
  { user, rotationLambdaArn, place = {} }: NewUser,
): Promise<RotatedSecret> {
  const first = { username: user, password: "first" };
  await database.addUser(first);
  const textOf = (more: object): string => JSON.stringify({ ...database.place, ...place, ...more });
  const superuser = await client.createSecret({
    name: `${database.title}/superuser-of-${user}`,
    secretString: textOf(database.superuser),
  });
  const { arn = "" } = await client.createSecret({
    name: `${database.title}/${user}`,
    secretString: textOf({ ...first, masterarn: superuser.arn }),
  });
  const rotationRules = { scheduleExpression: "rate(4 hours)" };
  const secret = { client, arn };
  const { versionId } = await client.rotateSecret({
    secretId: arn,
    rotationLambdaArn,
    rotationRules,
  });
  await untilRotated(secret, versionId);
  return secret;
}

/** Waits until the newest rotation is the one that is meant, and has succeeded. */
export async function untilRotated(
  { client, arn }: RotatedSecret,
  versionId: string | undefined,
): Promise<void> {
  const isRotated = async (): Promise<boolean> => {
    const { rotation, timelines } = await client.describeRotation({ secretId: arn });
    assert.notEqual(rotation?.state, "failed", rotation?.problem);
    return timelines[0]?.versionId === versionId && rotation?.state === "succeeded";
  };
  await until("the rotation succeeds", isRotated);
}

export async function currentOf({ client, arn }: RotatedSecret): Promise<Credential> {
  const { secretString = "" } = await client.getSecretValue({ secretId: arn });
  return JSON.parse(secretString) as Credential;
}

export async function killLeader(region: TestRegion): Promise<void> {
  const { id } = await region.fleet.waitLeader(regionName);
  const { pid } = region.node(id);
  if (pid !== null) process.kill(pid, "SIGKILL");
}
