// An administrator opens a provider, a lead trusts a job, and the job reads through a real node.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { describePlatform, signToken } from "../../features/grants/platform.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("holdfast token create --provider", () => {
  let node: DevNode;
  let admin: Workspace;
  let lead: Workspace;
  /** Each test has its own provider, which is named after its application. */
  let platform: string;

  const trust = "token create deploy -e prod --provider APP --subject repo:shop";
  const jwt = () => signToken({ platform, subject: "repo:shop" }, Date.now());

  async function connectJob(folder = `${lead.app}/prod/`): Promise<HoldfastClient> {
    const settings = { HOLDFAST_TOKEN: await jwt(), HOLDFAST_ENVIRONMENT: folder };
    return new HoldfastClient(optionsFromEnvironment({ ...node.environment, ...settings }));
  }

  async function readPort(folder?: string): Promise<string | undefined> {
    using job = await connectJob(folder);
    return (await job.getSecretValue({ secretId: `${lead.app}/prod/PORT` })).secretString;
  }

  before(async () => {
    const sso = [{ provider: "company", clientId: "holdfast" }];
    node = await startDevNode({ settings: { console: { sso } } });
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    lead = await admin.as("lead", "own APP/");
    lead.write("holdfast.yaml", "version: 3\napplication: APP\n");
    await lead.typed("setup APP");
    await lead.typed("set -e prod PORT=3000");
    platform = lead.app;
    await node.client.putIdentityProvider(describePlatform(platform));
  });

  it("sends the lead to an administrator, and then lets the job in", async () => {
    const { exitCode, output } = await lead.here(trust);
    assert.equal(exitCode, 1);
    assert.match(output, /run "holdfast access provider put APP --for-owners"/);
    assert.match(await admin.typed("access provider put APP --for-owners"), /is open to owners/);
    assert.match(await admin.typed("access provider show APP"), /For ?owners\W+(?:true|yes)/i);

    const created = await lead.typed(trust);

    assert.match(created, /may read APP\/prod\/\. It trusts repo:shop of APP/);
    assert.doesNotMatch(created, /hft_/);
    assert.equal(await readPort(), "3000");
    assert.match(
      await lead.typed("token list"),
      /deploy\W+read\W+active\W+\d{4}-.*APP\W+repo:shop/,
    );
    assert.match(await admin.typed("access who-can APP/prod/"), /service token deploy of APP/);
  });

  describe("with an open provider", () => {
    beforeEach(() => admin.typed("access provider put APP --for-owners"));

    it("applies no trust for a short name, which the client does not send", async () => {
      await lead.typed(trust);
      await assert.rejects(readPort("prod"), { code: "unrecognized_client" });
      const options = { ...optionsFromEnvironment(node.environment), environment: "prod" };
      assert.throws(() => new HoldfastClient(options), /must be a full folder/);
    });

    it("shows the subject in the audit log", async () => {
      await lead.typed(trust);
      await readPort();
      const found = await admin.typed("audit search --secret APP/prod/PORT --output json");
      assert.match(found, /"userName": ?"repo:shop"/);
    });

    it("explains a rejected job to an administrator", async () => {
      const { decisionId } = await readPort().then(
        () => assert.fail(),
        (error: unknown) => error as { decisionId: string },
      );
      const reasons = await admin.typed(`access explain ${decisionId}`);
      assert.match(reasons, /No working service token of APP\/prod\/ trusts it/);
    });

    it("names the binding that overrules a trust, and ends the job's watch", async () => {
      await lead.typed(trust);
      using job = await connectJob();
      const watch = job.watch({ namePrefixes: [`${lead.app}/prod/`] });
      await watch.next();
      await admin.typed("access create role/APP");
      await admin.typed("access provider bind APP role/APP --claim sub=repo:shop");
      await lead.typed("set -e prod PORT=4000");

      await assert.rejects(watch.next(), { code: "unrecognized_client" });
      const bound = new Workspace(node, lead.root, await jwt());
      const { output } = await bound.here("export - -e prod");
      assert.match(output, /administrator's binding \(\w+ of provider\/APP to role\/APP\)/);
    });

    it("says when a provider has stopped the token", async () => {
      await lead.typed(trust);
      assert.match(await admin.typed("access provider put APP --no-for-owners"), /is closed/);
      assert.match(await lead.typed("token list"), /stopped; APP was closed/);
      await assert.rejects(readPort(), { code: "unrecognized_client" });
    });

    it("rejects renew, --aws, and a provider without a subject", async () => {
      await lead.typed(trust);
      for (const [line, message] of [
        ["token renew deploy -e prod", /no credential to renew/],
        [`${trust} --aws`, /needs a role/],
        ["token create other -e prod --provider APP", /go together/],
      ] as const) {
        const { exitCode, output } = await lead.here(line);
        assert.match(output, message);
        assert.notEqual(exitCode, 0);
      }
    });

    it("shows the subject and the revocation when its creator is offboarded", async () => {
      await lead.typed(trust);
      const { output } = await admin.here("access offboard user/lead-APP");
      assert.match(output, /trusts repo:shop[^]*holdfast token revoke deploy -e APP\/prod\//);
    });
  });

  it("does not open a provider that the configuration uses for single sign-on", async () => {
    await node.client.putIdentityProvider(describePlatform("company"));
    const { output } = await admin.here("access provider put company --for-owners");
    assert.match(output, /used for single sign-on/);
  });
});
