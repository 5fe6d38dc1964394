// Gives records their types: each table has a name, and a protobuf message for its records.
import "./protobuf-settings.ts";
import { fromWire, toWire } from "../../../base/message-shape.ts";
import { messageShapes } from "../../../generated/record-shapes.ts";
import type {
  RecordMessages,
  Key,
  FormerAuditKey,
  AuditHead,
} from "../../../generated/record-types.ts";
import { holdfast } from "../../../generated/records.js";
import type { StateView } from "../../machine/state-view.ts";
import { decodeAs, encodeAs, type Codec } from "./internal-codec.ts";
import { Keyring } from "../../crypto/keyring.ts";
import type { SecretTarget, SealedValue, NewVersion } from "../../secrets/secret.ts";
import type { StateKind } from "../../../contract/stored-state.ts";
import { Plaintext } from "../../../base/plaintext.ts";

export interface RecordTable<Content> {
  /** Must never change: it is part of the keys on disk. */
  readonly name: string;
  encode(content: Content): Uint8Array;
  /** Throws `MalformedBytesError`. */
  decode(bytes: Uint8Array): Content;
}

const codecs = holdfast.records.v1 as unknown as Readonly<
  Record<keyof RecordMessages, Codec<object>>
>;

/** What `server restore --new-keys` converts with, and what it collects for the records it adds. */
export interface Conversion {
  readonly keys: {
    readonly from: Keyring;
    readonly to: Keyring;
    key(key: Key): Key;
    value(
      home: SecretTarget & { readonly versionId: string },
      sealed: SealedValue,
      inspect?: (value: Plaintext) => void,
    ): NewVersion;
  };
  readonly auditHeads: AuditHead[];
  readonly formerAuditKeys: FormerAuditKey[];
  readonly linkedRegions: Set<string>;
  /** The secrets for which a pending proposal has a value. */
  readonly proposedNames: Set<string>;
}

/**
 * What new keys do to a record. Use `keep` only if it holds nothing that the region's keys encrypt,
 * sign or digest. A function that returns undefined drops the record.
 */
export type NewKeysRule<Content> =
  | "keep"
  | "drop"
  | ((record: Content, conversion: Conversion, id: string) => Content | undefined);

/** A table's behaviour in each disaster. */
export interface StoredTable<Kind extends StateKind = StateKind> {
  readonly name: string;
  /** Its row in `storedState`, which says what a failover, a failback and a restore do. */
  readonly kind: Kind;
  readonly withNewKeys: NewKeysRule<Uint8Array>;
}

export function recordTable<Message extends keyof RecordMessages, Kind extends StateKind>(
  name: string,
  message: Message,
  kind: Kind,
  rule: NewKeysRule<RecordMessages[Message]>,
): RecordTable<RecordMessages[Message]> & StoredTable<Kind> {
  const table = codecOf(name, message);
  const withNewKeys: StoredTable["withNewKeys"] =
    typeof rule === "string"
      ? rule
      : (content, conversion, id) => {
          const converted = rule(table.decode(content), conversion, id);
          return converted && table.encode(converted);
        };
  return { ...table, kind, withNewKeys };
}

export function codecOf<Message extends keyof RecordMessages>(
  name: string,
  message: Message,
): RecordTable<RecordMessages[Message]> {
  const codec = codecs[message];
  return {
    name,
    encode: (content) => encodeAs(codec, toWire(messageShapes, message, content)),
    decode: (bytes) => {
      const decoded = decodeAs(codec, bytes, `a record of ${name}`);
      return fromWire(messageShapes, message, decoded) as unknown as RecordMessages[Message];
    },
  };
}

export function readRecord<Content>(
  view: Pick<StateView, "record">,
  table: RecordTable<Content>,
  id: string,
): Content | undefined {
  const stored = view.record({ table: table.name, id });
  return stored && table.decode(stored.content);
}

export interface RecordReader {
  get<Content>(table: RecordTable<Content>, id: string): Content | undefined;
}

export function recordsIn(view: Pick<StateView, "record">): RecordReader {
  return { get: (table, id) => readRecord(view, table, id) };
}
