// Encodes and decodes what peers exchange: Raft messages, status reports and snapshot offers.
// Entries travel as the bytes that they have in the leader's log.
import { logIndex, term, type LogIndex, type Term, nodeId } from "../../../base/ids.ts";
import type { AppendResponse, Message } from "../../raft/input.ts";
import type { LogPosition } from "../../raft/log-terms.ts";
import { decodeEntry, type StoredEntry, chainLength } from "../../storage/codecs/entry-codec.ts";
import {
  counterOf,
  internal,
  MalformedBytesError,
  present,
  type Fields,
  idOf,
} from "../../storage/codecs/internal-codec.ts";
import {
  digestBytes,
  digestLength,
  digestOf,
  type StateDigest,
} from "../../storage/codecs/state-digest.ts";
import type { Space } from "../../storage/disk-space.ts";
import type { SnapshotMeta } from "../../storage/snapshots/snapshot-rows.ts";

type RaftFields = Fields<"RaftMessage">;
type Decoded = ReturnType<typeof internal.RaftMessage.decode>;

export function encodeMessage(message: Message): Fields<"PeerFrame"> {
  return { message: { term: message.term, ...bodyOf(message) } };
}

/** Throws `MalformedBytesError` for anything but a message of this protocol. */
export function decodeMessage(fields: RaftFields): Message {
  const message = fields as Decoded;
  const inTerm = term(counterOf(message.term, "a message's term"));
  const kind = present(message.message, "a message's kind");
  return decoders[kind](message, inTerm);
}

function bodyOf(message: Message): RaftFields {
  const encode = encoders[message.kind] as (message: Message) => RaftFields;
  return encode(message);
}

type MessageOf<Kind extends Message["kind"]> = Extract<Message, { kind: Kind }>;

const encoders: {
  readonly [Kind in Message["kind"]]: (message: MessageOf<Kind>) => RaftFields;
} = {
  pre_vote_request: ({ lastLog }) => ({ preVoteRequest: { lastLog } }),
  pre_vote_response: ({ vote, committed }) => ({
    preVoteResponse: { granted: vote === "granted", committed },
  }),
  vote_request: ({ lastLog, reason }) => ({
    voteRequest: { lastLog, transfer: reason === "transfer" },
  }),
  vote_response: ({ vote }) => ({ voteResponse: { granted: vote === "granted" } }),
  append_request: ({ prev, entries, commitIndex, readRound }) => {
    // The driver sends only entries from its log, which carry their encoded bytes.
    const bytes = (entries as readonly StoredEntry[]).map((entry) => entry.bytes);
    return { appendRequest: { prev, entries: bytes, commitIndex, readRound } };
  },
  append_response: ({ readRound, answer }) => ({
    appendResponse: { readRound, ...responseTo(answer) },
  }),
  heartbeat: ({ commitIndex, readRound }) => ({ heartbeat: { commitIndex, readRound } }),
  heartbeat_response: ({ readRound }) => ({ heartbeatResponse: { readRound } }),
  read_index_request: ({ readId }) => ({ readIndexRequest: { readId } }),
  timeout_now: () => ({ timeoutNow: {} }),
  read_index_response: ({ readId, answer }) => ({
    readIndexResponse: { readId, index: answer.kind === "at" ? answer.index : undefined },
  }),
};

type Kind = NonNullable<Decoded["message"]>;

const decoders: Readonly<Record<Kind, (message: Decoded, inTerm: Term) => Message>> = {
  preVoteRequest: ({ preVoteRequest }, inTerm) => ({
    kind: "pre_vote_request",
    term: inTerm,
    lastLog: positionFrom(preVoteRequest?.lastLog),
  }),
  preVoteResponse: ({ preVoteResponse }, inTerm) => ({
    kind: "pre_vote_response",
    term: inTerm,
    vote: preVoteResponse?.granted === true ? "granted" : "refused",
    committed: positionFrom(preVoteResponse?.committed),
  }),
  voteRequest: ({ voteRequest }, inTerm) => ({
    kind: "vote_request",
    term: inTerm,
    lastLog: positionFrom(voteRequest?.lastLog),
    reason: voteRequest?.transfer === true ? "transfer" : "timeout",
  }),
  voteResponse: ({ voteResponse }, inTerm) => ({
    kind: "vote_response",
    term: inTerm,
    vote: voteResponse?.granted === true ? "granted" : "refused",
  }),
  appendRequest: ({ appendRequest }, inTerm) => {
    const prev = positionFrom(appendRequest?.prev);
    return {
      kind: "append_request",
      term: inTerm,
      prev,
      entries: entriesFrom(appendRequest?.entries ?? [], prev, inTerm),
      commitIndex: indexFrom(appendRequest?.commitIndex),
      readRound: counterOf(appendRequest?.readRound, "a read round"),
    };
  },
  appendResponse: ({ appendResponse }, inTerm) => ({
    kind: "append_response",
    term: inTerm,
    readRound: counterOf(appendResponse?.readRound, "a read round"),
    answer: responseFrom(present(appendResponse, "an append response")),
  }),
  heartbeat: ({ heartbeat }, inTerm) => ({
    kind: "heartbeat",
    term: inTerm,
    commitIndex: indexFrom(heartbeat?.commitIndex),
    readRound: counterOf(heartbeat?.readRound, "a read round"),
  }),
  heartbeatResponse: ({ heartbeatResponse }, inTerm) => ({
    kind: "heartbeat_response",
    term: inTerm,
    readRound: counterOf(heartbeatResponse?.readRound, "a read round"),
  }),
  timeoutNow: (_, inTerm) => ({ kind: "timeout_now", term: inTerm }),
  readIndexRequest: ({ readIndexRequest }, inTerm) => ({
    kind: "read_index_request",
    term: inTerm,
    readId: counterOf(readIndexRequest?.readId, "a read's id"),
  }),
  readIndexResponse: ({ readIndexResponse }, inTerm) => {
    const index = readIndexResponse?.index ?? undefined;
    return {
      kind: "read_index_response",
      term: inTerm,
      readId: counterOf(readIndexResponse?.readId, "a read's id"),
      answer: index === undefined ? { kind: "refused" } : { kind: "at", index: indexFrom(index) },
    };
  },
};

/** Inconsistent entries are the sender's fault: throws `MalformedBytesError`, not an assertion. */
function entriesFrom(
  encoded: readonly Uint8Array[],
  prev: LogPosition,
  inTerm: Term,
): readonly StoredEntry[] {
  let last = prev;
  return encoded.map((bytes) => {
    const entry = decodeEntry(bytes);
    if (entry.index !== last.index + 1 || entry.term < last.term || entry.term > inTerm) {
      throw new MalformedBytesError("Cannot read an append: its entries are not consecutive");
    }
    last = entry;
    return entry;
  });
}

function responseTo(response: AppendResponse["answer"]): Fields<"AppendResponse"> {
  if (response.kind === "matched") return { matchedIndex: response.index };
  return { mismatch: { prevIndex: response.prevIndex, hint: response.hint } };
}

function responseFrom(fields: Fields<"AppendResponse">): AppendResponse["answer"] {
  if (fields.mismatch) {
    return {
      kind: "mismatched",
      prevIndex: indexFrom(fields.mismatch.prevIndex),
      hint: positionFrom(fields.mismatch.hint),
    };
  }
  return { kind: "matched", index: indexFrom(present(fields.matchedIndex, "an answer")) };
}

function positionFrom(fields: Fields<"Position"> | null | undefined): LogPosition {
  return {
    index: indexFrom(fields?.index),
    term: term(counterOf(fields?.term, "a position's term")),
  };
}

function indexFrom(field: number | null | undefined): LogIndex {
  return logIndex(counterOf(field, "a log index"));
}

/** The state's digest after the entry at `index` was applied. */
export interface Checkpoint {
  readonly index: LogIndex;
  readonly digest: StateDigest;
}

export interface PeerReport {
  readonly space: Space;
  /** The node is sealed: it lacks the region's keys. */
  readonly isLocked: boolean;
  readonly checkpoints: readonly Checkpoint[];
  /** A fingerprint of the settings that all nodes should share; empty if the node has none. */
  readonly commonSettings: Uint8Array;
  readonly wallClockMs: number;
  /** Its release. */
  readonly version?: string;
  /** The earliest expiry of its certificates. */
  readonly certificateExpiresAt?: number | undefined;
  /** peer.proto describes the following fields. */
  readonly sentAtMs?: number | undefined;
  readonly echoMs?: number | undefined;
  readonly leaderRoundTripMs?: number | undefined;
  readonly wantsLead?: boolean;
  readonly prefersLead?: boolean;
  readonly chosenInTerm?: number | undefined;
}

/** A node reports only a few checkpoints; a report with more than this is malformed. */
const checkpointsMax = 16;
const maxVersionLength = 64;

export function encodeReport(report: PeerReport): Fields<"PeerFrame"> {
  const { space, isLocked, checkpoints, certificateExpiresAt, ...sameNames } = report;
  return {
    report: {
      ...sameNames,
      certificateExpiresAtMs: certificateExpiresAt,
      lowSpace: space === "low",
      locked: isLocked,
      checkpoints: checkpoints.map(({ index, digest }) => ({ index, digest: digestBytes(digest) })),
    },
  };
}

/** Throws `MalformedBytesError` for anything but a report. */
export function decodeReport(report: Fields<"PeerReport">): PeerReport {
  const { lowSpace, locked, checkpoints, commonSettings } = report;
  const wallClockMs = counterOf(report.wallClockMs, "a wall clock");
  const version = report.version?.slice(0, maxVersionLength) ?? "";
  const certificateExpiresAt = counterOf(report.certificateExpiresAtMs, "an expiry");
  const { sentAtMs, echoMs, leaderRoundTripMs, chosenInTerm } = report;
  const numbers = Object.entries({ sentAtMs, echoMs, leaderRoundTripMs, chosenInTerm });
  return {
    ...Object.fromEntries(numbers.filter(([, value]) => Number.isFinite(value))),
    ...(report.wantsLead === true && { wantsLead: true }),
    ...(report.prefersLead === true && { prefersLead: true }),
    ...(certificateExpiresAt > 0 && { certificateExpiresAt }),
    wallClockMs,
    ...(version !== "" && { version }),
    space: lowSpace === true ? "low" : "enough",
    isLocked: locked === true,
    checkpoints: checkpointsFrom(checkpoints ?? []),
    commonSettings: Uint8Array.from(commonSettings ?? []),
  };
}

function checkpointsFrom(reported: readonly Fields<"Checkpoint">[]): Checkpoint[] {
  if (reported.length > checkpointsMax) {
    throw new MalformedBytesError("Cannot read a report: it has too many checkpoints");
  }
  return reported.map(checkpointFrom);
}

function checkpointFrom({ index, digest }: Fields<"Checkpoint">): Checkpoint {
  if (digest?.length !== digestLength) {
    throw new MalformedBytesError("Cannot read a checkpoint: its digest has the wrong length");
  }
  return { index: logIndex(counterOf(index, "a checkpoint's index")), digest: digestOf(digest) };
}

export type OfferFields = Fields<"SnapshotOffer">;

export function encodeOffer(hello: Fields<"Hello">, inTerm: Term, meta: SnapshotMeta): OfferFields {
  const { snapshotId, position, chain, configuration, digest, rowCount } = meta;
  return {
    hello,
    term: inTerm,
    snapshotId,
    position,
    chain,
    configuration: {
      voters: [...configuration.voters],
      outgoingVoters: [...configuration.outgoingVoters],
      learners: [...configuration.learners],
    },
    digest: digestBytes(digest),
    rowCount,
  };
}

/** Throws `MalformedBytesError`. */
export function decodeOffer(offer: OfferFields): {
  readonly term: Term;
  readonly meta: SnapshotMeta;
} {
  const position = present(offer.position, "a snapshot's position");
  const configuration = present(offer.configuration, "a snapshot's configuration");
  const ids = (names: readonly string[] | null | undefined) =>
    new Set((names ?? []).map((name) => nodeId(idOf(name, "a snapshot's member"))));
  return {
    term: term(counterOf(offer.term, "a snapshot's term")),
    meta: {
      snapshotId: idOf(offer.snapshotId, "a snapshot's id"),
      position: {
        index: logIndex(counterOf(position.index, "a snapshot's index")),
        term: term(counterOf(position.term, "a snapshot's last term")),
      },
      chain: bytesOf(offer.chain, { length: chainLength, what: "a snapshot's chain" }),
      configuration: {
        voters: ids(configuration.voters),
        outgoingVoters: ids(configuration.outgoingVoters),
        learners: ids(configuration.learners),
      },
      digest: digestOf(
        bytesOf(offer.digest, { length: digestLength, what: "a snapshot's digest" }),
      ),
      rowCount: counterOf(offer.rowCount, "a snapshot's count of rows"),
    },
  };
}

/** Checks the length on arrival; a wrong one would otherwise be detected too late. */
function bytesOf(
  field: Uint8Array | null | undefined,
  { length, what }: { readonly length: number; readonly what: string },
): Uint8Array {
  const bytes = present(field, what);
  if (bytes.length === length) return bytes;
  throw new MalformedBytesError(`Cannot read ${what}: its length is wrong`);
}
