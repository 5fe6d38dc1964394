// The page that Prometheus reads, of a whole node: what it tells, whom, and what it never says.
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { NodeMetrics } from "../../../src/core/observability/node-metrics.ts";
import {
  metricsRoute,
  type MetricsRouteDeps,
} from "../../../src/core/transport/https/monitoring.ts";
import { systemEntropy } from "../../../src/base/entropy.ts";
import { administrator } from "../../core/transport/https/signed-request.ts";
import { noProxies, testPipeline } from "../../support/test-pipeline.ts";
import { administratorCredentials } from "../../../src/core/api/auth/credentials.ts";

interface Answered {
  status: number;
  body: string;
}

/** As it is answered to a socket whose other end has the address. */
async function ask(
  address: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<Answered> {
  const metrics = new NodeMetrics();
  metrics.countRequest("GetSecretValue", "ok");
  const held: string[] = [];
  const parts: MetricsRouteDeps = {
    metrics,
    proxies: noProxies,
    pipeline: testPipeline({
      credentials: {
        ...administratorCredentials(undefined),
        bearerToken: (token) => (token === "hft_good" ? administrator : undefined),
      },
      throttle: {
        hold: ({ refused }) => {
          held.push(refused.refusal.code);
          return Promise.resolve(refused);
        },
      },
    }),
    entropy: systemEntropy,
  };
  const answered: Answered = { status: 0, body: "" };
  const request = { socket: { remoteAddress: address }, headers, method: "GET", complete: true };
  const response = {
    writeHead: (status: number) => {
      answered.status = status;
      return response;
    },
    setHeader: () => response,
    end: (body: string | Uint8Array) => {
      answered.body = String(body);
    },
  };
  await metricsRoute(parts)(request as never, response as never);
  assert.equal(held.length, answered.status === 200 ? 0 : 1);
  return answered;
}

describe("GET /metrics", () => {
  it("has cumulative duration buckets, whose bounds are inclusive", async () => {
    const metrics = new NodeMetrics();
    for (const ms of [0.1, 1, 1.1, 60_000]) metrics.countRequest("GetSecretValue", "ok", ms);
    metrics.countRequest("Watch", "ok");

    const { text } = await metrics.page();

    const buckets = [...text.matchAll(/duration_seconds_bucket.*le="(.*)"\} (\d+)/g)];
    const counts = buckets.map(([, le, count]) => `${le} ${count}`);
    assert.deepEqual(counts.slice(0, 3), ["0.0005 1", "0.001 2", "0.0025 3"]);
    assert.deepEqual(counts.slice(12), ["10 3", "+Inf 4"]);
    assert.match(text, /^# TYPE holdfast_request_duration_seconds histogram$/m);
  });

  it("is answered to the machine itself, and to whoever shows a token", async () => {
    for (const local of ["127.0.0.1", "::1", "::ffff:127.0.0.1"]) {
      assert.equal((await ask(local)).status, 200);
    }
    assert.equal((await ask("192.0.2.7", { authorization: "bearer hft_good" })).status, 200);
    const { status, body } = await ask("192.0.2.7", { authorization: "Bearer hft_good" });
    assert.equal(status, 200);
    assert.match(body, /^holdfast_requests_total\{operation="GetSecretValue",outcome="ok"\} 1$/m);
    assert.match(body, /^holdfast_limits_hit_total\{limit="proposals"\} 0$/m);
  });

  it("is refused to strangers elsewhere, who are counted as such", async () => {
    for (const headers of [{}, { authorization: "Bearer hft_bad" }, { authorization: "Basic x" }]) {
      const { status, body } = await ask("192.0.2.7", headers);
      assert.equal(status, 400);
      assert.doesNotMatch(body, /holdfast_/);
    }
  });
});

describe("NodeMetrics", () => {
  it("reads a figure anew each time, and forgets what is gone", async () => {
    const metrics = new NodeMetrics();
    let regions = ["eu-west-1", "us-east-1"];
    metrics.add({
      name: "holdfast_region_owed_secrets",
      help: "Owed.",
      kind: "gauge",
      labels: ["region"],
      read: () => regions.map((region) => [{ region }, 3]),
    });
    assert.match((await metrics.page()).text, /region="eu-west-1"\} 3/);
    regions = ["us-east-1"];
    assert.doesNotMatch((await metrics.page()).text, /eu-west-1/);
  });

  it("sorts the times of the disk into a histogram of seconds", async () => {
    const metrics = new NodeMetrics();
    metrics.observeSync(3);
    metrics.observeSync(700);
    const { text } = await metrics.page();
    assert.match(text, /^holdfast_log_sync_seconds_bucket\{le="0\.005"\} 1$/m);
    assert.match(text, /^holdfast_log_sync_seconds_bucket\{le="1"\} 2$/m);
    assert.match(text, /^holdfast_log_sync_seconds_sum 0\.703$/m);
  });
});
