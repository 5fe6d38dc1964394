// The selection with this repository's own files and recorded times.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "mocha";
import { belongingTo, budgetSeconds, secondsOf, select } from "../../scripts/slow-selection.mjs";
import { slowFiles } from "../../scripts/test-files.mjs";
import { releases } from "../release/released-build.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const files = slowFiles();
const pathsOf = (some: typeof files) => some.map(({ path }) => path);
const everything = pathsOf(files);
const positions = (from: number, count = 40) => Array.from({ length: count }, (_, at) => from + at);

function selected(position: number, changes: string[], from = files): typeof files {
  const { always, changed, rotation } = select(from, { position, changes });
  return [...always, ...changed, ...rotation];
}

describe("the selection of the second tier", () => {
  for (const [what, changes] of Object.entries({
    nothing: [],
    "the console": ["src/console/app.tsx"],
    "every file": everything,
  })) {
    it(`has every file within 40 consecutive commits that change ${what}`, () => {
      const selections = positions(1_000, 80).map((at) => pathsOf(selected(at, changes)));
      for (const first of positions(0)) {
        const seen = new Set(selections.slice(first, first + 40).flat());

        assert.deepEqual([...seen].sort(), everything.toSorted());
      }
    });

    it(`fits its budget, and accounts for each file once, if the commits change ${what}`, () => {
      for (const position of positions(1_000)) {
        const groups = Object.values(select(files, { position, changes }));
        const seconds = secondsOf(selected(position, changes));

        assert.ok(seconds <= budgetSeconds && seconds > 0.9 * budgetSeconds, `${seconds} s`);
        assert.deepEqual(pathsOf(groups.flat()).sort(), everything.toSorted());
      }
    });
  }

  it("misses no file while each commit adds one and records other times", () => {
    const seen = positions(1_000).flatMap((position, at) => {
      const added = positions(0, at).map((number) => ({
        path: `test/added-${number}.test.ts`,
        seconds: 100,
        isAlwaysRun: false,
        covers: ["src/"],
      }));
      const retimed = files.map((file, index) => ({ ...file, seconds: (index * position) % 200 }));
      return pathsOf(selected(position, ["src/new.ts"], [...added, ...retimed]));
    });

    assert.deepEqual(
      everything.filter((path) => !seen.includes(path)),
      [],
    );
  });

  it("always has the README, the stored data, and the upgrade from the latest release", () => {
    const latest = Object.keys(releases).at(-1) ?? "";

    const { always } = select(files, { position: 1, changes: everything });

    assert.deepEqual(pathsOf(always).sort(), [
      "test/front-door/readme.slow.test.ts",
      "test/release/fixture-with-standby.slow.test.ts",
      "test/release/fixture.slow.test.ts",
      `test/release/from-${latest}.slow.test.ts`,
    ]);
  });

  it("runs what belongs to a change before the rotation, and the closest files first", () => {
    const changes = ["src/features/audit-shipping/shipper.ts", "test/support/waiting.ts"];
    for (const position of positions(1_000)) {
      const { changed } = select(files, { position, changes });

      assert.equal(changed[0]?.path, "test/system/audit-shipping.slow.test.ts");
    }
  });
});

describe("a file of the second tier", () => {
  const filesOf = (path: string) => pathsOf(belongingTo([path], files)).sort();

  it("belongs to itself, its helpers, its pages of the manual and its listed sources", () => {
    const proxy = ["test/system/proxy.slow.test.ts"];

    assert.deepEqual(filesOf("test/system/proxy.slow.test.ts"), proxy);
    assert.deepEqual(filesOf("docs/operate/sites.md"), ["test/system/three-sites.slow.test.ts"]);
    assert.deepEqual(filesOf("cluster/proxies/nginx.conf"), proxy);
    // Through rolling-upgrade.ts.
    assert.ok(
      filesOf("test/release/observations.ts").includes("test/release/from-0.9.0.slow.test.ts"),
    );
    assert.deepEqual(filesOf("LICENSE"), []);
  });
});

describe("a commit", () => {
  it("has its place in the history, and the changes of the latest 20 commits", async () => {
    await using folder = await temporaryFolder();
    const run = (program: string, ...args: string[]) =>
      execFileSync(program, args, { cwd: folder.path, encoding: "utf8", stdio: "pipe" });
    const write = (path: string, text = "{}") => {
      mkdirSync(dirname(join(folder.path, path)), { recursive: true });
      writeFileSync(join(folder.path, path), text);
    };
    const commit = () => {
      run("git", "add", "--all");
      const settings = ["user.name=test", "user.email=test@example.com", "commit.gpgSign=false"];
      run("git", ...settings.flatMap((each) => ["-c", each]), "commit", "--allow-empty", "-m", "a");
    };
    run("git", "init");
    for (const path of ["test/suites.json", "test/times.json", "moved", "edited"]) write(path);
    commit();
    run("git", "mv", "moved", "größe 2");
    for (let count = 0; count < 20; count += 1) commit();
    for (const path of ["edited", "new"]) write(path, "uncommitted");

    const program = `import * as files from "${import.meta.resolve("../../scripts/test-files.mjs")}";
      console.log(JSON.stringify([files.headCommit(), files.uncommittedChanges()]));`;
    const printed = run(process.execPath, "--input-type=module", "-e", program);

    assert.deepEqual(JSON.parse(printed), [
      { position: 21, changes: ["größe 2", "moved"] },
      ["edited", "new"],
    ]);
  });
});
