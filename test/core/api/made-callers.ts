// Users and sessions of a real node, made over its own wire, with all that they can sign in with.
import { HoldfastClient } from "../../../src/client/client.ts";
import { home, type WholeNode } from "../../conformance/one-node-region.ts";
import { policyText } from "../access/example-policy.ts";
import type { GrpcCaller, HttpsCaller } from "./public-callers.ts";

export const everything = { Effect: "Allow", Action: "*", Resource: "*" };
export const nothingAtAll = { ...everything, Effect: "Deny" };

export interface MadeCaller {
  /** The user, or the role that a session is of. */
  readonly principal: string;
  readonly token: string;
  readonly key: SigningKey;
}

export interface MadeUser extends MadeCaller {
  readonly tokenId: string;
}

export type SigningKey = Required<Pick<HttpsCaller, "accessKeyId" | "secretAccessKey">> &
  Pick<HttpsCaller, "headers">;

export function bearer(token: string): GrpcCaller {
  return { authorization: `Bearer ${token}` };
}

export class CallerMaker {
  readonly #node: WholeNode;
  readonly #client: HoldfastClient;
  #made = 0;

  /** `client` is the administrator's. */
  constructor(node: WholeNode, client: HoldfastClient) {
    this.#node = node;
    this.#client = client;
  }

  async user(...statements: readonly object[]): Promise<MadeUser> {
    this.#made += 1;
    const principal = `user/caller-${this.#made}`;
    await this.#client.createPrincipal({ principal });
    await this.allow(principal, ...statements);
    const { token = "", tokenId = "" } = await this.#client.createToken({ principal });
    const made = await this.#client.createAccessKey({ principal });
    const { accessKeyId = "", secretAccessKey = "" } = made;
    return { principal, token, tokenId, key: { accessKeyId, secretAccessKey } };
  }

  /** These in a policy of its own, and nothing else any more. */
  async allow(holder: string, ...statements: readonly object[]): Promise<void> {
    if (statements.length === 0) return;
    const policyDocument = policyText(...statements);
    await this.#client.putPolicy({ policyName: "own", holder, policyDocument });
  }

  /** A user who acts as a role that has these in a policy; `limits` are those of the session. */
  async session(statements: readonly object[], limits?: object): Promise<MadeCaller> {
    const { principal, token } = await this.user();
    const role = principal.replace("user/", "role/");
    const Principal = { AWS: `arn:aws:iam::${home.account}:${principal}` };
    const trustPolicy = policyText({ Effect: "Allow", Principal, Action: "sts:AssumeRole" });
    await this.#client.createPrincipal({ principal: role, trustPolicy });
    await this.allow(role, ...statements);
    const { grpc, tls } = this.#node;
    using theirs = new HoldfastClient({ endpoints: [grpc], ca: tls.cert, token });
    const policy = limits === undefined ? undefined : policyText(limits);
    const given = await theirs.assumeRole({ role, sessionName: "run", policy });
    const { accessKeyId = "", secretAccessKey = "", sessionToken = "" } = given;
    const headers = { "x-amz-security-token": sessionToken };
    const key = { accessKeyId, secretAccessKey, headers };
    return { principal: role, token: given.token ?? "", key };
  }
}
