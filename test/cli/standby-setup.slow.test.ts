import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { json } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

describe("setting up a standby", () => {
  let america: DevNode;
  let europe: DevNode;
  let token: string;
  let signedIn: { environment: Record<string, string> };

  const run = (
    { environment }: Pick<DevNode, "environment">,
    line: string,
    stdin = "",
  ): Promise<Run> => runHoldfast(line.split(" "), { environment, stdin });
  const must = async (...command: Parameters<typeof run>): Promise<string> => {
    const { exitCode, stdout, stderr } = await run(...command);
    assert.equal(exitCode, 0, stdout + stderr);
    return stdout;
  };
  const invite = async (): Promise<string> =>
    (await must(america, "region invite --standby")).trim();

  /** Runs the lines that `region join` has printed. */
  async function signIn(node: DevNode, printed: string, entered = ""): Promise<typeof signedIn> {
    const [, unset = "", HOLDFAST_PROFILE = "", login = ""] =
      /unset (.*)\n +export HOLDFAST_PROFILE=(.*)\n +holdfast (.*)/.exec(printed) ?? [];
    const kept = Object.entries(node.environment).filter(([name]) => !unset.includes(name));
    const home = { HOME: node.folder, XDG_CONFIG_HOME: node.folder };
    const shell = { environment: { ...Object.fromEntries(kept), ...home, HOLDFAST_PROFILE } };
    await must(shell, login, `${entered}\n`);
    return shell;
  }

  before(async () => {
    america = await startDevNode();
    europe = await startDevNode({ region: "eu-west-1" });
    await america.client.createSecret({ name: "app/db", secretString: "value" });
    await europe.user("erika");
  });

  after(async () => {
    await america[Symbol.asyncDispose]();
    await europe[Symbol.asyncDispose]();
  });

  it("names the people whom it would replace, and changes nothing without consent", async () => {
    token = await invite();

    const { exitCode, stderr } = await run(europe, `region join ${token}`);

    assert.equal(exitCode, 2);
    assert.match(stderr, /will be replaced[^]*user\/erika/);
    await assert.rejects(europe.client.joinRegion({ ticket: token }), /would replace/);
    assert.deepEqual((await america.client.listRegions({})).regions, []);
  });

  it("reports readiness, and prints lines that sign the operator in", async () => {
    const printed = await must(europe, `region join ${token}`, "yes\n");

    assert.match(printed, /eu-west-1 is ready to take over from us-east-1.* 1 of 1/);
    signedIn = await signIn(europe, printed, america.environment["HOLDFAST_TOKEN"]);
    assert.equal(await must(signedIn, "secret get app/db --value-only"), "value");
    assert.match(await must(signedIn, "region rules"), /stands in for us-east-1/);
  });

  it("says that a search of the audit log covers one of the regions", async () => {
    const { stderr } = await run(america, "audit search --limit 1");

    assert.match(stderr, /searched only us-east-1, and not eu-west-1/);
  });

  it("adds the standby's CA to the installer's lines on the sign-in page", async () => {
    const { HOLDFAST_ENDPOINT = "", HOLDFAST_CA_FILE = "" } = america.environment;
    const port = Number(HOLDFAST_ENDPOINT.split(":")[1]) + 1;
    const target = { host: "127.0.0.1", servername: "", port, ca: readFileSync(HOLDFAST_CA_FILE) };
    const headers = { "x-holdfast-console": "user" };

    const sent = request({
      ...target,
      method: "POST",
      path: "/console/api/session",
      headers,
    }).end();

    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const { installer } = (await json(response)) as { installer: { ca: string } };
    const ofStandby = readFileSync(europe.environment["HOLDFAST_CA_FILE"] ?? "", "utf8");
    assert.ok(installer.ca.replace(/\s/g, "").includes(ofStandby.replace(/\s/g, "")));
  });

  it("can be repeated, and says how to sign in if the credentials have ended", async () => {
    assert.match((await run(europe, `region join ${token} --yes`)).stderr, /unset HOLDFAST_TOKEN/);
    for (const each of [token, await invite()]) {
      assert.doesNotMatch(await must(signedIn, `region join ${each} --yes`), /unset/);
    }
    const { rules } = await america.client.listProtection({});
    assert.deepEqual(
      rules.map(({ prefix, standby }) => [prefix, standby]),
      [["", true]],
    );
  });

  it("needs no region's name while there is only one other", async () => {
    for (const each of [america, signedIn]) {
      assert.match(await must(each, "region readiness"), /^eu-west-1 is ready/);
    }
    assert.equal((await run(america, "region failover --yes")).exitCode, 2);
    assert.match(await must(signedIn, "region switchover --yes"), /run this command there/);
    assert.match(await must(america, "region switchover --yes"), /moved to eu-west-1: 1/);
    await must(signedIn, "region failback --yes");
    assert.match(await must(signedIn, "region failover --yes"), /Remove us-east-1 from the load/);
    await must(signedIn, "region failback --yes");
  });

  it("adds a second standby, and names the link that remains to be made", async () => {
    await using asia = await startDevNode({ region: "ap-south-1" });

    const { exitCode, stdout } = await run(asia, `region join ${await invite()} --yes`);

    assert.equal(exitCode, 1);
    assert.match(stdout, /1 of 1[^]*not linked with.*\n {2}eu-west-1/);
    assert.match((await run(america, "region switchover --yes")).stderr, /--to.*ap-south-1, eu/);
  });

  it("signs the operator in to a rebuilt primary, and each move names a broken environment", async () => {
    await using survivor = await startDevNode({ region: "eu-west-1" });
    const inviter = { environment: { ...survivor.environment } };
    const move = async (shell: typeof signedIn, name: string): Promise<void> => {
      const { exitCode, stdout, stderr } = await run(shell, `region ${name} --yes -o json`);
      assert.equal(exitCode, 0, stderr);
      assert.equal((JSON.parse(stdout) as { Complete: boolean }).Complete, true);
      assert.match(stderr, /will take over\. Secrets: \d+\.\nerror +environments +shop\/ cannot/);
    };
    {
      await using lost = await startDevNode();
      await lost.holdfast("env create shop/");
      await lost.client.createSecret({ name: "shop/URL", secretString: "{{holdfast:./GONE}}" });
      const { ticket } = await lost.client.inviteRegion({ standby: true });
      await must(survivor, `region join ${ticket} --yes`);
      inviter.environment["HOLDFAST_TOKEN"] = lost.environment["HOLDFAST_TOKEN"] ?? "";
    }
    await move(inviter, "failover");
    await using rebuilt = await startDevNode();
    const invitation = (await must(inviter, "region invite --standby")).trim();

    const printed = await must(rebuilt, `region join ${invitation} --yes`);

    assert.match(printed, /the HOLDFAST_TOKEN that created the invitation/);
    const shell = await signIn(rebuilt, printed, inviter.environment["HOLDFAST_TOKEN"]);
    await move(inviter, "failback");
    await move(shell, "switchover");
  });
});
