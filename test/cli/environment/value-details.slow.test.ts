// What follows a variable's value when it is replaced or copied, and what may not be stored.
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

const date = "2030-12-31";

describe("a variable", () => {
  let node: DevNode;
  let space: Workspace;

  async function detailsOf(name: string) {
    const { tags, description } = await node.client.describeSecret({
      secretId: `${space.app}/${name}`,
    });
    const expiry = tags?.find(({ key }) => key === "holdfast:expires-at")?.value;
    return { expiry, note: description };
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    space = Workspace.project(node);
    await space.typed(`set KEY=first-value --expires ${date} --note Vendor`);
  });

  it("loses its expiry date with its value, and keeps its note", async () => {
    assert.match(await space.typed("set KEY=second-value"), /no longer expires at 2030-12-31/);
    assert.deepEqual(await detailsOf("dev/KEY"), { expiry: undefined, note: "Vendor" });
  });

  it("keeps its expiry date if it is set to the same value", async () => {
    await space.typed("set KEY=first-value");
    assert.equal((await detailsOf("dev/KEY")).expiry, date);
  });

  it("loses its expiry date if it is set again after it was removed", async () => {
    await space.typed("unset KEY");
    assert.match(await space.typed("set KEY=second-value"), /no longer expires/);
    assert.equal((await detailsOf("dev/KEY")).expiry, undefined);
  });

  it("keeps the expiry date of a JSON secret if only one of its keys changes", async () => {
    await space.store({ "dev/db": '{"user":"a","password":"b"}' });
    await space.typed(`secret update APP/dev/db --tag holdfast:expires-at=${date}`);
    assert.match(await space.typed("set DB_USER=c"), /APP\/dev\/db still expires at/);
    assert.equal((await detailsOf("dev/db")).expiry, date);
  });

  it("gets a new value from a user who may not remove tags, and says that its date stays", async () => {
    const writer = await space.as("writer", "write APP/dev/");
    const Statement = { Effect: "Deny", Action: "secretsmanager:UntagResource", Resource: "*" };
    const policyDocument = JSON.stringify({ Statement });
    await node.client.putPolicy({
      policyName: "tags",
      holder: `user/writer-${space.app}`,
      policyDocument,
    });
    const { exitCode, output } = await writer.here("set KEY=second-value");
    assert.match(output, /keeps the old value's expiry date, 2030-12-31/);
    assert.equal(exitCode, 0);
  });

  it("is promoted with its expiry date and its note", async () => {
    assert.match(await space.typed("promote dev prod --yes"), /expires at 2030-12-31/);
    assert.deepEqual(await detailsOf("prod/KEY"), { expiry: date, note: "Vendor" });
  });

  it("is promoted without its note if the destination has its own", async () => {
    await space.typed("set KEY=other-value --note Production -e prod");
    await space.typed("promote dev prod KEY --yes");
    assert.deepEqual(await detailsOf("prod/KEY"), { expiry: date, note: "Production" });
  });

  it("gives its expiry date to a copy that has the same value already", async () => {
    await space.typed("set KEY=first-value -e prod");
    assert.match(await space.typed("promote dev prod KEY --yes"), /its value stays/);
    assert.equal((await detailsOf("prod/KEY")).expiry, date);
  });

  it("is not promoted with the beginning of a long note", async () => {
    await space.typed(`set KEY --keep-value --note ${"n".repeat(400)}`);
    assert.match(await space.typed("promote dev prod --yes"), /its note is not copied/);
    assert.equal((await detailsOf("prod/KEY")).note, undefined);
  });

  it("gets and loses an expiry date without its value", async () => {
    await space.typed("set KEY --keep-value --expires 2031-01-01");
    assert.match(await space.typed("list"), /KEY .*\(expires 2031-01-01\)/);
    await space.typed("set KEY --keep-value --expires never");
    assert.deepEqual(await detailsOf("dev/KEY"), { expiry: undefined, note: "Vendor" });
    assert.equal(await space.stored("dev/KEY"), "first-value");
  });

  it("is not dated by an empty pipe, which may come from a command that has failed", async () => {
    const { exitCode, output } = await space.here("set KEY --expires 90d");
    assert.match(output, /add --keep-value/);
    assert.equal(exitCode, 2);
  });

  it("is not stored from an argument that Node.js could not decode", async () => {
    assert.match((await space.here("set KEY=gr\uFFFDn")).output, /not UTF-8/);
    assert.equal(await space.stored("dev/KEY"), "first-value");
  });

  it("is not imported if it is binary, and the rest is with --skip-invalid", async () => {
    space.write("in.json", '{"STORE": {"$base64": "/v8="}, "PORT": "1"}');
    assert.match((await space.here("import in.json --yes")).output, /Nothing.*binary: STORE/);
    await space.typed("import in.json --yes --skip-invalid");
    assert.doesNotMatch(await space.typed("list"), /STORE/);
    assert.equal(await space.stored("dev/PORT"), "1");
  });

  it("is listed as the error about an untrusted project file suggests", async () => {
    const linked = new Workspace(node);
    symlinkSync(join(space.root, "holdfast.yaml"), join(linked.root, "holdfast.yaml"));
    const { output } = await linked.here("list");
    assert.match(output, /name the environment by its folder/);
    assert.doesNotMatch(output, /--project/);
    assert.match((await linked.here(`list -e ${space.app}/dev/`)).output, /^KEY /m);
  });
});
