// A sync that has delivered two variables, and what the direct tests of its guards ask about it.
import assert from "node:assert/strict";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { standIns, SyncWorld } from "./sync-world.ts";

export const hourMs = 3_600_000;
const values = { "shop/prod/A": "a1", "shop/prod/B": "b1" };

export async function started<Kind extends keyof typeof standIns = "github">(
  kind = "github" as Kind,
  more: DraftOf<"CreateSync"> = {},
) {
  const open = standIns[kind] as (now: () => number) => ReturnType<(typeof standIns)[Kind]>;
  const world = await SyncWorld.open(open, values);
  await world.create(more);
  await world.pass();
  await world.regions.settle();
  assert.equal(world.copies()["A"], "a1");
  assert.equal((await world.describe()).state, "current");
  world.requests.length = 0;
  return world;
}

export function listWrites({ requests }: SyncWorld): string[] {
  const writes = requests.filter(({ method }) => ["PUT", "DELETE"].includes(method));
  return writes.map(({ method, url }) => `${method} ${url.pathname.split("/").at(-1)}`);
}

export async function assertStopped(
  world: SyncWorld,
  cause: RegExp,
  region = world.regions.america,
) {
  const sync = await world.describe(region);
  assert.match(`${sync.state}: ${sync.cause}`, cause);
}
