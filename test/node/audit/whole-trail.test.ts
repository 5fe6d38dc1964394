// What a whole node has written to its disk after a rotation that it did by itself.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, describe, it } from "mocha";
import { searchAudit } from "../../../src/node/offline/audit-tools.ts";
import { verifyTrail } from "../../../src/core/audit/verify-trail.ts";
import type { Face } from "../../conformance/aws-answer.ts";
import { grpcFace } from "../../conformance/grpc-face.ts";
import { startWholeNode, untilServing, type WholeNode } from "../../conformance/one-node-region.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";

const canary = "canary-7c1f0b9e";

describe("the trail of a whole node", () => {
  let whole: WholeNode;
  let face: Face;
  let folder: string;

  before(async () => {
    whole = await startWholeNode();
    folder = join(whole.folder, "rows-audit");
    face = grpcFace(whole.grpc, { ca: whole.tls.cert, token: whole.credentials.token });
    await untilServing(face);
    const token = (number: number) => `00000000-0000-4000-8000-00000000000${number}`;
    await done("CreateSecret", {
      Name: "db",
      SecretString: canary,
      ClientRequestToken: token(1),
    });
    await done("RotateSecret", {
      SecretId: "db",
      ClientRequestToken: token(2),
      RotationLambdaARN: "arn:aws:lambda:us-east-1:000000000000:function:random-value",
      RotationRules: { AutomaticallyAfterDays: 30 },
    });
    while ((await recordsOf("RotationSucceeded")).length === 0) await pause(50);
  });

  after(async () => {
    await face[Symbol.asyncDispose]();
    await whole[Symbol.asyncDispose]();
  });

  async function done(operation: string, request: object): Promise<void> {
    const answer = await face.call(operation, request);
    assert.equal(answer.kind, "reply", JSON.stringify(answer));
  }

  async function recordsOf(action: string): Promise<readonly Readonly<Record<string, unknown>>[]> {
    const order = { kind: "search_audit", secret: "db", limit: 100, action } as const;
    const { lists } = await searchAudit({ ...order, paths: [folder] });
    return lists?.["records"] ?? [];
  }

  it("has each value that the rotation read and wrote, by whom, and what came of it", async () => {
    const node = "arn:aws:iam::000000000000:node/n1";
    const reads = await recordsOf("GetSecretValue");
    const writes = await recordsOf("PutSecretValue");
    const [succeeded] = await recordsOf("RotationSucceeded");

    const who = new Set(
      [...reads, ...writes].map(({ userIdentity }) => JSON.stringify(userIdentity)),
    );
    const invokedBy = "secretsmanager.amazonaws.com";
    const identity = { type: "AWSService", arn: node, accountId: "000000000000", invokedBy };
    assert.deepEqual([...who], [JSON.stringify(identity)]);
    assert.ok(reads.length > 0);
    assert.ok(writes.length > 0);
    assert.match(String(succeeded?.["requestID"]), /^Rotation-arn:aws:secretsmanager:/);
  });

  it("has each certificate that the node takes up, by its fingerprint", async () => {
    const { cert, key } = await loopbackCertificate();
    writeFileSync(join(whole.folder, "server.crt"), cert);
    writeFileSync(join(whole.folder, "server.key"), key);

    whole.node.reloadCertificates();
    // Its answer leaves once all before it is on the disk.
    await done("DescribeSecret", { SecretId: "db" });

    const order = { kind: "search_audit", limit: 10, action: "ReplaceCertificate" } as const;
    const { lists } = await searchAudit({ ...order, paths: [folder] });
    assert.deepEqual(
      lists?.["records"]?.map(({ additionalEventData }) => additionalEventData),
      [{ use: "server", certificate: new X509Certificate(cert).fingerprint256, authorities: [] }],
    );
  });

  it("is whole, and has no value, no token and no key", async () => {
    const names = readdirSync(folder).toSorted();
    const files = names.map((name) => ({
      name,
      read: async () => readFileSync(join(folder, name)),
    }));
    const { problem, records } = await verifyTrail({ files, extent: "whole" });
    assert.equal(problem, undefined);
    assert.ok(records > 0);

    const written = names.map((name) => readFileSync(join(folder, name), "utf8")).join("");
    const { token, secretAccessKey } = whole.credentials;
    for (const secret of [canary, token, secretAccessKey]) assert.ok(!written.includes(secret));
  });
});
