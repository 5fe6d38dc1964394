// Each campaign once, at its smallest size. help.slow.test.ts shows that npm starts each of them.
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { campaigns } from "../long/campaigns.ts";
import { requireProgram } from "../support/private-server.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { Terminal } from "./terminal.ts";

/** They measure durations, so `npm run test:long` does not have them. */
const measurements = {
  "lag --seconds 1": /[1-9]\d* writes, heard after/,
  "cut --secrets 1 --changes 1 --minutes 0": /caught up \d+ ms after a cut/,
  "protect --secrets 1": /Secrets moved to eu-west-1: 1/,
};

/** A history is named after its seed, and other tests write and delete those of lower seeds. */
const keptSeed = 1_000;

const manifest = readFileSync(join(packageFolder(), "package.json"), "utf8");
const { scripts } = JSON.parse(manifest) as Record<"scripts", Record<string, string>>;

/** The command that `npm run LINE` would start. */
const withoutNpm = (line: string): string =>
  line.replace(/^(\S+) --/, (_, name: string) => scripts[name] ?? assert.fail(name));

describe("the campaign", () => {
  const terminal = new Terminal(packageFolder());
  const inPairs = sideBySide(2);

  afterEach(() => terminal.interrupt());

  for (const { command, smallest, seedOption, programs = [], figures } of campaigns) {
    const seed = smallest.includes("--keep") ? keptSeed : 1;
    const line = `${command} ${smallest}${seedOption === undefined ? "" : ` ${seedOption} ${seed}`}`;
    inPairs(line, async (test) => {
      for (const program of programs) requireProgram(test, program);

      const printed = await terminal.type(withoutNpm(line));

      for (const pattern of Object.values(figures)) assert.match(printed, pattern);
    });
  }

  for (const [args, result] of Object.entries(measurements)) {
    const line = `campaign -- regions ${args} --nodes 1`;
    inPairs(line, async () => {
      assert.match(await terminal.type(withoutNpm(line)), result);
    });
  }

  it("check-history, through npm, on the history that the nemesis kept", async () => {
    const history = `.holdfast/nemesis/${keptSeed}-kill_leader.ndjson`;

    const printed = await terminal.type(`npm run --silent check-history ${history}`);

    assert.match(printed, /[1-9]\d* calls .* linearizable/);
    rmSync(join(packageFolder(), history));
  });
});
