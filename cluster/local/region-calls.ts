// The calls that the supervisor and the cluster commands make to a region. Like any client, they
// use the public API, with the administrator's token.
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { HoldfastClient } from "../../src/client/client.ts";
import { HoldfastError } from "../../src/client/call-errors.ts";
import type { ClusterNode } from "./cluster-file.ts";
import { readEnvFile } from "./env-file.ts";
import type { NodeStart } from "./node-config.ts";
import { regionPlaces } from "./places.ts";

/** The role a new node should end up with. A `learner` is not promoted automatically. */
export type Becoming = "voter" | "learner";

/** A region and its nodes. Only those with a process ID are called. */
export interface CalledRegion {
  readonly name: string;
  readonly nodes: readonly Pick<ClusterNode, "pid" | "grpc">[];
}

const timeoutMs = 3_000;
const changeMs = 30_000;

/** Creates a join token for a node. Throws a `HoldfastError`. */
export async function inviteNode(
  home: string,
  region: CalledRegion,
  { nodeId, becomes }: { readonly nodeId: string; readonly becomes: Becoming },
): Promise<NodeStart> {
  using client = clientOf(home, region, timeoutMs);
  const learner = becomes === "learner";
  const { token = "", through } = await client.inviteMember({ nodeId, learner });
  return { kind: "join", token, through: [...through] };
}

/** The member IDs according to the leader. Throws a `HoldfastError`. */
export async function memberIds(home: string, region: CalledRegion): Promise<ReadonlySet<string>> {
  using client = clientOf(home, region, timeoutMs);
  const { members } = await client.listMembers();
  return new Set(members.flatMap(({ nodeId }) => nodeId ?? []));
}

/**
 * Peers two regions, unless they are already peered or one is on hold after a restore. Throws a
 * `HoldfastError`, for example while one of them is not ready.
 */
export async function introduceRegions(
  home: string,
  one: CalledRegion,
  other: CalledRegion,
): Promise<void> {
  using host = clientOf(home, one, changeMs);
  using guest = clientOf(home, other, changeMs);
  const [here, there] = await Promise.all([host, guest].map((each) => each.listRegions({})));
  const isKnown = (known: typeof here, wanted: typeof there): boolean =>
    known?.regions.some(({ clusterId }) => clusterId === wanted?.clusterId) === true;
  if (isKnown(here, there) && isKnown(there, here)) return;
  const statuses = await Promise.all([host, guest].map((each) => each.clusterStatus()));
  if (statuses.some(({ hold }) => hold !== undefined)) return;
  const { ticket = "" } = await host.inviteRegion({});
  await guest.joinRegion({ ticket });
}

const retryMs = 200;

/** Replaces a member once its replacement has caught up. Throws a `HoldfastError`. */
export async function replaceNode(
  home: string,
  region: CalledRegion,
  change: { readonly nodeId: string; readonly replacementId: string; readonly withinMs: number },
): Promise<void> {
  using client = clientOf(home, region, changeMs);
  const { nodeId, replacementId, withinMs } = change;
  const end = performance.now() + withinMs;
  for (;;) {
    try {
      await client.replaceMember({ nodeId, replacementId });
      return;
    } catch (error) {
      if (!isEarly(error) || performance.now() > end) throw error;
      await pause(retryMs);
    }
  }
}

/** The new node has not joined yet, is behind, or another change has to end first. */
function isEarly(error: unknown): boolean {
  if (!(error instanceof HoldfastError)) return false;
  return ["unknown_node", "learner_behind", "membership_changing", "no_leader"].includes(
    error.code,
  );
}

function clientOf(home: string, { name, nodes }: CalledRegion, deadlineMs: number): HoldfastClient {
  const places = regionPlaces(home, name);
  return new HoldfastClient({
    endpoints: nodes.filter(({ pid }) => pid !== null).map(({ grpc }) => grpc),
    token: readEnvFile(places.envFile)["HOLDFAST_TOKEN"] ?? "",
    ca: readFileSync(places.clientCa.cert, "utf8"),
    deadlineMs,
  });
}
