// A deletion, a retirement, protection and `doctor` agree on what depends on a secret.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { storeAll } from "../../support/defined-environment.ts";

const login = { engine: "postgres", host: "127.0.0.1", port: 1, ssl: false };

describe("what depends on a secret", () => {
  let node: DevNode;
  let admin: Workspace;
  let app: string;
  /** This is the environment of another application, whose name begins like the first one's. */
  let other: string;

  async function fails(who: Workspace, line: string, message: RegExp): Promise<string> {
    const { exitCode, output } = await who.here(line);
    assert.match(output, message);
    assert.notEqual(exitCode, 0);
    return output;
  }

  const protect = () => node.client.setEnvironmentProtection({ name: other, isProtected: true });

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    ({ app } = admin);
    other = `${app}-other/live/`;
    await storeAll(node.client, { [`${app}/live/KEY`]: "key", [`${app}/live/.environment`]: {} });
  });

  describe("a rotation, on its superuser", () => {
    const stranded = /APP-other\/live\/db is rotated with the superuser in APP\/admin/;
    let secretId: string;

    async function rotateAs(who: Workspace): Promise<void> {
      await who.typed("secret rotate APP-other/live/db --function random-value --every 30 --later");
    }

    beforeEach(async () => {
      secretId = `${app}/admin`;
      const user = { ...login, username: "app", password: `user-${app}`, masterarn: secretId };
      await storeAll(node.client, {
        [secretId]: JSON.stringify({ ...login, username: "root", password: `root-${app}` }),
        [`${other}db`]: JSON.stringify(user),
        [`${other}.environment`]: {},
      });
      await rotateAs(admin);
    });

    it("stops a deletion and a retirement until they are forced, and then shows in doctor", async () => {
      await fails(admin, "secret delete APP/admin --yes", stranded);
      await fails(admin, "retire APP --yes --override-protection", stranded);
      await fails(admin, "retire APP --dry-run", stranded);
      const finding = /APP-other\/live\/db is rotated with a superuser's secret that is deleted/;
      assert.doesNotMatch((await admin.here("doctor")).output, finding);

      await admin.typed("secret delete APP/admin --yes --force");

      await fails(admin, "doctor", finding);
    });

    it("stops an AWS client only if a protected environment has the login", async () => {
      await node.client.deleteSecret({ secretId });
      await node.client.restoreSecret({ secretId });
      await protect();

      await assert.rejects(node.client.deleteSecret({ secretId }), {
        code: "environment_protected",
      });
      await fails(admin, "retire APP --yes --force", /--override-protection/);
      await admin.typed("retire APP --yes --force --override-protection");
    });

    it("is not named to an owner who may not see it", async () => {
      const lead = await admin.as("lead", "own APP/");

      for (const line of ["secret delete APP/admin --yes", "retire APP --yes"]) {
        assert.doesNotMatch(await fails(lead, line, /A secret that you may not see/), /APP-other/);
      }
    });

    it("holds nothing up once its principal may no longer read the superuser", async () => {
      await rotateAs(await admin.as("guest", `own ${other}`, "read APP/"));
      await admin.typed("access revoke user/guest-APP APP/");

      await admin.typed("retire APP --yes");
    });
  });

  describe("an environment, on the folder that it includes", () => {
    let lead: Workspace;

    beforeEach(async () => {
      await storeAll(node.client, { [`${other}.environment`]: { include: [`${app}/live/`] } });
      await protect();
      lead = await admin.as("lead", "own APP/");
      await admin.as("guest", `own ${other}`, "read APP/live/");
    });

    it("holds up its owner only while one of its readers may read that folder", async () => {
      await fails(lead, "unset -e APP/live/ KEY --yes", /protected environment/);
      await fails(lead, "retire APP --yes", /APP\/ is still needed/);

      await lead.typed("access revoke user/guest-APP APP/live/");

      await lead.typed("rename KEY TOKEN -e APP/live/ --yes");
      await lead.typed("retire APP --yes");
    });

    it("makes doctor name a token that has lost its share", async () => {
      await admin.typed(`access grant readers/${other} read APP/live/`);
      await admin.typed(`token create deploy -e ${other}`);
      const finding = /The service token deploy cannot read APP-other\/live\//;
      assert.doesNotMatch((await admin.here("doctor")).output, finding);

      await node.client.deleteGrant({ holder: `readers/${other}`, prefix: `${app}/live/` });

      const output = await fails(admin, "doctor", finding);
      await admin.typed(String(/"holdfast (access grant readers\/APP-o.*?)"/.exec(output)?.[1]));
      assert.doesNotMatch((await admin.here("doctor")).output, finding);
    });
  });
});
