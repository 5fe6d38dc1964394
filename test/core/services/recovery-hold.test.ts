import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { clusterId, nodeId } from "../../../src/base/ids.ts";
import { serveLinkCall } from "../../../src/features/replication/receiving/serve-link-call.ts";
import { RegionLinks } from "../../../src/features/replication/sending/region-links.ts";
import { ownFeatureLevel } from "../../../src/core/machine/feature-level.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { KeyJob } from "../../../src/core/services/keys/key-job.ts";
import { PurgeJob } from "../../../src/core/services/jobs/purge-job.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import { holdPlace, holdRecord } from "../../../src/core/storage/new-cluster.ts";
import { FleetInProcess } from "../../features/replication/fleet-in-process.ts";
import { rotatingNode, ScriptedTarget } from "../../features/rotation/scripted-rotation.ts";
import { SetTimers } from "../../support/set-timers.ts";
import type { SoloRaftGroup } from "../../support/solo-raft-group.ts";
import {
  assertRefused,
  serviceNode,
  stranger,
  withDeletedSecret,
  type ServiceNode,
} from "./service-node.ts";
import { isOnHold } from "../../../src/core/storage/recovery-hold.ts";

function putOnHold({ group }: { readonly group: SoloRaftGroup }): void {
  const at = group.stateTime();
  const record = holdRecord({ kind: "restored", clusterId: clusterId("old"), at, backupAt: at });
  group.view.absorb([{ row: "record", place: holdPlace, record }]);
}

function leading({ parts }: ServiceNode, timers: SetTimers) {
  return {
    services: parts,
    caller: (options: { readonly deadlineMs: number }) => nodeCaller(parts, nodeId("n1"), options),
    later: timers.later,
    onJobError: (error: unknown) => assert.fail(String(error)),
  };
}

describe("a cluster on hold", () => {
  it("changes no password at a rotation target until it is resumed, and says which it would", async () => {
    const target = new ScriptedTarget();
    const rotating = await rotatingNode(target);
    const { node } = rotating;
    await rotating.rotate({ rotationRules: { automaticallyAfterDays: 1 } });
    await rotating.settle();
    const before = target.password;
    putOnHold(node);

    await rotating.after(3 * dayMs);
    await assertRefused(rotating.rotate(), "cluster_on_hold");
    await assertRefused(node.call("RetryRotation", { secretId: "db" }), "cluster_on_hold");
    const { rotations, resumed } = await node.call("ResumeCluster", { dryRun: true });
    await rotating.after(60_000);

    assert.equal(target.password, before);
    assert.equal(await rotating.valueAt("AWSCURRENT"), before);
    assert.deepEqual(
      [resumed, rotations?.dueCount, rotations?.secrets?.[0]?.name],
      [false, 1, "db"],
    );

    assert.equal((await node.call("ResumeCluster", {})).resumed, true);
    await rotating.settle();
    assert.notEqual(target.password, before);
    await rotating.assertInStep();
  });

  it("purges no deleted secret until it is resumed", async () => {
    const [node, timers] = [await serviceNode(), new SetTimers()];
    const upkeep = new PurgeJob({
      ...leading(node, timers),
      isTimeConfirmed: () => true,
      onTimeGap: () => undefined,
    });
    await withDeletedSecret(node);
    putOnHold(node);
    const purges = async () => (await node.call("ResumeCluster", { dryRun: true })).purges;
    assert.deepEqual([(await purges())?.count, (await purges())?.dueCount], [1, 0]);

    node.clock.advance(31 * dayMs);
    await timers.run();
    assert.notEqual(node.group.view.secret("gone"), undefined);
    assert.equal((await purges())?.dueCount, 1);

    await node.call("ResumeCluster", {});
    upkeep.poll();
    await timers.run();
    assert.equal(node.group.view.secret("gone"), undefined);
  });

  it("destroys no key, and does not count the hold towards a key's waiting period", async () => {
    const [node, timers] = [await serviceNode(), new SetTimers()];
    const addresses = { peer: "h:1", grpc: "h:2", https: "h:3" };
    const announced = { nodeId: nodeId("n1"), addresses, featureLevel: ownFeatureLevel };
    await node.group.propose({ kind: "announce_member", ...announced });
    const upkeep = new KeyJob(leading(node, timers));
    const { keyMetadata } = await node.call("CreateKey", { aliasName: "alias/old" });
    const keyId = keyMetadata?.keyId ?? "";
    await node.call("ScheduleKeyDeletion", { keyId, pendingWindowInDays: 7 });
    const stateAfter = async (days: number) => {
      for (let day = 0; day < days; day += 1) {
        node.clock.advance(dayMs);
        await timers.run();
      }
      return (await node.call("DescribeKey", { keyId })).keyMetadata?.keyState;
    };
    putOnHold(node);

    assert.equal(await stateAfter(10), "PendingDeletion");
    const { keyDeletions, keyDeletionNames } = await node.call("ResumeCluster", {});
    assert.deepEqual(keyDeletions, [keyId]);
    assert.deepEqual(keyDeletionNames, ["alias/old"]);
    assert.equal(await stateAfter(6), "PendingDeletion");
    assert.equal(await stateAfter(3), "Destroyed");
    await upkeep.close();
  });

  it("neither calls nor answers another region until it is resumed", async () => {
    const fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    const [america, timers] = [fleet.region("us-east-1"), new SetTimers()];
    let calls = 0;
    const links = new RegionLinks({
      service: america.service,
      fetchLatest: america.fetchLatest,
      wire: {
        ask: (to, call, request) => {
          calls += 1;
          return fleet.ask(america.name, to.region, { call, request });
        },
      },
      later: timers.later,
      onJobError: (error) => assert.fail(String(error)),
    });
    const incoming = { call: "offer", certificate: {} as never, readBody: () => assert.fail() };
    putOnHold(america);

    links.poll();
    await timers.run();
    assert.equal(calls, 0);
    await assertRefused(serveLinkCall(america.service, incoming), "cluster_on_hold");

    america.group.view.absorb([{ row: "record", place: holdPlace, record: undefined }]);
    links.poll();
    await timers.run();
    assert.notEqual(calls, 0);
    await links.close();
  });

  it("stays on hold for a caller without the right, and while the plan would be incomplete", async () => {
    const node = await serviceNode();
    putOnHold(node);

    await assertRefused(node.call("ResumeCluster", {}, stranger), "access_denied");
    node.group.view.isIndexComplete = () => false;
    assert.equal((await node.call("ResumeCluster", {})).indexing, true);
    assert.ok(isOnHold(node.group.view));

    node.group.view.isIndexComplete = () => true;
    assert.equal((await node.call("ResumeCluster", {})).resumed, true);
    assert.deepEqual(await node.call("ResumeCluster", {}), { resumed: false });
  });
});
