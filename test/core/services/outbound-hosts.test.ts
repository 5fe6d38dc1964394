import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { functionAddress, mayBeAt } from "../../../src/core/services/outbound-hosts.ts";

const strict = { builtIn: [], plainOnLoopback: false, hosts: undefined };
const local = { ...strict, plainOnLoopback: true };
const listed = { ...strict, hosts: ["rotate.example.com", "*.lab.example.com", "10.0.0.7"] };

describe("functionAddress", () => {
  for (const [what, place, rules, expected] of [
    ["TLS anywhere", { url: "https://a.example.com/x" }, strict, "a.example.com:443"],
    ["a port", { url: "https://a.example.com:8443/x" }, strict, "a.example.com:8443"],
    ["IPv6", { url: "https://[fd00::7]:8443/x" }, strict, "fd00::7:8443"],
    ["a gRPC address", { grpc: "a.example.com:7443" }, strict, "a.example.com:7443"],
    ["a gRPC address on IPv6", { grpc: "[fd00::7]:7443" }, strict, "fd00::7:7443"],
    [
      "plain HTTP on this machine",
      { url: "http://127.0.0.1:9000/x" },
      local,
      "127.0.0.1:9000 plain",
    ],
    ["plain gRPC on this machine", { grpc: "localhost:9000" }, local, "localhost:9000 plain"],
    ["TLS to this machine", { grpc: "localhost:9000" }, strict, "localhost:9000"],
    [
      "a host on the list",
      { url: "https://rotate.example.com/" },
      listed,
      "rotate.example.com:443",
    ],
    ["a host below one", { grpc: "a.b.lab.example.com:1" }, listed, "a.b.lab.example.com:1"],
    ["an address on the list", { grpc: "10.0.0.7:1" }, listed, "10.0.0.7:1"],
  ] as const) {
    it(`takes ${what}`, () => {
      const address = functionAddress({ name: "f", ...place }, rules);
      assert.ok(typeof address === "object");
      const { host, port, isPlain } = address;
      assert.equal(`${host}:${port}${isPlain ? " plain" : ""}`, expected);
    });
  }

  for (const [what, place, rules, sentence] of [
    ["plain HTTP unless it is allowed", { url: "http://127.0.0.1/x" }, strict, /must use TLS/],
    ["plain HTTP to others", { url: "http://10.0.0.7/x" }, local, /must use TLS/],
    [
      "a name that only looks like this machine",
      { url: "http://127.evil.example/" },
      local,
      /must use TLS/,
    ],
    ["a name in the URL", { url: "https://me:pw@a.example.com/" }, strict, /needs a URL/],
    ["another scheme", { url: "file:///etc/passwd" }, strict, /needs a URL/],
    ["no URL", { url: "here" }, strict, /needs a URL/],
    ["no port", { grpc: "a.example.com" }, strict, /needs an address/],
    ["a port that is none", { grpc: "a.example.com:70000" }, strict, /needs an address/],
    ["a host that is not on the list", { url: "https://example.com/" }, listed, /allows no/],
    ["the end of a name on the list", { url: "https://evillab.example.com/" }, listed, /allows no/],
  ] as const) {
    it(`refuses ${what}`, () => {
      const address = functionAddress({ name: "f", ...place }, rules);
      assert.ok(typeof address === "string");
      assert.match(address, sentence);
    });
  }
});

describe("a name that leads to", () => {
  const named = { ...strict, hosts: ["a.example.com", "*.example.com"] };
  for (const [address, rules, expected] of [
    ["10.0.0.7", strict, true],
    ["fd00::7", strict, true],
    ["127.0.0.1", strict, false],
    ["127.0.0.1", local, true],
    ["127.0.0.1", named, true],
    ["127.0.0.1", { ...strict, hosts: ["*.example.com"] }, false],
    ["0.0.0.0", strict, false],
    ["::", strict, false],
    ["::1", strict, false],
    ["::ffff:127.0.0.1", strict, false],
    ["169.254.169.254", local, false],
    ["::ffff:169.254.169.254", strict, false],
    ["fe80::1", strict, false],
    ["fe80::1%eth0", strict, false],
    ["100.100.100.200", local, false],
    ["100.100.100.200", named, true],
    ["100.100.100.201", strict, true],
    ["168.63.129.16", strict, false],
    ["192.0.0.192", strict, false],
    ["fd00:ec2::254", strict, false],
    ["fd00:ec2::23", strict, false],
    ["fd20:ce::254", strict, false],
    ["fd00:c1::a9fe:a9fe", strict, false],
    ["fd00:a9fe:a9fe::1", strict, false],
    ["fd00:42::42", strict, false],
    ["fd00:100::100:200", strict, false],
    ["::ffff:6464:64c8", strict, false],
    ["::169.254.169.254", strict, false],
    ["::ffff:0:169.254.169.254", strict, false],
    ["64:ff9b::a9fe:a9fe", strict, false],
    ["64:ff9b::168.63.129.16", strict, false],
    ["64:ff9b:1::a9fe:a9fe", strict, false],
    ["64:ff9b::127.0.0.1", local, false],
    ["64:ff9b::203.0.113.7", strict, true],
    ["::ffff:10.0.0.7", strict, true],
    ["::1", local, true],
  ] as const) {
    const { plainOnLoopback, hosts = [] } = rules;
    const where = [plainOnLoopback ? "functions here" : "none here", ...hosts].join(", ");
    it(`${address} is ${expected ? "called" : "left alone"} with ${where}`, () => {
      assert.equal(mayBeAt(address, "a.example.com", rules), expected);
    });
  }
});
