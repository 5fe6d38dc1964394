// The same webhook in two regions, through a failover, a return and a failback.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { logIndex, nodeId } from "../../../src/base/ids.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { eventViews } from "../../../src/features/watch/live-watch.ts";
import { WebhookDelivery } from "../../../src/features/webhooks/delivery.ts";
import { webhookHandlers } from "../../../src/features/webhooks/handlers.ts";
import { versionToken } from "../replication/fleet-in-process.ts";
import { allow, deny, from, ProtectedFleet } from "../replication/protected-fleet.ts";
import { administrator } from "../../core/services/service-node.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { until } from "../../support/waiting.ts";
import { later, systemClock } from "../../../src/base/clock.ts";
import { webhookNames } from "../../../src/core/services/webhook-records.ts";
import { RegionInProcess } from "../replication/region-in-process.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;
let receiver: WebhookReceiver;
let markers = 0;

/** Replaces the webhook of both regions. */
async function createWebhook(principal = administrator) {
  const name = "hook";
  if (webhookNames(america.group.view).includes(name)) {
    await america.call("DeleteWebhook", { name });
  }
  await regions.settle();
  await america.call("CreateWebhook", { name, url: receiver.url }, principal);
  await regions.settle();
}

/**
 * Runs a region's senders until they have no backlog, and returns what arrived. Between these
 * calls, events wait as they do while the receiver is down.
 */
async function deliverAll(region: RegionInProcess): Promise<readonly string[]> {
  const first = receiver.deliveries.length;
  const ignore = (): void => undefined;
  const delivery = new WebhookDelivery(
    {
      clock: systemClock,
      later,
      services: region.parts,
      wire: (await region.pushParts()).wire,
      log: { notice: ignore, warn: ignore, error: ignore },
      nodeId: nodeId(`${region.name}-n1`),
      clusterId: region.service.clusterId,
      dispatcher: new Dispatcher(region.parts, webhookHandlers),
      memberReports: async () => new Map(),
      expiringCertificates: () => ({}),
      onJobError: (error) => assert.fail(error as Error),
    },
    { tickMs: 12, scanMs: 60_000, retry: { firstMs: 4, mostMs: 20 } },
  );
  // The second marker is in a later page than the backlog, and follows the notice of its losses.
  for (const name of [`marker-${(markers += 1)}`, `marker-${(markers += 1)}`]) {
    await region.call("CreateSecret", { name, clientRequestToken: versionToken(0) });
    await until("the marker arrives", () => receiver.seen().includes(`secret.created ${name}`));
  }
  await delivery.close();
  return receiver.deliveries.slice(first).flatMap(({ event: { detail = {} } }) => {
    const { type, name = "", versionId, restated } = detail as Record<string, string | undefined>;
    if (name.startsWith("marker") || type === "region.lagging") return [];
    const version = versionId && Number(versionId.slice(-12));
    return [[type, name, version, restated && "restated"].filter(Boolean).join(" ")];
  });
}

async function put(region: RegionInProcess, name: string, number: number): Promise<void> {
  regions.fleet.clock.advance(1_000);
  const request = { secretId: `app/${name}`, clientRequestToken: versionToken(number) };
  await region.call("PutSecretValue", { ...request, secretString: `value ${number}` });
}

function setLink(state: "up" | "down"): void {
  regions.fleet.network = (sent, deliver) =>
    state === "up" ? deliver(sent.body) : Promise.reject(new RegionUnreachable("no link"));
}

const failOver = () => europe.call("FailOver", { from });

async function failBack(): Promise<void> {
  await europe.call("FailBack", {});
  await regions.settle();
}

describe("the same webhook in two regions", () => {
  beforeEach(async () => {
    [regions, receiver] = [await ProtectedFleet.open(), await WebhookReceiver.start()];
    ({ america, europe } = regions);
    await regions.protect({ prefix: "app/" });
    for (const name of ["app/a", "app/b"]) {
      await regions.create(name, { clientRequestToken: versionToken(1) });
    }
    await regions.settle();
    regions.fleet.clock.advance(2 * dayMs);
    await createWebhook();
  });

  afterEach(() => receiver[Symbol.asyncDispose]());

  it("announces the gap of a failover, and the changes that the lost region may have kept", async () => {
    await put(america, "a", 2);
    await regions.settle();
    await failOver();
    await put(europe, "b", 3);

    assert.deepEqual(await deliverAll(europe), [
      "secret.changed app/b 3",
      "secret.changed app/a 2 restated",
      "webhook.dropped",
    ]);
  });

  const returns: Record<string, () => Promise<unknown>> = {
    "before it has heard of the failover": () => Promise.resolve(),
    "as a replica": () => regions.settle(),
    "after the failback": () => regions.settle().then(failBack),
  };
  for (const [when, comeBack] of Object.entries(returns)) {
    it(`announces no orphan from a region that returns, ${when}`, async () => {
      await put(america, "b", 2);
      await failOver();
      await put(europe, "b", 3);
      await deliverAll(europe);
      await comeBack();

      assert.deepEqual(await deliverAll(america), [
        "secret.changed app/b 3 restated",
        "webhook.dropped",
      ]);
    });
  }

  it("announces no orphan of a secret that the other region has purged", async () => {
    await put(america, "b", 2);
    await failOver();
    await europe.call("DeleteSecret", { secretId: "app/b", forceDeleteWithoutRecovery: true });
    await regions.settle();

    assert.deepEqual(await deliverAll(america), ["webhook.dropped"]);
  });

  it("does not repeat a purge that is the first it hears of the failover", async () => {
    await failOver();
    await europe.call("DeleteSecret", { secretId: "app/b", forceDeleteWithoutRecovery: true });
    await europe.push(from);

    assert.deepEqual(await deliverAll(america), ["webhook.dropped"]);
  });

  it("announces no change of a tagged secret that is only handed over", async () => {
    await america.call("TagResource", { secretId: "app/a", tags: [{ key: "team", value: "a" }] });
    await regions.settle();
    await america.call("SwitchOver", { to: europe.name });
    await regions.settle();

    assert.deepEqual(await deliverAll(europe), []);
  });

  it("announces a gap if its last event is about a secret that is gone", async () => {
    setLink("down");
    await failOver();
    await europe.call("DeleteSecret", { secretId: "app/b", forceDeleteWithoutRecovery: true });
    await put(america, "b", 2);
    assert.deepEqual(await deliverAll(america), ["secret.changed app/b 2"]);

    setLink("up");
    await regions.settle();

    assert.deepEqual(await deliverAll(america), ["webhook.dropped"]);
  });

  it("corrects what a region announced while it was cut off", async () => {
    setLink("down");
    await failOver();
    await put(america, "a", 2);
    await america.call("DeleteSecret", { secretId: "app/b" });
    assert.deepEqual(await deliverAll(america), [
      "secret.changed app/a 2",
      "secret.deleted app/b 1",
    ]);

    setLink("up");
    await regions.settle();

    assert.deepEqual(await deliverAll(america), [
      "secret.changed app/a 1 restated",
      // The new primary region has repeated the deletion.
      "secret.deleted app/b 1 restated",
    ]);
  });

  it("corrects a deletion that the new primary region does not repeat", async () => {
    setLink("down");
    await failOver();
    await america.call("DeleteSecret", { secretId: "app/b" });
    assert.deepEqual(await deliverAll(america), ["secret.deleted app/b 1"]);
    await put(europe, "b", 2);

    setLink("up");
    await regions.settle();

    assert.deepEqual(await deliverAll(america), ["secret.changed app/b 2 restated"]);
  });

  it("loses no event in a switchover, unless the new primary region overtakes it", async () => {
    await put(america, "a", 2);
    await put(america, "b", 2);
    await regions.settle();
    await america.call("SwitchOver", { to: europe.name });
    await regions.settle();
    await put(europe, "b", 3);

    assert.deepEqual(await deliverAll(europe), ["secret.changed app/b 3"]);
    assert.deepEqual(await deliverAll(america), [
      "secret.changed app/a 2",
      "secret.changed app/b 3 restated",
      "webhook.dropped",
    ]);
  });

  it("loses no event of a secret whose replica is removed, or that is purged", async () => {
    await regions.create("other", { addReplicaRegions: [{ region: europe.name }] });
    await regions.settle();
    await put(america, "a", 2);
    await america.call("DeleteSecret", { secretId: "app/a", forceDeleteWithoutRecovery: true });
    const removeReplicaRegions = [europe.name];
    await america.call("RemoveRegionsFromReplication", { secretId: "other", removeReplicaRegions });
    await regions.settle();

    const types = (await deliverAll(america)).map((event) => event.split(" ", 2).join(" "));
    assert.deepEqual(types, [
      "secret.created other",
      "secret.changed app/a",
      "secret.purged app/a",
    ]);
    assert.deepEqual(await deliverAll(europe), []);
  });

  it("corrects an orphan that a region restores from a backup", async () => {
    await put(america, "b", 2);
    const backup = america.keep();
    await failOver();
    await put(europe, "b", 3);
    america = await regions.fleet.restore(america, backup);
    // A real restore continues the log far ahead of the backup's.
    america.group.view.absorb([], logIndex(1_000_000_000));
    await regions.fleet.introduce(europe, america);
    await regions.settle();

    assert.deepEqual(await deliverAll(america), ["secret.changed app/b 3 restated"]);
  });

  it("waits only once for a region that does not respond", async () => {
    await put(america, "a", 2);
    await regions.settle();
    await failOver();
    let calls = 0;
    regions.fleet.network = () => new Promise(() => (calls += 1));

    assert.deepEqual(await deliverAll(europe), [
      "secret.changed app/a 2 restated",
      "webhook.dropped",
    ]);
    assert.equal(calls, 1);
  });

  it("restates nothing of a secret that its creator may no longer see", async () => {
    const hidden = { StringEquals: { "secretsmanager:ResourceTag/hidden": "yes" } };
    const bob = await regions.user("bob", allow("*"), deny("*", "*", hidden));
    await regions.settle();
    await createWebhook(bob);
    await failOver();
    await europe.call("TagResource", {
      secretId: "app/b",
      tags: [{ key: "hidden", value: "yes" }],
    });
    await put(europe, "b", 3);
    await regions.settle();

    assert.deepEqual(await deliverAll(america), []);
  });

  it("restates again if the secret changes during the delivery", async () => {
    await put(america, "b", 2);
    await failOver();
    let isChanged = false;
    regions.fleet.network = async (sent, deliver) => {
      if (!isChanged && receiver.seen().includes("secret.changed app/b")) {
        isChanged = true;
        await put(europe, "b", 3);
      }
      return deliver(sent.body);
    };

    assert.deepEqual(await deliverAll(america), [
      "secret.changed app/b 1 restated",
      "secret.changed app/b 3 restated",
      "webhook.dropped",
    ]);
  });

  it("reveals nothing of a failover to a creator who may not see the secrets", async () => {
    const bob = await regions.user(
      "bob",
      allow("*"),
      deny("*", "arn:aws:secretsmanager:*:*:secret:app/*"),
    );
    await put(america, "a", 2);
    await regions.settle();
    await createWebhook(bob);
    await failOver();

    assert.deepEqual(await deliverAll(europe), []);
  });

  it("restates no successor of a secret that its creator may not see", async () => {
    const tags = [{ key: "hidden", value: "yes" }];
    const hidden = { StringEquals: { "secretsmanager:ResourceTag/hidden": "yes" } };
    const bob = await regions.user("bob", allow("*"), deny("*", "*", hidden));
    await regions.settle();
    await createWebhook(bob);
    await regions.create("own");
    await deliverAll(america);
    regions.fleet.clock.advance(1_000);
    await europe.call("CreateSecret", {
      name: "own",
      secretString: "theirs",
      clientRequestToken: versionToken(3),
      tags,
      addReplicaRegions: [{ region: from }],
      forceOverwriteReplicaSecret: true,
    });
    await regions.settle();

    assert.equal(await america.value("own"), "theirs");
    assert.deepEqual(await deliverAll(america), []);
  });

  it("does not show a move to watchers", async () => {
    const { view } = europe.group;
    await failOver();
    const page = await view.eventsAfter(logIndex(0), 99);
    assert.ok(page !== "too_old");

    const shown = eventViews({ clusterId: europe.service.clusterId, region: europe.name }, page);

    assert.equal(page.events.at(-1)?.event.kind, "taken_over");
    assert.deepEqual(
      shown.map(({ event }) => event.kind),
      ["created", "created"],
    );
  });
});
