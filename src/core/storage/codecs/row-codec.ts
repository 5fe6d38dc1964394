// Encodes and decodes state rows: the messages of records.proto. Equal records produce equal bytes
// on every node, because the log determines the order of everything in them.
import { epochMs } from "../../../base/ids.ts";
import { storedSecretArn } from "../../../base/arn.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import type { StoredRecord } from "../../machine/record-place.ts";
import type { Counters } from "../../machine/state-view.ts";
import type { PlannedDeletion, SealedValue, SecretRecord } from "../../secrets/secret.ts";
import {
  counterOf,
  decodeAs,
  encodeAs,
  internal,
  type Codec,
  type Fields,
} from "./internal-codec.ts";
import {
  definitionFrom,
  definitionTo,
  accessedDayFrom,
  bytesOr,
  keyringFrom,
  keyringTo,
  labelsFrom,
  labelsTo,
  namedFrom,
  namedTo,
  optionalText,
  sealedValueFrom,
  sealedValueTo,
  tagsFrom,
  tagsTo,
  textOr,
} from "./message-fields.ts";
import { encodeVersions, packedSpan, PackedVersions, versionFrom } from "./packed-versions.ts";
import { rotationFrom, rotationTo } from "./rotation-fields.ts";
import { placementFrom, placementTo } from "./placement-row.ts";

export function encodeSecret(secret: SecretRecord): Uint8Array {
  return encodeAs(secretWith(encodeVersions(secret.versions)), secret);
}

/** Encodes a secret's row in field order, inserting versions that are already encoded. */
function secretWith(versions: Uint8Array): Pick<Codec<SecretRecord>, "encode"> {
  return {
    encode: (secret, writer) => {
      internal.SecretRow.encode(fieldsBeforeVersions(secret), writer);
      writer.raw(versions);
      internal.SecretRow.encode(fieldsAfterVersions(secret), writer);
    },
  };
}

function fieldsBeforeVersions(secret: SecretRecord): Fields<"SecretRow"> {
  return {
    name: secret.name,
    arn: secret.arn,
    order: secret.order,
    createdAtMs: secret.createdAt,
    changedAtMs: secret.changedAt,
    description: secret.description,
    type: secret.type,
    kmsKeyId: secret.kmsKeyId,
    tags: tagsTo(secret.tags),
    deletion: deletionTo(secret.deletion),
  };
}

function fieldsAfterVersions(secret: SecretRecord): Fields<"SecretRow"> {
  return {
    labels: labelsTo(secret.labels),
    creationToken: secret.creationToken,
    accessedDay: secret.accessedDay,
    hasResourcePolicy: secret.hasResourcePolicy,
    policyPrincipals: namedTo(secret.policyPrincipals),
    rotation: secret.rotation && rotationTo(secret.rotation),
    placement: placementTo(secret.placement),
    definition: secret.definition && definitionTo(secret.definition),
  };
}

export function decodeSecret(bytes: Uint8Array): SecretRecord {
  return secretFrom(bytes, undefined);
}

/** For rows that this node stored. A long list of versions stays packed, and is not validated. */
export function decodeStoredSecret(bytes: Uint8Array): SecretRecord {
  const span = packedSpan(bytes);
  if (span === undefined) return decodeSecret(bytes);
  const { start, end, count } = span;
  const versions = new PackedVersions(bytes.subarray(start, end), count);
  return secretFrom(Buffer.concat([bytes.subarray(0, start), bytes.subarray(end)]), versions);
}

function secretFrom(bytes: Uint8Array, versions: PackedVersions | undefined): SecretRecord {
  const row = decodeAs(internal.SecretRow, bytes, "a secret's row");
  const creationToken = optionalText(row.creationToken);
  const placement = placementFrom(row.placement);
  return {
    name: textOr(row.name),
    arn: storedSecretArn(textOr(row.arn)),
    order: counterOf(row.order, "a secret's order"),
    createdAt: epochMs(counterOf(row.createdAtMs, "a secret's creation")),
    changedAt: epochMs(counterOf(row.changedAtMs, "a secret's last change")),
    description: optionalText(row.description),
    type: optionalText(row.type),
    kmsKeyId: optionalText(row.kmsKeyId),
    tags: tagsFrom(row.tags),
    deletion: deletionFrom(row.deletion),
    versions: versions ?? new Map(row.versions.map(versionFrom)),
    labels: labelsFrom(row.labels),
    ...(creationToken !== undefined && { creationToken }),
    ...accessedDayFrom(row.accessedDay),
    ...(row.hasResourcePolicy === true && { hasResourcePolicy: true }),
    ...(row.policyPrincipals && { policyPrincipals: namedFrom(row.policyPrincipals) }),
    ...(row.rotation && { rotation: rotationFrom(row.rotation) }),
    ...(placement !== undefined && { placement }),
    ...(row.definition && { definition: definitionFrom(row.definition) }),
  };
}

export function encodeValue(value: SealedValue): Uint8Array {
  return encodeAs(internal.SealedValue, sealedValueTo(value));
}

export function decodeValue(bytes: Uint8Array): SealedValue {
  return sealedValueFrom(decodeAs(internal.SealedValue, bytes, "a value's row"));
}

export function encodePolicy(policy: string): Uint8Array {
  return encodeAs(internal.ResourcePolicyRow, { policy });
}

export function decodePolicy(bytes: Uint8Array): string {
  return decodeAs(internal.ResourcePolicyRow, bytes, "a resource policy's row").policy;
}

export function encodeKeyring(keyring: KeyringRecord): Uint8Array {
  return encodeAs(internal.Keyring, keyringTo(keyring));
}

export function decodeKeyring(bytes: Uint8Array): KeyringRecord {
  return keyringFrom(decodeAs(internal.Keyring, bytes, "the keyring's row"));
}

export function encodeRecord({ revision, content }: StoredRecord): Uint8Array {
  return encodeAs(internal.RecordRow, { revision, content });
}

export function decodeRecord(bytes: Uint8Array): StoredRecord {
  const row = decodeAs(internal.RecordRow, bytes, "a record's row");
  return {
    revision: counterOf(row.revision, "a record's revision"),
    content: bytesOr(row.content),
  };
}

export function encodeCounters(counters: Counters): Uint8Array {
  const { lastAt, nextOrder, secretCount, recordRevision } = counters;
  return encodeAs(internal.CountersRow, {
    lastAtMs: lastAt,
    nextOrder,
    secretCount,
    recordRevision,
  });
}

export function decodeCounters(bytes: Uint8Array): Counters {
  const row = decodeAs(internal.CountersRow, bytes, "the counters' row");
  return {
    lastAt: epochMs(counterOf(row.lastAtMs, "the applied time")),
    nextOrder: counterOf(row.nextOrder, "the next order"),
    secretCount: counterOf(row.secretCount, "the count of secrets"),
    ...(row.recordRevision !== null && {
      recordRevision: counterOf(row.recordRevision, "the newest revision of a record"),
    }),
  };
}

function deletionTo(deletion: PlannedDeletion | undefined): Fields<"PlannedDeletion"> | undefined {
  if (deletion === undefined) return undefined;
  return { requestedAtMs: deletion.requestedAt, scheduledForMs: deletion.scheduledFor };
}

function deletionFrom(
  row: Fields<"PlannedDeletion"> | null | undefined,
): PlannedDeletion | undefined {
  if (row === null || row === undefined) return undefined;
  return {
    requestedAt: epochMs(counterOf(row.requestedAtMs, "a deletion's request")),
    scheduledFor: epochMs(counterOf(row.scheduledForMs, "a deletion's date")),
  };
}
