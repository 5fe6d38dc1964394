// When a node writes compact records, and that every reader of the log finds their sources.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import type { AuditFilter } from "../../../src/contract/audit-search.ts";
import { AuditGate } from "../../../src/core/api/audit-gate.ts";
import type { AuditEvent } from "../../../src/core/audit/audit-event.ts";
import { ChainedLines, emptyChain, eventText } from "../../../src/core/audit/chain.ts";
import { scanTrail, summarizeTrail, type TrailCursor } from "../../../src/core/audit/scan-trail.ts";
import { trailFileName } from "../../../src/core/audit/trail-files.ts";
import { searchAudit } from "../../../src/node/offline/audit-tools.ts";
import { startDevNode } from "../../cli/dev-node.ts";
import { define, openShop, put } from "../../features/environments/shop.ts";
import { RecordedTrail } from "../../node/audit/recorded-trail.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";
import { callerOf } from "../services/service-node.ts";
import { expandRecord } from "../../../src/core/audit/source-records.ts";

describe("a compact audit record", () => {
  /** Its log has one line, which is a repeated read of dev/ with dev/KEY and shared/HOST. */
  let folder: TemporaryFolder;
  let host: { readonly arn?: string | undefined; readonly versionId?: string | undefined };

  before(async () => {
    const shop = await openShop();
    const { clock, entropy, identity } = shop.parts;
    const trail = new RecordedTrail();
    const audit = new AuditGate({ ...identity, clock, entropy, trail, isCompact: true });
    const call = pipelineCalls({ audit, call: shop.dispatcher.call.bind(shop.dispatcher) });
    await call("GetSecretValue", callerOf(shop.clock), { secretId: "dev/" });
    await call("GetSecretValue", callerOf(shop.clock), { secretId: "dev/" });
    const lines = new ChainedLines(emptyChain("n1/chain"));
    lines.add(eventText(trail.events.at(-1) ?? assert.fail()));
    folder = await temporaryFolder();
    writeFileSync(join(folder.path, trailFileName({ nodeId: "n1", number: 1 })), lines.bytes);
    host = await shop.call("GetSecretValue", { secretId: "shared/HOST" });
  });
  after(() => folder[Symbol.asyncDispose]());

  async function search(filter: AuditFilter, maxRecords = 10, from?: TrailCursor) {
    const scan = { filter, from, maxRecords, maxScannedBytes: Infinity, maxMs: Infinity };
    const { found, rest } = await scanTrail(folder.path, "n1", scan);
    return { ids: found.map(({ text }) => (JSON.parse(text) as AuditEvent).eventID), rest };
  }

  async function findReads(secretName: string) {
    const filter = { view: "reads", secretName } as const;
    const scan = { filter, maxMs: Infinity, maxBytes: Infinity };
    return (await summarizeTrail(folder.path, "n1", scan)).activities;
  }

  it("is found by the ARN of a source", async () => {
    assert.equal((await search({ secret: host.arn })).ids.length, 1);
  });

  it("is found as one GetSecretValue for each source", async () => {
    assert.equal((await search({ action: "GetSecretValue" })).ids.length, 2);
  });

  it("gives the call and each source an ID of its own", async () => {
    assert.equal(new Set((await search({})).ids).size, 3);
  });

  it("continues on the next page of a search", async () => {
    const first = await search({}, 2);
    const second = await search({}, 2, first.rest?.cursor);
    assert.deepEqual([...first.ids, ...second.ids], (await search({})).ids);
  });

  it("is found by the name of a source in an offline search", async () => {
    const order = { kind: "search_audit", paths: [folder.path], limit: 10 } as const;
    const { lists } = await searchAudit({ ...order, secret: "shared/HOST" });
    assert.equal(lists?.["records"]?.length, 1);
  });

  it("counts as a read of the version of a source", async () => {
    assert.deepEqual(
      (await findReads("shared/HOST")).map(({ id }) => id),
      [host.versionId],
    );
  });

  it("counts as a read of the environment", async () => {
    assert.equal((await findReads("dev/")).length, 1);
  });
});

describe("a node's record of a repeated read of an environment", () => {
  async function isCompactWith(settings: object): Promise<boolean> {
    await using node = await startDevNode({ settings });
    await node.client.changeSecrets({ changes: [put("dev/KEY"), define("dev/")] });
    // Of three reads, one is a repeat even if a new hour begins.
    for (let reads = 0; reads < 3; reads += 1) await node.client.getEnvironment({ name: "dev/" });
    const log = join(node.folder, "node/audit/audit-us-east-1-n1-00000001.jsonl");
    return readFileSync(log).includes('"sources":');
  }

  it("is compact in a new region", async () => {
    assert.equal(await isCompactWith({}), true);
  });

  it("is in full without compactAudit", async () => {
    assert.equal(await isCompactWith({ compactAudit: undefined }), false);
  });
});

describe("the records of a dry run of 101 secrets", () => {
  const names = Array.from({ length: 101 }, (_, at) => `big/s${at}`);

  for (const [isCompact, count] of [
    [true, 2],
    [false, 101],
  ] as const) {
    it(`are ${count} ${isCompact ? "with" : "without"} compactAudit, and name every secret`, async () => {
      const shop = await openShop();
      const { clock, entropy, identity } = shop.parts;
      const trail = new RecordedTrail();
      const audit = new AuditGate({
        ...identity,
        clock,
        entropy,
        trail,
        isCompact,
      });
      const call = pipelineCalls({ audit, call: shop.dispatcher.call.bind(shop.dispatcher) });
      const parameters = { clientRequestToken: entropy.uuid(), dryRun: true };
      await call("ChangeSecrets", callerOf(shop.clock), {
        ...parameters,
        changes: names.map((name) => put(name)),
      });

      const stored = trail.events.slice(1);
      const expanded = stored.flatMap((each) => expandRecord(JSON.stringify(each)));
      assert.equal(stored.length, count);
      assert.deepEqual(
        expanded.map((each) => each.requestParameters),
        names.map((secretId) => ({ ...parameters, secretId })),
      );
    });
  }
});
