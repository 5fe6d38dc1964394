// What was purged, looked for byte by byte in every file of every node.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { describe, it } from "mocha";
import { nodeId, type NodeId } from "../../../../src/base/ids.ts";
import { compactionLimits } from "../../../../src/core/consensus/runtime/compaction.ts";
import type { SealedValue } from "../../../../src/core/secrets/secret.ts";
import { plain } from "../../storage/plain.ts";
import { createNamed, RunningRegion, soon } from "../running-region.ts";

const token = "00000000-0000-4000-8000-000000000000";
const n3 = nodeId("n3");

type DrawnValue = SealedValue & Readonly<Record<"sealedValue" | "sealedDataKey", Buffer>>;

function drawValue(): DrawnValue {
  return { kind: "string", sealedValue: randomBytes(600), sealedDataKey: randomBytes(100) };
}

async function create(
  region: RunningRegion,
  name: string,
  value = drawValue(),
): Promise<DrawnValue> {
  const { node } = await region.leader();
  const fingerprint = randomBytes(32);
  const version = { versionId: token, keyRef: "2f6c#1", fingerprint, value };
  const outcome = await node.propose({ ...createNamed(name), version }, soon());
  assert.ok(outcome.ok);
  return value;
}

async function purge(region: RunningRegion, name: string): Promise<void> {
  const { node } = await region.leader();
  const { arn } = createNamed(name);
  const command = { kind: "delete_secret", name, arn, recoveryWindowDays: 0 } as const;
  const outcome = await node.propose(command, soon());
  assert.ok(outcome.ok);
}

/** Whether any file of the node has the sealed value or its sealed data key. */
async function isOnDisk(region: RunningRegion, node: NodeId, value: DrawnValue): Promise<boolean> {
  const folder = region.folderOf(node);
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  for (const entry of entries.filter((found) => found.isFile())) {
    // LevelDB removes files while they are looked for.
    const bytes = await readFile(join(entry.parentPath, entry.name)).catch(() => Buffer.alloc(0));
    if (bytes.includes(value.sealedValue) || bytes.includes(value.sealedDataKey)) return true;
  }
  return false;
}

/** Resolves once the value is in files of all of the nodes, or of none. */
async function untilOnDisk(
  region: RunningRegion,
  value: DrawnValue,
  where: "everywhere" | "nowhere",
): Promise<void> {
  for (const node of region.running.keys()) {
    while ((await isOnDisk(region, node, value)) !== (where === "everywhere")) await pause(20);
  }
}

function withShredding(
  everyMs: number | undefined,
  names = ["n1", "n2", "n3"],
): Promise<RunningRegion> {
  return RunningRegion.start(names, compactionLimits, (region) => {
    region.shredEveryMs = everyMs;
  });
}

describe("Shredding", () => {
  it("takes a purged value and its data key out of every file of every node", async () => {
    await using region = await withShredding(300);
    const purged = await create(region, "purged");
    const kept = await create(region, "kept");
    await untilOnDisk(region, purged, "everywhere");

    await purge(region, "purged");
    await untilOnDisk(region, purged, "nowhere");

    await untilOnDisk(region, kept, "everywhere");
    for (const node of [...region.running.keys()]) {
      // What is left is whole: a node reads and checks all of it when it starts.
      await region.stopNode(node);
      const { view } = await region.startNode(node);
      assert.deepEqual(plain(view.sealedValue("kept", token)), plain(kept));
    }
    assert.deepEqual(region.fatal, []);
  });

  it("goes on where a node was stopped before it came to it", async () => {
    await using region = await withShredding(undefined, ["n1"]);
    const purged = await create(region, "purged");
    await purge(region, "purged");
    const [node] = region.running.keys();
    assert.ok(node);
    await region.stopNode(node);
    assert.ok(await isOnDisk(region, node, purged));

    region.shredEveryMs = 50;
    await region.startNode(node);

    await untilOnDisk(region, purged, "nowhere");
    assert.deepEqual(region.fatal, []);
  });

  it("reaches a node that was away, and is brought what is left as a snapshot", async () => {
    await using region = await withShredding(50);
    const purged = await create(region, "purged");
    await untilOnDisk(region, purged, "everywhere");
    await region.stopNode(n3);
    await purge(region, "purged");
    await untilOnDisk(region, purged, "nowhere");
    assert.ok(await isOnDisk(region, n3, purged));

    await region.startNode(n3);

    await untilOnDisk(region, purged, "nowhere");
    assert.deepEqual(region.fatal, []);
  });

  it("leaves a secret alone that was made anew with the same name and token", async () => {
    await using region = await withShredding(100, ["n1"]);
    const purged = await create(region, "again");
    await purge(region, "again");
    const anew = await create(region, "again");

    await untilOnDisk(region, purged, "nowhere");

    const { id } = await region.leader();
    await region.stopNode(id);
    const { view } = await region.startNode(id);
    assert.deepEqual(plain(view.sealedValue("again", token)), plain(anew));
    assert.deepEqual(region.fatal, []);
  });
});
