// `holdfast retire` as a lead types it, each of its guards, and what a new environment then says.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { storedState } from "../../../src/contract/stored-state.ts";
import { finders } from "../../../src/features/retirement/plan-retirement.ts";
import {
  planRetirement,
  retire,
  type Send,
} from "../../../src/features/retirement/shared/retire.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { builders, retireRandomApplication } from "./retirement-oracle.ts";

describe("retiring an application", () => {
  let node: DevNode;
  let admin: Workspace;
  let lead: Workspace;
  let app: string;

  async function member(name: string, level: string, prefix: string): Promise<Workspace> {
    const principal = `user/${name}-${app}`;
    await node.client.createPrincipal({ principal });
    await node.client.putGrant({ holder: principal, level, prefix });
    return new Workspace(node, admin.root, (await node.client.createToken({ principal })).token);
  }

  async function fails(who: Workspace, line: string, message: RegExp): Promise<string> {
    const { exitCode, output } = await who.here(line);
    assert.match(output, message);
    assert.notEqual(exitCode, 0);
    return output;
  }

  async function putPolicy(name: string, Effect: string, Action: string, secret: string) {
    const Resource = `arn:aws:secretsmanager:*:*:secret:${app}${secret}`;
    const Statement = [{ Effect, Action, Resource }];
    const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.client.putPolicy({ holder: `user/${name}-${app}`, policyName: "p", policyDocument });
  }

  const isUntouched = async () => (await admin.stored("prod/KEY")) === "key";

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    ({ app } = admin);
    lead = await member("lead", "own", `${app}/`);
    await storeAll(node.client, { [`${app}/prod/KEY`]: "key", [`${app}/prod/.environment`]: {} });
  });

  it("knows every kind of stored state, and so does its oracle", () => {
    const kinds = Object.keys(storedState).sort();

    assert.deepEqual(Object.keys(finders).sort(), kinds);
    assert.deepEqual(Object.keys(builders).sort(), kinds);
  });

  it("leaves nothing of a random application", () => retireRandomApplication(node, 1));

  it("leaves a secret whose resource policy would open its successor", async () => {
    const Principal = { AWS: `arn:aws:iam::000000000000:user/lead-${app}` };
    const Statement = { Effect: "Allow", Principal, Action: "secretsmanager:*", Resource: "*" };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.client.putResourcePolicy({ secretId: `${app}/prod/KEY`, resourcePolicy });

    await fails(lead, "retire APP --yes", /KEY: Its resource policy would apply/);
    assert.ok(await isUntouched());
    assert.equal(await admin.stored("prod/"), '{"KEY":"key"}');
    const again = await lead.here("retire APP", "no answer is needed\n");
    assert.equal(again.output.match(/\.environment: It stays/g)?.length, 1);
    assert.equal(again.exitCode, 1);

    await node.client.deleteSecret({
      secretId: `${app}/prod/KEY`,
      forceDeleteWithoutRecovery: true,
    });
    await node.client.deleteSecret({ secretId: `${app}/prod/.environment` });
    assert.match(await lead.typed("retire APP --yes"), /If an earlier run removed secrets/);
    await fails(lead, "retire APP --yes", /what a finished retirement looks like/);
  });

  it("shows its plan, wants the name, and prints the way back", async () => {
    await node.client.getSecretValue({ secretId: `${app}/prod/` });
    assert.match(
      await lead.typed("retire APP --dry-run --override-protection"),
      /APP\/prod\/ \(last read on 20/,
    );
    assert.equal((await lead.here("retire APP", "y\n")).exitCode, 2);
    assert.ok(await isUntouched());

    const output = await lead.typed("retire APP", `${app}\n`);

    assert.match(output, /own on APP\/ to user\/lead-APP \(your own access\)\n/);
    assert.match(
      output,
      /restore --prefix APP\/ --at .*\n +holdfast access grant user\/lead-APP own/,
    );
    assert.match(await admin.typed("retire APP"), /Nothing belongs to APP\//);
  });

  it("retires one environment, and keeps the others and the wider grant", async () => {
    await storeAll(node.client, { [`${app}/qa/KEY`]: "qa", [`${app}/prod2/KEY`]: "other" });

    await lead.typed("retire APP/prod --yes");

    assert.match(await lead.typed("get -e APP/qa/ KEY"), /qa/);
    assert.equal(await admin.stored("prod2/KEY"), "other");
  });

  it("ends break-glass access that a wider rule has given", async () => {
    const holder = `user/caller-${app}`;
    const caller = await member("caller", "list", "elsewhere/");
    await lead.typed(
      `access approval set APP/ --level read --approvers user/lead-APP --break-glass ${holder}`,
    );
    await caller.typed("access request read APP/prod/ --for 1h --break-glass --reason outage");
    await caller.typed("get -e APP/prod/ KEY");

    await lead.typed("retire APP/prod/ --yes");

    await admin.store({ "prod/NEW": "new" });
    await fails(caller, "secret get APP/prod/NEW", /denied/i);
  });

  it("needs own", async () => {
    const manager = await member("manager", "manage", `${app}/`);

    await fails(manager, "retire APP --yes", /this needs own/);
  });

  it("needs the override for a protected environment, which --yes does not give", async () => {
    await node.client.setEnvironmentProtection({ name: `${app}/prod/`, isProtected: true });
    await lead.typed("token create ci -e APP/prod/");

    await fails(
      lead,
      "retire APP --yes",
      /^Nothing was changed.*APP\/prod\/.*\n.*--override-protection/m,
    );
    assert.ok(await isUntouched());
    await lead.typed("retire APP", `${app}/prod\n`);
    assert.match(await admin.typed("retire APP"), /Nothing belongs to APP\//);
  });

  for (const [how, definition] of Object.entries({
    includes: () => ({ include: [`${app}/prod/`] }),
    uses: () => ({ uses: [`${app}/prod/KEY`] }),
  })) {
    it(`refuses while an environment outside ${how} a part, and names none that is hidden`, async () => {
      await storeAll(node.client, { [`${app}-other/.environment`]: definition() });

      await fails(
        admin,
        "retire APP --yes",
        new RegExp(`APP-other/ ${how} APP/prod/.*until you .*env update`),
      );
      assert.doesNotMatch(await fails(lead, "retire APP --yes", /may not see/), /APP-other/);
      assert.ok(await isUntouched());
    });
  }

  it("refuses a subfolder that holds variables of an environment, but no nested environment", async () => {
    await storeAll(node.client, {
      [`${app}/prod/mail/HOST`]: "a",
      [`${app}/prod/eu/HOST`]: "b",
      [`${app}/prod/eu/.environment`]: {},
    });

    await fails(lead, "retire APP/prod/mail/ --yes", /variables of APP\/prod\//);
    await lead.typed("retire APP/prod/eu/ --yes");
  });

  it("lists a policy for an administrator, and keeps the lead's grant until it is gone", async () => {
    await member("robot", "list", "elsewhere/");
    await putPolicy("robot", "Allow", "secretsmanager:GetSecretValue", "/*");

    const output = await fails(lead, "retire APP --yes", /policy that you may not see/);
    assert.doesNotMatch(output, /robot/);
    await fails(
      lead,
      "retire APP --dry-run --override-protection",
      /own on APP\/ to user\/lead-APP: You keep it/,
    );
    const advice = await fails(admin, "retire APP --yes", /policy p of user\/robot-APP/);
    await admin.typed(/"holdfast (access policy delete .*?)"/.exec(advice)?.[1] ?? advice);

    await admin.typed("retire APP --yes");
  });

  it("keeps the lead's grant while a secret is hidden from them or denied", async () => {
    await putPolicy("lead", "Deny", "secretsmanager:DescribeSecret", "/prod/KEY-*");
    assert.doesNotMatch(
      await fails(lead, "retire APP --yes", /secret that you may not see/),
      /KEY/,
    );
    assert.equal(await admin.stored("prod/"), '{"KEY":"key"}');
    await putPolicy("lead", "Deny", "secretsmanager:DeleteSecret", "/prod/KEY-*");

    await fails(lead, "retire APP --yes", /APP\/prod\/KEY: You may not remove it[^]*You keep it/);
    assert.ok(await isUntouched());
  });

  it("leaves a webhook that also serves another folder", async () => {
    const secretPrefixes = [`${app}/prod/`, `${app}/dev/`];
    const hook = { url: "https://127.0.0.1:9/", eventTypes: ["rotation.failed"], secretPrefixes };
    await node.client.createWebhook({ name: `${app}/both`, ...hook });

    await fails(lead, "retire APP/prod/ --yes", /webhook APP\/both: It also serves other folders/);
  });

  it("removes nothing that has come since the plan was shown", async () => {
    const methods = node.client as unknown as Record<string, (request: object) => Promise<never>>;
    const send: Send = (operation, request) =>
      methods[operation.replace(/^./, (first) => first.toLowerCase())]?.(request) ?? assert.fail();
    const shown = await planRetirement(send, { folder: `${app}/` });
    await admin.store({ "prod/NEW": "new" });

    await assert.rejects(retire(send, shown), /secret .*NEW is new/);
    await storeAll(node.client, { [`${app}-late/.environment`]: { include: [`${app}/prod/`] } });
    await assert.rejects(retire(send, shown), /is still needed/);
  });

  it("lets only an owner of its readers' folder give up a share", async () => {
    const manager = await member("manager", "manage", `${app}/`);
    await node.client.putGrant({
      holder: `readers/${app}/prod/`,
      level: "read",
      prefix: "common/",
    });

    await fails(manager, "access revoke readers/APP/prod/ common/", /denied/i);
    await lead.typed("access revoke readers/APP/prod/ common/");
  });

  it("keeps an owner from closing the audit records of a running application", async () => {
    await assert.rejects(node.client.finishRetirement({ folder: `${app}/` }), {
      code: "retirement_unfinished",
    });
  });

  it("leaves a retired environment to the owner of its application", async () => {
    const output = await lead.typed("retire APP/prod/ --yes");

    assert.match(await lead.typed("audit search --secret APP/prod/KEY"), /CreateSecret/);
    await lead.typed(`${/holdfast (restore .*)/.exec(output)?.[1]} --yes`);
    assert.ok(await isUntouched());
  });

  describe("whose name has a later owner", () => {
    let later: Workspace;
    let undo: string;

    beforeEach(async () => {
      await storeAll(node.client, { [`${app}/prod/UNSET`]: "unset", [`${app}/prod/GONE`]: "gone" });
      const reader = await member("reader", "read", `${app}/prod/`);
      await reader.typed("get -e APP/prod/ KEY");
      await node.client.deleteSecret({ secretId: `${app}/prod/UNSET` });
      const gone = { secretId: `${app}/prod/GONE`, forceDeleteWithoutRecovery: true };
      await node.client.deleteSecret(gone);
      undo = String(/holdfast (restore .*)/.exec(await lead.typed("retire APP --yes"))?.[1]);
      later = await member("later", "own", `${app}/`);
    });

    it("gives that owner no deleted secret, but an administrator all", async () => {
      for (const action of ["restore", "history", "versions", "show"]) {
        await fails(later, `secret ${action} APP/prod/KEY`, /only an administrator/);
      }
      await fails(later, "secret restore APP/prod/UNSET", /only an administrator/);
      await later.here(`${undo} --yes`);
      for (const line of ["history -e APP/prod/", "export -e APP/prod/ --at 1s", "secret list"]) {
        assert.doesNotMatch((await later.here(line)).output, /KEY|UNSET|GONE|lead-APP/, line);
      }
      await fails(later, "retire APP --purge --yes", /Ask an administrator/);
      await fails(admin, "secret get APP/prod/KEY", /marked for deletion/);

      await admin.typed(`${undo} --yes`);
      assert.match(await later.typed("get -e APP/prod/ KEY"), /^key/);
    });

    it("lets no new value bring the old ones back, and says how to free the names", async () => {
      for (const who of [later, admin]) {
        for (const line of ["set -e APP/prod/ KEY=new --yes", "env create APP/prod/ --yes"]) {
          await fails(who, line, /an administrator runs "holdfast retire APP\/ --purge"/);
        }
      }

      await admin.typed("retire APP --purge --yes");
      await later.typed("set -e APP/prod/ KEY=new --yes");
      const secretId = `${app}/prod/KEY`;
      const { versions } = await node.client.listSecretVersionIds({ secretId });
      assert.equal(versions.length, 1);
    });

    it("shows that owner nothing of the earlier owner and readers", async () => {
      await admin.typed("retire APP --purge --yes");
      await later.typed("set -e APP/prod/ KEY=new --yes");
      await later.typed("get -e APP/prod/ KEY");

      for (const line of ["audit search --secret APP/", "secret readers APP/prod/KEY"]) {
        const { output } = await later.here(line);
        assert.match(output, /later-APP/, line);
        assert.doesNotMatch(output, /reader-APP/, line);
        assert.match((await admin.here(line)).output, /reader-APP/, line);
      }
      assert.doesNotMatch(await later.typed("history -e APP/prod/"), /GONE|UNSET|lead-APP/);
    });
  });

  describe("that was only deleted", () => {
    beforeEach(async () => {
      await member("former", "read", `${app}/prod/`);
      await lead.typed("env delete APP/prod/ --yes --force");
      await lead.typed("token create vendor -e APP/prod/");
    });

    it("makes a new environment name its tokens, grants and deleted secrets", async () => {
      const output = await lead.typed("env create APP/prod/");

      assert.match(output, /APP\/prod\/ already has service tokens: vendor/);
      assert.match(output, /APP\/prod\/ already has grants: read to user\/former-APP\./);
      assert.match(output, /APP\/prod\/ has deleted secrets/);
      assert.doesNotMatch(output, /was protected/);
      assert.doesNotMatch(output, /lead-APP/);
    });

    it("only counts them for a developer, and stops no script", async () => {
      const developer = await member("developer", "write", `${app}/`);

      const output = await developer.typed("env create APP/prod/");

      assert.match(output, /APP\/prod\/ already has service tokens: 1 that you may not see/);
      assert.match(output, /APP\/ already has grants: 1 that you may not see/);
      assert.doesNotMatch(output, /vendor|former/);
    });

    it("asks nothing about grants alone", async () => {
      await member("tester", "read", `${app}/qa/`);

      await admin.store({ "qa/K": "k" });
      await member("single", "read", `${app}/qa/K`);

      assert.match(
        await lead.typed("env create APP/qa/", "no\n"),
        /read to user\/tester-APP, read on APP\/qa\/K to user\/single-APP/,
      );
    });

    it("makes doctor name the token", async () => {
      assert.match(
        (await lead.here("doctor")).output,
        /vendor opens APP\/prod\/, which has no secrets/,
      );
      await admin.store({ "prod/NEW": "new" });

      assert.doesNotMatch((await lead.here("doctor")).output, /vendor/);
    });
  });
});
