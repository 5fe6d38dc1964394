import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { announceOn } from "../../core/services/announced-members.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import {
  administrator,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../../core/services/service-node.ts";

let node: ServiceNode;

const announce = (featureLevel: number) => announceOn(node, featureLevel);

/** A second later. Returns a time just before the write. */
async function put(number: number, versionStages?: readonly string[]): Promise<number> {
  node.clock.advance(1_000);
  const request = { secretId: "db", clientRequestToken: token(number), versionStages };
  await node.call("PutSecretValue", { ...request, secretString: `value ${number}` });
  return node.clock.now() - 1;
}

const history = (at?: number) => node.call("GetSecretHistory", { secretId: "db", at });
const journalRows = async () =>
  (
    await node.group.view.records({
      table: "journal-history",
      prefix: "",
      after: undefined,
      limit: 999,
    })
  ).length;

describe("the history of a secret", () => {
  beforeEach(async () => {
    node = await serviceNode({ limits: { secret: { versions: 1_000, labels: 20, tags: 50 } } });
  });

  it("says who changed what, without values, and nothing of a request that changed nothing", async () => {
    await announce(13);
    await withSecret(node);
    const statements = [{ Effect: "Allow", Action: "*", Resource: "*" }];
    const { principal } = await addUser(node, "bob", { statements });
    const tags = [{ key: "team", value: "private" }];
    const change = {
      name: "db",
      action: "update",
      description: "private",
      tags,
      versions: [{ secretString: "private" }],
    };
    await node.call(
      "ChangeSecrets",
      { clientRequestToken: token(2), changes: [change] },
      principal,
    );
    await node.call("TagResource", { secretId: "db", tags });
    await node.call("DeleteSecret", { secretId: "db" }, principal);
    await node.call("RestoreSecret", { secretId: "db" });

    const { entries = [], completeSince } = await history();

    assert.deepEqual(
      entries.map((entry) => [entry.principal, entry.changes?.join()]),
      [
        [administrator.arn, "undeleted"],
        [principal.arn, "deleted"],
        [principal.arn, "value,tags,description"],
        [administrator.arn, "created"],
      ],
    );
    assert.deepEqual([entries[2]?.versionIds, entries[2]?.tagKeys], [[token(2)], ["team"]]);
    assert.equal(completeSince, undefined);
    assert.doesNotMatch(JSON.stringify(entries), /private|hunter2/);
  });

  it("gives the labels of any time, which version dates alone would get wrong", async () => {
    await announce(13);
    await withSecret(node);
    await put(2, ["canary"]);
    const before = await put(3);
    await node.call("DeleteSecret", { secretId: "db" });

    assert.deepEqual((await history(before)).stateAt, {
      existed: true,
      isEstimate: false,
      labels: new Map([
        ["AWSCURRENT", token(1)],
        ["canary", token(2)],
      ]),
    });
    assert.equal((await history(before + 1)).stateAt?.existed, false);
    assert.equal((await history(before - 5_000)).stateAt?.existed, false);
  });

  it("is estimated for the writes of 0.1.0, which stored none", async () => {
    await announce(12);
    node.group.namesAuthors = false;
    await withSecret(node);
    const [early, late] = [await put(2), await put(3)];
    assert.equal(await journalRows(), 0);
    await announce(13);
    node.group.namesAuthors = true;
    const recorded = await put(4);

    const { entries = [], completeSince } = await history();

    assert.deepEqual(
      entries.map(({ principal }) => principal),
      [administrator.arn, undefined, undefined, undefined],
    );
    assert.equal(completeSince, late + 1);
    const states = await Promise.all([early, late, recorded].map(history));
    assert.deepEqual(
      states.map(({ stateAt }) => [stateAt?.labels?.get("AWSCURRENT"), stateAt?.isEstimate]),
      [
        [token(1), true],
        [token(2), true],
        [token(3), false],
      ],
    );
  });

  it("is bounded, and leaves only the name and dates when the secret is purged", async () => {
    await announce(13);
    const { arn } = await withSecret(node);
    const times: number[] = [];
    for (let number = 2; number <= 150; number += 1) times.push(await put(number));

    const { entries = [] } = await history();
    assert.equal(entries.filter(({ principal }) => principal !== undefined).length, 102);
    assert.equal(await journalRows(), 26);
    assert.equal((await history(times.at(-100))).stateAt?.isEstimate, false);
    assert.equal((await history(times.at(-103))).stateAt?.isEstimate, true);

    await node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });

    assert.equal(await journalRows(), 0);
    const { purgedSecrets = [] } = await node.call("ListPurgedSecrets", { prefix: "d" });
    assert.deepEqual(
      purgedSecrets.map((each) => [each.arn, each.principal]),
      [[arn, administrator.arn]],
    );
    assert.deepEqual((await node.call("ListPurgedSecrets", { prefix: "e" })).purgedSecrets, []);
  });

  it("still lists a purged secret that was recreated with its ARN", async () => {
    await announce(13);
    const { arn } = await withSecret(node);
    await put(2);
    await node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
    const changes = [{ name: "db", action: "create", arnSuffix: arn.slice(-6) }] as const;
    await node.call("ChangeSecrets", { changes, clientRequestToken: token(9) });

    assert.equal((await history()).arn, arn);
    assert.equal((await node.call("ListPurgedSecrets", {})).purgedSecrets?.length, 1);
  });

  describe("after a clock was wrong", () => {
    const dayMs = 86_400_000;
    const currentAt = async (at: number) => {
      const { stateAt } = await history(at);
      return stateAt?.unknownReason ?? stateAt?.labels?.get("AWSCURRENT");
    };
    const unknown = "a clock was wrong when it was changed";

    beforeEach(() => announce(14));

    it("dates later changes by the clock, although the region's time is still ahead", async () => {
      node.clock.leap(100 * dayMs);
      await node.call("CreateSecret", { name: "other", clientRequestToken: token(9) });
      node.clock.leap(-100 * dayMs);
      const start = node.clock.now();
      await withSecret(node);
      const [first, second] = [await put(2), await put(3)];
      await node.call("DeleteSecret", { secretId: "db" });

      assert.deepEqual([await currentAt(first), await currentAt(second)], [token(1), token(2)]);
      const states = await Promise.all([start - 1, first, second + 1].map(history));
      assert.deepEqual(
        states.map(({ stateAt }) => stateAt?.existed),
        [false, true, false],
      );
      await node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
      const { purgedSecrets: [purged] = [] } = await node.call("ListPurgedSecrets", {});
      assert.deepEqual([purged?.createdDate, purged?.deletedDate], [start, second + 1]);
    });

    it("knows every time but those around a change that the fast clock dated", async () => {
      await withSecret(node);
      const before = await put(2);
      node.clock.leap(100 * dayMs);
      await put(3);
      node.clock.leap(-100 * dayMs);
      const [around, after] = [await put(4), await put(5)];

      assert.deepEqual(await Promise.all([before, around, after].map(currentAt)), [
        token(1),
        unknown,
        token(4),
      ]);
      const { entries = [] } = await history();
      assert.deepEqual(
        entries.flatMap(({ versionIds }) => versionIds),
        [5, 4, 3, 2, 1].map(token),
      );
    });

    it("does not take a secret that the fast clock created for a new one", async () => {
      node.clock.leap(100 * dayMs);
      await withSecret(node);
      node.clock.leap(-100 * dayMs);

      assert.equal(await currentAt(node.clock.now()), unknown);
    });

    it("does not believe the date that a slow clock gave", async () => {
      await withSecret(node);
      node.clock.advance(dayMs);
      await node.call("CreateSecret", { name: "other", clientRequestToken: token(9) });
      const before = node.clock.now() - 60_000;
      node.clock.leap(-3_600_000);
      await put(2);
      node.clock.leap(3_600_000);

      assert.deepEqual(
        [await currentAt(before), await currentAt(node.clock.now())],
        [unknown, token(2)],
      );
    });
  });
});
