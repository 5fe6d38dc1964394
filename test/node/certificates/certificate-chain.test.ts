import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import {
  createAuthority,
  issueCertificate,
  openAuthority,
  type PemPair,
} from "../../../src/core/crypto/certificate-authority.ts";
import { listChain } from "../../../src/node/certificates/certificate-chain.ts";
import type { Configuration } from "../../../src/node/config/config.ts";

describe("the chain of a node's certificate", () => {
  const tls = { peer: { cert: "peer.pem", ca: "ca.pem" }, server: { cert: "server.pem" } };
  let ca: PemPair;
  let otherCa: PemPair;
  let leaf: PemPair;

  before(async () => {
    [ca, otherCa] = [await createAuthority("ours"), await createAuthority("other")];
    const profile = { use: "peer", uri: "urn:n1", commonName: "n1", lifetimeMs: 1e9 } as const;
    leaf = await issueCertificate(await openAuthority(ca), profile);
  });

  const rolesOf = (use: "peer" | "server", texts: { cert: string; ca?: string }) =>
    listChain(use, { key: "", ...texts }, tls as Configuration["tls"]).map(
      ({ role, file }) => `${role} in ${file}`,
    );

  it("ends with the CA of the bundle that issued it", () => {
    const texts = { cert: leaf.cert, ca: `${otherCa.cert}${ca.cert}` };

    assert.deepEqual(rolesOf("peer", texts), ["own in peer.pem", "ca in ca.pem"]);
  });

  it("has no CA of the bundle that did not issue it", () => {
    assert.deepEqual(rolesOf("peer", { cert: leaf.cert, ca: otherCa.cert }), ["own in peer.pem"]);
  });

  it("has the CA that a server certificate's file carries", () => {
    const cert = `${leaf.cert}${ca.cert}`;

    assert.deepEqual(rolesOf("server", { cert }), ["own in server.pem", "ca in server.pem"]);
  });
});
