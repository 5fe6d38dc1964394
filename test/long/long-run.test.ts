import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { campaigns as real, type Campaign } from "./campaigns.ts";
import { runLong, tableOf, type LongRun } from "./long-run.ts";

const campaigns: Campaign[] = [
  { command: "slow", smallest: "", seedOption: "--seed", figures: { calls: /(\d+) calls/ } },
  { command: "quick", smallest: "", figures: {} },
  { command: "fixed", smallest: "", once: true, figures: {} },
];

describe("a long run", () => {
  let folder: string;
  let ran: string[];
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "holdfast-long-"));
    ran = [];
  });
  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  const longRun = (more: Partial<LongRun> = {}, passes = (_round: number) => true): LongRun => ({
    campaigns,
    folder,
    budgetMs: 10 * 60_000,
    revision: "one",
    run: (command, log) => {
      const passed = passes(ran.length);
      ran.push(command);
      writeFileSync(log, "10 calls\n600 calls\n");
      return Promise.resolve({ passed, ms: command.startsWith("slow") ? 180_000 : 60_000 });
    },
    ...more,
  });
  const names = () => ran.map((command) => command.split(" ")[0]).join(" ");

  it("shares its budget, and gives each round new seeds", async () => {
    await runLong(longRun());

    assert.equal(names(), "slow quick fixed quick quick slow");
    assert.notEqual(ran[0], ran.at(-1));
  });

  it("gives each campaign one round, whatever the budget", async () => {
    await runLong(longRun({ budgetMs: 0 }));

    assert.equal(names(), "slow quick fixed");
  });

  it("resumes after an interruption, and starts again at another revision", async () => {
    const interrupted = longRun({}, (round) => round < 2 || assert.fail("interrupted"));
    await assert.rejects(runLong(interrupted), /interrupted/);

    assert.equal((await runLong(longRun())).length, 6);
    assert.equal(names(), "slow quick fixed quick quick slow");
    await runLong(longRun({ revision: "two" }));
    assert.equal(ran.length, 12);
  });

  it("sums the figures, and names a failed round by its command", async () => {
    const rounds = await runLong(longRun({}, (round) => round > 0));

    assert.equal(
      tableOf(campaigns, rounds).split("\n")[2],
      `| \`slow\` | 1 of 2 rounds passed in 6.0 min; 1,200 calls; **failed:** \`${ran[0]}\` |`,
    );
  });

  it("has a campaign for each row of the manual's table", () => {
    const manual = readFileSync(join(packageFolder(), "docs/internals/testing.md"), "utf8");
    const listed = Array.from(
      (/^\| Campaign .*?\n\n/ms.exec(manual)?.[0] ?? "").matchAll(/^\| `(\w+)` \|/gm),
      ([, script]) => script,
    );
    const scripts = new Set(
      real.map(({ command }) => command.replace("campaign -- ", "").split(" ")[0]),
    );

    assert.deepEqual(new Set(listed), scripts);
  });
});
