// The AWS credentials of a person who has a token: what they allow, and what ends them.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { bearerOf } from "../../../src/core/crypto/credential-text.ts";
import { ConsoleCredentials } from "../../../src/features/sign-in/console-credentials.ts";
import { consoleSettings } from "../../core/services/service-node.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { connectToKms, exceptionOf, type AwsCredentials } from "./kms-client.ts";

const KeyId = "alias/sops";
const Plaintext = Buffer.from("data");
const hourMs = 3_600_000;

let clock: MovableClock;
let node: DevNode;
let people = 0;

function askForCredentials(token: string) {
  const environment = { ...node.environment, HOLDFAST_TOKEN: token };
  return runHoldfast(["access", "aws-credentials"], { environment });
}

/** Creates a person who may only encrypt with the key, and gets their credentials. */
async function signIn(lifetime: { lifetimeSeconds?: number } = {}) {
  people += 1;
  const principal = `user/person${people}`;
  await node.client.createPrincipal({ principal });
  await node.client.putKeyGrant({ keyId: KeyId, holder: principal, level: "encrypt" });
  const { token = "", tokenId = "" } = await node.client.createToken({ principal, ...lifetime });
  const { stdout, stderr, exitCode } = await askForCredentials(token);
  assert.equal(exitCode, 0, stderr);
  const printed = JSON.parse(stdout) as Record<
    "AccessKeyId" | "SecretAccessKey" | "SessionToken" | "Expiration",
    string
  >;
  const credentials = {
    accessKeyId: printed.AccessKeyId,
    secretAccessKey: printed.SecretAccessKey,
    sessionToken: printed.SessionToken,
  };
  return { principal, token, tokenId, credentials, expiresAt: Date.parse(printed.Expiration) };
}

type Person = Awaited<ReturnType<typeof signIn>>;

const encrypts = (credentials: AwsCredentials) =>
  exceptionOf(connectToKms(node, { ...credentials }).encrypt({ KeyId, Plaintext }));

const clientWith = (token: string) =>
  new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });

const endings: Readonly<Record<string, (person: Person) => Promise<unknown>>> = {
  "the token is deleted": ({ principal, tokenId }) =>
    node.client.deleteToken({ principal, tokenId }),
  "the token is deactivated, even if it is activated again": async ({ principal, tokenId }) => {
    await node.client.updateToken({ principal, tokenId, active: false });
    await node.client.updateToken({ principal, tokenId, active: true });
  },
  "the person is disabled": ({ principal }) =>
    node.client.updatePrincipal({ principal, disabled: true }),
  "the person is offboarded": ({ principal }) => node.client.offboard({ who: principal }),
  "the person's sessions are ended": ({ principal }) => node.client.endSessions({ principal }),
};

describe("the AWS credentials of a person with a token", () => {
  before(async () => {
    clock = new MovableClock();
    node = await startDevNode({ clock });
    await node.client.createKey({ aliasName: KeyId });
  });
  after(() => node[Symbol.asyncDispose]());

  it("have the person's rights as they are at each call, and no others", async () => {
    const { principal, credentials } = await signIn();
    const kms = connectToKms(node, credentials);
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });

    assert.equal(await exceptionOf(kms.decrypt({ CiphertextBlob })), "AccessDeniedException");
    assert.equal(await exceptionOf(kms.disableKey({ KeyId })), "AccessDeniedException");
    await node.client.putKeyGrant({ keyId: KeyId, holder: principal, level: "decrypt" });
    assert.equal(await exceptionOf(kms.decrypt({ CiphertextBlob })), "ok");
  });

  it("are audited under the person's name", async () => {
    const { principal, credentials } = await signIn();
    await encrypts(credentials);

    const { records } = await node.client.searchAudit({ principal: credentials.accessKeyId });

    assert.equal(records[0]?.principal?.endsWith(`:${principal}`), true);
  });

  for (const [when, end] of Object.entries(endings)) {
    it(`end when ${when}`, async () => {
      const person = await signIn();
      assert.equal(await encrypts(person.credentials), "ok");

      await end(person);

      assert.equal(await encrypts(person.credentials), "UnrecognizedClientException");
    });
  }

  it("do not claim to outlast the token", async () => {
    const { expiresAt } = await signIn({ lifetimeSeconds: 900 });

    assert.ok(expiresAt <= clock.now() + 900_000);
  });

  it("are not issued to a service token, or to a role's token", async () => {
    const request = { prefix: "shop/prod/", name: "deploy" };
    const service = await node.client.createServiceToken(request);
    await node.client.createPrincipal({ principal: "role/program" });
    const role = await node.client.createToken({ principal: "role/program" });

    for (const { token = assert.fail() } of [service, role]) {
      using client = clientWith(token);
      await assert.rejects(client.getSignOnCredentials({}), { code: "not_signed_on" });
    }
  });

  it("are not issued if a policy denies it", async () => {
    const { principal, token } = await signIn();
    const deny = { Effect: "Deny", Action: "holdfast:GetSignOnCredentials", Resource: "*" };
    await node.client.putPolicy({ policyName: "no-aws", policyDocument: policyText(deny) });
    await node.client.attachPolicy({ holder: principal, policyName: "no-aws" });
    using client = clientWith(token);

    await assert.rejects(client.getSignOnCredentials({}), { code: "access_denied" });
  });

  it("give no console link that outlasts them", async () => {
    const { credentials, expiresAt } = await signIn();
    using client = clientWith(bearerOf(credentials));
    clock.advance(expiresAt - clock.now() - 30_000);
    const { url = "" } = await client.createConsoleLink({});
    const token = url.slice(url.indexOf("#link=") + "#link=".length);
    const console = new ConsoleCredentials(node.services, consoleSettings);
    assert.ok(console.principalOf({ kind: "link", token }));

    clock.advance(30_000);

    assert.throws(() => console.principalOf({ kind: "link", token }), /expired/);
  });

  it("cannot renew themselves, and end after an hour", async () => {
    const { credentials } = await signIn();
    using client = clientWith(bearerOf(credentials));
    await assert.rejects(client.getSignOnCredentials({}), { code: "not_signed_on" });

    clock.advance(hourMs);

    await assert.rejects(client.whoAmI({}), { code: "credentials_expired" });
  });
});
