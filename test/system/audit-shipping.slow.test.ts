// The audit log of `holdfast server` outlives its process and its volume.
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { startCollector } from "../node/audit/test-collector.ts";
import { startS3Server } from "../support/s3-server.ts";
import { type Machine } from "../support/server-machine.ts";
import { init, store, useMachines } from "./server-machines.ts";
import { eventually } from "../support/waiting.ts";

const logOf = (on: Machine) => on.read("audit/audit-eu-west-1-n1-00000001.jsonl");

function configure(on: Machine, settings: object): void {
  const file = JSON.parse(on.read("config.json")) as { audit: object };
  Object.assign(file.audit, settings);
  writeFileSync(join(on.dataDir, "config.json"), JSON.stringify(file));
}

async function untilPrinted(on: Machine, line: string, pattern: RegExp): Promise<void> {
  let last = { stdout: "" };
  await eventually(
    async () => pattern.test((last = await on.run(line)).stdout),
    () => JSON.stringify(last),
  );
}

describe("audit shipping", () => {
  const { machine, region } = useMachines();

  it("delivers every record after the collector was down and the node was killed", async () => {
    using collector = await startCollector();
    const { first, server } = await region("--audit-archive kept");
    await server.stop();
    assert.match(await first.output("holdfast audit search kept"), /CreateSecret.*StopNode/s);
    const { url, ca, token } = collector.address;
    writeFileSync(join(first.dataDir, "collector.pem"), ca);
    writeFileSync(join(first.dataDir, "token"), token);
    configure(first, { https: { url, caFile: "collector.pem", tokenFile: "token" } });
    const second = await first.start(init).ready();
    await eventually(() => collector.received.includes("StopNode"));

    collector.goDown();
    await first.output("holdfast secret get kept");
    await untilPrinted(first, "holdfast doctor", /The audit collector fails/);
    const metrics =
      'curl -s --cacert "$HOLDFAST_CA_FILE" -H "authorization: Bearer $HOLDFAST_TOKEN" "$AWS_ENDPOINT_URL_SECRETS_MANAGER/metrics"';
    assert.match(await first.output(metrics), /audit_lag_records\{destination="collector"\} [1-9]/);
    await second.stop("SIGKILL");
    assert.doesNotMatch(collector.received, /GetSecretValue/);
    collector.isDown = false;
    await (await first.start(init).ready()).stop();

    assert.deepEqual([...new Set(collector.received.split("\n"))], logOf(first).split("\n"));
    await first.output("rm $(ls kept/*/*/*/*/*.gz | sed -n 2p)");
    assert.equal((await first.run("holdfast audit search kept")).code, 1, "a segment is missing");
  });

  it("leaves an archive beside the backups in S3 that verifies without the node's volume", async function () {
    await using s3 = await startS3Server(this);
    const [node, auditor] = [machine(), machine()];
    for (const { environment } of [node, auditor]) Object.assign(environment, s3.environment);
    const to = "s3://backups/eu-west-1";
    await (await node.start(init).ready()).stop();
    configure(node, { archive: { to, every: "1s" } });
    const server = await node.start(`${init} --backup-to ${to}`).ready();
    node.loadAdminEnv();
    await node.output(`${store} && holdfast secret get kept`);
    await untilPrinted(auditor, `holdfast audit search ${to}`, /GetSecretValue.*SignAuditTrail/s);
    await untilPrinted(node, "holdfast status", /\.hfb/);
    writeFileSync(
      join(auditor.home, "heads"),
      await node.output("holdfast audit heads --output json"),
    );

    await server.stop("SIGKILL");
    const read =
      logOf(node)
        .split("\n")
        .findIndex((line) => line.includes('"GetSecretValue"')) + 1;
    rmSync(node.dataDir, { recursive: true });

    const report = await auditor.output(`holdfast audit verify ${to} --heads heads`);
    assert.ok(Number(/signed up to record (\d+)/.exec(report)?.[1]) >= read, report);
    await auditor.output(`holdfast backup verify ${to}/`);
    const { code, stderr } = await auditor.run("holdfast audit verify s3://backups/other");
    assert.deepEqual([code, stderr.includes("no audit archive")], [1, true]);
  });
});
