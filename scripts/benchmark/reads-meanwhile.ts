// Measures how an event in a region affects readers: reads from the leader at full speed, before
// the event and until it ends.
import { performance } from "node:perf_hooks";
import { setTimeout as pause } from "node:timers/promises";
import type { Measured, Workers } from "./load.ts";
import type { Access, LoadOrder } from "./orders.ts";
import type { Subject } from "./subject.ts";

export interface Meanwhile {
  /** One measurement per half second. */
  readonly before: readonly Measured[];
  readonly during: readonly Measured[];
  readonly tookMs: number;
}

export interface Readers {
  readonly workers: Workers;
  readonly access: Access;
  readonly secrets: LoadOrder["secrets"];
}

export interface Event {
  readonly begin: () => Promise<unknown>;
  readonly isOver: () => Promise<boolean>;
}

const partMs = 500;
const partsBefore = 6;
/** The nodes have just started, and the JIT needs several thousand calls to optimize. */
const warmUpCalls = 10_000;
const retryMs = 250;
const concurrency = 64;

export async function readMeanwhile(
  subject: Subject,
  { workers, access, secrets }: Readers,
  { begin, isOver }: Event,
): Promise<Meanwhile> {
  const { endpoint } = await subject.leader();
  const order: LoadOrder = {
    access,
    secrets,
    face: subject.face,
    operation: "get",
    endpoints: [endpoint],
    concurrency: concurrency / 2,
    timeoutMs: 30_000,
    warmUpMs: 0,
    measuredMs: partMs,
  };
  const readPart = async (): Promise<Measured> => (await workers.run([order, order])).measured;
  await workers.run([{ ...order, measuredMs: Infinity, callsMost: warmUpCalls }]);
  const before: Measured[] = [];
  while (before.length < partsBefore) before.push(await readPart());
  const begun = performance.now();
  const event = { isUnderWay: true };
  const ending = (async () => {
    await begin();
    while (!(await isOver())) await pause(retryMs);
    event.isUnderWay = false;
    return performance.now() - begun;
  })();
  const during: Measured[] = [];
  while (event.isUnderWay) during.push(await readPart());
  return { before, during, tookMs: await ending };
}
