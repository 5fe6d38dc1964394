// Finds the key and the version for an authorized call, or says why the call cannot use them.
import { refuseCall } from "../../contract/errors/errors.ts";
import { identifyKey, mayDo } from "../../core/keys/key-states.ts";
import { defaultKeyAlias } from "../../core/keys/keyring-record.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { noSuchKey } from "../../core/services/keys/change-key.ts";
import type { Key, KeyMaterial } from "../../generated/record-types.ts";
import { lookUpKey, type FoundKey } from "./key-cache.ts";
import { managingRegion } from "./regions.ts";
import { parseCiphertext } from "./request-parts.ts";
import { encryptingVersion } from "./versions.ts";
import { invalid } from "../../contract/errors/invalid.ts";

export interface UsableKey extends FoundKey {
  readonly version: KeyMaterial;
}

export function keyToEncrypt(deps: ServiceDeps, named: string): UsableKey {
  const { key, application } = needUsableKey(deps, named);
  const version = encryptingVersion(application);
  if (version !== undefined) return { key, application, version };
  throw refuseCall("kms_key_not_ready", {
    ...identifyKey(key),
    obstacle: explainNoMaterial(deps, key),
  });
}

interface Decryption {
  readonly ciphertext: Uint8Array | undefined;
  /** If this is present, it must name the ciphertext's key. */
  readonly named: string | undefined;
  readonly dryRun: boolean | undefined;
}

/** Returns undefined for a dry run that has a key in place of a ciphertext. */
export function keyToDecrypt(
  deps: ServiceDeps,
  { ciphertext, named, dryRun }: Decryption,
): (UsableKey & { readonly ciphertext: Uint8Array }) | undefined {
  if (ciphertext === undefined) {
    if (dryRun !== true || named === undefined) throw invalid("ciphertextBlob", "not be null");
    needUsableKey(deps, named);
    return undefined;
  }
  const { keyId, versionId } = parseCiphertext(ciphertext);
  // This comes first, because a policy may have allowed the call for the alias that it names.
  if (named !== undefined && needKey(deps, named).key.id !== keyId) {
    throw refuseCall("kms_incorrect_key", {});
  }
  const state = lookUpKey(deps, keyId)?.key.state;
  if (state === undefined || state === "Destroyed") {
    throw refuseCall("kms_ciphertext_key_absent", { region: deps.identity.region });
  }
  const { key, application } = needUsableKey(deps, keyId);
  const version = application.versions.findLast(({ id }) => id === versionId);
  if (version !== undefined) return { key, application, version, ciphertext };
  throw refuseCall("kms_ciphertext_invalid", { fault: "unknown_version" });
}

function needKey(deps: ServiceDeps, named: string): FoundKey {
  const found = lookUpKey(deps, named);
  if (found === undefined) throw noSuchKey(deps, named);
  return found;
}

function needUsableKey(deps: ServiceDeps, named: string): FoundKey {
  const found = needKey(deps, named);
  const { state, aliases } = found.key;
  if (aliases.includes(defaultKeyAlias)) throw refuseCall("kms_default_key_direct", {});
  if (!mayDo(found.key, "use")) {
    throw refuseCall("kms_key_state", { ...identifyKey(found.key), state });
  }
  return found;
}

/** Returns full sentences that say why a key has no material, and what to do. */
export function explainNoMaterial(deps: ServiceDeps, { linked }: Key): string {
  const { records } = deps.access.known;
  const manager = managingRegion(deps, records);
  if (manager !== deps.identity.region) {
    return linked === true
      ? `Its material has not arrived from ${manager} yet.`
      : `It exists only in this region, and only ${manager} makes material for applications. Create a key there, or fail over if that region is lost.`;
  }
  return "Its material is being generated. Try again in a few seconds.";
}
