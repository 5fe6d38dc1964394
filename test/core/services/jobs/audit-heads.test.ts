import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { AuditHeadReport, type AuditHead } from "../../../../src/core/services/jobs/audit-heads.ts";
import { nodeCaller } from "../../../../src/core/services/node-caller.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { assertRefused, serviceNode, type ServiceNode } from "../service-node.ts";

const headAt = (seq: number, chain = "a"): AuditHead => ({
  chainId: `n1/${chain}`,
  seq,
  hash: String(seq % 10).repeat(64),
});

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
});

async function note(head: AuditHead, by = "n1"): Promise<void> {
  const caller = nodeCaller(node.parts, nodeId(by), { deadlineMs: 5_000 });
  await node.dispatcher.call("NoteAuditHead", caller, head);
}

describe("the heads of audit trails", () => {
  it("are kept by the region, one of each trail, and never go back", async () => {
    await note(headAt(3));
    await note(headAt(7));
    await note(headAt(5));
    await note(headAt(1, "b"));

    const { heads, publicKey } = await node.call("ListAuditHeads", {});

    assert.match(publicKey ?? "", /^[0-9a-f]{64}$/);
    const notedAt = node.clock.now();
    assert.deepEqual(heads, [
      { nodeId: "n1", ...headAt(7), notedAt },
      { nodeId: "n1", ...headAt(1, "b"), notedAt },
    ]);
  });

  it("are noted by the node whose trail it is, and by no other", async () => {
    await note(headAt(3));

    await assertRefused(note(headAt(9_000_000), "n2"), "access_denied");

    const { heads } = await node.call("ListAuditHeads", {});
    assert.deepEqual(heads, [{ nodeId: "n1", ...headAt(3), notedAt: node.clock.now() }]);
  });

  it("are noted by nodes, and by nobody else", async () => {
    await assertRefused(node.call("NoteAuditHead", headAt(3)), "access_denied");
  });
});

describe("AuditHeadReport", () => {
  let timers: SetTimers;
  let told: number[];
  let signed: number[];
  let recalled: number[];
  let isCutOff: boolean;
  let seq: number;
  let isRefused: boolean;
  let report: AuditHeadReport;
  beforeEach(() => {
    timers = new SetTimers();
    told = [];
    signed = [];
    recalled = [];
    isCutOff = false;
    seq = 0;
    isRefused = false;
    report = new AuditHeadReport({
      head: () => headAt(seq),
      committed: async () => {
        if (isCutOff) throw refuseCall("no_leader", {});
        return headAt(7);
      },
      recall: async (head) => {
        recalled.push(head.seq);
      },
      sign: async () => {
        signed.push(seq);
      },
      send: async (head) => {
        if (isRefused) throw refuseCall("no_leader", {});
        told.push(head.seq);
      },
      clock: node.clock,
      later: timers.later,
      onJobError: (error) => {
        throw error;
      },
    });
  });

  async function afterSecond(): Promise<void> {
    node.clock.advance(1_000);
    await timers.run();
  }

  it("tells ten seconds after the last time, if there is anything new", async () => {
    seq = 1;
    await afterSecond();
    seq = 2;
    for (let second = 0; second < 9; second += 1) await afterSecond();
    assert.deepEqual(told, [1]);

    await afterSecond();
    for (let second = 0; second < 30; second += 1) await afterSecond();
    assert.deepEqual(told, [1, 2]);
    assert.deepEqual(signed, told);
  });

  it("signs and tells nothing before the trail has what the region knew of it, once", async () => {
    seq = 8;
    isCutOff = true;
    await afterSecond();
    assert.deepEqual([recalled, signed, told], [[], [], []]);

    isCutOff = false;
    await afterSecond();
    seq = 9;
    await report.close();
    assert.deepEqual(recalled, [7]);
    assert.deepEqual(told, [8, 9]);
  });

  it("tells sooner when there are a thousand more, again when it was refused, and at the end", async () => {
    seq = 1;
    await afterSecond();
    seq = 1_001;
    isRefused = true;
    await afterSecond();
    isRefused = false;
    await afterSecond();
    assert.deepEqual(told, [1, 1_001]);

    seq = 1_002;
    await report.close();
    assert.deepEqual(told, [1, 1_001, 1_002]);
  });
});
