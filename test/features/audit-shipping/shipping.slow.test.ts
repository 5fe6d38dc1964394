// Real audit files, shipped to a real collector and to an archive in a directory.
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { AuditTrail, AuditTrailDeps } from "../../../src/core/audit/audit-trail.ts";
import { filesOfNode } from "../../../src/core/audit/trail-files.ts";
import { trailFolderAt } from "../../../src/core/audit/trail-writer.ts";
import type { VerifyAuditOrder } from "../../../src/contract/local/offline-order.ts";
import { archive } from "../../../src/features/audit-shipping/archive.ts";
import { collector } from "../../../src/features/audit-shipping/collector.ts";
import { Shipper, type Destination } from "../../../src/features/audit-shipping/shipper.ts";
import { searchAudit } from "../../../src/node/offline/audit-tools.ts";
import { verifyAudit } from "../../../src/node/offline/verify-audit.ts";
import { reportText } from "../../../src/node/offline/report.ts";
import { retentionOf, anEvent, home, openTrail, signer } from "../../core/audit/example-trail.ts";
import { SetClock } from "../../support/set-clock.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { startCollector } from "../../node/audit/test-collector.ts";
import { eventually } from "../../support/waiting.ts";

let folder: TemporaryFolder;
let directory: string;
let trail: AuditTrail;

function useTrail(): void {
  beforeEach(async () => {
    folder = await temporaryFolder();
    directory = join(folder.path, "audit");
    trail = await openTrail(trailFolderAt(directory));
  });
  afterEach(async () => {
    await trail.close();
    await folder[Symbol.asyncDispose]();
  });
}

async function reopen(options: Partial<AuditTrailDeps> = {}): Promise<void> {
  await trail.close();
  trail = await openTrail(trailFolderAt(directory), options);
}

async function write(...words: string[]): Promise<void> {
  for (const word of words) await trail.recordFirst(anEvent(word));
}

const firstFile = () => join(directory, "audit-n1-00000001.jsonl");
const written = () =>
  filesOfNode("n1", readdirSync(directory))
    .map((name) => readFileSync(join(directory, name), "utf8"))
    .join("");

/** A shipper as after a restart: it knows only what is on disk. */
function start(destination: Destination) {
  const [timers, clock] = [new SetTimers(), new SetClock()];
  const log = { notice: () => undefined, warn: () => undefined, error: () => undefined };
  const deps = {
    ...home,
    directory,
    trail,
    clock,
    log,
    later: timers.later,
    onJobError: assert.ifError,
  };
  const shipper = new Shipper(deps, destination);
  const round = async () => {
    await timers.run(0);
    await eventually(() => timers.waits.length > 0);
    return shipper.status;
  };
  return { round, clock };
}

describe("shipping to a collector", () => {
  useTrail();
  let server: Awaited<ReturnType<typeof startCollector>>;
  beforeEach(async () => {
    server = await startCollector();
  });
  afterEach(() => {
    server[Symbol.dispose]();
  });
  const ship = (changes = {}) => start(collector({ ...server.address, ...changes }, home)).round();

  it("continues at its cursor, across files and a record larger than a batch", async () => {
    await write("a");
    await ship();
    await write("b".repeat(1_500_000), "c");
    assert.equal((await ship()).lagRecords, 0);
    assert.ok(server.received === written());
  });

  for (const status of [302, 400, 401, 503]) {
    it(`loses nothing while every response is ${status}`, async () => {
      await write("a", "b");
      const { round, clock } = start(collector(server.address, home));
      server.statusOf = () => status;
      clock.advance(7_000);
      const { isFailing, lagRecords, lagSeconds } = await round();
      assert.deepEqual([isFailing, lagRecords, lagSeconds], [true, 2, 7]);
      server.statusOf = () => 204;
      assert.equal((await round()).isFailing, false);
      assert.equal(server.received, written());
    });
  }

  it("sends a token in the URL as basic authentication, as Splunk needs", async () => {
    await write("a");
    assert.equal((await ship({ token: undefined })).isFailing, true);
    await ship({ token: undefined, url: server.address.url.replace("//", "//x:t@") });
    assert.equal(server.received, written());
  });

  it("sends nothing to an untrusted server", async () => {
    await write("a");
    assert.deepEqual([(await ship({ ca: undefined })).isFailing, server.received], [true, ""]);
  });

  it("skips only the record that is always rejected, and sends a notice in its place", async () => {
    await write("a", "b", "poison", "c", "d");
    server.statusOf = (body) => (body.includes("poison") ? 422 : 204);
    assert.equal((await ship()).dropped, 1);
    const lines = server.received.split("\n");
    assert.match(lines[2] ?? "", /RejectAuditRecord.*"seq":3,/);
    assert.deepEqual(lines.toSpliced(2, 1), written().split("\n").toSpliced(2, 1));
  });

  it("starts again with a corrupt cursor, and at a new address", async () => {
    await write("a", "b");
    await ship();
    const path = join(directory, "collector-n1.cursor");
    writeFileSync(path, readFileSync(path, "utf8").replace(" 2 ", " 9 "));
    await ship();
    await ship({ url: `${server.address.url}2` });
    assert.equal(server.received, written().repeat(3));
  });

  it("leaves out a tail that a crash tore", async () => {
    await write("a");
    appendFileSync(firstFile(), "garbage\n{half");
    await reopen();
    await write("b");
    await ship();
    assert.equal(server.received, written().replace("garbage\n{half", ""));
  });

  it("counts and records what retention deleted first", async () => {
    await reopen({ fileBytes: 2_000 });
    await write("a");
    await ship();
    await write(...Array<string>(30).fill("b"));
    await retentionOf(trailFolderAt(directory)).apply(trail);
    await reopen();
    await write("c");
    const { dropped, hasDroppedRecently } = await ship();
    assert.ok(hasDroppedRecently);
    assert.equal((await ship()).dropped, 0);
    assert.match(
      server.received,
      new RegExp(`SkipAuditRecords.*"firstSeq":2,"lastSeq":${dropped + 1}}`),
    );
    assert.equal(server.received.trim().split("\n").length + dropped, trail.head.seq);
  });
});

describe("the audit archive", () => {
  useTrail();
  const to = () => join(folder.path, "backups");
  const destination = (region = "us-east-1") =>
    archive({ to: to(), every: "5m" }, region, trail.head.chainId);
  const segment = (index: number): string => {
    const chain = join(to(), "audit-archive/us-east-1", trail.head.chainId);
    return join(chain, readdirSync(chain).sort()[index] ?? "none");
  };
  const verify = (order: Partial<VerifyAuditOrder> = {}) =>
    verifyAudit({ kind: "verify_audit", paths: [to()], ...order }).then(reportText);
  const search = async (since?: string) => {
    const { lists, isFailure } = await searchAudit({
      kind: "search_audit",
      paths: [to()],
      limit: 99,
      since,
    });
    return [lists?.["records"]?.length, isFailure ? "incomplete" : "complete"];
  };
  /** A segment of two records for each year. */
  async function upload(...years: number[]): Promise<void> {
    for (const year of years) {
      const event = { ...anEvent("a"), eventTime: `${year}-01-01T00:00:00.000Z` };
      await trail.recordFirst(event, event);
      await start(destination()).round();
    }
  }

  it("gets the open file every five minutes, and a closed one immediately", async () => {
    const { round, clock } = start(destination());
    await write("a");
    await round();
    await write("b");
    assert.equal((await round()).lagRecords, 1);
    clock.advance(300_000);
    assert.equal((await round()).lagRecords, 0);
    await write("c".repeat(1_000_000), "d");
    assert.equal((await round()).lagRecords, 0);
  });

  it("has each record once after a lost cursor", async () => {
    await upload(2020, 2021);
    rmSync(join(directory, "archive-n1.cursor"));
    await upload(2022, 2023);
    assert.match(await verify(), /8 records in 4 files/);
    assert.deepEqual(await search(), [8, "complete"]);
  });

  it("keeps and reports both histories of a log that was rolled back", async () => {
    await upload(2020);
    const before = written();
    await upload(2021);
    writeFileSync(firstFile(), before);
    await reopen();
    await upload(2022);
    await assert.rejects(verify(), /record 3 does not follow record 4/);
    assert.deepEqual(await search(), [6, "complete"]);
  });

  it("reveals a missing segment, and is verified from a time after old ones expired", async () => {
    await upload(2020, 2021, 2022, 2023);
    const since = "2022-06-01T00:00:00.000Z";
    rmSync(segment(1));
    await assert.rejects(verify(), /record 5 does not follow record 2/);
    assert.deepEqual(
      [await search(), await search(since)],
      [
        [6, "incomplete"],
        [2, "complete"],
      ],
    );
    rmSync(segment(0));
    await assert.rejects(verify(), /the records before 5 are missing/);
    assert.match(await verify({ since }), /none before record 5/);
  });

  it("reveals a modified, truncated or unreadable segment", async () => {
    await upload(2020, 2021);
    const text = String(gunzipSync(readFileSync(segment(1))));
    const edits = [text.replace('"a"', '"b"'), text.slice(0, text.indexOf("\n") + 1)];
    for (const content of [...edits.map((edit) => gzipSync(edit)), "garbage"]) {
      writeFileSync(segment(1), content);
      await assert.rejects(verify(), /Cannot read .*3-0+4_2021/);
      assert.deepEqual(await search(), [2, "incomplete"]);
    }
  });

  it("names the committed records and chains that it lacks", async () => {
    await upload(2020);
    await write("a", "b", "c");
    const head = { ...trail.head, nodeId: "n1" };
    const report = await verify({ heads: [head, { ...head, chainId: "n1/other" }] });
    assert.match(report, /Not checked +n1\/other\n.*3 later records are not in the archive/);
  });

  it("keeps regions apart, and a restored node from its predecessor", async () => {
    await upload(2020);
    for (const region of ["us-east-1", "eu-west-1"]) {
      rmSync(directory, { recursive: true });
      await reopen({ uuid: () => `new-${region}` });
      await write("a");
      await trail.sign(signer, 1);
      await start(destination(region)).round();
    }
    const { publicKey } = signer;
    const paths = [join(to(), "audit-archive/us-east-1")];
    assert.deepEqual(await search(), [6, "complete"]);
    await assert.rejects(verify({ publicKey }), /Verify one at a time/);
    assert.match(await verify({ paths, publicKey }), /n1\/0.*\nn1\/new.*signed up to record 1/);
  });
});
