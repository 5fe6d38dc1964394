// Webhooks on real services and real sockets, with a clock that the test sets.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { clusterId, logIndex, nodeId } from "../../../src/base/ids.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { ExpiringCertificates } from "../../../src/generated/record-types.ts";
import {
  RegionUnreachable,
  type RegionWire,
} from "../../../src/features/replication/region-wire.ts";
import { RotationError } from "../../../src/features/rotation/functions/rotation-function.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { holdPlace, holdRecord } from "../../../src/core/storage/new-cluster.ts";
import { WebhookDelivery } from "../../../src/features/webhooks/delivery.ts";
import { webhookHandlers } from "../../../src/features/webhooks/handlers.ts";
import { FleetInProcess } from "../replication/fleet-in-process.ts";
import { rotatingNode, ScriptedTarget } from "../rotation/scripted-rotation.ts";
import { addUser, callOn, changeUser } from "../../core/services/access/known-user.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import {
  administrator,
  assertRefused,
  serviceNode,
  token,
  type ServiceNode,
} from "../../core/services/service-node.ts";
import { isSigned, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { until } from "../../support/waiting.ts";
import { later, systemClock } from "../../../src/base/clock.ts";
import { webhookTables } from "../../../src/features/webhooks/tables.ts";
import { backupTables } from "../../../src/features/backups/tables.ts";

let node: ServiceNode;
let receiver: WebhookReceiver;
let deliveries: WebhookDelivery[];
let logged: string[];
let certificates: ExpiringCertificates;
let tokens = 100;

const unlinked: RegionWire = { ask: () => Promise.reject(new RegionUnreachable("no link")) };

const handlersOn = (services: ServiceDeps) => new Dispatcher(services, webhookHandlers);

function deliver(services: ServiceDeps = node.parts, wire = unlinked): WebhookDelivery {
  const note = (message: string, fields?: object) => logged.push(JSON.stringify([message, fields]));
  const delivery = new WebhookDelivery(
    {
      clock: systemClock,
      later,
      services,
      wire,
      log: { notice: note, warn: note, error: note },
      nodeId: nodeId("n1"),
      clusterId: "cluster-1",
      dispatcher: handlersOn(services),
      memberReports: async () => new Map(),
      expiringCertificates: () => certificates,
      onJobError: (error) => assert.fail(error as Error),
    },
    { tickMs: 12, scanMs: 12, retry: { firstMs: 4, mostMs: 20 } },
  );
  deliveries.push(delivery);
  return delivery;
}

function create(
  more: Partial<DraftOf<"CreateWebhook">> = {},
  {
    principal = administrator,
    services = node.parts,
  }: { principal?: Principal; services?: ServiceDeps } = {},
) {
  const caller = { principal, requestId: "r", deadlineMs: services.clock.monotonicMs() + 5_000 };
  const request = { name: "hook", url: receiver.url, ...more };
  return handlersOn(services).call("CreateWebhook", caller, request);
}

function addSecret(name: string, expiry?: string) {
  const tags = expiry === undefined ? undefined : [{ key: "holdfast:expires-at", value: expiry }];
  const clientRequestToken = token((tokens += 1));
  return node.call("CreateSecret", { name, clientRequestToken, secretString: "hunter2", tags });
}

function put(secretId: string, versionStages?: string[]) {
  const clientRequestToken = token((tokens += 1));
  const request = { secretId, clientRequestToken, secretString: "hunter3", versionStages };
  return node.call("PutSecretValue", request);
}

const status = () => node.call("DescribeWebhook", { name: "hook" });

/** Waits until a scan that began after this call has been delivered. */
async function untilScanned(): Promise<void> {
  // A marker may be the first event of its scan, so a second one follows that scan.
  for (let markers = 0; markers < 2; markers += 1) {
    const name = `marker-${tokens}`;
    await addSecret(name, "2000-01-01");
    await until("the marker arrives", () => receiver.seen().includes(`secret.expiring ${name}`));
  }
}

const seen = (type: string) =>
  receiver.seen().filter((each) => each.startsWith(type) && !each.includes("marker"));

describe("webhooks", () => {
  beforeEach(async () => {
    [node, receiver] = [await serviceNode(), await WebhookReceiver.start()];
    [deliveries, logged, certificates] = [[], [], {}];
  });

  afterEach(async () => {
    await Promise.all(deliveries.map((each) => each.close()));
    await receiver[Symbol.asyncDispose]();
  });

  it("announce a secret's life in order, signed, in EventBridge's shape and without its values", async () => {
    await addSecret("earlier");
    const { signingKey } = await create();
    deliver();

    const { arn } = await addSecret("db");
    await put("db", ["AWSPENDING"]);
    const { versionId } = await put("db");
    await node.call("UpdateSecret", {
      secretId: "db",
      description: "hunter4",
      clientRequestToken: token(1),
    });
    await node.call("DeleteSecret", { secretId: "db" });
    await node.call("RestoreSecret", { secretId: "db" });
    await node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
    await receiver.next("secret.purged");

    const types = ["created", "changed", "metadata_changed", "deleted", "restored", "purged"];
    assert.deepEqual(
      receiver.seen(),
      types.map((type) => `secret.${type} db`),
    );
    const { event, headers } = await receiver.next("secret.changed");
    assert.deepEqual(event, {
      version: "0",
      id: headers["webhook-id"],
      "detail-type": "Secret Label Updated",
      source: "aws.secretsmanager",
      account: "000000000000",
      time: "2026-01-01T00:00:00Z",
      region: "us-east-1",
      resources: [arn],
      detail: {
        type: "secret.changed",
        summary: `Secret db changed: AWSCURRENT is now on version ${versionId}.`,
        name: "db",
        labelUpdated: "AWSCURRENT",
        versionId,
      },
    });
    assert.ok(receiver.deliveries.every((each) => isSigned(each, signingKey)));
    assert.equal(new Set(receiver.deliveries.map((each) => each.event.id)).size, types.length);
    assert.doesNotMatch(JSON.stringify(receiver.deliveries), /hunter/);
  });

  it("filter by type and prefix, and keep a label's markup as text in Slack", async () => {
    await create({ format: "slack", eventTypes: ["secret.changed"], secretPrefixes: ["prod/"] });
    deliver();
    for (const name of ["dev/db", "prod/db"]) await addSecret(name);

    await put("dev/db");
    await put("prod/db", ["<!channel> & *x*"]);

    const text = `Holdfast us-east-1: user/administrator moved the label &lt;!channel&gt; &amp; *x* of db in prod/.`;
    assert.deepEqual((await receiver.next()).event, {
      text,
      mrkdwn: false,
      unfurl_links: false,
      blocks: [{ type: "section", text: { type: "plain_text", text, emoji: false } }],
    });
  });

  it("send only what their creator may see, and nothing while the creator is disabled", async () => {
    const statements = [
      {
        Effect: "Allow",
        Action: ["holdfast:CreateWebhook", "secretsmanager:ListSecrets"],
        Resource: "*",
      },
      {
        Effect: "Allow",
        Action: "secretsmanager:DescribeSecret",
        Resource: "arn:aws:secretsmanager:*:*:secret:mine/*",
      },
    ];
    const principal: Principal = (await addUser(node, "alice", { statements })).principal;
    await create({}, { principal });
    deliver();

    await addSecret("theirs/a", "2000-01-01");
    await addSecret("mine/a", "2000-01-01");
    await receiver.next("secret.expiring");
    await changeUser(node, "alice", (user) => ({ ...user, disabled: true }));
    await addSecret("mine/b");
    await until("it fails", async () => ((await status()).webhook?.consecutiveFailures ?? 0) > 1);

    assert.deepEqual(receiver.seen().sort(), ["secret.created mine/a", "secret.expiring mine/a"]);
    assert.match((await status()).webhook?.lastFailure ?? "", /user\/alice, is disabled/);
    assert.equal((await node.call("TestWebhook", { name: "hook" })).delivered, false);
    await changeUser(node, "alice", (user) => ({ ...user, disabled: false }));
    await until("it resumes", () => receiver.seen().includes("secret.created mine/b"));
  });

  it("retry with one ID, show the backlog, and let a hanging receiver delay no other", async () => {
    await using silent = await WebhookReceiver.start();
    silent.respond = () => "hang";
    receiver.respond = () => 503;
    await create({ name: "a-silent", url: silent.url });
    await create({ url: `${receiver.url}/T0KEN` });
    deliver();

    for (const name of ["a", "b", "c"]) await addSecret(name);
    await until("it fails", async () => ((await status()).webhook?.consecutiveFailures ?? 0) > 2);

    const { webhook, backlog } = await status();
    assert.deepEqual([webhook?.state, backlog], ["failing", 3]);
    assert.equal(webhook?.lastFailure, "The receiver responded with HTTP 503.");
    assert.equal(new Set(receiver.attempts.map(({ event }) => event.id)).size, 1);
    receiver.respond = () => 200;
    await until("it catches up", async () => (await status()).backlog === 0);
    assert.deepEqual(receiver.seen(), ["secret.created a", "secret.created b", "secret.created c"]);
    assert.equal(silent.attempts.length, 1);
    const shown = [logged, await status(), await node.call("ListWebhooks", {})];
    assert.doesNotMatch(JSON.stringify(shown), /T0KEN|whsec/);
    const stored = node.group.view.record({ table: "webhook", id: "hook" })?.content ?? [];
    assert.doesNotMatch(Buffer.from(stored).toString("latin1"), /T0KEN|whsec/);
  });

  it("drop an event after a day, or after three rejections, and report it", async () => {
    await create();
    deliver();
    receiver.respond = ({ event }) =>
      ({ old: 503, bad: 400 })[String(event.detail?.["name"])] ?? 200;

    await addSecret("old");
    await until("it is tried", () => receiver.attempts.length > 10);
    node.clock.advance(dayMs);
    await receiver.next("webhook.dropped");
    await addSecret("bad");
    await addSecret("good");

    assert.equal((await receiver.next("webhook.dropped")).event.detail?.["dropped"], 2);
    assert.equal(receiver.attempts.filter(({ body }) => body.includes('"bad"')).length, 3);
    assert.equal((await receiver.next("secret.created")).event.detail?.["name"], "good");
    await until("it is shown", async () => (await status()).webhook?.dropped === 2);
    assert.equal(logged.filter((line) => line.includes("was dropped")).length, 2);
  });

  it("send nothing from a restored copy until it is resumed, and then report the gap", async () => {
    await create();
    await addSecret("before-backup");
    const { view } = node.group;
    const at = node.clock.now();
    const record = holdRecord({ kind: "restored", clusterId: clusterId("old"), at, backupAt: at });
    view.absorb([{ row: "record", place: holdPlace, record }]);
    // A restored node stores no events from before its first entry.
    const restoredAt = ((await view.eventsAfter(logIndex(0), 99)) as { through: number }).through;
    const eventsAfter = view.eventsAfter.bind(view);
    view.eventsAfter = async (after, limit) =>
      after < restoredAt ? "too_old" : eventsAfter(after, limit);
    certificates = { server: at };
    deliver();

    await addSecret("on-hold");
    const place = { table: webhookTables.expiringCertificates.name, id: "n1" };
    await until("the job has run", () => view.record(place) !== undefined);
    await assertRefused(node.call("TestWebhook", { name: "hook" }), "cluster_on_hold");
    assert.equal((await status()).webhook?.state, "on_hold");
    assert.deepEqual(receiver.attempts, []);
    assert.deepEqual((await node.call("ResumeCluster", {})).webhooks, ["hook"]);

    assert.equal((await receiver.next("webhook.dropped")).event.detail?.["gaps"], 1);
    assert.deepEqual(seen("secret"), ["secret.created on-hold"]);
  });

  it("announce each stage of an expiry once, also under a new leader", async () => {
    await create({ eventTypes: ["secret.expiring"] });
    const first = deliver();
    await addSecret("key", "2026-02-15");
    await addSecret("typo", "2026-02-30");
    await untilScanned();
    assert.deepEqual(seen("secret"), ["secret.expiring typo"]);

    for (const days of [20, 1, 18, 5.5, 1]) {
      node.clock.advance(days * dayMs);
      await untilScanned();
    }
    await until(
      "all are noted",
      async () => (await status()).webhook?.delivered === receiver.deliveries.length,
    );
    await first.close();
    deliver();
    await untilScanned();

    const ofKey = receiver.deliveries.filter(({ event }) => event.detail?.["name"] === "key");
    assert.deepEqual(
      ofKey.map(({ event }) => event.detail?.["expired"]),
      [false, false, false, true],
    );
    assert.equal(seen("secret").length, 5);
  });

  it("announce a failing backup and an expiring certificate once", async () => {
    await announceOn(node);
    await create();
    certificates = { peer: node.clock.now() + 3 * dayMs };
    deliver();

    for (const consecutive of [1, 2]) {
      await changeRecords(callOn(node), (records) => {
        const failure = { at: consecutive, message: "no space", consecutive };
        const schedule = { clusterId: "cluster-1", sequence: consecutive, failure };
        records.put(backupTables.backupSchedule, "schedule", schedule);
      });
      await untilScanned();
    }

    const { summary } = (await receiver.next("certificate.expiring")).event.detail ?? {};
    assert.equal(summary, "The peer certificate of node n1 expires at 2026-01-04T00:00:00Z.");
    await untilScanned();
    assert.deepEqual(
      [...seen("backup"), ...seen("cert")],
      ["backup.failed", "certificate.expiring"],
    );
  });

  it("announce rotations that succeed, fail and are overdue", async () => {
    const target = new ScriptedTarget();
    const rotating = await rotatingNode(target);
    ({ node } = rotating);
    await create({ eventTypes: ["rotation.*", "secret.changed"] });
    deliver();

    await rotating.rotate({ rotationRules: { automaticallyAfterDays: 1 } });
    await rotating.settle();
    await receiver.next("rotation.succeeded");
    assert.deepEqual(receiver.seen(), ["secret.changed db", "rotation.succeeded db"]);
    node.clock.advance(3 * dayMs);
    await receiver.next("rotation.overdue");
    target.at = () => {
      throw new RotationError("kept", "The target echoes hunter2.");
    };
    await rotating.settle();
    assert.doesNotMatch((await receiver.next("rotation.failed")).body, /hunter2/);
    assert.deepEqual(seen("rotation.overdue"), ["rotation.overdue db"]);
  });

  it("announce a replicated secret in its primary region only, and a region that lags", async () => {
    const fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    const [home, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
    for (const { parts: services } of [home, europe]) {
      await create({ eventTypes: ["secret.created", "secret.changed", "region.*"] }, { services });
      deliver(services);
    }
    const value = (number: number) => ({
      clientRequestToken: token(number),
      secretString: `v${number}`,
    });

    await home.call("CreateSecret", {
      name: "db",
      ...value(1),
      addReplicaRegions: [{ region: "eu-west-1" }],
    });
    await fleet.settle();
    await home.call("PutSecretValue", { secretId: "db", ...value(2) });
    await fleet.settle();
    await europe.call("CreateSecret", { name: "own", ...value(3) });
    await home.call("PutSecretValue", { secretId: "db", ...value(4) });
    fleet.clock.advance(301_000);

    assert.equal(
      (await receiver.next("region.lagging")).event.detail?.["targetRegion"],
      "eu-west-1",
    );
    await until(
      "all arrive",
      () => seen("secret").length >= 4 && seen("secret.created own").length > 0,
    );
    assert.deepEqual(seen("secret").sort(), [
      "secret.changed db",
      "secret.changed db",
      "secret.created db",
      "secret.created own",
    ]);
  });

  it("reject bad input without repeating the URL, and stop when deleted", async () => {
    for (const [bad, message] of [
      [{ url: "T0KEN" }, /needs an https/],
      [{ url: "https://me:T0KEN@example.com/" }, /without a user name/],
      [{ url: "http://example.com/T0KEN" }, /must use TLS/],
      [{ eventTypes: ["rotation"] }, /no event type "rotation"/],
      [{ caCertificates: "none" }, /PEM/],
    ] as const) {
      await assert.rejects(
        create(bad),
        (error: Error) => message.test(error.message) && !error.message.includes("T0KEN"),
      );
    }
    for (let count = 1; count < 20; count += 1) {
      await create({ name: `n${count}`, eventTypes: ["backup.*"] });
    }
    await create();
    await assertRefused(create(), "webhook_exists");
    await assertRefused(create({ name: "more" }), "too_many_webhooks");
    deliver();
    await addSecret("a");
    await receiver.next();

    await node.call("DeleteWebhook", { name: "hook" });
    await addSecret("b");
    await assertRefused(status(), "webhook_not_found");
    await create({ url: `${receiver.url}/new` });
    await addSecret("c");

    assert.equal((await receiver.next()).path, "/hook/new");
    assert.deepEqual(receiver.seen(), ["secret.created a", "secret.created c"]);
  });

  it("checkpoint without invalidating the caches of principals", async () => {
    await create();
    const { recordRevision } = node.group.view.counters();
    deliver();

    await addSecret("a");
    await until("it is noted", async () => (await status()).webhook?.delivered === 1);

    assert.equal(node.group.view.counters().recordRevision, recordRevision);
  });
});
