import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import type { Command } from "commander";
import { describe, it } from "mocha";
import { helpTexts, parseCommand, type CommandName } from "../../cluster/local/arguments.ts";
import { CliCommand } from "../../src/cli/core/command.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { holdfastProgram, runHoldfast } from "./run-holdfast.ts";

function leavesOf(command: Command): Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
}

/** The arguments that a real shell passes to `holdfast`, for each line. */
function argumentsOf(lines: readonly string[]): string[][] {
  const script = `exec 3>&1; holdfast() { printf '%s\\t' "$@" >&3; echo >&3; }\n${lines.join("\n")}`;
  const printed = execFileSync("sh", ["-c", script], { encoding: "utf8" });
  return printed.split("\n", lines.length).map((line) => line.split("\t").slice(0, -1));
}

describe("--help", () => {
  it("has examples for every command, and each parses as that command", async () => {
    const program = await buildProgram(() => true);
    const examples: [line: string, path: string][] = [];
    let parsed: string | undefined;
    for (const leaf of leavesOf(program)) {
      assert.ok(leaf instanceof CliCommand, `${leaf.name()} is not declared`);
      let help = "";
      leaf.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
      assert.match(help, /^Examples?:\n {2}.*holdfast /m, leaf.path);
      examples.push(...leaf.examples.map((line): [string, string] => [line, leaf.path]));
      leaf.action(() => void (parsed = leaf.path));
    }

    const parsedArguments = argumentsOf(examples.map(([line]) => line));

    assert.ok(examples.length > 100);
    for (const [index, [line, path]] of examples.entries()) {
      parsed = undefined;
      await assert.doesNotReject(
        program.parseAsync(parsedArguments[index] ?? [], { from: "user" }),
        line,
      );
      assert.equal(parsed, path, line);
    }
  });

  it("has examples that parse for npm start, stop and status", () => {
    for (const [kind, text] of Object.entries(helpTexts)) {
      const examples = [...text.matchAll(/^ {2}npm .*? -- (.*)$/gm)];
      const surroundings = { folder: "/", projectRoot: "/", variables: {} };

      assert.notEqual(examples.length, 0);
      for (const [, words = ""] of examples) {
        assert.equal(parseCommand(kind as CommandName, words.split(" "), surroundings).kind, kind);
      }
    }
  });

  it("fits a screen, begins with the daily commands, and leads to the rest", async () => {
    const { stdout } = await runHoldfast(["--help"], {});
    const all = await runHoldfast(["help", "all"], {});

    const lines = stdout.trimEnd().split("\n");
    assert.ok(lines.length <= 24 && lines.every((line) => line.length <= 80), stdout);
    assert.match(stdout, /^ {2}login .*\n {2}setup .*\n {2}import .*\n {2}run /m);
    assert.match(stdout, /"holdfast help all"/);
    assert.match(all.stdout, /^Recover from failures:\n {2}backup /m);
    assert.match(all.stdout, /--token-file[^]*HOLDFAST_ENDPOINT +host:port/);
  });

  it("does not load grpc-js", () => {
    const probe = `data:text/javascript,process.on("exit", () => console.log(process.moduleLoadList.includes("NativeModule http2")))`;
    const args = ["--import", probe, holdfastProgram, "secret", "get", "--help"];

    assert.match(execFileSync(process.execPath, args, { encoding: "utf8" }), /\nfalse\n$/);
  });
});
