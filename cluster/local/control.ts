// The protocol and client of the supervisor's socket: a request and a response, one JSON line each.
import { connect } from "node:net";
import type { ClusterNode, ClusterRegion } from "./cluster-file.ts";
import type { NodeHealth } from "./node-health.ts";
import type { StopMode } from "./node-process.ts";
import type { Becoming } from "./region-calls.ts";
import type { FleetPart } from "./shape.ts";

export type ControlRequest =
  | { readonly kind: "status" }
  | { readonly kind: "start"; readonly part: FleetPart }
  /** If `part` is the whole cluster, the supervisor also exits after it responds. */
  | { readonly kind: "stop"; readonly part: FleetPart; readonly mode: StopMode }
  /** Adds a node to a region: creates its files, gets a join token and starts it. */
  | { readonly kind: "add"; readonly region: string; readonly becomes: Becoming }
  /** Permanently stops a node that its region has removed. */
  | { readonly kind: "retire"; readonly nodeId: string };

export type ControlResponse =
  | { readonly kind: "done" }
  | { readonly kind: "status"; readonly status: FleetStatus }
  | { readonly kind: "added"; readonly nodeId: string }
  | { readonly kind: "refused"; readonly sentence: string };

/** The contents of cluster.json, plus the supervisor's runtime state. */
export interface FleetStatus {
  /** Whether a supervisor is running. */
  readonly supervised: boolean;
  readonly regions: readonly RegionStatus[];
}

export interface RegionStatus extends Omit<ClusterRegion, "nodes"> {
  readonly nodes: readonly NodeStatus[];
}

export interface NodeStatus extends ClusterNode {
  /** Null unless the node responded to the latest health check. */
  readonly health: NodeHealth | null;
  readonly restarts: number;
  /** Describes the last exit that the supervisor did not request. */
  readonly lastExit: string | null;
  /** Null while the node is healthy or deliberately not running. */
  readonly lastLogLine: string | null;
  /** Whether the node is joining its region and has not yet become a voter. */
  readonly settling: boolean;
}

/** No supervisor responds on the socket. */
export class NotSupervised extends Error {
  override readonly name = "NotSupervised";
}

/** The supervisor rejected the request. The message says why. */
export class ControlRefused extends Error {
  override readonly name = "ControlRefused";
}

/**
 * Sends a request and returns the response. After a `stop` of all nodes, waits for the supervisor
 * to exit.
 * Throws `NotSupervised` if there is no supervisor and `ControlRefused` if it rejects the request.
 */
export async function callSupervisor(
  socketPath: string,
  request: ControlRequest,
): Promise<Exclude<ControlResponse, { readonly kind: "refused" }>> {
  const line = await exchangeLines(socketPath, JSON.stringify(request));
  const response = JSON.parse(line) as ControlResponse;
  if (response.kind === "refused") throw new ControlRefused(response.sentence);
  return response;
}

function exchangeLines(socketPath: string, line: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let response = "";
    const socket = connect(socketPath);
    socket.setEncoding("utf8");
    socket.on("connect", () => socket.end(`${line}\n`));
    socket.on("data", (piece: string) => (response += piece));
    socket.on("error", () => {
      reject(new NotSupervised("The local cluster is not running."));
    });
    // The supervisor closes the connection after its response, or when it exits.
    socket.on("close", () => {
      if (response.endsWith("\n")) resolve(response);
      else {
        reject(new NotSupervised("The supervisor exited without a response. Run npm run status."));
      }
    });
  });
}
