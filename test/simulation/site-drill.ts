// Cuts off the leader's site, both ways or one way, and checks what distance may cost: one round
// trip for a read, and one election for the loss of a site.
import { committedByLeader } from "../../src/core/raft/read-index.ts";
import { knownLeader } from "../../src/core/raft/state.ts";
import type { SimNode } from "./node-machine.ts";
import { siteOf } from "./node-network.ts";
import { Random } from "./node-random.ts";
import type { Region } from "./node-region.ts";
import { must } from "./node-world.ts";

const second = 1_000_000;
const overlappingReads = 9;

export function drillSites(region: Region, seed: number): void {
  const { network, world } = region;
  const random = Random.of(seed, "site drill");
  const nodes = [...region.nodes.values()];
  for (const direction of ["both", random.pick(["both", "in", "out"])]) {
    const before = untilLed(region, nodes);
    checkReads(region, nodes, before.leader);
    const survivors = nodes.filter(({ id }) => siteOf(id) !== siteOf(before.leader.id));
    const lost = nodes.filter((node) => !survivors.includes(node));
    if (direction !== "in") cut(region, lost, survivors);
    if (direction !== "out") cut(region, survivors, lost);
    const lostAt = world.now;

    const after = untilLed(region, survivors);

    if (nodes.length === 3 && direction === "both") {
      const elections = after.term - before.term;
      must(elections === 1, `22: two survivors needed ${elections} elections`);
      must(world.now - lostAt < 3 * second, "22: two survivors needed over 3 s");
    }
    checkReads(region, survivors, after.leader);
    network.heal();
  }
}

function cut(
  { network }: Region,
  senders: readonly SimNode[],
  receivers: readonly SimNode[],
): void {
  for (const sender of senders) for (const { id } of receivers) network.cut(sender.id, id);
}

/** Plays until `nodes` are connected, and follow one of them that has committed an entry. */
function untilLed({ world, network }: Region, nodes: readonly SimNode[]) {
  const end = world.now + 15 * second;
  for (;;) {
    const leader = nodes.find(({ state }) => state && committedByLeader(state) !== undefined);
    const follows = ({ id, state }: SimNode): boolean =>
      state !== undefined &&
      knownLeader(state) === leader?.id &&
      nodes.every((other) => other.id === id || network.isOpen(id, other.id));
    if (leader?.state && nodes.every(follows)) return { leader, term: leader.state.term };
    must(world.now < end, "liveness: the remaining sites elect a leader");
    world.step();
  }
}

/** Each node gets overlapping reads, once a node that has returned has had time to catch up. */
function checkReads(region: Region, nodes: readonly SimNode[], leader: SimNode): void {
  const { world, network } = region;
  const tripMs = ({ id }: SimNode): number => network.roundTripMs(leader.id, id);
  const nearestMs = Math.min(...nodes.filter((node) => node !== leader).map(tripMs));
  const samples = nodes.map((node) => {
    const roundTripMs = node === leader ? nearestMs : tripMs(node);
    const durations: number[] = [];
    for (let at = 0; at < overlappingReads; at += 1) {
      world
        .sleep(second + at * 100 * roundTripMs, node.id)
        .then(async () => durations.push(await timedRead(region, node)))
        .catch(world.fail.bind(world));
    }
    return { node, roundTripMs, durations };
  });
  while (samples.some(({ durations }) => durations.length < overlappingReads)) world.step();
  // With five voters, the leader must also confirm a follower's read with a third.
  if (region.nodes.size > 3) return;
  for (const { node, roundTripMs, durations } of samples) {
    const median = durations.sort((one, other) => one - other)[overlappingReads >> 1] ?? 0;
    // The allowance is for the jitter of both directions.
    must(
      median <= 1.1 * roundTripMs + 45,
      `23: a read at ${node.id} takes ${median} ms of ${roundTripMs}`,
    );
  }
}

async function timedRead({ world, observer }: Region, node: SimNode): Promise<number> {
  const [start, committed] = [world.now, observer.commitIndex];
  const index = await new Promise<number>((resolve) => {
    const happen = (): void => {
      resolve(node.readBarrier({ deadlineMs: node.clock.monotonicMs() + 60_000 }));
    };
    world.after(0, { label: "reads", who: node.id, detail: undefined, happen });
  });
  must(index >= committed, `14: ${node.id} reads at ${index}, and ${committed} was committed`);
  return (world.now - start) / 1_000;
}
