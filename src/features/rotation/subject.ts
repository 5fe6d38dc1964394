// What the searches for objections have in common: the login that they judge, and their findings.
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isMet } from "../../core/services/requirements.ts";
import { findDefinition, Outline, toReadEnvironment } from "../environments/api.ts";
import type { Finding } from "./functions/rotation-function.ts";
import { principalIn } from "../../core/services/principal-codec.ts";
import { inNameOf } from "./hosted-secrets.ts";

export interface Subject {
  /** The searches use only values that this call's principal may read. */
  readonly call: OperationCall;
  readonly login: SecretRecord;
  /** This is `waitsForAllObjections` of the login, or true during a set-up. */
  readonly waitsForAll: boolean;
  /** Lists what a set-up would write. The call's view already shows these secrets. */
  readonly planned?: ReadonlyMap<string, PlannedSecret> | undefined;
}

/**
 * A set-up of this release ends by storing a list of accepted objections, even an empty one. A
 * login without that list waits only for the objections that 0.7.0 knew.
 */
export function waitsForAllObjections({ rotation }: SecretRecord): boolean {
  return rotation?.accepted !== undefined;
}

/** Returns the call in the name of the rotation's owner, unless this region does not know them. */
export function asOwner(
  call: OperationCall,
  { rotation }: SecretRecord,
): OperationCall | undefined {
  return rotation && principalIn(rotation.principal) && inNameOf(call, rotation);
}

export interface JudgedFinding extends Finding {
  /** This names the secret that has a copy, if the finding is about one. */
  readonly copy?: string;
  /** This names the standby that may have taken the secret over, if the finding is about one. */
  readonly region?: string;
  /** A search did not finish, for a reason other than a missing permission. */
  readonly isCutShort?: true;
  /** An acceptance is stored under this key. By default, the key derives from `acceptAs`. */
  readonly key?: string;
  /** An acceptance under this key covers the finding too. */
  readonly widerKey?: string | undefined;
}

/** Keep this limit in step with docs/reference/limits.md. */
const phaseMs = 20_000;

/**
 * Returns a function that says whether a phase of a search has run out of time. A phase gets at
 * most half of the time until the caller's deadline, so that the caller still receives a response.
 */
export function startTimer({ deps: { clock }, caller }: OperationCall): () => boolean {
  const now = clock.monotonicMs();
  const endMs = now + Math.min(phaseMs, (caller.deadlineMs - now) / 2);
  return () => clock.monotonicMs() > endMs;
}

/**
 * Resolves a folder as an environment, or as a plain folder if it has no definition. Returns
 * undefined if it is too large, and "denied" if the caller may not read that environment.
 */
export async function outlineFolder(
  { call, planned }: Subject,
  folder: string,
): Promise<Outline | "denied" | undefined> {
  if (findDefinition(call, folder) === undefined) {
    return Outline.buildFromStore(call, [folder], planned);
  }
  if (!isMet(call, toReadEnvironment(call, folder))) return "denied";
  return Outline.buildFromStore(call, folder, planned);
}
