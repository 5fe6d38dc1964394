// Starts or repeats a rotation for a command, unless an objection to that is a hazard.
import type { Command } from "commander";
import type { HoldfastClient, RequestTo } from "../../client/client.ts";
import type { Hazard } from "../../contract/hazards.ts";
import {
  describeUnchecked,
  findRotationHazards,
  isOvertaken,
  lacksCheck,
  type Start,
} from "../../features/rotation/shared/rotation-hazards.ts";
import { Writer } from "../changes/writer.ts";
import { isCallError, unlessDenied } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import { reply, type Output } from "../core/output.ts";

/** A rotation function's check may wait 30 seconds for a database. */
export const checkDeadline = { deadlineMs: 45_000 };

export async function rotate(
  client: HoldfastClient,
  request: RequestTo<"RotateSecret">,
  self: Command,
): Promise<Output> {
  const start = request.rotateImmediately === false ? "later" : "now";
  const hazards = await findHazards(client, request, start);
  const { force } = await passHazards(hazards, self);
  // A restored region that has not caught up is one of the objections that the caller has accepted.
  const requireRelinked = hazards.length === 0 && !force;
  const writer = new Writer(client, self);
  return reply(
    "RotateSecretResponse",
    await writer.send("rotateSecret", { ...request, requireRelinked }),
  );
}

/** Like `rotate`, for a rotation that is waiting, has failed or was cancelled. */
export async function retry(
  client: HoldfastClient,
  secretId: string,
  self: Command,
): Promise<Output> {
  const described = await unlessDenied(client.describeRotation({ secretId }));
  if (isOvertaken(described?.rotation)) return rotate(client, { secretId }, self);
  await passHazards(await findHazards(client, { secretId }, "retry"), self);
  return reply("RetryRotationResponse", await client.retryRotation({ secretId }));
}

/** The check failed with a transient error, which the command's own call will not report. */
const interruptions = [
  "overloaded",
  "timed_out",
  "outcome_unknown",
  "records_changed",
  "index_rebuilding",
];

/** Finds no hazard for an unusable secret or a denial, because the rotation call reports those. */
async function findHazards(
  client: HoldfastClient,
  { secretId, rotationLambdaArn }: RequestTo<"RotateSecret">,
  start: Start,
): Promise<readonly Hazard[]> {
  try {
    const own = start === "retry" ? "holdfast:RetryRotation" : "secretsmanager:RotateSecret";
    const checks = [own, "holdfast:CheckRotation"].map((action) => ({
      action,
      resource: secretId,
    }));
    const [mayRotate, mayCheck] = (await client.checkPermissions({ checks })).allowed;
    if (!mayCheck) return mayRotate ? describeUnchecked(secretId, lacksCheck, start) : [];
    const request = { secretId, rotationLambdaArn, objectionsOnly: true };
    return findRotationHazards(secretId, (await client.checkRotation(request)).findings, start);
  } catch (error) {
    if (!isCallError(error) || error.code === "unreachable") throw error;
    if (!interruptions.includes(error.code)) return [];
    return describeUnchecked(secretId, error.message, start);
  }
}
