// The commit hook beside the real Husky, Lefthook and pre-commit. A commit decides what is guarded.
import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { requireProgram } from "../../support/private-server.ts";
import { Background, holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";

const key = "sk_test_9bQ27LmzXcVtRnwe";
const tools = join(packageFolder(), "node_modules/.bin");
// npm puts this checkout's own `holdfast` on the PATH, where a user's Git would find none.
const PATH = String(process.env["PATH"])
  .split(":")
  .filter((each) => each !== tools)
  .join(":");
const guide = readFileSync(join(packageFolder(), "docs/guides/scan.md"), "utf8");
const blocks = Array.from(guide.matchAll(/^```\w+\n(.*?)^```/gms), ([, block = ""]) => block);
const managers = {
  Husky: { file: ".husky/pre-commit", install: `${tools}/husky` },
  Lefthook: { file: "lefthook.yml", install: "/opt/lefthook/bin/lefthook install" },
  "pre-commit": { file: ".pre-commit-config.yaml", install: "/usr/bin/pre-commit install" },
};
const layouts = { checkout: ".", worktree: ".", workspace: "apps/my api" };

describe("the commit hook", () => {
  let node: DevNode;
  let home: string;
  let root: string;

  before(async () => {
    node = await startDevNode();
    await node.holdfast(`set -e shop/dev/ KEY=${key}`);
    const program = `#!/bin/sh\nexec ${holdfast.join(" ")} "$@"\n`;
    writeFileSync(join(node.folder, "holdfast"), program, { mode: 0o755 });
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    root = home = mkdtempSync(join(node.folder, "home"));
    await ok(`git config --global user.name Test; git config --global user.email test@example.com
      git init -q main; echo node_modules > main/.gitignore`);
    root = join(home, "main");
  });

  async function shell(script: string) {
    await using run = new Background(
      ["sh", "-ec", script],
      { ...node.environment, HOME: home, PATH },
      root,
    );
    return { exitCode: await run.ending, printed: run.stdout + run.stderr };
  }

  async function ok(script: string): Promise<string> {
    const { exitCode, printed } = await shell(script);
    assert.equal(exitCode, 0, printed);
    return printed;
  }

  const commitAll = "git add -A; git commit -qnm work --allow-empty";
  const addProject = (folder: string) =>
    ok(`mkdir -p '${folder}'
      printf 'version: 2\nenvironments:\n  dev: shop/dev/\n' > '${folder}/holdfast.yaml'; ${commitAll}`);
  const addCommand = (folder = ".") =>
    ok(
      `cd '${folder}'; mkdir -p node_modules/.bin; ln -s ${node.folder}/holdfast node_modules/.bin`,
    );
  const ours = (folder = ".") => `cd '${folder}'; ${node.folder}/holdfast scan --install-hook`;

  async function enterWorktree(): Promise<void> {
    await ok("git worktree add -q ../linked");
    root = join(home, "linked");
  }

  async function assertGuarded(): Promise<void> {
    const commit = (text: string) => `echo ${text} > notes; git add notes; git commit -qm notes`;
    const { exitCode, printed } = await shell(commit(key));
    assert.match(printed, /notes:1: shop\/dev\/KEY/);
    assert.equal(exitCode, 1);
    await ok(commit("harmless"));
  }

  for (const [name, { file, install }] of Object.entries(managers)) {
    const cases = Object.entries(layouts).flatMap(([layout, folder]) =>
      ["before", "after"].map((order) => ({ layout, folder, order })),
    );
    for (const { layout, folder, order } of cases) {
      it(`guards a ${layout} in which ${name} is installed ${order} it`, async function () {
        requireProgram(this, { places: install.split(" ", 1), install: "see .ci/run" });
        await ok(`mkdir -p $(dirname ${file}); touch ${file}`);
        await addProject(folder);
        if (order === "before") await ok(install);
        if (layout === "worktree") await enterWorktree();
        await addCommand();

        const { exitCode, printed } = await shell(ours(folder));

        if (exitCode !== 0) {
          assert.match(printed, /not installed/);
          assert.ok(printed.includes(file), printed);
          assert.equal(await ok("git status --porcelain"), "");
          const lines = blocks.find((each) => each.includes(" --hook") && printed.includes(each));
          appendFileSync(join(root, file), lines ?? assert.fail(`Not in the guide: ${printed}`));
        }
        await ok(`${commitAll}; ${install}`);
        await assertGuarded();
        assert.equal(
          exitCode === 0,
          name === "Husky" && order === "before" && layout !== "worktree",
        );
        assert.match(await ok(ours(folder)), /already installed/);
        if (name !== "Lefthook") return;
        writeFileSync(join(root, "lefthook-local.yml"), "pre-commit:\n  skip: true\n");
        assert.match((await shell(ours(folder))).printed, /not installed.*lefthook-local/);
      });
    }
  }

  it("accepts stages that include commits, and names those that do not", async function () {
    const { file, install } = managers["pre-commit"];
    requireProgram(this, { places: install.split(" ", 1), install: "see .ci/run" });
    const settings = blocks.find((each) => each.startsWith("repos:"));
    await addProject(".");
    await addCommand();

    writeFileSync(join(root, file), `default_stages: [commit, push]\n${settings}`);
    assert.match(await ok(`${install}; ${ours()}`), /already installed/);
    writeFileSync(join(root, file), `default_stages: [push]\n${settings}`);
    assert.match((await shell(ours())).printed, /not installed.*because of default_stages\./);
  });

  it("uses Husky's script in a folder of any name, unless Husky is switched off", async () => {
    await addProject(".");
    await addCommand();
    await ok(`${tools}/husky tools/hooks`);

    assert.match((await shell(`export HUSKY=0; ${ours()}`)).printed, /not installed/);
    await ok(`test ! -e tools/hooks/pre-commit; ${ours()}; ${tools}/husky tools/hooks`);

    await assertGuarded();
  });

  it("is not installed where only package.json names a manager, or without its command", async () => {
    await addProject(".");
    assert.match((await shell(ours())).printed, /not installed.*not found/);
    await addCommand();
    for (const name of ["husky", "lefthook", "simple-git-hooks"]) {
      writeFileSync(join(root, "package.json"), `{"devDependencies":{"${name}":"*"}}`);
      assert.match((await shell(ours())).printed, RegExp(`not installed.*${name}`, "i"));
    }
  });

  it("guards a later worktree that has no node_modules", async () => {
    await addProject(".");
    await addCommand();
    await ok(ours());

    await enterWorktree();

    await assertGuarded();
  });

  it("follows a project that moves with its command, among other files of that name", async () => {
    await addProject("apps/web");
    await addCommand("apps/web");
    await ok(ours("apps/web"));

    await ok(`git mv apps/web 'apps/ä b'; echo 'kind: Service' > apps/holdfast.yaml
      mkdir template; echo 'application: {{ name }}' > template/holdfast.yaml
      printf 'version: 3\napplication: other/\n' > holdfast.yaml`);

    await assertGuarded();
  });

  it("keeps working as 0.5.0 wrote it, and is replaced by a new installation", async () => {
    await addProject(".");
    await addCommand();
    const line = `[ ! -e holdfast.yaml ] || PATH="$PATH":node_modules/.bin holdfast scan --hook holdfast.yaml || exit 1`;
    writeFileSync(join(root, ".git/hooks/pre-commit"), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
    await assertGuarded();

    await ok(ours());

    assert.equal(await ok("grep -c 'holdfast scan' .git/hooks/pre-commit"), "1\n");
    assert.match(await ok("git rm -q holdfast.yaml; git commit -qm gone"), /scanned nothing/);
  });
});
