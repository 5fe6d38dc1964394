// Real nodes that watch themselves: states that differ without any damage, disks that fill up, and
// damage to what nobody asks for.
import { strict as assert } from "node:assert";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { cp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { describe, it } from "mocha";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import { nodeId, type NodeId } from "../../../../src/base/ids.ts";
import { compactionLimits } from "../../../../src/core/consensus/runtime/compaction.ts";
import type { RaftNode } from "../../../../src/core/consensus/runtime/raft-node.ts";
import { usualWatch } from "../../../../src/core/consensus/runtime/self-watch.ts";
import {
  keyBytes,
  appliedKey,
  firstGeneration,
  secretRowKey,
  stateKey,
} from "../../../../src/core/storage/codecs/keys.ts";
import { decodeApplied, encodeApplied } from "../../../../src/core/storage/codecs/meta-rows.ts";
import { CorruptionError } from "../../../../src/core/storage/codecs/corruption.ts";
import { openDatabase } from "../../../../src/core/storage/leveldb/database.ts";
import type { DiskSize } from "../../../../src/core/storage/disk-space.ts";
import { frame, unframe } from "../../../../src/core/storage/codecs/frame.ts";
import { decodeSecret, encodeSecret } from "../../../../src/core/storage/codecs/row-codec.ts";
import { withoutRow, withRow } from "../../../../src/core/storage/codecs/state-digest.ts";
import { createNamed, RunningRegion, soon } from "../running-region.ts";

const watchful = { ...usualWatch, everyMs: 50, graceMs: 500 };

async function regionThatWatches(names?: readonly string[]): Promise<RunningRegion> {
  return RunningRegion.start(names, compactionLimits, (region) => {
    region.watch = watchful;
  });
}

let created = 0;

/** Asks again when the lead has just changed: nothing was proposed then. */
async function createOne(region: RunningRegion): Promise<void> {
  const command = { ...createNamed(`s-${String((created += 1))}`), description: "x" };
  for (;;) {
    const { node } = await region.leader();
    try {
      await node.propose(command, soon());
      return;
    } catch (error) {
      if (!(error instanceof RefusedError) || error.refusal.code !== "no_leader") throw error;
      await nextTurn();
    }
  }
}

async function createSome(region: RunningRegion, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, () => createOne(region)));
}

/** Until the state is applied beyond an index, by everybody who runs. */
async function createUpTo(region: RunningRegion, index: number): Promise<void> {
  for (;;) {
    const { node } = await region.leader();
    if (node.status().applied >= index) break;
    await createSome(region, 200);
  }
  await region.until(() =>
    [...region.running.values()].every((node) => node.status().applied >= index) ? true : undefined,
  );
}

/** A row of a stopped node becomes another, and everything that is written down agrees with it. */
async function alter(region: RunningRegion, node: NodeId, name: string, to: string): Promise<void> {
  const database = await openDatabase(join(region.folderOf(node), "db"));
  const row = keyBytes(secretRowKey(name));
  const key = stateKey(firstGeneration, row);
  const appliedAt = appliedKey(firstGeneration);
  const before = unframe(key, database.get(key) ?? new Uint8Array(), "a row");
  const applied = decodeApplied(unframe(appliedAt, database.get(appliedAt) ?? before, "applied"));
  const after = encodeSecret({ ...decodeSecret(before), description: to });
  const digest = withRow(withoutRow(applied.digest, row, before), row, after);
  await database.write([
    { type: "put", key, value: frame(key, after) },
    { type: "put", key: appliedAt, value: frame(appliedAt, encodeApplied({ ...applied, digest })) },
  ]);
  await database.close();
}

async function caughtUp(region: RunningRegion, id: NodeId): Promise<void> {
  const { applied } = (await region.leader()).node.status();
  await region.until(() => {
    const status = region.running.get(id)?.status();
    return status !== undefined && status.applied >= applied ? true : undefined;
  });
}

async function restartAltered(
  region: RunningRegion,
  altered: Readonly<Record<string, string>>,
): Promise<string> {
  const { node } = await region.leader();
  const name = `altered-${String((created += 1))}`;
  await node.propose(createNamed(name), soon());
  await createSome(region, 5);
  for (const [id, description] of Object.entries(altered)) {
    await caughtUp(region, nodeId(id));
    // After so many more, the rows of those before them are on the disk.
    await createSome(region, 40);
    await caughtUp(region, nodeId(id));
    await createSome(region, 1);
    await caughtUp(region, nodeId(id));
    await region.stopNode(nodeId(id));
    await alter(region, nodeId(id), name, description);
    await region.startNode(nodeId(id));
  }
  return name;
}

function assertDiverged(error: unknown, says: RegExp): void {
  assert.ok(error instanceof CorruptionError, String(error));
  assert.match(error.message, says);
}

describe("a region whose nodes compare their states", () => {
  it("stops nobody while the states are the same", async () => {
    await using region = await regionThatWatches();
    await createUpTo(region, 2_100);
    const reports = 3 * watchful.everyMs;

    await new Promise((resolve) => setTimeout(resolve, reports));

    assert.deepEqual(region.fatal, []);
    assert.deepEqual(region.refused, []);
  });

  it("stops the node whose state is another, and the others go on", async () => {
    await using region = await regionThatWatches();
    await restartAltered(region, { n2: "not what was written" });

    await createUpTo(region, 1_000);
    await region.until(() => (region.fatal.length > 0 ? true : undefined));

    assertDiverged(
      region.fatal[0],
      /after entry 1000 .* differs from the one that "n1", "n3" agree/,
    );
    await region.stopNode(nodeId("n2"));
    await createSome(region, 10);
    assert.equal(region.fatal.length, 1);
    // Started by hand, it stays out.
    await assert.rejects(region.startNode(nodeId("n2")), /after entry 1000 .* "n1", "n3" agree/);
  });

  it("stops all who differ when no two agree", async () => {
    await using region = await regionThatWatches();
    await restartAltered(region, { n2: "one thing", n3: "another thing" });

    await createUpTo(region, 1_000);
    await region.until(() => (region.fatal.length === 3 ? true : undefined));

    for (const error of region.fatal) assertDiverged(error, /and no majority agrees/);
  });
});

describe("a node that lost what it had told its leader that it has", () => {
  it("stops when it hears of it, and never votes with that data again", async () => {
    await using region = await RunningRegion.start();
    const { id } = await region.leader();
    const node = [...region.running.keys()].find((each) => each !== id);
    assert.ok(node !== undefined);
    const folder = region.folderOf(node);
    const caughtUp = async (): Promise<void> => {
      const { applied } = (await region.leader()).node.status();
      await region.until(() => {
        const status = region.running.get(node)?.status();
        return status !== undefined && status.applied >= applied ? true : undefined;
      });
    };
    await createSome(region, 1);
    await caughtUp();
    await region.stopNode(node);
    await cp(folder, `${folder}-earlier`, { recursive: true });
    await region.startNode(node);
    await createSome(region, 5);
    await caughtUp();
    await region.stopNode(node);
    await rm(folder, { recursive: true });
    await rename(`${folder}-earlier`, folder);

    await region.startNode(node);
    await region.until(() => (region.fatal.length > 0 ? true : undefined));
    await region.stopNode(node);

    assert.match(String(region.fatal[0]), /acknowledged entries up to \d+ but has them only up/);
    await assert.rejects(region.startNode(node), /acknowledged entries up to/);
  });
});

describe("a region that runs out of room", () => {
  const plenty: DiskSize = { totalBytes: 1e12, freeBytes: 1e12 };
  const little: DiskSize = { totalBytes: 1e12, freeBytes: 1e6 };

  async function regionWithDisks(
    sizes: Map<NodeId, DiskSize>,
    names?: readonly string[],
  ): Promise<RunningRegion> {
    return RunningRegion.start(names, compactionLimits, (region) => {
      region.watch = watchful;
      region.spaceOf = (node) => ({
        settings: { reserveBytes: 4096, lowBytes: 1e8 },
        sizeAt: () => Promise.resolve(sizes.get(node) ?? plenty),
      });
    });
  }

  function createNext(node: RaftNode): Promise<unknown> {
    return node.propose(createNamed(`r-${String((created += 1))}`), soon());
  }

  function lowSpace(error: unknown): boolean {
    return error instanceof RefusedError && error.refusal.code === "low_space";
  }

  async function untilSpace(node: RaftNode, space: "low" | "enough"): Promise<void> {
    while (node.status().space !== space) {
      await new Promise((resolve) => setTimeout(resolve, watchful.everyMs / 5));
    }
  }

  it("leaves no write of the reserve file running when a node has stopped", async () => {
    let onMeasure: (() => void) | undefined;
    await using region = await RunningRegion.start(["n1"], compactionLimits, (starting) => {
      starting.watch = watchful;
      starting.spaceOf = () => ({
        settings: { reserveBytes: 4096, lowBytes: 1e8 },
        sizeAt: () => {
          onMeasure?.();
          return onMeasure === undefined ? Promise.resolve(little) : pause(1_000, plenty);
        },
      });
    });
    await new Promise<void>((resolve) => (onMeasure = resolve));

    await region.stopNode(nodeId("n1"));

    assert.ok(readdirSync(region.folderOf(nodeId("n1"))).includes("reserve"));
  });

  it("refuses what is new on a node that is alone and low, deletes, and takes it up again", async () => {
    const disks = new Map<NodeId, DiskSize>();
    await using region = await regionWithDisks(disks, ["n1"]);
    const { node } = await region.leader();
    const kept = createNamed("kept");
    await node.propose(kept, soon());
    disks.set(nodeId("n1"), little);
    await untilSpace(node, "low");

    await assert.rejects(createNext(node), lowSpace);
    await node.readBarrier(soon());
    assert.ok(node.view.secret("kept") !== undefined);
    const { arn } = kept;
    const removal = { kind: "delete_secret", name: "kept", arn, recoveryWindowDays: 0 } as const;
    assert.equal((await node.propose(removal, soon())).ok, true);

    disks.set(nodeId("n1"), plenty);
    await untilSpace(node, "enough");
    await createNext(node);
  });

  it("is led by a node that has room, and goes on", async () => {
    const disks = new Map<NodeId, DiskSize>();
    await using region = await regionWithDisks(disks);
    const { id, node } = await region.leader();
    await createNext(node);

    disks.set(id, little);
    await untilSpace(node, "low");
    const next = await region.until(() => {
      const leaders = [...region.running].filter(([, each]) => each.status().role === "leader");
      const [leader] = leaders;
      return leader === undefined || leader[0] === id ? undefined : leader[1];
    });

    await createNext(next);
  });

  it("refuses what is new when a quorum is low, whoever leads", async () => {
    const disks = new Map<NodeId, DiskSize>();
    await using region = await regionWithDisks(disks);
    const { id } = await region.leader();
    const followers = [...region.running].filter(([each]) => each !== id);
    for (const [follower] of followers) disks.set(follower, little);
    await Promise.all(followers.map(([, follower]) => untilSpace(follower, "low")));

    for (;;) {
      const { node } = await region.leader();
      const refused = await createNext(node).then(
        () => false,
        (error: unknown) => lowSpace(error),
      );
      if (refused) break;
    }

    assert.equal((await region.leader()).node.status().space, "enough");
  });
});

describe("a region in which a node is without the keys", () => {
  it("is led by another that has them, and by nobody else", async () => {
    await using region = await regionThatWatches();
    const { id } = await region.leader();
    const [open, ...others] = [...region.running.keys()].filter((each) => each !== id);
    for (const node of [id, ...others]) region.locked.add(node);

    const next = await region.until(() =>
      [...region.running].find(
        ([each, node]) => each === open && node.leadership().kind === "leader",
      ),
    );

    assert.equal(next[0], open);
  });
});

describe("a node that scrubs", () => {
  it("stops at a damaged table that nobody reads, and names it", async () => {
    await using region = await RunningRegion.start(["n1"]);
    await createSome(region, 50);
    // Opening makes a table of the log.
    await region.stopNode(nodeId("n1"));
    region.watch = {
      ...watchful,
      scrub: { bytesPerSecond: 1e9, firstMs: 100, everyMs: 100 },
    };
    await region.startNode(nodeId("n1"));
    await region.leader();
    const folder = join(region.folderOf(nodeId("n1")), "db");
    const table = readdirSync(folder).find((name) => name.endsWith(".ldb"));
    assert.ok(table !== undefined);
    const bytes = readFileSync(join(folder, table));
    // In the checksum of its index, before the footer: LevelDB itself never looks at that.
    const at = bytes.length - 49;
    bytes[at] = (bytes[at] ?? 0) ^ 1;
    writeFileSync(join(folder, table), bytes, { flag: "r+" });

    await region.until(() => (region.fatal.length > 0 ? true : undefined));

    const [error] = region.fatal;
    assert.ok(error instanceof CorruptionError, String(error));
    assert.equal(error.where, join(folder, table));
    assert.match(error.message, /the table's block at \d+ does not match its checksum/);
  });

  it("reads the rows of a large store right after the start, and never serves it again", async () => {
    await using region = await RunningRegion.start(["n1"], compactionLimits, (fresh) => {
      fresh.watch = watchful;
    });
    const n1 = nodeId("n1");
    const { node } = await region.leader();
    const name = `gone-${String((created += 1))}`;
    await node.propose(createNamed(name), soon());
    // Its row is on the disk by the time these are.
    for (let round = 0; round < 5; round += 1) await createSome(region, 10);
    await region.stopNode(n1);
    const database = await openDatabase(join(region.folderOf(n1), "db"));
    const key = stateKey(firstGeneration, secretRowKey(name));
    await database.write([{ type: "del", key }]);
    await database.close();
    region.walkedAtStart = 0;

    await region.startNode(n1);
    await region.until(() => (region.fatal.length > 0 ? true : undefined));
    await region.stopNode(n1);

    const [error] = region.fatal;
    assertDiverged(error, /the state rows do not match their digest/);
    await assert.rejects(region.startNode(n1), (again) => {
      assertDiverged(
        again,
        /the state rows do not match their digest: .*\(the state\) \(.*distrusted\)/,
      );
      return true;
    });
  });

  it("goes over whole data again and again, and ends with the node", async () => {
    await using region = await RunningRegion.start(["n1"], compactionLimits, (fresh) => {
      fresh.watch = { ...watchful, scrub: { bytesPerSecond: 1e9, firstMs: 1, everyMs: 1 } };
    });

    for (let round = 0; round < 20; round += 1) await createSome(region, 20);
    await region.stopNode(nodeId("n1"));

    assert.deepEqual(region.fatal, []);
  });
});
