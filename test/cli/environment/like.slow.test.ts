// `setup` and `env create` with --like, and `setup` without rights, against a whole node.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("setting up an application", () => {
  let node: DevNode;
  let space: Workspace;
  const projectFile = () => join(space.root, "holdfast.yaml");
  const environments = async () =>
    (await node.client.listEnvironments({ prefix: `${space.app}/` })).environments
      .map(({ prefix = "" }) => prefix.slice(space.app.length + 1))
      .sort();

  before(async () => {
    node = await startDevNode();
    await node.client.createSecret({ name: "shared/HOST", secretString: "127.0.0.1" });
    await node.client.createGroup({ group: "group/developers" });
    for (const line of [
      "env create api/dev/",
      "env create api/prod/ --include shared/ --share",
      "env update api/prod/ --protect",
      "access grant group/developers write api/dev/",
    ]) {
      await node.holdfast(line);
    }
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(() => {
    space = new Workspace(node);
  });

  it("like another shows the plan, and makes only the original's environments", async () => {
    const { exitCode, output } = await space.here("setup APP --like api", "yes\n", "n\n");
    assert.equal(exitCode, 0, output);
    assert.match(
      output,
      /Would copy from api\/ to APP\/:.*write on APP\/dev\/ to group\/developers/s,
    );
    assert.match(output, /Copied .*the protection of APP\/prod\//s);
    assert.deepEqual(await environments(), ["dev/", "prod/"]);
    assert.match(readFileSync(projectFile(), "utf8"), /default: dev/);
  });

  it("like another can be repeated without a question", async () => {
    await space.here("setup APP --like api --yes");
    const { exitCode, output } = await space.here("setup APP --like api");
    assert.equal(exitCode, 0, output);
    assert.match(output, /Nothing to copy/);
  });

  it("like another takes its values with a warning only where the includes differ", async () => {
    await space.here("setup APP --like api --yes");
    await space.here("env update dev --include shared/ --yes");

    const { output } = await space.here("copy api/ APP/ --yes");

    assert.match(output, /APP\/dev\/ exists, so what it inherits stays/);
    assert.doesNotMatch(output, /APP\/prod\/ exists/);
  });

  it("like another changes nothing in a dry run, or without consent", async () => {
    assert.match((await space.here("setup APP --like api --dry-run")).output, /with dev, prod\./);
    assert.notEqual((await space.here("setup APP --like api")).exitCode, 0);
    assert.deepEqual(await environments(), []);
  });

  it("like another copies nothing if the project file is another application's", async () => {
    space.write("holdfast.yaml", "version: 3\napplication: other/\n");
    assert.match((await space.here("setup APP --like api --yes")).output, /yaml" exists/);
    assert.deepEqual(await environments(), []);
  });

  it("like another exits with 1 if a share is left for an administrator", async () => {
    const lead = await space.as("lead", "manage api/", "manage APP/");
    const { exitCode, output } = await lead.here("setup APP --like api --yes");
    assert.equal(exitCode, 1, output);
    assert.match(output, /Left for an administrator: the share of shared\//);
    assert.deepEqual(await environments(), ["dev/", "prod/"]);
  });

  it("rejects an environment as the original", async () => {
    assert.match((await space.here("setup APP --like api/dev")).output, /needs an application/);
  });

  it("adds an environment like another", async () => {
    await space.here("setup APP --like api --yes");
    const { exitCode, output } = await space.here("env create qa --like dev --yes");
    assert.equal(exitCode, 0, output);
    assert.match(output, /write on APP\/qa\/ to group\/developers/);
  });

  it("adds an include to an environment like another, and offers to share it", async () => {
    await space.here("setup APP --like api --yes");
    await node.client.createSecret({ name: "mail/SMTP", secretString: "127.0.0.1" });

    const output = await space.typed("env create qa --like dev --include mail/", "y\n", "y\n");

    assert.match(output, /write on APP\/qa\/ to group\/developers/);
    assert.match(output, /readers of APP\/qa\/ need mail\//);
    assert.equal(await space.stored("qa/"), '{"SMTP":"127.0.0.1"}');
    const reader = await space.as("reader", "read APP/qa/");
    assert.match(await reader.typed("get SMTP -e qa"), /127\.0\.0\.1/);
  });

  it("rejects an application as the original of an environment", async () => {
    const { output } = await space.here("env create APP/qa/ --like api/ --yes");
    assert.match(output, /needs a defined environment/);
  });

  it("fails, and writes no file, for a caller who may not write it", async () => {
    const { exitCode, output } = await (await space.as("coder", "write api/")).here("setup APP");
    assert.equal(exitCode, 1, output);
    assert.equal(existsSync(projectFile()), false);
  });

  it("names the way to a reader of an application without definitions", async () => {
    await space.store({ "dev/A": "1" });
    const { exitCode, output } = await (await space.as("reader", "read APP/")).here("setup APP");
    assert.match(output, /ask someone who may write APP\/ to run this command/);
    assert.equal(exitCode, 1, output);
  });

  it("stops at a share that would open a new environment", async () => {
    await node.holdfast(`access grant readers/web/ read ${space.app}/`);
    assert.match((await space.here("setup APP")).output, /open APP\/prod\/ to the readers of web/);
  });

  it("tells an administrator who may not read values the grant that an include needs", async () => {
    const admin = await space.as("admin");
    const statement = {
      Effect: "Allow",
      NotAction: "secretsmanager:GetSecretValue",
      Resource: "*",
    };
    await node.client.putPolicy({
      holder: `user/admin-${space.app}`,
      policyName: "administer",
      policyDocument: JSON.stringify({ Version: "2012-10-17", Statement: [statement] }),
    });
    const include = "env create APP/prod/ --include shared/ --share --yes";
    const grant = "access grant user/admin-APP read shared/";
    const { output } = await admin.here(include);
    assert.ok(output.includes(`give yourself that grant: holdfast ${grant}`), output);
    assert.equal((await admin.here(grant)).exitCode, 0);
    assert.equal((await admin.here(include)).exitCode, 0);
  });
});
