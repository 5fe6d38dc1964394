// A secret's versions, kept encoded as in its row and decoded individually on demand. Reads and
// writes need only the newest. As objects, the others would take seven times the memory, and
// account for most of the time spent on writes and garbage collection.
import protobuf from "protobufjs/minimal.js";
import { concat, ownBytes } from "../../../base/bytes.ts";
import { epochMs } from "../../../base/ids.ts";
import type { VersionId, VersionRecord, Versions } from "../../secrets/secret.ts";
import { counterOf, decodeAs, encodeAs, internal, type Fields } from "./internal-codec.ts";
import { accessedDayFrom, keyRefFrom, ownBytesOr, textOr } from "./message-fields.ts";
import { markFrom, markTo } from "./placement-row.ts";

type Version = [id: VersionId, version: VersionRecord];

/** A secret with fewer versions than this keeps them in a map. */
const packedLeast = 4;
/** The protobuf tag of `SecretRow.versions`: field 11, length-delimited. */
const versionsTag = (11 << 3) | 2;

/** The byte range of the consecutive version fields in a row. */
export interface VersionsSpan {
  readonly start: number;
  readonly end: number;
  readonly count: number;
}

/** After this many individual lookups in a row, assume a full iteration and decode all versions. */
const maxSingleLookups = 2;
/** The most recently accessed instance. Only that one keeps all its versions decoded. */
let inHand: { readonly of: PackedVersions; singly: number; all?: Versions } | undefined;

export class PackedVersions implements Versions {
  readonly size: number;
  /** An encoded `SecretRow` that has only the versions. */
  readonly bytes: Buffer;
  /** The version that was last decoded individually. */
  #recent: Version | undefined;
  /** The last ID that was not found: a write checks several times that its version is new. */
  #absent: VersionId | undefined;
  #keyRefs: readonly string[] | undefined;

  constructor(bytes: Uint8Array, size: number) {
    this.size = size;
    this.bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get(id: VersionId): VersionRecord | undefined {
    if (this.#recent?.[0] === id) return this.#recent[1];
    const hand = this.#inHand();
    if (hand.singly >= maxSingleLookups) return this.#unpacked().get(id);
    const found = this.#find(id);
    if (found === undefined) return undefined;
    hand.singly += 1;
    this.#recent = [id, found.version];
    return found.version;
  }

  has(id: VersionId): boolean {
    return this.get(id) !== undefined;
  }

  with(id: VersionId, version: VersionRecord): PackedVersions {
    const { bytes, size } = this;
    const field = fieldsOf([[id, version]]);
    const former = this.#find(id);
    const parts = former
      ? [bytes.subarray(0, former.start), field, bytes.subarray(former.end)]
      : [bytes, field];
    const successor = new PackedVersions(concat(parts), former ? size : size + 1);
    const isUnderSameKey = this.#keyRefs?.length === 1 && this.#keyRefs[0] === version.keyRef;
    if (isUnderSameKey) successor.#keyRefs = this.#keyRefs;
    return successor;
  }

  keyRefs(): readonly string[] {
    this.#keyRefs ??= [...new Set(rowsIn(this.bytes).map(({ keyRef }) => keyRefFrom(keyRef)))];
    return this.#keyRefs;
  }

  appendedTo(former: Versions): readonly VersionId[] | undefined {
    if (!(former instanceof PackedVersions)) return undefined;
    const { length } = former.bytes;
    if (!this.bytes.subarray(0, length).equals(former.bytes)) return undefined;
    return rowsIn(this.bytes.subarray(length)).map(({ versionId }) => textOr(versionId));
  }

  keys(): MapIterator<VersionId> {
    return rowsIn(this.bytes)
      .map(({ versionId }) => textOr(versionId))
      .values();
  }

  values(): MapIterator<VersionRecord> {
    return this.#unpacked().values();
  }

  entries(): MapIterator<Version> {
    return this.#unpacked().entries();
  }

  [Symbol.iterator](): MapIterator<Version> {
    return this.entries();
  }

  forEach(visit: (version: VersionRecord, id: VersionId, all: Versions) => void): void {
    for (const [id, version] of this) visit(version, id, this);
  }

  #inHand(): NonNullable<typeof inHand> {
    if (inHand?.of !== this) inHand = { of: this, singly: 0 };
    return inHand;
  }

  #unpacked(): Versions {
    return (this.#inHand().all ??= new Map(rowsIn(this.bytes).map(versionFrom)));
  }

  /** Decodes only fields that contain the ID's bytes. A match may belong to another version. */
  #find(id: VersionId): { version: VersionRecord; start: number; end: number } | undefined {
    const { bytes } = this;
    let mention = id === this.#absent ? -1 : bytes.indexOf(id);
    if (mention === -1) {
      this.#absent = id;
      return undefined;
    }
    const reader = protobuf.Reader.create(bytes);
    while (mention !== -1 && reader.pos < bytes.length) {
      const start = reader.pos;
      const end = reader.skipType(reader.uint32() & 7).pos;
      if (end <= mention) continue;
      const [row] = rowsIn(bytes.subarray(start, end));
      if (row?.versionId === id) return { version: versionFrom(row)[1], start, end };
      mention = bytes.indexOf(id, end);
    }
    return undefined;
  }
}

/** The same versions, packed if there are enough of them. */
export function packed(versions: Versions): Versions {
  if (versions instanceof PackedVersions || versions.size < packedLeast) return versions;
  return new PackedVersions(ownBytes(encodeVersions(versions)), versions.size);
}

/** Locates the versions in a secret's row, if there are enough of them to stay packed. */
export function packedSpan(row: Uint8Array): VersionsSpan | undefined {
  const span = decodeAs({ decode: spanIn }, row, "a secret's row");
  return span.count < packedLeast ? undefined : span;
}

/** Encodes the versions as fields of a `SecretRow`. */
export function encodeVersions(versions: Versions): Uint8Array {
  return versions instanceof PackedVersions ? versions.bytes : fieldsOf([...versions]);
}

export function versionFrom(row: Fields<"VersionRow">): Version {
  const version = {
    createdAt: epochMs(counterOf(row.createdAtMs, "a version's creation")),
    keyRef: keyRefFrom(row.keyRef),
    fingerprint: ownBytesOr(row.fingerprint),
    ...accessedDayFrom(row.accessedDay),
    ...(row.written && { written: markFrom(row.written) }),
  };
  return [textOr(row.versionId), version];
}

/** Relies on fields being in field-number order, as every release has written them. */
function spanIn(row: Uint8Array): VersionsSpan {
  const reader = protobuf.Reader.create(row);
  const span = { start: 0, end: 0, count: 0 };
  while (reader.pos < row.length) {
    const tag = reader.uint32();
    if (tag > versionsTag) break;
    span.end = reader.skipType(tag & 7).pos;
    if (tag === versionsTag) span.count += 1;
    else span.start = span.end;
  }
  return span;
}

function rowsIn(fields: Uint8Array): readonly Fields<"VersionRow">[] {
  return decodeAs(internal.SecretRow, fields, "a secret's versions").versions;
}

function fieldsOf(versions: readonly Version[]): Uint8Array {
  return encodeAs(internal.SecretRow, {
    versions: versions.map(([versionId, version]) => ({
      versionId,
      createdAtMs: version.createdAt,
      keyRef: version.keyRef,
      fingerprint: version.fingerprint,
      accessedDay: version.accessedDay,
      written: version.written && markTo(version.written),
    })),
  });
}
