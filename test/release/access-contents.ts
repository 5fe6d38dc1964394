// What the fixture of 0.2.0 holds beyond that of 0.1.0: whatever authorization reads, and whatever
// remembers a principal.
import { generateKeyPairSync } from "node:crypto";
import type { HoldfastClient } from "../../src/client/client.ts";
import { policyText } from "../core/access/example-policy.ts";
import { dueSecret, issuer, type Credentials } from "./observations.ts";

export interface Writer {
  readonly admin: HoldfastClient;
  readonly clientWith: (token: string) => HoldfastClient;
  /** Runs the release's command as the administrator. */
  readonly cli: (words: string, ...more: readonly string[]) => Promise<unknown>;
}

const iam = "arn:aws:iam::000000000000";
const read = "secretsmanager:GetSecretValue";
const inTeam = { StringEquals: { "aws:PrincipalTag/team": "payments" } };

function allow(Action: string | readonly string[], more: object = {}): object {
  return { Effect: "Allow", Action, Resource: "*", ...more };
}

function secrets(pattern: string): object {
  return { Resource: `arn:aws:secretsmanager:*:*:secret:${pattern}` };
}

/** Expects the identities and secrets that every fixture has. */
export async function writeAccessContents(writer: Writer): Promise<Credentials> {
  await writePrincipals(writer);
  await writeGuardedSecrets(writer);
  const { admin, cli } = writer;
  const tokens: Record<string, string> = {};
  for (const principal of [
    "user/alice",
    "user/bob",
    "user/former",
    "user/guest",
    "role/deployer",
  ]) {
    tokens[principal] = (await admin.createToken({ principal })).token ?? "";
  }
  await cli("access user disable former");

  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const keys = JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] });
  await admin.putIdentityProvider({
    provider: "provider/jobs",
    issuer,
    audiences: ["holdfast"],
    keys,
  });
  await cli("access provider bind jobs role/deployer --claim sub=main");

  await writeInSession(writer, tokens["user/alice"] ?? "");
  await cli("cluster add unused --valid 3600");
  const { accessKeyId = "", secretAccessKey = "" } = await admin.createAccessKey({
    principal: "user/guest",
  });
  return {
    tokens,
    accessKey: { accessKeyId, secretAccessKey },
    issuerKey: privateKey.export({ format: "jwk" }),
  };
}

async function writePrincipals({ admin, cli }: Writer): Promise<void> {
  // The default version is neither the first nor the last, and each allows something else.
  const policyName = "read-team";
  const reading = (pattern: string): string => policyText(allow(read, secrets(pattern)));
  await admin.createPolicy({ policyName, path: "/teams/", policyDocument: reading("private/*") });
  await admin.createPolicyVersion({ policyName, policyDocument: reading("team/*") });
  await admin.createPolicyVersion({ policyName, policyDocument: reading("*") });
  await admin.setDefaultPolicyVersion({ policyName, versionId: "v2" });

  await cli("access group create team");
  await cli("access policy attach read-team group/team");
  await cli("access user create alice --path /people/ --tag team=payments");
  await cli("access user create bob --boundary read-app");
  await cli("access user create former");
  for (const user of ["alice", "bob", "former"]) await cli(`access group add team user/${user}`);
  await cli("access policy attach read-app user/bob");

  const trusted = { AWS: `${iam}:user/people/alice` };
  await admin.createPrincipal({
    principal: "role/operator",
    trustPolicy: policyText({ Effect: "Allow", Action: "sts:*", Principal: trusted }),
  });
  await admin.putPolicy({
    policyName: "operate",
    holder: "role/operator",
    policyDocument: policyText(
      allow(["holdfast:*", "lambda:InvokeFunction"]),
      allow("secretsmanager:*", { Condition: inTeam }),
    ),
  });
}

async function writeGuardedSecrets({ admin, cli }: Writer): Promise<void> {
  const root = allow("kms:*", { Principal: { AWS: `${iam}:root` } });
  const anyone = { Principal: { AWS: "*" } };
  const policy = policyText(root, allow("kms:Decrypt", { ...anyone, Condition: inTeam }));
  const { keyMetadata: { keyId = "" } = {} } = await admin.createKey({ policy });
  await admin.createAlias({ aliasName: "alias/team", targetKeyId: keyId });
  await cli("secret create team/keyed --kms-key alias/team --value=keyed");

  await cli("secret create team/guarded --value=guarded");
  const denial = allow(read, { Effect: "Deny", Principal: { AWS: `${iam}:user/people/alice` } });
  await admin.putResourcePolicy({ secretId: "team/guarded", resourcePolicy: policyText(denial) });

  await admin.changeSecrets({ changes: [change("team/a", "one"), change("team/b", "one")] });
  for (const name of ["db/app", "db/admin", "db/root", dueSecret]) {
    await cli(`secret create ${name} --value={}`);
  }
  // No secret has the prefix, and this node may not call a loopback address.
  await cli("webhook create by-user --event secret.changed --prefix none/ --url", hookUrl);
}

const hookUrl = "https://127.0.210.3/hook";

function change(name: string, secretString: string) {
  return { name, action: "put", versions: [{ secretString }] };
}

/** The session's tag lets it use secrets, and its policy keeps it from db/root. */
async function writeInSession({ clientWith }: Writer, aliceToken: string): Promise<void> {
  using alice = clientWith(aliceToken);
  const { token = "" } = await alice.assumeRole({
    role: "role/operator",
    sessionName: "night-shift",
    sourceIdentity: "alice",
    tags: [{ key: "team", value: "payments" }],
    policy: policyText(allow("*"), allow(read, { Effect: "Deny", ...secrets("db/root-*") })),
  });
  using session = clientWith(token);
  await session.changeSecrets({ changes: [change("team/a", "two"), change("team/c", "two")] });
  await session.putSecretValue({ secretId: "team/b", secretString: "two" });
  await session.getSecretValue({ secretId: "team/a" });
  await session.getSecretValue({ secretId: "db/root" }).catch(() => undefined);
  for (const [secretId, name, automaticallyAfterDays] of [
    [dueSecret, "random", 1],
    ["db/app", "redis-alternating-users", 1_000],
  ] as const) {
    await session.rotateSecret({
      secretId,
      rotationLambdaArn: `arn:aws:lambda:us-east-1:000000000000:function:${name}`,
      rotationRules: { automaticallyAfterDays },
      rotateImmediately: false,
    });
  }
  await session.createWebhook({
    name: "by-session",
    url: hookUrl,
    eventTypes: ["secret.changed"],
    secretPrefixes: ["none/"],
  });
}
