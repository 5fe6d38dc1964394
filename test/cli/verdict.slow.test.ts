// The commands that say whether something is safe or complete, and the probe of a load balancer.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { eventually } from "../support/waiting.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("a verdict", () => {
  let node: DevNode;
  let audit: string;

  before(async () => {
    node = await startDevNode({ settings: { audit: { directory: "audit", fileMiB: 1 } } });
    audit = join(node.folder, "node/audit");
    await node.client.createSecret({ name: "db", secretString: "value-0123456789" });
    await node.client.createSecret({ name: "unread", secretString: "x" });
    await node.client.getSecretValue({ secretId: "db" });
    await node.client.createPrincipal({ principal: "user/idle" });
    writeFileSync(join(node.folder, "clean"), "nothing");
    writeFileSync(join(node.folder, "leak"), "value-0123456789");
  });

  after(() => node[Symbol.asyncDispose]());

  const cases = [
    ["secret readers unread", "clear", 0],
    ["secret readers db", "findings", 0],
    ["scan FOLDER/clean", "clear", 0],
    ["scan FOLDER/leak", "findings", 1],
    ["scan FOLDER/leak FOLDER/absent", "incomplete", 1],
    ["access who-can db", "findings", 0],
    ["access offboard user/idle", "clear", 0],
    ["access offboard user/nobody --dry-run", "incomplete", 1],
    ["cluster exposed", "incomplete", 1],
    ["lease list", "clear", 0],
    ["lease revoke --principal user/idle", "clear", 0],
    ["audit verify FOLDER/node/audit", "clear", 0],
    ["audit verify FOLDER/node/audit --profile absent", "incomplete", 1],
  ] as const;
  const lastLines = { clear: /^clear$/, findings: /^\d+ findings?$/, incomplete: /^incomplete/ };
  for (const [line, verdict, exitCode] of cases) {
    it(`of ${line} is ${verdict}, as text and as JSON`, async () => {
      const words = line.replaceAll("FOLDER", node.folder).split(" ");
      const { environment } = node;

      const text = await runHoldfast(words, { environment });
      const json = await runHoldfast([...words, "-o", "json"], { environment });

      assert.deepEqual([text.exitCode, json.exitCode], [exitCode, exitCode], text.stderr);
      const last = text.stdout.trimEnd().split("\n").at(-1) ?? "";
      if (/offboard|exposed/.test(line)) {
        assert.match(last, verdict === "clear" ? /^0 open.* accepted\.$/ : /^0 open.*incomplete/);
      } else assert.match(/^Verdict: (.*)/.exec(last)?.[1] ?? "", lastLines[verdict]);
      const fields = JSON.parse(json.stdout.toLowerCase()) as { verdict: string; gaps: string[] };
      assert.deepEqual(
        [fields.verdict, fields.gaps.length > 0],
        [verdict, verdict === "incomplete"],
      );
    });
  }

  const secrets = "arn:aws:secretsmanager:*:*:secret:";
  const reads = (Resource: string, more = {}) => ({
    Effect: "Allow",
    Action: ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"],
    Resource: secrets + Resource,
    ...more,
  });
  const own = { Effect: "Allow", Action: "holdfast:*", Resource: "*" };
  const policy = (...Statement: object[]) => JSON.stringify({ Version: "2012-10-17", Statement });
  const Condition = { StringNotEquals: { "aws:ResourceTag/team": "other" } };
  interface Caller {
    identity: object;
    boundary?: object;
    isDenied?: true;
    verdict?: string;
  }
  const callers: Record<string, Caller> = {
    nothing: { identity: reads("nothing/*"), verdict: "clear" },
    boundary: { identity: reads("boundary/*"), boundary: reads("boundary/seen-*") },
    condition: { identity: reads("condition/*", { Condition }) },
    pattern: { identity: reads("pattern/????-??????") },
    denial: { identity: reads("denial/*"), isDenied: true },
  };
  for (const [name, caller] of Object.entries(callers)) {
    const { identity, boundary, isDenied, verdict = "incomplete" } = caller;
    it(`of a scan is ${verdict} if ${name} hides a secret from the caller`, async () => {
      const [principal, tags] = [`user/${name}`, [{ key: "team", value: "other" }]];
      await node.client.createSecret({ name: `${name}/seen`, secretString: "first-0123456789" });
      await node.client.createSecret({ name: `${name}/hidden`, secretString: "x", tags });
      if (boundary) {
        await node.client.putPolicy({ policyName: name, policyDocument: policy(boundary, own) });
      }
      const created = await node.client.createPrincipal({
        principal,
        permissionsBoundary: boundary && name,
      });
      await node.client.putPolicy({
        holder: principal,
        policyName: "p",
        policyDocument: policy(identity, own),
      });
      const denial = {
        Effect: "Deny",
        Principal: { AWS: created.principal?.arn },
        Action: "*",
        Resource: "*",
      };
      if (isDenied) {
        await node.client.putResourcePolicy({
          secretId: `${name}/hidden`,
          resourcePolicy: policy(denial),
        });
      }
      const { token = "" } = await node.client.createToken({ principal });

      const { stdout } = await runHoldfast(
        ["scan", join(node.folder, "clean"), "--prefix", `${name}/`],
        {
          environment: { ...node.environment, HOLDFAST_TOKEN: token },
        },
      );

      assert.match(stdout, new RegExp(`Secrets read: [12][^]*Verdict: ${verdict}\\n$`));
    });
  }

  it("of /readyz is 503 for as long as the node cannot write its audit log", async () => {
    const ca = readFileSync(node.environment["HOLDFAST_CA_FILE"] ?? "");
    const probe = async (path: string): Promise<number | undefined> => {
      const request = get(`${node.environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"]}${path}`, { ca });
      const [response] = (await once(request, "response")) as [IncomingMessage];
      return response.resume().statusCode;
    };
    assert.equal(await probe("/readyz"), 200);

    // The node notices when it opens its next file.
    renameSync(audit, `${audit}.kept`);
    writeFileSync(audit, "");
    await eventually(async () => {
      const reads = Array.from({ length: 200 }, () =>
        node.client.getSecretValue({ secretId: "db" }),
      );
      await Promise.allSettled(reads);
      return (await probe("/readyz")) === 503;
    });
    assert.deepEqual([await probe("/readyz/voter"), await probe("/healthz")], [503, 200]);

    rmSync(audit);
    renameSync(`${audit}.kept`, audit);
    await eventually(async () => (await probe("/readyz")) === 200);
  });
});
