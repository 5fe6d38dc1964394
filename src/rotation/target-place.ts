// What a rotation will speak with, as far as it can be told before it begins: the host that the
// secret names, or that of the function that is elsewhere.
import { assert } from "../base/assert.ts";
import { textOf } from "../base/bytes.ts";
import { RefusedError } from "../base/errors.ts";
import { currentLabel, type SecretRecord } from "../secrets/secret.ts";
import type { OperationCall } from "../services/operation-call.ts";
import { functionAddress, type FunctionRules } from "../services/function-address.ts";
import {
  findRotationFunction,
  type FunctionPlace,
} from "../services/rotation/rotation-functions.ts";
import { openStored } from "../services/secrets/read-secret.ts";
import { parseMembers, textAt } from "./functions/login.ts";
import { RotationError } from "./functions/rotation-function.ts";

export interface TargetPlace {
  readonly host: string;
  /** A function elsewhere may take a quarter of an hour for a step; ours take half a minute. */
  readonly takesLong: boolean;
}

/** Nothing where there is no host to speak with: such a rotation is short. */
export function targetPlace(call: OperationCall, secret: SecretRecord): TargetPlace | undefined {
  const { group, identity, functionRules } = call.parts;
  const functionArn = secret.rotation?.functionArn ?? "";
  const known = { view: group.view, identity, functionRules };
  const place = findRotationFunction(known, functionArn);
  if (place === undefined) return undefined;
  const takesLong = place.builtin === undefined;
  const host = takesLong ? functionHost(place, functionRules) : hostOf(call, secret);
  return host === undefined ? undefined : { host, takesLong };
}

function functionHost(place: FunctionPlace, rules: FunctionRules): string | undefined {
  const address = functionAddress(place, rules);
  return typeof address === "string" ? undefined : address.host.toLowerCase();
}

/** What cannot be read, the rotation will say more of. */
function hostOf(call: OperationCall, secret: SecretRecord): string | undefined {
  const versionId = secret.labels.get(currentLabel);
  if (versionId === undefined) return undefined;
  const stored = call.parts.group.view.sealedValue(secret.name, versionId);
  assert(stored !== undefined, "a version has a value");
  try {
    using plaintext = openStored(call, { secret, versionId, stored });
    const members = parseMembers(textOf(plaintext.reveal()) ?? "");
    const endpoint = textAt(members, "token_endpoint") ?? "";
    if (URL.canParse(endpoint)) return new URL(endpoint).hostname;
    return textAt(members, "host")?.toLowerCase();
  } catch (error) {
    if (error instanceof RefusedError || error instanceof RotationError) return undefined;
    throw error;
  }
}
