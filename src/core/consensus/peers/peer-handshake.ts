// The peer handshake: which callers are accepted, and what they must send first. Only one process
// may speak for a node; two, as from a cloned disk, could vote twice in a term.
import type { NodeId } from "../../../base/ids.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import { counterOf, type Fields } from "../../storage/codecs/internal-codec.ts";
import { addressesFrom, siteFrom } from "../../storage/codecs/member-fields.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import { peerProtocol } from "./peer-service.ts";

export const notANode = "the certificate does not belong to a node of this cluster";

/**
 * How this node classifies a caller. `known`: not a member here, but this node may be behind, so it
 * accepts the caller's messages (thesis 4.1: the sender's configuration governs). `stranger`: has a
 * certificate, but the live leader has not reported it as a member. `removed`: permanently removed.
 */
export type CallerStanding = "member" | "known" | "stranger" | "removed";

/** The reason to reject a caller whose standing is not in `wanted`; undefined if it is. */
export function callerProblem(
  standingOf: (node: NodeId) => CallerStanding,
  caller: NodeId | undefined,
  wanted: readonly CallerStanding[],
): string | undefined {
  if (caller === undefined) return notANode;
  const standing = standingOf(caller);
  if (wanted.includes(standing)) return undefined;
  return standing === "removed"
    ? `node "${caller}" was removed from this region`
    : `node "${caller}" is not a node of this region`;
}

/** What a node advertises in its handshake. */
export interface PeerHandshake {
  readonly addresses: MemberAddresses;
  /** The feature level that its release supports. */
  readonly featureLevel: number;
  readonly site?: string | undefined;
}

/** Undefined if the handshake advertises no addresses. */
export function handshakeFrom({
  addresses,
  featureLevel,
  site,
}: Fields<"Hello">): PeerHandshake | undefined {
  if (!addresses) return undefined;
  const level = counterOf(featureLevel, "a feature level");
  return { addresses: addressesFrom(addresses), featureLevel: level, ...siteFrom(site) };
}

/** Whether all three addresses have the form `host:port`, with a host of at most 255 characters. */
export function isReachable({ peer, grpc, https }: MemberAddresses): boolean {
  return [peer, grpc, https].every((address) => /^\S{1,255}:\d{1,5}$/.test(address));
}

export function handshakeProblem(
  identity: NodeIdentity,
  caller: NodeId,
  hello: Fields<"Hello"> | null | undefined,
): string | undefined {
  if (!hello) return "the first frame is not a handshake";
  if (hello.clusterId !== identity.clusterId) {
    return `node "${caller}" belongs to another cluster: check its clusterId`;
  }
  if (hello.from !== caller) {
    return `node "${caller}" identifies itself as "${hello.from ?? ""}": its certificate and nodeId must match`;
  }
  if (hello.to !== identity.nodeId) {
    return `node "${caller}" expected node "${hello.to ?? ""}" at this address: check the peer addresses`;
  }
  if (hello.protocol !== peerProtocol) {
    return `node "${caller}" uses an incompatible peer protocol version`;
  }
  if (hello.addresses && !isReachable(addressesFrom(hello.addresses))) {
    return `node "${caller}" advertises an invalid address: expected host:port`;
  }
  return undefined;
}

interface Speaker {
  readonly incarnation: string;
  streams: number;
}

export class PeerSpeakers {
  readonly #speakers = new Map<NodeId, Speaker>();

  /**
   * Registers a stream of a node's process until the returned `end` is called. Returns undefined
   * while another process has a stream open for that node. A dead process has none: its connections
   * close with it, or about two seconds later if the whole machine is gone.
   */
  begin(node: NodeId, incarnation: string): { readonly end: () => void } | undefined {
    const known = this.#speakers.get(node);
    if (known !== undefined && known.incarnation !== incarnation) return undefined;
    const speaker = known ?? { incarnation, streams: 0 };
    speaker.streams += 1;
    this.#speakers.set(node, speaker);
    let isOver = false;
    return {
      end: () => {
        if (isOver) return;
        isOver = true;
        speaker.streams -= 1;
        if (speaker.streams === 0) this.#speakers.delete(node);
      },
    };
  }
}
