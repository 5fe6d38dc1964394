// Presents the region's default key as an ordinary KMS key. It always exists, and rotation is the
// only change that it allows.
import { rotationPeriodDays } from "../../contract/limits.ts";
import type { RegionIdentity } from "../../base/arn.ts";
import type { Key } from "../../generated/record-types.ts";
import { defaultKeyAlias, type KeyringRecord } from "./keyring-record.ts";

/** The default key until its first rotation, which gives it a record of its own. */
export function defaultKeyOf({ defaultKey }: KeyringRecord, identity: RegionIdentity): Key {
  return {
    id: defaultKey.keyId,
    createdAt: defaultKey.createdAt,
    description: "Protects the secrets that were given no key of their own",
    state: "Enabled",
    versions: defaultKey.versions,
    aliases: [defaultKeyAlias],
    policy: accountPolicy(identity),
    tags: [],
    rotationPeriodDays: rotationPeriodDays.standard,
  };
}

/** Delegates access to the policies of the account's principals (AWS: "Default key policy"). */
export function accountPolicy({ account }: RegionIdentity): string {
  return JSON.stringify({
    Version: "2012-10-17",
    Statement: [
      {
        Sid: "EnableIAMUserPermissions",
        Effect: "Allow",
        Principal: { AWS: `arn:aws:iam::${account}:root` },
        Action: "kms:*",
        Resource: "*",
      },
    ],
  });
}
