// The peer handshake: which callers are accepted, and what they must send first. Only one process
// may speak for a node; two, as from a cloned disk, could vote twice in a term.
import type { NodeId } from "../../base/ids.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import { counterOf, type Fields } from "../../storage/codecs/internal-codec.ts";
import { addressesFrom } from "../../storage/codecs/member-fields.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import { peerProtocol } from "./peer-service.ts";

export const notANode = "the certificate does not belong to a node of this cluster";

/**
 * What a node is to this one. `known`: no member as far as this node can tell, which may be behind,
 * so it is heard like one (thesis 4.1: the sender's configuration governs). `stranger`: it has a
 * certificate, and a leader that is heard says nothing of it. `removed`: it never comes back.
 */
export type CallerStanding = "member" | "known" | "stranger" | "removed";

/** Why a caller may not do what takes one of these standings. */
export function objectionToCaller(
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

/** What a node says of itself when it calls. */
export interface PeerGreeting {
  readonly addresses: MemberAddresses;
  /** What its release knows. */
  readonly featureLevel: number;
}

/** Nothing of a node that does not say where it is reached. */
export function greetingFrom({
  addresses,
  featureLevel,
}: Fields<"Hello">): PeerGreeting | undefined {
  if (!addresses) return undefined;
  const level = counterOf(featureLevel, "a feature level");
  return { addresses: addressesFrom(addresses), featureLevel: level };
}

/** Whether a node can be reached there: three times `host:port`, as long as a name can be. */
export function isReachable({ peer, grpc, https }: MemberAddresses): boolean {
  return [peer, grpc, https].every((address) => /^\S{1,255}:\d{1,5}$/.test(address));
}

export function objectionToGreeting(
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
   * Whether the process may speak as the node, until `end` of what is given back: nothing while
   * another one has a stream open. One that died has none: its connections end with it, and those
   * of a machine that is gone do two seconds later.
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
