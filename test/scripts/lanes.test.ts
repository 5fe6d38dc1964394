import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

const lanesScript = pathToFileURL(join(packageFolder(), "scripts/lanes.mjs")).href;

/** Runs a job for each of these, which says its lines and ends with its code, and concludes. */
function conclusionOf(jobs: readonly { name: string; lines: string[]; code: number }[]) {
  const program = `
    import { conclude, runInLanes } from ${JSON.stringify(lanesScript)};
    const jobs = ${JSON.stringify(jobs)}.map(({ name, lines, code }) => ({
      name,
      words: ["-e", "console.log(process.argv[1]); process.exitCode = " + code, lines.join("\\n")],
      environment: process.env,
      tally: (status) => ({ passed: 1 - status, failed: status, skipped: 0 }),
    }));
    const tallies = await runInLanes(".", jobs, 1);
    console.log("THE END");
    process.exitCode = conclude(tallies);
  `;
  const { status, stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
    encoding: "utf8",
  });
  const end = stdout.split("THE END\n")[1] ?? "";
  return { status, lines: end.split("\n").filter((line) => line !== "") };
}

describe("the end of the report of all checks", function () {
  this.timeout(60_000);
  const chatter = Array.from({ length: 100 }, (_, at) => `line ${at}`);

  it("only counts when all have passed", () => {
    assert.deepEqual(conclusionOf([{ name: "one", lines: chatter, code: 0 }]), {
      status: 0,
      lines: ["1 passed, 0 failed"],
    });
  });

  for (const mark of ["  1 failing", "  ✗ seed 7: kill_leader"]) {
    it(`names the job that failed, and repeats what it said from "${mark.trim()}" on`, () => {
      const { status, lines } = conclusionOf([
        { name: "early", lines: [...chatter, mark, ...chatter], code: 1 },
        { name: "late", lines: chatter, code: 0 },
      ]);

      assert.equal(status, 1);
      assert.deepEqual(lines, ["✗ early", mark, ...chatter.slice(0, 59), "1 passed, 1 failed"]);
    });
  }

  it("repeats the last words of any other program", () => {
    const { lines } = conclusionOf([{ name: "lint", lines: chatter, code: 1 }]);

    assert.deepEqual(lines, ["✗ lint", ...chatter.slice(40), "0 passed, 1 failed"]);
  });
});
