// Three nodes in one thread and in virtual time: the production driver, store, forwarding and
// services over the disks and ways of the simulator. As threeNodes, but no machine is too busy.
import { nodeId, type NodeId } from "../../src/base/ids.ts";
import { compactionLimits } from "../../src/core/consensus/runtime/compaction.ts";
import type { ForwardedResponse, ReceivedRequest } from "../../src/core/consensus/raft-group.ts";
import { SecretKey } from "../../src/core/crypto/secret-key.ts";
import { ownFeatureLevel } from "../../src/core/machine/feature-level.ts";
import { votersOnly } from "../../src/core/raft/configuration.ts";
import { Dispatcher } from "../../src/core/services/dispatch/dispatcher.ts";
import { KeyringService } from "../../src/core/services/unsealing/keyring-service.ts";
import type { AwsAnswer } from "../conformance/aws-answer.ts";
import { administrator } from "../core/services/service-node.ts";
import { servicePartsOf } from "../support/service-parts.ts";
import { SimDisk } from "../simulation/node-disk.ts";
import { SimGroup } from "../simulation/node-group.ts";
import { SimNode } from "../simulation/node-machine.ts";
import { simulatedCluster, type NodeSurroundings } from "../simulation/node-parts.ts";
import { Random } from "../simulation/node-random.ts";
import { openSnapshotStream } from "../simulation/node-snapshots.ts";
import { World } from "../simulation/node-world.ts";
import { keyInHand } from "../support/key-in-hand.ts";
import { ListedMembership } from "../support/listed-membership.ts";
import { smallLimits } from "./node-in-process.ts";
import { callDispatcher, type ServiceUnderTest, type Unknown } from "./service-under-test.ts";
import { serviceHandlers } from "../support/service-handlers.ts";

const region = "us-east-1";
const settings = {
  tickMs: 100,
  electionTicks: 10,
  flow: { maxInFlightMessages: 64, maxInFlightBytes: 8 * 1024 * 1024 },
  messageBytes: 512 * 1024,
  chunkBytes: 256 * 1024,
  // Short enough that a node that was away is brought a snapshot now and then.
  compaction: { ...compactionLimits, count: 20, countMax: 200, stepMin: 5 },
  lookMs: 0,
} as const;
const disks = { usualMicros: 150, mostMicros: 5_000, stall: 0, stallMicros: 1, failure: 0 };
/** From one node to another. */
const wayMicros = { least: 100, most: 900 } as const;
/** A killed leader is away for so long. */
const awayMicros = { least: 200_000, most: 6_000_000 } as const;

export function simulatedNodes(seed: number): () => Promise<ServiceUnderTest> {
  return async () => {
    const nodes = new SimulatedNodes(seed);
    await nodes.open();
    return nodes;
  };
}

/** One life of a node. */
interface Served {
  readonly group: SimGroup;
  readonly keys: KeyringService;
  readonly dispatcher: Dispatcher;
  /** Settles whatever waits for this life when it ends. */
  readonly mourners: Set<() => void>;
}

class SimulatedNodes implements ServiceUnderTest {
  readonly limits = smallLimits;
  readonly time = "real";
  readonly #world = new World();
  readonly #random: Random;
  readonly #nodes: ReadonlyMap<NodeId, SimNode>;
  readonly #served = new Map<NodeId, Served>();
  #calls = 0;
  #killsNext = false;

  constructor(seed: number) {
    this.#random = Random.of(seed, "model");
    const ids = ["n1", "n2", "n3"].map(nodeId);
    const around = this.#around();
    const made = ids.map((id) => {
      const random = Random.of(seed, id);
      const disk = new SimDisk({ world: this.#world, random, who: id, faults: disks });
      const founders = votersOnly(ids);
      return new SimNode({ id, world: this.#world, random, disk, settings, founders, around });
    });
    this.#nodes = new Map(made.map((node) => [node.id, node]));
  }

  now(): number {
    return this.#nodeAt(0).clock.now();
  }

  async open(): Promise<void> {
    await this.#play(() => {
      for (const node of this.#nodes.values()) node.start();
      return this.#untilOpen().then(() => this.#announce());
    });
  }

  /** What the nodes know, as membership-maintenance.ts tells it: some commands wait for that. */
  async #announce(): Promise<void> {
    const leader = this.#leader();
    const deadlineMs = Infinity;
    for (const node of this.#nodes.keys()) {
      const addresses = { peer: `${node}:1`, grpc: `${node}:2`, https: `${node}:3` };
      const known = { nodeId: node, addresses, featureLevel: ownFeatureLevel };
      await leader?.propose({ kind: "announce_member", ...known }, { deadlineMs });
    }
  }

  happen(): Promise<void> {
    this.#killsNext = true;
    return Promise.resolve();
  }

  call(operation: string, request: object): Promise<AwsAnswer | Unknown> {
    this.#calls += 1;
    const asked = this.#nodeAt(this.#calls);
    if (this.#killsNext) {
      this.#killsNext = false;
      // In the middle of the call: it takes a few milliseconds.
      this.#later(this.#random.below(8_000), () => {
        this.#killLeader();
      });
    }
    return this.#play(async () => {
      // What is written by two calls is of two moments, to the model as well.
      await this.#world.sleep(1_000, "");
      return this.#ask(asked, [operation, request]);
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    for (const { keys } of this.#served.values()) keys[Symbol.dispose]();
    return Promise.resolve();
  }

  /** Lets virtual time pass until it has come about. Whatever needs real turns is given them. */
  #play<Result>(begin: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      const goOn = (): void => {
        try {
          this.#world.drain();
          for (let step = 0; step < 500 && !isOver; step += 1) this.#world.step();
        } catch (error) {
          isOver = true;
          reject(error instanceof Error ? error : new Error(String(error)));
        }
        if (!isOver) setImmediate(goOn);
      };
      // The world is played from the loop itself, never from a promise.
      setImmediate(() => {
        begin()
          .finally(() => {
            isOver = true;
          })
          .then(resolve, reject);
        goOn();
      });
    });
  }

  /** Asks again for as long as nothing was done. */
  async #ask(node: SimNode, call: readonly [string, object]): Promise<AwsAnswer | Unknown> {
    for (;;) {
      const served = this.#served.get(node.id);
      if (served?.keys.keyring() !== undefined) {
        const caller = {
          principal: administrator,
          requestId: "request",
          deadlineMs: node.clock.monotonicMs() + 20_000,
        };
        const answer = await this.#orItsEnd(
          served,
          callDispatcher(served.dispatcher, caller, call),
        );
        if (answer === "ended") return { kind: "unknown" };
        if (answer.kind === "reply") return answer;
        if (answer.message.startsWith("The outcome is not known")) return { kind: "unknown" };
        if (answer.exception !== "ServiceUnavailableException") return answer;
      }
      await this.#world.sleep(20_000, node.id);
    }
  }

  #orItsEnd<Result>({ mourners }: Served, work: Promise<Result>): Promise<Result | "ended"> {
    return new Promise((resolve, reject) => {
      const mourn = (): void => {
        resolve("ended");
      };
      mourners.add(mourn);
      work.finally(() => mourners.delete(mourn)).then(resolve, reject);
    });
  }

  #leader(): SimNode | undefined {
    return [...this.#nodes.values()].find((node) => node.leadership().kind === "leader");
  }

  #killLeader(): void {
    const leader = this.#leader();
    if (leader === undefined) return;
    const served = this.#served.get(leader.id);
    this.#served.delete(leader.id);
    leader.kill();
    served?.keys[Symbol.dispose]();
    for (const mourn of served?.mourners ?? []) mourn();
    const { least, most } = awayMicros;
    this.#later(this.#random.between(least, most), () => {
      leader.start();
    });
  }

  #serve(node: SimNode): void {
    const { clock } = node;
    const group = new SimGroup(node);
    const entropy = Random.of(this.#random.next(), node.id);
    const keys = new KeyringService({
      group,
      home: { clusterId: simulatedCluster, region },
      ...keyInHand(SecretKey.take(new Uint8Array(32).fill(9))),
      clock,
      entropy,
    });
    const parts = servicePartsOf(
      {
        group,
        keys,
        clock,
        entropy,
        nodeId: node.id,
        membership: new ListedMembership(group, clock),
        identity: { region, account: "000000000000" },
      },
      smallLimits,
    );
    const dispatcher = new Dispatcher(parts, serviceHandlers);
    this.#served.set(node.id, { group, keys, dispatcher, mourners: new Set() });
  }

  async #untilOpen(): Promise<void> {
    const isOpen = (): boolean =>
      this.#served.size === 3 &&
      [...this.#served.values()].every(({ keys }) => keys.keyring() !== undefined);
    while (!isOpen()) await this.#world.sleep(50_000, "");
  }

  #around(): NodeSurroundings {
    const delay = (): number => this.#random.between(wayMicros.least, wayMicros.most);
    const ways = {
      world: this.#world,
      random: this.#random,
      nodeOf: (id: NodeId) => this.#nodes.get(id),
      isPassable: () => true,
      delay,
      faults: () => ({ breaks: 0, holds: 0 }),
    };
    return {
      send: (from, to, message) => {
        this.#later(delay(), () => {
          const node = this.#nodes.get(to);
          if (node?.running === undefined) this.#tellLost(from, to);
          else {
            node.process.take(() => {
              node.give(from.id, message);
            });
          }
        });
      },
      roundTripMs: () => 0,
      isOpen: (_from, to) => this.#served.has(to),
      offer: (node, to, offer) => openSnapshotStream(ways, node, { to, offer }),
      ask: (node, to, request) => this.#forward(to, { ...request, from: node.id }, delay),
      answerForwarded: (node, request) =>
        this.#answerForwarded(node.id, { ...request, from: node.id }),
      asksRead: () => undefined,
      isToldRead: () => undefined,
      started: (node) => {
        this.#serve(node);
      },
      applied: () => undefined,
      replaced: () => undefined,
      turned: (node) => {
        const served = this.#served.get(node.id);
        served?.group.notify();
        served?.keys.poll().catch((error: unknown) => {
          if (this.#served.get(node.id) === served) this.#world.fail(error);
        });
      },
      fatal: (_node, error) => {
        this.#world.fail(error);
      },
    };
  }

  /** As a link does that breaks: what was on the way is to be sent anew. */
  #tellLost(from: SimNode, peer: NodeId): void {
    from.process.take(() => {
      from.running?.driver.give({ kind: "peer_unreachable", peer });
    });
  }

  async #forward(
    to: NodeId,
    request: ReceivedRequest,
    delay: () => number,
  ): Promise<ForwardedResponse> {
    await this.#world.sleep(delay(), to);
    const answer = await this.#answerForwarded(to, { ...request, body: request.body.slice() });
    await this.#world.sleep(delay(), to);
    return answer;
  }

  /** Rejects when its node ends before it has answered: the answer is lost. */
  async #answerForwarded(id: NodeId, request: ReceivedRequest): Promise<ForwardedResponse> {
    const served = this.#served.get(id);
    if (served === undefined) throw new Error("the node is down");
    const answer = await this.#orItsEnd(served, served.dispatcher.serveForwarded(request));
    if (answer === "ended") throw new Error("the node went down");
    return answer;
  }

  #later(micros: number, happen: () => void): void {
    this.#world.after(micros, { label: "comes about", who: "", detail: undefined, happen });
  }

  #nodeAt(turn: number): SimNode {
    const node = [...this.#nodes.values()][turn % 3];
    if (node === undefined) throw new Error("there are three nodes");
    return node;
  }
}
