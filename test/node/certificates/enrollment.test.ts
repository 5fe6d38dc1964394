import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { textOf, utf8 } from "../../../src/base/bytes.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { tokenDigest } from "../../../src/core/consensus/membership/join-admission.ts";
import { createSigningRequest } from "../../../src/core/crypto/certificate-authority.ts";
import { OpenError } from "../../../src/core/crypto/open-error.ts";
import {
  enrollNode,
  type Enrolled,
  type EnrollmentRequest,
} from "../../../src/node/certificates/enrollment.ts";
import { configurationSchema } from "../../../src/node/config/config.ts";
import { newConfiguration } from "../../../src/node/config/node-directory.ts";
import {
  createRegionAuthority,
  openRegionAuthority,
  readAuthority,
} from "../../../src/core/services/cluster/region-authority.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import { home, serviceNode, type ServiceNode } from "../../core/services/service-node.ts";

const credential = "hfj_secret";
const file = newConfiguration({
  ...home,
  account: "000000000000",
  nodeId: "n1",
  hostNames: ["127.0.0.1", "lb.test"],
});
const configuration = { ...configurationSchema.parse(file), unseal: [], file: "config.json" };

describe("enrollment", () => {
  let node: ServiceNode;
  let request: EnrollmentRequest;

  beforeEach(async () => {
    node = await serviceNode();
    const caller = nodeCaller(node.parts, nodeId("n1"), { deadlineMs: Infinity });
    await createRegionAuthority({ deps: node.parts, caller });
    const token = {
      digest: tokenDigest(credential),
      lifetimeMs: 60_000,
      intendedRole: "voter",
    } as const;
    await node.group.propose({ kind: "create_join_token", nodeId: nodeId("n2"), ...token });
    const [peer, server] = [await createSigningRequest(), await createSigningRequest()];
    request = {
      credential,
      peerCsr: peer.csr,
      serverCsr: server.csr,
      hostNames: ["two.test"],
      needsUnsealKey: true,
    };
  });

  async function enroll(changes: Partial<EnrollmentRequest> = {}): Promise<Enrolled> {
    const body = utf8(JSON.stringify({ ...request, ...changes }));
    const forwarded = { operation: "", body, principal: body, requestId: "", deadlineMs: Infinity };
    const answer = await enrollNode(configuration, node.parts, forwarded);
    assert.ok(answer.ok);
    return JSON.parse(textOf(answer.body) ?? "") as Enrolled;
  }

  it("issues certificates for the token's node, and audits it", async () => {
    const { peerCertificate, serverCertificate } = await enroll();

    const uri = "URI:spiffe://holdfast/cluster/cluster-1/region/us-east-1/node/n2";
    assert.equal(new X509Certificate(peerCertificate).subjectAltName, uri);
    assert.equal(
      new X509Certificate(serverCertificate).subjectAltName,
      "DNS:two.test, DNS:lb.test",
    );
    assert.deepEqual(node.parts.trail.of("EnrollNode"), [
      ["EnrollNode", { nodeId: "n2", hostNames: ["two.test", "lb.test"], withUnsealKey: false }],
    ]);
  });

  it("rejects an expired token", async () => {
    node.clock.advance(60_000);

    await assert.rejects(enroll(), /The join token has expired/);
  });

  it("lets only the same keys use a token again", async () => {
    await enroll();
    await enroll();

    await assert.rejects(
      enroll({ peerCsr: (await createSigningRequest()).csr }),
      /was used already/,
    );
  });

  it("takes a host name with an underscore, as the configuration does", async () => {
    const { settings } = await enroll({ hostNames: ["holdfast_2"] });

    assert.deepEqual(settings.hostNames, ["holdfast_2", "lb.test"]);
  });

  it("does not use up the token on a malformed request", async () => {
    await assert.rejects(enroll({ peerCsr: "no request" }), /malformed/);
    await assert.rejects(enroll({ hostNames: ["two words"] }), /malformed/);

    assert.equal((await enroll()).settings.nodeId, "n2");
  });

  it("keeps the CA's key encrypted, for that CA only, and closed on a sealed node", async () => {
    const record = readAuthority(node.group.view);
    assert.ok(record !== undefined);

    assert.doesNotMatch(Buffer.from(record.sealedKey).toString("latin1"), /PRIVATE KEY/);
    await assert.rejects(
      openRegionAuthority(node.keys, { ...record, certificate: "other" }),
      OpenError,
    );
    node.keys.lock();
    await assert.rejects(
      enroll(),
      (error: { refusal: { code: string } }) => error.refusal.code === "node_locked",
    );
  });
});
