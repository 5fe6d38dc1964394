// Runs the guide's recipe with the real Compose. It prints what it would send to Docker.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { Workspace } from "../cli/environment/workspace.ts";
import { platformProgram } from "../support/kube-apiserver.ts";
import { blocksOf } from "./code-blocks.ts";

const values = { DATABASE_URL: "pg://a:$HOME${HOME}$$@db", STRIPE_KEY: ` '#\\n"é\r\nline\n` };

describe("the recipe for Docker Compose", () => {
  let node: DevNode;
  let space: Workspace;
  let compose: string;

  before(async function () {
    compose = platformProgram(this, "docker-compose");
    node = await startDevNode();
    space = Workspace.project(node);
    await space.store({
      "dev/DATABASE_URL": values.DATABASE_URL,
      "dev/STRIPE_KEY": values.STRIPE_KEY,
    });
    space.write("compose.yaml", blocksOf("docs/guides/run.md", "yaml").join(""));
  });
  after(() => node[Symbol.asyncDispose]());

  it("gives the container each value unchanged, and writes no file", async () => {
    const files = () => readdirSync(space.root, { recursive: true }).sort();
    const present = files();
    const environment = { HOME: space.root, TMPDIR: space.root };

    const words = ["run", "--no-mask", "--", compose, "config", "--format", "json"];
    const printed = await space.ok(words, { environment });

    // Compose prints a file that it could read again, with each $ doubled.
    const config = JSON.parse(printed.replaceAll("$$", "$")) as {
      services: { web: { environment: unknown } };
    };
    assert.deepEqual(config.services.web.environment, values);
    assert.deepEqual(files(), present);
  });

  it("does not start without holdfast run", () => {
    const { status, stderr } = spawnSync(compose, ["config"], { cwd: space.root, env: {} });
    assert.match(stderr.toString(), /start Compose with holdfast run/);
    assert.equal(status, 1);
  });
});
