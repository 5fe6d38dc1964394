// Chooses the node for a call: the leader for writes, if it is known, and no node that has just
// failed. The leader is looked up in the background; a stale result only costs a forwarding hop.
import type { Clock } from "../base/clock.ts";
import type { StatusResponse } from "../generated/public-contract.ts";

/** `stick`: use one node until it fails. `spread`: round robin. */
export type ReadRouting = "stick" | "spread";

export type CallKind = "read" | "write";

export interface RouteSettings {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly reads: ReadRouting;
  /** Which of the nodes is asked first, from 0. */
  readonly first: number;
}

/** How long a node that failed is passed over: doubled with every failure that follows. */
const restMs = { first: 1_000, most: 30_000 } as const;

interface Rest {
  readonly failures: number;
  readonly until: number;
}

export class Routes<Node> {
  readonly #nodes: readonly [Node, ...Node[]];
  readonly #settings: RouteSettings;
  readonly #resting = new Map<Node, Rest>();
  #leader: Node | undefined;
  #at: number;

  constructor(nodes: readonly [Node, ...Node[]], settings: RouteSettings) {
    this.#nodes = nodes;
    this.#settings = settings;
    this.#at = settings.first % nodes.length;
  }

  get size(): number {
    return this.#nodes.length;
  }

  get leader(): Node | undefined {
    return this.#leader;
  }

  /** A hint: any node takes a write, and the leader takes it without a hop. */
  set leader(node: Node | undefined) {
    this.#leader = node;
  }

  choose(kind: CallKind): Node {
    const leader = this.#leader;
    if (kind === "write" && leader !== undefined && !this.#isResting(leader)) return leader;
    const isTurn = kind === "read" && this.#settings.reads === "spread";
    if (isTurn) this.#moveOn();
    else if (this.#isResting(this.#current)) this.#at = this.#nextRested() ?? this.#at;
    return this.#current;
  }

  /** Passes over `node` for a while. Calls that fail together move on once. */
  failed(node: Node): void {
    const failures = (this.#resting.get(node)?.failures ?? 0) + 1;
    // Calls that were under way together found the same failure.
    if (!this.#isResting(node)) {
      const ms = Math.min(restMs.first * 2 ** (failures - 1), restMs.most);
      this.#resting.set(node, { failures, until: this.#now() + ms });
    }
    if (node === this.#leader) this.#leader = undefined;
    if (node === this.#current) this.#moveOn();
  }

  answered(node: Node): void {
    this.#resting.delete(node);
  }

  get #current(): Node {
    return this.#nodes[this.#at] ?? this.#nodes[0];
  }

  /** To the next that does not rest, or if all do, to the next. */
  #moveOn(): void {
    this.#at = this.#nextRested() ?? (this.#at + 1) % this.size;
  }

  #nextRested(): number | undefined {
    const { size } = this;
    const round = Array.from({ length: size }, (_, step) => (this.#at + 1 + step) % size);
    return round.find((at) => {
      const node = this.#nodes[at];
      return node !== undefined && !this.#isResting(node);
    });
  }

  #isResting(node: Node): boolean {
    return (this.#resting.get(node)?.until ?? 0) > this.#now();
  }

  #now(): number {
    return this.#settings.clock.monotonicMs();
  }
}

export interface LeaderSearchParts<Node> {
  readonly nodes: readonly Node[];
  readonly clock: Clock;
  /** What a node says of itself; nothing if it does not answer. Never rejects. */
  readonly ask: (node: Node) => Promise<StatusResponse | undefined>;
  /** Nothing: nobody knows of a leader among the nodes. */
  readonly onLearnt: (leader: Node | undefined) => void;
}

/** Between two searches: doubled while they come to nothing, as when the leader is not ours. */
const pauseMs = { first: 1_000, most: 60_000 } as const;
/** After so long somebody else may lead: nobody tells when the lead changes hands. */
const knownMs = 60_000;

export class LeaderSearch<Node> {
  readonly #parts: LeaderSearchParts<Node>;
  #writes = 0;
  #searchedAt = -Infinity;
  #pauseMs: number = pauseMs.first;
  #isUnderWay = false;

  constructor(parts: LeaderSearchParts<Node>) {
    this.#parts = parts;
  }

  /** To be told of every write. Whoever writes once has nothing of a search. */
  noteWrite(leader: Node | undefined): void {
    this.#writes += 1;
    const { nodes, clock } = this.#parts;
    if (this.#writes < 2 || nodes.length < 2 || this.#isUnderWay) return;
    const now = clock.monotonicMs();
    if (now - this.#searchedAt < (leader === undefined ? this.#pauseMs : knownMs)) return;
    this.#searchedAt = now;
    void this.#search();
  }

  async #search(): Promise<void> {
    this.#isUnderWay = true;
    const { nodes, ask, onLearnt } = this.#parts;
    const leader = nodes[leaderAmong(await Promise.all(nodes.map(ask)))];
    this.#isUnderWay = false;
    this.#pauseMs =
      leader === undefined ? Math.min(2 * this.#pauseMs, pauseMs.most) : pauseMs.first;
    onLearnt(leader);
  }
}

/** The place of the leader, by the word of those in the newest term; -1: it is not among them. */
function leaderAmong(statuses: readonly (StatusResponse | undefined)[]): number {
  const [newest] = statuses
    .flatMap((status) => (status?.leader === undefined ? [] : [status]))
    .sort((one, other) => (other.term ?? 0) - (one.term ?? 0));
  if (newest === undefined) return -1;
  return statuses.findIndex((status) => status?.nodeId === newest.leader);
}
