// Single sign-on with the claims that providers document, through a whole node and its commands.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { iam } from "../../core/services/authorization/search/random-policies.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { Background, holdfast } from "../../cli/background.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { audience, ScriptedProvider, type Account } from "../../support/scripted-provider.ts";
import { until } from "../../support/waiting.ts";

const groups = ["staff"];
const guids = Array.from({ length: 200 }, (_, at) => `${at}`.padStart(36, "0"));

/** Each is granted `own/` by address, and `staff/` through a group. `@` stands for the address. */
const accounts: Readonly<Record<string, readonly [Account, reads: string]>> = {
  "Google: verified in the token, and no groups": [
    { token: { email: "@", email_verified: true, hd: "example.com" } },
    "own",
  ],
  "Keycloak: verified in the token": [
    { token: { email: "@", email_verified: true, preferred_username: "x", groups } },
    "own staff",
  ],
  "Keycloak: not verified": [{ token: { email: "@", email_verified: false, groups } }, "staff"],
  "Okta: verified, and the groups, only at UserInfo": [
    { token: { email: "@" }, userInfo: { email: "@", email_verified: true, groups } },
    "own staff",
  ],
  "Okta: not verified, only at UserInfo": [
    { token: { email: "@", groups }, userInfo: { email: "@", email_verified: false } },
    "staff",
  ],
  "Entra ID: xms_edov": [
    { token: { email: "@", xms_edov: true, groups }, userInfo: { email: "@" } },
    "own staff",
  ],
  "Entra ID: xms_edov is false": [{ token: { email: "@", xms_edov: false, groups } }, "staff"],
  "Entra ID: neither claim": [{ token: { email: "@", groups }, userInfo: { email: "@" } }, "staff"],
  "Entra ID: only preferred_username": [{ token: { preferred_username: "@", groups } }, "staff"],
  "Entra ID: 200 groups, all in use": [
    { token: { email: "@", xms_edov: true, groups: guids } },
    "own staff",
  ],
  "the address only at UserInfo": [
    { token: { groups }, userInfo: { email: "@", email_verified: true } },
    "own staff",
  ],
  "verified in the token, and not at UserInfo": [
    { token: { email: "@", email_verified: true, groups }, userInfo: { email_verified: false } },
    "staff",
  ],
  "UserInfo verifies another address": [
    {
      token: { email: "@", groups },
      userInfo: { email: "other@example.com", email_verified: true },
    },
    "staff",
  ],
  "the flag alone at UserInfo": [
    { token: { email: "@" }, userInfo: { email_verified: true } },
    "own",
  ],
  "the flag as a string": [{ token: { email: "@", email_verified: "true" } }, "own"],
  "UserInfo rejects the token of a person without groups": [
    { token: { email: "@", email_verified: true }, userInfo: 401 },
    "own",
  ],
  "UserInfo fails, and the token has everything": [
    { token: { email: "@", email_verified: true, groups }, userInfo: 500 },
    "own staff",
  ],
  "UserInfo fails, and may have had the groups": [
    { token: { email: "@", email_verified: true }, userInfo: 500 },
    "sso_provider",
  ],
  "an empty subject": [{ token: { sub: "", email: "@", email_verified: true } }, "sso_provider"],
  "nothing but an unverified address": [{ token: { email: "@" } }, "sso_address_unverified"],
};

describe("single sign-on", () => {
  let node: DevNode;
  let provider: ScriptedProvider;

  const run = (line: string, HOLDFAST_TOKEN = node.environment["HOLDFAST_TOKEN"] ?? "") =>
    runHoldfast(line.split(" "), { environment: { ...node.environment, HOLDFAST_TOKEN } });

  async function reads(token: string): Promise<string> {
    if (token.startsWith("sso_")) return token;
    const names = [];
    for (const each of ["own", "staff"]) {
      if ((await run(`secret get ${each}/key`, token)).exitCode === 0) names.push(each);
    }
    return names.join(" ");
  }

  before(async () => {
    [node, provider] = [await startDevNode(), await ScriptedProvider.start()];
    await node.holdfast(
      `access provider put company --issuer ${provider.issuer} --audience ${audience} --sso`,
    );
    for (const name of ["own/key", "staff/key"]) {
      await node.client.createSecret({ name, secretString: "v" });
    }
    await node.holdfast("access grant company:group/staff write staff/");
    await node.holdfast(`access grant company:group/${guids.at(-1)} read staff/`);
    for (let at = 0; at < guids.length; at += 50) {
      const approvers = guids.slice(at, at + 50).map((each) => `company:group/${each}`);
      await node.client.putApprovalRule({ prefix: `team${at}/`, level: "read", approvers });
    }
  });

  after(async () => {
    await provider[Symbol.asyncDispose]();
    await node[Symbol.asyncDispose]();
  });

  for (const [title, [claims, expected]] of Object.entries(accounts)) {
    it(`${title}: ${expected}, until they are offboarded by address`, async () => {
      const sub = randomUUID();
      const who = `company:person/${sub}@example.com`;
      const { token, ...rest } = JSON.parse(
        JSON.stringify(claims).replaceAll('"@"', `"${sub}@example.com"`),
      ) as Account;
      const account = { token: { sub, ...token }, ...rest };
      await node.holdfast(`access grant ${who} read own/`);
      const session = await provider.signIn(node.environment, account);
      assert.equal(await reads(session), expected);
      if (session.startsWith("sso_")) return;

      const report = await node.checked(`access offboard ${who} -o text`);

      assert.match(report, /^(own|staff)\/key\t/m);
      assert.equal((await run("secret list", session)).exitCode, 1);
      assert.equal(await provider.signIn(node.environment, account), "sso_offboarded");
    });
  }

  const dana = { token: { sub: "00u1", email: "dana@example.com", email_verified: true, groups } };

  it("works over SSH with a pasted code, and says to sign in again once it has ended", async () => {
    const { HOLDFAST_TOKEN: _token, ...anonymous } = node.environment;
    const environment = {
      ...anonymous,
      XDG_CONFIG_HOME: node.folder,
      SSH_CONNECTION: "127.0.0.1 1 127.0.0.1 22",
    };
    await using login = new Background([...holdfast, "login", "--sso"], environment, node.folder);
    await login.prints(/#cli=\S+\n/);

    const code = await provider.showCode(
      node.environment,
      dana,
      /#cli=(\S+)/.exec(login.stderr)?.[1],
    );
    login.process.stdin.end(`${code}\n`);

    assert.equal(await login.ending, 0, login.stderr);
    const read = () => runHoldfast(["secret", "get", "staff/key"], { environment });
    assert.match((await read()).stdout, /SecretString\W+v\b/);
    await node.holdfast("access end-sessions company:person/DANA@example.com");
    assert.match(
      (await read()).stderr,
      /^The security token .* Sign in again with "holdfast login"/,
    );
  });

  it("shows a person by address in the list of people, in a history and in a simulation", async () => {
    const session = await provider.signIn(node.environment, dana);
    await runHoldfast(["secret", "put", "staff/key", "--value-stdin"], {
      environment: { ...node.environment, HOLDFAST_TOKEN: session },
      stdin: "v",
    });

    assert.match(
      await node.holdfast("access people -o text"),
      /^company:person\/dana@example\.com\t\tstaff\tas role\/sso-company, write staff\/\t20/m,
    );
    assert.match(
      await node.holdfast("secret history staff/key -o text"),
      /\tdana@example\.com as /,
    );
    assert.match(
      await node.holdfast(
        "access can company:person/dana@example.com secretsmanager:PutSecretValue staff/key",
      ),
      /grant write staff\//,
    );
    assert.match(
      (await run("secret get own/key", session)).stderr,
      /^Access denied\. You have no grant on own\/, and this needs read\. Ask a manager of own\/ for that grant\.\n/,
    );
  });

  it("fails to offboard, or to end the sessions of, a name that matches nobody", async () => {
    for (const line of [
      "offboard company:person/",
      "end-sessions company:person/",
      "people company:person/",
    ]) {
      const { exitCode, stdout, stderr } = await run(`access ${line}dnaa@example.com`);

      assert.equal(exitCode, 1, line);
      assert.match(
        stdout + stderr,
        /Nobody has signed in as .* Did you mean company:person\/dana@example\.com\?/,
      );
    }
  });

  it("prints commands that remove a leaver's token, with its sessions, and their binding", async () => {
    const leaver = await node.user("leaver");
    const policyDocument = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
    await node.client.putPolicy({ holder: "user/leaver", policyName: "all", policyDocument });
    await node.holdfast("access create user/service");
    const trustPolicy = trusting(iam("user/service"));
    await node.client.createPrincipal({ principal: "role/reader", trustPolicy });
    await node.holdfast("access grant role/reader read own/");
    const { token = "" } = await leaver.createToken({ principal: "user/service" });
    const claims = [{ key: "sub", value: "job" }];
    await leaver.bindIdentity({ provider: "provider/company", principal: "user/service", claims });
    using service = new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });
    const session = await service.assumeRole({ role: "role/reader", sessionName: "kept" });
    const commands = async () =>
      (await node.checked("access offboard user/leaver -o text")).match(
        /(?<=holdfast )access [^&\n]*[^&\s]/g,
      ) ?? [];

    const printed = await commands();
    assert.equal(await reads(session.token ?? ""), "own");
    for (const line of printed) await node.holdfast(line);

    assert.deepEqual([await reads(session.token ?? ""), await commands()], ["", []]);
  });

  it("records a token that is bound by address, and rejects it after the offboarding", async () => {
    await node.holdfast("access create role/ops");
    await node.holdfast("access grant role/ops read own/");
    await node.holdfast("access provider bind company role/ops --claim email=jo@example.com");
    const token = await provider.jwt({
      sub: "00u2",
      email: "jo@example.com",
      email_verified: true,
    });
    assert.equal(await reads(token), "own");
    await until(
      "the node has reported it",
      async () => (await run("access people company:person/00u2")).exitCode === 0,
    );

    assert.match(
      await node.checked("access offboard company:person/jo@example.com -o text"),
      /^own\/key\t/m,
    );

    assert.equal((await run("secret get own/key", token)).exitCode, 1);
  });
});
