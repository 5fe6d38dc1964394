// One address in front of two real regions, each with its own CA.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, before, describe, it } from "mocha";
import { findChromium, launchBrowser } from "../console/browser.ts";
import { audience, ScriptedProvider } from "../support/scripted-provider.ts";
import { hangMs, until } from "../support/waiting.ts";
import { fourFreePorts, startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

const setting = (node: DevNode, name: string): string =>
  node.environment[name] ?? assert.fail(name);
const caFileOf = (node: DevNode): string => setting(node, "HOLDFAST_CA_FILE");

async function succeeds(running: Promise<Run>): Promise<string> {
  const { exitCode, stdout, stderr } = await running;
  assert.equal(exitCode, 0, stdout + stderr);
  return stdout;
}

/** A login to another host name shares no CA file with one to 127.0.0.1. */
function aliasOf(node: DevNode): string {
  return setting(node, "AWS_ENDPOINT_URL_SECRETS_MANAGER").replace("127.0.0.1", "localhost");
}

describe("a login to an address that moves between regions", function () {
  this.bail(true);
  let us: DevNode;
  let eu: DevNode;
  let target: DevNode;
  let relays: Server[];
  let login: string;
  /** Of a user without any permission. */
  let token: string;
  let operator: string;

  const as = (person: string, line: string, stdin = ""): Promise<Run> =>
    runHoldfast(line.split(" "), {
      environment: { XDG_CONFIG_HOME: join(us.folder, person) },
      stdin,
    });
  const whoami = (person: string): Promise<Run> => as(person, "access whoami");
  const inStandby = (line: string): Promise<Run> =>
    runHoldfast(line.split(" "), { environment: { ...eu.environment, HOLDFAST_TOKEN: operator } });

  before(async () => {
    const settings = { rotation: { plainOnLoopback: true } };
    target = us = await startDevNode({ region: "us-east-1", settings });
    eu = await startDevNode({ region: "eu-west-1", settings });
    const port = await fourFreePorts();
    relays = [0, 1].map((offset) =>
      createServer((socket) => {
        const grpcPort = Number(setting(target, "HOLDFAST_ENDPOINT").split(":")[1]);
        pipeline(socket, connect(grpcPort + offset, "127.0.0.1"), socket, () => undefined);
      }).listen(port + offset, "127.0.0.1"),
    );
    await Promise.all(relays.map((relay) => once(relay, "listening")));
    login = `login https://127.0.0.1:${port + 1} --endpoint 127.0.0.1:${port} --token-stdin`;
    await us.client.createPrincipal({ principal: "user/dana" });
    ({ token = "" } = await us.client.createToken({ principal: "user/dana" }));
    const { person: principal = "" } = await us.client.whoAmI();
    ({ token: operator = "" } = await us.client.createToken({ principal }));
  });

  after(async () => {
    for (const relay of relays) relay.close();
    for (const node of [us, eu]) await node[Symbol.asyncDispose]();
  });

  it("keeps --ca-file when it is repeated", async () => {
    await succeeds(as("early", `${login} --ca-file ${caFileOf(us)}`, token));

    const again = await succeeds(as("early", `${login} -o json`, token));

    assert.equal((JSON.parse(again) as { CaFile: string }).CaFile, caFileOf(us));
  });

  it("does not trust a linked region that has its own identities", async () => {
    const { ticket = "" } = await us.client.inviteRegion();
    await eu.client.joinRegion({ ticket });
    await succeeds(whoami("early"));

    target = eu;
    assert.match((await whoami("early")).stderr, /certificate/);
  });

  it("trusts a standby, also one that was added after the login", async () => {
    const ownFile = readFileSync(caFileOf(us), "utf8");
    await eu.holdfast("region identities follow us-east-1 --yes");
    await us.holdfast("region identities share eu-west-1");
    await until("it follows", async () => (await inStandby("secret list")).exitCode === 0);
    // The standby's own word does not count.
    assert.match((await whoami("early")).stderr, /certificate/);
    target = us;
    await succeeds(whoami("early"));
    await succeeds(as("late", login, `yes\n${token}`));

    target = eu;
    for (const person of ["early", "late"]) {
      await succeeds(whoami(person));
      await succeeds(as(person, login, token));
    }
    assert.equal(readFileSync(caFileOf(us), "utf8"), ownFile);
  });

  it("says at the standby's own address that an earlier login trusts its CA", async () => {
    const there = `login ${setting(eu, "AWS_ENDPOINT_URL_SECRETS_MANAGER")} --token-stdin`;
    await succeeds(as("moved", `login ${aliasOf(us)} --token-stdin`, `yes\n${token}`));

    assert.match((await as("moved", there, "no\n")).stderr, /Your profile "default" trusts it/);
    assert.doesNotMatch((await as("stranger", there, "no\n")).stderr, /Your profile/);
  });

  it("makes no further call while the CAs stay the same", async () => {
    const calls = async (): Promise<number> =>
      (await us.holdfast("audit search --action WhoAmI -o text")).split("\n").length;
    target = us;
    const earlier = await calls();

    await succeeds(whoami("late"));

    assert.equal(await calls(), earlier + 1);
  });

  it("says why single sign-on is needed again in the other region", async () => {
    await using provider = await ScriptedProvider.start();
    await us.holdfast(
      `access provider put company --issuer ${provider.issuer} --audience ${audience} --sso`,
    );
    await us.holdfast("access grant company:person/sam@example.com read app/");
    const account = { token: { sub: "00u1", email: "sam@example.com", email_verified: true } };
    await succeeds(as("sam", login, `yes\n${await provider.signIn(us.environment, account)}`));

    target = eu;
    const { stderr } = await as("sam", "access whoami -o json");

    assert.match(stderr, /"unrecognized_client".*not valid in eu-west-1.*failover.*holdfast login/);
  });

  it("says the same on the console's sign-in page", async function () {
    await using browser = await launchBrowser(findChromium(this));
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(hangMs);
    const notice = page.getByText("Your session is from another region");
    // A browser sends its cookies to every port of a host.
    const open = (node: DevNode) =>
      page.goto(`${setting(node, "AWS_ENDPOINT_URL_SECRETS_MANAGER")}/console/`);

    await open(us);
    await page.getByLabel("Token", { exact: true }).fill(token);
    assert.equal(await notice.count(), 0);
    await page.keyboard.press("Enter");
    await page
      .getByRole("button", { name: /^Signed in as/ })
      .first()
      .waitFor();
    await open(eu);

    await notice.waitFor();
  });

  it("stops trusting a stolen region, even if --ca-file names its CA", async () => {
    await us.holdfast("region protect --to eu-west-1");
    await us.holdfast("region switchover --to eu-west-1 --yes");
    await succeeds(inStandby("region forget us-east-1 --stolen --yes"));

    for (const person of ["early", "late"]) {
      target = eu;
      await succeeds(whoami(person));
      target = us;
      assert.match((await whoami(person)).stderr, /certificate/);
      assert.match((await as(person, login, "no\n")).stderr, /The CA was not accepted/);
      target = eu;
      await succeeds(whoami(person));
    }
  });

  it("trusts a dropped CA again once the person accepts it", async () => {
    target = us;
    await succeeds(as("late", login, `yes\n${token}`));
  });
});
