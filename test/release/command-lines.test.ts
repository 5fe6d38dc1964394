import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { deletedSpellings } from "../cli/deleted-spellings.ts";
import { rejectedBy } from "./command-lines.ts";

/** What the changelog says will fail. */
const breaks = [
  ...deletedSpellings.map(([spelling]) => spelling),
  "access policy lint --since",
  "rotation check --strict",
];

function isAnnouncedBreak(line: string): boolean {
  return breaks.some((spelling) => {
    const [command = "", flag] = spelling.split(/ (?=--)/);
    const hasFlag = flag === undefined || line.split(/[ =]/).includes(flag);
    return `${line} `.startsWith(`${command} `) && hasFlag;
  });
}

describe("the command line", () => {
  it("parses every command and flag in the manual of release 0.9.0, but for the announced breaks", async () => {
    const file = join(packageFolder(), "test/release/fixtures/0.9.0/command-lines.txt");
    const lines = readFileSync(file, "utf8").trim().split("\n");
    const promised = lines.filter((line) => !isAnnouncedBreak(line));

    assert.deepEqual(await rejectedBy(await buildProgram(() => true), promised), []);
  });

  it("would fail that test without a command, a flag, a choice or an argument", async () => {
    const lines = ["secret gone x", "secret get --gone x", "-o gone key list", "key list x"];

    const rejected = await rejectedBy(await buildProgram(() => true), lines);

    assert.deepEqual(
      rejected.map((each) => each.replace(/:.*/s, "")),
      lines,
    );
  });
});
