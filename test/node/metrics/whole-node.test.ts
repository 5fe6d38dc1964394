// What a real node tells of itself, asked as Prometheus asks.
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { grpcFace } from "../../conformance/grpc-face.ts";
import { startWholeNode, untilServing, type WholeNode } from "../../conformance/one-node-region.ts";
import { HoldfastClient } from "../../../src/client/client.ts";
import type { Face } from "../../conformance/aws-answer.ts";
import { eventually } from "../../support/waiting.ts";

describe("the metrics of a whole node", () => {
  let whole: WholeNode;
  let face: Face;
  let page: string;

  before(async () => {
    whole = await startWholeNode();
    face = grpcFace(whole.grpc, { ca: whole.tls.cert, token: whole.credentials.token });
    await untilServing(face);
    await face.call("CreateSecret", {
      Name: "very-special-name",
      SecretString: "very-secret",
      ClientRequestToken: "very-special-0123456789-0123456789",
    });
    await face.call("GetSecretValue", { SecretId: "no-such-secret" });
    await face.call("ListSecrets", { MaxResults: 1_000 });
    const options = { port: whole.httpsPort, host: "127.0.0.1", ca: whole.tls.cert };
    const asked = request({ ...options, path: "/metrics", agent: false }).end();
    const [response] = (await once(asked, "response")) as [NodeJS.ReadableStream];
    page = await text(response);
  });

  after(async () => {
    await face[Symbol.asyncDispose]();
    await whole[Symbol.asyncDispose]();
  });

  function value(series: string): number {
    const line = page.split("\n").find((each) => each.startsWith(`${series} `));
    assert.ok(line !== undefined, `there is no ${series} in\n${page}`);
    return Number(line.slice(series.length));
  }

  it("tells of Raft, of the keys, and how long the disk takes", () => {
    assert.equal(value('holdfast_raft_role{role="leader"}'), 1);
    assert.equal(value('holdfast_raft_role{role="follower"}'), 0);
    assert.equal(value("holdfast_raft_has_leader"), 1);
    assert.ok(value("holdfast_raft_applied_index") > 2);
    assert.ok(value("holdfast_raft_commit_index") >= value("holdfast_raft_applied_index"));
    assert.ok(value("holdfast_log_sync_seconds_count") > 2);
    assert.equal(value("holdfast_sealed"), 0);
    assert.equal(value("holdfast_disk_low"), 0);
    assert.match(page, /^holdfast_clock_skew_seconds\{member="[^"]+"\} 0$/m);
  });

  it("tells how late its event loop is", () => {
    const [median, worst] = ["0.5", "0.999"].map((quantile) =>
      value(`holdfast_event_loop_delay_seconds{quantile="${quantile}"}`),
    );
    assert.ok(median !== undefined && worst !== undefined);
    assert.ok(median >= 0 && worst >= median && worst < 60, `${median} s and ${worst} s`);
  });

  it("tells of requests by what they came to, and of limits", () => {
    assert.equal(value('holdfast_requests_total{operation="CreateSecret",outcome="ok"}'), 1);
    const missed = 'holdfast_requests_total{operation="GetSecretValue",outcome="secret_not_found"}';
    assert.ok(value(missed) >= 1);
    assert.equal(value('holdfast_limits_hit_total{limit="page_size"}'), 1);
  });

  it("has the duration of calls that succeed and of calls that fail", () => {
    const series = (suffix: string, labels: string) =>
      value(`holdfast_request_duration_seconds_${suffix}{operation=${labels}}`);
    assert.equal(series("count", '"CreateSecret"'), 1);
    assert.equal(series("bucket", '"CreateSecret",le="+Inf"'), 1);
    assert.ok(series("sum", '"CreateSecret"') > 0);
    assert.equal(series("count", '"ListSecrets"'), 1);
  });

  it("tells of rotations, the audit trail and certificates", () => {
    for (const figure of ["due", "failed", "overdue", "oldest_overdue_seconds"]) {
      assert.equal(value(`holdfast_rotations_${figure}`), 0);
    }
    assert.equal(value("holdfast_audit_writable"), 1);
    assert.equal(value("holdfast_audit_missed_total"), 0);
    const expiry = value('holdfast_certificate_expires_at_seconds{certificate="server"}');
    assert.equal(expiry, Date.UTC(2050, 0, 1) / 1_000);
    assert.equal(value('holdfast_certificate_refused_total{certificate="peer"}'), 0);
  });

  it("lists the same background jobs as Status, which has their last success", async () => {
    const { grpc, tls, credentials } = whole;
    using client = new HoldfastClient({
      endpoints: [grpc],
      ca: tls.cert,
      token: credentials.token,
    });
    const jobs = async () => (await client.status()).jobs ?? [];

    await eventually(async () =>
      (await jobs()).some(({ name, lastSuccessAt }) => name === "purge" && lastSuccessAt),
    );

    const series = page.matchAll(/^holdfast_job_last_success_at_seconds\{name="(.+)"\}/gm);
    assert.deepEqual(
      Array.from(series, ([, name]) => name),
      (await jobs()).map(({ name }) => name),
    );
  });

  it("names no secret and no principal", () => {
    assert.doesNotMatch(page, /very-|no-such-secret|administrator|HFKA|hft_/);
  });
});
