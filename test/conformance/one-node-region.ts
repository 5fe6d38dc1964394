// A whole node in this process, alone in its region: as the program starts it, on a disk in memory.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { administratorOf, firstStartOf, mintCredentials } from "../../cluster/local/credentials.ts";
import { clusterId, nodeId } from "../../src/base/ids.ts";
import { nodeUri } from "../../src/core/consensus/peers/peer-identity.ts";
import { startNode, type RunningNode } from "../../src/node/assembly.ts";
import { ampleLimits } from "../../cluster/local/ample-limits.ts";
import { loadConfiguration, type ConfigurationFile } from "../../src/node/config/config.ts";
import type { NodeHost } from "../../src/node/node-context.ts";
import { peerAuthority } from "../support/peer-certificates.ts";
import { folderInMemory } from "../support/temporary-folder.ts";
import { loopbackCertificate, type TestCertificate } from "../support/test-certificates.ts";
import { grpcFace } from "./grpc-face.ts";
import { jsonFace } from "./json-face.ts";
import { prepareKeys } from "./prepared-keys.ts";
import type { Face } from "./aws-answer.ts";
import { createUnsealKeyFile } from "../support/key-file.ts";
import { until } from "../support/waiting.ts";
import { quietHost } from "../support/node-host.ts";

export type FaceName = "https" | "grpc";

/** What a case may name: where its secrets live. */
export const home = { region: "us-east-1", account: "000000000000" } as const;

export interface WholeNode extends AsyncDisposable {
  readonly node: RunningNode;
  readonly folder: string;
  readonly grpc: string;
  readonly httpsPort: number;
  readonly tls: TestCertificate;
  readonly credentials: ReturnType<typeof mintCredentials>;
  /** Why the node would have stopped, if it would. */
  readonly fatal: { readonly error: unknown };
  /** Stops it, and starts it again over its files as `meanwhile` leaves them. */
  restart(meanwhile: () => void, host?: Partial<NodeHost>): Promise<void>;
  /** Does nothing if it is stopped, as after a restart that failed. */
  stop(): Promise<void>;
}

export async function startWholeNode(
  tickMs = 10,
  limits?: ConfigurationFile["limits"],
  rotation?: ConfigurationFile["rotation"],
  features?: Parameters<typeof startNode>[2],
): Promise<WholeNode> {
  const folder = await folderInMemory();
  const [grpc, https, peer] = await findFreePorts(3);
  const credentials = mintCredentials("administrator");
  const tls = await loopbackCertificate();
  const fatal = { error: undefined as unknown };
  const file = await writeConfiguration(folder.path, {
    listen: {
      grpc: `127.0.0.1:${String(grpc)}`,
      https: `127.0.0.1:${String(https)}`,
      peer: `127.0.0.1:${String(peer)}`,
    },
    tls,
    administrator: administratorOf(credentials),
    tickMs,
    limits,
    rotation,
  });
  const start = (host?: Partial<NodeHost>): Promise<RunningNode> =>
    startNode(
      loadConfiguration(file),
      {
        ...quietHost,
        ...host,
        onFatal: (error) => {
          fatal.error = error;
        },
      },
      features,
    );
  let node = await start();
  let stopping: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopping ??= node.close(0));
  return {
    get node() {
      return node;
    },
    restart: async (meanwhile, host) => {
      await stop();
      meanwhile();
      node = await start(host);
      stopping = undefined;
    },
    stop,
    tls,
    credentials,
    fatal,
    folder: folder.path,
    grpc: `127.0.0.1:${String(grpc)}`,
    httpsPort: Number(https),
    [Symbol.asyncDispose]: async () => {
      await stop();
      await folder[Symbol.asyncDispose]();
    },
  };
}

/** A node and one way to call it; both end with it. */
export async function openFace(name: FaceName): Promise<Face> {
  const whole = await startWholeNode();
  const { fatal, tls, grpc, httpsPort: port } = whole;
  const { accessKeyId, secretAccessKey, token } = whole.credentials;
  const face =
    name === "https"
      ? jsonFace({ port, ca: tls.cert, region: home.region, accessKeyId, secretAccessKey })
      : grpcFace(grpc, { ca: tls.cert, token });
  await untilServing(face);
  await prepareKeys({ endpoints: [grpc], ca: tls.cert, token });
  return {
    call: async (operation, request) => {
      if (fatal.error !== undefined) {
        throw new Error("the node has stopped", { cause: fatal.error });
      }
      return face.call(operation, request);
    },
    [Symbol.asyncDispose]: async () => {
      await face[Symbol.asyncDispose]();
      await whole[Symbol.asyncDispose]();
    },
  };
}

interface ConfigurationParts {
  readonly listen: { readonly grpc: string; readonly https: string; readonly peer: string };
  readonly tls: { readonly cert: string; readonly key: string };
  readonly administrator: object;
  readonly tickMs?: number;
  /** Where the node gets its unseal key; from a file unless said otherwise. */
  readonly unseal?: ConfigurationFile["unseal"];
  readonly limits?: ConfigurationFile["limits"];
  readonly rotation?: ConfigurationFile["rotation"];
}

export async function writeConfiguration(
  folder: string,
  {
    listen,
    tls,
    administrator,
    unseal,
    rotation,
    tickMs = 10,
    limits = ampleLimits,
  }: ConfigurationParts,
): Promise<string> {
  const self = { clusterId: clusterId("c0ffee"), region: home.region, nodeId: nodeId("n1") };
  const authority = await peerAuthority();
  const peer = await authority.issue([nodeUri(self, self.nodeId)]);
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return name;
  };
  createUnsealKeyFile(join(folder, "root.key"));
  write(
    "config.json",
    JSON.stringify({
      ...self,
      account: home.account,
      dataDir: "rows",
      listen,
      start: { kind: "found", until: new Date(Date.now() + 3_600_000).toISOString() },
      tls: {
        server: { cert: write("server.crt", tls.cert), key: write("server.key", tls.key) },
        peer: {
          ca: write("peer-ca.crt", peer.ca),
          cert: write("peer.crt", peer.cert),
          key: write("peer.key", peer.key),
        },
      },
      ...(unseal === undefined ? { rootKeyFile: "root.key" } : { unseal }),
      administratorFile: write("administrator.json", JSON.stringify(administrator)),
      firstStartFile: write("first-start.json", JSON.stringify(firstStartOf())),
      hostNames: ["localhost", "127.0.0.1"],
      limits,
      rotation,
      raft: { tickMs, electionTicks: 5 },
      logLevel: "silent",
    }),
  );
  return join(folder, "config.json");
}

/** A node that was just started has no leader yet, no keys, and nobody who may read values. */
export async function untilServing(face: Face): Promise<void> {
  await until("the node serves", async () => {
    const request = { SecretIdList: ["none"] };
    const answer = await face.call("BatchGetSecretValue", request).catch(() => undefined);
    return answer?.kind === "reply";
  });
}
