// Enrollment: a joining node exchanges its join token for certificates, the region's settings and,
// if the region uses a key file, the unseal key. It calls the region port, where a caller needs no
// certificate to connect:
//
//   POST /authority   the CA's certificate, which the caller checks against its token
//   POST /enroll      EnrollmentRequest → Enrolled, as JSON, over a connection verified by that CA
//
// Any member takes the request and forwards it to the leader.
import { hash } from "node:crypto";
import * as z from "zod";
import { hasSameBytes, hex, textOf, utf8 } from "../../base/bytes.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { SealKind } from "../../contract/local/node-order.ts";
import { tokenDigest } from "../../core/consensus/membership/join-admission.ts";
import type { ForwardedResponse, ForwardedRequest } from "../../core/consensus/raft-group.ts";
import { KeyringError } from "../../core/crypto/keyring-fields.ts";
import { openRootKey } from "../../core/crypto/open-keyring.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { loadUnsealKeyFile, UnsealKeyFileError } from "../../core/crypto/unseal-key-file.ts";
import type { KeyringRecord } from "../../core/keys/keyring-record.ts";
import type { JoinTokenRecord } from "../../core/machine/member-record.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import type { LinkCallReceived } from "../../features/replication/api.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  bundleOf,
  generationOf,
  openRegionAuthority,
  readAuthority,
} from "../../core/services/cluster/region-authority.ts";
import { nodeCaller } from "../../core/services/node-caller.ts";
import type { Configuration, ConfigurationFile } from "../config/config.ts";
import { copiedSettings, sharedHostNames } from "../config/region-settings.ts";
import { listKeyFiles, locateKeyFile } from "../config/named-files.ts";
import { certificateProfiles } from "./managed-certificates.ts";
import { requireLiveJoinToken } from "../../core/services/cluster/join-tokens.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

const requestSchema = z.object({
  /** The join token without its addresses. */
  credential: z.string().max(512),
  peerCsr: z.string().max(4_096),
  serverCsr: z.string().max(4_096),
  hostNames: z.array(z.string().regex(/^[\w.:[\]-]{1,253}$/)).max(64),
  /** False if the node has its own copy of the key file. */
  needsUnsealKey: z.boolean(),
});

export type EnrollmentRequest = z.infer<typeof requestSchema>;

export interface Enrolled {
  readonly peerCertificate: string;
  readonly serverCertificate: string;
  /** The CAs to trust, which may be more than the token names. */
  readonly bundle: string;
  readonly generation: number;
  /** The peer addresses of the members. */
  readonly through: readonly string[];
  readonly seal: SealKind;
  /** In hexadecimal. Absent if not requested, or if the leader has no key file that fits. */
  readonly unsealKey?: string | undefined;
  /** A joining node checks an existing key file against this. A leader of 0.9.0 sends none. */
  readonly keyCheck?: { readonly sealId: string; readonly commitment: string } | undefined;
  /**
   * The new node's identity, the settings that should be the same on every node, and `lastSeen`:
   * a node that restarts before its first log entry has no other record of the members.
   */
  readonly settings: Pick<ConfigurationFile, "clusterId" | "region" | "account" | "nodeId"> &
    Partial<ConfigurationFile>;
}

const operation = "EnrollNode";
const maxRequestBytes = 32 * 1_024;
const timeoutMs = 5_000;

export function isEnrollmentCall({ call }: Pick<LinkCallReceived, "call">): boolean {
  return call === "authority" || call === "enroll";
}

/** On the member that the joining node called. Throws `RefusedError`. */
export async function serveEnrollment(
  { group, clock, entropy }: ServiceDeps,
  { call, readBody }: LinkCallReceived,
): Promise<Uint8Array> {
  using body = await readBody(maxRequestBytes);
  const authority = readAuthority(group.view);
  if (authority === undefined) throw rejected("no_authority");
  if (call === "authority") return utf8(authority.certificate);
  const response = await group.forward({
    operation,
    body: body.bytes,
    principal: new Uint8Array(),
    requestId: entropy.uuid(),
    deadlineMs: clock.monotonicMs() + timeoutMs,
  });
  if (!response.ok) throw new RefusedError(response.refusal);
  return response.body;
}

export function isEnrollment(request: Pick<ForwardedRequest, "operation">): boolean {
  return request.operation === operation;
}

/** On the leader. Throws `RefusedError`. */
export async function enrollNode(
  configuration: Configuration,
  deps: ServiceDeps,
  forwarded: ForwardedRequest,
): Promise<ForwardedResponse> {
  const { group, keys, membership, trail } = deps;
  const request = parseRequest(forwarded.body);
  await group.readBarrier(forwarded);
  const token = validToken(deps, request.credential);
  requireLiveJoinToken(deps, token.digest);
  const [record, keyring] = [readAuthority(group.view), group.view.keyring()];
  if (record === undefined || keyring === undefined) throw rejected("no_authority");

  const { clusterId, region, account, backup, noBackups } = configuration;
  const identity = { clusterId, region, account, nodeId: token.nodeId };
  const hostNames = [...new Set([...request.hostNames, ...sharedHostNames(configuration)])];
  const profiles = certificateProfiles({ ...identity, hostNames }, configuration.tls);
  const { signRequest } = await import("../../core/crypto/certificate-authority.ts");
  const authority = await openRegionAuthority(keys, record);
  const peerCertificate = await signRequest(authority, request.peerCsr, profiles.peer);
  const serverCertificate = await signRequest(authority, request.serverCsr, profiles.server);
  if (peerCertificate === undefined || serverCertificate === undefined) {
    throw rejected("malformed_request");
  }

  await useToken(
    { deps, caller: nodeCaller(deps, configuration.nodeId, forwarded) },
    token,
    request,
  );
  const unsealKey = request.needsUnsealKey ? unsealKeyOf(configuration, keyring) : undefined;
  await trail.recordFirst("EnrollNode", [
    { nodeId: token.nodeId, hostNames, withUnsealKey: unsealKey !== undefined },
  ]);
  const lastSeen = membership
    .members()
    .members.flatMap(({ nodeId: id, addresses }) =>
      addresses ? { id, peer: addresses.peer } : [],
    );
  const enrolled: Enrolled = {
    peerCertificate,
    serverCertificate,
    bundle: bundleOf(record),
    generation: generationOf(record),
    through: lastSeen.map(({ peer }) => peer),
    seal: keyring.source?.kind ?? "key_file",
    unsealKey,
    keyCheck:
      keyring.source === undefined
        ? { sealId: keyring.sealId, commitment: hex(keyring.unsealCommitment) }
        : undefined,
    settings: {
      ...identity,
      ...copiedSettings(configuration),
      hostNames,
      lastSeen,
      backup,
      noBackups,
    },
  };
  return { ok: true, body: utf8(JSON.stringify(enrolled)) };
}

function parseRequest(body: Uint8Array): EnrollmentRequest {
  try {
    return requestSchema.parse(JSON.parse(textOf(body) ?? ""));
  } catch {
    // The parser's message would quote the token.
    throw rejected("malformed_request");
  }
}

function validToken({ group }: ServiceDeps, credential: string): JoinTokenRecord {
  const digest = tokenDigest(credential);
  const token = group.view.joinTokens().find((each) => isSameSecret(each.digest, digest));
  if (token === undefined) throw rejected(wasUsed(group.view, digest) ? "used" : "unknown");
  if (token.expiresAt <= group.stateTime()) throw rejected("expired");
  return token;
}

function wasUsed(view: StateView, digest: Uint8Array): boolean {
  return readRecord(view, recordTables.enrollment, hex(digest)) !== undefined;
}

/** Binds the token to one pair of keys, whose owner may retry after a lost response. */
function useToken(
  call: Pick<OperationCall, "deps" | "caller">,
  { digest, nodeId }: JoinTokenRecord,
  { peerCsr, serverCsr }: EnrollmentRequest,
): Promise<void> {
  const requestDigest = hash("sha256", JSON.stringify([peerCsr, serverCsr]), "buffer");
  return changeRecords(call, (records) => {
    const earlier = records.get(recordTables.enrollment, hex(digest));
    if (earlier === undefined) {
      const enrolledAt = call.deps.group.stateTime();
      records.put(recordTables.enrollment, hex(digest), { nodeId, requestDigest, enrolledAt });
    } else if (!hasSameBytes(earlier.requestDigest, requestDigest)) throw rejected("used");
  });
}

/** From the first key file that opens the region's keys: after a rekey, one may be stale. */
function unsealKeyOf(configuration: Configuration, keyring: KeyringRecord): string | undefined {
  const { clusterId, region } = configuration;
  const home = { clusterId: keyring.sealedIn ?? clusterId, region };
  for (const file of listKeyFiles(configuration)) {
    try {
      using unsealKey = loadUnsealKeyFile(locateKeyFile(configuration, file));
      openRootKey(keyring, { home, unsealKey })[Symbol.dispose]();
      return hex(unsealKey.reveal());
    } catch (error) {
      if (!(error instanceof KeyringError || error instanceof UnsealKeyFileError)) throw error;
    }
  }
  return undefined;
}

function rejected(
  reason: "unknown" | "expired" | "used" | "malformed_request" | "no_authority",
): RefusedError {
  return refuseCall("join_token_refused", { reason });
}
