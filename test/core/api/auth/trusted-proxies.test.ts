import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { TrustedProxies } from "../../../../src/core/api/auth/client-address.ts";

describe("the client address behind trusted proxies", () => {
  const proxies = new TrustedProxies(["10.0.0.0/24", "fd00::/8", "::ffff:10.9.9.9"]);

  const cases: [why: string, peer: string, header: string | undefined, client: string][] = [
    ["an untrusted peer", "10.0.1.1", "192.0.2.1", "10.0.1.1"],
    ["no header", "10.0.0.1", undefined, "10.0.0.1"],
    ["an empty header", "10.0.0.1", "", "10.0.0.1"],
    ["one proxy", "10.0.0.1", "192.0.2.1", "192.0.2.1"],
    ["a dual-stack socket", "::ffff:10.0.0.1", "::ffff:192.0.2.1", "192.0.2.1"],
    ["a proxy listed in its mapped form", "10.9.9.9", "192.0.2.1", "192.0.2.1"],
    ["a chain of proxies", "fd00::1", "192.0.2.1,10.0.0.2, fd00::2", "192.0.2.1"],
    ["entries that the client wrote", "10.0.0.1", "10.0.0.3, junk, 192.0.2.1", "192.0.2.1"],
    ["only proxies", "10.0.0.1", "10.0.0.3, 10.0.0.2", "10.0.0.3"],
    ["IPv4 with a port", "10.0.0.1", "192.0.2.1:4711", "192.0.2.1"],
    ["IPv6 with a port", "10.0.0.1", "[2001:DB8::1]:4711", "2001:db8::1"],
    ["an entry that is no address", "10.0.0.1", "192.0.2.1, unknown, 10.0.0.2", "10.0.0.2"],
    ["a range in place of an address", "10.0.0.1", "192.0.2.0/24", "10.0.0.1"],
    ["too long a chain", "10.0.0.1", `192.0.2.1${", 10.0.0.2".repeat(16)}`, "10.0.0.2"],
  ];
  for (const [why, peer, header, client] of cases) {
    it(`is ${client} for ${why}`, () => {
      assert.equal(proxies.clientAddress(peer, header), client);
    });
  }

  it("is the peer when no proxy is configured", () => {
    assert.equal(new TrustedProxies([]).clientAddress("127.0.0.1", "192.0.2.1"), "127.0.0.1");
  });
});
