import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { startCensus } from "../../../src/features/usage/count-secrets.ts";
import { MemberQueries } from "../../../src/core/services/reports/member-queries.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { announceAll } from "../../core/services/announced-members.ts";
import { actingAs, addRole } from "../../core/services/access/known-role.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import {
  administrator,
  assertRefused,
  callerOf,
  serviceNode,
  token,
  type ServiceNode,
} from "../../core/services/service-node.ts";
import { type CallBatch, UsageTally } from "../../../src/core/services/notes/call-counts.ts";
import { until } from "../../support/waiting.ts";
import { usageTables } from "../../../src/features/usage/tables.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";

const n1 = nodeId("n1");
const allow = (Action: string) => ({ statements: [{ Effect: "Allow", Action, Resource: "*" }] });

describe("usage", () => {
  let node: ServiceNode;

  beforeEach(async () => {
    node = await serviceNode({ peer: { group: { view: announceAll() } } as ServiceNode });
    node.membership.list = [
      { nodeId: n1, standing: "voter", addresses: undefined, progress: undefined },
    ];
  });

  const create = (name: string, team?: string, principal?: Principal) => {
    const tags = team === undefined ? undefined : [{ key: "team", value: team }];
    const draft = { name, tags, secretString: "hunter2", clientRequestToken: token(1) };
    return node.call("CreateSecret", draft, principal);
  };
  const asNode = () => nodeCaller(node.parts, n1, callerOf(node.clock));
  const send = (batch: CallBatch | undefined) =>
    node.dispatcher.call("NoteUsage", asNode(), batch ?? assert.fail("a batch is due"));

  function usage(month?: string, principal = administrator) {
    const queries = new MemberQueries(n1, undefined, node.parts);
    const sendToMember: ServiceDeps["sendToMember"] = (from, request) =>
      queries.serve({ ...request, from }) ?? assert.fail("it is a query");
    const dispatcher = new Dispatcher({ ...node.parts, sendToMember }, serviceHandlers);
    return dispatcher.call("GetUsage", callerOf(node.clock, principal), { month });
  }

  /** Runs the leader's hourly count once, `afterMs` from now. */
  async function census(afterMs: number): Promise<void> {
    const timers: (() => void)[] = [];
    const later = (_ms: number, callback: () => void) => {
      timers.push(callback);
      return () => undefined;
    };
    const rounds = startCensus({
      services: node.parts,
      caller: asNode,
      later,
      onJobError: assert.ifError,
    });
    node.clock.advance(afterMs);
    timers[0]?.();
    await until("the round has ended", () => timers.length === 2);
    await rounds.close();
  }

  it("charges no tag for a denied call", async () => {
    const { principal } = await addUser(node, "mallory");

    await assertRefused(create("db", "victim", principal), "access_denied");

    const { tags = [], principals = [] } = await usage();
    assert.deepEqual(
      tags.filter(({ name }) => name?.includes("victim")),
      [],
    );
    assert.equal(principals.find(({ name }) => name === principal.arn)?.calls, 1);
  });

  it("counts calls and secrets by principal and by tag", async () => {
    await addRole(node, "ci", allow("secretsmanager:*"));
    const session = actingAs(node, "ci");
    const { arn } = await create("db", "payments", session);
    await create("plain");
    await create("gone", "search");
    await node.call("DeleteSecret", { secretId: "gone" });
    await node.call("GetSecretValue", { secretId: arn }, session);
    await node.call("BatchGetSecretValue", { secretIdList: ["db", "plain"] });
    await node.call("ListPrincipals", {});

    const { months = [], principals, tags } = await usage();

    assert.deepEqual(
      months.map(({ month, secrets, calls }) => [month, secrets, calls]),
      [["2026-01", 2, 8]],
    );
    assert.deepEqual(principals, [
      { name: administrator.arn, secrets: 1, calls: 6 },
      { name: "arn:aws:iam::000000000000:role/ci", secrets: 1, calls: 2 },
    ]);
    assert.deepEqual(tags, [
      { name: "(untagged)", secrets: 1, calls: 3 },
      { name: "team=payments", secrets: 1, calls: 3 },
      { name: "team=search", secrets: 0, calls: 2 },
    ]);
  });

  it("writes nothing for a minute, and counts a batch once however often it is sent", async () => {
    const { callCounts } = node.parts;
    await create("db");
    const revision = node.group.view.counters().recordRevision;
    await node.call("GetSecretValue", { secretId: "db" });
    assert.equal((await usage()).months?.[0]?.calls, 2);
    assert.equal(callCounts.batch(), undefined);
    assert.equal(node.group.view.counters().recordRevision, revision);

    node.clock.advance(60_000);
    const batch = callCounts.batch() ?? assert.fail("a batch is due");
    await send(batch);
    await node.call("GetSecretValue", { secretId: "db" });
    await send(callCounts.batch());
    assert.equal((await usage()).months?.[0]?.calls, 3);
    callCounts.settle(batch);
    assert.equal((await usage()).months?.[0]?.calls, 3);
    await assertRefused(node.call("NoteUsage", batch), "access_denied");
  });

  it("keeps each month's calls and last count of secrets for 24 months", async () => {
    const { callCounts } = node.parts;
    await create("db", "payments");
    await census(3_600_000);
    node.clock.advance(31 * dayMs);
    await create("later", "payments");
    await send(callCounts.batch());

    const { months = [], tags } = await usage("2026-01");
    assert.deepEqual(
      months.map(({ month, secrets, calls }) => [month, secrets, calls]),
      [
        ["2026-01", 1, 1],
        ["2026-02", 2, 1],
      ],
    );
    assert.deepEqual(tags, [{ name: "team=payments", secrets: 1, calls: 1 }]);

    const january = () =>
      [usageTables.usageCalls, usageTables.usageSecrets].map(
        (table) => readRecord(node.group.view, table, "2026-01")?.total,
      );
    await census(690 * dayMs);
    assert.deepEqual(january(), [1, 1]);
    await census(20 * dayMs);
    assert.deepEqual(january(), [undefined, undefined]);
  });

  it("puts what exceeds the limit on names into one row", () => {
    const tally = new UsageTally();
    for (let at = 0; at < 1_005; at += 1) tally.addTags([{ key: "n", value: String(at) }]);
    tally.addTags([{ key: "n", value: "0" }]);

    const { byTag: tags } = tally.counts();
    assert.equal(tags.length, 1_001);
    assert.deepEqual(
      [tags[0], tags.at(-1)],
      [
        { name: "n=0", count: 2 },
        { name: "(other)", count: 5 },
      ],
    );
  });

  it("shows no tags and no names to a caller that may not list secrets", async () => {
    await create("db", "payments");
    const { principal } = await addUser(node, "finance", allow("holdfast:*"));

    const response = await usage(undefined, principal);

    assert.equal(response.tagsWithheld, true);
    assert.doesNotMatch(JSON.stringify(response), /payments|db/);
    node.clock.advance(100 * 86_400_000);
    assert.equal((await node.call("ListUnusedSecrets", {})).secretList?.length, 1);
    assert.deepEqual((await node.call("ListUnusedSecrets", {}, principal)).secretList, []);
  });

  it("lists the secrets that were not read for 90 days", async () => {
    const read = async (secretId: string) => {
      await node.call("GetSecretValue", { secretId });
      const notes = node.parts.accessNotes.batch(100) ?? assert.fail("the read is noted");
      await node.dispatcher.call("NoteAccesses", asNode(), notes);
      node.parts.accessNotes.settle(notes);
    };
    for (const name of ["stale", "never", "fresh", "unreported", "gone"]) await create(name);
    await node.call("DeleteSecret", { secretId: "gone" });
    await read("stale");
    node.clock.advance(dayMs);
    await read("fresh");
    await create("young");
    node.clock.advance(89 * dayMs);
    await node.call("GetSecretValue", { secretId: "unreported" });

    const first = await node.call("ListUnusedSecrets", { maxResults: 1 });
    const second = await node.call("ListUnusedSecrets", { nextToken: first.nextToken });

    assert.deepEqual(
      [first, second].map(({ secretList = [] }) => secretList.map(({ name }) => name)),
      [["never"], ["stale"]],
    );
    assert.equal(second.nextToken, undefined);
  });
});
