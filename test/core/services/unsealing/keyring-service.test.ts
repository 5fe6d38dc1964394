import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { createKeyring } from "../../../../src/core/crypto/open-keyring.ts";
import { SecretKey } from "../../../../src/core/crypto/secret-key.ts";
import { KeyringService } from "../../../../src/core/services/unsealing/keyring-service.ts";
import { keyInHand } from "../../../support/key-in-hand.ts";
import { numberedEntropy } from "../../../support/numbered-entropy.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { SoloRaftGroup } from "../../../support/solo-raft-group.ts";
import { home, unsealKeyOf } from "../service-node.ts";

describe("KeyService", () => {
  it("on a leader gives a region its keys, and opens them", async () => {
    const { group, keys } = service();

    await keys.poll();

    assert.deepEqual(keys.status(), { kind: "open" });
    assert.equal(keys.keyring()?.defaultKeyId, group.view.keyring()?.defaultKey.keyId);
    assert.deepEqual(
      group.proposed.map(({ kind }) => kind),
      ["initialize_keys"],
    );
  });

  it("stays sealed after an unexpected error, and tries again", async () => {
    const timers = new SetTimers();
    const { group, keys } = service({ timers });
    const propose = group.propose.bind(group);
    group.propose = () => Promise.reject(new TypeError("hunter2"));

    await assert.rejects(keys.poll(), TypeError);
    assert.deepEqual(keys.status(), {
      kind: "locked",
      reason: "unsealing failed with an internal error, which its log names",
    });

    group.propose = propose;
    await timers.run();
    assert.deepEqual(keys.status(), { kind: "open" });
  });

  it("proposes once, however often it is polled meanwhile and afterwards", async () => {
    const { group, keys } = service();
    const propose = group.propose.bind(group);
    let proposals = 0;
    group.propose = async (command) => {
      proposals += 1;
      await Promise.resolve();
      return propose(command);
    };

    await Promise.all([keys.poll(), keys.poll()]);
    await keys.poll();

    assert.equal(proposals, 1);
  });

  it("on a follower waits, and opens what the leader made", async () => {
    const leader = service();
    const follower = service({ peer: leader.group });
    follower.group.follow();

    await follower.keys.poll();
    const before = follower.keys.status();
    await leader.keys.poll();
    await follower.keys.poll();

    assert.deepEqual(before, { kind: "locked", reason: "the region has no keys yet" });
    assert.deepEqual(follower.keys.status(), { kind: "open" });
    assert.deepEqual(follower.group.proposed, []);
  });

  it("takes the keys that were there first, when another leader was faster", async () => {
    const { group, keys } = service();
    const first = createKeyring({
      ...home,
      unsealKey: unsealKeyOf(9),
      now: new SetClock().now(),
      entropy: numberedEntropy("faster"),
    });
    group.beforeNextApply(() => {
      group.view.absorb([{ row: "keyring", record: first }]);
    });

    await keys.poll();

    assert.equal(keys.keyring()?.defaultKeyId, first.defaultKey.keyId);
  });

  it("tries again after a proposal that was refused or lost", async () => {
    const { group, keys } = service();
    const propose = group.propose.bind(group);
    for (const error of [
      refuseCall("no_leader", {}),
      refuseCall("outcome_unknown", { reason: "timed_out" }),
    ]) {
      group.propose = () => Promise.reject(error);
      await keys.poll();
      assert.equal(keys.status().kind, "locked");
    }
    group.propose = propose;

    await keys.poll();

    assert.deepEqual(keys.status(), { kind: "open" });
  });

  it("throws what is no refusal", async () => {
    const { group, keys } = service();
    group.propose = () => Promise.reject(new Error("the disk is gone"));

    await assert.rejects(keys.poll(), /the disk is gone/);
  });

  it("without an unseal key stays locked, and proposes nothing", async () => {
    const { group, keys } = service({ unsealKey: undefined });

    await keys.poll();

    assert.deepEqual(keys.status(), {
      kind: "locked",
      reason: 'the region has no keys yet: run "holdfast cluster init"',
    });
    assert.equal(keys.keyring(), undefined);
    assert.deepEqual(group.proposed, []);
  });

  it("with a wrong unseal key stays locked, and says so", async () => {
    const leader = service();
    await leader.keys.poll();
    const wrong = service({ peer: leader.group, unsealKey: unsealKeyOf(8) });

    await wrong.keys.poll();
    await wrong.keys.poll();

    assert.deepEqual(wrong.keys.status(), {
      kind: "locked",
      reason: "its unseal key is not the one that the region's keys were sealed with",
    });
    assert.deepEqual(wrong.group.proposed, []);
  });

  it("tries a keyring that does not open once, not at every poll", async () => {
    const leader = service();
    await leader.keys.poll();
    const record = leader.group.view.keyring();
    assert.ok(record);
    let looks = 0;
    const watched = {
      ...record,
      get unsealCommitment() {
        looks += 1;
        return record.unsealCommitment;
      },
    };
    leader.group.view.absorb([{ row: "keyring", record: watched }]);
    const wrong = service({ peer: leader.group, unsealKey: unsealKeyOf(8) });

    await wrong.keys.poll();
    const looksOnce = looks;
    await wrong.keys.poll();

    assert.ok(looksOnce > 0);
    assert.equal(looks, looksOnce);
  });

  it("tells damage from a wrong key", async () => {
    const leader = service();
    await leader.keys.poll();
    const record = leader.group.view.keyring();
    assert.ok(record);
    const damaged = { ...record, sealedRootKey: record.sealedFingerprintKey };
    leader.group.view.absorb([{ row: "keyring", record: damaged }]);
    const late = service({ peer: leader.group });

    await late.keys.poll();

    const status = late.keys.status();
    assert.ok(status.kind === "locked");
    assert.match(status.reason, /keyring is corrupt/);
  });

  it("tries again by itself after a while, ever more seldom, until the key fits", async () => {
    const leader = service();
    await leader.keys.poll();
    const timers = new SetTimers();
    const key = new Uint8Array(32).fill(8);
    const late = service({ peer: leader.group, unsealKey: SecretKey.take(key), timers });
    await late.keys.poll();
    await timers.run();
    const [wait = 0] = timers.waits;

    key.fill(9);
    await timers.run();

    assert.ok(wait > 1_000 && wait <= 2_000, String(wait));
    assert.deepEqual(late.keys.status(), { kind: "open" });
    assert.deepEqual(timers.waits, []);
  });

  it("drops the keys when it is locked, and takes them up again only when it is told to", async () => {
    const { keys } = service();
    await keys.poll();
    const ring = keys.keyring();

    keys.lock();
    await keys.poll();

    assert.equal(keys.keyring(), undefined);
    assert.throws(() => ring?.sealPageToken(Uint8Array.of(1)), /a wiped key is not used/);
    await keys.unlockByItself();
    assert.deepEqual(keys.status(), { kind: "open" });
  });

  it("wipes the keyring when it is disposed of, and opens nothing after", async () => {
    const { keys } = service();
    await keys.poll();
    const ring = keys.keyring();

    keys[Symbol.dispose]();
    await keys.poll();

    assert.equal(keys.keyring(), undefined);
    assert.deepEqual(keys.status(), { kind: "locked", reason: "it is shutting down" });
    assert.throws(() => ring?.sealPageToken(Uint8Array.of(1)), /a wiped key is not used/);
  });
});

interface Choices {
  readonly peer?: SoloRaftGroup;
  readonly timers?: SetTimers;
  readonly unsealKey?: SecretKey | undefined;
}

function service(choices: Choices = {}) {
  const clock = new SetClock();
  const { timers } = choices;
  const group = new SoloRaftGroup(clock, choices.peer?.view);
  const unsealKey = "unsealKey" in choices ? choices.unsealKey : unsealKeyOf(9);
  const entropy = numberedEntropy("key service");
  return {
    group,
    keys: new KeyringService({ ...keyInHand(unsealKey, timers), group, home, clock, entropy }),
  };
}
