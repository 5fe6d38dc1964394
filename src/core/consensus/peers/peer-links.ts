// The links to all peers. They open and close as the region's membership changes, and connect to
// each node's last known address.
import type { NodeId } from "../../../base/ids.ts";
import { certificatesIn, hasIssued } from "../../crypto/certificate-text.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import { hasSameAddresses } from "../../machine/membership.ts";
import type { StateView } from "../../machine/state-view.ts";
import { members } from "../../raft/configuration.ts";
import type { AddressBook } from "../../storage/codecs/member-fields.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import { type Dismissal, PeerLink } from "./peer-link.ts";
import type { PeerHandshake } from "./peer-handshake.ts";
import { trustInNode, type OnHandshakeFailure, type PeerCertificates } from "./peer-identity.ts";

export interface PeerLinksDeps {
  readonly identity: NodeIdentity;
  readonly certificates: PeerCertificates;
  readonly incarnation: string;
  readonly ownAddresses: MemberAddresses | undefined;
  readonly featureLevel: number;
  readonly site?: string | undefined;
  /** Addresses from the configuration or the join, tried in turn with the stored ones. */
  readonly given: ReadonlyMap<NodeId, string>;
  readonly view: Pick<StateView, "configuration" | "member" | "removedNode">;
  /** Peer addresses saved when this node last ran. */
  readonly book: AddressBook;
  /** Called when peer addresses change, to persist them. */
  readonly onBook: (book: AddressBook) => void;
  readonly onBroken: (peer: NodeId) => void;
  readonly onRemoved: (dismissal: Dismissal) => void;
  readonly onHandshakeFailure?: OnHandshakeFailure | undefined;
}

/**
 * The most non-members that get a link. This node's membership may be stale, so it must still
 * respond to them. Each certificate accounts for at most one.
 */
const strangersMax = 32;

interface Way {
  readonly address: string;
  readonly link: PeerLink;
}

export class PeerLinks {
  readonly #deps: PeerLinksDeps;
  readonly #ways = new Map<NodeId, Way>();
  /** The latest handshake of each node since this process started: the freshest source. */
  readonly #greeted = new Map<NodeId, PeerHandshake>();
  readonly #suspended = new Set<NodeId>();
  #book: AddressBook;
  #isClosed = false;

  constructor(deps: PeerLinksDeps) {
    this.#deps = deps;
    this.#book = deps.book;
    // No connection may rest on a CA that is dropped later. A mere renewal keeps them all.
    let authorities = authoritiesOf(deps.certificates);
    deps.certificates.onReplaced?.(() => {
      const former = authorities;
      authorities = authoritiesOf(deps.certificates);
      if (authorities !== former) for (const { link } of this.#ways.values()) link.reconnect();
    });
  }

  get(peer: NodeId): PeerLink | undefined {
    return this.#ways.get(peer)?.link;
  }

  /** The peers whose address refused the last connection attempt. */
  gone(): readonly NodeId[] {
    return [...this.#ways].filter(([, { link }]) => link.isRefused).map(([peer]) => peer);
  }

  /** A node's addresses: from its handshake, else from the state, else from the address book. */
  addressesOf(node: NodeId): MemberAddresses | undefined {
    return (
      this.#greeted.get(node)?.addresses ??
      this.#deps.view.member(node)?.addresses ??
      this.#book.get(node)
    );
  }

  /** The node's latest handshake since this process started. */
  greetingOf(node: NodeId): PeerHandshake | undefined {
    return this.#greeted.get(node);
  }

  /** Records an accepted handshake, and updates the links if it brings new addresses. */
  onHandshake(node: NodeId, handshake: PeerHandshake): void {
    const before = this.#greeted.get(node);
    if (!this.#isMember(node) && before === undefined && this.#countStrangers() >= strangersMax) {
      return;
    }
    this.#greeted.set(node, handshake);
    const wasSuspended = this.#suspended.delete(node);
    if (
      wasSuspended ||
      before === undefined ||
      !hasSameAddresses(before.addresses, handshake.addresses)
    ) {
      this.refresh();
    }
  }

  /** Sends nothing to a node until its next accepted handshake, so that it reports no leader. */
  suspend(node: NodeId): void {
    if (!this.#ways.has(node)) return;
    this.#suspended.add(node);
    this.refresh();
  }

  /** Called whenever the members or their addresses may have changed. */
  refresh(): void {
    if (this.#isClosed) return;
    const wanted = this.#wanted();
    for (const [peer, { address, link }] of this.#ways) {
      if (wanted.get(peer) === address) continue;
      link.close();
      this.#ways.delete(peer);
      // Messages in flight on the old link are lost, whether or not a new link replaces it.
      this.#deps.onBroken(peer);
    }
    for (const [peer, address] of wanted) {
      if (!this.#ways.has(peer)) this.#ways.set(peer, { address, link: this.#open(peer, address) });
    }
    this.#remember([...wanted.keys()]);
  }

  close(): void {
    this.#isClosed = true;
    for (const { link } of this.#ways.values()) link.close();
  }

  #wanted(): ReadonlyMap<NodeId, string> {
    const { view, given, identity } = this.#deps;
    const configuration = view.configuration();
    const nodes = new Set([...members(configuration), ...this.#greeted.keys()]);
    // A new node has no configuration yet, so it uses the given and saved peers.
    if (configuration.voters.size === 0) {
      for (const node of [...given.keys(), ...this.#book.keys()]) nodes.add(node);
    }
    const wanted = new Map<NodeId, string>();
    for (const node of nodes) {
      if (node === identity.nodeId || view.removedNode(node) !== undefined) continue;
      if (this.#suspended.has(node)) continue;
      const address = this.addressesOf(node)?.peer ?? given.get(node);
      if (address !== undefined) wanted.set(node, address);
    }
    return wanted;
  }

  #remember(nodes: readonly NodeId[]): void {
    const book = new Map<NodeId, MemberAddresses>();
    for (const node of nodes) {
      const addresses = this.addressesOf(node);
      if (addresses !== undefined) book.set(node, addresses);
    }
    if (hasSameEntries(book, this.#book)) return;
    this.#book = book;
    this.#deps.onBook(book);
  }

  #open(peer: NodeId, address: string): PeerLink {
    const { identity, certificates, given } = this.#deps;
    // Either may be stale: all nodes may have moved at once, or the configuration may be old.
    const configured = this.#greeted.has(peer) ? undefined : given.get(peer);
    return new PeerLink({
      ...this.#deps,
      peer,
      address,
      otherAddress: configured === address ? undefined : configured,
      trust: trustInNode(certificates, identity, peer),
    });
  }

  #isMember(node: NodeId): boolean {
    return members(this.#deps.view.configuration()).has(node);
  }

  #countStrangers(): number {
    return [...this.#greeted.keys()].filter((node) => !this.#isMember(node)).length;
  }
}

/** Changes with the trusted CAs, and with the one among them that issued the node's certificate. */
function authoritiesOf({ ca, cert }: PeerCertificates): string {
  const [own] = certificatesIn(cert);
  return `${certificatesIn(ca).findIndex((each) => own && hasIssued(each, own))} ${ca}`;
}

function hasSameEntries(one: AddressBook, other: AddressBook): boolean {
  if (one.size !== other.size) return false;
  return [...one].every(([node, addresses]) => {
    const others = other.get(node);
    return others !== undefined && hasSameAddresses(addresses, others);
  });
}
