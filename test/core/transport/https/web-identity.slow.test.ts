// STS with the AWS SDK and the AWS CLI against a whole node: tokens of a real kube-apiserver and of
// an issuer whose claims the test chooses, and what sessions pass on when they are chained.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import { STS, type AssumeRoleRequest, type Credentials } from "@aws-sdk/client-sts";
import { fromTokenFile } from "@aws-sdk/credential-provider-web-identity";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { after, before, describe, it } from "mocha";
import type { AuditEvent } from "../../../../src/core/audit/audit-event.ts";
import { HoldfastClient } from "../../../../src/client/client.ts";
import { policyText } from "../../access/example-policy.ts";
import { CallerMaker, everything } from "../../api/made-callers.ts";
import { runHoldfast } from "../../../cli/run-holdfast.ts";
import { startKubeApiServer, type KubeApiServer } from "../../../support/kube-apiserver.ts";
import { freePort } from "../../../support/private-server.ts";
import { startAwsNode, type AwsNode } from "./aws-clients.ts";

const iam = "arn:aws:iam::000000000000";
const issuer = "ci.example.com/Tenant";
const Federated = `${iam}:oidc-provider/${issuer}`;
const denied = { name: "AccessDenied" };

let node: AwsNode;
let signingKeys: Awaited<ReturnType<typeof generateKeyPair>>;
let roles = 0;

function reading(name: string, Condition?: object): object {
  const Resource = `arn:aws:secretsmanager:*:*:secret:${name}-*`;
  return { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource, Condition };
}

/** Returns the ARN of a new role. */
async function role(trust: object, ...statements: readonly object[]): Promise<string> {
  const principal = `role/r${++roles}`;
  const trustPolicy = policyText({ Effect: "Allow", Action: "sts:*", ...trust });
  await node.admin.createPrincipal({ principal, trustPolicy });
  await new CallerMaker(node.whole, node.admin).allow(principal, ...statements);
  return `${iam}:${principal}`;
}

async function trustIssuer(): Promise<void> {
  const keys = JSON.stringify({ keys: [await exportJWK(signingKeys.publicKey)] });
  const audiences = ["holdfast", "sts.amazonaws.com"];
  await node.admin.putIdentityProvider({ issuer: `https://${issuer}`, audiences, keys });
}

function jwt(claims: object = {}, key = signingKeys.privateKey): Promise<string> {
  const iat = Math.floor(Date.now() / 1_000);
  const usual = { iss: `https://${issuer}`, aud: "holdfast", sub: "job:1", iat, exp: iat + 600 };
  return new SignJWT({ ...usual, ...claims }).setProtectedHeader({ alg: "ES256" }).sign(key);
}

async function exchange(RoleArn: string, token: string | Promise<string> = jwt(), more = {}) {
  const request = { RoleArn, RoleSessionName: "run", WebIdentityToken: await token, ...more };
  return new STS(node.sdk).assumeRoleWithWebIdentity(request);
}

interface Begun {
  readonly Credentials?: Credentials | undefined;
}

function as({ Credentials: given }: Begun) {
  const { AccessKeyId = "", SecretAccessKey = "", SessionToken = "" } = given ?? {};
  const keys = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
  return { ...node.sdk, credentials: { ...keys, sessionToken: SessionToken } };
}

function chain(parent: Begun, RoleArn: string, more: Partial<AssumeRoleRequest> = {}) {
  return new STS(as(parent)).assumeRole({ RoleArn, RoleSessionName: "next", ...more });
}

/** For each of the two secrets, its value or the exception. */
function reads(session: Begun): Promise<unknown[]> {
  const client = new SecretsManager(as(session));
  const read = (SecretId: string) =>
    client.getSecretValue({ SecretId }).then(
      ({ SecretString }) => SecretString,
      (error: unknown) => (error as Error).name.replace("AccessDeniedException", "denied"),
    );
  return Promise.all([read("shop"), read("bank")]);
}

function auditText(): string {
  const folder = join(node.whole.folder, "rows-audit");
  const files = readdirSync(folder).filter((name) => name.endsWith(".jsonl"));
  return files.map((name) => readFileSync(join(folder, name), "utf8")).join("");
}

function recordOf({ $metadata }: { $metadata: { requestId?: string } }): AuditEvent {
  const line = auditText()
    .split("\n")
    .find((each) => each.includes($metadata.requestId ?? "?"));
  return JSON.parse(line ?? "") as AuditEvent;
}

describe("STS", () => {
  before(async () => {
    node = await startAwsNode();
    signingKeys = await generateKeyPair("ES256");
    for (const name of ["shop", "bank"]) {
      await node.admin.createSecret({ name, secretString: name });
    }
    await trustIssuer();
  });

  after(() => node[Symbol.asyncDispose]());

  describe("with a Kubernetes service account token", withKubernetes);
  describe("AssumeRoleWithWebIdentity", exchanges);
  describe("chained sessions", chains);
});

function withKubernetes(): void {
  let kube: KubeApiServer | undefined;
  let roleArn: string;
  let tokenFile: string;
  let provider: string;

  before(async function () {
    kube = await startKubeApiServer(this, { apiGroups: [] });
    const thumbprints = [new X509Certificate(kube.ca).fingerprint.replaceAll(":", "")];
    const request = { issuer: kube.url, audiences: ["holdfast"], thumbprints };
    provider = (await node.admin.putIdentityProvider(request)).provider?.arn ?? "";
    const host = new URL(kube.url).host;
    const StringEquals = {
      [`${host}:aud`]: "holdfast",
      [`${host}:sub`]: "system:serviceaccount:prod:shop",
      [`${host}:/kubernetes.io/namespace`]: "prod",
    };
    const trust = { Principal: { Federated: `${iam}:oidc-provider/${host}` } };
    roleArn = await role({ ...trust, Condition: { StringEquals } }, reading("shop"));
    tokenFile = join(node.whole.folder, "token");
    writeFileSync(tokenFile, `${await tokenOf("shop")}\n`);
  });

  after(() => kube?.[Symbol.asyncDispose]());

  async function tokenOf(name: string): Promise<string> {
    assert.ok(kube !== undefined);
    return kube.serviceAccountToken({ namespace: "prod", name, audience: "holdfast" });
  }

  it("lets the SDK read one secret and no other, and denies another account", async () => {
    const init = { roleArn, webIdentityTokenFile: tokenFile, clientConfig: node.sdk };
    const client = new SecretsManager({ ...node.sdk, credentials: fromTokenFile(init) });
    assert.equal((await client.getSecretValue({ SecretId: "shop" })).SecretString, "shop");
    const other = client.getSecretValue({ SecretId: "bank" });
    await assert.rejects(other, { name: "AccessDeniedException" });
    await assert.rejects(exchange(roleArn, tokenOf("intern")), {
      ...denied,
      message: /because no trust policy allows/,
    });
  });

  it("serves an AWS CLI profile", async function () {
    const file = join(node.whole.folder, "aws-config");
    const settings = [`role_arn = ${roleArn}`, `web_identity_token_file = ${tokenFile}`];
    writeFileSync(file, ["[profile pod]", ...settings].join("\n"));
    const words = ["secretsmanager", "get-secret-value", "--secret-id", "shop", "--profile", "pod"];
    const env = { AWS_CONFIG_FILE: file };
    assert.equal(await node.aws(this, [...words, "--query", "SecretString"], env), "shop");
  });

  it("serves the command line, over gRPC", async () => {
    const { grpc, folder } = node.whole;
    const to = [
      "--endpoint",
      grpc,
      "--ca-file",
      join(folder, "server.crt"),
      "--token-file",
      tokenFile,
    ];
    const run = await runHoldfast([...to, "access", "assume-role", roleArn, "--web-identity"], {});
    assert.match(run.stdout + run.stderr, /^export AWS_ACCESS_KEY_ID='ASIA/);
  });

  it("trusts the issuer's TLS only by a matching thumbprint or CA", async () => {
    await node.admin.updateIdentityProvider({ provider, thumbprints: ["f".repeat(40)] });
    const unreachable = { name: "IDPCommunicationErrorException" };
    await assert.rejects(exchange(roleArn, tokenOf("shop")), unreachable);
    await node.admin.updateIdentityProvider({ provider, clearThumbprints: true });
    await assert.rejects(exchange(roleArn, tokenOf("shop")), unreachable);
    await node.admin.updateIdentityProvider({ provider, authorities: kube?.ca });
    assert.deepEqual(await reads(await exchange(roleArn, tokenOf("shop"))), ["shop", "denied"]);
  });
}

function exchanges(): void {
  it("returns and audits the token's identity, which the session's policies can test", async () => {
    const own = {
      StringEquals: { [`${issuer}:sub`]: "job:1", "aws:FederatedProvider": Federated },
    };
    const Condition = { StringLike: { [`${issuer}:Repository`]: "acme/*" } };
    const arn = await role({ Principal: { Federated }, Condition }, reading("shop", own));
    const token = await jwt({ aud: ["other", "sts.amazonaws.com"], repository: "acme/shop" });
    const session = await exchange(arn, token);
    const { SubjectFromWebIdentityToken: subject, Audience, Provider } = session;
    assert.deepEqual([subject, Audience, Provider], ["job:1", "sts.amazonaws.com", Federated]);
    assert.deepEqual(recordOf(session).userIdentity, {
      type: "WebIdentityUser",
      principalId: `${Federated}:sts.amazonaws.com:job:1`,
      userName: "job:1",
      person: `${issuer}#job:1`,
      identityProvider: Federated,
    });
    const read = await new SecretsManager(as(session)).getSecretValue({ SecretId: "shop" });
    assert.deepEqual(recordOf(read).userIdentity.sessionContext?.webIdFederationData, {
      federatedProvider: Federated,
      attributes: { sub: "job:1", aud: "sts.amazonaws.com" },
    });
    assert.ok(!auditText().includes(token.slice(-40)));

    const second = await exchange(arn, jwt({ sub: "job:2", repository: "acme/shop" }));
    assert.deepEqual(await reads(second), ["denied", "denied"]);
    await assert.rejects(exchange(arn, jwt({ repository: "other/shop" })), denied);
  });

  it("admits a token only by a statement that names its provider", async () => {
    for (const Principal of ["*", { AWS: "000000000000" }, { Federated: `${Federated}2` }]) {
      await assert.rejects(exchange(await role({ Principal })), denied, JSON.stringify(Principal));
    }
    await assert.rejects(exchange(`${iam}:role/none`), denied);
    const policyDocument = policyText({
      Effect: "Allow",
      Principal: { Federated },
      Action: "sts:*",
    });
    const { findings } = await node.admin.lintPolicy({ policyDocument, policyKind: "trust" });
    assert.match(JSON.stringify(findings), /UnrestrictedIssuer/);
  });

  it("pads session tokens to MinimumSessionTokenSize, and accepts them", async () => {
    const first = await exchange(await role({ Principal: { Federated } }), jwt(), {
      MinimumSessionTokenSize: 4_096,
    });
    const next = await role({ Principal: { AWS: first.AssumedRoleUser?.Arn } }, reading("shop"));
    const padded = await chain(first, next, { MinimumSessionTokenSize: 2_001 });
    const unpadded = await chain(first, next, { MinimumSessionTokenSize: 0 });

    assert.equal(first.Credentials?.SessionToken?.length, 4_096);
    assert.equal(padded.Credentials?.SessionToken?.length, 2_001);
    for (const session of [padded, unpadded]) {
      assert.equal(session.SessionTokenSize, session.Credentials?.SessionToken?.length);
      assert.deepEqual(await reads(session), ["shop", "denied"]);
    }
    for (const MinimumSessionTokenSize of [-1, 4_097]) {
      await assert.rejects(chain(first, next, { MinimumSessionTokenSize }), {
        name: "ValidationError",
      });
    }
  });

  it("fails with STS's errors", async () => {
    const arn = await role({ Principal: { Federated } });
    const { privateKey: otherKey } = await generateKeyPair("ES256");
    const down = `https://127.0.0.1:${await freePort()}`;
    await node.admin.putIdentityProvider({ issuer: down, audiences: ["holdfast"] });
    const expired = { exp: Math.floor(Date.now() / 1_000) - 600 };
    const invalid = "InvalidIdentityTokenException";
    const failures = [
      [invalid, jwt({ aud: "vault" })],
      [invalid, jwt({ iss: "https://unknown.example.com" })],
      [invalid, jwt(expired, otherKey)],
      [invalid, node.whole.credentials.token],
      ["ExpiredTokenException", jwt(expired)],
      ["IDPCommunicationErrorException", jwt({ iss: down })],
      ["IDPRejectedClaimException", jwt({ "https://aws.amazon.com/source_identity": "a b" })],
      ["ValidationError", "x".repeat(20_001)],
      ["RequestEntityTooLarge", "x".repeat(33_000)],
    ] as const;
    for (const [name, token] of failures) await assert.rejects(exchange(arn, token), { name });
    const error = await exchange(arn, jwt({ aud: "vault" })).catch(String);
    const decisionId = /decision (\S+)\)/.exec(error as string)?.[1] ?? "";
    assert.match(JSON.stringify(await node.admin.explainDecision({ decisionId })), /aud/);
    assert.match(auditText(), /"eventName":"AssumeRoleWithWebIdentity".*InvalidIdentityToken/);
  });

  it("follows changes of the provider, whose deletion ends its sessions", async () => {
    const first = await role({ Principal: { Federated } }, reading("shop"));
    const session = await exchange(first);
    const chained = await chain(session, await role({ Principal: { AWS: first } }, everything));
    const provider = Federated;
    const tags = [{ key: "team", value: "blue" }];
    await node.admin.updateIdentityProvider({ provider, removeAudiences: ["holdfast"], tags });
    await assert.rejects(exchange(first), { name: "InvalidIdentityTokenException" });
    const { provider: found } = await node.admin.describeIdentityProvider({ provider });
    assert.deepEqual([found?.audiences, found?.tags], [["sts.amazonaws.com"], tags]);
    await assert.rejects(trustIssuer(), /already exists/);

    await node.admin.deleteIdentityProvider({ provider });
    await assert.rejects(node.admin.describeIdentityProvider({ provider }), /There is no/);
    await trustIssuer();
    for (const each of [session, chained]) {
      assert.equal((await reads(each))[0], "UnrecognizedClientException");
    }
  });
}

function chains(): void {
  const AWS = "000000000000";
  const assuming = { Effect: "Allow", Action: "sts:*", Resource: "*" };
  const start = async (claims?: object, more?: object) =>
    exchange(await role({ Principal: { Federated } }, everything), jwt(claims), more);

  it("inherit the source identity, which cannot change", async () => {
    const claims = { "https://aws.amazon.com/source_identity": "alice" };
    const narrow = await role({ Principal: { Federated }, Action: "sts:AssumeRole*" });
    await assert.rejects(exchange(narrow, jwt(claims)), /sts:SetSourceIdentity/);
    const trust = { Principal: { AWS }, Condition: { StringLike: { "sts:SourceIdentity": "a*" } } };
    const next = await role(
      trust,
      reading("shop", { StringEquals: { "aws:SourceIdentity": "alice" } }),
    );
    const first = await start(claims);
    const second = await chain(first, next);
    assert.deepEqual([first.SourceIdentity, second.SourceIdentity], ["alice", "alice"]);
    const read = await new SecretsManager(as(second)).getSecretValue({ SecretId: "shop" });
    assert.equal(recordOf(read).userIdentity.sessionContext?.sourceIdentity, "alice");
    await assert.rejects(chain(first, next, { SourceIdentity: "ann" }), /already set/);

    const plain = await start();
    await assert.rejects(chain(plain, next, { SourceIdentity: "bob" }), denied);
    const other = await chain(plain, next, { SourceIdentity: "ann" });
    assert.deepEqual(await reads(other), ["denied", "denied"]);
  });

  it("inherit transitive tags, and no others", async () => {
    const tagged = (name: string) =>
      reading(name, { Null: { [`aws:PrincipalTag/${name}`]: false } });
    const next = await role({ Principal: { AWS } }, assuming, tagged("shop"), tagged("bank"));
    const tags = { principal_tags: { shop: ["1"], bank: ["1"] }, transitive_tag_keys: ["SHOP"] };
    const first = await start({ "https://aws.amazon.com/tags": tags });
    const third = await chain(await chain(first, next), next);
    assert.deepEqual(await reads(third), ["shop", "denied"]);
    const replacing = { Tags: [{ Key: "Shop", Value: "2" }] };
    await assert.rejects(chain(first, next, replacing), /transitive tag/);
    await assert.rejects(chain(first, next, { TransitiveTagKeys: ["x"] }), /must be included/);
    const narrow = await role({ Principal: { AWS }, Action: "sts:AssumeRole" });
    await assert.rejects(chain(first, narrow), /sts:TagSession/);

    const more = { Tags: [{ Key: "bank", Value: "1" }], TransitiveTagKeys: ["bank"] };
    const both = await chain(await chain(first, next, more), next);
    assert.deepEqual(await reads(both), ["shop", "bank"]);
  });

  it("are limited by managed session policies, as those are at the time", async () => {
    const put = (...statements: readonly object[]) =>
      node.admin.putPolicy({ policyName: "limit", policyDocument: policyText(...statements) });
    await put(reading("shop"));
    const PolicyArns = [{ arn: `${iam}:policy/limit` }];
    const limited = await start({}, { PolicyArns });
    assert.deepEqual(await reads(limited), ["shop", "denied"]);
    const next = await role({ Principal: { AWS } }, everything);
    const Policy = policyText(reading("bank"));
    const both = await chain(await start(), next, { PolicyArns, Policy });
    assert.deepEqual(await reads(both), ["shop", "bank"]);

    await put(reading("bank"));
    assert.deepEqual(await reads(limited), ["denied", "bank"]);
    await node.admin.deletePolicy({ policyName: "limit" });
    await assert.rejects(start({}, { PolicyArns }), { name: "MalformedPolicyDocumentException" });
    await put(everything);
    assert.deepEqual(await reads(limited), ["denied", "denied"]);
  });

  it("cannot grant permissions under a managed session policy", async () => {
    await node.admin.putPolicy({ policyName: "all", policyDocument: policyText(everything) });
    const { grpc, tls } = node.whole;
    const access = { endpoints: [grpc], ca: tls.cert };
    using holder = new HoldfastClient({ ...access, token: await jwt() });
    const request = {
      role: await role({ Principal: { Federated } }, everything),
      sessionName: "run",
    };
    const { token = "" } = await holder.assumeRoleWithWebIdentity({
      ...request,
      policyArns: ["all"],
    });
    await assert.rejects(holder.listSecrets({}), /security token/);
    using session = new HoldfastClient({ ...access, token });
    await assert.rejects(session.createPrincipal({ principal: "user/new" }), /session policy/);
  });
}
