// The shipped alert rules and dashboard, on a real Prometheus that scrapes three real nodes. They
// take backups and replicate to a second region, so that every metric exists.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { parse, stringify } from "yaml";
import { readClusterFile, type ClusterNode } from "../../cluster/local/cluster-file.ts";
import { placesOf, regionPlaces } from "../../cluster/local/places.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { errorTable } from "../../src/contract/errors/errors.ts";
import {
  freePort,
  requireProgram,
  startServer,
  type RunningServer,
} from "../support/private-server.ts";
import { webhookTests } from "./region-webhooks.ts";
import { TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: Readonly<Record<string, string>>;
}

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

interface Alert {
  readonly state: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

interface Access {
  readonly nodes: readonly ClusterNode[];
  readonly caFile: string;
  readonly token: string;
}

const shipped = (file: string) =>
  readFileSync(join(packageFolder(), "cluster/monitoring", file), "utf8");
const { groups } = parse(shipped("alerts.yml")) as { groups: { rules: Rule[] }[] };
const rules = groups.flatMap((group) => group.rules);
const [region, other] = ["us-east-1", "eu-west-1"];

/** They measure this machine's speed, which a test must not assert. */
const timed = "HoldfastSlow";

let deployment: TestRegion;

describe("a region with backups and a second region", () => {
  before(async () => {
    deployment = new TestRegion();
    await deployment.launch({ backup: { to: deployment.home, every: "1d" } }, [other]);
  });

  after(() => deployment[Symbol.asyncDispose]());

  describe("monitored by Prometheus", prometheusTests);

  describe("with a webhook", () => {
    before(async () => {
      await deployment.fleet.stop({ kind: "region", region: other }, "at_once");
      await deployment.fleet.start({ kind: "region", region });
      await deployment.fleet.waitReady({ part: { kind: "region", region } });
    });

    webhookTests(() => deployment);
  });
});

function prometheusTests(): void {
  let prometheus: RunningServer | undefined;
  let client: HoldfastClient | undefined;
  let nodes: Access["nodes"];
  let address: string;

  async function api<Result>(path: string): Promise<Result> {
    const response = await fetch(`http://${address}/api/v1/${path}`);
    const body = await response.text();
    assert.equal(response.status, 200, body);
    return (JSON.parse(body) as Record<"data", Result>).data;
  }

  const query = async (expr: string) =>
    (await api<{ result: Series[] }>(`query?query=${encodeURIComponent(expr)}`)).result;
  const alerts = async () =>
    (await api<{ alerts: Alert[] }>("alerts")).alerts.filter(
      ({ labels }) => !(labels["alertname"] ?? "").startsWith(timed),
    );

  /** Waits until `find` returns nothing, and fails with what it last returned. */
  async function untilNone(find: () => Promise<readonly unknown[]>): Promise<void> {
    let found: readonly unknown[] = [];
    const isNone = async () => {
      found = await find();
      // One scrape is the soonest that anything can change.
      if (found.length > 0) await nextScrape();
      return found.length === 0;
    };
    await until("none is left", isNone).catch((error: unknown) => {
      assert.deepEqual(found, []);
      throw error;
    });
  }

  async function nextScrape(): Promise<void> {
    const last = async () => (await query("min(timestamp(up))"))[0]?.value[1];
    const former = await last();
    await until("the next scrape", async () => (await last()) !== former);
  }

  async function traffic(): Promise<void> {
    await client?.putSecretValue({ secretId: "db", secretString: "two" });
    await client?.getSecretValue({ secretId: "db" });
  }

  before(async function () {
    const program = requireProgram(this, {
      places: ["/usr/bin/prometheus"],
      install: "apt-get install prometheus",
    });
    const { home, fleet } = deployment;
    await fleet.introduce();
    const { regions = [] } = readClusterFile(placesOf(home).clusterFile) ?? {};
    const accessTo = (name: string): Access => ({
      nodes: regions.find((each) => each.name === name)?.nodes ?? [],
      caFile: regionPlaces(home, name).clientCa.cert,
      token: fleet.environment(name)["HOLDFAST_TOKEN"] ?? "",
    });
    const own = accessTo(region);
    ({ nodes } = own);
    client = clientOf(own);
    await client.shareIdentities({ region: other });
    using follower = clientOf(accessTo(other));
    await follower.followIdentities({ region });
    await client.createSecret({ name: "db", secretString: "one" });
    await client.protectRegion({ to: other });
    await until("the other region has the identities, and stands in", () =>
      follower.setStandIn({ region, enabled: true }).then(Boolean, () => false),
    );

    const hurried = groups.map((group) => ({
      ...group,
      rules: group.rules.map((rule) => ("for" in rule ? { ...rule, for: "1s" } : rule)),
    }));
    const scrape = {
      job_name: "holdfast",
      scheme: "https",
      authorization: { credentials: own.token },
      tls_config: { ca_file: own.caFile },
      static_configs: [{ targets: nodes.map(({ https }) => targetOf(https)) }],
    };
    writeFileSync(join(home, "hurried.yml"), stringify({ groups: hurried }));
    writeFileSync(
      join(home, "prometheus.yml"),
      stringify({
        global: { scrape_interval: "1s", evaluation_interval: "1s" },
        rule_files: ["hurried.yml", join(packageFolder(), "cluster/monitoring/alerts.yml")],
        scrape_configs: [scrape],
      }),
    );
    address = `127.0.0.1:${await freePort()}`;
    const flags = [
      `--config.file=${join(home, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(home, "prometheus")}`,
      `--web.listen-address=${address}`,
    ];
    prometheus = await startServer(program, flags, { ready: /ready to receive web requests/ });
  });

  after(async () => {
    client?.[Symbol.dispose]();
    await prometheus?.[Symbol.asyncDispose]();
  });

  it("runs every query of the dashboard, and each returns data", async () => {
    const { panels } = JSON.parse(shipped("dashboard.json")) as {
      panels: { targets?: { expr: string }[] }[];
    };
    let open = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
    assert.ok(open.length > 20);

    await untilNone(async () => {
      await traffic();
      const results = await Promise.all(open.map((expr) => query(withVariables(expr))));
      const hasData = (at: number) => results[at]?.some(({ value }) => isFinite(Number(value[1])));
      return (open = open.filter((_, at) => hasData(at) !== true));
    });
  });

  it("finds every metric and label value that a rule names, and a runbook line for each rule", async () => {
    const selectors = rules.flatMap(
      ({ expr }) => expr.match(/\b(?:holdfast_\w+|up\b)(?:\{.*?\})?/g) ?? [],
    );
    const failures = /outcome=~"(.*?)"/;

    await untilNone(async () => {
      // A healthy region has no series for these outcomes.
      const series = selectors.map((selector) => query(selector.replace(failures, "")));
      const found = await Promise.all(series);
      return selectors.filter((_, at) => found[at]?.length === 0);
    });

    const outcomes = failures.exec(selectors.join())?.[1]?.split("|") ?? [];
    assert.deepEqual(
      outcomes.filter((code) => !(code in errorTable)),
      ["internal_error"],
    );
    assert.deepEqual(
      rules.filter(({ annotations }) => !annotations["runbook"]),
      [],
    );
  });

  it("loads and evaluates the rules, and raises no alert on a healthy region", async () => {
    interface Loaded {
      groups: { rules: { name: string; health: string }[] }[];
    }
    const loaded = async () => (await api<Loaded>("rules")).groups.flatMap((group) => group.rules);

    await untilNone(async () => (await loaded()).filter(({ health }) => health !== "ok"));
    await untilNone(alerts);

    assert.equal((await loaded()).length, 2 * rules.length);
    assert.equal((await query("up == 1")).length, 3);
  });

  it("fires alerts that name a node when it is killed", async () => {
    const leader = await deployment.fleet.waitLeader(region);
    const victim = nodes.find(({ id }) => id !== leader.id);
    assert.ok(victim !== undefined);

    // Through the supervisor, which would otherwise restart it.
    await deployment.fleet.stop({ kind: "node", nodeId: victim.id }, "at_once");

    await untilNone(async () => {
      const firing = (await alerts()).filter(({ state }) => state === "firing");
      return [
        `Prometheus cannot scrape ${targetOf(victim.https)}.`,
        `There is no contact with member ${victim.id}.`,
      ].filter((summary) => !firing.some(({ annotations }) => annotations["summary"] === summary));
    });
  });
}

function clientOf({ nodes, caFile, token }: Access): HoldfastClient {
  const endpoints = nodes.map(({ grpc }) => grpc);
  return new HoldfastClient({ endpoints, ca: readFileSync(caFile, "utf8"), token });
}

function targetOf(https: string): string {
  return https.replace("https://", "");
}

/** As Grafana fills them in. */
function withVariables(expr: string): string {
  return expr
    .replaceAll("$job", "holdfast")
    .replaceAll("$instance", ".*")
    .replaceAll("$__rate_interval", "1m");
}
