// `holdfast scan --install-hook`, with real commits.
import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { Background, holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("the commit hook", () => {
  let node: DevNode;
  let space: Workspace;
  const key = "sk_test_4eC39HqLyjWDarjt";
  const defaults =
    "APP_URL=http://localhost:3000\nJWT_SECRET=change-me-please\nDB_URL=postgres://shop:shop@localhost/shop\n";

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    const admin = Workspace.project(node);
    await admin.store({ "prod/KEY": "only-for-production" });
    space = await admin.as("dana", "write APP/dev/", "write APP/staging/");
    await space.ok("import - --yes", { stdin: `${defaults}KEY=${key}\n` });
    mkdirSync(join(space.root, "node_modules/.bin"), { recursive: true });
    executable("node_modules/.bin/holdfast", `#!/bin/sh\nexec ${holdfast.join(" ")} "$@"\n`);
    await shell("git init -q; git config user.name Test; git config user.email test@example.com");
  });

  function executable(file: string, text: string): void {
    space.write(file, text);
    chmodSync(join(space.root, file), 0o755);
  }

  async function shell(script: string) {
    await using run = new Background(["sh", "-ec", script], space.environment, space.root);
    return { exitCode: await run.ending, printed: run.stdout + run.stderr };
  }

  function commit(file: string, text: string) {
    space.write(file, text);
    return shell(`git add ${file}; git commit -qm change`);
  }

  it("passes .env.example in silence, and stops a real value in any file", async () => {
    await space.ok("scan --install-hook");

    assert.deepEqual(await commit(".env.example", `${defaults}KEY=\n`), {
      exitCode: 0,
      printed: "",
    });
    for (const file of [".env.example", "config.js"]) {
      const { exitCode, printed } = await commit(file, `KEY=${key} # change me\n`);
      assert.match(printed, new RegExp(`^${file}:1: \\w+/dev/KEY AWSCURRENT$`, "m"));
      assert.doesNotMatch(printed, /sk_test/);
      assert.equal(exitCode, 1);
    }
  });

  it("says that it cannot look for the values of a shared folder that the region lacks", async () => {
    const environments = "environments:\n  dev: [APP/staging/, APP/dev/]\n";
    space.write("holdfast.yaml", space.named(`version: 2\ndefault: dev\n${environments}`));
    await space.ok("scan --install-hook");

    const { printed } = await commit("a.txt", "text\n");

    assert.match(printed, /^The shared folder \w+\/staging\/ has no secret in this region/);
  });

  it("stops the overrides file, and says how to commit while no node responds", async () => {
    await space.ok("scan --install-hook");

    const personal = await commit(".env.local", "MINE=1\n");
    const offline = await shell(
      "git reset -q; HOLDFAST_ENDPOINT=127.0.0.1:1 git commit --allow-empty -m x",
    );

    assert.match(personal.printed, /^.env.local: it holds your own overrides/);
    assert.match(offline.printed, /Cannot reach[^]*--no-verify/);
    assert.deepEqual([personal.exitCode, offline.exitCode], [1, 1]);
  });

  const earlier = {
    "a shell script": "#!/usr/bin/env bash\ntouch ran\nexit 0\n",
    "a program in another language": `#!${process.execPath}\nprocess.getBuiltinModule("fs").writeFileSync("ran", "")\n`,
  };
  for (const [kind, text] of Object.entries(earlier)) {
    it(`is installed once, beside ${kind}`, async () => {
      executable(".git/hooks/pre-commit", text);
      await space.ok("scan --install-hook");
      const installed = readFileSync(join(space.root, ".git/hooks/pre-commit"), "utf8");

      assert.match(await space.ok("scan --install-hook"), /already installed/);

      assert.equal(readFileSync(join(space.root, ".git/hooks/pre-commit"), "utf8"), installed);
      assert.deepEqual(await commit("a.txt", "clean"), { exitCode: 0, printed: "" });
      assert.ok(existsSync(join(space.root, "ran")));
      assert.equal((await commit("a.txt", key)).exitCode, 1);
    });
  }

  it("stays out of a folder of hooks that other repositories share", async () => {
    await shell(`git config core.hooksPath ${node.folder}`);

    await space.fails("scan --install-hook", /other repositories share.*Add this line/);
  });
});
