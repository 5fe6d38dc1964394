// Every command that the source or the manual shows is one that the help lists.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { before, describe, it } from "mocha";
import { readPages } from "../../scripts/docs/pages.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { subcommand } from "../../src/cli/core/command.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { commandLine } from "../../src/contract/commands/remedy.ts";

const root = packageFolder();

/** The first word of a command line that is misspelled. */
function faultIn(program: Command, line: string): string | undefined {
  let at = program;
  for (const word of line.split(/\s+/)) {
    if (/^(?:--|[|&#<>;].*)$/.test(word)) break;
    const [flag] = /^--[a-z][a-z-]*/.exec(word) ?? [];
    const known = [...at.options, ...program.options].filter(({ hidden }) => !hidden);
    if (flag !== undefined && flag !== "--help" && !known.some(({ long }) => long === flag)) {
      return flag;
    }
    if (at.commands.length === 0 || !/^[a-z][a-z-]*$/.test(word)) continue;
    const inner = subcommand(at, word);
    // Prose, or the value of a global option.
    if (inner === undefined) return at === program ? undefined : word;
    at = inner;
  }
  return undefined;
}

describe("the commands that Holdfast shows", () => {
  let program: Command;
  let topLevel: string;
  before(async () => {
    program = await buildProgram(() => true);
    topLevel = program.commands.map((each) => each.name()).join("|");
  });

  it("are written by one file, outside the command line's own definitions", () => {
    const sources = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" }).filter(
      (path) => /\.tsx?$/.test(path) && !/^(?:generated|cli\/commands)\//.test(path),
    );
    const written = new RegExp(`holdfast (?:${topLevel}) |"holdfast (?:${topLevel})"`);

    const found = sources.filter((path) =>
      readFileSync(join(root, "src", path), "utf8")
        .split("\n")
        .some((line) => written.test(line) && !/^\s*(?:\/\/|\/?\*)|application_name/.test(line)),
    );

    assert.deepEqual(found, []);
  });

  it("have the listed spelling in the manual", () => {
    const pages = [...readPages(root)].filter(([path]) => !/CHANGELOG|fixtures|cli\.md/.test(path));
    const shown = new RegExp(
      `(?:holdfast |\`(?=[a-z-]+ [a-z-]))((?:${topLevel})\\b(?![:/.=-])[^\`\n)]*)`,
      "g",
    );

    const faults = pages.flatMap(([path, text]) =>
      [...text.replaceAll("\\\n", " ").matchAll(shown)].flatMap(([, line = ""]) =>
        faultIn(program, line) === undefined ? [] : `${path}: ${line}`,
      ),
    );

    assert.equal(faults.join("\n"), "");
  });

  it("would fail that test with a wrong command or flag", () => {
    const lines = ["secret describe x", "rotation run x", "key list --marker x", "key list --x"];

    const faults = lines.map((line) => faultIn(program, line));

    assert.deepEqual(faults, ["describe", "run", "--marker", "--x"]);
  });

  it("keep a name that has a space, a quote or a leading hyphen as one argument", () => {
    assert.equal(
      commandLine("access grant", "corp:group/Dana's team", "read", "*", { for: "1h" }),
      String.raw`holdfast access grant 'corp:group/Dana'\''s team' read '*' --for 1h`,
    );
    assert.equal(
      commandLine("secret get", "-x", { valueOnly: true, stage: undefined }),
      "holdfast secret get --value-only -- -x",
    );
    // @ts-expect-error A flag that the command does not have.
    commandLine("key policy put", "KEY", { policyFile: "FILE" });
  });
});
