// Stands in for a kubelet: runs the pods that an API server describes as unprivileged processes,
// with their own arguments and environment. Volumes are folders, and every start of a pod gets a
// new loopback address under the same name.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { chmodSync, chownSync, copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { dirname, join } from "node:path";
import { writeWholeFile } from "../../src/base/whole-file.ts";
import type { KubeApiServer } from "../support/kube-apiserver.ts";
import { accountFor } from "../support/private-server.ts";
import { Server } from "../support/server-machine.ts";

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
  };
}

type Probe = "startupProbe" | "livenessProbe" | "readinessProbe";

interface Container extends Record<Probe, { httpGet: { path: string; port: string } }> {
  readonly args: readonly string[];
  readonly env?: readonly Variable[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

interface Volume {
  readonly name: string;
  readonly secret?: { readonly secretName: string; readonly defaultMode: number };
  readonly configMap?: { readonly name: string; readonly defaultMode: number };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface Workload {
  readonly spec: {
    readonly replicas?: number;
    readonly serviceName?: string;
    readonly template: {
      readonly metadata: { readonly labels: Readonly<Record<string, string>> };
      readonly spec: { readonly containers: [Container]; readonly volumes: readonly Volume[] };
    };
  };
}

export interface Pod {
  readonly server: Server;
  readonly ip: string;
  readonly container: Container;
}

interface Options {
  readonly api: KubeApiServer;
  readonly namespace: string;
  /** Every user must be able to enter it. */
  readonly folder: string;
  /** The image's entry point. */
  readonly command: string;
}

export class PodProcesses implements AsyncDisposable {
  readonly #options: Options;
  readonly #account = accountFor("nobody");
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  /** Every address that a pod will get. */
  readonly addresses = Array.from({ length: 40 }, (_, index) => `${this.#network}.${index + 1}`);
  readonly #dns: Record<string, string> = {};
  readonly #started: Server[] = [];

  constructor(options: Options) {
    this.#options = options;
    const preload = join(options.folder, "pod-dns.mts");
    copyFileSync(new URL("pod-dns.ts", import.meta.url), preload);
    chmodSync(preload, 0o644);
  }

  claim(name: string): string {
    return join(this.#options.folder, name);
  }

  /** `zone` is the pod's label of that name, if Kubernetes has set one. */
  async start(name: string, { spec }: Workload, zone = ""): Promise<Pod> {
    const { folder, namespace, command } = this.#options;
    const ip = this.addresses[this.#started.length] ?? assert.fail("No address is left");
    const [container] = spec.template.spec.containers;
    const variables = await this.#variables(container, {
      "metadata.name": name,
      "status.podIP": ip,
      // For a label that the pod lacks, a kubelet sets the variable to the empty string.
      "metadata.labels['topology.kubernetes.io/zone']": zone,
    });
    const expanded = container.args.map((arg) =>
      arg.replaceAll(/\$\((\w+)\)/g, (_, variable: string) => variables[variable] ?? ""),
    );
    const args = [...expanded];
    for (const mount of container.volumeMounts) {
      const volume = spec.template.spec.volumes.find((each) => each.name === mount.name);
      const path = await this.#mount(`${mount.name}-${name}`, volume);
      for (const [at, arg] of expanded.entries()) {
        if (arg.includes(`=${mount.mountPath}`)) args[at] = arg.replace(mount.mountPath, path);
      }
    }
    this.#dns[`${name}.${spec.serviceName ?? ""}.${namespace}.svc.cluster.local`] = ip;
    writeWholeFile(join(folder, "dns.json"), JSON.stringify(this.#dns), "everybody");
    chmodSync(join(folder, "dns.json"), 0o644);
    const env = {
      ...variables,
      HOME: folder,
      PATH: dirname(process.execPath),
      TMPDIR: this.claim(`tmp-${name}`),
      NODE_OPTIONS: `--import=${join(folder, "pod-dns.mts")}`,
      POD_DNS: join(folder, "dns.json"),
    };
    const server = new Server(spawn(command, args, { ...this.#account, cwd: folder, env }));
    this.#started.push(server);
    return { server, ip, container };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((server) => server.stop("SIGKILL")));
  }

  async #variables(
    { env = [] }: Container,
    fields: Readonly<Record<string, string>>,
  ): Promise<Record<string, string | undefined>> {
    const variables: Record<string, string | undefined> = {};
    for (const { name, value, valueFrom: { fieldRef, secretKeyRef } = {} } of env) {
      variables[name] = fieldRef === undefined ? value : fields[fieldRef.fieldPath];
      if (secretKeyRef === undefined) continue;
      variables[name] = (await this.#contents("secrets", secretKeyRef.name))[secretKeyRef.key];
    }
    return variables;
  }

  /** As with fsGroup, a volume and its files belong to root and to the pod's group. */
  async #mount(name: string, volume: Volume | undefined): Promise<string> {
    const { secret, configMap, persistentVolumeClaim } = volume ?? {};
    const path = this.claim(persistentVolumeClaim?.claimName ?? name);
    const share = (each: string, mode: number): void => {
      if (this.#account !== undefined) chownSync(each, 0, this.#account.gid);
      chmodSync(each, mode);
    };
    mkdirSync(path, { recursive: true });
    share(path, 0o2775);
    const source = secret ?? configMap;
    if (source === undefined) return path;
    const files = await ("secretName" in source
      ? this.#contents("secrets", source.secretName)
      : this.#contents("configmaps", source.name));
    for (const [key, content] of Object.entries(files)) {
      rmSync(join(path, key), { force: true });
      writeFileSync(join(path, key), content);
      share(join(path, key), source.defaultMode);
    }
    return path;
  }

  async #contents(kind: "secrets" | "configmaps", name: string): Promise<Record<string, string>> {
    const { api, namespace } = this.#options;
    const { body } = await api.call("GET", `/api/v1/namespaces/${namespace}/${kind}/${name}`);
    const encoding = kind === "secrets" ? "base64" : "utf8";
    const entries = Object.entries((body as Record<"data", Record<string, string>>).data);
    return Object.fromEntries(
      entries.map(([key, text]) => [key, Buffer.from(text, encoding).toString()]),
    );
  }
}

/** Like a kubelet, it verifies no certificate. */
export async function passes({ ip, container }: Pod, probe: Probe): Promise<boolean> {
  const { path, port: portName } = container[probe].httpGet;
  const port = container.ports.find(({ name }) => name === portName)?.containerPort;
  try {
    const request = get({ host: ip, port, path, rejectUnauthorized: false, agent: false });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return response.resume().statusCode === 200;
  } catch {
    return false;
  }
}
