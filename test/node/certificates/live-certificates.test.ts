import { ConfigurationError } from "../../../src/base/configuration-error.ts";
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { rmSync } from "node:fs";
import { after, before, beforeEach, describe, it } from "mocha";
import {
  createAuthority,
  issuePeerLeaf,
  issueServerLeaf,
  openAuthority,
  type Authority,
  type PemPair,
} from "../../../cluster/local/certificates.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { epochMs } from "../../../src/base/ids.ts";
import {
  peerCertificateProblem,
  type CertificateTexts,
} from "../../../src/node/certificates/certificate-check.ts";
import { LiveCertificates } from "../../../src/node/certificates/live-certificates.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { RememberingLog, written } from "./written-certificates.ts";

const dayMs = 86_400_000;

describe("LiveCertificates", () => {
  let folder: TemporaryFolder;
  let authority: Authority;
  let ca: string;
  let first: PemPair;
  let second: PemPair;
  let log: RememberingLog;
  let offsetMs = 0;
  const clock = { now: () => epochMs(systemClock.now() + offsetMs) };

  const issue = (nodeId: string): Promise<PemPair> =>
    issuePeerLeaf(authority, { clusterId: "c0ffee", region: "us-east-1", nodeId });

  before(async () => {
    folder = await temporaryFolder();
    const pair = await createAuthority("peers");
    authority = await openAuthority(pair);
    ca = pair.cert;
    [first, second] = await Promise.all([issue("n1"), issue("n1")]);
  });

  beforeEach(() => {
    log = new RememberingLog();
    offsetMs = 0;
  });

  after(() => folder[Symbol.asyncDispose]());

  function opened(): LiveCertificates {
    const files = written(folder.path, { ca, ...first });
    return new LiveCertificates({ use: "peer", files, log, clock });
  }

  it("takes new files, and tells those who use them", () => {
    const live = opened();
    const seen: string[] = [];
    live.onReplaced(() => seen.push(live.current.cert));
    live.look();

    written(folder.path, { ca, ...second });
    live.look();
    live.look();

    assert.deepEqual(seen, [second.cert]);
    assert.equal(live.state.replaced, 1);
    assert.equal(live.state.refused, 0);
    assert.match(log.told.join("\n"), /^A new peer certificate is in use: valid until [\dT:.Z-]+$/);
  });

  it("keeps what works when the new files cannot be used, and says why once", async () => {
    const stranger = await openAuthority(await createAuthority("somebody else"));
    const foreign = await issuePeerLeaf(stranger, {
      clusterId: "c0ffee",
      region: "us-east-1",
      nodeId: "n1",
    });
    const { privateKey } = generateKeyPairSync("ed25519");
    const ofOtherType = privateKey.export({ type: "pkcs8", format: "pem" });
    const broken: readonly (readonly [CertificateTexts, RegExp])[] = [
      [{ ca, cert: "no certificate", key: first.key }, /there is no certificate in the file/],
      [{ ca, cert: second.cert, key: first.key }, /key values mismatch/],
      [{ ca, cert: second.cert, key: ofOtherType }, /its private key is of another type/],
      [{ ca, cert: first.cert, key: "no key" }, /\w+/],
      [{ ca: "", ...second }, /the CA bundle holds no certificate/],
      [{ ca, ...(await issue("n2")) }, /it names another node/],
      [{ ca, ...foreign }, /it was not issued by a CA in the bundle/],
    ];
    for (const [texts, reason] of broken) {
      const live = opened();
      log.told.length = 0;
      written(folder.path, texts);

      live.look();
      live.look();

      assert.equal(live.current.cert, first.cert);
      assert.equal(live.state.refused, 1, String(reason));
      assert.equal(log.told.length, 1);
      assert.match(log.told.join(), reason);
      assert.match(log.told.join(), /^The new peer certificate cannot be used; the previous one/);
      assert.doesNotMatch(log.told.join(), /PRIVATE/);
    }
  });

  it("keeps what works when a file is gone, and takes the next", () => {
    const live = opened();
    rmSync(written(folder.path, { ca, ...first }).key);

    live.look();
    written(folder.path, { ca, ...second });
    live.look();

    assert.match(log.told[0] ?? "", /a file cannot be read \(ENOENT\)/);
    assert.equal(live.current.cert, second.cert);
  });

  it("refuses a new one that has expired", async () => {
    const live = opened();
    offsetMs = 31 * dayMs;
    written(folder.path, { ca, ...(await issue("n1")) });

    live.look();

    assert.equal(live.current.cert, first.cert);
    assert.match(log.told[0] ?? "", /: it expired on /);
  });

  it("says once a day that the one in use expires, and that it has", () => {
    const live = opened();
    for (const [day, told] of [
      [23, 0],
      [25, 1],
      [25.5, 1],
      [26.1, 2],
      [30.5, 3],
    ] as const) {
      offsetMs = day * dayMs;
      live.look();
      assert.equal(log.told.length, told, `after ${day} days`);
    }
    assert.match(log.told[0] ?? "", /^The peer certificate expires soon: replace its files: valid/);
    assert.match(log.told[2] ?? "", /^The peer certificate has expired: replace its files/);
  });

  it("rejects a peer certificate that lacks clientAuth, at start and as a replacement", async () => {
    const serverOnly = { ca, ...(await issueServerLeaf(authority, "n1")) };
    const live = opened();
    const files = written(folder.path, serverOnly);

    live.look();

    assert.match(log.told.join(), /lacks clientAuth/);
    assert.throws(
      () => new LiveCertificates({ use: "peer", files, log, clock }),
      /tls\.peer: .* lacks clientAuth; issue it with serverAuth and clientAuth/,
    );
  });

  it("names what other nodes would reject in a peer certificate", async () => {
    const uri = "spiffe://holdfast/cluster/c0ffee/region/us-east-1/node/n1";
    const { cert: otherCa } = await createAuthority("another");

    assert.equal(peerCertificateProblem({ ca, ...first }, uri), undefined);
    assert.match(peerCertificateProblem({ ca, ...(await issue("n2")) }, uri) ?? "", /node\/n1$/);
    assert.match(peerCertificateProblem({ ca: otherCa, ...first }, uri) ?? "", /tls\.peer\.ca/);
  });

  it("does not begin with what cannot be used", () => {
    const files = written(folder.path, { ca, cert: second.cert, key: first.key });
    assert.throws(
      () => new LiveCertificates({ use: "peer", files, log, clock }),
      (error: Error) =>
        error instanceof ConfigurationError &&
        /^tls\.peer: .* key values mismatch/.test(error.message),
    );
  });
});
