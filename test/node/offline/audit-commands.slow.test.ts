// The commands on audit trails, over real files.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, describe, it } from "mocha";
import assert from "node:assert/strict";
import { trailFolderAt } from "../../../src/core/audit/trail-writer.ts";
import type { AuditHeadDetail } from "../../../src/contract/local/offline-order.ts";
import { follow, searchAudit } from "../../../src/node/offline/audit-tools.ts";
import { verifyAudit } from "../../../src/node/offline/verify-audit.ts";
import { anEvent, openTrail, signer } from "../../core/audit/example-trail.ts";
import { holdfastProgram, runHoldfast } from "../../cli/run-holdfast.ts";
import { callerOf, serviceNode, stranger, token } from "../../core/services/service-node.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { recordedCalls } from "../audit/recorded-trail.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";

let folder: TemporaryFolder;
let head: AuditHeadDetail;
before(async () => {
  folder = await temporaryFolder();
  const trail = await openTrail(trailFolderAt(folder.path));
  const node = await serviceNode();
  const call = pipelineCalls({
    audit: recordedCalls(trail, node.clock),
    call: node.dispatcher.call.bind(node.dispatcher),
  });
  const asked = (): ReturnType<typeof callerOf> => callerOf(node.clock);
  await call("CreateSecret", asked(), { name: "db", clientRequestToken: token(1) });
  node.clock.advance(3_600_000);
  await call("DescribeSecret", asked(), { secretId: "db" });
  const denied = { ...asked(), principal: stranger, userAgent: "\u001b[2J" };
  await assert.rejects(call("GetSecretValue", denied, { secretId: "db" }));
  await trail.close();
  head = { nodeId: "n1", ...trail.head };
});
after(() => folder[Symbol.asyncDispose]());

describe("audit search", () => {
  const found = async (choices: object): Promise<readonly unknown[]> => {
    const order = { kind: "search_audit", paths: [folder.path], limit: 10, ...choices } as const;
    const { lists } = await searchAudit(order);
    return (lists?.["records"] ?? []).map(({ eventName }) => eventName);
  };

  it("finds by who asked, for which secret, for what, and when", async () => {
    const all = ["CreateSecret", "DescribeSecret", "GetSecretValue"];
    assert.deepEqual(await found({}), all);
    assert.deepEqual(await found({ principal: "stranger" }), ["GetSecretValue"]);
    // The record of the denied call has the ARN too.
    assert.deepEqual(await found({ secret: "secret:db-" }), all);
    assert.deepEqual(await found({ secret: "other" }), []);
    assert.deepEqual(await found({ action: "DescribeSecret" }), ["DescribeSecret"]);
    assert.deepEqual(await found({ action: "secretsmanager:describesecret" }), ["DescribeSecret"]);
    assert.deepEqual(await found({ since: "2026-01-01T01:00:00.000Z" }), all.slice(1));
    assert.deepEqual(await found({ until: "2026-01-01T01:00:00.000Z" }), all.slice(0, 1));
    assert.deepEqual(await found({ limit: 1 }), ["GetSecretValue"]);
  });

  it("prints a line for each at the command line", async () => {
    const { stdout, exitCode } = await runHoldfast(
      ["audit", "tail", folder.path, "--limit", "2"],
      {},
    );

    assert.equal(exitCode, 0);
    assert.match(stdout, /DescribeSecret {2}arn:aws:iam::000000000000:user\/administrator {2}db/);
    assert.match(stdout, /GetSecretValue .*stranger {2}db {2}.*AccessDeniedException/);
    assert.doesNotMatch(stdout, /CreateSecret/);
  });
});

describe("audit tail --follow", () => {
  it("shows the newest, and then each that is written, whatever file it goes to", async () => {
    await using other = await temporaryFolder();
    const trail = await openTrail(trailFolderAt(other.path), { fileBytes: 1_100 });
    for (const word of ["1", "2", "3", "4"]) await trail.recordFirst(anEvent(word));
    const seen: unknown[] = [];
    const isEnded = (): boolean => seen.length >= 9;

    const following = follow({ paths: [other.path], limit: 2, isEnded }, (event) => {
      seen.push(event.additionalEventData?.["word"]);
    });
    for (const word of ["5", "6", "7", "8", "9", "10", "11"]) {
      await pause(60);
      await trail.recordFirst(anEvent(word));
    }
    await following;
    await trail.close();

    assert.deepEqual(seen, ["3", "4", "5", "6", "7", "8", "9", "10", "11"]);
  });

  it("ends well at Ctrl-C", async () => {
    const words = ["audit", "tail", folder.path, "--follow", "--limit", "1"];
    const child = spawn(process.execPath, [holdfastProgram, ...words], { detached: true });
    const [first] = (await once(child.stdout, "data")) as [Buffer];
    assert.ok(child.pid !== undefined);
    // A terminal tells everybody in front of it.
    process.kill(-child.pid, "SIGINT");
    const [exitCode] = (await once(child, "exit")) as [number | null];

    assert.match(String(first), /GetSecretValue/);
    assert.equal(exitCode, 0);
  });
});

describe("audit verify", () => {
  const order = { kind: "verify_audit", paths: [] as readonly string[] } as const;

  it("counts what it proved, and compares it with what the region knows", async () => {
    const { facts } = await verifyAudit({ ...order, paths: [folder.path], heads: [head] });

    assert.deepEqual(facts, [
      ["heads", "Committed heads", "as committed"],
      ["publicKey", "Signed by", "not looked at: the region's key is not known"],
      ["n1", "n1", "3 records in 1 files"],
    ]);
    const heads = [head, { ...head, nodeId: "n2" }];
    const named = await verifyAudit({ ...order, paths: [folder.path], heads });
    assert.deepEqual(named.facts[2], ["notNamed", "Not checked", "n2"]);
    const further = { ...head, seq: 4 };
    await assert.rejects(
      verifyAudit({ ...order, paths: [folder.path], heads: [further] }),
      /trail of n1 failed verification: the region committed 4 records, but the audit log ends after record 3/,
    );
  });

  it("tells how far the region has signed, with the key that somebody kept", async () => {
    await using other = await temporaryFolder();
    const trail = await openTrail(trailFolderAt(other.path));
    await trail.recordFirst(anEvent("one"));
    await trail.sign(signer, 7);
    await trail.close();
    const paths = [other.path];

    const { facts } = await verifyAudit({ ...order, paths, publicKey: signer.publicKey });

    assert.deepEqual(facts.at(-1), ["n1", "n1", "2 records in 1 files, signed up to record 1"]);
    const another = signer.publicKey.replace(/^./, (digit) => (digit === "0" ? "1" : "0"));
    await assert.rejects(
      verifyAudit({ ...order, paths, publicKey: another }),
      /has an invalid signature/,
    );
    await assert.rejects(
      verifyAudit({ ...order, paths, publicKey: "abc" }),
      /64 hexadecimal digits/,
    );
  });

  it("takes the files of one node that are named together for one trail", async () => {
    await using other = await temporaryFolder();
    const trail = await openTrail(trailFolderAt(other.path), { fileBytes: 1_100 });
    for (const word of "12345") await trail.recordFirst(anEvent(word));
    await trail.close();
    const paths = readdirSync(other.path)
      .toSorted()
      .map((name) => join(other.path, name));
    const last = { nodeId: "n1", ...trail.head };
    const said = async (paths: readonly string[], head = last) =>
      (await verifyAudit({ ...order, paths, heads: [head] })).facts.at(-1)?.[2];

    assert.equal(await said(paths.toReversed()), "5 records in 3 files");
    assert.equal(await said(paths.slice(0, 1)), "2 records in 1 files, later files not checked");
    assert.equal(await said(paths.slice(1)), "3 records in 2 files, none before record 3");
    await assert.rejects(said(paths.toSpliced(1, 1)), /record 5 does not follow record 2/);
    await assert.rejects(said(paths, { ...last, seq: 6 }), /the audit log ends after record 5/);
  });

  it("says which line was edited, and ends with 1", async () => {
    await using other = await temporaryFolder();
    const file = "audit-n1-00000001.jsonl";
    const text = readFileSync(join(folder.path, file), "utf8");
    writeFileSync(join(other.path, file), text.replace("AccessDenied", "AccessGranted"));

    const { stderr, exitCode } = await runHoldfast(["audit", "verify", other.path], {});

    assert.equal(exitCode, 1);
    assert.match(
      stderr,
      /audit-n1-00000001\.jsonl, line 3: the record after record 2 was modified/,
    );
  });

  it("says what it looks for where there is no trail", async () => {
    await using empty = await temporaryFolder();

    // One node's trail is whole, and another's is gone.
    for (const paths of [[empty.path], [folder.path, empty.path]]) {
      await assert.rejects(verifyAudit({ ...order, paths }), /audit-NODE-NUMBER/);
    }
    await assert.rejects(verifyAudit({ ...order, paths: ["/absent"] }), /\/absent does not exist/);
  });
});
