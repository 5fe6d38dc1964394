// While a region is upgraded, our own HTTP/2 meets grpc-js at either end.
import { EventEmitter, once } from "node:events";
import { connect } from "node:tls";
import { promisify } from "node:util";
import { Metadata, Server, status, type ServerDuplexStream } from "@grpc/grpc-js";
import { afterEach, before, describe, it } from "mocha";
import assert from "node:assert/strict";
import { CallEnd } from "../../../../src/base/call-end.ts";
import { hostAndPort } from "../../../../src/base/host-and-port.ts";
import { nodeId } from "../../../../src/base/ids.ts";
import {
  responseOf,
  peerClient,
  peerLimits,
  peerMessageBytesMax,
  peerService,
  type HandOverReply,
  type HandOverRequest,
  type PeerFrame,
  type PeerHandlers,
  type PeerReply,
} from "../../../../src/core/consensus/peers/peer-service.ts";
import {
  PeerConnection,
  type Timeouts,
} from "../../../../src/core/consensus/peers/peer-connection.ts";
import {
  credentialsOf,
  nodeUri,
  trustInNode,
  type PeerCertificates,
  type PeerTrust,
} from "../../../../src/core/consensus/peers/peer-identity.ts";
import { openPeerPort } from "../../../../src/core/consensus/peers/peer-port.ts";
import { callHead } from "../../../../src/core/http2/client-call.ts";
import { Http2Client } from "../../../../src/core/http2/http2-client.ts";
import { messageHeadBytes } from "../../../../src/core/http2/grpc-call.ts";
import { peerAuthority } from "../../../support/peer-certificates.ts";
import { identityOf } from "../running-region.ts";
import { serverCredentials } from "./grpc-js-peer.ts";
import { hangMs } from "../../../support/waiting.ts";

const n1 = nodeId("n1");
const n2 = nodeId("n2");
const longest = Buffer.alloc(peerMessageBytesMax - 100, "every byte in its place");
const patient: Timeouts = { deadlineMs: hangMs, signal: undefined };
const nothing = (): void => undefined;

interface Caller {
  ask(request: HandOverRequest, patience?: Timeouts): Promise<HandOverReply>;
  /** On a stream of its own, after a greeting. */
  send(frames: readonly PeerFrame[]): void;
}

describe("a connection between nodes", () => {
  let certificates: PeerCertificates;
  let trust: PeerTrust;
  /** What the server meets. */
  const met = new EventEmitter();
  const opened: { readonly close: () => void }[] = [];

  before(async () => {
    const authority = await peerAuthority();
    certificates = await authority.issue([nodeUri(identityOf(n2), n2)]);
    trust = trustInNode(await authority.issue([nodeUri(identityOf(n1), n1)]), identityOf(n1), n2);
  });

  afterEach(() => {
    met.removeAllListeners();
    for (const each of opened.splice(0)) each.close();
  });

  function meeting<Item>(event: "frame" | "waiting" | "cancelled", count = 1): Promise<Item[]> {
    const items: Item[] = [];
    return new Promise((resolve) => {
      met.on(event, (item: Item) => {
        if (items.push(item) === count) resolve(items);
      });
    });
  }

  const HandOver: PeerHandlers["HandOver"] = (call, answer) => {
    const { operation, body } = call.request;
    if (operation === "refuse") answer({ code: status.PERMISSION_DENIED, details: "no" });
    else if (operation === "wait") {
      call.once("cancelled", () => met.emit("cancelled"));
      met.emit("waiting");
    } else answer(null, { body });
  };

  async function ourServer(): Promise<string> {
    const parts = { identity: identityOf(n2), certificates, address: "127.0.0.1:0" };
    const Exchange: PeerHandlers["Exchange"] = (call) => {
      call.start({
        onReceiveMetadata: nothing,
        onReceiveMessage: (frame: PeerFrame) => {
          if (frame.hello) call.sendMessage({}, nothing);
          else met.emit("frame", frame);
          call.startRead();
        },
        onReceiveHalfClose: nothing,
        onCancel: nothing,
      });
      call.startRead();
    };
    const handlers = {
      Exchange,
      HandOver,
      Join: nothing,
      SendSnapshot: nothing,
      Succession: nothing,
    };
    const server = await openPeerPort(parts, () => handlers);
    opened.push(server);
    return `127.0.0.1:${server.port}`;
  }

  async function grpcJsServer(): Promise<string> {
    const server = new Server();
    const Exchange = (call: ServerDuplexStream<PeerFrame, PeerReply>): void => {
      call.on("data", (frame: PeerFrame) =>
        frame.hello ? call.write({}) : met.emit("frame", frame),
      );
    };
    server.addService(peerService, { Exchange, HandOver });
    opened.push({ close: server.forceShutdown.bind(server) });
    const bind = promisify(server.bindAsync.bind(server));
    return `127.0.0.1:${await bind("127.0.0.1:0", serverCredentials(certificates))}`;
  }

  function ourCaller(address: string): Caller {
    const connection = new PeerConnection(address, trust);
    opened.push(connection);
    return {
      ask: (request, patience = patient) => connection.ask(peerService.HandOver, request, patience),
      send: (frames) => {
        const onReply = (): void => {
          for (const frame of frames) stream.send(frame, nothing);
        };
        const listener = { onReply, onEnd: nothing };
        const stream = connection.exchange({ hello: {} }, listener);
      },
    };
  }

  function grpcJsCaller(address: string): Caller {
    const client = peerClient(address, credentialsOf(trust));
    opened.push(client);
    return {
      ask: (request, { deadlineMs, signal } = patient) =>
        responseOf(deadlineMs, (options, answer) => {
          const call = client.HandOver(request, new Metadata(), options, answer);
          signal?.addEventListener("abort", call.cancel.bind(call));
        }),
      send: (frames) => {
        const stream = client.Exchange(new Metadata()).on("error", nothing);
        for (const frame of [{ hello: {} }, ...frames]) stream.write(frame);
      },
    };
  }

  for (const [ends, callerTo, server] of [
    ["from ours to ours", ourCaller, ourServer],
    ["from ours to grpc-js", ourCaller, grpcJsServer],
    ["from grpc-js to ours", grpcJsCaller, ourServer],
  ] as const) {
    describe(ends, () => {
      it("carries messages in order, the longest among many short ones", async () => {
        const entries = Array.from({ length: 300 }, (_, at) =>
          at === 100 ? longest : Buffer.from(String(at)),
        );
        const frames = meeting<PeerFrame>("frame", entries.length);

        callerTo(await server()).send(
          entries.map((entry) => ({ message: { appendRequest: { entries: [entry] } } })),
        );

        const came = (await frames).flatMap(({ message }) => message?.appendRequest?.entries ?? []);
        assert.ok(Buffer.concat(came).equals(Buffer.concat(entries)));
      });

      it("carries the longest request and reply, and a refusal", async () => {
        const caller = callerTo(await server());

        const { body } = await caller.ask({ body: longest });

        assert.ok(body && longest.equals(body));
        await assert.rejects(caller.ask({ operation: "refuse" }), {
          code: status.PERMISSION_DENIED,
        });
      });

      it("tells the server of a call that is cancelled", async () => {
        const signal = new CallEnd();
        const cancelled = meeting("cancelled");
        const asked = callerTo(await server()).ask({ operation: "wait" }, { ...patient, signal });
        await meeting("waiting");

        signal.abort();

        await assert.rejects(asked, { code: status.CANCELLED });
        await cancelled;
      });

      it("gives a call up at its deadline", async () => {
        const asked = callerTo(await server()).ask(
          { operation: "wait" },
          { ...patient, deadlineMs: 30 },
        );

        await assert.rejects(asked, { code: status.DEADLINE_EXCEEDED });
      });
    });
  }

  it("outlives thousands of calls that wait at a time and are all given up", async () => {
    const caller = ourCaller(await ourServer());
    const signal = new CallEnd();
    for (let calls = 0; calls < 2_000; calls += 1) {
      caller.ask({ operation: "wait" }, { ...patient, signal }).catch(nothing);
    }
    await meeting("waiting", 2_000);

    signal.abort();

    await assert.doesNotReject(caller.ask({}));
  });

  it("takes a frame that is full of empty messages", async () => {
    const socket = connect({ ...hostAndPort(await ourServer()), ...trust });
    const client = new Http2Client(socket, { ...peerLimits, messageBytes: 0 });
    opened.push(client);
    const head = callHead(new URL(`https://peer${peerService.Exchange.path}`));
    const body = Buffer.alloc(3_276 * messageHeadBytes);

    client.call({
      head,
      body,
      shape: "stream",
      deadlineMs: Infinity,
      onMessage: nothing,
      onEnd: nothing,
    });

    await meeting("frame", 3_276);
  });

  it("brings the answers of calls under way when it is closed, and makes no more", async () => {
    const connection = new PeerConnection(await ourServer(), trust);
    const asked = connection.ask(peerService.HandOver, {}, patient);

    connection.close();

    await assert.doesNotReject(asked);
    await assert.rejects(connection.ask(peerService.HandOver, {}, patient));
  });

  it("finds nobody at a port that cannot be, and throws nothing", async () => {
    await assert.rejects(ourCaller("127.0.0.1:99999").ask({}), { code: status.UNAVAILABLE });
  });

  it("is not made with TLS 1.2", async () => {
    const address = hostAndPort(await ourServer());
    const socket = connect({ ...address, ...certificates, maxVersion: "TLSv1.2" });

    await assert.rejects(once(socket, "secureConnect"), { code: /PROTOCOL_VERSION/ });
  });

  it("is ended by the server when its caller answers no ping", async () => {
    const socket = connect({ ...hostAndPort(await ourServer()), ...trust });

    await once(socket.resume(), "close");
  });
});
