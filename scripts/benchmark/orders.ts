// What the benchmark and its worker processes say to each other.
import type { AwsAccess } from "./aws-call.ts";

export interface Access extends AwsAccess {
  /** For gRPC. */
  readonly token: string;
  /** Set once Vault runs. */
  vaultToken?: string;
  /** For etcd, where it asks for one: in PEM. */
  readonly certificate: { readonly cert: string; readonly key: string };
}

/** `mixed`: nineteen reads to one write. `batch`: twenty secrets with one call. */
export type Operation = "create" | "get" | "put" | "batch" | "mixed";

/** One worker's share of a run. */
export interface LoadOrder {
  readonly access: Access;
  /** `echo`: a server that only sends back what it was sent (echo-floor.ts). */
  readonly face: "grpc" | "aws" | "vault" | "etcd" | "etcd-tls" | "echo";
  readonly operation: Operation;
  /** `host:port` for gRPC, a URL for AWS and Vault; calls go round them. */
  readonly endpoints: readonly string[];
  readonly concurrency: number;
  /** A call that takes longer has failed. */
  readonly timeoutMs: number;
  /** Until then nothing is counted. */
  readonly warmUpMs: number;
  /** Infinite for an order that ends with its last call. */
  readonly measuredMs: number;
  /** It ends earlier once so many were made. */
  readonly callsMost?: number | undefined;
  /** Calls begin at this rate, answered or not, and are timed from when each was due. */
  readonly perSecond?: number | undefined;
  /** What this worker creates, one after the other, or any of which it reads and writes. */
  readonly secrets: { readonly first: number; readonly count: number };
  /** Each secret is read once, in order. */
  readonly isEachOnce?: boolean;
  /** Each call opens a new TLS connection. */
  readonly isFresh?: boolean | undefined;
  /** All write to one secret, until it has so many versions; then to the next. */
  readonly writesEach?: number | undefined;
}

export interface LoadReport {
  /** Of calls that succeeded, in milliseconds, in no order. */
  readonly latencies: Float64Array;
  /** When each of them succeeded, as milliseconds since the Unix epoch. */
  readonly doneAt: Float64Array;
  readonly measuredMs: number;
  /** What else calls came to, and how often. */
  readonly errors: Readonly<Record<string, number>>;
  /** The longest a call took that failed. */
  readonly longestFailureMs: number;
}

export const valueBytes = 1_024;
/** The most that BatchGetSecretValue takes. */
export const batchSize = 20;

export function secretName(number: number): string {
  return `bench/${number}`;
}
