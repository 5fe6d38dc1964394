// In a project, an argument that takes a folder also takes the short name of an environment.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { after, before, beforeEach, describe, it } from "mocha";
import { storeAll } from "../../support/defined-environment.ts";
import { holdfast } from "../background.ts";
import { baseEnvironment } from "../run-holdfast.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("the short name of an environment", () => {
  let node: DevNode;
  let admin: Workspace;
  let ann: string;
  /** All tests share the region, so each has its own name for the environment. */
  let prod: string;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    const { app } = admin;
    ann = `user/${app}`;
    prod = `prod-${app}`;
    await node.client.createPrincipal({ principal: ann });
    admin.write("holdfast.yaml", "version: 3\napplication: APP/\n");
    await storeAll(node.client, {
      [`${app}/${prod}/KEY`]: "key",
      [`${app}/${prod}/.environment`]: {},
      [`${app}/previews/12/PORT`]: "3000",
      [`${app}/previews/120/PORT`]: "3001",
    });
  });

  async function ok(line: string, by = admin): Promise<string> {
    const { exitCode, output } = await by.here(line);
    assert.equal(exitCode, 0, output);
    return output;
  }

  async function granted(): Promise<string[]> {
    const { grants } = await node.client.listGrants({ holder: ann });
    return grants.map(({ prefix = "" }) => prefix.replaceAll(admin.app, "APP")).sort();
  }

  it("is granted, listed and revoked", async () => {
    const said = await ok(`access grant ${ann} read prod-APP previews/12`);
    assert.match(said, /^holdfast: Using APP\/prod-APP\/ for prod-APP\./m);
    assert.deepEqual(await granted(), ["APP/previews/12/", "APP/prod-APP/"]);
    assert.match(await ok("access grants --prefix prod-APP"), /user\/APP/);
    await ok(`access revoke ${ann} prod-APP previews/12`);
    assert.deepEqual(await granted(), []);
  });

  it("is pointed out if a grant names a folder that exists nowhere", async () => {
    assert.match(await ok(`access grant ${ann} read qa-APP`), /top level.*write APP\/qa-APP\//);
  });

  it("is pointed out if the name exists at the top level too, which it then means", async () => {
    await storeAll(node.client, { [`${prod}/KEY`]: "key" });
    assert.match(await ok(`access grant ${ann} read prod-APP`), /top level.*write APP\/prod-APP\//);
    assert.deepEqual(await granted(), ["prod-APP/"]);
  });

  it("names the first preview of an application", async () => {
    admin.write("holdfast.yaml", "version: 3\napplication: new-APP/\n");
    assert.match(await ok("env create previews/1"), /new-APP\/previews\/1\//);
  });

  it("names the readers of a share", async () => {
    const said = await ok("access grant readers/prod-APP read previews/12");
    assert.match(said, /readers\/APP\/prod-APP\/ may read APP\/previews\/12\//);
  });

  it("is requested by someone who sees nothing of it", async () => {
    await ok(`access approval set prod-APP --level read --approvers ${ann}`);
    const said = await ok("access request read prod-APP --for 1h --reason x", await admin.as("bo"));
    assert.match(said, /to read APP\/prod-APP\/ is pending/);
    await ok("access approval delete prod-APP --level read");
  });

  for (const line of ["access who-can", "secret readers", "secret list", "env list"]) {
    it(`is the argument of ${line}`, async () => {
      assert.match(await ok(`${line} prod-APP`), /Using APP\/prod-APP\/[^]*APP\/prod-APP\//);
    });
  }

  it("is found by -e below the application, for a lead who sees only that", async () => {
    const lead = await admin.as("lead", "write APP/");
    assert.equal(await ok("get PORT -e previews/12", lead), "3000");
  });

  it("is looked up with a token that can be read only once", async () => {
    const line = `access grant ${ann} read prod-APP --token-file /dev/stdin`.split(" ");
    const script = 'printf %s "$TOKEN" | HOLDFAST_TOKEN= "$@"';
    const words = [...holdfast, ...line.map((word) => admin.named(word))];
    const env = {
      ...baseEnvironment,
      ...admin.environment,
      TOKEN: admin.environment["HOLDFAST_TOKEN"],
    };
    await promisify(execFile)("sh", ["-c", script, "sh", ...words], { cwd: admin.root, env });
    assert.deepEqual(await granted(), ["APP/prod-APP/"]);
  });

  it("is found for an environment that has no variable of its own", async () => {
    const { app } = admin;
    await storeAll(node.client, { [`${app}/qa/1/.environment`]: { include: [`${app}/${prod}/`] } });
    assert.equal(await ok("get KEY -e qa/1", await admin.as("lead", "write APP/")), "key");
  });

  it("selects no folder whose name only starts with it", async () => {
    assert.doesNotMatch(await ok("secret list previews/12"), /previews\/120/);
  });

  it("leads to a secret inside the environment", async () => {
    assert.match(await ok("access who-can prod-APP/KEY"), /on APP\/prod-APP\/KEY\n/);
  });

  it("is the last folder of an environment in a project file of version 2", async () => {
    admin.write("holdfast.yaml", "version: 2\nenvironments:\n  live: [a/, APP/prod-APP/]\n");
    await ok(`access grant ${ann} read live`);
    assert.deepEqual(await granted(), ["APP/prod-APP/"]);
  });

  describe("does not replace", () => {
    async function assertLiteral(typed = "prod-APP", by = admin): Promise<void> {
      await ok(`access grant ${ann} list ${typed}`, by);
      assert.deepEqual(await granted(), [typed.replace(/\/?$/, "/")]);
    }

    it("a name with a final slash", () => assertLiteral("prod-APP/"));

    it("a name that the application does not have", () => assertLiteral("billing"));

    it("a folder of that name", async () => {
      await storeAll(node.client, { [`${prod}/KEY`]: "other" });
      await assertLiteral();
    });

    it("an environment that has no variable of its own", async () => {
      await storeAll(node.client, { [`${prod}/.environment`]: {} });
      await assertLiteral();
    });

    it("a folder whose secrets are deleted", async () => {
      await storeAll(node.client, { [`${prod}/KEY`]: "other" });
      await node.client.deleteSecret({ secretId: `${prod}/KEY` });
      await assertLiteral();
    });

    it("a secret of that name", async () => {
      await storeAll(node.client, { [prod]: "other" });
      assert.match(await ok("access who-can prod-APP"), /GetSecretValue on prod-APP\n/);
    });

    it("a prefix that matches other names", async () => {
      await storeAll(node.client, { [`${prod}uction/KEY`]: "other" });
      assert.doesNotMatch(await ok("secret list prod-APP"), /APP\/prod-APP/);
    });

    it("an empty folder that has a grant", async () => {
      await node.client.putGrant({ holder: ann, level: "read", prefix: `${prod}/` });
      await ok(`access revoke ${ann} prod-APP`);
      assert.deepEqual(await granted(), []);
    });

    it("an empty folder that has an approval rule", async () => {
      await ok(`access approval set prod-APP/ --level read --approvers ${ann}`);
      await ok("access approval delete prod-APP --level read");
    });

    it("a hidden folder that the caller may request", async () => {
      await ok(`access approval set prod-APP/ --level read --approvers ${ann}`);
      const bo = await admin.as("bo", "list APP/");
      const said = await ok("access request read prod-APP --for 1h --reason x", bo);
      assert.match(said, /to read prod-APP\/ is pending/);
    });

    it("a hidden folder on which the caller may grant", async () => {
      await storeAll(node.client, { [`${prod}/KEY`]: "other" });
      const giver = await admin.as("giver", "list APP/");
      const Statement = [{ Effect: "Allow", Action: "holdfast:*", Resource: "*" }];
      const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
      const holder = `user/giver-${admin.app}`;
      await node.client.putPolicy({ holder, policyName: "own", policyDocument });
      await assertLiteral("prod-APP", giver);
    });

    it("a name beside a project file that is broken", async () => {
      admin.write("holdfast.yaml", "version: 3\n");
      await assertLiteral();
    });
  });
});
