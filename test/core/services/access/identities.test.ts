// Whose word the region takes for who somebody is, and for whom.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../../src/contract/operations.ts";
import { peerAuthority } from "../../../support/peer-certificates.ts";
import { loopbackCertificate } from "../../../support/test-certificates.ts";
import { assertRefused, serviceNode, withSecret, type ServiceNode } from "../service-node.ts";
import {
  addBoundCaller,
  callerWith,
  hourMs,
  issuer,
  someKeys,
  trustCertificates,
  trustTokens,
} from "./known-identity.ts";
import { addUser } from "./known-user.ts";

const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
});

const provider = "provider/ci";

function bind(principal: string, claims: Readonly<Record<string, string>>): Promise<unknown> {
  const given = Object.entries(claims).map(([key, value]) => ({ key, value }));
  return node.call("BindIdentity", { provider, principal, claims: given });
}

describe("an identity that is bound to a principal", () => {
  for (const by of ["token", "certificate"] as const) {
    it(`may what the principal may, until it is unbound (${by})`, async () => {
      const { caller, unbind } = await addBoundCaller(node, "shop", { by, statements: [reads] });
      const read = (): Promise<unknown> => node.call("GetSecretValue", { secretId: "db" }, caller);
      await read();

      await unbind();

      await assertRefused(read(), "unrecognized_client");
    });
  }

  it("ends with what proved it, with its provider, and when that is described anew", async () => {
    const { caller } = await addBoundCaller(node, "shop", { by: "token", statements: [reads] });
    const read = (): Promise<unknown> => node.call("GetSecretValue", { secretId: "db" }, caller);

    node.clock.advance(hourMs - 1);
    await read();
    await trustTokens(node);
    await assertRefused(read(), "unrecognized_client");

    const again = callerWith(node, issuer, { sub: "spiffe://example/shop" });
    await node.call("GetSecretValue", { secretId: "db" }, again);
    await node.call("DeleteIdentityProvider", { provider });
    await assertRefused(
      node.call("GetSecretValue", { secretId: "db" }, again),
      "unrecognized_client",
    );
  });

  it("has every claim of its binding, letter by letter", async () => {
    await trustTokens(node);
    await addUser(node, "shop");
    await bind("user/shop", { repository: "acme/shop", ref: "refs/heads/main" });

    const meant = { repository: "acme/shop", ref: "refs/heads/main", sub: "any" };
    assert.match(callerWith(node, issuer, meant)?.arn ?? "", /:user\/shop$/);
    for (const other of [
      { repository: "acme/shop" },
      { repository: "acme/Shop", ref: "refs/heads/main" },
      { repository: "acme/shop", ref: "refs/heads/main2" },
      { repository: "*", ref: "*" },
      {},
    ]) {
      assert.equal(callerWith(node, issuer, other), undefined, JSON.stringify(other));
    }
  });

  it("is the one with the most claims, and nobody when two have as many", async () => {
    await trustTokens(node);
    for (const name of ["wide", "narrow", "other"]) await addUser(node, name);
    await bind("user/wide", { repository: "acme/shop" });
    await bind("user/narrow", { repository: "acme/shop", ref: "main" });
    assert.match(callerWith(node, issuer, { repository: "acme/shop" })?.arn ?? "", /wide$/);
    const claims = { repository: "acme/shop", ref: "main", job: "build" };
    assert.match(callerWith(node, issuer, claims)?.arn ?? "", /narrow$/);

    await bind("user/other", { repository: "acme/shop", job: "build" });

    assert.equal(callerWith(node, issuer, claims), undefined);
  });

  it("is not passed on to somebody new of the same name", async () => {
    await addBoundCaller(node, "shop", { by: "token" });
    await node.call("DeletePrincipal", { principal: "user/shop" });
    await addUser(node, "shop");
    assert.equal(callerWith(node, issuer, { sub: "spiffe://example/shop" }), undefined);
  });

  it("is bound only to claims, and a certificate only by one name that is no node's", async () => {
    await trustTokens(node);
    await trustCertificates(node);
    await addUser(node, "shop");
    await assertRefused(bind("user/shop", {}), "validation_failed");
    await assertRefused(bind("user/none", { sub: "a" }), "entity_not_found");
    for (const claims of [
      [{ key: "subject", value: "CN=shop" }],
      [{ key: "uri", value: "spiffe://holdfast/cluster/c/region/r/node/n1" }],
      [
        { key: "uri", value: "spiffe://example/shop" },
        { key: "dns", value: "shop.example.com" },
      ],
    ]) {
      const request = { provider: "provider/mesh", principal: "user/shop", claims };
      await assertRefused(node.call("BindIdentity", request), "validation_failed");
    }
  });
});

describe("PutIdentityProvider", () => {
  it("is listed with who is bound, without keys", async () => {
    await addBoundCaller(node, "shop", { by: "token" });
    const { providers = [] } = await node.call("ListIdentityProviders", {});
    const [found] = providers;
    assert.equal(found?.provider, provider);
    assert.equal(found.issuer, issuer);
    assert.deepEqual(found.identities?.[0]?.claims, [
      { key: "sub", value: "spiffe://example/shop" },
    ]);
    assert.ok(!("keys" in found));
  });

  it("lets no two providers speak for one issuer, and a new issuer take the place of the old", async () => {
    await trustTokens(node);
    const described = { issuer, audience: "a", keys: someKeys() };
    const second = node.call("PutIdentityProvider", { provider: "provider/two", ...described });
    await assertRefused(second, "entity_exists");

    const moved = { ...described, issuer: "https://elsewhere.example.com" };
    await node.call("PutIdentityProvider", { provider, ...moved });
    await node.call("PutIdentityProvider", { provider: "provider/two", ...described });

    const { known } = node.parts.access;
    assert.equal(known.identityProviderOf(moved.issuer)?.name, "ci");
    assert.equal(known.identityProviderOf(issuer)?.name, "two");
  });

  it("refuses what nobody could be known by", async () => {
    const { cert } = await loopbackCertificate();
    const leaf = await (await peerAuthority()).issue([]);
    const jwks = (key: object): string => JSON.stringify({ keys: [key] });
    const secret = { kty: "oct", k: Buffer.alloc(32).toString("base64url") };
    const own = generateKeyPairSync("ed25519").privateKey.export({ format: "jwk" });
    const short = generateKeyPairSync("rsa", { modulusLength: 1_024 }).publicKey;
    const good = { issuer, audience: "holdfast", keys: someKeys() };
    const { keys, ...keyless } = good;
    const refused: readonly Omit<DraftOf<"PutIdentityProvider">, "provider">[] = [
      {},
      { ...good, issuer: "http://tokens.example.com" },
      { ...good, issuer: "tokens.example.com" },
      { issuer, keys },
      { ...keyless, issuer: `${issuer}?tenant=a` },
      { ...good, keysUrl: "https://tokens.example.com/keys" },
      { ...keyless, keysUrl: "http://tokens.example.com/keys" },
      { ...keyless, keysUrl: "https://me:you@tokens.example.com/keys" },
      { ...good, keys: "{}" },
      { ...good, keys: jwks(secret) },
      { ...good, keys: jwks(own) },
      { ...good, keys: jwks(short.export({ format: "jwk" })) },
      { authorities: leaf.cert },
      { authorities: "none" },
      { authorities: cert, audience: "holdfast" },
    ];
    for (const request of refused) {
      const asked = node.call("PutIdentityProvider", { provider, ...request });
      await assertRefused(asked, "validation_failed");
    }
    await node.call("PutIdentityProvider", { provider, ...good });
    await node.call("PutIdentityProvider", { provider, authorities: cert });
  });

  it("is not for who may give away only what they have themselves", async () => {
    const all = { Effect: "Allow", Action: "*", Resource: "*" };
    const { principal: alice } = await addUser(node, "alice", { statements: [all] });
    const document = JSON.stringify({ Statement: all });
    await node.call("PutPolicy", { policyName: "limits", policyDocument: document });
    await node.call("UpdatePrincipal", { principal: "user/alice", permissionsBoundary: "limits" });

    const described = { issuer, audience: "holdfast", keys: someKeys() };
    const asked = node.call("PutIdentityProvider", { provider, ...described }, alice);
    await assertRefused(asked, "beyond_boundary");
  });
});
