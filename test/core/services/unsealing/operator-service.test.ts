import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { epochMs, nodeId } from "../../../../src/base/ids.ts";
import type {
  KeyProof,
  NextSeal,
  OperatorResponse,
} from "../../../../src/contract/local/node-order.ts";
import { KeyringService } from "../../../../src/core/services/unsealing/keyring-service.ts";
import {
  keyFileSource,
  type UnsealKeySource,
} from "../../../../src/core/services/unsealing/unseal-key-sources.ts";
import {
  OperatorService,
  type SealOrder,
} from "../../../../src/core/services/unsealing/operator-service.ts";
import { serveSealProposal } from "../../../../src/core/services/unsealing/seal-change.ts";
import { encodeEnvelope } from "../../../../src/core/storage/codecs/command-codec.ts";
import { numberedEntropy } from "../../../support/numbered-entropy.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { SoloRaftGroup } from "../../../support/solo-raft-group.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { announceAll } from "../announced-members.ts";
import { home } from "../service-node.ts";

const threeOfFive: NextSeal = { kind: "shares", count: 5, threshold: 3 };
const passphrase = "correct horse battery";

describe("a region whose keys are made by hand", () => {
  it("has them once it is confirmed that the shares are kept, and any three open them", async () => {
    const first = operated();
    const { sealId, shares } = await first.prepare(threeOfFive);
    const before = first.group.view.keyring();

    const confirmed = await first.ask({ kind: "confirm_seal", sealId });
    const restarted = operated({ peer: first.group });
    const progress = [];
    for (const share of [shares[4], shares[0], shares[2]]) {
      progress.push((await restarted.unlock({ kind: "share", share: share ?? "" })).shares?.given);
    }

    assert.equal(before, undefined);
    assert.ok(confirmed.kind === "seal" && confirmed.seal.isOpen);
    assert.deepEqual(progress, [[5], [1, 5], []]);
    assert.deepEqual(restarted.keys.status(), { kind: "open" });
    assert.deepEqual(
      restarted.keys.keyring()?.defaultKeyId,
      first.group.view.keyring()?.defaultKey.keyId,
    );
  });

  it("has none when the confirmation does not come in time", async () => {
    const node = operated();
    const { sealId } = await node.prepare(threeOfFive);

    await node.timers.run(1);

    assert.match(await node.refusal({ kind: "confirm_seal", sealId }), /Nothing was changed/);
    assert.equal(node.group.view.keyring(), undefined);
  });
});

describe("a node that waits for shares", () => {
  it("stays locked with one too few, however often that is given", async () => {
    const { shares, node } = await waiting();

    for (const share of [shares[0], shares[1], shares[1], shares[0]]) {
      await node.unlock({ kind: "share", share: share ?? "" });
    }

    assert.equal(node.keys.keyring(), undefined);
    assert.deepEqual((await node.state()).shares?.given, [1, 2]);
  });

  it("names a share of another set and one that is none, and keeps what others gave", async () => {
    const { shares, node } = await waiting();
    const other = await waiting();
    await node.unlock({ kind: "share", share: shares[0] ?? "" });

    const refusals = [];
    for (const share of [other.shares[1] ?? "", "garbage", `${shares[1] ?? ""}x`]) {
      refusals.push(await node.refusal({ kind: "unlock", proof: { kind: "share", share } }));
    }

    assert.match(
      refusals[0] ?? "",
      /^Share 2 belongs to set [0-9a-f]{16}\. Enter a share of the region's current set/,
    );
    assert.match(refusals[1] ?? "", /^The share is malformed/);
    assert.match(refusals[2] ?? "", /^The share is malformed/);
    assert.deepEqual((await node.state()).shares?.given, [1]);
  });

  it("forgets them when nobody goes on", async () => {
    const { shares, node } = await waiting();
    await node.unlock({ kind: "share", share: shares[0] ?? "" });

    await node.timers.run(1);

    assert.deepEqual((await node.state()).shares?.given, []);
  });

  it("takes five wrong ones a minute, and then not even a right one", async () => {
    const { shares, node } = await waiting();
    const wrong: SealOrder = { kind: "unlock", proof: { kind: "share", share: "garbage" } };
    const right: SealOrder = { kind: "unlock", proof: { kind: "share", share: shares[0] ?? "" } };
    for (let tries = 0; tries < 5; tries += 1) {
      assert.match(await node.refusal(wrong), /^The share is malformed/);
    }

    assert.match(await node.refusal(right), /^Too many wrong keys were tried: wait 60 seconds/);
    node.clock.advance(60_001);

    assert.equal((await node.ask(right)).kind, "seal");
  });
});

describe("a new seal for the root key", () => {
  it("takes the place of the old one: what opened that opens nothing more", async () => {
    const { shares, node } = await waiting();
    const proofs = shares.slice(0, 3).map((share): KeyProof => ({ kind: "share", share }));
    const { sealId } = await node.prepare({ kind: "passphrase", passphrase }, proofs);
    const between = operated({ peer: node.group });
    for (const proof of proofs) await between.unlock(proof);

    await node.ask({ kind: "confirm_seal", sealId });
    const after = operated({ peer: node.group });

    assert.deepEqual(between.keys.status(), { kind: "open" }, "until then the old one opens");
    assert.match(await after.refusal({ kind: "unlock", proof: proofs[0] ?? own }), /a passphrase/);
    const wrong = { kind: "passphrase", passphrase: "correct horse batterie" } as const;
    assert.match(
      await after.refusal({ kind: "unlock", proof: wrong }),
      /^Failed to unseal: .* a different passphrase or key/,
    );
    assert.ok((await after.unlock({ kind: "passphrase", passphrase })).isOpen);
  });

  it("cannot be made without what opens the old one, not even on a node that is open", async () => {
    const { shares, node } = await waiting({ isOpen: true });
    const two = shares.slice(0, 2).map((share): KeyProof => ({ kind: "share", share }));
    const before = node.group.view.keyring();

    for (const proofs of [[], [own], two, [...two, ...two]]) {
      const order: SealOrder = { kind: "prepare_seal", proofs, next: threeOfFive };
      await node.refusal(order);
    }

    assert.ok(node.keys.keyring() !== undefined);
    assert.deepEqual(node.group.view.keyring(), before);
  });

  it("is void when another one was faster", async () => {
    const { shares, node } = await waiting();
    const proofs = shares.slice(0, 3).map((share): KeyProof => ({ kind: "share", share }));
    const slow = await node.prepare(threeOfFive, proofs);
    const fast = await node.prepare(threeOfFive, proofs);
    await node.ask({ kind: "confirm_seal", sealId: fast.sealId });

    const refusal = await node.refusal({ kind: "confirm_seal", sealId: slow.sealId });

    assert.match(refusal, /the new one does not apply/);
    assert.equal(node.group.view.keyring()?.sealId, fast.sealId);
  });

  it("goes from one key file to another, and each node opens with the new one", async () => {
    await using folder = await temporaryFolder();
    const [old, next] = ["old", "next"].map((name, place) => {
      const file = join(folder.path, name);
      writeFileSync(file, new Uint8Array(32).fill(place + 1), { mode: 0o600 });
      return file;
    }) as [string, string];
    const node = operated({ sources: [keyFileSource(old)] });
    await node.keys.poll();

    const { sealId } = await node.prepare({ kind: "key_file", file: next }, [own]);
    await node.ask({ kind: "confirm_seal", sealId });
    const behind = operated({ peer: node.group, sources: [keyFileSource(old)] });
    const moved = operated({ peer: node.group, sources: [keyFileSource(next)] });
    await behind.keys.poll();
    await moved.keys.poll();

    assert.equal(behind.keys.keyring(), undefined);
    assert.deepEqual(moved.keys.status(), { kind: "open" });
    assert.ok((await behind.unlock({ kind: "key_file", file: next })).isOpen);
  });

  it("is made on any node, and what travels to the leader opens nothing", async () => {
    const leader = operated();
    const follower = operated({ peer: leader.group });
    follower.group.follow((request) => serveSealProposal(leader.group, request));

    const first = await follower.prepare({ kind: "passphrase", passphrase });
    await follower.ask({ kind: "confirm_seal", sealId: first.sealId });
    const next = await follower.prepare(threeOfFive, [{ kind: "passphrase", passphrase }]);
    const { isOpen, sealId } = await follower.state({ kind: "confirm_seal", sealId: next.sealId });

    assert.deepEqual([isOpen, sealId], [true, next.sealId]);
    assert.equal(leader.group.view.keyring()?.sealId, next.sealId);
    assert.equal(leader.keys.keyring(), undefined, "nobody has shown it the keys");
    for (const share of next.shares.slice(2)) await leader.unlock({ kind: "share", share });
    assert.deepEqual(leader.keys.status(), { kind: "open" });
    const travelled = Buffer.concat(follower.group.forwarded.map(({ body }) => body));
    assert.equal(follower.group.forwarded.length, 2);
    for (const share of next.shares) {
      const { y } = secretPartOf(share);
      assert.ok(!travelled.includes(y) && !travelled.includes(passphrase));
    }
  });

  it("is not begun while nobody leads", async () => {
    const node = operated();
    node.group.follow();

    const order: SealOrder = { kind: "prepare_seal", proofs: [], next: threeOfFive };

    assert.match(await node.refusal(order), /^The region has no leader at the moment/);
  });

  it("is not taken from a node that hands over anything else", async () => {
    const { group } = operated();
    const command = { kind: "note_accesses", day: 1, reads: [] } as const;

    const answer = await serveSealProposal(group, {
      operation: "ProposeSeal",
      body: encodeEnvelope({ at: epochMs(1), command }),
      principal: new Uint8Array(),
      requestId: "1",
      deadlineMs: 1,
    });

    assert.deepEqual(answer, { ok: false, refusal: { code: "unknown_operation", facts: {} } });
    assert.deepEqual(group.proposed, []);
  });
});

describe("OperatorService", () => {
  it("locks the node at once, whatever is under way", async () => {
    const { node } = await waiting({ isOpen: true });
    const slow = node.ask({ kind: "prepare_seal", proofs: [], next: threeOfFive });

    const locking = node.ask({ kind: "lock" });

    assert.equal(node.keys.keyring(), undefined);
    await Promise.all([slow, locking]);
  });
});

/** The bytes of a share that say something of the key. */
function secretPartOf(share: string): { readonly y: Buffer } {
  return { y: Buffer.from(share.slice("hfshare-".length), "base64url").subarray(12, 44) };
}

const own: KeyProof = { kind: "own_source" };

interface Choices {
  readonly peer?: SoloRaftGroup;
  readonly sources?: readonly UnsealKeySource[];
}

let seeds = 0;

function operated({ peer, sources = [] }: Choices = {}) {
  const clock = new SetClock();
  const timers = new SetTimers();
  const group = new SoloRaftGroup(clock, peer?.view ?? announceAll());
  const entropy = numberedEntropy(`operator ${(seeds += 1)}`);
  const shared = { group, home, sources, clock, entropy, later: timers.later };
  const fail = (error: unknown): never => {
    throw error;
  };
  const keys = new KeyringService({ ...shared, onTrouble: () => undefined, onJobError: fail });
  const operator = new OperatorService({
    restartProblem: () => keys.tryUnsealing(shared.sources, "daily"),
    ...shared,
    keys,
    nodeId: nodeId("n1"),
    passphraseCostLog2: 15,
  });
  const ask = (order: SealOrder): Promise<OperatorResponse> => operator.answer(order);
  const state = async (order: SealOrder = { kind: "status" }) => {
    const answer = await ask(order);
    assert.ok(answer.kind === "seal", JSON.stringify(answer));
    return answer.seal;
  };
  return {
    group,
    clock,
    timers,
    keys,
    ask,
    state,
    unlock: (proof: KeyProof) => state({ kind: "unlock", proof }),
    refusal: async (order: SealOrder): Promise<string> => {
      const answer = await ask(order);
      assert.ok(answer.kind === "refused", JSON.stringify(answer));
      return answer.sentence;
    },
    prepare: async (next: NextSeal, proofs: readonly KeyProof[] = []) => {
      const answer = await ask({ kind: "prepare_seal", proofs, next });
      assert.ok(answer.kind === "prepared", JSON.stringify(answer));
      return answer;
    },
  };
}

/** A node of a region whose keys want three shares of five. */
async function waiting({ isOpen = false } = {}) {
  const founder = operated();
  const { sealId, shares } = await founder.prepare(threeOfFive);
  await founder.ask({ kind: "confirm_seal", sealId });
  return { shares, node: isOpen ? founder : operated({ peer: founder.group }) };
}
