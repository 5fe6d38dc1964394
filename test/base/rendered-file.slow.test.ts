// One rule for whatever is at the path: afterwards it has the content, and is otherwise the same.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it, type Context } from "mocha";
import { fileSettings } from "../../src/base/file-settings.ts";
import { stageFile } from "../../src/base/rendered-file.ts";
import { requireProgram } from "../support/private-server.ts";

const nobody = 65_534;

describe("a rendered file", () => {
  let folder: string;
  const path = (name: string): string => join(folder, name);
  const sh = (script: string): string =>
    execFileSync("sh", ["-ec", script], { cwd: folder, encoding: "utf8" });

  beforeEach(() => {
    folder = fs.mkdtempSync(join(tmpdir(), "holdfast-rendered-"));
    fs.chmodSync(folder, 0o755);
  });

  afterEach(() => {
    spawnSync("umount", [path("out")]);
    fs.rmSync(folder, { recursive: true });
  });

  function write(name: string, settings = {}, user?: number): string {
    if (user !== undefined) process.seteuid?.(user);
    try {
      using file = stageFile(path(name), Buffer.from("new"), settings);
      file.commit();
      return file.state;
    } finally {
      if (user !== undefined) process.seteuid?.(0);
    }
  }

  function requireRoot(test: Context): void {
    if (process.getuid?.() === 0) return;
    assert.equal(process.env["CI"], undefined, "CI must run as root");
    console.warn("      not run: it needs root");
    test.skip();
  }

  const old = "echo 'old and longer' > out; chmod 600 out";
  const cases: readonly (readonly [name: string, script: string, user?: number])[] = [
    ["a mode", `${old}; chmod 440 out`],
    ["an owner", `${old}; chown 12345:54321 out; chmod 2640 out`, 0],
    ["a set-group-ID bit", `${old}; chown ${nobody} . out; chmod 2750 out`, nobody],
    ["an ACL", `${old}; chmod 600 out; setfacl -m u:12345:r out`],
    ["no ACL in a directory with a default one", `${old}; setfacl -d -m u:12345:r .`],
    [
      "a chain of links",
      `mkdir -p a/b; ${old}; mv out a/real; ln -s a/b l; ln -s ../real a/b/x; ln -s l/x out`,
    ],
    ["a second hard link", `${old}; ln out twin`],
    ["a mount", `${old}; mv out real; touch out; mount --bind real out`, 0],
    ["a directory that is not writable", `${old}; chown ${nobody} out`, nobody],
    ["another user as its owner", `${old}; chown 12345 out; chmod 666 out; chmod 777 .`, nobody],
  ];
  for (const [name, script, user] of cases) {
    it(`changes only its content, with ${name}`, function () {
      requireProgram(this, { places: ["/usr/bin/setfacl"], install: "apt-get install acl" });
      if (user !== undefined) requireRoot(this);
      sh(script);
      const attributes = (): string =>
        sh("find . -printf '%p %y %m %U:%G %n %l\\n' | sort; getfacl -n out");
      const before = attributes();

      const mode = fs.statSync(path("out")).mode & 0o7777;
      const settings = (mode & 0o044) === 0 ? {} : { mode };
      const states = [write("out", settings, user), write("out", settings, user)];

      assert.deepEqual(states, ["different", "same"]);
      assert.equal(attributes(), before);
      assert.equal(sh("find . -type f -exec sh -c 'cat $0; echo' {} ';' | uniq"), "new\n");
    });
  }

  it("is replaced in one step, and not before it is committed", () => {
    sh(old);
    const reader = fs.openSync(path("out"), "r");
    stageFile(path("out"), Buffer.from("discarded"), {})[Symbol.dispose]();
    assert.equal(sh("ls -A; cat out"), "out\nold and longer\n");

    write("out");

    assert.equal(fs.readFileSync(reader, "utf8"), "old and longer\n");
    fs.closeSync(reader);
  });

  it("is created with mode 0600, also behind a link or with the longest name", () => {
    sh("ln -s later out");

    assert.deepEqual([write("out"), write("x".repeat(255))], ["absent", "absent"]);
    assert.equal(sh("readlink out; stat -c %a later x*"), "later\n600\n600\n");
  });

  it("gets the mode and owner that are requested, also if its content is the same", function () {
    requireRoot(this);
    write("out", fileSettings({ mode: "640", owner: "nobody" }));
    assert.equal(sh("stat -c '%a %U:%g' out"), "640 nobody:0\n");

    write("out", fileSettings({ mode: "0400", owner: ":12345" }));
    assert.equal(sh("stat -c '%a %U:%g' out"), "400 nobody:12345\n");
  });

  it("is written to a pipe or a descriptor, which stays what it is", () => {
    sh("mkfifo out; echo before > log");
    const [pipe, log] = [fs.openSync(path("out"), "r+"), fs.openSync(path("log"), "a")];
    fs.symlinkSync(`/dev/fd/${log}`, path("stdout"));

    assert.deepEqual([write("out"), write("stdout")], ["stream", "stream"]);

    fs.writeSync(log, " after");
    assert.equal(sh("head -c 3 out; cat log"), "newbefore\nnew after");
    for (const fd of [pipe, log]) fs.closeSync(fd);
  });

  it("is not written through another user's link to a file of root", function () {
    requireRoot(this);
    sh(`${old}; ln -s out link; ln -s none dangling; chown -h ${nobody} link dangling`);

    for (const name of ["link", "dangling"]) {
      assert.throws(() => write(name), /another user's link/);
    }
  });

  it("is not written to a file that another user has put into a shared directory", function () {
    requireRoot(this);
    sh(`${old}; chown ${nobody} out; chmod 1777 .`);

    assert.throws(() => write("out"), /another user's file/);
    assert.equal(write("out", { uid: nobody }), "different");
  });

  it("names what cannot be written", () => {
    sh("ln -s loop loop; mkdir folder");

    assert.throws(() => write("loop"), /a loop/);
    assert.throws(() => write("folder"), /a directory/);
    assert.throws(() => fileSettings({ mode: "rw" }), /three octal digits/);
    assert.throws(() => fileSettings({ owner: "no-such-user" }), /no user "no-such-user"/);
  });
});
