// The region's default key as a key among others. It is there from the beginning and for good: it
// can be rotated, and nothing else can be done to it.
import { rotationPeriodDays } from "../contract/limits.ts";
import type { RegionIdentity } from "../base/arn.ts";
import type { Key } from "../generated/record-types.ts";
import { defaultKeyAlias, type KeyringRecord } from "./keyring-record.ts";

/** What it is until it was rotated for the first time, and has a record of its own. */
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

/** Leaves it to the policies of the account's principals (AWS: "Default key policy"). */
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
