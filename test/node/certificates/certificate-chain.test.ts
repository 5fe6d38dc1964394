import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { before, describe, it } from "mocha";
import {
  createAuthority,
  issueCertificate,
  openAuthority,
  type PemPair,
} from "../../../src/core/crypto/certificate-authority.ts";
import { listChain } from "../../../src/node/certificates/certificate-chain.ts";
import type { Configuration } from "../../../src/node/config/config.ts";
import { nodeCertificates } from "../../../src/node/certificates/live-certificates.ts";
import { createLog } from "../../../src/core/observability/log.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { systemClock } from "../../../src/base/clock.ts";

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

  /** Starts with `text` in the file of --tls-ca, and reads that file again after `change`. */
  async function withTlsCa(text: string, change?: (file: string) => void) {
    await using folder = await temporaryFolder();
    const save = (name: string, content: string) => {
      writeFileSync(join(folder.path, name), content, { mode: 0o600 });
      return join(folder.path, name);
    };
    const server = { cert: save("server.pem", leaf.cert), key: save("key.pem", leaf.key) };
    const peer = { ...server, ca: save("peers.pem", otherCa.cert) };
    const serverCaFile = save("own-ca.pem", text);
    const deps = { log: createLog("silent", {}), clock: systemClock, serverCaFile };
    const certificates = nodeCertificates({ tls: { server, peer } } as Configuration, deps);
    change?.(serverCaFile);
    certificates.look();
    certificates.close();
    const authorities = certificates.chains().filter(({ role }) => role === "ca");
    const files = authorities.map(({ file }) => basename(file));
    return { files, problem: certificates.serverCaProblem() };
  }

  it("has the CA of a server certificate that the operator names with --tls-ca", async () => {
    assert.deepEqual(await withTlsCa(ca.cert), { files: ["own-ca.pem"], problem: undefined });
  });

  it("says that the file of --tls-ca has disappeared", async () => {
    assert.match(String((await withTlsCa(ca.cert, rmSync)).problem), /own-ca.pem, cannot be read/);
  });

  it("says that the file of --tls-ca has another CA", async () => {
    assert.match(String((await withTlsCa(otherCa.cert)).problem), /does not have the CA/);
  });

  it("accepts the server certificate itself in the file of --tls-ca", async () => {
    assert.equal((await withTlsCa(leaf.cert)).problem, undefined);
  });

  it("follows the file of --tls-ca when it is repaired", async () => {
    const found = await withTlsCa("", (file) => {
      writeFileSync(file, ca.cert);
    });

    assert.deepEqual(found, { files: ["own-ca.pem"], problem: undefined });
  });
});
