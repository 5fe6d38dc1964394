import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../../src/contract/operations.ts";
import { addUser } from "../../../core/services/access/known-user.ts";
import {
  assertRefused,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../../../core/services/service-node.ts";

const randomValue = "arn:aws:lambda:us-east-1:000000000000:function:random-value";
const secretId = "db";

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
});

function rotate(more: Partial<DraftOf<"RotateSecret">> = {}) {
  const request = { secretId, clientRequestToken: token(7), rotationLambdaArn: randomValue };
  return node.call("RotateSecret", { ...request, ...more });
}

describe("the rotations of a region", () => {
  it("are listed with what is due next first, a page at a time", async () => {
    for (const [name, days] of [
      ["late", 30],
      ["soon", 2],
      ["never", undefined],
    ] as const) {
      const clientRequestToken = token(20 + (days ?? 0));
      await node.call("CreateSecret", { name, clientRequestToken, secretString: "x" });
      const rotationRules = days === undefined ? undefined : { automaticallyAfterDays: days };
      const rotationToken = token(60 + (days ?? 0));
      const request = { secretId: name, clientRequestToken: rotationToken, rotationRules };
      await rotate({ ...request, rotateImmediately: false });
      await node.call("AbandonRotation", { secretId: name });
    }
    const first = await node.call("ListRotations", { maxResults: 2 });
    const second = await node.call("ListRotations", { maxResults: 2, nextToken: first.nextToken });

    const names = [first, second].map(({ rotations }) => rotations?.map(({ name }) => name));
    assert.deepEqual(names, [["soon", "late"], ["never"]]);
    assert.equal(second.nextToken, undefined);
    assert.deepEqual((await node.call("ListRotations", { failed: true })).rotations, []);
  });

  it("are listed as overdue once their window has closed, the longest overdue first", async () => {
    for (const [name, days] of [
      ["a", 3],
      ["b", 2],
      ["c", 2],
      ["d", 30],
    ] as const) {
      await node.call("CreateSecret", { name, clientRequestToken: token(20), secretString: "x" });
      await rotate({ secretId: name, rotationRules: { automaticallyAfterDays: days } });
      await node.call("AbandonRotation", { secretId: name });
    }
    assert.deepEqual((await node.call("ListRotations", { overdue: true })).rotations, []);
    node.clock.advance(5 * 86_400_000);

    const first = await node.call("ListRotations", { overdue: true, maxResults: 2 });
    const second = await node.call("ListRotations", { overdue: true, nextToken: first.nextToken });

    const names = [first, second].map(({ rotations }) => rotations?.map(({ name }) => name));
    assert.deepEqual([names, second.nextToken], [[["b", "c"], ["a"]], undefined]);
    const { rotations = [] } = await node.call("ListRotations", {});
    assert.deepEqual(
      rotations.map(({ overdue }) => overdue),
      [true, true, true, undefined],
    );
    assert.deepEqual(
      (await node.call("ListRotations", { overdue: true, failed: true })).rotations,
      [],
    );
  });

  it("are described with what happened", async () => {
    const unrotated = await node.call("DescribeRotation", { secretId });
    assert.deepEqual([unrotated.rotation?.enabled, unrotated.timelines], [false, undefined]);

    await rotate({ rotationRules: { automaticallyAfterDays: 3 } });
    await node.call("CancelRotateSecret", { secretId });

    const { rotation, rotationRules, timelines } = await node.call("DescribeRotation", {
      secretId,
    });
    assert.equal(rotation?.state, "cancelled");
    assert.deepEqual(rotationRules, { automaticallyAfterDays: 3 });
    const [timeline] = timelines ?? [];
    assert.equal(timeline?.versionId, token(7));
    assert.deepEqual(
      timeline.moments?.map(({ outcome }) => outcome),
      ["begun", "cancelled"],
    );
  });

  it("say so when a value by hand ended one", async () => {
    await rotate();
    const write = { secretId, clientRequestToken: token(8), secretString: "by hand" };
    await node.call("PutSecretValue", write);

    const { timelines } = await node.call("DescribeRotation", { secretId });

    const outcomes = timelines?.[0]?.moments?.map(({ outcome }) => outcome);
    assert.deepEqual(outcomes, ["begun", "abandoned"]);
  });

  it("are retried or given up only where there is something to do", async () => {
    await assertRefused(node.call("RetryRotation", { secretId }), "rotation_idle");
    await assertRefused(node.call("AbandonRotation", { secretId }), "rotation_idle");
    await rotate();

    const retried = await node.call("RetryRotation", { secretId });
    const abandoned = await node.call("AbandonRotation", { secretId });

    assert.deepEqual([retried.versionId, abandoned.versionId], [token(7), token(7)]);
    await assertRefused(node.call("AbandonRotation", { secretId }), "rotation_idle");
    const { versionIdsToStages, rotationEnabled } = await node.call("DescribeSecret", { secretId });
    assert.deepEqual([versionIdsToStages?.size, rotationEnabled], [1, true]);
  });

  describe("that were cancelled once their value was there", () => {
    const described = () => node.call("DescribeSecret", { secretId });
    const pending = async () => (await described()).versionIdsToStages?.get(token(7));
    beforeEach(async () => {
      await rotate();
      const next = { clientRequestToken: token(7), secretString: "next" };
      await node.call("PutSecretValue", { secretId, ...next, versionStages: ["AWSPENDING"] });
      await node.call("CancelRotateSecret", { secretId });
      assert.deepEqual(await pending(), ["AWSPENDING"]);
    });

    it("go on with it when they are asked for again", async () => {
      for (const again of [
        () => node.call("RetryRotation", { secretId }),
        () => assertRefused(rotate({ clientRequestToken: token(8) }), "rotation_unfinished"),
      ]) {
        await again();

        const { rotation } = await node.call("DescribeRotation", { secretId });
        assert.deepEqual([rotation?.enabled, rotation?.state], [true, "running"]);
        assert.deepEqual(await pending(), ["AWSPENDING"]);
        await node.call("CancelRotateSecret", { secretId });
      }
    });

    it("make room for another when they are given up", async () => {
      const { versionId } = await node.call("AbandonRotation", { secretId });

      assert.deepEqual([versionId, await pending()], [token(7), undefined]);
      assert.equal((await described()).rotationEnabled, false);
      await rotate({ clientRequestToken: token(8) });
      assert.equal((await described()).rotationEnabled, true);
    });

    it("are turned on again only by who may have the function called", async () => {
      const { parts } = node;
      const authorize: typeof parts.authorize = (caller, action, resource) =>
        action === "lambda:InvokeFunction"
          ? { code: "access_denied", facts: { principal: "p", action, resource: "r" } }
          : parts.authorize(caller, action, resource);
      const other = await serviceNode({ peer: node, authorize });

      await assertRefused(other.call("RetryRotation", { secretId }), "access_denied");
    });
  });

  it("take a RotationToken for the attempt under way alone", async () => {
    await rotate();
    const write = { secretId, clientRequestToken: token(7), secretString: "next" };

    const put = node.call("PutSecretValue", { ...write, rotationToken: token(99) });

    await assertRefused(put, "rotation_token_mismatch");
  });
});

describe("a rotation function", () => {
  const url = "https://rotate.example.com/2015-03-31/functions/function/invocations";

  it("shows the query of its URL only to those who may register one", async () => {
    await node.call("RegisterRotationFunction", { name: "mine", url: `${url}?code=key` });
    const statements = [{ Effect: "Allow", Action: "holdfast:List*", Resource: "*" }];
    const { principal } = await addUser(node, "viewer", { statements });
    const urlFor = async (caller?: typeof principal) =>
      (await node.call("ListRotationFunctions", {}, caller)).functions?.at(-1)?.url;

    assert.deepEqual([await urlFor(), await urlFor(principal)], [`${url}?code=key`, url]);
  });

  it("is known under its ARN once it is registered, and until it is removed", async () => {
    const { arn = "" } = await node.call("RegisterRotationFunction", { name: "mine", url });
    assert.equal(arn, "arn:aws:lambda:us-east-1:000000000000:function:mine");
    const { functions } = await node.call("ListRotationFunctions", {});
    assert.deepEqual(functions?.find(({ name }) => name === "mine")?.url, url);
    assert.ok(functions.some(({ name }) => name === "random-value"));

    await rotate({ rotationLambdaArn: arn });
    await node.call("AbandonRotation", { secretId });
    await node.call("RemoveRotationFunction", { name: "mine" });

    const again = rotate({ rotationLambdaArn: arn, clientRequestToken: token(8) });
    await assertRefused(again, "rotation_function_denied");
    const removal = node.call("RemoveRotationFunction", { name: "mine" });
    await assertRefused(removal, "rotation_function_unknown");
  });

  for (const [what, request] of [
    ["no place", {}],
    ["two places", { url, builtin: "random-value" }],
    ["a built-in function that is none", { builtin: "nothing" }],
    ["a URL without TLS", { url: "http://rotate.example.com/" }],
  ] as const) {
    it(`is refused with ${what}`, async () => {
      const registration = node.call("RegisterRotationFunction", { name: "mine", ...request });
      await assertRefused(registration, "rotation_function_place_invalid");
    });
  }

  it("does not take the name of one that holdfast brings along", async () => {
    const registration = node.call("RegisterRotationFunction", { name: "random-value", url });
    await assertRefused(registration, "rotation_function_place_invalid");
  });
});
