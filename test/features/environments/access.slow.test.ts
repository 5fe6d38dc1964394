// An environment in policies, in denials and in the commands that review access, on a whole node.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { application, reader, reads } from "./application.ts";

const read = "secretsmanager:GetSecretValue";
const run = "run -e APP/dev/ -- true";

describe("access to an environment", () => {
  let node: DevNode;
  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  const arnOf = async (secretId: string) =>
    (await node.client.describeSecret({ secretId })).arn ?? "";
  const putPolicy = (holder: string, ...statements: object[]) =>
    node.client.putPolicy({ holder, policyName: "own", policyDocument: policyText(...statements) });
  /** A batch reports a denial in its response. */
  const isServed = (reading: Promise<unknown>) =>
    reading.then(
      (response) => !JSON.stringify(response).includes("AccessDenied"),
      (error: unknown) => {
        assert.match(String(error), /not authorized/);
        return false;
      },
    );

  for (const [way, readBy] of Object.entries(reads)) {
    it(`follows a policy on its ARN in ${way}`, async () => {
      const { app } = await application(node);
      const [name, holder] = [`${app}/dev/`, `user/${app}`];
      const [clients, arn] = [await reader(node, app), await arnOf(name)];
      const expect = async (outcome: "allowed" | "denied") => {
        const expected = outcome === "allowed";
        for (const id of way === "GetEnvironment" ? [name] : [name, arn]) {
          assert.equal(await isServed(readBy(...clients, id)), expected, id);
          const action = way === "GetEnvironment" ? "holdfast:GetEnvironment" : read;
          const can = await node.client.testAccess({ principal: holder, action, resource: id });
          assert.equal(can.allowed, expected, can.reasons.join());
          const { entries } = await node.client.listSecretAccess({
            secretId: id,
            ...(action === read && { action }),
          });
          assert.equal(
            entries.some(({ principal }) => principal === holder),
            expected,
          );
        }
      };
      const allow = async (...names: string[]) => {
        const Resource = await Promise.all(names.map((each) => arnOf(`${app}/${each}`)));
        const batch = { Action: "secretsmanager:BatchGetSecretValue", Resource: "*" };
        const statements = [{ Action: read, Resource }, batch];
        await putPolicy(holder, ...statements.map((each) => ({ Effect: "Allow", ...each })));
      };
      const allButKey = ["dev/.environment", "dev/OWN", "base/KEY", "base/TOKEN"];

      await putPolicy(holder, { Effect: "Deny", Action: read, Resource: arn });
      await expect("denied");
      await node.client.deleteGrant({ holder, prefix: "*" });
      await allow("dev/", ...allButKey);
      await expect("denied");
      await allow("dev/", "keys/KEY", ...allButKey);
      await expect("allowed");
      await allow("keys/KEY", ...allButKey);
      await expect(way === "GetEnvironment" ? "allowed" : "denied");
    });

    it(`has its definition's tags in ${way}`, async () => {
      const { app } = await application(node);
      const [name, holder] = [`${app}/dev/`, `user/${app}`];
      const clients = await reader(node, app);
      const Condition = { StringNotEquals: { "aws:ResourceTag/team": "shop" } };
      await putPolicy(holder, {
        Effect: "Deny",
        Action: read,
        Resource: await arnOf(name),
        Condition,
      });
      assert.equal(await isServed(readBy(...clients, name)), false);

      const tags = [{ key: "team", value: "shop" }];
      await node.client.tagResource({ secretId: `${name}.environment`, tags });

      assert.equal(await isServed(readBy(...clients, name)), true);
    });

    it(`lists the caller of ${way} as a reader, and suggests a policy for it`, async () => {
      const admin = await application(node);
      const [name, holder] = [`${admin.app}/dev/`, `user/${admin.app}`];
      const clients = await reader(node, admin.app);
      await readBy(...clients, name);
      assert.match(await admin.ok("secret readers APP/dev/ --fail-if-stale"), /user\/APP/);
      await admin.store({ "base/TOKEN": "new" });
      await admin.fails("secret readers APP/dev/ --fail-if-stale", /user\/APP/);

      await adoptSuggestion(holder, "*");
      assert.ok(await isServed(readBy(...clients, name)));
      await assert.rejects(clients[0].getSecretValue({ secretId: `${admin.app}/base/OWN` }));
    });
  }

  /** Replaces the holder's grant on `prefix` with the suggested policy. */
  async function adoptSuggestion(holder: string, prefix: string): Promise<void> {
    const report = await node.holdfast(`access suggest ${holder} -o json`);
    const { Policy } = JSON.parse(report) as { Policy: { Statement: object[] } };
    await putPolicy(holder, ...Policy.Statement);
    await node.client.deleteGrant({ holder, prefix });
  }

  for (const line of [run, "get -e APP/dev/ OWN", "list -e APP/dev/", "secret show APP/dev/"]) {
    it(`suggests a policy that allows "${line}"`, async () => {
      const admin = await application(node);
      await admin.store({ "dev/db": '{"user":"app"}' });
      const app = await admin.as("app", "read APP/");
      const printed = await app.ok(line);
      await adoptSuggestion(`user/app-${admin.app}`, `${admin.app}/`);
      assert.equal(await app.ok(line), printed);
    });
  }

  it("lists as readers those who ran it, but not those who listed it or got nothing", async () => {
    const admin = await application(node);
    await (await admin.as("app", "read APP/")).ok(run);
    const lister = await admin.as("lister", "list APP/");
    await lister.ok("list -e APP/dev/");
    await lister.fails(run, /Access denied/);
    await (await admin.as("other", "read APP/keys/")).fails(run, /You have no grant on APP\/dev\//);

    const report = await admin.ok("secret readers APP/dev/ --fail-if-stale");
    assert.deepEqual([...new Set(report.match(/user\/\w+/g))], ["user/app"]);
    await admin.store({ "keys/KEY": "new" });
    await admin.fails("secret readers APP/dev/ --fail-if-stale", /user\/app/);
  });

  it("stops run and get at a Deny, advises no grant, and audits both", async () => {
    const admin = await application(node);
    const app = await admin.as("app", "read APP/");
    const Resource = await arnOf(`${admin.app}/dev/`);
    await putPolicy(`user/app-${admin.app}`, { Effect: "Deny", Action: read, Resource });
    for (const line of [run, "get -e APP/dev/ OWN"]) {
      await app.fails(line, /^Access denied. A policy denies this, so a grant would not help/);
    }
    await app.ok("list -e APP/dev/");

    const found = await admin.ok("audit search --outcome denied --principal user/app-APP");
    const decisions = found.match(/\S+\/[0-9a-f]{16}/g) ?? [];
    assert.equal(decisions.length, 2, found);
    assert.match(await admin.ok(`access explain ${decisions[0]}`), /secret:APP\/dev\/-\w{6}/);
  });

  it("names the source that a principal lacks only to those who may know of it", async () => {
    const admin = await application(node);
    await admin.as("app", "read APP/dev/", "read APP/base/");
    const lead = await admin.as("lead", "manage APP/dev/");
    await putPolicy(`user/lead-${admin.app}`, {
      Effect: "Allow",
      Action: "holdfast:TestAccess",
      Resource: "*",
    });
    const can = `access can user/app-APP ${read} APP/dev/`;
    assert.match(await admin.ok(can), /may not call .*APP\/keys\/KEY/);
    assert.doesNotMatch(await lead.ok(can), /keys/);

    await admin.ok("access grant user/app-APP read APP/keys/");
    const report = await lead.ok("access who-can APP/dev/");
    assert.match(report, /grant read APP\/dev\/ to user\/app/);
    assert.doesNotMatch(report, /keys/);
  });

  it("lists those whose broken glass opens a source through a share", async () => {
    const admin = await application(node);
    for (const name of ["oncall", "lee"]) await admin.as(name);
    await admin.ok(
      "access approval set APP/dev/ --level read --approvers user/lee-APP --break-glass user/oncall-APP",
    );
    const whoCan = (name: string) => admin.ok(`access who-can APP/${name} -o json`);
    await admin.ok("access grant readers/APP/dev/ read APP/base/");
    await admin.ok("access grant readers/APP/dev/ list APP/keys/");
    assert.match(await whoCan("base/TOKEN"), /approval rule read APP\/dev\/ and a share/);
    assert.doesNotMatch(await whoCan("keys/KEY"), /oncall/);
    assert.match(await whoCan("dev/"), /if they may read its sources/);

    await admin.ok("access grant readers/APP/dev/ read APP/keys/");
    assert.match(await whoCan("dev/"), /"if they break the glass"\s*]/);
  });

  describe("a denial", () => {
    const firstLine = async (space: Workspace, line: string) =>
      (await space.type(line)).stderr.split("\n")[0] ?? "";

    it("names the grants, whether or not the secret exists", async () => {
      const admin = await application(node);
      const dana = await admin.as("dana", "list APP/dev/", "write APP/base/");
      for (const line of ["secret get APP/dev/OWN", "secret get APP/dev/NONE", run]) {
        assert.equal(
          await firstLine(dana, line),
          "Access denied. You have list on APP/dev/, and this needs read. Ask a manager of APP/dev/ for that grant.",
        );
      }
      await (
        await admin.as("none")
      ).fails(run, /You have no grant on APP\/dev\/, and this needs read/);
      for (const name of ["KEY", "NONE"]) {
        const { stderr } = await dana.type(`secret get APP/keys/${name}`);
        assert.match(stderr, /You have no grant on APP\/keys\/, and this needs read/);
        assert.doesNotMatch(stderr, /arn:|secretsmanager:/);
      }
      await dana.fails("secret get APP/dev/OWN -o json", /arn:.* secretsmanager:GetSecretValue/);
      await dana.fails("secret delete APP/base/OWN --permanently", /have write .* needs manage/);
      await dana.fails(`secret get APP/${"x".repeat(300)}/A`, /Ask an administrator/);
    });

    it("advises no grant that a boundary would defeat", async () => {
      const admin = await application(node);
      const dana = await admin.as("dana", "read APP/dev/");
      const principal = `user/dana-${admin.app}`;
      await node.client.updatePrincipal({ principal, permissionsBoundary: "auditor" });
      for (const name of ["dev/OWN", "keys/KEY"]) {
        const advice = await firstLine(dana, `secret get APP/${name}`);
        assert.match(advice, /Your permissions boundary does not allow this/);
      }
    });

    it("advises no share that would not help, and names no hidden source", async () => {
      const admin = await application(node);
      const derived = await admin.as("derived", "read APP/other/");
      await admin.ok("access grant readers/APP/other/ read APP/dev/");
      assert.match(await firstLine(derived, run), /manager of APP\/base\/ for that grant/);
      const app = await admin.as("app", "read APP/dev/", "read APP/base/KEY");
      assert.match(await firstLine(app, run), /manager of APP\/keys\/ for that grant/);
    });

    it("advises the share of each source, until the environment runs", async () => {
      const admin = await application(node);
      const app = await admin.as("app", "read APP/dev/");
      for (const source of ["APP/base/", "APP/keys/KEY"]) {
        const share = `access grant readers/APP/dev/ read ${source}`;
        assert.equal((await firstLine(app, run)).split(": holdfast ")[1], share);
        await admin.ok(share);
      }
      await app.ok(run);
      const found = await admin.ok("audit search --outcome denied --principal user/app-APP");
      assert.equal(found.match(/GetEnvironment/g)?.length, 2);
    });
  });
});
