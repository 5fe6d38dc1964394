// Bugs of one or two lines, each of a kind that somebody has shipped: with any of them in place the
// simulator must fail within a number of seeds, or it does not test what it claims to.

export interface PlantedEdit {
  /** From the project's root. */
  readonly file: string;
  /** Stands in the file exactly once. */
  readonly find: string;
  readonly replace: string;
}

export interface PlantedBug extends PlantedEdit {
  readonly name: string;
  /** Another mechanism that covers for the first, and is taken away with it. */
  readonly also?: PlantedEdit;
}

const driver = "src/core/consensus/runtime/driver.ts";
const readIndex = "src/core/raft/read-index.ts";
const follow = "src/core/raft/follow.ts";
const nodeStore = "src/core/storage/node-store.ts";
const recovery = "src/core/storage/recovery.ts";

export const plantedBugs: readonly PlantedBug[] = [
  {
    name: "reply before persist",
    file: driver,
    find: "this.#outbox.sendAfterAll(",
    replace: "this.#outbox.sendAfterHardState(",
  },
  {
    name: "vote sent before it is saved",
    file: "src/core/consensus/runtime/durable-outbox.ts",
    find: "if (hardState !== undefined) this.#hardStateIssued = sequence;",
    replace: "if (hardState === null) this.#hardStateIssued = sequence;",
  },
  {
    name: "vote not persisted",
    file: "src/core/storage/codecs/meta-rows.ts",
    find: "votedFor: hardState.votedFor,",
    replace: "votedFor: undefined,",
  },
  {
    name: "later batch counted for an earlier one",
    file: driver,
    find: "this.#onDurable(sequence, term, applied);",
    replace: "this.#onDurable(this.#outbox.issued, term, applied);",
  },
  {
    name: "answer speaks of entries that were replaced before they landed",
    file: "src/core/consensus/runtime/durable-outbox.ts",
    find: 'return message.kind === "append_response" && message.term < inTerm;',
    replace: 'return message.kind === "append_response" && message.term < 0 * inTerm;',
  },
  {
    name: "write not waited for",
    file: nodeStore,
    find: "    await this.#write(pending);\n    this.#startOnDisk",
    replace: "    void this.#write(pending);\n    this.#startOnDisk",
  },
  {
    name: "write error ignored",
    file: nodeStore,
    find: "throw new StorageWriteError(message, { cause });",
    replace: "if (cause === undefined) throw cause;",
  },
  {
    name: "entry of an old term committed by counting",
    file: "src/core/raft/commit.ts",
    find: "if (reached <= state.commitIndex || termAt(state.log, reached) !== state.term) {",
    replace: "if (reached <= state.commitIndex) {",
  },
  {
    name: "leader counts its own copy too early",
    file: "src/core/raft/commit.ts",
    find: "node === state.self ? state.durability.index :",
    replace: "node === state.self ? state.log.lastIndex :",
  },
  {
    name: "one copy less is enough to commit",
    file: "src/core/raft/quorum.ts",
    find: "return descending[quorumSize(voters) - 1] ?? 0;",
    replace: "return descending[Math.max(0, quorumSize(voters) - 2)] ?? 0;",
  },
  {
    name: "read without a round",
    file: readIndex,
    find: "const released = role.reads.proving.filter((read) => read.round <= proven);",
    replace: "const released = role.reads.proving.filter((read) => read.round <= proven + 1e9);",
  },
  {
    name: "read before an entry of the own term is committed",
    file: readIndex,
    find: "if (state.commitIndex < role.firstOwnIndex) {",
    replace: "if (state.commitIndex < 0) {",
  },
  {
    name: "read proven by answers to an earlier round",
    file: readIndex,
    find: "const round = role.reads.round + 1;",
    replace: "const round = Math.max(1, role.reads.round);",
  },
  {
    name: "whoever asks for a read is a quorum with the leader",
    file: readIndex,
    find: "if (index === undefined || !isQuorumWith(state, [from])) return",
    replace: "if (index === undefined) return",
  },
  {
    name: "read by lease",
    file: readIndex,
    find: "node === state.self ? role.reads.round : (role.progress.get(node)?.ackedRound ?? 0),",
    replace:
      "node === state.self || role.progress.get(node)?.isActive ? role.reads.round : " +
      "(role.progress.get(node)?.ackedRound ?? 0),",
  },
  {
    name: "reader joins an earlier round",
    file: "src/core/consensus/runtime/read-rounds.ts",
    find: "this.#overlap(newest);",
    replace: "newest.readers = [...newest.readers, ...this.#next.splice(0)];",
  },
  {
    name: "read does not wait until it is applied",
    file: "src/core/consensus/runtime/read-rounds.ts",
    find: "this.#applying.push({ index, readers: round.readers });",
    replace: "this.#applying.push({ index: 0 as LogIndex, readers: round.readers });",
  },
  {
    name: "answer of a leader without an entry or a round",
    file: "src/core/services/dispatch/group-in-call.ts",
    find: "if (this.#readIn === undefined) return;",
    replace: "if (options.deadlineMs > 0) return;",
  },
  {
    name: "early audit record kept for another version",
    file: "src/core/api/audit-gate.ts",
    find: "early.expected.versionId === read.versionId &&",
    replace: "read.versionId !== undefined &&",
  },
  {
    name: "early audit record kept after a failure",
    file: "src/core/api/audit-gate.ts",
    find: "recordFailure({ ...this.#described(undefined), errors }, error)",
    replace: "recordFailure(this.#request, error)",
  },
  {
    name: "plan of a leader before an entry of its own is committed",
    file: readIndex,
    find: 'role.kind === "leader" && commitIndex >= role.firstOwnIndex ? commitIndex : undefined',
    replace: 'role.kind === "leader" ? commitIndex : undefined',
  },
  {
    name: "read rounds counted from one in each life",
    file: "test/simulation/node-machine.ts",
    find: "firstReadId: this.#random.below(readLives) * readsOfALife,",
    replace: "firstReadId: 1 + 0 * readLives * readsOfALife,",
  },
  {
    name: "two votes in a term",
    file: "src/core/raft/election.ts",
    find: "const isFree = state.votedFor === undefined || state.votedFor === from;",
    replace: "const isFree = state.self !== from;",
  },
  {
    name: "longer log wins, whatever its term",
    file: "src/core/raft/log-terms.ts",
    find: "if (ours.term !== theirs.term) return ours.term > theirs.term;",
    replace: "if (ours.index !== theirs.index) return ours.index > theirs.index;",
  },
  {
    name: "vote never forgotten",
    file: "src/core/raft/election.ts",
    find: "const votedFor = inTerm === state.term ? state.votedFor : undefined;",
    replace:
      "const votedFor = inTerm === state.term ? state.votedFor : (state.votedFor ?? undefined);",
  },
  {
    name: "matching prefix truncated",
    file: follow,
    find: "appendToLog(state, entries.slice(countKnown(state.log, entries)));",
    replace: "appendToLog(state, entries.slice(0 * countKnown(state.log, entries)));",
  },
  {
    name: "commit past what is known to match",
    file: follow,
    find: "Math.min(request.commitIndex, lastNew)",
    replace: "Math.min(request.commitIndex, Math.max(lastNew, write.state.log.lastIndex))",
    // Alone it does nothing: a leader never begins before the last entry on which two logs agree,
    // so that its first entry has replaced what differs before the commit index is looked at.
    also: {
      file: "src/core/raft/election.ts",
      find: "progress: new Map(others.map((peer) => [peer, newProgress(lastIndex)])),",
      replace:
        "progress: new Map(others.map((peer) => [peer, " +
        "newProgress(Math.max(state.log.start.index, lastIndex - 3) as never)])),",
    },
  },
  {
    name: "term before the entries not compared",
    file: follow,
    find: "if (!holds(state.log, prev.index) || termAt(state.log, prev.index) !== prev.term) {",
    replace: "if (!holds(state.log, prev.index)) {",
  },
  {
    name: "heartbeat tells more than is known to match",
    file: "src/core/raft/replicate.ts",
    find: "commitIndex: logIndex(Math.min(progress.matchIndex, state.commitIndex)),",
    replace: "commitIndex: logIndex(state.commitIndex + 0 * progress.matchIndex),",
  },
  {
    name: "old write vouches for what replaced it",
    file: "src/core/raft/durability.ts",
    find: "...durability.pending.map(({ sequence, last: end }) => ({ sequence, last: clip(end) })),",
    replace: "...durability.pending,",
  },
  {
    name: "matched from what was sent",
    file: "src/core/raft/progress.ts",
    find: "matchIndex: logIndex(Math.max(progress.matchIndex, index)),",
    replace: "matchIndex: logIndex(Math.max(progress.matchIndex, index, progress.nextIndex - 1)),",
  },
  {
    name: "lost probe never sent again",
    file: "src/core/raft/responses.ts",
    find: "    isProbeOut: false,\n    ackedRound",
    replace: "    ackedRound",
  },
  {
    name: "what is in flight is never freed",
    file: "src/core/raft/progress.ts",
    find: "inFlight: progress.inFlight.filter((message) => message.last > index),",
    replace: "inFlight: progress.inFlight.filter((message) => message.last > index - 1),",
  },
  {
    name: "truncated entries stay on the disk",
    file: "src/core/storage/log-store.ts",
    find: "      this.#unwritten.set(dropped, undefined);\n      this.#sizeBytes -= this.#sizes.pop() ?? 0;",
    replace:
      "      this.#unwritten.delete(dropped);\n      this.#sizeBytes -= this.#sizes.pop() ?? 0;",
  },
  {
    name: "applied index not in the batch of its rows",
    file: "src/core/storage/state/state-store.ts",
    find: "batch.put(applied, frame(applied, encodeApplied(this.#applied)));",
    replace:
      "if (this.#rows.unflushedCount === 0) batch.put(applied, frame(applied, encodeApplied(this.#applied)));",
  },
  {
    name: "applied twice after a restart",
    file: "src/core/storage/codecs/meta-rows.ts",
    find: "    index: position.index,\n    term: position.term,\n    digest",
    replace: "    index: Math.max(0, position.index - 1),\n    term: position.term,\n    digest",
  },
  {
    name: "row forgotten before its newer version has landed",
    file: "src/core/storage/state/overlaid-rows.ts",
    find: "this.#landing = noRows;",
    replace:
      "for (const text of this.#landing.keys()) this.#waiting.delete(text); this.#landing = noRows;",
  },
  {
    name: "list forgets rows on their way to the disk",
    file: "src/core/storage/state/overlaid-rows.ts",
    find: "const unflushed = this.#overlayIn(range);",
    replace: "const unflushed = this.#overlayIn({ gte: range.lt, lt: range.lt });",
  },
  {
    name: "compaction past what is durable",
    file: driver,
    find: "appliedDurably: this.#flushedApplied,",
    replace: "appliedDurably: this.#state.commitIndex,",
  },
  {
    name: "log kept beside a new snapshot",
    file: nodeStore,
    find: "      pending.del(entryKey(logIndex(index)));",
    replace: "      pending.del(entryKey(logIndex(index + 1_000_000)));",
  },
  {
    name: "snapshot acknowledged before it is installed",
    file: "src/core/consensus/peers/snapshot-receiver.ts",
    find: "await this.#deps.install(stage);",
    replace: "void this.#deps.install(stage).catch(() => undefined);",
  },
  {
    name: "snapshot goes back",
    file: driver,
    find: "if (holdsUpTo(this.#state, position)) {",
    replace: "if (holdsUpTo(this.#state, position) && position.index < 0) {",
  },
  {
    name: "incomplete snapshot installed",
    file: "src/core/consensus/peers/snapshot-receiver.ts",
    find: 'if ((number ?? 0) !== stage.nextChunk) throw outOfPlace("a chunk is missing");\n      await stage.add(rows ?? new Uint8Array());',
    replace: "if ((number ?? 0) % 7 !== 3) await stage.add(rows ?? new Uint8Array());",
  },
  {
    name: "token executed twice",
    file: "src/core/secrets/write-value.ts",
    find: 'if (existing === undefined) return "unseen";',
    replace: 'if (existing === undefined || content !== undefined) return "unseen";',
  },
  {
    name: "previous version does not follow",
    file: "src/core/secrets/labels.ts",
    find: "if (former !== undefined && former !== versionId) labels.set(previousLabel, former);",
    replace: "if (former === undefined) labels.delete(previousLabel);",
  },
  {
    name: "waiter answered with another's outcome",
    file: "src/core/consensus/runtime/proposals.ts",
    find: "if (waiter.term === term && outcome !== undefined)",
    replace: "if (outcome !== undefined)",
  },
  {
    name: "unknown outcome called definite",
    file: "src/core/consensus/runtime/proposals.ts",
    find: 'reject(refuseCall("outcome_unknown", { reason: "timed_out" }));',
    replace: 'reject(refuseCall("no_leader", {}));',
  },
  {
    name: "index given twice after a restoration",
    file: "src/core/storage/new-cluster.ts",
    find: "logIndex(index + indexLeap)",
    replace: "logIndex(index)",
  },
  {
    name: "time of the state goes back",
    file: "src/core/machine/apply.ts",
    find: "at > before.lastAt ? { ...before, lastAt: at } : before",
    replace: "{ ...before, lastAt: at }",
  },
  {
    name: "clock read while applying",
    file: "src/core/machine/apply.ts",
    find: "at > before.lastAt ? { ...before, lastAt: at } : before",
    replace: "{ ...before, lastAt: before.lastAt + (performance.now() % 2 > 1 ? 1 : 2) }",
  },
  {
    name: "checksum of a row not checked",
    file: "src/core/storage/codecs/frame.ts",
    find: "if (stored !== checksumOf(key, payload)) throw",
    replace: "if (stored !== checksumOf(key, payload) && payload.length === 0) throw",
  },
  {
    name: "digest not checked at the start",
    file: "src/core/storage/state/checked-rows.ts",
    find: "if (rowCount === applied.rowCount && digest === applied.digest) return rowCount;",
    replace: "if (rowCount >= 0 || digest === applied.digest) return rowCount;",
  },
  {
    name: "lost tail not noticed",
    file: recovery,
    find: "if (head.batch < watermarkBatch) {",
    replace: "if (head.batch < 0 * watermarkBatch) {",
  },
  {
    name: "two changes of the membership in flight",
    file: "src/core/raft/membership.ts",
    find: "return commitIndex >= role.firstOwnIndex && unappliedMemberships.length === 0;",
    replace: "return commitIndex >= role.firstOwnIndex && unappliedMemberships.length < 3;",
  },
  {
    name: "change of the membership before an own entry is committed",
    file: "src/core/raft/membership.ts",
    find: "return commitIndex >= role.firstOwnIndex && unappliedMemberships.length === 0;",
    replace: "return commitIndex >= 0 && unappliedMemberships.length === 0;",
  },
  {
    name: "voters changed without a joint configuration",
    file: "src/core/raft/membership-change.ts",
    find: "return { voters, outgoingVoters: isSameVoters ? new Set() : configuration.voters, learners };",
    replace: "return { voters, outgoingVoters: isSameVoters ? new Set() : new Set(), learners };",
  },
  {
    name: "joint decisions by the new voters alone",
    file: "src/core/raft/quorum.ts",
    find: "return outgoingVoters.size === 0 ? [voters] : [voters, outgoingVoters];",
    replace: "return outgoingVoters.size === 0 ? [voters] : [voters, voters];",
  },
  {
    name: "joint configuration never left",
    file: "src/core/raft/membership.ts",
    find: "if (!isJoint(state.configuration) || !mayAppendChange(state)) return { state, effects: [] };",
    replace: "if (state.term > 0 || !mayAppendChange(state)) return { state, effects: [] };",
  },
  {
    name: "stands with a committed change unapplied",
    file: "src/core/raft/membership.ts",
    find: "return isVoter(state.configuration, state.self) && !hasCommittedChange(state);",
    replace: "return isVoter(state.configuration, state.self) || hasCommittedChange(state);",
  },
  {
    name: "snapshot without its configuration",
    file: nodeStore,
    find: "const applied = { position, digest, rowCount, configuration };",
    replace:
      "const applied = { position, digest, rowCount, configuration: this.#state.applied.configuration };",
  },
  {
    name: "removed leader leads on",
    file: "src/core/raft/membership.ts",
    find: "  if (!isVoter(configuration, state.self)) {",
    replace: "  if (!isVoter(configuration, state.self) && state.term === 0) {",
  },
];
