// A batch with every field present, and a secret in it without all that can be absent.
import { epochMs } from "../../../src/base/ids.ts";
import type { ChangeSecrets } from "../../../src/core/machine/change-secrets.ts";
import type { NewVersion, SecretLimits, SecretTarget } from "../../../src/core/secrets/secret.ts";

export function exampleBatch(
  target: SecretTarget,
  version: NewVersion,
  limits: SecretLimits,
): ChangeSecrets {
  const versions = [{ versionId: version.versionId, createdAt: epochMs(0) }];
  const dates = { createdAt: epochMs(2 ** 40), changedAt: epochMs(2 ** 41), versions };
  const anything = { expectedVersionId: undefined, expectedChangedAt: undefined };
  return {
    kind: "change_secrets",
    secrets: [
      {
        name: target.name,
        expectedArn: target.arn,
        expectedVersionId: "",
        expectedChangedAt: 2 ** 42,
        steps: [
          { kind: "put_secret_value", ...target, version, stages: [], limits },
          { kind: "backdate_secret", ...target, ...dates },
        ],
      },
      { name: "other", expectedArn: "", ...anything, steps: [] },
    ],
    receipt: { id: "token principal", content: Uint8Array.of(1, 2, 3) },
  };
}
