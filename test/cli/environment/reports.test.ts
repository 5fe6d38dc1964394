// The audit log and the reports count every way to read an environment, and every denial.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { policyText } from "../../core/access/example-policy.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("the reports about an environment", () => {
  let node: DevNode;
  let admin: Workspace;
  let ann: string;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    const { app } = admin;
    ann = `user/ann-${app}`;
    await storeAll(node.client, {
      [`${app}/shared/MAIL`]: "mail",
      [`${app}/shared/.environment`]: {},
      [`${app}/prod/KEY`]: "hunter2",
      [`${app}/prod/.environment`]: { include: [`${app}/shared/`] },
      [`${app}/plain/KEY`]: "hunter2",
      [`${app}/plain/db`]: '{"password":"hunter2"}',
    });
  });

  async function ok(line: string, by = admin): Promise<string> {
    const { exitCode, output } = await by.here(line);
    assert.equal(exitCode, 0, output);
    return output;
  }

  async function denials(): Promise<number> {
    return (await node.client.searchAudit({ principal: ann, outcome: "denied" })).records.length;
  }

  const putPolicy = (statement: object) =>
    node.client.putPolicy({ holder: ann, policyName: "a", policyDocument: policyText(statement) });

  for (const [line, grant] of [
    ["get KEY -e APP/prod/", "write APP/dev/"],
    ["export out.json -e APP/prod/", "write APP/dev/"],
    ["list --show-values -e APP/prod/", "write APP/dev/"],
    ["list --show-values -e APP/prod/", "list APP/prod/"],
    ["get KEY -e APP/plain/", "list APP/plain/"],
    ["get DB_PASSWORD -e APP/plain/", "list APP/plain/"],
    ["list --show-values -e APP/plain/", "list APP/plain/"],
    ["export out.json -e APP/plain/", "list APP/plain/"],
  ] as const) {
    it(`audit a denial of ${line} to someone with ${grant}`, async () => {
      const { exitCode, output } = await (await admin.as("ann", grant)).here(line);
      assert.equal(exitCode, 1, output);
      assert.notEqual(await denials(), 0);
    });
  }

  it("audit no denial of a list without values", async () => {
    const lister = await admin.as("ann", "list APP/plain/");
    assert.match((await lister.here("list -e APP/plain/")).output, /KEY/);
    assert.equal(await denials(), 0);
  });

  it("mark the secrets as unreadable too, where a list marks a setting", async () => {
    await ok("set PORT=3000 -e APP/plain/");
    const lister = await admin.as("ann", "list APP/plain/");

    const { output } = await lister.here("list -e APP/plain/");

    assert.match(output, /^KEY .*unreadable.*\nPORT .*unreadable/m);
    assert.equal(await denials(), 0);
  });

  it("say once that a comparison could not read values", async () => {
    const lister = await admin.as("ann", "list APP/");

    const { output } = await lister.here("diff APP/plain/KEY APP/prod/KEY -o table");

    assert.match(output, /unreadable │\n└.*\nYou may not read the values that are marked/);
    assert.doesNotMatch(output, /not authorized/);
  });

  it("name every folder as * in a denial", async () => {
    const lead = await admin.as("ann", "manage APP/");

    const { output } = await lead.here("access grant user/admin read *");

    assert.match(output, /no grant on \*, and this needs manage/);
  });

  it("point from who-can on a plain folder to its grants", async () => {
    const { exitCode, output } = await admin.here("access who-can APP/plain/");

    assert.equal(exitCode, 1);
    assert.match(output, /is a folder: "holdfast access grants --prefix \S+\/plain\/" lists/);
    assert.doesNotMatch(output, /secret list/);
  });

  it("warn of a mistyped folder, whose empty list of grants would look like no access", async () => {
    assert.match(await ok("access grants --prefix APP/prdo/"), /Did you mean APP\/prod\/\?/);
  });

  it("give the limit of a duration in days", async () => {
    const line = "access approval set APP/prod/ --level read --approvers user/admin --max 8d";

    assert.match((await admin.here(line)).output, /The longest duration is 7 days\./);
  });

  it("say how much the closing of a wider grant takes away", async () => {
    await admin.as("ann", "write APP/");

    const warning = await ok(`access grant ${ann} read APP/prod/`);

    assert.match(warning, /To close it, and with it the rest of APP\/: holdfast access revoke/);
  });

  it("list a grant that a leaver gave only until it is revoked", async () => {
    await ok("access grant user/admin read APP/plain/", await admin.as("ann", "manage APP/"));
    const report = async () => (await admin.here(`access offboard ${ann} --dry-run`)).output;
    assert.match(await report(), /Also review 1 thing that they created/);

    await node.client.deleteGrant({ holder: "user/admin", prefix: `${admin.app}/plain/` });

    assert.doesNotMatch(await report(), /that they created/);
  });

  it("audit no denial of a variable that needs nothing from a hidden folder", async () => {
    admin.write("holdfast.yaml", "version: 2\nenvironments:\n  dev: [APP/shared/, APP/plain/]\n");
    await ok("get KEY", await admin.as("ann", "read APP/plain/"));
    assert.equal(await denials(), 0);
  });

  it("audit no denial of a variable that the caller overrides", async () => {
    const project = "version: 2\noverrides: own.env\nenvironments:\n  dev: APP/plain/\n";
    admin.write("holdfast.yaml", project);
    admin.write("own.env", "KEY=mine\n");
    await ok("get KEY", await admin.as("ann", "read APP/dev/"));
    assert.equal(await denials(), 0);
  });

  it("audit no denial of a folder whose visible part is empty", async () => {
    const reader = await admin.as("ann", "read APP/plain/sub/");
    await reader.here("export out.json -e APP/plain/");
    assert.equal(await denials(), 0);
  });

  it("list no value despite a Deny on the environment's ARN", async () => {
    const reader = await admin.as("ann", "read APP/");
    const { arn } = await node.client.describeSecret({ secretId: `${admin.app}/prod/` });
    await putPolicy({ Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource: arn });
    const { exitCode, output } = await reader.here("list --show-values -e APP/prod/");
    assert.doesNotMatch(output, /hunter2/);
    assert.equal(exitCode, 1);
    assert.equal(await denials(), 1);
  });

  it("list the readable values if a source is denied", async () => {
    const reader = await admin.as("ann", "read APP/prod/", "list APP/shared/");
    const { exitCode, output } = await reader.here("list --show-values -e APP/prod/");
    assert.match(output, /KEY +hunter2/);
    assert.equal(exitCode, 1);
  });

  it("name the access request on a source, also for a cached read", async () => {
    const reader = await admin.as("ann", "read APP/prod/");
    await ok(
      `access approval set APP/shared/ --level read --approvers ${ann} --break-glass ${ann}`,
    );
    const said = await ok(
      "access request read APP/shared/ --for 1h --reason x --break-glass",
      reader,
    );
    const [, id] = /Request (\S+) of/.exec(said) ?? [];
    await ok("get MAIL -e APP/prod/", reader);
    await ok("get MAIL -e APP/prod/", reader);
    const { records } = await node.client.searchAudit({ principal: ann, action: "GetSecretValue" });
    assert.equal(records.length, 2);
    for (const { json = "" } of records) {
      assert.ok(json.includes(`"accessRequestId":"${id}"`), json);
    }
  });

  it("count a reader of an environment that includes it", async () => {
    const reader = await admin.as("ann", "read APP/");
    await ok("export one.json -e APP/prod/", reader);
    await node.client.putSecretValue({ secretId: `${admin.app}/shared/MAIL`, secretString: "new" });
    const stale = await admin.here("secret readers APP/shared/ --fail-if-stale");
    assert.match(stale.output, /user\/ann-APP/);
    assert.equal(stale.exitCode, 1);
    await ok("export two.json -e APP/prod/", reader);
    await ok("secret readers APP/shared/ --fail-if-stale");
  });

  it("are incomplete for a caller who may not see every environment", async () => {
    const auditor = await admin.as("ann", "list APP/shared/");
    await putPolicy({ Effect: "Allow", Action: "holdfast:*Audit", Resource: "*" });
    const { exitCode, output } = await auditor.here("secret readers APP/shared/");
    assert.match(output, /environments that you may not see/);
    assert.equal(exitCode, 1);
  });

  it("name the proposer of an approved change", async () => {
    const proposer = await admin.as("ann", "list APP/");
    await ok("unset KEY -e APP/prod/ --propose --reason x --yes", proposer);
    const { proposals } = await node.client.listProposals({});
    await ok(`proposal approve ${proposals[0]?.proposalId} --yes`);
    const { records } = await node.client.searchAudit({ principal: ann, action: "DeleteSecret" });
    assert.ok(records.some(({ proposedBy }) => proposedBy === ann));
  });

  it("are CSV for who-can, in which a name stays text", async () => {
    await admin.as("ann", "read APP/plain/");
    const { stdout, stderr } = await admin.type("access who-can APP/plain/KEY --csv", {
      cwd: undefined,
    });
    assert.match(stdout, /^Secret,Action,Principal,Through,Reasons,Conditions,Regions\n/);
    assert.match(stdout, /^APP\/plain\/KEY,GetSecretValue,user\/ann-APP,/m);
    assert.doesNotMatch(stdout + stderr, /Covers/);
    await storeAll(node.client, { "=1+1": "formula" });
    assert.match(await ok("access who-can =1+1 --csv"), /^'=1\+1,/m);
  });

  for (const form of ["", " --csv"]) {
    it(`say that an environment's list${form} lacks the readers of a part`, async () => {
      const said = await ok(`access who-can APP/prod/${form}`);
      assert.match(said, /only some of its secrets .*access grants --prefix APP\/prod\//);
    });
  }

  it("are not both CSV and JSON", async () => {
    assert.equal((await admin.here("access who-can APP/prod/ --csv --output json")).exitCode, 2);
  });
});
