// How the rotations of a region stand: what is due, what is under way, what failed and why.
import { epochMs } from "../../base/ids.ts";
import type { PastRotation } from "../../generated/record-types.ts";
import type { IndexPlace } from "../../machine/state-view.ts";
import { nextRotationDate, rotationDueAt } from "../../secrets/rotation.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import { findSecret } from "../secrets/find-secret.ts";
import { requireAllowedNow, type Handler } from "../operation-call.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { withEndByHand } from "./rotation-history.ts";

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
