// Service tokens and shares end with the environment or the include for which they were made.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";

describe("access that was made for an environment", () => {
  let node: DevNode;
  let admin: Workspace;

  async function createToken(folder = "APP/dev/"): Promise<Workspace> {
    const { token } = await node.client.createServiceToken({
      prefix: admin.named(folder),
      name: "deploy",
    });
    return new Workspace(node, admin.root, token);
  }

  const reads = async (program: Workspace) =>
    (await program.here("get -e APP/dev/ PORT")).exitCode === 0;

  async function shares(): Promise<string[]> {
    const { grants } = await node.client.listGrants({ readersOf: `${admin.app}/` });
    return grants.map(({ holder, prefix }) => `${holder} ${prefix}`.replaceAll(admin.app, "APP"));
  }

  async function follow(output: string): Promise<void> {
    const commands = [...output.matchAll(/"holdfast ([^"]+)"/g)];
    assert.notEqual(commands.length, 0, output);
    for (const [, line = ""] of commands) await admin.typed(line);
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    await admin.store({ "dev/PORT": "3000", "shared/HOST": "db" });
    await admin.typed("env create APP/dev/");
  });

  describe("as a service token", () => {
    it("stops env delete until the printed remedy has run", async () => {
      const program = await createToken();

      const { exitCode, output } = await admin.here("env delete APP/dev/ --yes");

      assert.notEqual(exitCode, 0);
      assert.match(output, /would end the service token deploy/);
      assert.equal(await reads(program), true);
      await follow(output);
      await admin.typed("env delete APP/dev/ --yes");
    });

    it("is only counted for a developer", async () => {
      await createToken();
      const developer = await admin.as("developer", "write APP/");

      const { output } = await developer.here("env delete APP/dev/ --yes");

      assert.match(output, /would end 1 service token or sync/);
      assert.doesNotMatch(output, /deploy/);
    });

    it("does not read a new environment of the old name", async () => {
      const program = await createToken();
      await admin.typed("env delete APP/dev/ --yes --force");

      await admin.typed("env create APP/dev/");
      await admin.typed("set -e APP/dev/ PORT=4000");

      assert.equal(await reads(program), false);
    });

    it("ends with a plain deletion of the definition, unlike a token for the application", async () => {
      const [program, outer] = [await createToken(), await createToken("APP/")];

      await node.client.deleteSecret({ secretId: admin.named("APP/dev/.environment") });

      assert.equal(await reads(program), false);
      assert.equal(await reads(outer), true);
    });

    it("stays if protection rejects the deletion", async () => {
      const program = await createToken();
      await admin.typed("env update APP/dev/ --protect");

      const deletion = node.client.deleteSecret({ secretId: admin.named("APP/dev/.environment") });

      await assert.rejects(deletion, { code: "environment_protected" });
      assert.equal(await reads(program), true);
    });

    it("stops a new environment if release 0.9.0 has left it from a deleted one", async () => {
      await createToken();
      const name = admin.named("APP/dev/.environment");
      const { group, clock } = node.services;
      const { arn } = group.view.secret(name) ?? assert.fail();
      // The bare command passes no hook, as that release's deletion did not.
      const deletion = { kind: "delete_secret", name, arn, recoveryWindowDays: 30 } as const;
      await group.propose(deletion, { deadlineMs: clock.monotonicMs() + 60_000 });

      const { exitCode, output } = await admin.here("env create APP/dev/");

      assert.notEqual(exitCode, 0);
      assert.match(output, /of an earlier APP\/dev\/ would read the new one/);
      await admin.typed("token revoke deploy -e APP/dev/");
      await admin.typed("env create APP/dev/");
    });

    it("may come before its environment", async () => {
      await createToken("APP/qa/");

      assert.match(await admin.typed("env create APP/qa/"), /already has service tokens: deploy/);
    });
  });

  describe("as a share", () => {
    const include = "env update APP/dev/ --include APP/shared/ --share";
    const exclude = "env update APP/dev/ --remove-include APP/shared/ --yes --force";
    const share = "readers/APP/dev/ APP/shared/";

    it("ends with its include", async () => {
      await admin.typed(include);

      assert.match(await admin.typed(exclude), /the share of APP\/shared\/ .* ends/);

      assert.deepEqual(await shares(), []);
    });

    it("stays if access grant has made it", async () => {
      await admin.typed(include);
      await admin.typed("access grant readers/APP/dev/ read APP/shared/");

      assert.match(await admin.typed(exclude), /stays shared/);

      assert.deepEqual(await shares(), [share]);
    });

    it("stays while another environment of the application may depend on it", async () => {
      await admin.typed(include);
      await admin.typed("env create APP/qa/ --include APP/shared/");

      await admin.typed(exclude);

      assert.deepEqual(await shares(), [share]);
    });

    it("ends if that environment has a share of its own", async () => {
      await admin.typed(include);
      await admin.typed("env create APP/qa/ --include APP/shared/ --share");

      await admin.typed(exclude);

      assert.deepEqual(await shares(), ["readers/APP/qa/ APP/shared/"]);
    });

    it("stays for the next preview when the last one is deleted", async () => {
      await admin.typed("env create APP/previews/1/ --include APP/shared/ --share");

      await admin.typed("env delete APP/previews/1/ --yes");

      assert.deepEqual(await shares(), ["readers/APP/previews/ APP/shared/"]);
    });

    it("stops the creation of an environment that it would open", async () => {
      await admin.typed(include);

      const { exitCode, output } = await admin.here("env create APP/shared/eu/");

      assert.notEqual(exitCode, 0);
      assert.match(output, /would open APP\/shared\/eu\/ to the readers of APP\/dev\//);
      await follow(output);
      await admin.typed("env create APP/shared/eu/");
    });
  });

  it("is named by the restore of a deleted environment, with the commands that create it", async () => {
    await admin.typed("env update APP/dev/ --include APP/shared/ --share");
    await createToken();
    const deleted = await admin.typed("env delete APP/dev/ --yes --force");
    assert.deepEqual(await shares(), []);
    const [, restore] = /"holdfast (restore [^"]+)"/.exec(deleted) ?? assert.fail(deleted);

    await follow(await admin.typed(`${restore} --yes`));

    assert.deepEqual(await shares(), ["readers/APP/dev/ APP/shared/"]);
    assert.match(await admin.typed("token list -e APP/dev/"), /deploy/);
  });
});
