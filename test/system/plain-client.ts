// What anybody writes who has gRPC and the files in proto/: no code of holdfast is used.
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { checkServerIdentity } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { asLocalhost } from "../support/as-localhost.ts";
import { hangMs } from "../support/waiting.ts";

/** A message as proto-loader gives it. */
export type Reply = Readonly<Record<string, unknown>>;

export interface Access {
  /** PEM. */
  readonly ca: string;
  readonly token: string;
  /** The name that the server's certificate must have. Default: `localhost`. */
  readonly host?: string;
}

type UnaryMethod = (
  request: object,
  metadata: grpc.Metadata,
  options: grpc.CallOptions,
  callback: (error: grpc.ServiceError | null, reply: Reply) => void,
) => void;

type Stub = grpc.Client & Readonly<Record<string, UnaryMethod | undefined>>;

/** Nobody waits as long as grpc-js does by default before a node that was restarted is tried. */
const channelOptions = {
  ...asLocalhost,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 300,
};

export class PlainClient implements Disposable {
  readonly endpoint: string;
  readonly #secrets: Stub;
  readonly #cluster: Stub;
  readonly #token: string;

  constructor(
    endpoint: string,
    { ca, token, host = "localhost" }: Access,
    options: grpc.ChannelOptions = {},
  ) {
    const credentials = grpc.credentials.createSsl(Buffer.from(ca), null, null, {
      checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
    });
    this.endpoint = endpoint;
    this.#token = token;
    const all = { ...channelOptions, ...options };
    this.#secrets = new (serviceNamed("SecretsManager"))(endpoint, credentials, all) as Stub;
    this.#cluster = new (serviceNamed("Cluster"))(endpoint, credentials, all) as Stub;
  }

  /** Calls a method by its name in proto/, with members in lowerCamelCase. */
  call(method: string, request: object, timeoutMs = hangMs): Promise<Reply> {
    const stub = method in this.#secrets ? this.#secrets : this.#cluster;
    const metadata = new grpc.Metadata();
    metadata.set("authorization", `Bearer ${this.#token}`);
    return new Promise((resolve, reject) => {
      const unary = stub[method];
      if (unary === undefined) throw new TypeError(`proto/ has no ${method}`);
      const options = { deadline: Date.now() + timeoutMs };
      unary.call(stub, request, metadata, options, (error, reply) => {
        if (error === null) resolve(reply);
        else reject(error);
      });
    });
  }

  [Symbol.dispose](): void {
    this.#secrets.close();
    this.#cluster.close();
  }
}

/** The name of the AWS exception that a call was refused with. */
export function awsTypeOf(error: unknown): string {
  const metadata = (error as Partial<grpc.ServiceError>).metadata;
  return String(metadata?.get("holdfast-error")[0] ?? "");
}

let loaded: grpc.GrpcObject | undefined;

function serviceNamed(name: "SecretsManager" | "Cluster"): grpc.ServiceClientConstructor {
  loaded ??= grpc.loadPackageDefinition(
    loadSync(["holdfast/v1/secrets_manager.proto", "holdfast/v1/cluster.proto"], {
      includeDirs: [protoFolder()],
      longs: String,
      bytes: Buffer,
    }),
  );
  const version = (loaded["holdfast"] as grpc.GrpcObject)["v1"] as grpc.GrpcObject;
  return version[name] as grpc.ServiceClientConstructor;
}

/** Beside package.json, however deep the compiled file lies. */
export function projectFolder(): string {
  let folder = import.meta.dirname;
  while (!existsSync(join(folder, "package.json"))) folder = dirname(folder);
  return folder;
}

function protoFolder(): string {
  return join(projectFolder(), "proto");
}
