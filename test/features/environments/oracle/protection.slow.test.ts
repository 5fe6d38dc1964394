import assert from "node:assert/strict";
import { startDevNode, type DevNode } from "../../../cli/dev-node.ts";
import { times } from "../shop.ts";
import { seeds } from "./generator.ts";
import { Attack, type Outlook } from "./protection/attack.ts";
import { NodeStage } from "./protection/node-stage.ts";
import { unlessRefused } from "./protection/reads.ts";
import type { Stage } from "./protection/stage.ts";

const seedCount = 6;

/** Looking ahead has written the next values, so they are the present ones from now on. */
function moveOn(outlook: Outlook): Outlook {
  return { ...outlook, now: outlook.next };
}

/** Other writes are on their way, so only a read from one state of the store can be judged. */
async function requireStillServed(stage: Stage, attack: Attack, { now }: Outlook): Promise<void> {
  for (const [at, secretId] of attack.app.environments.entries()) {
    for (const [reader, { GetSecretValue: expected }] of attack.withoutAdditions(now)[at]?.served ??
      []) {
      if (expected === undefined) continue;
      const client = stage.client(attack.app.readers.get(reader));
      const read = await client.getSecretValue({ secretId }).catch(unlessRefused);
      const variables = JSON.parse(read?.secretString ?? "{}") as object;
      const lost = Object.keys(expected).filter((name) => !(name in variables));
      assert.ok(lost.length === 0, attack.describe(`${reader} lost ${lost.join()} of ${secretId}`));
    }
  }
}

async function writeConcurrently(stage: Stage, attack: Attack, before: Outlook): Promise<Outlook> {
  const results = await Promise.allSettled(
    times(10, async () => {
      const { kind } = await attack.write(await attack.writes.draw());
      if (kind === "accepted") await requireStillServed(stage, attack, before);
    }),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
  const after = await attack.lookAhead();
  attack.requireNothingLost(before, after);
  return moveOn(after);
}

async function overrideNextRejection(attack: Attack, start: Outlook): Promise<void> {
  let before = start;
  for (let attempt = 0; attempt < 200; attempt += 1) {
    const write = await attack.writes.draw();
    const { kind } = await attack.write(write);
    if (kind === "accepted") {
      const after = await attack.lookAhead();
      attack.requireNothingLost(before, after);
      before = moveOn(after);
    } else if (kind === "rejected") {
      assert.deepEqual(attack.findLosses(before.now, await attack.read()), []);
      if (!(await attack.override(write))) continue;
      attack.requireSomethingLost(before, await attack.lookAhead());
      return;
    }
  }
  assert.fail("No write was rejected.");
}

describe("a protected environment under concurrent writes through every API", () => {
  const seen = new Set<string>();
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  for (const seed of seeds(seedCount)) {
    it(`loses no variable, and rejects only what would take one away (seed ${seed})`, async () => {
      using stage = new NodeStage(node);
      const attack = await Attack.open(stage, seed, seen);
      let outlook = moveOn(await attack.lookAhead());
      for (let round = 0; round < 8; round += 1) {
        outlook = await writeConcurrently(stage, attack, outlook);
      }
      await node.holdfast(`run -e ${attack.app.prefix}prod/ -- true`);
      await overrideNextRejection(attack, outlook);
    });
  }

  it("has accepted and rejected writes through each API", function () {
    if (seeds(seedCount).length < seedCount) this.skip();
    const kinds = ["gRPC", "console", "AWS \\w*Secret", "AWS \\w*(Key|Alias)"];
    const expected = kinds.flatMap((each) => [`accepted ${each}`, `rejected ${each}`]);
    assert.deepEqual(
      expected.filter((pattern) => ![...seen].some((each) => new RegExp(pattern).test(each))),
      [],
    );
  });
});
