// New certificates are put in the place of old ones while callers and nodes speak: real sockets,
// real handshakes.
import { once } from "node:events";
import { Agent, request } from "node:https";
import { connect, type TLSSocket } from "node:tls";
import { Metadata } from "@grpc/grpc-js";
import { after, afterEach, before, describe, it } from "mocha";
import assert from "node:assert/strict";
import {
  createAuthority,
  issuePeerLeaf,
  issueServerLeaf,
  openAuthority,
  type Authority,
  type PemPair,
} from "../../../cluster/local/certificates.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { nodeId } from "../../../src/base/ids.ts";
import {
  responseOf,
  peerClient,
  peerService,
  type HandOverReply,
} from "../../../src/core/consensus/peers/peer-service.ts";
import { PeerConnection } from "../../../src/core/consensus/peers/peer-connection.ts";
import { credentialsOf, trustInNode } from "../../../src/core/consensus/peers/peer-identity.ts";
import { openPeerPort, type PeerPort } from "../../../src/core/consensus/peers/peer-port.ts";
import {
  nodeCertificates,
  type NodeCertificates,
} from "../../../src/node/certificates/live-certificates.ts";
import { listenTls } from "../../../src/core/transport/grpc/listen.ts";
import { listenHttps, type HttpsListener } from "../../../src/core/transport/https/listen.ts";
import { defaultConnectionLimits } from "../../../src/core/transport/tls-connections.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { identityOf } from "../../core/consensus/running-region.ts";
import { RememberingLog, written } from "./written-certificates.ts";
import { hangMs } from "../../support/waiting.ts";

interface Issuer {
  readonly pem: string;
  readonly authority: Authority;
}

async function issuer(name: string): Promise<Issuer> {
  const pair = await createAuthority(name);
  return { pem: pair.cert, authority: await openAuthority(pair) };
}

function peerLeaf({ authority }: Issuer, node: string): Promise<PemPair> {
  const { clusterId, region } = identityOf(nodeId(node));
  return issuePeerLeaf(authority, { clusterId, region, nodeId: node });
}

describe("certificates that are replaced while the node runs", () => {
  let old: Issuer;
  let next: Issuer;
  let folders: readonly TemporaryFolder[];
  let certificates: NodeCertificates | undefined;
  let https: HttpsListener | undefined;
  const peers: PeerPort[] = [];

  before(async () => {
    [old, next] = await Promise.all([issuer("old"), issuer("next")]);
    folders = await Promise.all([temporaryFolder(), temporaryFolder(), temporaryFolder()]);
  });

  afterEach(async () => {
    certificates?.close();
    for (const server of peers.splice(0)) server.close();
    await https?.close(0);
    https = undefined;
  });

  after(() => Promise.all(folders.map((folder) => folder[Symbol.asyncDispose]())));

  function folder(at: number): string {
    return folders[at]?.path ?? "";
  }

  async function certificatesOf(node: string, from: Issuer, at = 0): Promise<NodeCertificates> {
    const server = written(folder(2), await issueServerLeaf(from.authority, node));
    const peer = written(folder(at), { ca: from.pem, ...(await peerLeaf(from, node)) });
    const extraAuthorities = "refused";
    const tls = { server, peer: { ...peer, ca: peer.ca ?? "" }, extraAuthorities } as const;
    return nodeCertificates({ tls }, { log: new RememberingLog(), clock: systemClock });
  }

  /** The serial number of the certificate that a new connection is shown. */
  async function shown(port: number, ca: string): Promise<string> {
    const socket: TLSSocket = connect({ port, host: "127.0.0.1", ca, ALPNProtocols: ["h2"] });
    await once(socket, "secureConnect");
    const { serialNumber } = socket.getPeerCertificate();
    socket.destroy();
    return serialNumber;
  }

  it("shows callers the new one from then on, and goes on with those who are there", async () => {
    certificates = await certificatesOf("n1", old);
    https = await listenHttps({
      host: "127.0.0.1",
      port: 0,
      tls: certificates.server,
      routes: new Map(),
      otherwise: (_request, response) => {
        response.end("here");
      },
    });
    const { port } = https;
    const agent = new Agent({ keepAlive: true, maxSockets: 1, ca: old.pem });
    const ask = async (through: Agent): Promise<string> => {
      const asked = request({ port, host: "127.0.0.1", agent: through }).end();
      const [response] = (await once(asked, "response")) as [NodeJS.ReadableStream];
      response.resume();
      await once(response, "end");
      return (asked.reusedSocket ? "again on " : "on ") + String(asked.socket?.localPort);
    };
    const first = await ask(agent);

    written(folder(2), await issueServerLeaf(next.authority, "n1"));
    certificates.look();

    assert.equal(await ask(agent), `again ${first}`);
    // Who trusts only the old authority is not shown its certificate any more, nor a session of it.
    const late = new Agent({ ca: old.pem });
    await assert.rejects(ask(late), { code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" });
    await ask(new Agent({ ca: next.pem }));
    agent.destroy();
  });

  it("does the same on the port for gRPC", async () => {
    certificates = await certificatesOf("n1", old);
    const { server: tls } = certificates;
    const listener = await listenTls(
      { address: "127.0.0.1:0", tls, limits: defaultConnectionLimits },
      { injectConnection: () => undefined },
    );
    const before = await shown(listener.port, old.pem);

    written(folder(2), await issueServerLeaf(next.authority, "n1"));
    certificates.look();

    assert.notEqual(await shown(listener.port, next.pem), before);
    await assert.rejects(shown(listener.port, old.pem));
    listener.cut();
    await listener.close();
  });

  it("lets nodes find each other again with new authorities, over the same channel", async () => {
    certificates = await certificatesOf("n1", old);
    const other = await certificatesOf("n2", old, 1);
    const port = await listenAsPeer(certificates);
    const trust = trustInNode(other.peer, identityOf(nodeId("n2")), nodeId("n1"));
    const channel = new PeerConnection(`127.0.0.1:${port}`, trust);
    const forSnapshots = peerClient(`127.0.0.1:${port}`, credentialsOf(trust));
    const ask = (): Promise<HandOverReply> =>
      channel.ask(peerService.HandOver, {}, { deadlineMs: hangMs, signal: undefined });
    assert.equal(textOf(await ask()), "n2");

    written(folder(0), { ca: next.pem, ...(await peerLeaf(next, "n1")) });
    written(folder(1), { ca: next.pem, ...(await peerLeaf(next, "n2")) });
    certificates.look();
    assert.equal(textOf(await ask()), "n2", "the connection that was open goes on");
    other.look();
    other.close();

    // The process of the peer begins again, and the channel makes a new connection.
    for (const server of peers.splice(0)) server.close();
    await assert.rejects(ask(), { code: 14 });
    await listenAsPeer(certificates, port);
    assert.equal(textOf(await ask()), "n2");
    const overGrpcJs = await responseOf<HandOverReply>(5_000, (options, answer) => {
      forSnapshots.HandOver({}, new Metadata(), options, answer);
    });
    assert.equal(textOf(overGrpcJs), "n2");
    forSnapshots.close();
    channel.close();
  });

  it("lets no node in that only the old authority knows", async () => {
    certificates = await certificatesOf("n1", old);
    const stranger = await peerLeaf(old, "n2");
    const port = await listenAsPeer(certificates);
    written(folder(0), { ca: next.pem, ...(await peerLeaf(next, "n1")) });

    certificates.look();

    const channel = new PeerConnection(
      `127.0.0.1:${port}`,
      // It trusts both, so that only the port can refuse.
      trustInNode(
        { ...stranger, ca: `${old.pem}\n${next.pem}` },
        identityOf(nodeId("n2")),
        nodeId("n1"),
      ),
    );
    const asked = channel.ask(peerService.HandOver, {}, { deadlineMs: 2_000, signal: undefined });
    await assert.rejects(asked, { code: 14 });
    channel.close();
  });

  async function listenAsPeer({ peer }: NodeCertificates, port = 0): Promise<number> {
    const identity = identityOf(nodeId("n1"));
    const parts = { identity, certificates: peer, address: `127.0.0.1:${port}` };
    const server = await openPeerPort(parts, (caller) => ({
      Exchange: () => undefined,
      SendSnapshot: () => undefined,
      Join: () => undefined,
      Succession: () => undefined,
      HandOver: (_call, answer) => {
        answer(null, { body: Buffer.from(caller ?? "nobody") });
      },
    }));
    peers.push(server);
    return server.port;
  }
});

function textOf({ body }: HandOverReply): string {
  return Buffer.from(body ?? []).toString();
}
