// Somebody changes the trail of a whole node while it is stopped. The node goes on from what it
// finds, and soon the region has committed a newer end of that.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { readLink, type ChainHead } from "../../../src/core/audit/chain.ts";
import { linkAfter } from "../../core/audit/link-after.ts";
import { HoldfastClient } from "../../../src/client/client.ts";
import { verifyAudit } from "../../../src/node/offline/verify-audit.ts";
import { grpcFace } from "../../conformance/grpc-face.ts";
import { startWholeNode, untilServing, type WholeNode } from "../../conformance/one-node-region.ts";

/** Each line with its end. */
type Change = (lines: readonly string[]) => readonly string[];

/** Has the node write until the region knows more than `seq` records; gives what it knows. */
async function committedBeyond(whole: WholeNode, seq: number) {
  const { grpc, tls, credentials } = whole;
  const known = { ca: tls.cert, token: credentials.token };
  await using face = grpcFace(grpc, known);
  await untilServing(face);
  for (let each = 0; each < seq; each += 1) await face.call("DescribeSecret", { SecretId: "db" });
  // A node that stops tells the region at once.
  await whole.restart(() => undefined);
  await using again = grpcFace(grpc, known);
  await untilServing(again);
  using client = new HoldfastClient({ endpoints: [grpc], ...known });
  for (;;) {
    const { heads, publicKey } = await client.listAuditHeads();
    const { nodeId = "", chainId = "", seq: last = 0, hash = "" } = heads[0] ?? {};
    if (last > seq) return { heads: [{ nodeId, chainId, seq: last, hash }], publicKey };
    await pause(200);
  }
}

async function verifyAfter(change: Change): Promise<unknown> {
  await using whole = await startWholeNode();
  const folder = join(whole.folder, "rows-audit");
  const file = join(folder, "audit-n1-00000001.jsonl");
  await committedBeyond(whole, 3);
  let written = 0;
  await whole.restart(() => {
    const lines = readFileSync(file, "utf8").split(/(?<=\n)/);
    written = lines.length;
    writeFileSync(file, change(lines).join(""));
  });
  const known = await committedBeyond(whole, written);
  return await verifyAudit({ kind: "verify_audit", paths: [folder], ...known });
}

describe("the trail of a node that was stopped, and runs again", () => {
  it("is whole if nobody touched it", async () => {
    await verifyAfter((lines) => lines);
  });

  it("gives away where it was cut", async () => {
    await assert.rejects(
      verifyAfter((lines) => lines.slice(0, 2)),
      /00001\.jsonl, line 3: records 3 to \d+, which the region had committed, were removed/,
    );
  });

  it("gives away where it was edited, though the node took that for the work of a crash", async () => {
    await assert.rejects(
      verifyAfter((lines) => lines.with(2, lines[2]?.replace("us-east-1", "us-east-2") ?? "")),
      /00001\.jsonl, line 3: records 3 to \d+, which the region had committed, were removed/,
    );
  });

  it("gives away that it was written anew, though the node has signed it since", async () => {
    const anew: Change = ([first = "", ...rest]) => {
      let at: ChainHead = readLink(first.trimEnd()) ?? assert.fail("it is no record");
      const others = rest.map(() => {
        const { head, line } = linkAfter(at, '{"eventName":"Nothing"}');
        at = head;
        return line;
      });
      return [first, ...others];
    };

    await assert.rejects(verifyAfter(anew), /line \d+: record \d+ is not the one that the region/);
  });
});
