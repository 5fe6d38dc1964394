// What a request says of itself before anybody has checked it, as far as it has the form of
// something public: what a person put into the wrong header must not be repeated.
import type { IncomingMessage } from "node:http";
import { secretOperationNamed } from "../../contract/operations.ts";

export interface RequestClaims {
  /** The operation. */
  readonly eventName: string | undefined;
  readonly accessKeyId: string | undefined;
}

const target = /^secretsmanager\.(\w{1,64})$/;
const credential = /Credential=((?:HFKA|AKIA|ASIA)[A-Z0-9]{16})\//;

export function claimsOf({ headers }: Pick<IncomingMessage, "headers">): RequestClaims {
  return {
    eventName: secretOperationNamed(target.exec(String(headers["x-amz-target"] ?? ""))?.[1] ?? ""),
    accessKeyId: credential.exec(headers.authorization ?? "")?.[1],
  };
}
