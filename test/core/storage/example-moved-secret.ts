// Commands that seal data keys anew, of a secret that is named elsewhere.
import type { RewrapDataKeys } from "../../../src/core/secrets/commands/rewrap-data-keys.ts";
import type { UpdateSecret } from "../../../src/core/secrets/commands/update-secret.ts";
import type { SecretLimits, SecretTarget } from "../../../src/core/secrets/secret.ts";

const dataKey = {
  versionId: "11111111-1111-4111-8111-111111111111",
  keyRef: "22222222-2222-4222-8222-222222222222#2",
  sealedDataKey: Uint8Array.of(1, 2, 3, 4, 5),
  replaces: new Uint8Array(16).fill(7),
};
const dataKeys = [dataKey, { ...dataKey, versionId: "33333333-3333-4333-8333-333333333333" }];

/** The secret gets another key. */
export function moved(target: SecretTarget, limits: SecretLimits): UpdateSecret {
  return {
    kind: "update_secret",
    ...target,
    description: undefined,
    type: undefined,
    kmsKeyId: "alias/mine",
    version: undefined,
    limits,
    dataKeys,
  };
}

export function rewraps(target: SecretTarget): readonly RewrapDataKeys[] {
  return [
    { kind: "rewrap_data_keys", secrets: [{ ...target, dataKeys }] },
    { kind: "rewrap_data_keys", secrets: [] },
  ];
}
