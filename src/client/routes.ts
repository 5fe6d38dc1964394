// Chooses the node for a call: the leader for writes, if it is known, otherwise a near node, and
// none that has just failed. The leader is looked up in the background; a stale result only costs a
// forwarding hop.
import type { Clock } from "../base/clock.ts";
import type { StatusResponse } from "../generated/public-contract.ts";

/** `stick`: use one node until it fails. `spread`: round robin. */
export type ReadRouting = "stick" | "spread";

export type CallKind = "read" | "write";

export interface RouteSettings {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly reads: ReadRouting;
  /** The zero-based index of the node to try first. */
  readonly first: number;
  /** Returns a random integer below its argument. */
  readonly draw?: (below: number) => number;
}

/** How long a failed node is skipped. Doubles with each consecutive failure. */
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
  #near: readonly Node[] = [];
  #at: number;

  constructor(nodes: readonly [Node, ...Node[]], settings: RouteSettings) {
    this.#nodes = nodes;
    this.#settings = settings;
    this.#at = settings.first % nodes.length;
  }

  get nodes(): readonly Node[] {
    return this.#nodes;
  }

  get size(): number {
    return this.#nodes.length;
  }

  get leader(): Node | undefined {
    return this.#leader;
  }

  /** Only a hint: any node accepts a write, but the leader needs no forwarding hop. */
  set leader(node: Node | undefined) {
    this.#leader = node;
  }

  /** The nodes that have not just failed. */
  get candidates(): readonly Node[] {
    return this.#nodes.filter((node) => !this.#isResting(node));
  }

  /** Other nodes are chosen only while all of `near` have failed. */
  prefer(near: readonly Node[]): void {
    this.#near = near;
    if (near.includes(this.#current)) return;
    // The next in the list would get the share of every distant node before it.
    const chosen = near[this.#settings.draw?.(near.length || 1) ?? 0];
    if (chosen !== undefined) this.#at = this.#nodes.indexOf(chosen);
  }

  choose(kind: CallKind): Node {
    const leader = this.#leader;
    if (kind === "write" && leader !== undefined && !this.#isResting(leader)) return leader;
    const isTurn = kind === "read" && this.#settings.reads === "spread";
    if (isTurn) this.#moveOn();
    else if (this.#isResting(this.#current)) this.#at = this.#nextRested() ?? this.#at;
    return this.#current;
  }

  /** Skips `node` for a while. Concurrent failures advance to the next node only once. */
  failed(node: Node): void {
    const failures = (this.#resting.get(node)?.failures ?? 0) + 1;
    // Concurrent calls see the same failure, so it counts only once.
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

  /** Advances to the next node that is not being skipped, or to the next node if all are. */
  #moveOn(): void {
    this.#at = this.#nextRested() ?? (this.#at + 1) % this.size;
  }

  #nextRested(): number | undefined {
    const round = [...this.#nodes.slice(this.#at + 1), ...this.#nodes.slice(0, this.#at + 1)];
    const rested = round.filter((node) => !this.#isResting(node));
    const next = rested.find((node) => this.#near.includes(node)) ?? rested[0];
    return next === undefined ? undefined : this.#nodes.indexOf(next);
  }

  #isResting(node: Node): boolean {
    return (this.#resting.get(node)?.until ?? 0) > this.#now();
  }

  #now(): number {
    return this.#settings.clock.monotonicMs();
  }
}

export interface LeaderSearchDeps<Node> {
  readonly nodes: readonly Node[];
  readonly clock: Clock;
  /** Returns the node's status, or undefined if it does not respond. Never rejects. */
  readonly ask: (node: Node) => Promise<StatusResponse | undefined>;
  /** Receives undefined if none of `nodes` is known to be the leader. */
  readonly onLearnt: (leader: Node | undefined) => void;
}

/** The pause between searches. Doubles while they fail, as when the leader is not in `nodes`. */
const pauseMs = { first: 1_000, most: 60_000 } as const;
/** How long a known leader is trusted. Clients are not notified of leadership changes. */
const knownMs = 60_000;

export class LeaderSearch<Node> {
  readonly #deps: LeaderSearchDeps<Node>;
  #writes = 0;
  #searchedAt = -Infinity;
  #pauseMs: number = pauseMs.first;
  #isUnderWay = false;

  constructor(deps: LeaderSearchDeps<Node>) {
    this.#deps = deps;
  }

  /** Call for every write. The first starts no search, which a one-off writer would not use. */
  noteWrite(leader: Node | undefined): void {
    this.#writes += 1;
    const { nodes, clock } = this.#deps;
    if (this.#writes < 2 || nodes.length < 2 || this.#isUnderWay) return;
    const now = clock.monotonicMs();
    if (now - this.#searchedAt < (leader === undefined ? this.#pauseMs : knownMs)) return;
    this.#searchedAt = now;
    void this.#search();
  }

  async #search(): Promise<void> {
    this.#isUnderWay = true;
    const { nodes, ask, onLearnt } = this.#deps;
    const leader = nodes[leaderAmong(await Promise.all(nodes.map(ask)))];
    this.#isUnderWay = false;
    this.#pauseMs =
      leader === undefined ? Math.min(2 * this.#pauseMs, pauseMs.most) : pauseMs.first;
    onLearnt(leader);
  }
}

/** The index of the leader that the status with the highest term names, or -1 if there is none. */
function leaderAmong(statuses: readonly (StatusResponse | undefined)[]): number {
  const [newest] = statuses
    .flatMap((status) => (status?.leader === undefined ? [] : [status]))
    .sort((one, other) => (other.term ?? 0) - (one.term ?? 0));
  if (newest === undefined) return -1;
  return statuses.findIndex((status) => status?.nodeId === newest.leader);
}
