// Real stores for imports and exports, all on loopback: Vault, and Holdfast nodes.
import { delimiter, join } from "node:path";
import { HoldfastClient } from "../../../src/client/client.ts";
import type { ConfigurationFile } from "../../../src/node/config/config.ts";
import { grpcFace } from "../../conformance/grpc-face.ts";
import { home, startWholeNode, untilServing } from "../../conformance/one-node-region.ts";
import { freePort, startServer } from "../../support/private-server.ts";

type Environment = Readonly<Record<string, string>>;

export const vaultProgram = {
  places: (process.env["PATH"] ?? "").split(delimiter).map((each) => join(each, "vault")),
  install: "micromamba create -y -p FOLDER -c conda-forge vault, and have FOLDER/bin in PATH",
};

export interface TestVault extends AsyncDisposable {
  readonly environment: Environment;
  /** Returns the response's text. A string as `body` is sent as it is. */
  call(method: string, path: string, body?: object | string): Promise<string>;
}

/** It has a KV engine of version 2 at `secret/`. */
export async function startVault(program: string): Promise<TestVault> {
  const address = `127.0.0.1:${await freePort()}`;
  const words = ["server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root"];
  const server = await startServer(program, [...words, `-dev-listen-address=${address}`], {
    ready: /Root Token: root/,
  });
  return {
    environment: { VAULT_ADDR: `http://${address}`, VAULT_TOKEN: "root" },
    async call(method, path, body) {
      const response = await fetch(`http://${address}/v1/${path}`, {
        method,
        headers: { "x-vault-token": "root" },
        body: typeof body === "object" ? JSON.stringify(body) : (body ?? null),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
      return text;
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

export interface TestRegion extends AsyncDisposable {
  readonly client: HoldfastClient;
  readonly folder: string;
  /** For the command line. */
  readonly environment: Environment;
  /** For the AWS SDK, which then contacts nothing but this node. */
  readonly asAws: Environment;
}

export async function startRegion(limits?: ConfigurationFile["limits"]): Promise<TestRegion> {
  const whole = await startWholeNode(undefined, limits);
  const { token, accessKeyId, secretAccessKey } = whole.credentials;
  await using face = grpcFace(whole.grpc, { ca: whole.tls.cert, token });
  await untilServing(face);
  const client = new HoldfastClient({ endpoints: [whole.grpc], ca: whole.tls.cert, token });
  const ca = join(whole.folder, "server.crt");
  return {
    client,
    folder: whole.folder,
    environment: {
      HOME: whole.folder,
      HOLDFAST_ENDPOINT: whole.grpc,
      HOLDFAST_TOKEN: token,
      HOLDFAST_CA_FILE: ca,
    },
    asAws: {
      AWS_ENDPOINT_URL: `https://127.0.0.1:${whole.httpsPort}`,
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_REGION: home.region,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_CA_BUNDLE: ca,
    },
    [Symbol.asyncDispose]: async () => {
      client.close();
      await whole[Symbol.asyncDispose]();
    },
  };
}
