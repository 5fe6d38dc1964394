// A three-node etcd cluster for comparison, with default settings and its data on the same disk as
// the region under test. Debian's package is etcd-server.
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import type { PemPaths } from "../../cluster/local/places.ts";
import { LeanGrpc, textField } from "./lean-grpc.ts";
import { secretName, valueBytes } from "./orders.ts";
import { hasEnded, kill, until, type Subject, type SubjectNode } from "./subject.ts";

interface EtcdNode {
  readonly id: string;
  readonly endpoint: string;
  /** The metrics URL, always without TLS. */
  readonly metrics: string;
  readonly words: readonly string[];
  process: ChildProcess;
}

/** File paths: etcd's server certificate, and the CA of its clients' certificates. */
export interface EtcdCertificates {
  readonly server: PemPaths;
  readonly clientAuthority: string;
}

/** Within etcd's default limit of 128. */
const writesInTransaction = 100;

export class EtcdRegion implements Subject, AsyncDisposable {
  readonly name: string;
  readonly face: "etcd" | "etcd-tls";
  readonly #nodes: readonly EtcdNode[];

  private constructor(nodes: readonly EtcdNode[], face: EtcdRegion["face"]) {
    this.#nodes = nodes;
    this.face = face;
    this.name = face === "etcd" ? "etcd" : certifiedEtcd;
  }

  /** Uses plaintext unless `certificates` is given. Undefined if etcd is not installed. */
  static async open(
    home: string,
    { certificates, count = 3 }: { certificates?: EtcdCertificates; count?: number } = {},
  ): Promise<EtcdRegion | undefined> {
    if (spawnSync("etcd", ["--version"]).status !== 0) return undefined;
    const face = certificates === undefined ? "etcd" : "etcd-tls";
    const ports = await findFreePorts(9);
    const ids = ["e1", "e2", "e3"].slice(0, count);
    const places = ids.map((id, at) => ({
      id,
      client: `127.0.0.1:${ports[3 * at] ?? 0}`,
      peer: `http://127.0.0.1:${ports[3 * at + 1] ?? 0}`,
      metrics: `http://127.0.0.1:${ports[3 * at + 2] ?? 0}`,
    }));
    const cluster = places.map(({ id, peer }) => `${id}=${peer}`).join(",");
    const nodes = places.map(({ id, client, peer, metrics }): EtcdNode => {
      const url = `${certificates === undefined ? "http" : "https"}://${client}`;
      const words = [
        ...["--name", id, "--data-dir", join(home, face, id), "--logger", "zap"],
        ...["--listen-client-urls", url, "--advertise-client-urls", url],
        ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
        ...["--initial-cluster", cluster, "--quota-backend-bytes", String(8 * 2 ** 30)],
        ...["--listen-metrics-urls", metrics],
        ...(certificates === undefined ? [] : tlsWords(certificates)),
      ];
      return { id, endpoint: client, metrics, words, process: begin(words) };
    });
    const region = new EtcdRegion(nodes, face);
    await region.recover();
    return region;
  }

  nodes(): readonly SubjectNode[] {
    return this.#nodes.map(({ id, endpoint, process }) => ({
      id,
      endpoint,
      pid: process.pid ?? 0,
    }));
  }

  async leader(): Promise<SubjectNode> {
    const states = await Promise.all(this.#nodes.map(stateOf));
    const node = this.nodes()[states.findIndex((state) => state?.isLeader)];
    if (node === undefined) throw new Error("etcd has no leader.");
    return node;
  }

  async recover(): Promise<void> {
    for (const node of this.#nodes) if (hasEnded(node.process)) node.process = begin(node.words);
    await until("etcd answers", () => this.#isWhole());
  }

  /** Creates keys in batched transactions, for benchmarks that do not measure the fill. */
  async fill(secrets: number): Promise<void> {
    const client = new LeanGrpc((await this.leader()).endpoint, 60_000, { tls: undefined });
    const value = textField(2, randomBytes(valueBytes * 0.75).toString("base64"));
    let next = 0;
    const lane = async (): Promise<void> => {
      while (next < secrets) {
        const puts = Array.from({ length: Math.min(writesInTransaction, secrets - next) }, () =>
          textField(2, textField(2, textField(1, secretName(next++)) + value)),
        );
        const { status } = await client.call("/etcdserverpb.KV/Txn", puts.join(""));
        if (status !== 0) throw new Error(`etcd answered a write with status ${status}.`);
      }
    };
    await Promise.all([lane(), lane(), lane(), lane()]).finally(() => {
      client.close();
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map(({ process }) => kill(process)));
  }

  async #isWhole(): Promise<boolean> {
    const states = await Promise.all(this.#nodes.map(stateOf));
    const leaders = states.filter((state) => state?.isLeader);
    return leaders.length === 1 && states.every((state) => state?.hasLeader);
  }
}

export const certifiedEtcd = "etcd, certificates";

function tlsWords({ server, clientAuthority }: EtcdCertificates): readonly string[] {
  const own = ["--cert-file", server.cert, "--key-file", server.key];
  return [...own, "--client-cert-auth", "--trusted-ca-file", clientAuthority];
}

function begin(words: readonly string[]): ChildProcess {
  return spawn("etcd", words, { stdio: "ignore" });
}

interface EtcdState {
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
}

/** Reads the node's state from its metrics. Undefined if the node does not respond. */
async function stateOf({ metrics }: EtcdNode): Promise<EtcdState | undefined> {
  try {
    const page = await (await fetch(`${metrics}/metrics`)).text();
    const figure = (name: string): number =>
      Number(new RegExp(`^etcd_server_${name} (.+)$`, "m").exec(page)?.[1]);
    return {
      isLeader: figure("is_leader") === 1,
      hasLeader: figure("has_leader") === 1,
    };
  } catch {
    return undefined;
  }
}
