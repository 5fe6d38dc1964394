import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, describe, it } from "mocha";
import { expectedRead } from "../../../src/core/services/secrets/expected-read.ts";
import { recordedCalls, RecordedTrail } from "../../node/audit/recorded-trail.ts";
import { addUser } from "../services/access/known-user.ts";
import {
  callerOf,
  refusalOf,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../services/service-node.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";

let node: ServiceNode;
let trail: RecordedTrail;
let read: (draft?: object) => Promise<{ readonly secretString?: string | undefined }>;

/** Each record's version or error, and the position of the record that it supersedes. */
const records = () =>
  trail.events.map(({ errorCode, additionalEventData: details }) => [
    errorCode ?? details?.["versionId"],
    trail.events.findIndex(({ eventID }) => eventID === details?.["supersedes"]),
  ]);
const tag = (value: string) =>
  node.call("TagResource", { secretId: "db", tags: [{ key: "for", value }] });
const duringRound = (change: () => Promise<unknown>) => {
  node.group.atNextBarrier(async () => {
    await change();
  });
};

describe("a read that is recorded during its quorum round", () => {
  beforeEach(async () => {
    node = await serviceNode();
    trail = new RecordedTrail();
    await withSecret(node);
    await tag("one");
    const statements = ["one", "two"].map((value) => ({
      Effect: "Allow",
      Action: "secretsmanager:GetSecretValue",
      Resource: "*",
      Condition: { StringEquals: { "aws:ResourceTag/for": value } },
    }));
    const { principal } = await addUser(node, "app", { statements });
    const call = pipelineCalls({
      audit: recordedCalls(trail, node.clock),
      call: node.dispatcher.call.bind(node.dispatcher),
      expectedRead: (caller, draft) => expectedRead(node.parts, caller, draft),
    });
    read = (draft) =>
      call("GetSecretValue", { ...callerOf(node.clock), principal }, { secretId: "db", ...draft });
  });

  it("has one record, which is durable by the end of a slow round, however often it reads", async () => {
    for (let count = 1; count <= 10; count += 1) {
      duringRound(async () => {
        await nextTurn();
        assert.equal(trail.synced, count);
      });
      assert.equal((await read()).secretString, "hunter2");
    }
    assert.equal(trail.events.length, 10);
  });

  it("waits for the disk after a fast round, and returns no value if the disk fails", async () => {
    await read();
    assert.equal(trail.synced, 1);

    trail.isBreaking = true;
    duringRound(nextTurn);
    await assert.rejects(read(), refusalOf("audit_unavailable"));
  });

  it("has the same record as a read that is recorded afterwards", async () => {
    await Promise.all(Array.from({ length: 10 }, () => read()));

    const texts = trail.events.map((event) =>
      JSON.stringify({ ...event, eventID: "", requestID: "" }),
    );
    assert.deepEqual([texts.length, new Set(texts).size], [10, 1]);
  });

  it("is recorded afterwards from a burst of reads until the load is light again", async () => {
    await Promise.all(Array.from({ length: 5 }, () => read()));

    const early: boolean[] = [];
    for (let before = 5; before < 38; before += 1) {
      duringRound(async () => early.push(trail.events.length > before));
      await read();
    }
    assert.equal(early.indexOf(true), 32);
  });

  it("returns a version that the round reveals, after a record that supersedes the first", async () => {
    duringRound(() =>
      node.call("PutSecretValue", {
        secretId: "db",
        clientRequestToken: token(2),
        secretString: "new",
      }),
    );

    assert.equal((await read()).secretString, "new");
    assert.deepEqual(records(), [
      [token(1), -1],
      [token(2), 0],
    ]);
    assert.equal(trail.synced, 2);
  });

  it("is denied if the round reveals a revocation", async () => {
    duringRound(() => tag("none"));

    await assert.rejects(read(), refusalOf("access_denied"));
    assert.deepEqual(records(), [
      [token(1), -1],
      ["AccessDeniedException", 0],
    ]);
  });

  it("names the statement that allowed it in the end", async () => {
    duringRound(() => tag("two"));

    await read();
    assert.deepEqual(records(), [
      [token(1), -1],
      [token(1), 0],
    ]);
    assert.match(String(trail.events[1]?.additionalEventData?.["allowedBy"]), / 2$/);
  });

  it("supersedes its record if the round fails", async () => {
    node.group.follow();

    await assert.rejects(read(), refusalOf("no_leader"));
    const [early, final] = trail.events;
    assert.ok(early && final?.errorCode);
    assert.equal(final.additionalEventData?.["supersedes"], early.eventID);
    assert.deepEqual(final.resources, early.resources);
  });

  it("records no success for a read that is going to fail", async () => {
    await assert.rejects(read({ versionStage: "other" }));
    await assert.rejects(read({ secretId: undefined }));
    await tag("none");
    await assert.rejects(read());

    assert.deepEqual(
      trail.events.map(({ errorCode }) => errorCode !== undefined),
      [true, true, true],
    );
  });
});
