// Ways to call any method of a node as anybody: with whatever credentials, and certificates that
// belong elsewhere. What comes back is only whether the caller was let in.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { request as httpsRequest } from "node:https";
import { join } from "node:path";
import * as grpc from "@grpc/grpc-js";
import { publicPackage } from "../../../src/core/transport/grpc/reflection.ts";
import { toWire } from "../../../src/base/message-shape.ts";
import { messageShapes } from "../../../src/generated/public-contract.ts";
import { encodeRequest } from "../../../src/contract/codec.ts";
import type { SecretOperationName } from "../../../src/contract/operations.ts";
import { asLocalhost } from "../../support/as-localhost.ts";
import type { WholeNode } from "../../conformance/one-node-region.ts";
import { drafts } from "../services/access/asked-operations.ts";
import {
  region,
  signedRequest,
  withExtraHeader,
  withoutHeader,
  type RawRequest,
  type SigningChoices,
} from "../transport/https/signed-request.ts";

/** `allowed`, or the refusal of somebody who was not let in. */
export type Verdict = string;

const refusals: ReadonlySet<string> = new Set([
  "access_denied",
  "credentials_expired",
  "missing_authentication",
  "node_locked",
  "unrecognized_client",
]);

/** No policy decides these, so there is no decision to explain. */
function isDeniedByRule(path: string, code: string): boolean {
  return (
    code === "access_request_denied" ||
    (code === "limited_session" && path.endsWith("/RequestAccess"))
  );
}

type Method = grpc.MethodDefinition<object, object>;

/** Every method that the node serves, by its name. */
export const methods: ReadonlyMap<string, Method> = new Map(
  Object.values(publicPackage()).flatMap((definition) =>
    "format" in definition ? [] : Object.entries(definition),
  ) as (readonly [string, Method])[],
);

export interface GrpcCaller {
  /** As metadata has it; absent: none. */
  readonly authorization?: string | undefined;
  /** Shows the certificate by which nodes know one another. */
  readonly isPeer?: true;
}

/** All calls of one caller share a connection. */
export class GrpcWire implements Disposable {
  readonly #client: grpc.Client;
  readonly #metadata = new grpc.Metadata();

  constructor(
    { grpc: address, tls, folder }: Pick<WholeNode, "grpc" | "tls" | "folder">,
    { authorization, isPeer }: GrpcCaller,
  ) {
    const own = isPeer === true ? ["peer.key", "peer.crt"] : [];
    const [key, cert] = own.map((name) => readFileSync(join(folder, name)));
    const credentials = grpc.credentials.createSsl(Buffer.from(tls.cert), key, cert);
    this.#client = new grpc.Client(address, credentials, asLocalhost);
    if (authorization !== undefined) this.#metadata.set("authorization", authorization);
  }

  ask(method: Method, draft: object): Promise<Verdict> {
    const { path, requestSerialize, responseDeserialize, requestType } = method as Method & {
      readonly requestType: { readonly type: { readonly name: string } };
    };
    const request = toWire(messageShapes, requestType.type.name, draft);
    const options = { deadline: Date.now() + 20_000 };
    const rest = [request, this.#metadata, options] as const;
    return new Promise((resolve) => {
      const settle = (error: grpc.ServiceError | null): void => {
        const code = String(error?.metadata.get("holdfast-refusal")[0] ?? "");
        const isExplained = / \(decision [\w-]+\/[0-9a-f]{16}\)$/.test(error?.details ?? "");
        if (isDeniedByRule(path, code)) resolve("access_denied");
        else if (code === "access_denied" && !isExplained) resolve("denied without a decision");
        else resolve(refusals.has(code) ? code : "allowed");
      };
      if (!method.responseStream) {
        this.#client.makeUnaryRequest(path, requestSerialize, responseDeserialize, ...rest, settle);
        return;
      }
      const stream = this.#client.makeServerStreamRequest(
        path,
        requestSerialize,
        responseDeserialize,
        ...rest,
      );
      stream.on("error", settle);
      stream.once("data", () => {
        settle(null);
        stream.cancel();
      });
    });
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

export interface HttpsCaller extends SigningChoices {
  /** In the place of a signature; the empty text: none. */
  readonly authorization?: string;
  readonly isPeer?: true;
}

export type AwsOperationName = SecretOperationName | "AssumeRole" | "GetCallerIdentity";

type HttpsNode = Pick<WholeNode, "httpsPort" | "tls" | "folder">;

/** Gives `allowed`, or the exception of AWS that says who somebody is not. */
export async function askOverHttps(
  node: HttpsNode,
  operation: AwsOperationName,
  { authorization, isPeer, ...signing }: HttpsCaller,
): Promise<Verdict> {
  const asked = isOfSts(operation) ? askedOfSts(operation) : askedOfSecrets(operation);
  // What is sent twice is no copy: a change that was sent before is refused.
  const fresh = { "amz-sdk-invocation-id": randomUUID() };
  const headers = { ...asked.headers, ...signing.headers, ...fresh };
  const signed = await signedRequest({ region, at: Date.now(), ...signing, ...asked, headers });
  const { text, decision } = await sent(node, showing(signed, authorization), isPeer);
  const type = isOfSts(operation) ? typeInXml(text) : typeInJson(text);
  if (type === "AccessDeniedException" && !decision) return "denied without a decision";
  return identityExceptions.has(type) ? type : "allowed";
}

function showing(signed: RawRequest, authorization: string | undefined): RawRequest {
  if (authorization === undefined) return signed;
  const unsigned = withoutHeader(signed, "authorization");
  if (authorization === "") return unsigned;
  return withExtraHeader(unsigned, "authorization", authorization);
}

function typeInJson(text: string): string {
  return (JSON.parse(text) as { readonly __type?: string }).__type ?? "";
}

function typeInXml(text: string): string {
  const [, code = ""] = /<Code>(\w+)<\/Code>/.exec(text) ?? [];
  return exceptionsOfSts.get(code) ?? code;
}

function askedOfSecrets(operation: SecretOperationName): SigningChoices {
  const body = Buffer.from(encodeRequest(operation, drafts[operation])).toString();
  return { operation, body };
}

type StsOperationName = Exclude<AwsOperationName, SecretOperationName>;

function isOfSts(operation: AwsOperationName): operation is StsOperationName {
  return operation === "AssumeRole" || operation === "GetCallerIdentity";
}

function askedOfSts(operation: StsOperationName): SigningChoices {
  const { role, sessionName } = drafts.AssumeRole;
  const more = operation === "AssumeRole" ? `&RoleArn=${role}&RoleSessionName=${sessionName}` : "";
  const headers = { "content-type": "application/x-www-form-urlencoded; charset=utf-8" };
  const body = `Action=${operation}&Version=2011-06-15${more}`;
  return { service: "sts", target: "left out", headers, body };
}

interface Received {
  readonly text: string;
  readonly decision: string | undefined;
}

function sent(
  { httpsPort: port, tls, folder }: HttpsNode,
  { headers, body }: RawRequest,
  isPeer: true | undefined,
): Promise<Received> {
  const own = isPeer === true ? ["peer.key", "peer.crt"] : [];
  const [key, cert] = own.map((name) => readFileSync(join(folder, name)));
  const to = { host: "127.0.0.1", servername: "localhost", port, method: "POST", path: "/" };
  return new Promise((resolve, reject) => {
    const request = httpsRequest({ ...to, ca: tls.cert, key, cert }, (response) => {
      response.setEncoding("utf8");
      let text = "";
      response.on("data", (piece: string) => (text += piece));
      response.on("end", () => {
        resolve({ text, decision: response.headers["x-holdfast-decision-id"]?.toString() });
      });
    });
    request.on("error", reject);
    for (const [name, value] of headers) request.setHeader(name, value);
    request.end(body);
  });
}

/** What STS calls them. */
const exceptionsOfSts: ReadonlyMap<string, string> = new Map([
  ["AccessDenied", "AccessDeniedException"],
  ["ExpiredToken", "ExpiredTokenException"],
  ["IncompleteSignature", "IncompleteSignatureException"],
  ["InvalidClientTokenId", "UnrecognizedClientException"],
  ["MissingAuthenticationToken", "MissingAuthenticationTokenException"],
  ["ServiceUnavailable", "ServiceUnavailableException"],
  ["SignatureDoesNotMatch", "InvalidSignatureException"],
]);

const identityExceptions: ReadonlySet<string> = new Set([
  "AccessDeniedException",
  "ExpiredTokenException",
  "IncompleteSignatureException",
  "InvalidSignatureException",
  "MissingAuthenticationTokenException",
  "ServiceUnavailableException",
  "UnrecognizedClientException",
]);
