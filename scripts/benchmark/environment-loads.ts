// Reads of whole environments at the leader, beside Vault with the same keys in one secret. An
// environment inherits half of its variables, and its reader has one grant and a share.
import { setTimeout as pause } from "node:timers/promises";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { backoffMs } from "../../src/base/backoff.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { BenchRegion } from "./bench-region.ts";
import { callerOf, type Caller } from "./callers.ts";
import { Contest } from "./contest.ts";
import { defineEnvironment, variableValue } from "./environments.ts";
import type { Reached } from "./goals.ts";
import {
  atVault,
  compare,
  compareRates,
  rate,
  secrets,
  singleReads,
  warnOfErrors,
} from "./in-turns.ts";
import type { PairedLoad, Setup } from "./in-turns.ts";
import type { Means } from "./measure-all.ts";
import type { Access, LoadOrder } from "./orders.ts";
import { mainThreadTime, ownMemory } from "./processor-time.ts";
import { median } from "./ratios.ts";
import { createRole } from "./role-session.ts";
import { inParallel } from "./team.ts";
import { VaultRegion } from "./vault-region.ts";

export const environmentLoads: readonly PairedLoad[] = [
  { name: "env-reads", usesVault: true, measure: measureReads },
  { name: "env-changes", measure: measureAmidChanges },
  { name: "env-cpu", measure: measureCpu },
  { name: "env-audit-size", measure: measureAuditSize },
  { name: "env-fleet", usesVault: true, measure: measureFleet },
  { name: "env-memory", usesVault: true, measure: measureMemory },
  { name: "env-audit-off", usesVault: true, measure: printWithSettingOff },
];

const fleet = { sessions: 2_000, addresses: 20 };
/** The AWS SDK for JavaScript retries a throttled call like this by default. */
const sdkRetries = { attempts: 3, firstMs: 500, mostMs: 20_000 };

export async function measureLoads(loads: readonly PairedLoad[], means: Means): Promise<Reached> {
  // Reads and connections keep their default limits.
  const build = {
    LocalFleet,
    limits: { requestsPerSecond: { access: 1_000_000, encryption: 1_000_000 } },
  };
  const settings = { compactAudit: true };
  await using region = await BenchRegion.open({ frontEnd: means.frontEnd, build, settings });
  await using vault = loads.some(({ usesVault }) => usesVault)
    ? await VaultRegion.open(region)
    : undefined;
  const setup = { ...means, region, vault };
  await fill(setup);
  const reached: Reached = {};
  for (const { name, measure } of loads) {
    console.log(`${name} …`);
    Object.assign(reached, await measure(setup));
  }
  return reached;
}

async function fill({ region, vault, workers }: Setup): Promise<void> {
  await new Contest(region, [], { workers, secrets: secrets.count }).fill();
  using client = region.client();
  for (const size of [30, 100]) {
    await defineEnvironment(client, size);
    const holder = `readers/bench/of${size}/`;
    await client.putGrant({ holder, level: "read", prefix: `bench/base${size}/` });
    const keys = Array.from({ length: size }, (_, at) => [`S${at}`, variableValue(at)] as const);
    // oxlint-disable-next-line id-denylist -- Vault's API names this field.
    await vault?.write(`secret/data/bench/of${size}`, { data: Object.fromEntries(keys) });
  }
}

async function measureReads(setup: Setup): Promise<Reached> {
  const { region, vault, workers } = setup;
  if (vault === undefined) return {};
  const ratioFor = async (size: number): Promise<number> => {
    const ours = await userReading(region, size);
    return compareRates(`reads of ${size}`, workers, ours, await atVault(vault, ours));
  };
  return { environment30: await ratioFor(30), environment100: await ratioFor(100) };
}

/** Without `compactAudit`, each source counts toward the rate limit, so this region raises it. */
async function printWithSettingOff(setup: Setup): Promise<Reached> {
  const settings = { compactAudit: false };
  await using region = await BenchRegion.open({ frontEnd: setup.frontEnd, settings });
  await fill({ ...setup, region });
  await measureReads({ ...setup, region });
  return {};
}

async function measureAmidChanges({ region, workers }: Setup): Promise<Reached> {
  const [reads] = await readers(region, "changes", 100);
  const writes = { ...(await singleReads(region)), operation: "put", concurrency: 8 } as const;
  const amidChanges = await compare(
    "reads a second with other changes, and without",
    () => rate(workers, reads, writes),
    () => rate(workers, reads),
  );
  return { amidChanges };
}

async function measureCpu({ region }: Setup): Promise<Reached> {
  const [{ access }] = await readers(region, "cpu", 100);
  const { pid, endpoint } = await region.leader();
  using administrator = region.client();
  using client = new HoldfastClient({ endpoints: [endpoint], token: access.token, ca: access.ca });
  const cost = async (calls: number, call: () => Promise<unknown>): Promise<number> => {
    const before = mainThreadTime(pid);
    await inParallel(calls, call, 32);
    return ((mainThreadTime(pid) - before) * 1_000) / calls;
  };
  const single = () => cost(3_000, () => client.getSecretValue({ secretId: "bench/of100/S0" }));
  const view = () => client.getEnvironment({ name: "bench/of100/", view: "sources" });
  const first = async (): Promise<number> => {
    const costs: number[] = [];
    for (let at = 0; at < 25; at += 1) {
      await administrator.putSecretValue({
        secretId: "bench/base100/S99",
        secretString: variableValue(at),
      });
      costs.push(await cost(1, view));
    }
    return median(costs);
  };
  return {
    repeatedView: await compare(
      "µs for a repeated read, and for one secret",
      () => cost(128, view),
      single,
    ),
    firstView: await compare("µs for a first read, and for one secret", first, single),
  };
}

async function measureAuditSize({ region, workers }: Setup): Promise<Reached> {
  const [reads] = await readers(region, "audit", 100);
  const { id } = await region.leader();
  const growths: number[] = [];
  // The median leaves out the first read, and one during which the node removes an old file.
  while (growths.length < 9) {
    const before = region.auditBytes(id);
    await rate(workers, { ...reads, callsMost: 1 });
    growths.push(region.auditBytes(id) - before);
  }
  return { auditKilobytes: median(growths) / 1_000 };
}

async function measureFleet({ region, vault, workers }: Setup): Promise<Reached> {
  const orders = await readers(region, "fleet", 100, fleet.sessions);
  const bystander = await singleReads(region);
  await workers.run([{ ...bystander, callsMost: 1 }]);
  using client = region.client();
  // The change keeps the fleet from finding the environment in the cache.
  await client.putSecretValue({ secretId: "bench/of100/S0", secretString: variableValue(1) });
  const callers = orders.map(instanceOf);
  const state = { isOver: false, longestMs: 0 };
  const watch = async (): Promise<void> => {
    while (!state.isOver) {
      const { measured } = await workers.run([bystander]);
      warnOfErrors(measured);
      state.longestMs = Math.max(state.longestMs, measured.max);
    }
  };
  const [, reached] = await Promise.all([
    watch(),
    readAtOnce("Holdfast", callers).finally(() => (state.isOver = true)),
  ]);
  if (vault !== undefined) {
    const theirs = await atVault(vault, orders[0]);
    await readAtOnce(
      "Vault",
      orders.map((_, at) => instanceOf(theirs, at)),
    );
  }
  return { ...reached, bystanderSeconds: state.longestMs / 1_000 };
}

function instanceOf(order: LoadOrder, at: number): Caller {
  const access = { ...order.access, localAddress: `127.0.0.${2 + (at % fleet.addresses)}` };
  return callerOf(order.endpoints[0] ?? "", { ...order, access, isFresh: true });
}

async function readAtOnce(subject: string, callers: readonly Caller[]): Promise<Reached> {
  const begun = performance.now();
  const failures: Record<string, number> = {};
  const read = async (caller: Caller, attempt: number): Promise<boolean> => {
    const failure = await caller("get", 0);
    if (failure === undefined) return true;
    failures[failure] = (failures[failure] ?? 0) + 1;
    if (attempt === sdkRetries.attempts) return false;
    await pause(backoffMs(sdkRetries, attempt, Math.random()));
    return read(caller, attempt + 1);
  };
  const served = (await Promise.all(callers.map((each) => read(each, 1)))).filter(Boolean).length;
  const fleetSeconds = (performance.now() - begun) / 1_000;
  console.log(
    `  ${subject} served ${served} in ${fleetSeconds.toFixed(1)} s; failed attempts:`,
    failures,
  );
  // Rounding down keeps a few failures from being printed as 1.00.
  return { fleetServed: Math.floor((100 * served) / callers.length) / 100, fleetSeconds };
}

async function measureMemory({ region, vault }: Setup): Promise<Reached> {
  if (vault === undefined) return {};
  const ours = ownMemory((await region.leader()).pid);
  const theirs = ownMemory((await vault.leader()).pid);
  console.log(`  MiB of the leader, and of Vault's: ${ours.toFixed(0)}, ${theirs.toFixed(0)}`);
  return { environmentMemory: ours / theirs };
}

/** Creates a role that may read the environment of `size`, and returns an order per session. */
async function readers(
  region: BenchRegion,
  role: string,
  size: number,
  sessions = 1,
): Promise<[LoadOrder, ...LoadOrder[]]> {
  const [first, ...others] = await createRole(region, role, sessions);
  const folder = `bench/of${size}/`;
  using client = region.client();
  await client.putGrant({ holder: `role/${role}`, level: "read", prefix: folder });
  const order = { ...(await singleReads(region)), folder, concurrency: 16, perSecond: undefined };
  const orderOf = (access: Access): LoadOrder => ({ ...order, access });
  return [orderOf(first), ...others.map(orderOf)];
}

/** Like Vault's reader, this one has a stored credential. */
async function userReading(region: BenchRegion, size: number): Promise<LoadOrder> {
  const [principal, folder] = [`user/reader-${size}`, `bench/of${size}/`];
  using client = region.client();
  await client.createPrincipal({ principal });
  await client.putGrant({ holder: principal, level: "read", prefix: folder });
  const { accessKeyId = "", secretAccessKey = "" } = await client.createAccessKey({ principal });
  // The workers tell their callers apart by token.
  const { token = "" } = await client.createToken({ principal });
  const access = { ...region.access, token, accessKeyId, secretAccessKey };
  return { ...(await singleReads(region)), access, folder, concurrency: 16, perSecond: undefined };
}
