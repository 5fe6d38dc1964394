// A secret in several regions, as the golden bytes have it.
import { storedSecretArn } from "../../../src/base/arn.ts";
import { epochMs } from "../../../src/base/ids.ts";
import type { PlaceSecrets } from "../../../src/core/machine/place-secrets.ts";
import type { Placement } from "../../../src/core/secrets/placement.ts";
import type { SecretRecord } from "../../../src/core/secrets/secret.ts";

const noon = epochMs(Date.UTC(2026, 0, 1, 12, 0, 0, 123));
const arn = storedSecretArn("arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db-AbCdEf");
const versionId = "11111111-1111-4111-8111-111111111111";
const fewBytes = Uint8Array.of(1, 2, 3, 4);
const mark = { epoch: 2, home: "us-east-1", grantedBy: "eu-west-1", generation: 7 };

const placement: Placement = {
  ...mark,
  family: "eu-west-1 2",
  lineage: [{ ...mark, epoch: 1, home: "eu-west-1", generation: 4 }],
  copies: [
    {
      region: "eu-west-1",
      task: "copy",
      kmsKeyId: "alias/mine",
      overwrites: true,
      answered: mark,
      failure: "no",
      behindSince: noon,
    },
    {
      region: "ap-south-1",
      task: "lead",
      kmsKeyId: undefined,
      answered: undefined,
      failure: undefined,
      behindSince: undefined,
    },
  ],
  supersededBy: { ...mark, epoch: 3 },
};

/** In several regions, and written to since. */
export const placedSecret: SecretRecord = {
  name: "prod/db",
  arn,
  order: 3,
  createdAt: noon,
  changedAt: noon,
  description: undefined,
  type: undefined,
  kmsKeyId: undefined,
  tags: undefined,
  deletion: undefined,
  versions: new Map([
    [versionId, { createdAt: noon, keyRef: "2f6c#1", fingerprint: fewBytes, written: mark }],
  ]),
  labels: new Map([["AWSCURRENT", versionId]]),
  placement,
};

export const placeSecrets: PlaceSecrets = {
  kind: "place_secrets",
  expected: [{ table: "region-cursor", id: "eu-west-1", revision: 3 }],
  writes: [{ table: "region-cursor", id: "eu-west-1", content: fewBytes }],
  secrets: [
    { name: "prod/db", found: { arn, placement }, change: { kind: "placed", placement } },
    {
      name: "prod/db",
      found: undefined,
      change: {
        kind: "document",
        secret: placedSecret,
        values: [
          {
            versionId,
            value: { kind: "binary", sealedValue: fewBytes, sealedDataKey: fewBytes },
          },
        ],
        policy: "{}",
      },
    },
    { name: "prod/db", found: { arn, placement: undefined }, change: { kind: "removed" } },
  ],
};
