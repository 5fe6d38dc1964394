// The shipped alert rules under `promtool test rules`. Each case gives a history of metrics, and
// lists every alert that fires at its end. test/system/monitoring.slow.test.ts checks that real
// nodes have the metrics and labels which these histories use.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { alertFile } from "../../scripts/docs/health.ts";
import { readRecipe } from "../../scripts/docs/recipes.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { NodeMetrics } from "../../src/core/observability/node-metrics.ts";
import { blocksOf } from "../docs/code-blocks.ts";
import { requireProgram } from "../support/private-server.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";

/**
 * Series with one value a minute, in promtool's notation: "1x9" is ten values of 1, and "0+5x9"
 * begins at 0 and rises by 5 nine times.
 */
type History = Readonly<Record<string, string>>;

interface Case {
  readonly title: string;
  /** It is added to the history of a healthy region, whose job is holdfast-us. */
  readonly history: History | (() => Promise<History>);
  /** Each is the name of an alert and its severity. */
  readonly firing: readonly string[];
}

const minutes = 90;
const steady = (value: number | string): string => `${value} `.repeat(minutes + 1).trim();
const rising = (step: number): string => `0+${step}x${minutes}`;
/** The value changes this many minutes before the end. */
const changing = (from: number, to: number, minutesAgo: number): string =>
  `${from}x${minutes - minutesAgo - 1} ${to}x${minutesAgo}`;
const ending = (value: number, minutesAgo: number): string =>
  `${value}x${minutes - minutesAgo - 1} stale`;

const us = 'job="holdfast-us",instance="us1"';
const eu = 'job="holdfast-eu",instance="eu1"';
const day = 86_400;

function healthyNode(labels: string): History {
  return {
    [`up{${labels}}`]: steady(1),
    [`holdfast_raft_has_leader{${labels}}`]: steady(1),
    [`holdfast_backup_interval_seconds{${labels}}`]: steady(day),
    [`holdfast_backup_age_seconds{${labels}}`]: steady(day),
  };
}

/** Service discovery has removed the target, so that not even `up` is left. */
function vanishedNode(labels: string, minutesAgo = 70): History {
  const names = Object.keys(healthyNode(labels));
  return Object.fromEntries(names.map((name) => [name, ending(1, minutesAgo)]));
}

function deadNode(labels: string, minutesAgo = 70): History {
  return { ...vanishedNode(labels, minutesAgo), [`up{${labels}}`]: changing(1, 0, minutesAgo) };
}

/** Repeats the measurements every minute, in the buckets that a node really has. */
function measured(measure: (metrics: NodeMetrics) => void): () => Promise<History> {
  return async () => {
    const metrics = new NodeMetrics();
    measure(metrics);
    const samples = (await metrics.page()).text.matchAll(/^(\w+_bucket)\{(.*)\} (\d+)$/gm);
    return Object.fromEntries(
      Array.from(samples, ([, name, labels, count]) => [
        `${name}{${us},${labels}}`,
        rising(Number(count)),
      ]),
    );
  };
}

const calls = (operation: string, durationMs: number) =>
  measured((metrics) => {
    metrics.countRequest(operation, "ok", durationMs);
  });
const syncs = (durationMs: number) =>
  measured((metrics) => {
    metrics.observeSync(durationMs);
  });

/** The chart's ServiceMonitor gives the pods of every release the same job. */
const pod = (namespace: string, release: string): string =>
  `job="holdfast",namespace="${namespace}",service="${release}-peers",instance="${namespace}-${release}"`;

const regionDown = "HoldfastRegionDown critical";
const nodeDown = "HoldfastNodeDown warning";

const availability: readonly Case[] = [
  { title: "two regions are healthy", history: healthyNode(eu), firing: [] },
  {
    title: "one node of a region is down",
    history: deadNode('job="holdfast-us",instance="us2"'),
    firing: [nodeDown],
  },
  { title: "one of two regions is down", history: deadNode(eu), firing: [nodeDown, regionDown] },
  { title: "a region has been down for only a minute", history: deadNode(eu, 1), firing: [] },
  {
    title: "a region has been down for as long as Prometheus remembers",
    history: { [`up{${eu}}`]: steady(0) },
    firing: [nodeDown, regionDown],
  },
  { title: "a region's targets have vanished", history: vanishedNode(eu), firing: [regionDown] },
  {
    title: "a pod was replaced by one with another address",
    history: vanishedNode('job="holdfast-us",instance="former"'),
    firing: [],
  },
  {
    title: "a release of the chart has vanished, and another namespace has one too",
    history: { ...healthyNode(pod("a", "holdfast")), ...vanishedNode(pod("b", "holdfast")) },
    firing: [regionDown],
  },
  {
    title: "one of two releases in a namespace has vanished",
    history: { ...healthyNode(pod("a", "one")), ...vanishedNode(pod("a", "two")) },
    firing: [regionDown],
  },
  {
    title: "a job with a similar name scrapes something else",
    history: { 'up{job="holdfast-haproxy",instance="proxy"}': steady(1) },
    firing: [],
  },
  {
    title: "the only region is down",
    history: deadNode(us),
    firing: [nodeDown, regionDown, "HoldfastMetricsAbsent critical"],
  },
  {
    title: "there is an election every minute",
    history: { [`holdfast_raft_term{${us}}`]: rising(1) },
    firing: ["HoldfastFrequentElections warning"],
  },
  {
    title: "there was one election",
    history: { [`holdfast_raft_term{${us}}`]: changing(1, 2, 10) },
    firing: [],
  },
];

const failedRequests = (outcome: string): History => ({
  [`holdfast_requests_total{${us},outcome="ok"}`]: rising(90),
  [`holdfast_requests_total{${us},outcome="${outcome}"}`]: rising(10),
});

const requests: readonly Case[] = [
  {
    title: "a tenth of the requests find no leader",
    history: failedRequests("no_leader"),
    firing: ["HoldfastServerErrors critical"],
  },
  {
    title: "a tenth of the requests are denied",
    history: failedRequests("access_denied"),
    firing: [],
  },
  {
    title: "reads take one round trip of 300 ms",
    history: calls("GetSecretValue", 320),
    firing: [],
  },
  {
    title: "reads take two round trips of 300 ms",
    history: calls("GetSecretValue", 640),
    firing: [],
  },
  {
    title: "reads take over a second",
    history: calls("GetSecretValue", 1_100),
    firing: ["HoldfastSlowReads warning"],
  },
  {
    title: "writes take two round trips of 300 ms",
    history: calls("PutSecretValue", 640),
    firing: [],
  },
  {
    title: "writes take over a second",
    history: calls("PutSecretValue", 1_100),
    firing: ["HoldfastSlowWrites warning"],
  },
  {
    title: "clients hit a limit twice a second",
    history: { [`holdfast_limits_hit_total{${us},limit="connections"}`]: rising(120) },
    firing: ["HoldfastLimitHit warning"],
  },
  {
    title: "clients hit a limit once a minute",
    history: { [`holdfast_limits_hit_total{${us},limit="connections"}`]: rising(1) },
    firing: [],
  },
];

const lostRecords = (missed: string, dropped: string): History => ({
  [`holdfast_audit_missed_total{${us}}`]: missed,
  [`holdfast_audit_dropped_total{${us}}`]: dropped,
});

const nodes: readonly Case[] = [
  { title: "disk syncs take 600 ms", history: syncs(600), firing: ["HoldfastSlowDisk warning"] },
  { title: "disk syncs take 400 ms", history: syncs(400), firing: [] },
  {
    title: "an audit record was not written",
    history: lostRecords(changing(0, 1, 5), steady(0)),
    firing: ["HoldfastAuditRecordsLost warning"],
  },
  {
    title: "an audit record was not shipped",
    history: lostRecords(steady(0), changing(0, 1, 5)),
    firing: ["HoldfastAuditRecordsLost warning"],
  },
  {
    title: "audit records were lost long ago",
    history: lostRecords(steady(7), steady(7)),
    firing: [],
  },
  {
    title: "a certificate has two days left",
    history: { [`holdfast_certificate_expires_at_seconds{${us}}`]: steady(2 * day) },
    firing: ["HoldfastCertificateExpiring critical"],
  },
  {
    title: "a certificate has four days left",
    history: { [`holdfast_certificate_expires_at_seconds{${us}}`]: steady(4 * day) },
    firing: [],
  },
];

const jobs: readonly Case[] = [
  {
    title: "one of two regions schedules no backups",
    history: { [`up{${eu}}`]: steady(1), [`holdfast_raft_has_leader{${eu}}`]: steady(1) },
    firing: ["HoldfastNoBackups warning"],
  },
  {
    title: "one of two releases of the chart schedules no backups",
    history: {
      ...healthyNode(pod("a", "holdfast")),
      [`holdfast_raft_has_leader{${pod("b", "holdfast")}}`]: steady(1),
    },
    firing: ["HoldfastNoBackups warning"],
  },
  {
    title: "a region's backups were turned off, and its last one is still known",
    history: { [`holdfast_backup_interval_seconds{${us}}`]: ending(day, 70) },
    firing: ["HoldfastNoBackups warning"],
  },
  {
    title: "no scheduled backup has ever succeeded",
    history: { [`holdfast_backup_age_seconds{${us}}`]: steady("Inf") },
    firing: ["HoldfastBackupTooOld critical"],
  },
  {
    title: "the last daily backup is three days old",
    history: { [`holdfast_backup_age_seconds{${us}}`]: steady(3 * day) },
    firing: ["HoldfastBackupTooOld critical"],
  },
  {
    title: "a webhook's event was dropped",
    history: { [`holdfast_webhook_events_total{${us},outcome="dropped"}`]: changing(0, 1, 5) },
    firing: ["HoldfastWebhookEventsDropped warning"],
  },
  {
    title: "a webhook's events are delivered",
    history: { [`holdfast_webhook_events_total{${us},outcome="delivered"}`]: rising(1) },
    firing: [],
  },
];

const replication = (lagSeconds: number, failedSecrets: number): History => ({
  [`holdfast_region_lag_seconds{${us},region="eu-west-1"}`]: steady(lagSeconds),
  [`holdfast_region_failed_secrets{${us},region="eu-west-1"}`]: steady(failedSecrets),
});

const regions: readonly Case[] = [
  { title: "replication is a second behind", history: replication(1, 0), firing: [] },
  {
    title: "replication is two minutes behind",
    history: replication(120, 0),
    firing: ["HoldfastRegionLagging warning"],
  },
  {
    title: "a replica has failed",
    history: replication(0, 1),
    firing: ["HoldfastReplicaFailed warning"],
  },
];

const quorumFindings = (values: string): History => ({
  [`holdfast_health_findings{${us},check="quorum",status="error"}`]: values,
});

/** One template generates the rules of all health checks, so one check stands for them all. */
const health: readonly Case[] = [
  {
    title: "a node has known no leader for five minutes",
    history: quorumFindings(changing(0, 1, 5)),
    firing: ["HoldfastNoLeader critical"],
  },
  { title: "an election has just begun", history: quorumFindings(changing(0, 1, 0)), firing: [] },
  {
    title: "a token in use expires soon",
    history: {
      [`holdfast_health_findings{${us},check="expiry",status="warning",kind="token"}`]: steady(1),
    },
    firing: ["HoldfastExpiring warning"],
  },
];

const cases = [availability, requests, nodes, jobs, regions, health].flat();

describe("the alert rules", () => {
  let promtool: string;
  let folder: TemporaryFolder;

  before(async function () {
    folder = await temporaryFolder();
    promtool = requireProgram(this, {
      places: ["/usr/bin/promtool"],
      install: "apt-get install prometheus",
    });
  });

  after(() => folder[Symbol.asyncDispose]());

  function assertAccepted(command: readonly string[], content: string): void {
    const file = join(folder.path, "input.yml");
    writeFileSync(file, content);
    const { status, stdout, stderr } = spawnSync(promtool, [...command, file]);
    assert.equal(status, 0, `${String(stdout)}${String(stderr)}`);
  }

  for (const { title, history, firing } of cases) {
    it(`raise ${firing.join(", ") || "nothing"} when ${title}`, async () => {
      const own = typeof history === "function" ? await history() : history;
      const all = Object.entries({ ...healthyNode(us), ...own });
      const expectation = {
        expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})',
        eval_time: `${minutes}m`,
        exp_samples: firing
          .map((alert) => alert.split(" "))
          .map(([name, severity]) => ({
            labels: `{alertname="${name}",severity="${severity}"}`,
            value: 1,
          })),
      };
      const test = {
        interval: "1m",
        input_series: all.map(([series, values]) => ({ series, values })),
        promql_expr_test: [expectation],
      };

      const file = { rule_files: [join(packageFolder(), alertFile)], tests: [test] };
      assertAccepted(["test", "rules"], JSON.stringify(file));
    });
  }

  it("each have a case above in which they fire, unless they are generated", () => {
    const { groups } = parse(readRecipe(alertFile)) as { groups: { rules: { alert: string }[] }[] };
    const written = groups.slice(0, -1).flatMap(({ rules }) => rules.map(({ alert }) => alert));
    const fired = new Set(cases.flatMap(({ firing }) => firing.map((each) => each.split(" ")[0])));

    assert.deepEqual(
      written.filter((alert) => !fired.has(alert)),
      [],
    );
  });

  it("are loaded by a configuration in the manual whose syntax Prometheus accepts", () => {
    const [configuration] = blocksOf("docs/operate/monitoring.md", "yaml");

    assert.ok(configuration !== undefined);
    assertAccepted(["check", "config", "--syntax-only"], configuration);
  });
});
