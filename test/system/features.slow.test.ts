// The short scenarios of the features, on the bundled server and with a browser.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "mocha";
import { link } from "../console/actions.ts";
import { describeConsole } from "../console/browser.ts";
import { clientSecret, startIdentityProvider } from "../console/identity-provider.ts";
import { signOn } from "../console/sign-on.ts";
import { featureScenarios, stepsOn } from "../node/feature-scenarios.ts";

const archive = join(tmpdir(), `holdfast-archive-${process.pid}`);

describeConsole(
  "a running region",
  (harness) => {
    after(async () => {
      await harness.fleet.stop(undefined, "at_once");
      rmSync(archive, { recursive: true, force: true });
    });

    const node = () => ({
      client: harness.client,
      environment: {
        ...harness.fleet.environment(harness.region),
        HOLDFAST_TOKEN: harness.token(),
      },
      folder: harness.fleet.home,
    });
    const { holdfast, create } = stepsOn(node);

    featureScenarios(node, archive);

    it("signs a person in at an identity provider, with their group's grant", async () => {
      await Promise.all([create("team/db"), create("hidden/db")]);
      const callback = await harness.url("/api/sso/callback");
      await using provider = await startIdentityProvider([callback], { devi: ["developers"] });
      const { issuer, ca: authorities } = provider;
      const company = { provider: "provider/company" };
      const { client } = harness;
      await client.putIdentityProvider({ ...company, issuer, authorities, audience: "holdfast" });
      await client.setSingleSignOn({ ...company, clientSecret, scopes: ["groups"] });
      await holdfast("access grant company:group/developers read team/");

      const page = await signOn(harness, provider, "devi");

      await link(page, "team/").waitFor();
      assert.equal(await link(page, "hidden/").count(), 0);
    });

    it("takes a new member, which serves what was stored before", async () => {
      await create("joined/db");

      const nodeId = await harness.fleet.addNode(harness.region);
      await harness.fleet.waitReady();

      const { grpc } = await harness.fleet.node(nodeId);
      assert.equal(await holdfast(`--endpoint ${grpc} secret get joined/db --value-only`), "first");
    });
  },
  { settings: { audit: { archive: { to: archive, every: "1s" } } } },
);
