// The clients of a run: the client library's methods over a region in process, and the credentials
// that applications hold.
import { Command } from "commander";
import type { Principal } from "../../../../src/core/access/principal.ts";
import {
  administratorCredentials,
  regionCredentials,
} from "../../../../src/core/api/auth/credentials.ts";
import { signingKey } from "../../../../src/core/api/auth/signature.ts";
import { hasSameBytes, utf8 } from "../../../../src/base/bytes.ts";
import { fromWire, toWire } from "../../../../src/base/message-shape.ts";
import type { Output } from "../../../../src/cli/core/output.ts";
import { CommandFailure } from "../../../../src/cli/core/errors.ts";
import { HoldfastError, type HoldfastClient } from "../../../../src/client/client.ts";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import { operations, publicOperationNames } from "../../../../src/contract/operations.ts";
import { messageShapes } from "../../../../src/generated/public-contract.ts";
import { from } from "../protected-fleet.ts";
import { RegionInProcess } from "../region-in-process.ts";

/** A bearer token, or what an AWS SDK signs with. */
export type Credential =
  | { readonly token: string }
  | {
      readonly accessKeyId: string;
      readonly secretAccessKey: string;
      readonly sessionToken?: string | undefined;
    };

const methods = new Map(
  publicOperationNames.map((name) => [name.charAt(0).toLowerCase() + name.slice(1), name]),
);

/** Without a principal it is the region's administrator. */
export function clientOf(region: RegionInProcess, principal?: Principal): HoldfastClient {
  const methodNamed = (method: string) => {
    if (method === "status") return () => Promise.resolve({ region: region.name });
    const name = methods.get(method);
    if (name === undefined) return undefined;
    return async (request: object = {}) => {
      const hasToken = operations[name].retry.startsWith("token");
      const token = hasToken ? { clientRequestToken: region.parts.entropy.uuid() } : {};
      const response = await region
        .call(name, { ...token, ...request }, principal)
        .catch(asClientError);
      const type = `${name}Response`;
      return fromWire(messageShapes, type, toWire(messageShapes, type, response));
    };
  };
  return new Proxy({}, { get: (_, method: string) => methodNamed(method) }) as HoldfastClient;
}

function asClientError(error: unknown): never {
  if (!(error instanceof RefusedError)) throw error;
  const { code } = error.refusal;
  throw new HoldfastError(error.message, { code, awsType: "", requestId: undefined });
}

/** Undefined if the region rejects the credential. An SDK always signs for the primary region. */
export function authenticate(
  region: RegionInProcess,
  credential: Credential,
): Principal | undefined {
  const { access, keys, identity, clock } = region.parts;
  const { known } = access;
  const administrator = administratorCredentials(undefined);
  const store = regionCredentials({ administrator, known, keys, account: identity.account, clock });
  if ("token" in credential) return store.bearerToken(credential.token);
  const { accessKeyId, secretAccessKey, sessionToken } = credential;
  const scope = { time: "20260101T000000Z", region: from, service: "secretsmanager" };
  const signer = store.signer(accessKeyId, scope, sessionToken);
  const isSigner = hasSameBytes(signer.signingKey, signingKey(utf8(secretAccessKey), scope));
  return isSigner && signer.principal !== undefined
    ? addressed(region, signer.principal)
    : undefined;
}

function addressed(region: RegionInProcess, principal: Principal): Principal | undefined {
  if (region.name === from) return principal;
  const standsIn = region.parts.access.known.standsInFor().includes(from);
  return standsIn ? { ...principal, signedFor: from } : undefined;
}

/** An error of the product as its code. Any other error is a fault, and is thrown. */
export async function orCode<Result>(call: Promise<Result>): Promise<Result | string> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof HoldfastError || error instanceof CommandFailure) return error.code;
    throw error;
  }
}

/** What the command line's functions take to find their global options. */
export const commandLine = new Command().option("--force").setOptionValue("force", true);

export interface PlanLine {
  readonly Name: string;
  readonly Action: string;
  readonly Detail: string;
}

export function planOf({ json }: Output): readonly PlanLine[] {
  return json?.["Plan"] as readonly PlanLine[];
}
