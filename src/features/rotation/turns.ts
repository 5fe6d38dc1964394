// Limits concurrent rotations for each host, so that an unresponsive server does not block the
// rest.
import { textOf } from "../../base/bytes.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { functionAddress, type FunctionRules } from "../../core/services/outbound-hosts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { findRotationFunction, type FunctionPlace } from "./operations/rotation-functions.ts";
import { requireSealedValue } from "../../core/services/keys/stored-value.ts";
import { openStored } from "../../core/services/secrets/read-secret.ts";
import { parseMembers, textAt } from "./functions/login.ts";
import { RotationError } from "./functions/rotation-function.ts";

/** Maximum number of concurrent rotations. */
export const maxTurns = 8;

interface Turn {
  /** The host that the rotation connects to, if known. */
  readonly place: TargetPlace | undefined;
  readonly ended: Promise<void>;
}

export class Turns {
  /** Keyed by secret name. */
  readonly #underWay = new Map<string, Turn>();

  get isFull(): boolean {
    return this.#underWay.size >= maxTurns;
  }

  has(name: string): boolean {
    return this.#underWay.has(name);
  }

  /**
   * A host gets another slot while it holds fewer than are free: at most four of eight. The last
   * free slot is reserved for built-in functions, so external ones that hang cannot take them all.
   */
  hasOneFor({ host, takesLong }: TargetPlace): boolean {
    const own = [...this.#underWay.values()].filter(({ place }) => place?.host === host).length;
    const free = maxTurns - this.#underWay.size;
    return own < (takesLong ? free - 1 : free);
  }

  begin(name: string, turn: Turn): void {
    this.#underWay.set(name, turn);
  }

  end(name: string): void {
    this.#underWay.delete(name);
  }

  async allEnded(): Promise<void> {
    await Promise.all(Array.from(this.#underWay.values(), ({ ended }) => ended));
  }
}

export interface TargetPlace {
  readonly host: string;
  /** An external function may take 15 minutes for a step; a built-in one at most 30 seconds. */
  readonly takesLong: boolean;
}

/** Undefined if the rotation has no host to connect to. Such a rotation is short. */
export function targetPlace(call: OperationCall, secret: SecretRecord): TargetPlace | undefined {
  const { group, identity, functionRules } = call.deps;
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

/** Undefined if the value cannot be read. The rotation itself then reports the error. */
function hostOf(call: OperationCall, secret: SecretRecord): string | undefined {
  const versionId = secret.labels.get(currentLabel);
  if (versionId === undefined) return undefined;
  try {
    const stored = requireSealedValue(call.deps.group.view, secret, versionId);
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
