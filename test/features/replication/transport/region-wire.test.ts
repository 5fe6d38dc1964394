import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import {
  serveLinkCall,
  type LinkCallReceived,
  isCertificateOf,
} from "../../../../src/features/replication/receiving/serve-link-call.ts";
import {
  encodeLinkResponse,
  RegionUnreachable,
} from "../../../../src/features/replication/region-wire.ts";
import { listenForRegions } from "../../../../src/features/replication/transport/listen-regions.ts";
import {
  RegionCaller,
  type RegionAddress,
} from "../../../../src/features/replication/transport/region-caller.ts";
import { fairWeather, LinkProxy } from "../../../nemesis/link-proxy.ts";
import { FleetInProcess } from "../fleet-in-process.ts";
import { assertRefused } from "../../../core/services/service-node.ts";
import { peerAuthority, type PeerCertificate } from "../../../support/peer-certificates.ts";

const america = { region: "us-east-1", clusterId: "one" };
const europe = { region: "eu-west-1", clusterId: "two" };
const uriOf = ({ region, clusterId }: typeof america): string =>
  `spiffe://holdfast/cluster/${clusterId}/region/${region}/node/n1`;
const now = epochMs(Date.UTC(2026, 0, 1));

describe("the wire between regions", () => {
  let ours: PeerCertificate;
  let theirs: PeerCertificate;
  let listener: Awaited<ReturnType<typeof listenForRegions>>;
  let caller: RegionCaller;
  let known: RegionAddress;
  const received: LinkCallReceived[] = [];
  const internalErrors: unknown[] = [];
  let answer: () => Promise<Uint8Array>;

  before(async () => {
    ours = await (await peerAuthority()).issue([uriOf(america)]);
    theirs = await (await peerAuthority()).issue([uriOf(europe)]);
    listener = await listenTo(async (call) => {
      (await call.readBody())[Symbol.dispose]();
      received.push(call);
      return answer();
    });
    caller = new RegionCaller(ours);
    known = { ...europe, authority: theirs.ca, addresses: [`127.0.0.1:${listener.port}`] };
  });

  async function listenTo(answerCall: (call: LinkCallReceived) => Promise<Uint8Array>) {
    return listenForRegions({
      host: "127.0.0.1",
      port: 0,
      certificates: theirs,
      answer: answerCall,
      onInternalError: (error) => internalErrors.push(error),
    });
  }

  after(async () => {
    caller[Symbol.dispose]();
    await listener.close();
  });

  it("brings a call and its answer, and who makes it", async () => {
    answer = () => Promise.resolve(encodeLinkResponse("offer", { sequence: 7 }));

    const { sequence } = await caller.ask(known, "offer", { owed: 3 });

    assert.equal(sequence, 7);
    assert.equal(received.at(-1)?.call, "offer");
    const certificate = received.at(-1)?.certificate;
    assert.ok(certificate !== undefined);
    assert.ok(isCertificateOf(certificate, { ...america, authority: ours.ca }, now));
  });

  it("asks the same node again when a connection that was kept breaks, and not for ever", async () => {
    answer = () => Promise.resolve(encodeLinkResponse("offer", { sequence: 7 }));
    let breaks = 0;
    await using proxy = await LinkProxy.listen(listener.port, () => (breaks-- > 0 ? 0 : 1));
    proxy.weather = { ...fairWeather, resetChance: 0.5 };
    const far = { ...known, addresses: [`127.0.0.1:${proxy.port}`] };
    await caller.ask(far, "offer", {});

    breaks = 1;
    assert.equal((await caller.ask(far, "offer", {})).sequence, 7);
    breaks = Infinity;
    await assert.rejects(caller.ask(far, "offer", {}), RegionUnreachable);
  });

  it("knows a caller by the authority that was pinned, one name, and the time", async () => {
    const certificate = new X509Certificate(ours.cert);
    const pinned = { ...america, authority: ours.ca };
    const late = epochMs(Date.UTC(2051, 0, 1));
    for (const [other, at] of [
      [{ ...pinned, authority: theirs.ca }, now],
      [{ ...pinned, authority: "none" }, now],
      [{ ...pinned, authority: ours.cert }, now],
      [{ ...pinned, region: "us-east-2" }, now],
      [{ ...pinned, clusterId: "on" }, now],
      [pinned, late],
    ] as const) {
      assert.equal(isCertificateOf(certificate, other, at), false);
    }
    const two = await (await peerAuthority()).issue([uriOf(america), uriOf(europe)]);
    const named = { ...america, authority: two.ca };
    assert.equal(isCertificateOf(new X509Certificate(two.cert), named, now), false);
  });

  it("speaks to nobody but the region it means", async () => {
    const calls = received.length;
    for (const other of [
      { ...known, authority: ours.ca },
      { ...known, region: "eu-west-2" },
      { ...known, addresses: ["127.0.0.1:1"] },
      { ...known, addresses: [] },
    ]) {
      await assert.rejects(caller.ask(other, "offer", {}), RegionUnreachable);
    }
    assert.equal(received.length, calls);
  });

  it("asks the next node where one does not lead, and tells a definite refusal", async () => {
    const [address = ""] = known.addresses;
    const twice = { ...known, addresses: ["127.0.0.1:1", address] };
    answer = () => Promise.reject(refuseCall("no_leader", {}));
    await assert.rejects(caller.ask(twice, "offer", {}), /has no leader/);
    answer = () => Promise.reject(refuseCall("region_parcel_refused", { reason: "out_of_order" }));
    await assertRefused(caller.ask(twice, "deliver", {}), "region_parcel_refused");
  });

  it("waits longer for copies to be compared than for anything else", async () => {
    const others = new RegionCaller(ours, { usualMs: 100, comparisonMs: 60_000 });
    const asked = new Promise<(answered: Uint8Array) => void>((resolve) => {
      answer = () => new Promise(resolve);
    });
    const comparison = others.ask(known, "compare", {});
    const compared = await asked;
    answer = () => new Promise(() => undefined);
    await assert.rejects(others.ask(known, "offer", {}), RegionUnreachable);

    compared(encodeLinkResponse("compare", { left: [7] }));

    assert.deepEqual((await comparison).left, [7]);
    others[Symbol.dispose]();
  });

  it("tells whoever answers that nobody waits, and whoever waits that this node stops", async () => {
    const others = new RegionCaller(ours);
    const hungUp = new Promise<void>((resolve) => {
      answer = () => {
        received.at(-1)?.signal?.addEventListener("abort", resolve);
        others[Symbol.dispose]();
        return new Promise(() => undefined);
      };
    });
    const [address = ""] = known.addresses;
    const twice = { ...known, addresses: [address, address] };
    await assert.rejects(others.ask(twice, "compare", {}), /this node is stopping/);
    await hungUp;
  });

  it("reads nothing of a stranger but a short request to get to know each other", async () => {
    const fleet = await FleetInProcess.open(europe.region);
    const { service } = fleet.region(europe.region);
    const strict = await listenTo((call) => serveLinkCall(service, call));
    const { cert, key } = ours;
    const options = { cert, key, rejectUnauthorized: false, method: "POST" };
    const answerTo = async (call: string, bytes: number): Promise<string> => {
      const headers = { "content-length": 1_048_576 };
      const sent = request(`https://127.0.0.1:${strict.port}/${call}`, { ...options, headers });
      sent.on("error", () => undefined);
      sent.flushHeaders();
      if (bytes > 0) sent.write(new Uint8Array(bytes));
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      const said = await text(response);
      sent.destroy();
      return said;
    };

    assert.match(await answerTo("deliver", 0), /region_unknown/);
    assert.match(await answerTo("join", 70_000), /request_too_large/);
    await strict.close();
  });

  it("keeps an error of its own to itself, and takes no endless body", async () => {
    answer = () => Promise.reject(new Error("a secret reason"));
    await assert.rejects(caller.ask(known, "offer", {}), (error: Error) => {
      assert.ok(error instanceof RegionUnreachable);
      return !error.message.includes("secret");
    });
    assert.equal(internalErrors.length, 1);
    const calls = received.length;
    const box = new Uint8Array(5 * 1_048_576);
    await assert.rejects(caller.ask(known, "deliver", { box }));
    assert.equal(received.length, calls);
  });
});
