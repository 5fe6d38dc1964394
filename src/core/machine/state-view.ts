// What the state machine can read, and the row changes that it can request. Rows are typed here;
// storage encodes them. All reads that apply uses are synchronous.
import type { EpochMs, LogIndex, NodeId } from "../../base/ids.ts";
import type { KeyringRecord } from "../keys/keyring-record.ts";
import type { Configuration } from "../raft/configuration.ts";
import type { IndexEntry, IndexName } from "../secrets/queries/index-entries.ts";
import type { SecretEvent } from "../secrets/secret-event.ts";
import type { SealedValue, SecretRecord, VersionId } from "../secrets/secret.ts";
import type { JoinTokenRecord, MemberRecord, RemovedNode } from "./member-record.ts";
import type { FoundRecord, RecordPlace, RecordRange, StoredRecord } from "./record-place.ts";

export interface StateView {
  /** `once`, here and below, hints that the row will not be read again soon: do not cache it. */
  secret(name: string, use?: "once"): SecretRecord | undefined;
  sealedValue(name: string, versionId: VersionId, use?: "once"): SealedValue | undefined;
  /** A secret's resource policy, verbatim. The secret's record says whether it has one. */
  resourcePolicy(name: string): string | undefined;
  keyring(): KeyringRecord | undefined;
  counters(): Counters;

  /** A record of one of the region's tables: see record-place.ts. */
  record(place: RecordPlace): StoredRecord | undefined;

  /** The Raft configuration, as of the last applied entry that changed it. */
  configuration(): Configuration;
  member(node: NodeId): MemberRecord | undefined;
  removedNode(node: NodeId): RemovedNode | undefined;
  /** In creation order. */
  joinTokens(): readonly JoinTokenRecord[];
}

/** The interval between taking a backup and restoring it. */
export interface ForgottenTime {
  readonly after: EpochMs;
  readonly until: EpochMs;
}

/**
 * Additional reads for queries. Each costs in proportion to its page, not to the store. They are
 * asynchronous, so apply never uses them.
 *
 * The search index and events are derived data that each node builds locally. They are not part of
 * the digest, snapshots or backups, and are rebuilt if they are missing or in an older format.
 */
export interface QueryView extends StateView {
  /** Names in the order of creation. */
  namesByOrder(range: OrderRange): Promise<readonly OrderedName[]>;

  /** The records of one table whose ids begin with a prefix, in the byte order of their ids. */
  records(range: RecordRange): Promise<readonly FoundRecord[]>;

  /** The secrets that have a resource policy, in the byte order of their names. */
  namesWithPolicies(range: Omit<RecordRange, "table">): Promise<readonly string[]>;

  removedNodes(): Promise<readonly RemovedNode[]>;

  /** The intervals whose writes this state lacks because it was restored from backups. */
  forgottenTimes(): readonly ForgottenTime[];

  /** For a cache of what is read here: see change-marks.ts. */
  readonly changes: {
    readonly definitions: number;
    readonly protections: number;
    readonly allChangedAt: number;
    mark(): number;
    hasChanged(sources: readonly string[], since: number): boolean;
    markWrites(): number;
    wasWritten(sources: readonly string[], since: number): boolean;
  };

  /** False while this node rebuilds its index; `indexed` may then miss secrets. */
  isIndexComplete(): boolean;

  /** The entries of one index whose terms begin with a prefix, by term, then by order. */
  indexed(range: IndexRange): Promise<readonly IndexedName[]>;

  /**
   * Secret events after a log index, oldest first. Returns `too_old` if this node has no events
   * that far back: they precede an installed snapshot or the last `eventsKept` entries.
   */
  eventsAfter(after: LogIndex, limit: number): Promise<EventPage | "too_old">;
}

/** The number of most recent log entries for which a node retains secret events. */
export const eventsKept = 100_000;

export interface IndexRange {
  readonly index: IndexName;
  readonly prefix: string;
  readonly direction: "ascending" | "descending";
  /** Exclusive cursor: the last entry of the previous page. Absent for the first page. */
  readonly after: IndexPlace | undefined;
  readonly limit: number;
}

/** A position in an index. `term` need not have an entry. */
export interface IndexPlace {
  readonly term: string;
  readonly order: number;
}

export interface IndexedName extends IndexPlace {
  readonly name: string;
}

export interface EventPage {
  readonly events: readonly IndexedEvent[];
  /** `events` is complete up to this index. The next page starts after it. */
  readonly through: LogIndex;
}

export interface IndexedEvent {
  /** The log entry that caused the event. One entry may change several secrets. */
  readonly index: LogIndex;
  readonly event: SecretEvent;
}

export interface OrderRange {
  readonly direction: "ascending" | "descending";
  /** Exclusive cursor: the last `order` of the previous page. Absent for the first page. */
  readonly after: number | undefined;
  readonly limit: number;
}

export interface OrderedName {
  readonly order: number;
  readonly name: string;
}

/** The region's counters, stored in one row that is written whenever a command changes them. */
export interface Counters {
  /** State time: the latest time at which any command was applied. It never decreases. */
  readonly lastAt: EpochMs;
  /** The `order` the next secret gets; starts at 1. */
  readonly nextOrder: number;
  readonly secretCount: number;
  /** The latest revision of any record outside the journals. Absent until the first is written. */
  readonly recordRevision?: number;
}

export type RowChange =
  | {
      readonly row: "secret";
      readonly name: string;
      readonly record: SecretRecord | undefined;
      /** Only the dates of its last reads have changed. */
      readonly changesOnlyReadDates?: true;
    }
  | {
      readonly row: "value";
      readonly name: string;
      readonly versionId: VersionId;
      readonly value: SealedValue | undefined;
      /** The version is new, so storage need not look for an existing row to replace. */
      readonly isNew?: boolean;
    }
  | { readonly row: "policy"; readonly name: string; readonly policy: string | undefined }
  /** Derived, see `QueryView`: search index entries to add and to remove. */
  | {
      readonly row: "index";
      readonly name: string;
      readonly order: number;
      readonly added: readonly IndexEntry[];
      readonly dropped: readonly IndexEntry[];
    }
  /** Derived, see `QueryView`. */
  | { readonly row: "event"; readonly event: SecretEvent }
  /** The index behind `namesByOrder`. */
  | { readonly row: "order"; readonly order: number; readonly name: string | undefined }
  | { readonly row: "keyring"; readonly record: KeyringRecord }
  | {
      readonly row: "record";
      readonly place: RecordPlace;
      readonly record: StoredRecord | undefined;
    }
  | { readonly row: "counters"; readonly counters: Counters }
  | { readonly row: "member"; readonly nodeId: NodeId; readonly record: MemberRecord | undefined }
  | { readonly row: "removed_node"; readonly record: RemovedNode }
  | { readonly row: "join_tokens"; readonly tokens: readonly JoinTokenRecord[] }
  /** Not a separate row: it is stored with the applied index, in the same batch. */
  | { readonly row: "configuration"; readonly configuration: Configuration };
