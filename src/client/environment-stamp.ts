// Decides whether a running client keeps the environment that it has, or takes the one that it has
// just read. It never mixes the two, because variables that changed together belong together.
import type {
  GetEnvironmentResponse,
  GetSecretValueResponse,
} from "../generated/public-contract.ts";

export interface Stamp {
  /** The time of the last change, deletions included, in epoch milliseconds. */
  readonly changedAt: number;
  /** The cluster that served this state. */
  readonly clusterId: string | undefined;
  /** The ARN suffixes of the secrets that were read, which replicas share with their primary. */
  readonly suffixes: readonly string[];
  /** Whether the client has already kept this state in place of an older one. */
  isKept?: boolean;
}

/** Returns undefined for a stored secret. */
export function stampOfValue(response: GetSecretValueResponse): Stamp | undefined {
  const { environment, createdDate: changedAt = 0, arn = "" } = response;
  return environment && { changedAt, clusterId: environment.clusterId, suffixes: [arn.slice(-6)] };
}

export function stampOfSources(response: GetEnvironmentResponse): Stamp | undefined {
  const { changedDate: changedAt, clusterId, folders, used } = response;
  const secrets = [...used, ...folders.flatMap((each) => each.secrets)];
  const suffixes = secrets.flatMap(({ arn }) => arn?.slice(-6) ?? []);
  return changedAt === undefined ? undefined : { changedAt, clusterId, suffixes };
}

/** Whether the client keeps `held` rather than take `read`. Records the decision in `held`. */
export function keepsEnvironment(held: Stamp | undefined, read: Stamp | undefined): boolean {
  if (held === undefined || read === undefined) return false;
  // One cluster's reads are linearizable, although an import can move its dates backwards.
  if (held.clusterId === read.clusterId && held.isKept !== true) return false;
  // Two regions may have unrelated environments of the same name.
  const isRelated =
    read.suffixes.length === 0 || read.suffixes.some((each) => held.suffixes.includes(each));
  // A region may have a replica of the secret that changed last, and lack others.
  const lead = held.changedAt - read.changedAt || held.suffixes.length - read.suffixes.length;
  held.isKept = isRelated && lead > 0;
  return held.isKept;
}
