// A release freeze, as a lead and a developer meet it.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("a required review on the command line", () => {
  let node: DevNode;
  let lead: Workspace;
  let dev: Workspace;

  async function fails(space: Workspace, line: string, message: RegExp): Promise<void> {
    const { exitCode, output } = await space.here(line);
    assert.match(output, message);
    assert.notEqual(exitCode, 0);
  }

  const approve = (proposed: string) =>
    lead.typed(`${/proposal approve \S+/.exec(proposed)?.[0]} --yes --override-protection`);
  const served = () => new Workspace(node, lead.root).stored("prod/");

  async function lastChange(): Promise<string> {
    const { changes } = await node.client.getEnvironmentHistory({ name: `${lead.app}/prod/` });
    return String(changes[0]?.changeId);
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    const admin = new Workspace(node);
    lead = await admin.as("lead", "own APP/");
    dev = await admin.as("dev", "manage APP/");
    lead.write("holdfast.yaml", `version: 3\napplication: ${lead.app}\n`);
    for (const name of ["dev", "staging", "prod"]) {
      await lead.typed(`env create APP/${name}/ --yes`);
    }
    await lead.typed("set -e prod PORT=3000 KEY=key-1");
    await lead.typed("env update prod --require-review --for 7d");
  });

  it("offers no proposal for an emergency change that lacks its reason", async () => {
    const { exitCode, output } = await lead.here(
      "set -e prod PORT=1 --override-protection",
      "why\n",
    );

    assert.match(output, /--override-protection --reason TEXT/);
    assert.equal(exitCode, 1);
    assert.match(await lead.typed("access can lead-APP write prod"), /needs another person's/);
  });

  it("stops a script and its dry run, and shows in the lists", async () => {
    for (const line of [
      "set -e prod PORT=1",
      "set -e prod PORT=1 --dry-run",
      "rename PORT P -e prod --yes",
    ]) {
      await fails(dev, line, /APP\/prod\/ requires a review until .*\n?.*--propose --reason TEXT/);
    }
    await fails(dev, "secret delete APP/prod/KEY --yes --override-protection", /an owner/);

    assert.match(
      await dev.typed("env show prod -o json"),
      /"RequiresReview": true,\s+"ReviewEnds"/,
    );
    assert.match(await dev.typed("history -e prod"), /review required/);
    assert.equal(await served(), '{"KEY":"key-1","PORT":"3000"}');
  });

  it("lets the lead make an emergency change, and audits the reason", async () => {
    const flags = "--override-protection --reason outage";
    await fails(dev, `set -e prod PORT=1 ${flags} --dry-run`, /an owner of the folder/);

    await lead.typed(`set -e prod PORT=8080 ${flags}`);
    await lead.typed(`secret delete APP/prod/KEY --yes ${flags}`);

    assert.equal(await served(), '{"PORT":"8080"}');
    assert.match(
      await lead.typed("audit search --secret APP/prod/KEY -o json"),
      /"overrideReason": ?"outage"/,
    );
  });

  it("offers a proposal on a terminal", async () => {
    const proposed = await dev.typed("set -e prod PORT=8080", "The port has moved\n", "yes\n");

    await approve(proposed);

    assert.equal(await served(), '{"KEY":"key-1","PORT":"8080"}');
  });

  it("takes a rename, its undo and a restore as proposals", async () => {
    const at = new Date().toISOString();
    const propose = async (line: string) =>
      approve(await dev.typed(`${line} -e prod --propose --reason why --yes`));

    await propose("rename PORT HTTP_PORT");
    assert.equal(await served(), '{"HTTP_PORT":"3000","KEY":"key-1"}');
    await propose(`undo ${await lastChange()}`);
    assert.equal(await served(), '{"KEY":"key-1","PORT":"3000"}');
    await propose("set KEY=key-2");
    await propose(`restore --at ${at}`);
    assert.equal(await served(), '{"KEY":"key-1","PORT":"3000"}');
  });

  it("does not let a freeze end a review that has no end", async () => {
    await lead.typed("env update prod --require-review");

    await fails(lead, "env update prod --require-review --for 1d", /would require none after/);
    await fails(lead, "env update prod --no-protect", /--no-require-review/);
    await fails(lead, "env update prod --for 1d", /--for goes with --require-review/);
    assert.match(await lead.typed("env update prod --no-require-review"), /stays protected/);
    await dev.typed("set -e prod PORT=1");
  });
});
