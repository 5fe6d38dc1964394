// What the KMS key program calls, on loopback: KMS's Encrypt and Decrypt, STS's web identity
// exchange, and the container and instance credential endpoints.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { Sha256 } from "@smithy/core/checksum";
import { SignatureV4 } from "@smithy/signature-v4";
import { parseSignedTime } from "../../../src/core/api/auth/signature.ts";

export const keyArn = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd";
export const awsKey = { accessKeyId: "AKIDEXAMPLE", secretAccessKey: "example/secret+key" };
export const sessionKey = { accessKeyId: "ASIAEXAMPLE", secretAccessKey: "s", sessionToken: "t" };

export interface LoopbackAws extends AsyncDisposable {
  readonly url: string;
}

type Response = readonly [status: number, body: string];

const session = {
  AccessKeyId: sessionKey.accessKeyId,
  SecretAccessKey: sessionKey.secretAccessKey,
};
const roles = "/latest/meta-data/iam/security-credentials/";

export async function startLoopbackAws(): Promise<LoopbackAws> {
  const blobs = new Map<string, { readonly Plaintext: string; readonly context: string }>();

  async function kms(request: IncomingMessage, body: string): Promise<Response> {
    if (!(await isSigned(request, body))) {
      const message = `The signature does not match.\n\n${JSON.stringify(request.headers)}`;
      return [400, JSON.stringify({ __type: "InvalidSignatureException", message })];
    }
    const input = JSON.parse(body) as Record<"KeyId" | "Plaintext" | "CiphertextBlob", string> & {
      readonly EncryptionContext: object;
    };
    const context = JSON.stringify([input.KeyId, input.EncryptionContext]);
    if (request.headers["x-amz-target"] === "TrentService.Encrypt") {
      const CiphertextBlob = btoa(randomUUID());
      blobs.set(CiphertextBlob, { Plaintext: input.Plaintext, context });
      return [200, JSON.stringify({ CiphertextBlob })];
    }
    const found = blobs.get(input.CiphertextBlob);
    if (found?.context === context) return [200, JSON.stringify({ Plaintext: found.Plaintext })];
    return [400, JSON.stringify({ __type: "InvalidCiphertextException" })];
  }

  const server = createServer((request, response) => {
    void text(request)
      .then((body) =>
        "x-amz-target" in request.headers ? kms(request, body) : login(request, body),
      )
      .then(([status, body]) => response.writeHead(status).end(body));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.asyncDispose]: async () => {
      await once(server.close(), "close");
    },
  };
}

function login({ method, url, headers }: IncomingMessage, body: string): Response {
  const { sessionToken } = sessionKey;
  const Expiration = "2050-01-01T00:00:00Z";
  const json = JSON.stringify({ ...session, Token: sessionToken, Expiration });
  const fields = Object.entries({ ...session, SessionToken: sessionToken, Expiration })
    .map(([name, value]) => `<${name}>${value}</${name}>`)
    .join("\n");
  const action = "AssumeRoleWithWebIdentity";
  const xml = `<${action}Response><${action}Result><Credentials>${fields}</Credentials></${action}Result></${action}Response>`;
  const imdsToken = headers["x-aws-ec2-metadata-token"];
  const routes: Record<string, readonly [isAllowed: unknown, body: string]> = {
    "POST /": [new URLSearchParams(body).get("WebIdentityToken") === "workload-token", xml],
    "GET /container": [headers.authorization === "workload-token", json],
    "PUT /latest/api/token": [headers["x-aws-ec2-metadata-token-ttl-seconds"], "imds"],
    [`GET ${roles}`]: [imdsToken === "imds", "node\n"],
    [`GET ${roles}node`]: [imdsToken === "imds", json],
  };
  const [isAllowed, response = ""] = routes[`${method ?? ""} ${url ?? ""}`] ?? [];
  return isAllowed ? [200, response] : [401, ""];
}

async function isSigned(request: IncomingMessage, body: string): Promise<boolean> {
  const { authorization = "", ...headers } = request.headers as Record<string, string>;
  const names = /SignedHeaders=([^,]+)/.exec(authorization)?.[1]?.split(";") ?? [];
  const signer = new SignatureV4({
    service: "kms",
    region: "eu-central-1",
    sha256: Sha256,
    applyChecksum: false,
    credentials: "x-amz-security-token" in headers ? sessionKey : awsKey,
  });
  const signed = await signer.sign(
    {
      method: "POST",
      protocol: "http:",
      hostname: "127.0.0.1",
      path: "/",
      headers: Object.fromEntries(names.map((name) => [name, headers[name] ?? ""])),
      body,
    },
    { signingDate: new Date(parseSignedTime(headers["x-amz-date"] ?? "") ?? 0) },
  );
  return signed.headers["authorization"] === authorization;
}
