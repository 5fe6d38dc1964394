// A real S3-compatible server for one test file: SeaweedFS on loopback, with one bucket. It
// delays writes during its first 15 seconds.
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "mocha";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { s3Client } from "../../src/features/backups/s3-client.ts";
import type { S3Access } from "../../src/features/backups/s3-store.ts";
import { requireProgram, startServer } from "./private-server.ts";
import { temporaryFolder } from "./temporary-folder.ts";
import { until } from "./waiting.ts";

export const bucket = "backups";

export interface S3Server extends AsyncDisposable {
  readonly access: S3Access;
  /** What the AWS CLI would need. */
  readonly environment: Readonly<Record<string, string>>;
}

export async function startS3Server(test: Context): Promise<S3Server> {
  const program = requireProgram(test, {
    places: ["/usr/local/bin/weed", "/usr/bin/weed"],
    install: "install seaweedfs from conda-forge, as .ci/run does",
  });
  const folder = await temporaryFolder();
  const path = (name: string): string => join(folder.path, name);
  const [accessKey, secretKey] = ["HOLDFASTTEST", "a/secret+key"];
  const identity = { name: "test", credentials: [{ accessKey, secretKey }], actions: ["Admin"] };
  writeFileSync(path("s3.json"), JSON.stringify({ identities: [identity] }));
  mkdirSync(path("data"));
  const flags = ["s3", "master", "volume", "filer"].flatMap((of) => [
    `${of}.port`,
    `${of}.port.grpc`,
  ]);
  const ports = await findFreePorts(flags.length);
  const server = await startServer(
    program,
    [
      ...["server", "-ip=127.0.0.1", `-dir=${path("data")}`, "-master.telemetry=false"],
      ...["-master.raftHashicorp", "-master.electionTimeout=1s", "-master.volumeSizeLimitMB=1024"],
      ...["-volume.minFreeSpace=0", "-s3", `-s3.config=${path("s3.json")}`, "-s3.port.iceberg=0"],
      ...[`-filer.localSocket=${path("filer.sock")}`, `-s3.localSocket=${path("s3.sock")}`],
      ...flags.map((flag, index) => `-${flag}=${String(ports[index])}`),
    ],
    { ready: /Start Seaweed S3 API Server/, environment: { AWS_EC2_METADATA_DISABLED: "true" } },
  );
  const endpoint = new URL(`http://127.0.0.1:${String(ports[0])}`);
  const access = {
    endpoint,
    region: "us-east-1",
    ca: undefined,
    accessKeyId: accessKey,
    secretAccessKey: secretKey,
    sessionToken: undefined,
  };
  const create = (): Promise<boolean> =>
    s3Client(access)
      .then((client) => client.createBucket({ Bucket: bucket }))
      .then(
        () => true,
        () => false,
      );
  await until("the bucket is created", create);
  return {
    access,
    environment: {
      AWS_ENDPOINT_URL_S3: endpoint.origin,
      AWS_ACCESS_KEY_ID: accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
      AWS_EC2_METADATA_DISABLED: "true",
    },
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      // No flag moves these sockets.
      for (const [index, flag] of flags.entries()) {
        const name = `seaweedfs-${flag.replace(".port.", "-")}-${String(ports[index])}.sock`;
        rmSync(join("/tmp", name), { force: true });
      }
      await folder[Symbol.asyncDispose]();
    },
  };
}
