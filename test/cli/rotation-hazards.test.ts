// An objection stops a rotation on demand, for a script as for a person.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { storeAll } from "../support/defined-environment.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { Workspace } from "./environment/workspace.ts";

describe("rotating a secret that has a copy", () => {
  const rotate = "secret rotate APP/live/KEY --function random-value";
  let node: DevNode;
  let space: Workspace;

  async function assertRefused(line: string, message: RegExp, who = space): Promise<void> {
    const { exitCode, output } = await who.here(line);
    assert.match(output, message);
    assert.notEqual(exitCode, 0);
    const secret = await node.client.describeSecret({ secretId: `${space.app}/live/KEY` });
    assert.equal(secret.rotationLambdaArn, undefined);
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    space = new Workspace(node);
    const value = `a-long-password-of-${space.app}`;
    await space.store({ "live/KEY": value, "live/COPY": value });
    await storeAll(node.client, { [`${space.app}/live/.environment`]: {} });
  });

  it("needs --force, which --yes does not replace", async () => {
    await assertRefused(`${rotate} --yes`, /APP\/live\/COPY holds a copy[^]*--force/);

    await space.typed(`${rotate} --force`);
  });

  it("asks a person", async () => {
    assert.equal((await space.here(rotate, "no\n")).exitCode, 2);

    await space.typed(rotate, "yes\n");
  });

  it("stops a schedule that would not wait for the copy", async () => {
    await assertRefused(`${rotate} --every 30 --later --yes`, /holds a copy/);
  });

  it("needs the override if a protected environment has the copy", async () => {
    await node.client.setEnvironmentProtection({ name: `${space.app}/live/`, isProtected: true });

    await assertRefused(`${rotate} --force`, /--override-protection/);
    await space.typed(`${rotate} --override-protection`);
  });

  it("stops a caller who may not look for objections", async () => {
    const manager = await space.as("manager", "manage APP/");
    const Statement = { Effect: "Deny", Action: "holdfast:CheckRotation", Resource: "*" };
    const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    const holder = `user/manager-${space.app}`;
    await node.client.putPolicy({ holder, policyName: "p", policyDocument });

    await assertRefused(rotate, /could not be checked/, manager);
  });

  it("needs no flag from an owner once the copy is gone", async () => {
    const lead = await space.as("lead", "own APP/");
    await node.client.deleteSecret({ secretId: `${space.app}/live/COPY` });

    await lead.typed(rotate);
  });
});
