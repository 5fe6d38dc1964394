// What people who know another tool expect of the daily commands, against a real node.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { Background, holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("daily habits", () => {
  let node: DevNode;
  let space: Workspace;

  before(async () => {
    node = await startDevNode();
  });
  beforeEach(async () => {
    space = new Workspace(node);
    await space.ok("setup APP");
  });
  after(() => node[Symbol.asyncDispose]());

  describe("a guess", () => {
    it("runs if it can mean only one command", async () => {
      await space.ok("secrets -e prod set ls=open");

      assert.equal(await space.ok("secrets get ls -e prod"), "open");
      assert.match(await space.ok("secrets -e prod"), /^ls /);
      assert.match(await space.ok("-o json ls"), /"Variables"/);
      assert.match(await space.ok("whoami"), /user\//);
      assert.match(await space.ok("proposals -o json"), /"Proposals"/);
      assert.match(await space.ok("open --help"), /^Usage: holdfast console/);
      assert.doesNotMatch(await space.ok("help all"), /^ {2}(ls|whoami|open|proposals|secrets)\b/m);
    });

    it("at an environment lists those that the caller can see", async () => {
      const dev = await space.as("dana", "write APP/dev/", "read APP/staging/");
      const listed = /^There is no environment dve .*: dev, staging\. Did you mean dev\?/m;

      for (const line of ["list -e dve", "run -e dve -- true", "promote staging dve"]) {
        await dev.fails(line, listed);
      }
      await dev.fails("get A -e qa -o json", /"Code":"access_denied".*: dev, staging\./);
      await space.fails("list -e live", /: dev, staging, prod\./);
      await dev.fails("list -e prod", /^Access denied/);
      await dev.fails("env create qa", /^Access denied/);
    });
  });

  describe("set and list", () => {
    it("generate a value for each bare name, and do not print it", async () => {
      const printed = await space.ok("set A B PORT=80 --generate");

      const { A = "", B, PORT } = await space.variables();
      assert.match(A, /^[\da-f]{64}$/);
      assert.deepEqual([A === B, printed.includes(A), PORT], [false, false, "80"]);
      await space.fails("set A=hunter2 --generate", /needs a name without a value/);
    });

    it("store a note and an expiry, also if the value stays", async () => {
      const dev = await space.as("dana", "write APP/dev/");
      const details = async (): Promise<string> => {
        const secret = await node.client.describeSecret({ secretId: `${space.app}/dev/KEY` });
        return [secret.description, ...(secret.tags ?? []).map(({ value }) => value).sort()].join();
      };

      await dev.ok("set KEY=hunter2 --plain --note first --expires 2030-12-31");
      assert.equal(await details(), "first,2030-12-31,true");
      await dev.ok("set KEY=hunter2 --note second");
      assert.equal(await details(), "second,2030-12-31,true");
      assert.match(
        await dev.ok("set KEY --generate --existing overwrite --expires 90d"),
        /expires at \d{4}-/,
      );
      assert.match(await details(), /^second,[\d-]+T[\d:]+Z$/);
      await dev.fails("set KEY=hunter2 --expires 2030-02-30", /Expected a date/);
      await dev.fails("set KEY --note third", /No value was entered/);
      for (const flag of ["--note", "--expires"]) {
        await dev.fails(`set KEY=hunter2 ${flag} 1d --propose --reason r`, /cannot be used with/);
      }
    });

    it("leave the note and expiry of a secret with several keys alone", async () => {
      await space.store({ "dev/pay": '{"AA":"1","BB":"2"}' });

      await space.fails("set AA=1 --note mine", /key of .*\/dev\/pay.*secret update/);
      await space.fails("set AA=3 --expires 90d", /key of .*\/dev\/pay.*secret update/);

      assert.deepEqual(await space.variables(), { AA: "1", BB: "2" });
    });

    it("keep the final newline of a piped key, without which OpenSSH rejects it", async () => {
      const key = "-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n";

      await space.ok("set KEY", { stdin: key });
      await space.ok("set TEXT", { stdin: "one\ntwo\n" });

      assert.deepEqual(await space.variables(), { KEY: key, TEXT: "one\ntwo\n" });
    });

    it("show whole values as a program gets them, to a reader who asks", async () => {
      const long = "hunter2".repeat(9);
      await space.store({ "dev/KEY": long, "dev/PW": "x", "dev/URL": "u:{{holdfast:./PW}}" });
      space.write(".env.local", "PW=mine\n");

      const shown = await space.ok("list --show-values");

      assert.match(shown, new RegExp(`^KEY +${long} .*\nPW +mine .*\nURL +u:mine `));
      assert.doesNotMatch(await space.ok("list"), /hunter2|mine/);
      const lister = await space.as("lee", "list APP/dev/");
      await lister.fails("list --show-values", /KEY +\*{5} .*unreadable/);
    });
  });

  describe("run --file", () => {
    let temporary: string;

    beforeEach(async () => {
      temporary = space.environment["TMPDIR"] = fs.mkdtempSync(join(space.root, "tmp"));
      await space.store({ "dev/KEY": "first\n" });
    });

    function start(...flags: string[]): Background {
      const program = ["sh", "-c", 'echo "$KEY $(cat "$KEY")"; exec cat'];
      const words = ["run", "--no-mask", "--file", "KEY", ...flags, "--", ...program];
      return new Background([...holdfast, ...words], space.environment, space.root);
    }

    async function fileOf(run: Background): Promise<string> {
      await run.prints(/ first\n/);
      return run.stdout.split(" ")[0] ?? "";
    }

    it("passes exact bytes, masks them, and leaves nothing after an exit", async () => {
      const secretBinary = Uint8Array.of(0, 255, 10);
      await node.client.createSecret({ name: `${space.app}/files/STORE`, secretBinary });
      await space.store({ "dev/KEY": "hunter2-hunter2" });
      const words = "run --file KEY --env STORE=APP/files/STORE --file STORE -- sh -c".split(" ");

      const run = await space.type([...words, 'base64 < "$STORE"; cat "$KEY"; exit 7']);

      assert.deepEqual([run.stdout, run.exitCode], ["AP8K\n*****", 7], run.stderr);
      await space.fails("run --file KEY -- ./absent", /not found/);
      await space.fails("run --file KYE -- true", /no variable KYE/);
      await space.fails("run --file ../hunter2 -- true", /--file takes/);
      const environment = { TMPDIR: join(temporary, "absent") };
      await space.fails("run --file KEY -- true", /Set TMPDIR/, { environment });
      assert.deepEqual(fs.readdirSync(temporary), []);
    });

    it("keeps the file private, and removes it after a signal", async () => {
      for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) {
        await using run = start();
        const file = await fileOf(run);
        const modes = [dirname(file), file].map((each) => fs.statSync(each).mode & 0o777);
        run.process.kill(signal);

        assert.deepEqual([...modes, await run.ending], [0o700, 0o600, signal]);
        assert.deepEqual(fs.readdirSync(temporary), []);
      }
    });

    it("replaces the file atomically under --watch", async () => {
      await using run = start("--watch");
      const file = await fileOf(run);
      await using opened = await fs.promises.open(file);

      await space.store({ "dev/KEY": "second" });
      await run.prints(/ second\n/);

      assert.equal(fs.readFileSync(file, "utf8"), "second");
      assert.equal(await opened.readFile("utf8"), "first\n");
    });

    it("removes only what a killed run of this user left", async () => {
      await using live = start();
      await using killed = start();
      const [inUse, left] = [await fileOf(live), dirname(await fileOf(killed))];
      killed.process.kill("SIGKILL");
      await killed.ending;
      const [link, foreign] = [`${left}link`, `${left}user`];
      const remote = left.replace(/holdfast-run-\w+/, "holdfast-run-0123456789abcdef");
      for (const path of [link, join(left, "link")]) fs.symlinkSync(dirname(inUse), path);
      for (const path of [remote, foreign]) fs.mkdirSync(path);
      const isRoot = process.getuid?.() === 0;
      if (isRoot) fs.chownSync(foreign, 1, 1);

      await space.ok("run -- true");

      const found = [left, inUse, link, remote, foreign].map((each) => fs.existsSync(each));
      assert.deepEqual(found, [false, true, true, true, isRoot]);
    });
  });

  describe("the overrides file", () => {
    it("is added to .gitignore once, but not through a link", async () => {
      const [other, ignore] = [join(space.root, "other"), join(space.root, ".gitignore")];
      space.write("other", "dist");
      fs.rmSync(ignore);
      fs.symlinkSync(other, ignore);
      await space.fails("setup APP --yes", /Cannot add \.env\.local to \.gitignore/);
      fs.renameSync(other, ignore);

      await space.ok("setup APP");
      await space.ok("setup APP");
      assert.equal(fs.readFileSync(ignore, "utf8"), "dist\n.env.local\n");
    });

    it("is reported if Git tracks it, because .gitignore then has no effect", async () => {
      space.write(".env.local", "");
      space.write(".gitignore", ".env.local\n");
      execFileSync("git", ["init", "-q", space.root]);
      execFileSync("git", ["-C", space.root, "add", "-f", ".env.local"]);

      assert.match((await space.type("setup APP")).stderr, /git rm --cached \.env\.local/);
    });

    it("is named by get if it supplied the value, or a part of it", async () => {
      await space.store({ "dev/KEY": "k", "dev/PW": "x", "dev/URL": "u:{{holdfast:./PW}}" });
      space.write(".env.local", "PW=mine\n");

      const part = await space.type("get URL");

      assert.equal(part.stdout, "u:mine");
      assert.match(part.stderr, /uses PW from ".env.local"/);
      assert.match((await space.type("get PW")).stderr, /is from ".env.local"/);
      assert.equal((await space.type("get KEY")).stderr, "");
    });
  });
});
