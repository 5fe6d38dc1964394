// The performance targets. Each is a ratio within one run, so no machine makes them easier.

export interface Goal {
  readonly what: string;
  readonly better: "more" | "less";
  readonly target: number;
  /** The flag that measures this goal, if a full run does not. */
  readonly flag?: string;
}

const more = (what: string, target: number): Goal => ({ what, better: "more", target });
const less = (what: string, target: number): Goal => ({ what, better: "less", target });

export const goals = {
  signedReads: more("reads at the AWS endpoint, 64 in flight : Vault", 4),
  oneRead: more("reads, one at a time : Vault", 1.2),
  freshReads: more("reads with a new connection each : Vault", 1),
  signedWrites: more("writes, 64 in flight : Vault", 3.5),
  oneWrite: more("writes, one at a time : Vault", 1),
  memory: less("memory of leader and supervisor after those loads : Vault", 1.2),
  rush: more("reads of clients that start at once : Vault", 1),
  readsOnLeader: more("gRPC reads on the leader : etcd", 1),
  readsOnAll: more("gRPC reads on all nodes : etcd", 1),
  certifiedReads: more("gRPC reads : etcd with client certificates", 1),
  writes: more("gRPC writes : etcd", 0.26),
  firstReads: more("first reads after a start : etcd", 0.7),
  killed: less("time without writes after the leader is killed : etcd", 0.3),
  paused: less("time without writes after the leader is paused : etcd", 1),
  catchUp: less("time for a follower to catch up : etcd", 3),
  backup: { ...less("time for a backup : etcd's snapshot", 2), flag: "--large 1000000" },
  fill: { ...more("secrets created without a break : etcd", 0.24), flag: "--fill 1000000" },
} as const satisfies Record<string, Goal>;

export type GoalName = keyof typeof goals;

/** Undefined for what was not measured. */
export type Reached = Partial<Readonly<Record<GoalName, number | undefined>>>;
