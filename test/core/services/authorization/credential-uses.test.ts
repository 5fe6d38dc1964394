// When access keys and tokens were last used, at the price of one command for many of them.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { textOf, utf8 } from "../../../../src/base/bytes.ts";
import { nodeId, type EpochMs } from "../../../../src/base/ids.ts";
import { Plaintext } from "../../../../src/base/plaintext.ts";
import { OpenError } from "../../../../src/core/crypto/open-error.ts";
import { dayMs } from "../../../../src/core/secrets/limits.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import type { UsageBatch } from "../../../../src/core/services/authorization/credential-uses.ts";
import { nodeCaller } from "../../../../src/core/services/node-caller.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { assertRefused, serviceNode, type ServiceNode } from "../service-node.ts";
import { addUser, callOn } from "../access/known-user.ts";
import { AccessReport } from "../../../../src/core/services/notes/access-report.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

let node: ServiceNode;
let alice: Principal;
let timers: SetTimers;
beforeEach(async () => {
  node = await serviceNode();
  ({ principal: alice } = await addUser(node, "alice"));
  timers = new SetTimers();
});

function report(): AccessReport<UsageBatch> {
  return new AccessReport({
    notes: node.parts.access.uses,
    send: (batch, options) => {
      const caller = nodeCaller(node.parts, nodeId("n1"), options);
      return node.dispatcher.call("NoteCredentialUses", caller, batch);
    },
    group: node.group,
    clock: node.clock,
    below: () => 0,
    later: timers.later,
    onJobError: (error) => {
      throw error;
    },
  });
}

async function lastUsed(on = node): Promise<EpochMs | undefined> {
  const { credentials = [] } = await on.call("ListCredentials", { principal: "user/alice" });
  return credentials[0]?.lastUsedDate;
}

async function use(): Promise<void> {
  await assertRefused(node.call("ListSecrets", {}, alice), "access_denied");
}

const midnight = (): number => Math.floor(node.clock.now() / dayMs) * dayMs;

describe("the last use of a credential", () => {
  it("is told to the day, at once where it was, and everywhere after a report", async () => {
    assert.equal(await lastUsed(), undefined);
    await use();
    assert.equal(await lastUsed(), midnight());

    const other = await serviceNode({ peer: node, seed: "other" });
    assert.equal(await lastUsed(other), undefined);
    report();
    await timers.run();
    assert.equal(await lastUsed(other), midnight());
    assert.equal(node.parts.access.uses.batch(10), undefined);
  });

  it("costs one command a day, however often it is used", async () => {
    report();
    const before = node.group.proposed.length;
    for (let times = 0; times < 100; times += 1) await use();
    await timers.run();
    for (let times = 0; times < 100; times += 1) await use();
    await timers.run();
    assert.equal(node.group.proposed.length, before + 1);

    node.clock.advance(dayMs);
    await use();
    await timers.run();
    assert.equal(node.group.proposed.length, before + 2);
    assert.equal(await lastUsed(), midnight());
  });

  it("binds an access key of an earlier release to its principal", async () => {
    const { accessKeyId = "" } = await node.call("CreateAccessKey", { principal: "user/alice" });
    const kept = () => node.parts.access.known.accessKey(accessKeyId);
    const keyring = node.keys.keyring();
    assert.ok(keyring);
    using secret = Plaintext.take(utf8("secret"));
    const home = { id: accessKeyId, principal: undefined };
    const sealedSecret = keyring.sealAccessKey(home, secret);
    await changeRecords(callOn(node), (records) => {
      const key = kept();
      assert.ok(key);
      records.put(recordTables.accessKey, accessKeyId, { ...key, sealedSecret });
    });
    const opensFor = (principal: string) => {
      const key = kept();
      assert.ok(key);
      return textOf(keyring.openAccessKey({ ...key, principal }, key.sealedSecret).reveal());
    };
    assert.equal(opensFor("user/bob"), "secret");

    node.parts.access.uses.note({ ...alice, credential: accessKeyId });
    report();
    await timers.run();

    assert.equal(opensFor("user/alice"), "secret");
    assert.throws(() => opensFor("user/bob"), OpenError);
  });

  it("never goes back, nor ahead of the leader's clock, nor is told by anybody but nodes", async () => {
    const credentials = [alice.credential ?? ""];
    const byNode = nodeCaller(node.parts, nodeId("n1"), { deadlineMs: Infinity });
    const today = midnight() / dayMs;
    for (const day of [today + 9, today - 9]) {
      await node.dispatcher.call("NoteCredentialUses", byNode, { day, credentials });
      assert.equal(await lastUsed(), midnight());
    }
    const told = node.call("NoteCredentialUses", { day: today, credentials }, alice);
    await assertRefused(told, "access_denied");
  });
});
