// Join tokens and the admission of new nodes. The leader adds the node as a learner; any other
// member forwards the request. The token is checked and consumed when the entry is applied. It
// names the region's CAs, so that the new node presents it to no other server.
import { createHash, hash } from "node:crypto";
import { utf8 } from "../../../base/bytes.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import type { ChangeMembership } from "../../machine/membership.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import type { StateView } from "../../machine/state-view.ts";
import { members } from "../../raft/configuration.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import { addressesTo } from "../../storage/codecs/member-fields.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import type { PeerLink } from "../peers/peer-link.ts";
import type { JoinReply } from "../peers/peer-service.ts";
import type { WaitOptions } from "../raft-group.ts";
import type { JoinAttempt } from "../peers/peer-listener.ts";
import type { Entropy } from "../../../base/entropy.ts";
import { certificatesIn } from "../../crypto/certificate-text.ts";

export interface AdmissionDeps {
  readonly identity: NodeIdentity;
  readonly view: StateView;
  readonly state: () => RaftState;
  readonly isLeading: () => boolean;
  readonly monotonicMs: () => number;
  readonly readBarrier: (options: WaitOptions) => Promise<unknown>;
  readonly proposeChange: (
    command: ChangeMembership,
    options: WaitOptions,
  ) => Promise<CommandOutcome>;
  /** Throws `RefusedError` if the token with this digest ended along with its creator's access. */
  readonly requireLiveToken?: ((digest: Uint8Array) => void) | undefined;
  readonly linkTo: (node: NodeId) => PeerLink | undefined;
  readonly addressesOf: (node: NodeId) => MemberAddresses | undefined;
}

/** The digest under which the state stores a join token. */
export function tokenDigest(token: string): Uint8Array {
  return new Uint8Array(createHash("sha256").update(utf8(token)).digest());
}

/**
 * Throws `RefusedError`. `no_leader`, `membership_changing` and `outcome_unknown` can be retried
 * with the same token; a rejected token or node ID cannot.
 */
export async function admit(deps: AdmissionDeps, attempt: JoinAttempt): Promise<JoinReply> {
  if (!deps.isLeading()) {
    if (attempt.way === "forwarded") throw refuseCall("no_leader", {});
    return handOn(deps, attempt);
  }
  await deps.readBarrier(attempt);
  if (!isAgain(deps, attempt)) await letIn(deps, attempt);
  return { admission: { members: knownMembers(deps) } };
}

async function letIn(deps: AdmissionDeps, attempt: JoinAttempt): Promise<void> {
  const { nodeId, addresses, token } = attempt;
  if (deps.view.removedNode(nodeId) !== undefined) {
    throw refuseCall("node_removed", { node: nodeId });
  }
  deps.requireLiveToken?.(tokenDigest(token));
  const command: ChangeMembership = {
    kind: "change_membership",
    change: { addLearners: [nodeId], promote: [], remove: [] },
    newcomers: [{ nodeId, addresses, tokenDigest: tokenDigest(token) }],
  };
  const outcome = await deps.proposeChange(command, attempt);
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
}

/**
 * Whether this is a retry after a lost response: this token admitted the node, and it is still a
 * learner. A node that joins again after acknowledging entries or becoming a voter has lost its
 * data, and is rejected.
 */
function isAgain({ view, state }: AdmissionDeps, { nodeId, token }: JoinAttempt): boolean {
  const { learners } = view.configuration();
  const joinedWith = view.member(nodeId)?.joinedWith;
  const isKnown = joinedWith !== undefined && learners.has(nodeId);
  if (!isKnown || !isSameSecret(tokenDigest(token), joinedWith)) return false;
  const { role } = state();
  if (role.kind !== "leader") throw refuseCall("no_leader", {});
  if ((role.progress.get(nodeId)?.matchIndex ?? 0) > 0) {
    throw refuseCall("node_id_used", { node: nodeId });
  }
  return true;
}

async function handOn(deps: AdmissionDeps, attempt: JoinAttempt): Promise<JoinReply> {
  const leader = knownLeader(deps.state());
  const link = leader === undefined ? undefined : deps.linkTo(leader);
  if (link?.isUp !== true) throw refuseCall("no_leader", {});
  const { nodeId, token, addresses, deadlineMs } = attempt;
  const remainingMs = Math.ceil(Math.max(1, deadlineMs - deps.monotonicMs()));
  const { clusterId, region } = deps.identity;
  const request = { clusterId, region, token, remainingMs, onBehalfOf: nodeId };
  try {
    return await link.join({ ...request, addresses: addressesTo(addresses) }, remainingMs);
  } catch (cause) {
    const refusal = { code: "outcome_unknown", facts: { reason: "leader_unreachable" } } as const;
    throw new RefusedError(refusal, { cause });
  }
}

function knownMembers({ view, addressesOf }: AdmissionDeps) {
  return [...members(view.configuration())].flatMap((nodeId) => {
    const addresses = addressesOf(nodeId);
    return addresses === undefined ? [] : [{ nodeId, addresses: addressesTo(addresses) }];
  });
}

const secretBytes = 32;
const separator = ".";

/** `hfj_<secret>`, then the SHA-256 of each CA certificate; all in base64url. */
export function mintJoinToken(entropy: Pick<Entropy, "bytes">, authorities: string): string {
  // The prefix lets secret scanners find leaked tokens.
  const secret = `hfj_${Buffer.from(entropy.bytes(secretBytes)).toString("base64url")}`;
  return [secret, ...certificatesIn(authorities).map(fingerprintOf)].join(separator);
}

/**
 * The CAs that the token names, as PEM; undefined if it names only others. A token that names none
 * is left for the region to reject.
 */
export function namedAuthorities(token: string, authorities: string): string | undefined {
  const named = token.split(separator).slice(1);
  if (named.length === 0) return authorities;
  const found = certificatesIn(authorities).filter((each) => named.includes(fingerprintOf(each)));
  return found.length === 0 ? undefined : found.join("");
}

function fingerprintOf({ raw }: { readonly raw: Uint8Array }): string {
  return hash("sha256", raw, "base64url");
}
