// How the members of `holdfast server auto` find each other: two calls on the region port.
//
//   POST /hello    a nonce → the member's state, with the region's CA if it has one
//   POST /invite   to the leader, over a connection verified by that CA → a join token
//
// The cluster secret is never sent. A request carries a MAC, and the response to `hello` carries a
// MAC over the caller's nonce and the state, so it needs no verified connection and cannot be
// replayed. The state names its member's address, so one member cannot pass for another.
import * as z from "zod";
import { textOf, utf8 } from "../../base/bytes.ts";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { systemEntropy } from "../../base/entropy.ts";
import { hostAndPort } from "../../base/host-and-port.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { ClusterSecret, minClusterSecretLength } from "../../core/crypto/cluster-secret.ts";
import type { LinkCallReceived } from "../../features/replication/api.ts";
import { addressesAt } from "../config/node-directory.ts";
import { post, RejectedCall, trustingNodesOf } from "./region-port.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** A member with an empty directory, which waits to bootstrap or join a region. */
export interface EmptyState {
  readonly kind: "empty";
  /** Its advertised host and base port. */
  readonly address: string;
  readonly region: string;
  readonly account: string;
  readonly members: readonly string[];
  /** Random. The same value in two responses means that it had no data in between. */
  readonly waitId: string;
  /** What its own backup destination holds. In Kubernetes, each member may have another. */
  readonly backups?: EarlierBackups;
  /** Whether its `--restore-from` names the newest of those backups, or their destination. */
  readonly canRestore?: boolean;
}

export interface EarlierBackups {
  /** The newest scheduled backup of the region. Names sort by time. */
  readonly newest?: Readonly<Record<"name" | "location" | "clusterId", string>> | undefined;
  /** Why the destination cannot be used. */
  readonly problem?: string;
}

export interface RunningState {
  readonly kind: "running";
  readonly address: string;
  readonly region: string;
  readonly account: string;
  readonly clusterId: string;
  /** Absent until a new region has created its CA and its first user. */
  readonly ca: string | undefined;
  readonly isLeader: boolean;
  /** An unsealed voter that has caught up with a leader. */
  readonly isReady: boolean;
  /** It received a stop signal, and is checking whether the region can spare it. */
  readonly isWaitingToStop: boolean;
}

export type MemberState =
  | EmptyState
  | RunningState
  | { readonly kind: "unknown"; readonly address: string; readonly problem: string };

const helloMs = 3_000;
const maxRequestBytes = 2_048;

const signedSchema = z.object({ message: z.string(), mac: z.string() });
const inviteSchema = z.object({ address: z.string(), position: z.int().min(0).max(99) });

/** `position` is the caller's in the list of members. */
export type InviteRequest = z.infer<typeof inviteSchema>;

/** `-` is standard input. Throws `ConfigurationError`. */
export function readClusterSecret(file: string): ClusterSecret {
  let text: string;
  try {
    text = readTextFile(file === "-" ? 0 : file, maxFileBytes.token).trim();
  } catch (cause) {
    throw new ConfigurationError(
      `Cannot read the cluster secret in ${file} (${readFailure(cause)}): check --cluster-secret-file`,
      { cause },
    );
  }
  if (text.length >= minClusterSecretLength) return new ClusterSecret(text);
  throw new ConfigurationError(
    `The cluster secret in ${file} has fewer than ${minClusterSecretLength} characters: ` +
      'generate one with "openssl rand -hex 32"',
  );
}

/** The state of the member whose host and base port are `address`. Never throws. */
export async function memberState(address: string, secret: ClusterSecret): Promise<MemberState> {
  const state = await stateAt(address, secret);
  if (state.address === address) return state;
  return { kind: "unknown", address, problem: `leads to the member ${state.address}` };
}

/** Like `memberState`, but accepts any member that responds at `address`, as through a tunnel. */
export async function stateAt(address: string, secret: ClusterSecret): Promise<MemberState> {
  const nonce = systemEntropy.uuid();
  const options = { rejectUnauthorized: false, signal: AbortSignal.timeout(helloMs) };
  let response: string;
  try {
    const request = signed(secret, ["hello"], nonce);
    response = await post(regionPortOf(address), { ...options, path: "/hello" }, request);
  } catch (error) {
    return { kind: "unknown", address, problem: problemOf(error) };
  }
  const state = verified(secret, ["state", nonce], response);
  if (state !== undefined) return JSON.parse(state) as MemberState;
  return { kind: "unknown", address, problem: "did not prove that it has the cluster secret" };
}

/** Throws `RefusedError`. */
export async function serveHello(
  received: LinkCallReceived,
  secret: ClusterSecret,
  state: () => EmptyState | Promise<RunningState>,
): Promise<Uint8Array> {
  const nonce = await verifiedRequest(received, secret, ["hello"]);
  return utf8(signed(secret, ["state", nonce], JSON.stringify(await state())));
}

/** Returns a join token without addresses. Throws `RejectedCall`, and network errors. */
export function requestInvite(
  leader: { readonly address: string; readonly ca: string },
  secret: ClusterSecret,
  request: InviteRequest,
): Promise<string> {
  const body = signed(secret, ["invite", leader.ca], JSON.stringify(request));
  const options = { ...trustingNodesOf(leader.ca), path: "/invite" };
  return post(regionPortOf(leader.address), options, body);
}

/** Throws `RefusedError`. */
export async function readInvite(
  received: LinkCallReceived,
  secret: ClusterSecret,
  ca: string,
): Promise<InviteRequest> {
  return inviteSchema.parse(JSON.parse(await verifiedRequest(received, secret, ["invite", ca])));
}

export function regionPortOf(address: string): string {
  return addressesAt(hostAndPort(address)).region;
}

function signed(secret: ClusterSecret, context: readonly string[], message: string): string {
  return JSON.stringify({ message, mac: secret.mac([...context, message]) });
}

function verified(
  secret: ClusterSecret,
  context: readonly string[],
  text: string,
): string | undefined {
  try {
    const { message, mac } = signedSchema.parse(JSON.parse(text));
    return secret.verify([...context, message], mac) ? message : undefined;
  } catch {
    return undefined;
  }
}

async function verifiedRequest(
  { readBody }: LinkCallReceived,
  secret: ClusterSecret,
  context: readonly string[],
): Promise<string> {
  using body = await readBody(maxRequestBytes);
  const message = verified(secret, context, textOf(body.bytes) ?? "");
  if (message === undefined) throw refuseCall("join_token_refused", { reason: "unknown" });
  return message;
}

function problemOf(error: unknown): string {
  if (!(error instanceof RejectedCall)) {
    const { code = "no response" } = error as NodeJS.ErrnoException;
    return `is unreachable (${code === "ABORT_ERR" ? "timed out" : code})`;
  }
  return error.refusal?.code === "join_token_refused"
    ? "has a different cluster secret"
    : `does not respond like ${quotedCommand("server auto")} (${error.message})`;
}
