// The rows that describe a node's log and state. The head row (term, vote, both ends of the log) is
// rewritten with every batch, so it matches whichever batch last survived a crash. The applied row
// is written in the same batch as the state it describes. The generation and staging rows exist
// only once the node has received a snapshot.
import { logIndex, nodeId, term, type LogIndex } from "../../../base/ids.ts";
import type { HardState } from "../../raft/effect.ts";
import type { LogPosition } from "../../raft/log-terms.ts";
import type { Configuration } from "../../raft/configuration.ts";
import { digestBytes, digestLength, digestOf, type StateDigest } from "./state-digest.ts";
import {
  counterOf,
  decodeAs,
  encodeAs,
  idOf,
  internal,
  MalformedBytesError,
  present,
  type Fields,
} from "./internal-codec.ts";

export interface Head {
  /** Counts every batch ever written to the database. */
  readonly batch: number;
  readonly hardState: HardState;
  /** The position before the first entry that is kept. */
  readonly start: LogEnd;
  readonly lastIndex: LogIndex;
  readonly lastChain: Uint8Array;
  /** A lower bound: more entries may be committed. */
  readonly commitIndex: LogIndex;
}

/** A log position with the chain hash of its entry. */
export interface LogEnd extends LogPosition {
  readonly chain: Uint8Array;
}

export function encodeHead(head: Head): Uint8Array {
  const { batch, hardState, start, lastIndex, lastChain, commitIndex } = head;
  return encodeAs(internal.HeadRow, {
    batch,
    term: hardState.term,
    votedFor: hardState.votedFor,
    startIndex: start.index,
    startTerm: start.term,
    startChain: start.chain,
    lastIndex,
    lastChain,
    commitIndex,
  });
}

export function decodeHead(bytes: Uint8Array): Head {
  const row = decodeAs(internal.HeadRow, bytes, "the head row");
  const votedFor = row.votedFor ?? undefined;
  return {
    batch: counterOf(row.batch, "the count of batches"),
    hardState: {
      term: term(counterOf(row.term, "the term")),
      votedFor: votedFor === undefined ? undefined : nodeId(idOf(votedFor, "the vote")),
    },
    start: {
      index: logIndex(counterOf(row.startIndex, "the start of the log")),
      term: term(counterOf(row.startTerm, "the term at the start of the log")),
      chain: row.startChain,
    },
    lastIndex: logIndex(counterOf(row.lastIndex, "the end of the log")),
    lastChain: row.lastChain,
    commitIndex: logIndex(counterOf(row.commitIndex, "the commit index")),
  };
}

export interface Applied {
  readonly position: LogPosition;
  readonly digest: StateDigest;
  readonly rowCount: number;
  readonly configuration: Configuration;
}

export function encodeApplied(applied: Applied): Uint8Array {
  const { position, digest, rowCount, configuration } = applied;
  return encodeAs(internal.AppliedRow, {
    index: position.index,
    term: position.term,
    digest: digestBytes(digest),
    rowCount,
    configuration: configurationTo(configuration),
  });
}

export function decodeApplied(bytes: Uint8Array): Applied {
  const row = decodeAs(internal.AppliedRow, bytes, "the applied row");
  if (row.digest.length !== digestLength) {
    throw new MalformedBytesError("Cannot read the state's digest: its length is wrong");
  }
  return {
    position: {
      index: logIndex(counterOf(row.index, "the applied index")),
      term: term(counterOf(row.term, "the applied term")),
    },
    digest: digestOf(row.digest),
    rowCount: counterOf(row.rowCount, "the count of rows"),
    configuration: configurationFrom(row.configuration),
  };
}

export function configurationTo(configuration: Configuration): Fields<"Configuration"> {
  return {
    voters: [...configuration.voters],
    outgoingVoters: [...configuration.outgoingVoters],
    learners: [...configuration.learners],
  };
}

/** Throws `MalformedBytesError`. */
export function configurationFrom(
  field: Fields<"Configuration"> | null | undefined,
): Configuration {
  const { voters, outgoingVoters, learners } = present(field, "the applied configuration");
  const ids = (names: readonly string[] | null | undefined) =>
    new Set((names ?? []).map((name) => nodeId(idOf(name, "a member's ID"))));
  return {
    voters: ids(voters),
    outgoingVoters: ids(outgoingVoters),
    learners: ids(learners),
  };
}

/** The progress of a snapshot that is being received. An interrupted transfer resumes from it. */
export interface Staging {
  readonly snapshotId: string;
  readonly generation: number;
  /** The next chunk that is missing; every one before it is durable. */
  readonly nextChunk: number;
  /** The digest of the rows received so far. */
  readonly digest: StateDigest;
  readonly rowCount: number;
}

export function encodeGeneration(generation: number): Uint8Array {
  return encodeAs(internal.GenerationRow, { generation });
}

export function decodeGeneration(bytes: Uint8Array): number {
  return counterOf(
    decodeAs(internal.GenerationRow, bytes, "the generation").generation,
    "the generation",
  );
}

export function encodeStaging(staging: Staging): Uint8Array {
  return encodeAs(internal.StagingRow, {
    ...staging,
    digest: digestBytes(staging.digest),
  });
}

export function decodeStaging(bytes: Uint8Array): Staging {
  const row = decodeAs(internal.StagingRow, bytes, "the staging row");
  return {
    snapshotId: row.snapshotId,
    generation: counterOf(row.generation, "a generation"),
    nextChunk: counterOf(row.nextChunk, "a chunk's number"),
    digest: digestOf(row.digest),
    rowCount: counterOf(row.rowCount, "a count of rows"),
  };
}
