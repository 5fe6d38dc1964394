// Measures catching up while the leader serves reads: a follower so far behind that it needs a
// snapshot, and another region after a replication outage.
import type { HoldfastClient } from "../../src/client/client.ts";
import type { GrpcServer } from "../../src/core/transport/grpc/server.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { EtcdRegion } from "./etcd-region.ts";
import { fillStores } from "./fill-stores.ts";
import type { Workers } from "./load.ts";
import { secretName, valueBytes, type Access } from "./orders.ts";
import { readMeanwhile, type Meanwhile } from "./reads-meanwhile.ts";

export interface CatchUpOptions {
  readonly frontEnd: GrpcServer;
  readonly workers: Workers;
  /** The number of secrets that the lagging side has missed. */
  readonly secrets: number;
}

export interface CatchUps {
  /** A follower, by subject. */
  readonly followers: Readonly<Record<string, Meanwhile>>;
  /** Another region. */
  readonly link: Meanwhile;
}

const longMs = 600_000;
/** Capped because each secret is written twice over the network and replicated individually. */
const maxOverLink = 2_000;

export async function measureCatchUps(options: CatchUpOptions): Promise<CatchUps> {
  const followers: Record<string, Meanwhile> = {};
  {
    await using region = await BenchRegion.open({ frontEnd: options.frontEnd });
    console.log("A follower is sent a snapshot …");
    followers["holdfast"] = await measureFollower(region, options);
    await region.pauseFleet();
    await using etcd = await EtcdRegion.open(region.home);
    if (etcd !== undefined) {
      console.log("The same of etcd …");
      followers["etcd"] = await measureEtcdFollower(etcd, region.access, options);
    }
  }
  console.log("Another region catches up …");
  const secrets = Math.min(options.secrets, maxOverLink);
  return { followers, link: await measureLink({ ...options, secrets }) };
}

/** The follower needs a snapshot: the others retain fewer log entries than it has missed. */
async function measureFollower(
  region: BenchRegion,
  { workers, secrets }: CatchUpOptions,
): Promise<Meanwhile> {
  const leader = await region.leader();
  const behind = region.nodes().find(({ id }) => id !== leader.id)?.id ?? "";
  await region.fleet.stop({ kind: "node", nodeId: behind });
  await region.pauseFleet();
  const others = region.configFiles().filter((_file, at) => region.nodes()[at]?.id !== behind);
  await fillStores(others, { count: secrets, valueBytes });
  await region.resumeFleet(longMs, behind);
  const applied = async (): Promise<readonly number[]> =>
    (await region.fleet.nodes()).map(({ health }) => health?.applied ?? 0);
  const target = Math.max(...(await applied()));
  const readers = { workers, access: region.access, secrets: { first: 0, count: secrets } };
  return readMeanwhile(region, readers, {
    begin: () => region.fleet.start({ kind: "node", nodeId: behind }),
    isOver: async () => Math.min(...(await applied())) >= target,
  });
}

async function measureEtcdFollower(
  etcd: EtcdRegion,
  access: Access,
  { workers, secrets: count }: CatchUpOptions,
): Promise<Meanwhile> {
  const leader = await etcd.leader();
  const behind = etcd.nodes().find(({ id }) => id !== leader.id);
  if (behind === undefined) throw new Error("etcd has no follower.");
  process.kill(behind.pid, "SIGKILL");
  const secrets = { first: 0, count };
  const { measured } = await workers.run([
    {
      access,
      secrets,
      callsMost: count,
      face: etcd.face,
      operation: "create",
      endpoints: [leader.endpoint],
      concurrency: 64,
      timeoutMs: longMs,
      warmUpMs: 0,
      measuredMs: Infinity,
    },
  ]);
  if (measured.count < count) throw new Error("etcd did not take all writes.");
  const target = await etcd.applied(leader.id);
  const readers = { workers, access, secrets };
  return readMeanwhile(etcd, readers, {
    begin: () => etcd.recover(),
    isOver: async () => (await etcd.applied(behind.id)) >= target,
  });
}

const otherRegion = "eu-west-1";
const lanes = 16;
const introducedWithinMs = 120_000;

/** Each secret has changed once since the last contact with the other region. */
async function measureLink(options: CatchUpOptions): Promise<Meanwhile> {
  const { frontEnd, workers, secrets } = options;
  const regions = [regionName, otherRegion];
  await using region = await BenchRegion.open({ frontEnd, regions, nodesPerRegion: 1 });
  await region.fleet.introduce(introducedWithinMs);
  using client = region.client();
  const secretString = "x".repeat(valueBytes);
  const addReplicaRegions = [{ region: otherRegion }];
  await forEach(secrets, (name) => client.createSecret({ name, secretString, addReplicaRegions }));
  const other = { kind: "region", region: otherRegion } as const;
  await region.fleet.stop(other);
  await forEach(secrets, (secretId) => client.putSecretValue({ secretId, secretString }));
  const readers = { workers, access: region.access, secrets: { first: 0, count: secrets } };
  return await readMeanwhile(region, readers, {
    begin: () => region.fleet.start(other),
    isOver: () => owesNothing(client),
  });
}

async function owesNothing(client: HoldfastClient): Promise<boolean> {
  const { regions } = await client.regions("ListRegions", {});
  return regions.every(({ owed }) => owed === 0);
}

async function forEach(secrets: number, act: (name: string) => Promise<unknown>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < secrets) await act(secretName(next++));
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}
