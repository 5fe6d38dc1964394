import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import type { DraftChange } from "../../../../src/contract/batch.ts";
import { RefusedError, type RefusalCode } from "../../../../src/contract/errors/errors.ts";
import { applyCommand } from "../../../../src/core/machine/apply.ts";
import { enqueue } from "../../../../src/core/machine/journal.ts";
import { MemoryState } from "../../../support/memory-state.ts";
import { policyText } from "../../access/example-policy.ts";
import { recordedCalls, RecordedTrail } from "../../../node/audit/recorded-trail.ts";
import { ProtectedFleet } from "../../../features/replication/protected-fleet.ts";
import { pipelineCalls } from "../../../support/test-pipeline.ts";
import { addUser } from "../access/known-user.ts";
import { freshToken, valueOf, withKey, withSealed } from "../keys/keyed-node.ts";
import {
  assertRefused,
  callerOf,
  serviceNode,
  token,
  withSecret,
  type NodeChoices,
  type ServiceNode,
} from "../service-node.ts";

let node: ServiceNode;

async function open(choices: NodeChoices = {}): Promise<void> {
  node = await serviceNode(choices);
  await withSecret(node);
}

const batch = (changes: readonly DraftChange[], principal?: Principal) =>
  node.call("ChangeSecrets", { clientRequestToken: freshToken(), changes }, principal);
const set = (name: string, action: DraftChange["action"], secretString = "new"): DraftChange => ({
  name,
  action,
  versions: [{ secretString }],
});
const labelsOf = (name: string) => Object.fromEntries(node.group.view.secret(name)?.labels ?? []);
const userWith = async (...statements: object[]) =>
  (await addUser(node, `u${freshToken()}`, { statements })).principal;
const allow = (Action: unknown, Resource = "*") => ({ Effect: "Allow", Action, Resource });

async function assertFails(call: Promise<unknown>, code: RefusalCode, name: string): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof RefusedError, String(error));
    assert.equal(error.refusal.code, code, error.message);
    assert.ok(error.message.startsWith(`Secret "${name}": `), error.message);
    assert.doesNotMatch(error.message, /hunter2/);
    return true;
  });
}

describe("ChangeSecrets", () => {
  beforeEach(() => open());

  it("creates, updates and deletes in one log entry", async () => {
    await withSealed(node, "old");
    const entries = node.group.proposed.length;
    const resourcePolicy = policyText({
      ...allow("secretsmanager:DescribeSecret"),
      Principal: "*",
    });
    const tags = [{ key: "team", value: "pay" }];

    const { results = [] } = await batch([
      { name: "bytes", action: "put", versions: [{ secretBinary: Uint8Array.of(1, 2) }], tags },
      {
        ...set("db", "update"),
        expectedVersionId: token(1),
        description: "d",
        tags,
        resourcePolicy,
      },
      { name: "old", action: "delete" },
    ]);

    assert.equal(node.group.proposed.length, entries + 1);
    assert.deepEqual(
      results.map(({ steps = [] }) => steps.map(({ operation }) => operation).join(" ")),
      ["CreateSecret", "UpdateSecret PutSecretValue TagResource PutResourcePolicy", "DeleteSecret"],
    );
    const { secretBinary = [] } = await node.call("GetSecretValue", { secretId: "bytes" });
    assert.deepEqual([...secretBinary], [1, 2]);
    assert.equal(await valueOf(node, "db"), "new");
    assert.deepEqual(labelsOf("db"), { AWSCURRENT: results[1]?.versionId, AWSPREVIOUS: token(1) });
    assert.deepEqual(node.group.view.secret("db")?.tags, tags);
    assert.equal(node.group.view.resourcePolicy("db"), resourcePolicy);
    assert.ok(node.group.view.secret("old")?.deletion);
  });

  const failures: readonly (readonly [RefusalCode, DraftChange])[] = [
    ["version_conflict", { ...set("db", "update"), expectedVersionId: token(2) }],
    ["version_conflict", { ...set("db", "put"), expectedVersionId: "" }],
    ["version_conflict", { name: "db", action: "delete", expectedLastChangedDate: 1 }],
    ["secret_exists", set("db", "create")],
    [
      "secret_exists",
      {
        name: "db",
        action: "create",
        versions: [{ versionId: token(1), secretString: "hunter2" }],
      },
    ],
    ["secret_not_found", set("none", "update")],
    ["secret_not_found", { name: "none", action: "update" }],
    ["invalid_change", set("first", "put")],
    ["invalid_change", set("db", "delete")],
    ["invalid_change", { ...set("db", "update"), arnSuffix: "AbCdEf" }],
    ["invalid_name", set("a b", "create")],
    ["value_missing", { name: "x", action: "create", versions: [{}] }],
    ["policy_malformed", { name: "db", action: "update", resourcePolicy: "{" }],
    ["validation_failed", set("db", "update", "hunter2".repeat(10_000))],
    ["validation_failed", { ...set("x", "create"), createdDate: -1 }],
  ];
  for (const [at, [code, change]] of failures.entries()) {
    it(`changes nothing and names the secret on ${code} (${at})`, async () => {
      await assertFails(batch([set("first", "create"), change]), code, change.name ?? "");

      assert.equal(node.group.view.secret("first"), undefined);
      assert.equal(await valueOf(node, "db"), "hunter2");
    });
  }

  it("checks expectations and steps again when it is applied", async () => {
    const { arn } = node.group.view.secret("db") ?? assert.fail();
    const meanwhile = (command: Parameters<typeof applyCommand>[1]["command"]): void => {
      node.group.beforeNextApply(() => {
        const { view } = node.group;
        view.absorb(applyCommand(view, { at: node.clock.now(), command }).changes);
      });
    };
    const { results = [] } = await batch([set("db", "update")]);
    const [removeFrom, limits] = [results[0]?.versionId, node.parts.limits.secret];
    const move = { label: "AWSCURRENT", removeFrom, moveTo: token(1), limits };

    meanwhile({ kind: "update_version_stage", name: "db", arn, ...move });
    const expecting = { ...set("db", "update"), expectedVersionId: removeFrom };
    await assertFails(batch([set("first", "create"), expecting]), "version_conflict", "db");
    meanwhile({ kind: "delete_secret", name: "db", arn, recoveryWindowDays: 7 });
    await assertFails(batch([set("first", "create"), set("db", "update")]), "secret_deleted", "db");

    assert.equal(node.group.view.secret("first"), undefined);
  });

  it("answers a retry as before, without undoing later changes", async () => {
    const changes = [
      set("x", "create"),
      { name: "db", action: "update", description: "1" } as const,
    ];
    const request = { clientRequestToken: token(7), changes };
    const first = await node.call("ChangeSecrets", request);
    await batch([{ name: "db", action: "update", description: "2" }]);

    const second = await node.call("ChangeSecrets", request);

    assert.equal(JSON.stringify(second), JSON.stringify({ ...first, replayed: true }));
    assert.equal(node.group.view.secret("db")?.description, "2");
    const other = { ...request, changes: [set("x", "create", "other")] };
    await assertRefused(node.call("ChangeSecrets", other), "batch_token_in_use");
  });

  it("authorizes each step with its own action, condition keys and KMS key", async () => {
    const kmsKeyId = await withKey(node);
    await withSealed(node, "keyed", kmsKeyId);
    const forced = { Bool: { "secretsmanager:ForceDeleteWithoutRecovery": "true" } };
    const user = await userWith(
      allow(["secretsmanager:PutSecretValue", "secretsmanager:DeleteSecret"]),
      { Effect: "Deny", Action: "secretsmanager:DeleteSecret", Resource: "*", Condition: forced },
    );
    const denied: readonly DraftChange[] = [
      { ...set("db", "update"), tags: [{ key: "a" }] },
      { ...set("db", "update"), description: "" },
      { ...set("db", "update"), resourcePolicy: "" },
      { name: "db", action: "update", expectedVersionId: token(9) },
      { name: "db", action: "update", labels: [{ label: "a", versionId: token(1) }] },
      { name: "db", action: "delete", forceDeleteWithoutRecovery: true },
      set("db", "create"),
      set("db", "put"),
    ];

    for (const change of denied) await assertFails(batch([change], user), "access_denied", "db");
    await assertFails(batch([set("keyed", "update")], user), "kms_access_denied", "keyed");
    await batch([set("db", "update"), { name: "keyed", action: "delete" }], user);
  });

  it("imports an ARN, dates and labels only with holdfast:RecreateSecret", async () => {
    const version = (number: number, versionStages: readonly string[]) => ({
      versionId: token(number),
      secretString: `v${number}`,
      versionStages,
      createdDate: number * 1_000,
    });
    const dates = { createdDate: 500, lastChangedDate: 9_000 };
    const versions = [
      version(2, []),
      version(3, ["AWSCURRENT", "blue"]),
      version(4, ["AWSPENDING"]),
    ];
    const plain = { name: "x", action: "create" } as const;
    const user = await userWith(allow("secretsmanager:*"));
    for (const more of [{ arnSuffix: "AbCdEf" }, dates, { versions }]) {
      await assertFails(batch([{ ...plain, ...more }], user), "access_denied", "x");
    }

    await batch([{ ...plain, arnSuffix: "AbCdEf", ...dates, versions }]);
    const rest = [version(1, []), version(2, [])];
    await batch([{ name: "x", action: "update", lastChangedDate: 9_000, versions: rest }]);

    const secret = node.group.view.secret("x") ?? assert.fail();
    assert.match(secret.arn, /:secret:x-AbCdEf$/);
    assert.deepEqual([secret.createdAt, secret.changedAt], [500, 9_000]);
    assert.deepEqual(
      [...secret.versions].map(([id, { createdAt }]) => [id, createdAt]),
      [1, 2, 3, 4].map((number) => [token(number), number * 1_000]),
    );
    assert.deepEqual(labelsOf("x"), { AWSCURRENT: token(3), blue: token(3), AWSPENDING: token(4) });
    assert.equal(await valueOf(node, "x"), "v3");
  });

  it("is forwarded at its full size, and audited step by step on the node that received it", async () => {
    const follower = await serviceNode({ peer: node, seed: "follower" });
    follower.group.follow((request) => node.dispatcher.serveForwarded(request));
    const trail = new RecordedTrail();
    const audit = recordedCalls(trail, node.clock);
    const call = pipelineCalls({ audit, call: follower.dispatcher.call.bind(follower.dispatcher) });
    const tags = [{ key: "team", value: "private" }];
    const changes = Array.from({ length: 501 }, (_, at) => ({
      ...set(`s${at}`, "create", "hunter2"),
      tags,
    }));
    const send = (sent: readonly DraftChange[]) =>
      call("ChangeSecrets", callerOf(node.clock), { clientRequestToken: token(5), changes: sent });

    await send([{ ...set("db", "update"), removeTagKeys: ["a"] }, ...changes.slice(2)]);

    assert.equal(trail.events.length, 502);
    assert.deepEqual(
      trail.events.slice(1, 4).map((event) => [event.eventName, event.requestParameters]),
      [
        ["PutSecretValue", { secretId: "db", clientRequestToken: token(5) }],
        ["UntagResource", { secretId: "db", tagKeys: ["a"] }],
        ["CreateSecret", { name: "s2", clientRequestToken: token(5), tags: [{ key: "team" }] }],
      ],
    );
    assert.equal(trail.events[1]?.resources?.[0]?.ARN, node.group.view.secret("db")?.arn);
    await assertRefused(send(changes), "batch_too_large");
    assert.doesNotMatch(JSON.stringify(trail.events), /hunter2|private/);
  });

  it("counts its own creations against the region's quota, also in a dry run", async () => {
    await open({ limits: { secretsPerRegion: 2 } });
    const dryRun = (changes: readonly DraftChange[]) =>
      node.call("ChangeSecrets", { clientRequestToken: token(5), changes, dryRun: true });

    await assertFails(dryRun([set("a", "create"), set("b", "create")]), "too_many_secrets", "b");
    await dryRun([set("a", "create")]);

    assert.equal(node.group.view.secret("a"), undefined);
  });

  it("replicates its changes, and changes no replica", async () => {
    const fleet = await ProtectedFleet.open();
    const { america, europe } = fleet;
    const addReplicaRegions = [{ region: europe.name }];
    await america.call("CreateSecret", {
      name: "db",
      addReplicaRegions,
      clientRequestToken: token(1),
    });
    await fleet.protect({ prefix: "kept/" });
    const send = (region: typeof america, ...changes: DraftChange[]) =>
      region.call("ChangeSecrets", { clientRequestToken: freshToken(), changes });

    await send(america, { ...set("db", "update"), description: "d" }, set("kept/a", "create"));
    await fleet.settle();

    assert.equal(await europe.value("db"), "new");
    assert.equal(await europe.value("kept/a"), "new");
    await assertFails(send(europe, set("db", "put")), "replica_read_only", "db");
    await assertFails(send(america, { name: "db", action: "delete" }), "secret_has_replicas", "db");
  });
});

describe("a journal's queue", () => {
  it("drops its oldest records beyond 16 MiB", () => {
    const state = new MemoryState();
    const ids = ["a", "b", "c", "d"];
    const content = new Uint8Array(6 * 1024 * 1024);

    for (const id of ids) state.absorb(enqueue(state, "journal-test", [{ id, content }]));

    const kept = ids.filter((id) => state.record({ table: "journal-test", id }) !== undefined);
    assert.deepEqual(kept, ["c", "d"]);
  });
});
