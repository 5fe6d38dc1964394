// Tokens of other platforms, good and bad, signed by real keys; and where the keys come from.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:https";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import {
  base64url,
  CompactEncrypt,
  exportJWK,
  exportSPKI,
  generateKeyPair,
  SignJWT,
  UnsecuredJWT,
  type JWK,
  type JWTHeaderParameters,
} from "jose";
import { after, before, beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import type { IdentityProvider } from "../../../../src/generated/record-types.ts";
import { fetchKeys, ProviderKeys, TokenProofs } from "../../../../src/core/api/auth/oidc.ts";
import { signingKeysOf } from "../../../../src/core/crypto/signing-jwk.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { loopbackCertificate, type TestCertificate } from "../../../support/test-certificates.ts";

/** A claim that is undefined is left out. */
type Claims = Readonly<Record<string, unknown>>;
type Keys = Awaited<ReturnType<typeof generateKeyPair>>;
const issuer = "https://tokens.example.com";
const kinds = ["RS256", "ES256", "EdDSA", "ES384", "ES512", "PS256"] as const;
type Kind = (typeof kinds)[number];

describe("TokenProofs", () => {
  const pairs = new Map<Kind, Keys>();
  let jwks: { readonly keys: readonly JWK[] };
  let clock: SetClock;
  let provider: IdentityProvider;
  let proofs: TokenProofs;
  let troubles: string[];

  before(async () => {
    const keys: JWK[] = [];
    for (const alg of kinds) {
      const pair = await generateKeyPair(alg, { extractable: true });
      pairs.set(alg, pair);
      keys.push({
        ...(await exportJWK(pair.publicKey)),
        kid: alg,
        ...(alg === "PS256" && { alg }),
      });
    }
    jwks = { keys };
  });

  beforeEach(() => {
    clock = new SetClock();
    troubles = [];
    provider = {
      name: "ci",
      kind: "oidc",
      issuer,
      audience: "holdfast",
      authorities: "",
      keys: JSON.stringify(jwks),
      createdAt: 1,
      changedAt: 1,
      identities: [],
      moreAudiences: [],
      thumbprints: [],
      tags: [],
    };
    proofs = proofsWith();
  });

  function proofsWith(): TokenProofs {
    const onError = (name: string, error: unknown): void => {
      troubles.push(`${name}: ${String(error)}`);
    };
    const discoverKeys = () => assert.fail("every provider here has keys or their URL");
    const keys = new ProviderKeys({ clock, fetchKeys, discoverKeys, onError });
    const providerOf = (claimed: string): IdentityProvider | undefined =>
      claimed === provider.issuer ? provider : undefined;
    return new TokenProofs({ providerOf, keys, clock });
  }

  const seconds = (): number => Math.floor(clock.now() / 1_000);

  function pairOf(alg: Kind): Keys {
    const pair = pairs.get(alg);
    assert.ok(pair !== undefined);
    return pair;
  }

  function signed(
    claims: Claims = {},
    { alg = "ES256", ...header }: Partial<JWTHeaderParameters> & { alg?: Kind } = {},
  ): Promise<string> {
    const now = seconds();
    const payload = {
      iss: issuer,
      aud: "holdfast",
      sub: "job",
      iat: now,
      exp: now + 600,
      ...claims,
    };
    const key = pairOf(alg).privateKey;
    return new SignJWT(payload).setProtectedHeader({ kid: alg, ...header, alg }).sign(key);
  }

  async function provedBy(token: string): Promise<string | undefined> {
    await proofs.prove(token);
    return proofs.identityOf(token)?.claims.get("sub")?.[0];
  }

  it("takes each type of key by its own algorithm, and remembers what it proved", async () => {
    for (const alg of kinds) {
      const token = await signed({}, { alg });
      assert.equal(await provedBy(token), "job", alg);
      assert.equal(proofs.prove(token), undefined, "there is nothing to wait for");
    }
  });

  /** Publishes only the key of `alg`, with these members, after some that cannot be used. */
  function publishing(alg: Kind, members: object): void {
    const own = { ...jwks.keys.find(({ kid }) => kid === alg), ...members };
    const unusable = [null, 7, "key", [], { kty: "EC", kid: alg }, { kty: "AKP", kid: alg }];
    provider = { ...provider, keys: JSON.stringify({ keys: [...unusable, own] }) };
    proofs = proofsWith();
  }

  for (const members of [
    { key_ops: ["verify"] },
    { key_ops: ["sign", "verify"] },
    { key_ops: ["verify", "encrypt", "wrapKey", "unknown"] },
    { use: "jwt-svid" },
    { ext: false, x5c: ["stale"], x5t: 7, oth: [], issuer: "other" },
    { ext: "true" },
    { use: null, key_ops: null, d: null, k: null },
  ]) {
    it(`accepts a key with ${JSON.stringify(members)}`, async () => {
      for (const alg of kinds) {
        publishing(alg, members);
        assert.equal(await provedBy(await signed({}, { alg })), "job", alg);
      }
    });
  }

  for (const members of [
    { key_ops: ["encrypt"] },
    { key_ops: "verify" },
    { use: "enc" },
    { use: "x509-svid" },
    { alg: "RS256" },
    { alg: "ES384" },
  ]) {
    it(`skips a P-256 key with ${JSON.stringify(members)}`, async () => {
      publishing("ES256", members);
      assert.equal(await provedBy(await signed()), undefined);
      // Otherwise a provider with only this key could be created.
      assert.deepEqual(signingKeysOf((JSON.parse(provider.keys ?? "") as { keys: [] }).keys), []);
    });
  }

  it("takes no token that is not for us, not now, or not of the issuer", async () => {
    const now = seconds();
    const bad: readonly (readonly [why: string, claims: Claims])[] = [
      ["another issuer", { iss: "https://tokens.example.com/" }],
      ["another audience", { aud: "vault" }],
      ["only others", { aud: ["account", "vault"] }],
      ["a numeric issuer", { iss: 7 }],
      ["a list as its issuer", { iss: [issuer] }],
      ["no audience", { aud: undefined }],
      ["over", { exp: now - 61 }],
      ["not yet good", { nbf: now + 61 }],
      ["from tomorrow", { iat: now + 61 }],
      ["without an end", { exp: undefined }],
      ["without a beginning", { iat: undefined }],
      ["without a subject", { sub: undefined }],
      ["a day old, however long it says it is good", { iat: now - 86_461, exp: now + 1_000_000 }],
    ];
    for (const [why, claims] of bad) {
      assert.equal(await provedBy(await signed(claims)), undefined, why);
    }
    // Clocks may differ by a minute.
    assert.equal(await provedBy(await signed({ exp: now - 50 })), "job");
    assert.equal(await provedBy(await signed({ aud: ["holdfast"] })), "job");
    assert.equal(await provedBy(await signed({ aud: ["account", "holdfast"] })), "job");
  });

  it("has each element of a list as a value, and nested claims by their JSON Pointer", async () => {
    const token = await signed({
      roles: ["deployer", 7, { no: "value" }],
      realm_access: { roles: ["a", "b"] },
      "kubernetes.io": { "pod/x": { name: "web" } },
    });
    await proofs.prove(token);

    const claims = proofs.identityOf(token)?.claims;

    assert.deepEqual(claims?.get("roles"), ["deployer", "7"]);
    assert.deepEqual(claims.get("/realm_access/roles"), ["a", "b"]);
    assert.deepEqual(claims.get("/kubernetes.io/pod~1x/name"), ["web"]);
  });

  it("skips keys that it cannot use, and tries each for a token without kid", async () => {
    const { publicKey: short } = generateKeyPairSync("rsa", { modulusLength: 1_024 });
    const others = [
      { ...short.export({ format: "jwk" }), kid: "short" },
      { ...(await exportJWK((await generateKeyPair("ES256")).publicKey)), kid: "next" },
      { kty: "AKP", alg: "ML-DSA-44", pub: "AA" },
      { kty: "EC", crv: "P-256", x: "AA", y: "AA", kid: "broken" },
      null,
    ];
    provider = { ...provider, keys: JSON.stringify({ keys: [...others, ...jwks.keys] }) };
    const withoutKid = { kid: undefined } as unknown as { kid: string };

    assert.equal(await provedBy(await signed({}, withoutKid)), "job");
    assert.equal(await provedBy(await signed({}, { alg: "RS256", kid: "short" })), undefined);
    assert.equal(await provedBy(await signed({}, { kid: "broken" })), undefined);
  });

  it("takes no signature but one of the provider's keys, whatever the token says", async () => {
    const claims = {
      iss: issuer,
      aud: "holdfast",
      sub: "job",
      iat: seconds(),
      exp: seconds() + 60,
    };
    const publicText = new TextEncoder().encode(await exportSPKI(pairOf("RS256").publicKey));
    const stranger = await generateKeyPair("ES256", { extractable: true });
    const jwk = await exportJWK(stranger.publicKey);
    const good = await signed();
    const [head = "", body = "", signature = ""] = good.split(".");
    const changed = base64url.encode(JSON.stringify({ ...claims, sub: "root" }));
    const hmac = (kid: string): Promise<string> =>
      new SignJWT(claims).setProtectedHeader({ alg: "HS256", kid }).sign(publicText);
    const bad: readonly (readonly [why: string, token: string])[] = [
      ["no signature", new UnsecuredJWT(claims).encode()],
      ["no signature behind an honest head", `${head}.${body}.`],
      ["a public key as a secret", await hmac("RS256")],
      ["a public key as a secret of no name", await hmac("")],
      [
        "a key that it brings along",
        await new SignJWT(claims)
          .setProtectedHeader({ alg: "ES256", jwk, jku: "https://evil.example.com" })
          .sign(stranger.privateKey),
      ],
      [
        "a stranger's key under a good name",
        await new SignJWT(claims)
          .setProtectedHeader({ alg: "ES256", kid: "ES256" })
          .sign(stranger.privateKey),
      ],
      ["another type of key", await signed({}, { alg: "ES256", kid: "RS256" })],
      [
        "another algorithm of the key",
        await new SignJWT(claims)
          .setProtectedHeader({ alg: "PS256", kid: "RS256" })
          .sign(await exportJWK(pairOf("RS256").privateKey))
          .catch(() => `${head}.x.y`),
      ],
      ["other claims", `${head}.${changed}.${signature}`],
      ["for signing out", await signed({}, { typ: "logout+jwt" })],
      [
        "sealed",
        await new CompactEncrypt(Buffer.from(good))
          .setProtectedHeader({ alg: "dir", enc: "A256GCM" })
          .encrypt(new Uint8Array(32)),
      ],
      ["nothing at all", "eyJ.eyJ.x"],
    ];
    for (const [why, token] of bad) assert.equal(await provedBy(token), undefined, why);
  });

  it("forgets a proof with the token's time, and when its provider is described anew", async () => {
    const token = await signed();
    assert.equal(await provedBy(token), "job");
    provider = { ...provider, changedAt: 2 };
    assert.equal(proofs.identityOf(token), undefined);
    assert.equal(await provedBy(token), "job", "the new keys are the old ones");
    clock.advance(661_000);
    assert.equal(proofs.identityOf(token), undefined);
    assert.equal(await provedBy(token), undefined);
  });

  describe("with keys that the issuer tells", () => {
    let certificate: TestCertificate;
    let server: Server;
    let answer: (request: IncomingMessage, response: ServerResponse) => void;
    let asked: number;

    before(async () => {
      certificate = await loopbackCertificate();
      server = createServer({ ...certificate }, (request, response) => {
        asked += 1;
        answer(request, response);
      });
      server.listen(0, "127.0.0.1");
      await once(server, "listening");
    });

    beforeEach(() => {
      asked = 0;
      answer = (_request, response) => response.end(JSON.stringify(jwks));
      const { port } = server.address() as AddressInfo;
      const keysUrl = `https://127.0.0.1:${port}/keys`;
      provider = { ...provider, keys: undefined, keysUrl, authorities: certificate.cert };
    });

    after(() => {
      server.close();
      server.closeAllConnections();
    });

    it("asks for them once in five minutes, however many tokens there are", async () => {
      const tokens = await Promise.all([signed({ jti: "1" }), signed({ jti: "2" }), signed()]);
      assert.deepEqual(await Promise.all(tokens.map(provedBy)), ["job", "job", "job"]);
      assert.equal(asked, 1);
      clock.advance(300_000);
      assert.equal(await provedBy(await signed({ jti: "3" })), "job");
      assert.equal(asked, 2);
    });

    it("asks again for a key it does not know, but not more than once a minute", async () => {
      answer = (_request, response) =>
        response.end(JSON.stringify({ keys: jwks.keys.slice(0, 1) }));
      assert.equal(await provedBy(await signed()), undefined);
      answer = (_request, response) => response.end(JSON.stringify(jwks));
      assert.equal(await provedBy(await signed({ jti: "1" })), undefined);
      assert.equal(asked, 1);
      clock.advance(60_000);
      assert.equal(await provedBy(await signed({ jti: "2" })), "job");
      assert.equal(asked, 2);
    });

    it("takes them from nowhere else, and no more than a bound", async () => {
      const refused: readonly (readonly [typeof answer, RegExp])[] = [
        [
          (_request, response) => response.writeHead(302, { location: "/other" }).end(),
          /returned HTTP 302/,
        ],
        [(_request, response) => response.end("x".repeat(300_000)), /larger than 256 KiB/],
        [(_request, response) => response.end("<html>"), /JSON/],
      ];
      for (const [bad, why] of refused) {
        answer = bad;
        provider = { ...provider, changedAt: provider.changedAt + 1 };
        assert.equal(await provedBy(await signed()), undefined);
        assert.match(troubles.at(-1) ?? "", why);
      }
      provider = { ...provider, changedAt: 9, authorities: "" };
      assert.equal(await provedBy(await signed()), undefined);
      assert.match(troubles.at(-1) ?? "", /certificate/, "its certificate is nobody's we know");
    });

    it("goes by the last that it was told while the issuer does not answer", async () => {
      assert.equal(await provedBy(await signed()), "job");
      answer = (_request, response) => response.writeHead(500).end();
      clock.advance(300_000);
      assert.equal(await provedBy(await signed()), "job");
      assert.match(troubles.join(), /returned HTTP 500/);
    });
  });
});
