// Where a real kube-scheduler puts the chart's pods, and which sites their nodes then report. No
// controller runs, so the tests create each pod from the StatefulSet's template.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { blocksOf } from "../docs/code-blocks.ts";
import { hasReleasedCommit, releases } from "../release/released-build.ts";
import { installedFromTarball, type InstalledPackage } from "../support/installed-package.ts";
import {
  platformProgram,
  startKubeApiServer,
  type KubeApiServer,
} from "../support/kube-apiserver.ts";
import { startServer } from "../support/private-server.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { eventually, until } from "../support/waiting.ts";
import { passes, PodProcesses, type Workload } from "./pod-processes.ts";

interface ScheduledPod {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly status: { readonly conditions?: readonly { readonly status: string }[] };
}

const run = promisify(execFile);
const zoneLabel = "topology.kubernetes.io/zone";
const unschedulable = "unschedulable";

let api: KubeApiServer;
let folder: TemporaryFolder;
let installed: InstalledPackage;
let helmProgram: string;

/** Each test has its own namespace, and its own Kubernetes nodes with that name as their pool. */
class Release {
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  async helm(
    verb: string,
    flags: readonly string[],
    chart = join(packageFolder(), "cluster/helm"),
  ): Promise<string> {
    const args = [verb, "holdfast", chart, "--namespace", this.#namespace, ...flags];
    const env = { HOME: folder.path, KUBECONFIG: api.kubeconfig };
    return (await run(helmProgram, args, { env })).stdout;
  }

  install(values: string, chart?: string): Promise<string> {
    const own = `image.repository=holdfast,nodeSelector.pool=${this.#namespace}`;
    return this.helm("install", ["--create-namespace", `--set=${own}`, `--set=${values}`], chart);
  }

  /** Adds one Kubernetes node for each entry. */
  async addMachines(...zones: readonly string[]): Promise<void> {
    for (const [at, zone] of zones.entries()) {
      const name = `${this.#namespace}-${at}`;
      const labels = { pool: this.#namespace, "kubernetes.io/hostname": name, [zoneLabel]: zone };
      const node = {
        metadata: { name, labels },
        status: { allocatable: { cpu: "4", memory: "8Gi", pods: "10" } },
      };
      await call("POST", "/api/v1/nodes", node);
      // This removes the taint that a new node has until its kubelet is ready.
      await call("PUT", `/api/v1/nodes/${name}`, node);
    }
  }

  readStatefulSet(): Promise<Workload> {
    return call("GET", `/apis/apps/v1/namespaces/${this.#namespace}/statefulsets/holdfast`);
  }

  /** Creates the pods one by one, and returns the zone that Kubernetes labels each with. */
  async schedule(...ordinals: readonly number[]): Promise<string[]> {
    const { template } = (await this.readStatefulSet()).spec;
    const claims = ["data", "backups"].map((name) => ({ name, emptyDir: {} }));
    const spec = { ...template.spec, volumes: [...template.spec.volumes, ...claims] };
    const zones: string[] = [];
    for (const ordinal of ordinals) {
      const metadata = { name: `holdfast-${ordinal}`, labels: template.metadata.labels };
      await call("POST", this.#pods, { metadata, spec });
      zones.push(await this.#awaitDecision(metadata.name));
    }
    return zones;
  }

  get #pods(): string {
    return `/api/v1/namespaces/${this.#namespace}/pods`;
  }

  /** Without a kubelet, a pod's only condition says whether it was scheduled. */
  async #awaitDecision(name: string): Promise<string> {
    const read = () => call<ScheduledPod>("GET", `${this.#pods}/${name}`);
    await until("the scheduler decides", async () => "conditions" in (await read()).status);
    const { metadata, status } = await read();
    if (status.conditions?.[0]?.status === "False") return unschedulable;
    return metadata.labels[zoneLabel] ?? assert.fail(`${name} has no zone`);
  }
}

async function call<Body>(method: string, path: string, content?: object): Promise<Body> {
  const { status, body } = await api.call(method, path, content);
  assert.ok(status < 300, JSON.stringify(body));
  return body as Body;
}

describe("the Helm chart in a cluster with zones", () => {
  const cleanUp: AsyncDisposable[] = [];

  before(async function () {
    // Other systems have only one loopback address.
    if (process.platform !== "linux") this.skip();
    helmProgram = platformProgram(this, "helm", "kubernetes-helm");
    const scheduler = platformProgram(this, "kube-scheduler", "kubernetes-server");
    api = await startKubeApiServer(this, { featureGates: ["PodTopologyLabelsAdmission"] });
    cleanUp.push(api);
    const flags = [`--kubeconfig=${api.kubeconfig}`, "--leader-elect=false", "--secure-port=0"];
    cleanUp.push(await startServer(scheduler, flags, { ready: /Starting Kubernetes Scheduler/ }));
    // The API server can allocate a Service's address once it has created its own range.
    const range = "/apis/networking.k8s.io/v1/servicecidrs/kubernetes";
    await eventually(async () => (await api.call("GET", range)).status === 200);
    installed = await installedFromTarball();
    folder = await temporaryFolder();
    chmodSync(folder.path, 0o755);
    cleanUp.push(folder);
  });

  after(async () => {
    for (const each of cleanUp.toReversed()) await each[Symbol.asyncDispose]();
  });

  it("spreads the voters over three zones, and each reports its zone as its site", async () => {
    const namespace = "spread";
    const { command } = installed;
    await using processes = new PodProcesses({ api, namespace, folder: folder.path, command });
    const release = new Release(namespace);
    await release.addMachines("AD-1", "AD-1", "AD-1", "AD-2", "AD-3");
    // The pods share one network, so each binds its own address, and clients use those.
    await release.install(`listenAddress=$(POD_IP),hostNames={${processes.addresses.join()}}`);

    const zones = await release.schedule(0, 1, 2);
    assert.deepEqual(zones.toSorted(), ["AD-1", "AD-2", "AD-3"]);

    const workload = await release.readStatefulSet();
    const pods = [];
    for (const [at, zone] of zones.entries()) {
      pods.push(await processes.start(`holdfast-${at}`, workload, zone));
    }
    for (const pod of pods) {
      await eventually(
        () => passes(pod, "readinessProbe"),
        () => pod.server.output,
      );
    }
    const secretFile = join(processes.claim("secret-holdfast-0"), "cluster-secret");
    const to = join(folder.path, "admin");
    const [host = assert.fail()] = processes.addresses;
    await run(command, [
      "cluster",
      "credentials",
      host,
      "--cluster-secret-file",
      secretFile,
      "--to",
      to,
    ]);
    using client = new HoldfastClient(optionsFromEnvironment(readEnvFile(join(to, "admin.env"))));
    const { members } = await client.listMembers({});
    assert.deepEqual(
      members.map(({ site }) => site),
      zones.map((zone) => zone.toLowerCase()),
    );
  });

  it("runs in a single zone by default", async () => {
    const release = new Release("single");
    await release.addMachines("a", "a", "a");
    await release.install("replicas=3");

    assert.deepEqual(await release.schedule(0, 1, 2), ["a", "a", "a"]);
  });

  it("puts no two of three voters into one zone if the spread is required", async () => {
    const release = new Release("three");
    await release.addMachines("a", "a", "b", "b");
    await release.install("zoneSpread=required");

    assert.deepEqual((await release.schedule(0, 1, 2)).toSorted(), ["a", "b", unschedulable]);
  });

  it("puts two of five voters into a zone, but never three, while the third zone is lost", async () => {
    const release = new Release("five");
    await release.addMachines("a", "a", "a", "b", "b", "b");
    await release.install("zoneSpread=required,replicas=5");

    const zones = await release.schedule(0, 1, 2, 3, 4);

    assert.deepEqual(zones.toSorted(), ["a", "a", "b", "b", unschedulable]);
  });

  it("rejects a misspelt zoneSpread", async () => {
    await assert.rejects(new Release("typo").install("zoneSpread=require"), /zoneSpread/);
  });

  it("says after an installation that an older Kubernetes may give the nodes no site", async () => {
    const { major, minor } = await call<Record<"major" | "minor", string>>("GET", "/version");
    const isOlder = major === "1" && parseInt(minor) < 35;

    const notes = await new Release("notes").install("replicas=3");

    assert.equal(notes.includes("PodTopologyLabelsAdmission"), isOlder);
  });

  it("upgrades a release of the 0.9.0 chart with its values, and passes its image no new flag", async function () {
    if (!hasReleasedCommit("0.9.0")) this.skip();
    const archive = join(folder.path, "holdfast-0.9.0.tgz");
    const tree = `${releases["0.9.0"].commit}:cluster/helm`;
    execFileSync("git", ["archive", "--prefix=holdfast/", "-o", archive, tree], {
      cwd: packageFolder(),
    });
    const release = new Release("upgrade");
    await release.addMachines("a", "a", "a");
    await release.install("image.tag=0.9.0", archive);
    const [former] = (await release.readStatefulSet()).spec.template.spec.containers;

    await release.helm("upgrade", ["--reuse-values"]);

    const [current] = (await release.readStatefulSet()).spec.template.spec.containers;
    assert.deepEqual(current.args, former.args);
    assert.deepEqual(
      current.env?.map(({ name }) => name),
      ["POD_NAME", "POD_IP", "HOLDFAST_ZONE", "HOLDFAST_BOOTSTRAP_UNTIL"],
    );
    assert.deepEqual(await release.schedule(0, 1, 2), ["a", "a", "a"]);
  });

  for (const [at, values] of blocksOf("docs/operate/kubernetes.md", "yaml").entries()) {
    it(`installs with the manual's values that begin with ${values.split(":")[0]}`, async () => {
      const file = join(folder.path, "values.yaml");
      writeFileSync(file, values);
      const flags = ["--create-namespace", "--set=image.repository=holdfast", `--values=${file}`];

      assert.match(await new Release(`manual-${at}`).helm("install", flags), /has 3 voters/);
    });
  }
});
