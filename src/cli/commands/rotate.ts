// Starts or repeats a rotation for a command, after it has shown the objections to that.
import { Option, type Command } from "commander";
import type { HoldfastClient, RequestTo } from "../../client/client.ts";
import { concernsRetry, isOpenObjection } from "../../features/rotation/shared/objections.ts";
import type { RotationFinding } from "../../generated/public-contract.ts";
import { isCallError } from "../core/errors.ts";
import { confirm, mayPrompt, yesOption } from "../core/input.ts";
import { printWarning, reply, type Output } from "../core/output.ts";
import { Writer } from "../changes/writer.ts";

/** A rotation function's check may wait 30 seconds for a database. */
export const checkDeadline = { deadlineMs: 45_000 };

export const rotateOptions = [
  new Option("--force", "rotate in a restored region that has not caught up with the others"),
  yesOption,
];

/** A person is asked if there is an objection. A script gets a warning. */
export async function rotate(
  client: HoldfastClient,
  request: RequestTo<"RotateSecret">,
  self: Command,
): Promise<Output> {
  const { secretId, rotationLambdaArn, rotateImmediately } = request;
  const check = { secretId, rotationLambdaArn, copiesOnly: true, objectionsOnly: true };
  const hasObjection = await warnOfObjections(client, check, self);
  if (hasObjection && rotateImmediately !== false && mayPrompt(self)) await confirm({}, "yes");
  const requireRelinked = self.opts()["force"] !== true;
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
  const check = { secretId, copiesOnly: true, objectionsOnly: true };
  const hasObjection = await warnOfObjections(client, check, self, concernsRetry);
  if (hasObjection && mayPrompt(self)) await confirm({}, "yes");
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

/**
 * Prints the objections and what could not be searched, and returns whether there is an objection.
 * The command's own call reports what is wrong with the secret, or with the caller's rights.
 */
export async function warnOfObjections(
  client: HoldfastClient,
  request: RequestTo<"CheckRotation">,
  self: Command,
  isRelevant: (finding: RotationFinding) => boolean = () => true,
): Promise<boolean> {
  try {
    const checks = [{ action: "holdfast:CheckRotation", resource: request.secretId }];
    if ((await client.checkPermissions({ checks })).allowed[0] !== true) return false;
    const { findings } = await client.checkRotation(request);
    const shown = findings.filter((each) => each.verdict !== "works" && isRelevant(each));
    for (const { sentence } of shown) printWarning(String(sentence), self);
    // A copy of the previous credential can fail the check without being an objection.
    return shown.some((each) => isOpenObjection(each) || each.verdict === "fails");
  } catch (error) {
    if (!isCallError(error) || error.code === "unreachable") throw error;
    if (interruptions.includes(error.code)) {
      printWarning(`The objections to this rotation were not checked. ${error.message}`, self);
    }
    return false;
  }
}
