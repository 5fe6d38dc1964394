// A real node, called by workloads that it knows only by what others vouch for: with the token of
// their platform, or with a client certificate.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { credentials, status } from "@grpc/grpc-js";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { after, before, describe, it } from "mocha";
import {
  createAuthority,
  issuePeerLeaf,
  openAuthority,
  type Authority,
  type PemPair,
} from "../../../../cluster/local/certificates.ts";
import { searchAudit } from "../../../../src/node/offline/audit-tools.ts";
import { grpcFace } from "../../../conformance/grpc-face.ts";
import {
  startWholeNode,
  untilServing,
  type WholeNode,
} from "../../../conformance/one-node-region.ts";
import { PlainCalls, type Streamed } from "../../transport/grpc/plain-call.ts";
import { issueNamedLeaf } from "../../../support/named-leaf.ts";

const issuer = "https://token.actions.githubusercontent.com";

describe("callers whom others vouch for", () => {
  let whole: WholeNode;
  let privateKey: Awaited<ReturnType<typeof generateKeyPair>>["privateKey"];
  let authority: Authority;
  let mesh: PemPair;
  const opened: PlainCalls[] = [];

  before(async () => {
    whole = await startWholeNode();
    const face = grpcFace(whole.grpc, { ca: whole.tls.cert, token: whole.credentials.token });
    await untilServing(face);
    await face[Symbol.asyncDispose]();
    const pair = await generateKeyPair("ES256");
    ({ privateKey } = pair);
    const keys = JSON.stringify({ keys: [{ ...(await exportJWK(pair.publicKey)), kid: "one" }] });
    mesh = await createAuthority("mesh");
    authority = await openAuthority(mesh);

    await manage("PutIdentityProvider", {
      provider: "provider/github",
      issuer,
      audience: "holdfast",
      keys,
    });
    await manage("PutIdentityProvider", { provider: "provider/mesh", authorities: mesh.cert });
    await manage("CreatePrincipal", { principal: "role/deployer" });
    await manage("CreatePrincipal", { principal: "role/shop" });
    const claims = [
      { key: "repository", value: "acme/shop" },
      { key: "ref", value: "refs/heads/main" },
    ];
    await manage("BindIdentity", {
      provider: "provider/github",
      principal: "role/deployer",
      claims,
    });
    const uri = [{ key: "uri", value: "spiffe://acme/shop" }];
    await manage("BindIdentity", {
      provider: "provider/mesh",
      principal: "role/shop",
      claims: uri,
    });
    const dns = [{ key: "dns", value: "shop.example.com" }];
    await manage("BindIdentity", {
      provider: "provider/mesh",
      principal: "role/shop",
      claims: dns,
    });
  });

  after(async () => {
    for (const calls of opened) calls[Symbol.dispose]();
    await whole[Symbol.asyncDispose]();
  });

  function callsWith(own?: PemPair): PlainCalls {
    const ca = Buffer.from(whole.tls.cert);
    const shown =
      own === undefined
        ? credentials.createSsl(ca)
        : credentials.createSsl(ca, Buffer.from(own.key), Buffer.from(own.cert));
    // Callers would share a connection, and with it the certificate that was shown on it.
    const alone = { "grpc.use_local_subchannel_pool": 1 };
    const calls = new PlainCalls({ endpoint: whole.grpc, ca: whole.tls.cert }, alone, shown);
    opened.push(calls);
    return calls;
  }

  async function manage(method: string, request: object): Promise<Record<string, unknown>> {
    const headers = { authorization: `Bearer ${whole.credentials.token}` };
    const answer = await callsWith().call(["Access", method], request, { headers });
    assert.equal(answer.code, status.OK, `${method}: ${answer.details}`);
    return answer.messages[0] as Record<string, unknown>;
  }

  function arnIn({ messages, details }: Streamed): unknown {
    return (messages[0] as { readonly arn?: string } | undefined)?.arn ?? details;
  }

  async function whoIs(own: PemPair): Promise<unknown> {
    return arnIn(await callsWith(own).call(["Access", "WhoAmI"], {}, { headers: {} }));
  }

  function token(claims: object = {}): Promise<string> {
    const now = Math.floor(Date.now() / 1_000);
    const usual = {
      repository: "acme/shop",
      ref: "refs/heads/main",
      iss: issuer,
      aud: "holdfast",
      sub: "repo:acme/shop:ref:refs/heads/main",
    };
    return new SignJWT({ ...usual, ...claims })
      .setProtectedHeader({ alg: "ES256", kid: "one" })
      .setIssuedAt(now)
      .setExpirationTime(now + 300)
      .sign(privateKey);
  }

  async function whoHas(shown: string): Promise<unknown> {
    const headers = { authorization: `Bearer ${shown}` };
    return arnIn(await callsWith().call(["Access", "WhoAmI"], {}, { headers }));
  }

  const nobody = "The security token included in the request is invalid.";
  const deployer = "arn:aws:iam::000000000000:role/deployer";
  const shop = "arn:aws:iam::000000000000:role/shop";

  it("takes a token of a build for the role that it is bound to", async () => {
    assert.equal(await whoHas(await token()), deployer);
    assert.equal(await whoHas(await token({ ref: "refs/heads/other" })), nobody);
    assert.equal(await whoHas(`${await token()}x`), nobody);
  });

  it("explains to who may ask why a token or a certificate is nobody's", async () => {
    const named = (value: string) => issueNamedLeaf(authority, [{ type: "url", value }]);
    const rows = [
      [
        await token({ sub: "repo:acme/other", ref: "x" }),
        undefined,
        "sub=repo:acme/other, but that identity is not bound",
      ],
      [`${await token()}x`, undefined, "signature verification failed"],
      [await token({ aud: "other" }), undefined, 'unexpected "aud" claim value'],
      [await token({ iss: "https://else" }), undefined, 'has the issuer "https://else"'],
      [
        undefined,
        await named("spiffe://acme/other"),
        "uri=spiffe://acme/other, but that identity is not bound",
      ],
    ] as const;
    for (const [shown, own, why] of rows) {
      const headers: Record<string, string> =
        shown === undefined ? {} : { authorization: `Bearer ${shown}` };
      const { metadata } = await callsWith(own).call(["Access", "WhoAmI"], {}, { headers });
      const [decisionId] = metadata.get("holdfast-decision-id");
      const { reasons } = await manage("ExplainDecision", { decisionId });
      assert.ok(String(reasons).includes(why), `${why}: ${String(reasons)}`);
    }
  });

  it("gives the build credentials for AWS's SDKs, when its role may act as itself", async () => {
    const headers = { authorization: `Bearer ${await token()}` };
    const request = { role: "role/deployer", sessionName: "build" };
    const calls = callsWith();
    const denied = await calls.call(["Access", "AssumeRole"], request, { headers });
    assert.equal(denied.code, status.PERMISSION_DENIED);
    const trusted = { Effect: "Allow", Principal: { AWS: deployer }, Action: "sts:AssumeRole" };
    const trustPolicy = JSON.stringify({ Version: "2012-10-17", Statement: trusted });
    await manage("UpdatePrincipal", { principal: "role/deployer", trustPolicy });

    const { messages } = await calls.call(["Access", "AssumeRole"], request, { headers });

    const given = messages[0] as { accessKeyId: string; sessionToken: string; token: string };
    assert.match(given.accessKeyId, /^ASIA/);
    assert.equal(
      await whoHas(given.token),
      `${deployer.replace("iam", "sts").replace("role/", "assumed-role/")}/build`,
    );
  });

  it("takes a certificate for the role that one of its names is bound to, exactly", async () => {
    const named = (...names: Parameters<typeof issueNamedLeaf>[1]): Promise<PemPair> =>
      issueNamedLeaf(authority, names);
    assert.equal(await whoIs(await named({ type: "url", value: "spiffe://acme/shop" })), shop);
    assert.equal(await whoIs(await named({ type: "dns", value: "shop.example.com" })), shop);
    const missing = "Request is missing Authentication Token";
    for (const value of ["spiffe://acme/shop/", "spiffe://acme/Shop", "spiffe://acme/shop2"]) {
      assert.equal(await whoIs(await named({ type: "url", value })), missing, value);
    }
    for (const value of ["*.example.com", "example.com", "SHOP.example.com"]) {
      assert.equal(await whoIs(await named({ type: "dns", value })), missing, value);
    }
    // A subject is no name, and an e-mail address neither.
    assert.equal(await whoIs(await issueNamedLeaf(authority, [], "shop.example.com")), missing);
    assert.equal(await whoIs(await named({ type: "email", value: "shop@example.com" })), missing);
  });

  it("has the certificate that somebody came with in the audit trail, by its fingerprint", async () => {
    const own = await issueNamedLeaf(authority, [{ type: "url", value: "spiffe://acme/shop" }]);
    assert.equal(await whoIs(own), shop);

    const order = { kind: "search_audit", action: "WhoAmI", limit: 1 } as const;
    const { lists } = await searchAudit({ ...order, paths: [`${whole.folder}/rows-audit`] });

    const [record] = lists?.["records"] ?? [];
    const { fingerprint256: clientCertificate } = new X509Certificate(own.cert);
    assert.deepEqual(record?.["tlsDetails"], { clientCertificate });
  });

  it("takes no certificate of a stranger, of a node, or whose time is over", async () => {
    const missing = "Request is missing Authentication Token";
    const url = { type: "url", value: "spiffe://acme/shop" } as const;
    // It even calls itself the same.
    const stranger = await openAuthority(await createAuthority("mesh"));
    assert.equal(await whoIs(await issueNamedLeaf(stranger, [url])), missing);
    const node = { clusterId: "c0ffee", region: "us-east-1", nodeId: "n1" };
    assert.equal(await whoIs(await issuePeerLeaf(authority, node)), missing);
    const both = await issueNamedLeaf(authority, [
      url,
      { type: "url", value: "spiffe://holdfast/cluster/c0ffee/region/us-east-1/node/n1" },
    ]);
    assert.equal(await whoIs(both), missing);
    const over = await issueNamedLeaf(authority, [url], "over", Date.now() - 1_000);
    assert.equal(await whoIs(over), missing);
  });

  it("takes the scheme of a token in lower and upper case", async () => {
    for (const scheme of ["bearer", "BEARER"]) {
      const whoAmI = (shown: string) =>
        callsWith().call(
          ["Access", "WhoAmI"],
          {},
          { headers: { authorization: `${scheme} ${shown}` } },
        );

      assert.equal(arnIn(await whoAmI(await token())), deployer);
      assert.equal((await whoAmI(whole.credentials.token)).code, status.OK);
    }
  });

  it("lets a token count before a certificate, also a bad one", async () => {
    const own = await issueNamedLeaf(authority, [{ type: "url", value: "spiffe://acme/shop" }]);
    const headers = { authorization: `Bearer ${await token()}` };
    const answer = await callsWith(own).call(["Access", "WhoAmI"], {}, { headers });
    assert.equal(arnIn(answer), deployer);
    const bad = await callsWith(own).call(
      ["Access", "WhoAmI"],
      {},
      {
        headers: { authorization: "Bearer hft_bad" },
      },
    );
    assert.equal(arnIn(bad), nobody);
  });

  it("ends both at once when they are unbound, on connections that are open", async () => {
    const own = await issueNamedLeaf(authority, [{ type: "url", value: "spiffe://acme/shop" }]);
    const calls = callsWith(own);
    const ask = async (): Promise<unknown> =>
      arnIn(await calls.call(["Access", "WhoAmI"], {}, { headers: {} }));
    assert.equal(await ask(), shop);
    const shown = await token();
    assert.equal(await whoHas(shown), deployer);

    await manage("DeleteIdentityProvider", { provider: "provider/mesh" });
    await manage("DeleteIdentityProvider", { provider: "provider/github" });

    assert.equal(await ask(), "Request is missing Authentication Token");
    assert.equal(await whoHas(shown), nobody);
  });
});
