// Lists, describes, retries and abandons rotations. CheckRotation is in rotation/, with the
// functions.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { PastRotation } from "../../generated/record-types.ts";
import type { IndexPlace } from "../../machine/state-view.ts";
import { failed, isOpen } from "../../secrets/rotation-progress.ts";
import { nextRotationDate, rotationDueAt, unfinishedVersion } from "../../secrets/rotation.ts";
import { pendingLabel, type SecretRecord, type VersionId } from "../../secrets/secret.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import { requireAllowedNow, type Handler } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { requireNotOnHold } from "../recovery-hold.ts";
import { findOwnSecret, findSecret } from "../secrets/find-secret.ts";
import { changeRotation } from "./change-rotation.ts";
import { withEndByHand } from "./rotation-history.ts";
import { tryAgain } from "./rotation.ts";

const standardPageSize = 100;

/** What is due next comes first; of those that failed, what failed first. */
export const listRotations: Handler<"ListRotations"> = async (call, request) => {
  const { view } = call.parts.group;
  await requireAllowedNow(call, "ListRotations", undefined);
  const index = request.failed === true ? "rotation-failed" : "rotation";
  const listing = { operation: "ListRotations", query: index } as const;
  // Sealed by this very function, for this very index.
  const after = openPosition(call, listing, request.nextToken) as IndexPlace | undefined;
  const limit = request.maxResults ?? standardPageSize;
  const places = await view.indexed({ index, prefix: "", direction: "ascending", after, limit });
  const rotations = places.flatMap(({ name }) => {
    const secret = view.secret(name);
    return secret?.rotation === undefined ? [] : [summaryOf(secret)];
  });
  const last = places.length < limit ? undefined : places.at(-1);
  const goesOnAt = last && { term: last.term, order: last.order };
  return { rotations, nextToken: goesOnAt && sealPosition(call, listing, goesOnAt) };
};

/** Of a secret that was never rotated there is nothing to tell but its name. */
export const describeRotation: Handler<"DescribeRotation"> = async (call, { secretId }) => {
  const secret = await findSecret(call, "DescribeRotation", secretId);
  const { rotation } = secret;
  const history = readRecord(call.parts.group.view, recordTables.rotationHistory, secret.arn);
  return {
    rotation: summaryOf(secret),
    rotationLambdaArn: rotation?.functionArn,
    rotationRules: rotation?.rules,
    timelines: history && withEndByHand(history, rotation?.run).rotations.map(timelineOf),
  };
};

type Summary = NonNullable<ResponseOf<"DescribeRotation">["rotation"]>;

function summaryOf(secret: SecretRecord): Summary {
  const { name, arn, rotation } = secret;
  const run = rotation?.run;
  return {
    name,
    arn,
    enabled: rotation?.isEnabled ?? false,
    state: run?.state,
    step: run?.step,
    attempts: run?.attempt,
    problem: run?.problem,
    dueDate: rotationDueAt(secret),
    nextRotationDate: rotation && nextRotationDate(rotation),
    lastRotatedDate: rotation?.rotatedAt,
  };
}

type Timeline = NonNullable<ResponseOf<"DescribeRotation">["timelines"]>[number];

function timelineOf({ versionId, purpose, startedAt, notes }: PastRotation): Timeline {
  const moments = notes.map(({ at, attempt, step, outcome, reason }) => {
    return { date: epochMs(at), attempt, step, outcome, reason };
  });
  return { versionId, purpose, startedDate: epochMs(startedAt), moments };
}

/**
 * One that is at it this very moment goes on as it is; one that was cancelled is turned on again.
 * Throws `rotation_idle`.
 */
export const retryRotation: Handler<"RetryRotation"> = async (call, { secretId }) => {
  const { name, arn } = await findOwnSecret(call, "RetryRotation", secretId);
  requireNotOnHold(call.parts.group.view);
  let versionId: VersionId | undefined;
  await changeRotation(call, { name, arn }, (secret, now) => {
    versionId = unfinishedVersion(secret);
    if (secret.rotation === undefined || versionId === undefined) {
      throw refuseCall("rotation_idle", {});
    }
    return tryAgain(call, secret, { versionId, now });
  });
  return { versionId };
};

/** Nothing else changes but that AWSPENDING comes off its version. Throws `rotation_idle`. */
export const abandonRotation: Handler<"AbandonRotation"> = async (call, { secretId }) => {
  const { name, arn } = await findOwnSecret(call, "AbandonRotation", secretId);
  const { rotation: after } = await changeRotation(call, { name, arn }, (secret, now) => {
    const { rotation } = secret;
    const run = rotation?.run;
    const isThere = isOpen(run) || hasLeftPending(secret);
    if (rotation === undefined || run === undefined || !isThere) {
      throw refuseCall("rotation_idle", {});
    }
    // A window that is open would begin the next at once.
    const isOpenNow = rotation.window !== undefined && rotation.window.opensAt <= now;
    const { window } = isOpenNow ? failed(rotation, run, { problem: "", now }) : rotation;
    const ended = { ...run, state: "abandoned", at: now } as const;
    return { rotation: { ...rotation, window, run: ended }, note: { outcome: "abandoned", run } };
  });
  return { versionId: after?.run?.versionId };
};

/** One that was cancelled leaves AWSPENDING where it is, and so stands in the way of the next. */
function hasLeftPending({ labels, rotation }: SecretRecord): boolean {
  const run = rotation?.run;
  return run?.state === "cancelled" && labels.get(pendingLabel) === run.versionId;
}
