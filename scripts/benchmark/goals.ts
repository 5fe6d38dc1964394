// What holdfast is to reach. Nearly all are ratios within one run: no machine makes them easier.

export interface Goal {
  readonly what: string;
  readonly better: "more" | "less";
  readonly asked: number;
  readonly aim: number;
  /** Of a figure that is no ratio. */
  readonly unit?: "ms" | "s" | "MiB" | "a second";
  /** Where it is measured, if not in a full run. */
  readonly flag?: string;
}

/** How many secrets the goals of a large store are about. */
export const largeCount = 1_000_000;

const more = { better: "more" } as const;
const less = { better: "less" } as const;
const large = { ...less, flag: "--large 1000000" } as const;
const filled = { flag: "--fill 1000000" } as const;

export const goals = {
  readsOnLeader: { what: "reads on the leader : etcd", ...more, asked: 1, aim: 4 },
  readsOnAll: { what: "reads on all nodes : etcd", ...more, asked: 1.2, aim: 4 },
  certifiedReads: { what: "reads : etcd with client certificates", ...more, asked: 2, aim: 3 },
  readCost: { what: "reads for the processor time of an echo", ...more, asked: 0.6, aim: 2.5 },
  echoCost: { what: "echoes of the lean server : of grpc-js", ...more, asked: 6, aim: 8 },
  writes: { what: "writes : etcd", ...more, asked: 0.8, aim: 1.5 },
  slowWrites: { what: "p99 of those writes : etcd", ...less, asked: 1, aim: 0.5 },
  writeLatency: { what: "latency of one write : etcd", ...less, asked: 1.5, aim: 0.75 },
  readLatency: { what: "latency of one read : etcd", ...less, asked: 0.7, aim: 0.4 },
  pacedReads: { what: "p99 of reads at half of etcd's rate : etcd", ...less, asked: 1, aim: 0.5 },
  pacedWrites: { what: "p99 of writes at half of etcd's rate : etcd", ...less, asked: 1, aim: 0.5 },
  killed: { what: "silence after the leader is killed : etcd", ...less, asked: 1, aim: 0.2 },
  killedWorst: { what: "the longest such silence : etcd", ...less, asked: 1, aim: 0.2 },
  paused: { what: "silence after the leader stands still : etcd", ...less, asked: 0.7, aim: 0.4 },
  stopped: {
    what: "silence when the leader is shut down",
    ...less,
    asked: 100,
    aim: 25,
    unit: "ms",
  },
  catchUp: { what: "time for a follower to catch up : etcd", ...less, asked: 1, aim: 0.5 },
  signedReads: { what: "reads at the AWS endpoint : over gRPC", ...more, asked: 0.7, aim: 1 },
  readRate: { what: "reads on any node", ...more, asked: 20_000, aim: 40_000, unit: "a second" },
  loopDelay: {
    what: "event loop late at full load, p99.9",
    ...less,
    asked: 50,
    aim: 20,
    unit: "ms",
  },
  restart: { what: "restart with 1,000,000 secrets", ...large, asked: 10, aim: 1.8, unit: "s" },
  memory: {
    what: "most memory with 1,000,000 secrets",
    ...large,
    asked: 1_024,
    aim: 460,
    unit: "MiB",
  },
  listAll: { what: "all names of 1,000,000 secrets", ...large, asked: 4.7, aim: 2.5, unit: "s" },
  backup: { what: "backup of 1,000,000 secrets", ...large, asked: 7.8, aim: 3.3, unit: "s" },
  backupStall: { what: "event loop late in that backup", ...large, asked: 50, aim: 20, unit: "ms" },
  disk: { what: "disk for 1,000,000 secrets", ...large, asked: 1_804, aim: 1_443, unit: "MiB" },
  fill: {
    what: "1,000,000 secrets made by clients : etcd",
    ...more,
    ...filled,
    asked: 1,
    aim: 1.5,
  },
  fillGap: {
    what: "the longest silence meanwhile",
    ...less,
    ...filled,
    asked: 500,
    aim: 150,
    unit: "ms",
  },
} as const satisfies Record<string, Goal>;

export type GoalName = keyof typeof goals;

/** Nothing for what was not measured. */
export type Reached = Partial<Readonly<Record<GoalName, number | undefined>>>;
