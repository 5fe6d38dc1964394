// What a principal can set up that goes on working after it has left.
import type { CallName } from "./operations.ts";

/** The operations whose result outlives its caller, and the response field that identifies it. */
export const lastingOperations: ReadonlyMap<string, string> = new Map<CallName, string>([
  ["CreateAccessKey", "accessKeyId"],
  ["CreateToken", "tokenId"],
  ["BindIdentity", "identityId"],
  ["CreateBackup", ""],
  ["RotateSecret", ""],
  ["RegisterRotationFunction", ""],
  ["CreateLeasedSecret", ""],
  ["UpdateLeasedSecret", ""],
]);
