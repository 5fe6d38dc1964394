// How far a copy is behind its home: at a steady rate, and after the link was cut for long.
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { isHeard } from "../system/region-recorder.ts";
import { home, type FarRegions } from "./far-regions.ts";

/** Asked seldom: to count ten thousand secrets takes the time in which they would be told. */
async function untilHeard(far: FarRegions): Promise<void> {
  while (!(await isHeard(far.client(home)))) await pause(1_000);
}

/** `lanes` calls at a time, to lay out what is measured. */
export async function inLanes(
  count: number,
  act: (number: number) => Promise<unknown>,
  lanes = 16,
): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      await act(next - 1);
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

async function createSecrets(far: FarRegions, prefix: string, count: number): Promise<void> {
  const addReplicaRegions = far.replicas.map((region) => ({ region }));
  await inLanes(count, (number) =>
    far.client(home).createSecret({
      name: `${prefix}/${number}`,
      secretString: "first",
      addReplicaRegions,
    }),
  );
  await untilHeard(far);
}

export interface SteadyLoad {
  readonly seconds: number;
  readonly perSecond: number;
}

/** For each write, the milliseconds from its answer until every other region could tell of it. */
export async function measureLag(
  far: FarRegions,
  { seconds, perSecond }: SteadyLoad,
): Promise<{ readonly lagsMs: readonly number[]; readonly missing: number }> {
  const secrets = 200;
  await createSecrets(far, "lag", secrets);
  const answeredAt = new Map<string, number>();
  const over = new AbortController();
  const watching = far.replicas.map(async (region) => {
    const arrivedAt = new Map<string, number>();
    for await (const { event } of far.client(region).watch({ signal: over.signal })) {
      const now = performance.now();
      for (const versionId of Object.keys(event?.versionIdsToStages ?? {})) {
        if (!arrivedAt.has(versionId)) arrivedAt.set(versionId, now);
      }
    }
    return arrivedAt;
  });
  const writes: Promise<void>[] = [];
  const began = performance.now();
  for (let number = 0; number < seconds * perSecond; number += 1) {
    const waitMs = began + (number * 1_000) / perSecond - performance.now();
    if (waitMs > 0) await pause(waitMs);
    const clientRequestToken = randomUUID();
    const secretId = `lag/${number % secrets}`;
    const request = { secretId, clientRequestToken, secretString: `value ${number}` };
    const write = async (): Promise<void> => {
      await far.client(home).putSecretValue(request);
      answeredAt.set(clientRequestToken, performance.now());
    };
    writes.push(write());
  }
  await Promise.all(writes);
  await untilHeard(far);
  await pause(1_000);
  over.abort();
  const arrivals = await Promise.all(watching);
  const arrived = [...answeredAt].filter(([id]) => arrivals.every((each) => each.has(id)));
  const lagsMs = arrived.map(([id, answered]) =>
    Math.max(0, ...arrivals.map((each) => (each.get(id) ?? 0) - answered)),
  );
  return { lagsMs, missing: answeredAt.size - arrived.length };
}

export interface LongCut {
  readonly secrets: number;
  readonly changes: number;
  /** The cut lasts so long, and longer if the changes take longer. */
  readonly minutes: number;
}

/** What was owed at most while nothing passed, and how long it took to catch up. */
export async function measureCut(
  far: FarRegions,
  { secrets, changes, minutes }: LongCut,
): Promise<{ readonly owedMost: number; readonly cutMs: number; readonly caughtUpMs: number }> {
  await createSecrets(far, "cut", secrets);
  far.cut();
  const cutAt = performance.now();
  let owedMost = 0;
  await inLanes(changes, async (number) => {
    const secretId = `cut/${number % secrets}`;
    await far.client(home).putSecretValue({ secretId, secretString: `change ${number}` });
    if (number % 500 !== 499) return;
    const { regions } = await far.client(home).listRegions({});
    owedMost = Math.max(owedMost, ...regions.map(({ owed = 0 }) => owed));
  });
  await pause(Math.max(0, cutAt + minutes * 60_000 - performance.now()));
  far.heal();
  const began = performance.now();
  await untilHeard(far);
  return { owedMost, cutMs: began - cutAt, caughtUpMs: performance.now() - began };
}
