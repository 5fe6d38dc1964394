// Encodes and decodes the fields that commands and rows share. Absent and empty stay distinct: a
// secret that was never tagged differs from one whose last tag was removed.
import { storedSecretArn } from "../../../base/arn.ts";
import { clusterId, epochMs } from "../../../base/ids.ts";
import type { KeyringRecord, RootSeal } from "../../keys/keyring-record.ts";
import type { NoteAccesses } from "../../secrets/commands/note-accesses.ts";
import type { Labels } from "../../secrets/labels.ts";
import type {
  AcceptedDefinition,
  NewVersion,
  SealedValue,
  SecretLimits,
  SecretTarget,
  Tag,
  ValueKind,
} from "../../secrets/secret.ts";
import type { SealSource, ShareCheck } from "../../../contract/seal-source.ts";
import type { RewrappedDataKey } from "../../secrets/data-keys.ts";
import {
  counterOf,
  internal,
  MalformedBytesError,
  present,
  type Fields,
} from "./internal-codec.ts";

type Maybe<Field> = Field | null | undefined;

/** Returns an object to spread, so the property is absent until the first recorded read. */
export function accessedDayFrom(field: Maybe<number>): { readonly accessedDay?: number } {
  if (field === null || field === undefined) return {};
  return { accessedDay: counterOf(field, "the day of a read") };
}

/** A string field of proto3 without presence: absent is the empty string. */
export function textOr(field: Maybe<string>): string {
  return field ?? "";
}

/** An optional string field. */
export function optionalText(field: Maybe<string>): string | undefined {
  return field ?? undefined;
}

let lastKeyRef = "";

/** Nearly all versions are encrypted under one key, so their records share one string for it. */
export function keyRefFrom(field: Maybe<string>): string {
  if (field !== lastKeyRef) lastKeyRef = textOr(field);
  return lastKeyRef;
}

export function bytesOr(field: Maybe<Uint8Array>): Uint8Array {
  return field ?? new Uint8Array();
}

/** Copies the bytes, because a record outlives the message that the field came from. */
export function ownBytesOr(field: Maybe<Uint8Array>): Uint8Array {
  return new Uint8Array(bytesOr(field));
}

export function targetTo({ name, arn }: SecretTarget): Fields<"SecretTarget"> {
  return { name, arn };
}

export function targetFrom(field: Maybe<Fields<"SecretTarget">>): SecretTarget {
  const target = present(field, "the target of a command");
  return { name: textOr(target.name), arn: storedSecretArn(textOr(target.arn)) };
}

export function accessesTo({ day, reads }: NoteAccesses): Fields<"NoteAccesses"> {
  return {
    day,
    reads: reads.map((read) => ({
      target: targetTo(read),
      versionIds: [...read.versionIds],
      createdAtMs: [...(read.createdAt ?? [])],
    })),
  };
}

export function accessesFrom(field: Maybe<Fields<"NoteAccesses">>): NoteAccesses {
  const { day, reads } = present(field, "a command");
  return {
    kind: "note_accesses",
    day: counterOf(day, "a day"),
    reads: (reads ?? []).map(({ target, versionIds, createdAtMs }) => ({
      ...targetFrom(target),
      versionIds: versionIds ?? [],
      ...(createdAtMs?.length
        ? { createdAt: createdAtMs.map((ms) => counterOf(ms, "a time")) }
        : {}),
    })),
  };
}

export function limitsFrom(field: Maybe<Fields<"SecretLimits">>): SecretLimits {
  return {
    versions: counterOf(field?.versions, "a limit of versions"),
    labels: counterOf(field?.labels, "a limit of labels"),
    tags: counterOf(field?.tags, "a limit of tags"),
  };
}

export function tagsTo(tags: readonly Tag[] | undefined): Fields<"Tags"> | undefined {
  return tags === undefined ? undefined : { tags: [...tags] };
}

export function tagsFrom(field: Maybe<Fields<"Tags">>): readonly Tag[] | undefined {
  return field === null || field === undefined ? undefined : tagListFrom(field.tags);
}

export function tagListFrom(field: Maybe<readonly Fields<"Tag">[]>): readonly Tag[] {
  return (field ?? []).map((tag) => ({ key: textOr(tag.key), value: textOr(tag.value) }));
}

export function labelsTo(labels: Labels): Fields<"LabelRow">[] {
  const rows: Fields<"LabelRow">[] = [];
  labels.forEach((versionId, label) => rows.push({ label, versionId }));
  return rows;
}

export function labelsFrom(rows: Maybe<readonly Fields<"LabelRow">[]>): Labels {
  return new Map((rows ?? []).map(({ label, versionId }) => [textOr(label), textOr(versionId)]));
}

export function namedTo(
  uniqueIds: readonly string[] | undefined,
): Fields<"NamedPrincipals"> | undefined {
  return uniqueIds && { uniqueIds: [...uniqueIds] };
}

export function namedFrom({ uniqueIds }: Fields<"NamedPrincipals">): readonly string[] {
  return uniqueIds ?? [];
}

export function sealedValueTo(value: SealedValue): Fields<"SealedValue"> {
  const { sealedValue, sealedDataKey } = value;
  return { kind: valueKindTo[value.kind], sealedValue, sealedDataKey };
}

export function sealedValueFrom(field: Maybe<Fields<"SealedValue">>): SealedValue {
  const value = present(field, "a sealed value");
  return {
    kind: valueKindFrom(value.kind),
    sealedValue: bytesOr(value.sealedValue),
    sealedDataKey: bytesOr(value.sealedDataKey),
  };
}

export function newVersionTo(version: NewVersion | undefined): Fields<"NewVersion"> | undefined {
  if (version === undefined) return undefined;
  const { versionId, keyRef, fingerprint, value, keepsSchedule } = version;
  return { versionId, keyRef, fingerprint, value: sealedValueTo(value), keepsSchedule };
}

export function newVersionFrom(field: Fields<"NewVersion">): NewVersion {
  return {
    versionId: textOr(field.versionId),
    keyRef: keyRefFrom(field.keyRef),
    fingerprint: ownBytesOr(field.fingerprint),
    value: sealedValueFrom(field.value),
    ...(field.keepsSchedule === true && { keepsSchedule: true }),
  };
}

export function optionalVersionFrom(field: Maybe<Fields<"NewVersion">>): NewVersion | undefined {
  return field === null || field === undefined ? undefined : newVersionFrom(field);
}

export function keyringTo(keyring: KeyringRecord): Fields<"Keyring"> {
  const { sealedFingerprintKey, sealedPageTokenKey, defaultKey, sealedIn } = keyring;
  return {
    ...rootSealTo(keyring),
    sealedFingerprintKey,
    sealedPageTokenKey,
    sealedIn,
    defaultKey: {
      keyId: defaultKey.keyId,
      createdAtMs: defaultKey.createdAt,
      versions: defaultKey.versions.map(({ version, createdAt, sealedMaterial }) => ({
        version,
        createdAtMs: createdAt,
        sealedMaterial,
      })),
    },
  };
}

export function keyringFrom(field: Maybe<Fields<"Keyring">>): KeyringRecord {
  const keyring = present(field, "a keyring");
  const key = present(keyring.defaultKey, "a region's default key");
  return {
    ...rootSealFrom(keyring),
    sealedFingerprintKey: bytesOr(keyring.sealedFingerprintKey),
    sealedPageTokenKey: bytesOr(keyring.sealedPageTokenKey),
    defaultKey: {
      keyId: textOr(key.keyId),
      createdAt: epochMs(counterOf(key.createdAtMs, "a key's creation")),
      versions: (key.versions ?? []).map((version) => ({
        version: counterOf(version.version, "a key version"),
        createdAt: epochMs(counterOf(version.createdAtMs, "a key version's creation")),
        sealedMaterial: bytesOr(version.sealedMaterial),
      })),
    },
    ...(keyring.sealedIn ? { sealedIn: clusterId(keyring.sealedIn) } : {}),
  };
}

const valueKindTo: Readonly<Record<ValueKind, NonNullable<Fields<"SealedValue">["kind"]>>> = {
  string: internal.ValueKind.VALUE_KIND_STRING,
  binary: internal.ValueKind.VALUE_KIND_BINARY,
};

function valueKindFrom(field: Fields<"SealedValue">["kind"]): ValueKind {
  if (field === internal.ValueKind.VALUE_KIND_STRING) return "string";
  if (field === internal.ValueKind.VALUE_KIND_BINARY) return "binary";
  throw new MalformedBytesError("Cannot read a sealed value: its kind is not known");
}

function sealSourceTo(source: SealSource): Fields<"SealSource"> {
  switch (source.kind) {
    case "passphrase":
      return { passphrase: { salt: source.salt, costLog2: source.costLog2 } };
    case "shares": {
      const { setId, threshold, checks } = source;
      return {
        shares: { setId, threshold, checks: checks.map(({ x, digest }) => ({ x, digest })) },
      };
    }
    case "command":
      return { command: { wrappedKey: source.wrappedKey } };
  }
}

function sealSourceFrom(field: Fields<"SealSource">): SealSource {
  const { passphrase, shares, command } = field;
  if (passphrase) {
    const costLog2 = counterOf(passphrase.costLog2, "the cost of a passphrase");
    return { kind: "passphrase", salt: passphrase.salt ?? new Uint8Array(), costLog2 };
  }
  if (shares) {
    return {
      kind: "shares",
      setId: shares.setId ?? "",
      threshold: counterOf(shares.threshold, "how many shares are needed"),
      checks: (shares.checks ?? []).map(checkFrom),
    };
  }
  if (command) return { kind: "command", wrappedKey: command.wrappedKey ?? new Uint8Array() };
  throw new MalformedBytesError("Cannot read a seal: its kind is not known");
}

export function rootSealTo({ source, ...fields }: RootSeal): Fields<"RootSeal"> {
  const { sealId, unsealCommitment, sealedRootKey } = fields;
  const had = source === undefined ? {} : { source: sealSourceTo(source) };
  return { sealId, unsealCommitment, sealedRootKey, ...had };
}

/** Also accepts a `Keyring`, which has the same fields. */
export function rootSealFrom(field: Fields<"RootSeal"> | null | undefined): RootSeal {
  const { sealId, unsealCommitment, sealedRootKey, source } = present(field, "a seal");
  return {
    sealId: sealId ?? "",
    unsealCommitment: unsealCommitment ?? new Uint8Array(),
    sealedRootKey: sealedRootKey ?? new Uint8Array(),
    ...(source ? { source: sealSourceFrom(source) } : {}),
  };
}

function checkFrom({ x, digest }: Fields<"ShareCheck">): ShareCheck {
  return { x: counterOf(x, "the place of a share"), digest: digest ?? new Uint8Array() };
}

type DataKeyFields = Fields<"RewrappedDataKey">;

export function dataKeysTo(dataKeys: readonly RewrappedDataKey[]): DataKeyFields[] {
  return [...dataKeys];
}

export function dataKeysFrom(
  fields: readonly DataKeyFields[] | null | undefined,
): readonly RewrappedDataKey[] {
  return (fields ?? []).map(({ versionId, keyRef, sealedDataKey, replaces }) => ({
    versionId: textOr(versionId),
    keyRef: textOr(keyRef),
    sealedDataKey: bytesOr(sealedDataKey),
    replaces: bytesOr(replaces),
  }));
}

export function definitionTo({
  versionId,
  sources,
  isProtected,
  reviewUntil,
}: AcceptedDefinition): Fields<"DefinitionRow"> {
  return { versionId, sources: [...sources], isProtected, reviewUntil };
}

export function definitionFrom({
  versionId,
  sources,
  isProtected,
  reviewUntil,
}: Fields<"DefinitionRow">): AcceptedDefinition {
  return {
    versionId: textOr(versionId),
    sources: sources ?? [],
    ...(typeof isProtected === "boolean" && { isProtected }),
    ...(typeof reviewUntil === "number" && { reviewUntil }),
  };
}
