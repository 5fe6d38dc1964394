// The chart in a real kube-apiserver, and its pods as processes. One region goes through the tests
// in order.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import { fromWebToken } from "@aws-sdk/credential-provider-web-identity";
import { after, before, describe, it } from "mocha";
import { variablesIn } from "../../src/base/env-file.ts";
import { packageFolder, packageVersion } from "../../src/base/package-folder.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import {
  platformProgram,
  startKubeApiServer,
  type KubeApiServer,
} from "../support/kube-apiserver.ts";
import { assertNothingToSteal } from "../support/stolen-volumes.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { passes, PodProcesses, type Pod, type Workload } from "./pod-processes.ts";
import { storeAll } from "../support/defined-environment.ts";
import { eventually } from "../support/waiting.ts";

const run = promisify(execFile);
const chart = join(packageFolder(), "cluster/helm");
const namespace = "vault";
const statefulSet = `/apis/apps/v1/namespaces/${namespace}/statefulsets/holdfast`;
const secretPath = `/api/v1/namespaces/${namespace}/secrets/holdfast`;
const all = [0, 1, 2];

let api: KubeApiServer;
let folder: TemporaryFolder;
let processes: PodProcesses;
let programs: Readonly<Record<"helm" | "holdfast", string>>;
let admin: Readonly<Record<string, string>>;
const pods = new Map<number, Pod>();

async function helm(verb: string, ...values: string[]): Promise<string> {
  const flags = verb === "upgrade" ? ["--reuse-values"] : [];
  const args = [
    verb,
    "holdfast",
    chart,
    "-n",
    namespace,
    ...flags,
    ...values.map((v) => `--set=${v}`),
  ];
  const env = { HOME: folder.path, KUBECONFIG: api.kubeconfig };
  const { stdout, stderr } = await run(programs.helm, args, { env });
  // A violation of the restricted Pod Security Standard is a warning here.
  assert.equal(stderr, "");
  return stdout;
}

async function read<Body = Workload>(path: string): Promise<Body> {
  const { status, body } = await api.call("GET", path);
  assert.equal(status, 200, path);
  return body as Body;
}

const secretData = async () =>
  (await read<Record<"data", Record<string, string>>>(secretPath)).data;

function pod(ordinal: number): Pod {
  return pods.get(ordinal) ?? assert.fail(`pod ${ordinal} was never started`);
}

async function start(...ordinals: number[]): Promise<void> {
  const workload = await read(statefulSet);
  for (const each of ordinals) pods.set(each, await processes.start(`holdfast-${each}`, workload));
}

async function ready(...ordinals: number[]): Promise<void> {
  const logs = () => [...pods.values()].map(({ server }) => server.output).join("\n");
  for (const each of ordinals) {
    await eventually(async () => {
      await pause(400);
      assert.equal(pod(each).server.child.exitCode, null, logs());
      return passes(pod(each), "readinessProbe");
    }, logs);
  }
}

async function kill(...ordinals: number[]): Promise<void> {
  await Promise.all(ordinals.map((each) => pod(each).server.stop("SIGKILL")));
}

async function loseVolume(...ordinals: number[]): Promise<void> {
  await kill(...ordinals);
  for (const each of ordinals) rmSync(dataDir(each), { recursive: true });
}

const dataDir = (ordinal: number): string => processes.claim(`data-holdfast-${ordinal}`);

function client(): HoldfastClient {
  const endpoints = all.map((each) => `${pod(each).ip}:7400`).join();
  const options = optionsFromEnvironment({ ...admin, HOLDFAST_ENDPOINT: endpoints });
  return new HoldfastClient(options);
}

async function assertRegion(ids: readonly string[], value = "one"): Promise<void> {
  await ready(...all);
  using holdfast = client();
  const expected = ids.map((id) => `us-east-1-${id} voter`).join();
  let found = "";
  await eventually(
    async () => {
      const { members } = await holdfast.listMembers({});
      found = members.map(({ nodeId, standing }) => `${nodeId} ${standing}`).join();
      return found === expected;
    },
    () => found,
  );
  assert.equal((await holdfast.getSecretValue({ secretId: "app" })).secretString, value);
}

async function fetchCredentials(): Promise<void> {
  const to = join(folder.path, "admin");
  const args = ["cluster", "credentials", pod(1).ip, "--cluster-secret-file", "-", "--to", to];
  const running = run(programs.holdfast, args);
  running.child.stdin?.end(atob((await secretData())["cluster-secret"] ?? ""));
  await running;
  admin = variablesIn(readFileSync(join(to, "admin.env"), "utf8"));
}

async function runJob(name: string): Promise<string> {
  const job = await read(`/apis/batch/v1/namespaces/${namespace}/jobs/${name}`);
  const { server } = await processes.start(name, job);
  await server.exited;
  assert.equal(server.child.exitCode, 0, server.output);
  return server.output;
}

describe("the Helm chart", function () {
  this.bail(true);
  const cleanUp: AsyncDisposable[] = [];

  before(async function () {
    // Other systems have only one loopback address.
    if (process.platform !== "linux") this.skip();
    process.env["AWS_EC2_METADATA_DISABLED"] = "true";
    const program = platformProgram(this, "helm", "kubernetes-helm");
    const apiGroups = ["apps/v1", "batch/v1", "policy/v1", "networking.k8s.io/v1"];
    api = await startKubeApiServer(this, { apiGroups });
    cleanUp.push(api);
    // It can allocate a Service's address once it has created its own range.
    const range = "/apis/networking.k8s.io/v1/servicecidrs/kubernetes";
    await eventually(async () => (await api.call("GET", range)).status === 200);
    programs = { helm: program, holdfast: (await installedFromTarball()).command };
    folder = await temporaryFolder();
    chmodSync(folder.path, 0o755);
    processes = new PodProcesses({
      api,
      namespace,
      folder: folder.path,
      command: programs.holdfast,
    });
    cleanUp.push(processes, folder);
    const labels = { "pod-security.kubernetes.io/warn": "restricted" };
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: namespace, labels } });
  });

  after(async () => {
    for (const each of cleanUp) await each[Symbol.asyncDispose]();
  });

  it("renders without a cluster only with the user's own Secret, and then always the same", async () => {
    const values = ["image.repository=holdfast", "existingSecret=own,serviceMonitor.enabled=true"];

    await assert.rejects(helm("template", "image.repository=holdfast"), /Set existingSecret/);
    await assert.rejects(helm("template", ...values, "replicas=2"), /replicas/);
    const rendered = await helm("template", ...values);

    assert.equal(await helm("template", ...values), rendered);
    assert.doesNotMatch(rendered, /^kind: Secret$/m);
    assert.ok(rendered.includes(`image: "holdfast:${packageVersion()}"`));
  });

  it("renders as a dependency of a chart that switches it on and off", async () => {
    const parent = join(folder.path, "parent");
    cpSync(chart, join(parent, "charts/holdfast"), { recursive: true });
    const dependencies = [{ name: "holdfast", version: "*", condition: "holdfast.enabled" }];
    const description = { apiVersion: "v2", name: "parent", version: "1.0.0", dependencies };
    writeFileSync(join(parent, "Chart.yaml"), JSON.stringify(description));
    const rendered = async (enabled: string): Promise<string> => {
      const values = ["image.repository=holdfast", "existingSecret=own", `enabled=${enabled}`];
      const args = ["template", parent, ...values.map((value) => `--set=holdfast.${value}`)];
      return (await run(programs.helm, args, { env: { HOME: folder.path } })).stdout;
    };

    assert.match(await rendered("true"), /^kind: StatefulSet$/m);
    assert.equal((await rendered("false")).trim(), "");
  });

  it("forms a region of three voters, whose credentials the installer can fetch", async () => {
    // The pods share one network, so each binds its own address, and clients use those.
    const notes = await helm(
      "install",
      "image.repository=holdfast,listenAddress=$(POD_IP),backup.every=2s",
      `hostNames={${processes.addresses.join()}},settings.promotion.stableMs=0`,
    );
    assert.match(notes, /holdfast cluster credentials localhost --cluster-secret-file -/);

    await start(...all);
    await ready(...all);
    await fetchCredentials();
    using holdfast = client();
    await holdfast.createSecret({ name: "app", secretString: "one" });

    await assertRegion(["n1", "n2", "n3"]);
    assert.ok((await passes(pod(0), "startupProbe")) && (await passes(pod(0), "livenessProbe")));
    assert.deepEqual(readdirSync(dataDir(0)).sort(), ["audit", "config.json", "data", "tls"]);
  });

  it("takes scheduled backups", async () => {
    using holdfast = client();
    const since = Date.now();
    const verifiedAt = async () => Number((await holdfast.status({})).backup?.lastVerifiedAt);

    await eventually(async () => (await pause(200).then(verifiedAt)) > since + 2_000);

    assert.match(readdirSync(processes.claim("backups-holdfast-0")).join(), /us-east-1.*\.hfb/);
  });

  it("leaves no value and no credential to a thief of every volume", async () => {
    using holdfast = client();
    await holdfast.createSecret({ name: "sought", secretString: "a value to look for" });
    const { "unseal-key": key = "", "cluster-secret": shared = "" } = await secretData();
    const volumes = all.flatMap((each) => [
      dataDir(each),
      processes.claim(`backups-holdfast-${each}`),
    ]);

    const secrets = ["a value to look for", atob(shared)];
    assertNothingToSteal(volumes, { key: atob(key), admin, secrets });
  });

  it("serves the External Secrets recipe's role to a service account, with no static key", async () => {
    const page = readFileSync(
      join(packageFolder(), "docs/guides/external-secrets.md"),
      "utf8",
    ).replaceAll("kubernetes.default.svc.cluster.local", new URL(api.url).host);
    const [, trust = ""] = /```json$(.*?)```/ms.exec(page) ?? [];
    const jwks = await read<unknown>("/openid/v1/jwks");
    const keys = typeof jwks === "string" ? jwks : JSON.stringify(jwks);
    const files = { "trust.json": trust, "jwks.json": keys };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, name), text);
    const env = { ...admin, PATH: dirname(process.execPath) };
    for (const line of page.match(/(?<=^ *holdfast ).*/gm) ?? []) {
      await run(programs.holdfast, line.split(" "), { cwd: folder.path, env });
    }
    using holdfast = client();
    await storeAll(holdfast, {
      "shop/shared/PORT": "3000",
      "shop/prod/.environment": { include: ["shop/shared/"] },
    });
    const [, key = ""] = /extract: \{ key: (\S+)/.exec(page) ?? [];
    // By the Service's name, as the operator calls it.
    const ca = readFileSync(admin["AWS_CA_BUNDLE"] ?? "");
    const requestHandler = { httpsAgent: { ca, servername: `holdfast.${namespace}.svc` } };
    const config = { region: "us-east-1", endpoint: `https://${pod(2).ip}:7401`, requestHandler };
    const readAs = async (name: string, SecretId: string) => {
      const credentials = fromWebToken({
        roleArn: /role-arn: (.*)/.exec(page)?.[1] ?? "",
        webIdentityToken: await api.serviceAccountToken({
          namespace: "shop",
          name,
          audience: "holdfast",
        }),
        clientConfig: config,
      });
      return new SecretsManager({ ...config, credentials }).getSecretValue({ SecretId });
    };

    assert.equal((await readAs("secrets", key)).SecretString, '{"PORT":"3000"}');
    await assert.rejects(readAs("secrets", "app"), { name: "AccessDeniedException" });
    await assert.rejects(readAs("other", key), { name: "AccessDenied" });
  });

  it("keeps its Secret in an upgrade, and serves during the rolling restart", async () => {
    const before = await secretData();
    await helm("upgrade", "backup.every=6h,settings.limits.quotas.tagsPerSecret=7");
    assert.deepEqual(await secretData(), before);

    for (const each of all.toReversed()) {
      assert.equal(await pod(each).server.stop(), 0);
      using holdfast = client();
      await holdfast.updateSecret({ secretId: "app", description: `without pod ${each}` });
      await start(each);
      await ready(each);
    }

    await assertRegion(["n1", "n2", "n3"]);
    assert.match(readFileSync(join(dataDir(1), "config.json"), "utf8"), /"tagsPerSecret": 7/);
  });

  it("refuses an upgrade while the region cannot spare a voter", async () => {
    const report = async (readyReplicas: number) => {
      const body = { ...(await read(statefulSet)), status: { replicas: 3, readyReplicas } };
      assert.equal((await api.call("PUT", `${statefulSet}/status`, body)).status, 200);
    };

    await report(2);
    await assert.rejects(helm("upgrade"), /Only 2 of 3 pods are ready/);
    await report(3);
  });

  it("replaces pod 2 after it lost its volume, and stops no other pod until it votes", async () => {
    await loseVolume(2);
    const stopped = pod(1).server.stop();
    await pod(1).server.printed(/Delaying the stop/);
    using holdfast = client();
    await holdfast.updateSecret({ secretId: "app", description: "with two voters" });

    await start(2);
    assert.equal(await stopped, 0);
    await start(1);

    await assertRegion(["n1", "n2", "n3-2"]);
  });

  it("replaces pod 0 after it lost its volume while the others are up", async () => {
    await loseVolume(0);
    await start(0);

    await assertRegion(["n1-2", "n2", "n3-2"]);
  });

  it("keeps an empty pod 0 waiting while the others are down, and restarts those", async () => {
    const codes = await Promise.all(all.map((each) => pod(each).server.stop()));
    assert.deepEqual(codes, [0, 0, 0]);
    await loseVolume(0);

    await start(0);
    await pod(0).server.printed(/holdfast-1\S+ is unreachable.*holdfast-2\S+ is unreachable/);
    await start(1);
    await pod(0).server.printed(/the region exists on holdfast-1\S+ but has no unsealed leader/);
    assert.deepEqual(readdirSync(dataDir(0)), []);
    assert.equal(await passes(pod(1), "readinessProbe"), false);
    await start(2);

    await assertRegion(["n1-3", "n2", "n3-2"]);
  });

  it("founds nothing after two lost volumes, and recovers from the third on request", async () => {
    await kill(2);
    await loseVolume(0, 1);
    await start(0, 1);
    await pod(0).server.printed(/waiting: holdfast-2\S+ is unreachable \(\w+\)\. Another member/);
    assert.deepEqual([await pod(0).server.stop(), await pod(1).server.stop()], [0, 0]);
    assert.ok(!existsSync(join(dataDir(0), "config.json")));

    await helm("upgrade", "recovery.survivor=holdfast-2");
    assert.equal((await read(statefulSet)).spec.replicas, 0);
    const [clusterId] = /[\da-f-]{36}/.exec(await runJob("holdfast-2-inspect")) ?? [];
    await helm("upgrade", `recovery.clusterId=${clusterId ?? ""}`);
    await runJob("holdfast-2-recover");
    await helm(
      "upgrade",
      "recovery.survivor=,recovery.clusterId=,bootstrap.until=2020-01-01T00:00:00Z",
    );
    await start(...all);

    await assertRegion(["n1-4", "n2-2", "n3-2"]);
  });

  it("founds nothing after all volumes are lost, and restores a backup on request", async () => {
    await loseVolume(...all);
    await start(...all);
    await pod(0).server.printed(/every member is empty, but --bootstrap-until passed/);
    await kill(...all);
    // Another pod was the leader when the newest backup was taken.
    const [from, to] = [0, 2].map((each) => processes.claim(`backups-holdfast-${each}`)) as [
      string,
      string,
    ];
    const name = String(readdirSync(from).findLast((each) => each.endsWith(".hfb")));
    renameSync(join(from, name), join(to, name));
    const until = new Date(Date.now() + 3_600_000).toISOString();
    await helm("upgrade", `bootstrap.until=${until}`);
    await start(...all);
    const advice = /restart every member with --restore-from \S+\/(backups-holdfast-\d)\/(\S+),/;
    const [, volume, newest] = advice.exec((await pod(0).server.printed(advice)).output) ?? [];
    assert.notEqual(volume, "backups-holdfast-0");
    await kill(...all);

    await helm("upgrade", `bootstrap.restoreFrom=/var/backups/holdfast/${newest}`);
    await start(...all);
    await ready(...all);
    await fetchCredentials();

    using holdfast = client();
    assert.equal((await holdfast.getSecretValue({ secretId: "app" })).secretString, "one");
    const { members } = await holdfast.listMembers({});
    assert.deepEqual(
      members.map(({ standing }) => standing),
      ["voter", "voter", "voter"],
    );
  });

  it("never generates a second unseal key for a region", async () => {
    await api.call("DELETE", secretPath);

    await assert.rejects(helm("upgrade"), /The Secret holdfast is missing/);
  });

  it("is accepted with its optional values", async () => {
    await helm(
      "upgrade",
      "existingSecret=own,replicas=5,antiAffinity=preferred,tls.existingSecret=tls,podLabels.a=b",
      "seal.type=program,seal.program=wrap --key k,serviceAccountName=kms,backup.to=s3://b/p",
      "env[0].name=A,env[0].value=b,envFrom[0].secretRef.name=s3,nodeSelector.disk=ssd",
      "extraVolumes[0].name=x,extraVolumes[0].secret.secretName=x,service.type=LoadBalancer",
      "extraVolumeMounts[0].name=x,extraVolumeMounts[0].mountPath=/x,imagePullSecrets[0].name=r",
    );

    const [{ args }] = (await read(statefulSet)).spec.template.spec.containers;
    assert.match(args.join("\n"), /holdfast-4\.holdfast-peers.*^--key-program=wrap --key k$/ms);
    assert.ok(args.includes("--audit-archive=s3://b/p"));
    for (const value of ["backup.auditArchive=false", "settings.audit.archive.to=/x"]) {
      const manifests = await helm(
        "template",
        "image.repository=holdfast,existingSecret=own,backup.to=s3://b/p",
        value,
      );
      assert.doesNotMatch(manifests, /--audit-archive/);
    }
  });
});
