// The README's commands as they are written, in a fresh clone, through a shell and npm.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { after, afterEach, before, describe, it, type Context } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { requireProgram } from "../support/private-server.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { isShown, stepsIn } from "../system/readme-walk.ts";
import { Terminal, usersPath } from "./terminal.ts";
import { installLines } from "../../src/contract/install-line.ts";

const checkout = packageFolder();
const read = (path: string) => readFileSync(join(checkout, path), "utf8");
const { bin } = JSON.parse(read("package.json")) as Record<"bin", object>;

const blocks = read("README.md").match(/^```\w*\n[^]*?^```$/gm) ?? [];
const [
  twoCommands = "",
  installer = "",
  withEnv = "",
  withAws = "",
  quickStart = "",
  ...otherBlocks
] = blocks;
const linesOf = (block: string) =>
  block
    .split("\n")
    .slice(1, -1)
    .map((line) => line.replace(/ +#.*/, ""));
const [install = "", serve = "", ...otherLines] = linesOf(quickStart);

/** With the changes that are not committed yet, and nothing that Git ignores. */
function cloneInto(clone: string): void {
  execFileSync("git", ["clone", "--quiet", "--no-checkout", checkout, clone], { stdio: "pipe" });
  const git = (cwd: string, ...args: string[]) =>
    execFileSync("git", ["--git-dir", join(clone, ".git"), "--work-tree", cwd, ...args], { cwd });
  git(clone, "read-tree", "HEAD");
  git(checkout, "add", "--all");
  git(clone, "checkout-index", "--all");
}

describe("a fresh clone", () => {
  let folder: TemporaryFolder;
  let terminal: Terminal;
  const at = (path: string) => join(folder.path, path);

  before(async () => {
    folder = await temporaryFolder();
    cloneInto(at("clone"));
    mkdirSync(at("global/bin"), { recursive: true });
    // These keep the commands away from the user's own packages, profiles and browser.
    terminal = new Terminal(at("clone"), {
      PATH: [at("home/.local/bin"), at("global/bin"), usersPath].join(delimiter),
      XDG_CACHE_HOME: at("cache"),
      npm_config_prefix: at("global"),
      npm_config_prefer_offline: "true",
      XDG_CONFIG_HOME: at("config"),
      AWS_CONFIG_FILE: at("config/aws"),
      BROWSER: "true",
    });
  });

  afterEach(() => terminal.interrupt());
  after(() => folder[Symbol.asyncDispose]());

  /** Types a block that begins with `source`, and compares what each command prints. */
  async function typeBlock(test: Context, block: string): Promise<void> {
    const places = ["/usr/bin", ...usersPath.split(delimiter)].map((each) => join(each, "aws"));
    const aws = requireProgram(test, { places, install: "apt-get install awscli" });
    if (!existsSync(at("global/bin/aws"))) symlinkSync(aws, at("global/bin/aws"));
    const [source, ...steps] = stepsIn(block);
    assert.match(source?.command ?? "", /^source /);
    assert.ok(
      steps.some(({ shown }) => shown.includes("correct horse")),
      "a command reads the secret",
    );
    for (const { command, shown } of steps) {
      const printed = await terminal.type(`${source?.command}\n${command}`);
      assert.ok(isShown(shown, printed), `$ ${command}\n${printed}\ninstead of\n${shown}`);
    }
  }

  it("has a README with the two commands and the installer first, and none that these tests leave out", () => {
    // test/features/installer/stranger.slow.test.ts runs these two.
    const line = installLines("https://secrets.example.com");
    assert.deepEqual(linesOf(installer), [...line, "holdfast login"]);
    assert.deepEqual(linesOf(twoCommands), ["npm start", "npm test"]);
    assert.deepEqual([...otherBlocks, ...otherLines], []);
  });

  it("runs a cluster with npm start, which serves the AWS CLI until npm stop", async function () {
    assert.ok(!existsSync(at("clone/node_modules")) && !existsSync(at("clone/dist")));
    const cluster = await terminal.start("npm start", "Ctrl-C stops it.");
    assert.equal(
      (await terminal.type("npm run status")).match(/ (leader|follower|candidate) /g)?.length,
      6,
    );

    assert.equal(stepsIn(withEnv).length, 3);
    await typeBlock(this, `${withEnv}\n${withAws}`);

    assert.match(await terminal.type("npm run status"), /The local cluster is stopped/);
    assert.equal(await cluster.ending, 0, cluster.stdout);
  });

  it("stops the cluster at Ctrl-C", async () => {
    await terminal.start("npm start", "Ctrl-C stops it.");

    await terminal.interrupt();

    assert.match(await terminal.type("npm run status"), /The local cluster is stopped/);
  });

  // One file, because all of them take minutes.
  it("runs tests with npm test", async () => {
    const printed = await terminal.type("npm test -- test/core/raft/election.test.ts");

    assert.match(printed, /\n[1-9]\d* passed, 0 failed\n$/);
  });

  it("packs and installs, and every command of the package answers --help", async () => {
    await terminal.type("npm pack && npm install --global ./holdfast-*.tgz");

    for (const name of Object.keys(bin)) {
      assert.equal(await terminal.type(`command -v ${name}`), at(`global/bin/${name}\n`));
      assert.match(await terminal.type(`${name} --help`), /usage/i);
    }
  });

  it("runs the quick start with the executable", async () => {
    await terminal.type(install.replaceAll("~", at("home")));
    assert.equal(await terminal.type("command -v holdfast"), at("home/.local/bin/holdfast\n"));
    // The default ports may be in use.
    const ports = `export HOLDFAST_ADVERTISE=127.0.0.1:${await fourFreePorts()}`;
    await terminal.start(`${ports}\n${serve}`, "Holdfast is ready");

    const opened = await terminal.type("source holdfast-dev/admin.env\nholdfast console");

    assert.match(opened, /https:\/\/127\.0\.0\.1:\d+\/console\/#link=hfl_/);
  });

  // Here rather than beside the campaigns, because it replaces the progress of an earlier run.
  it("runs a round of npm run test:long", async () => {
    const printed = await terminal.type("npm run test:long -- --minutes 0 --only policies");

    assert.match(printed, /1 of 1 rounds passed .* 100,000 decisions/);
  });
});
