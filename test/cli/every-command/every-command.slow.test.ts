// What holds for every command. A new parameter fails here until uses.ts has it.
import assert from "node:assert/strict";
import { Argument } from "commander";
import { after, before, describe, it } from "mocha";
import { listedCommands, type CliCommand } from "../../../src/cli/core/command.ts";
import { parametersOf, type Parameter } from "../../../src/cli/core/parameters.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { namedKinds } from "./named-kinds.ts";
import { TwoRegions } from "./two-regions.ts";
import { uses, type Use } from "./uses.ts";

function labelOf({ declared, kind }: Parameter): string {
  return declared instanceof Argument ? kind : (declared.long ?? "");
}

function namedParameters(command: CliCommand): Parameter[] {
  return parametersOf(command).filter(
    ({ kind, declared }) =>
      namedKinds.includes(kind) && (declared instanceof Argument || !declared.hidden),
  );
}

interface Name {
  readonly kind: string;
  readonly label: string;
  /** Its place among the words. */
  readonly at: number;
}

function namesIn(command: CliCommand, words: readonly string[]): Name[] {
  const parameters = parametersOf(command);
  const found: Name[] = [];
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  for (let at = command.path.split(" ").length, operands = 0; at < end; at++) {
    const word = words[at];
    const option = command.options.find(({ long, short }) => [long, short].includes(word));
    if (option?.required === false) continue;
    if (option !== undefined) at += 1;
    const declared = option ?? command.registeredArguments[operands++];
    const parameter = parameters.find((each) => each.declared === declared);
    if (parameter === undefined || !namedKinds.includes(parameter.kind)) continue;
    found.push({ kind: parameter.kind, label: labelOf(parameter), at });
  }
  return found;
}

/** With its last letter doubled. */
function mistyped(name: string): string {
  return name.replace(/([a-z])([^a-z]*)$/i, "$1$1$2");
}

describe("every command", () => {
  let regions: TwoRegions;
  let commands: Map<string, CliCommand>;
  before(async () => {
    const listed = listedCommands(await buildProgram(() => true));
    commands = new Map(listed.map((each) => [each.path, each]));
    regions = await TwoRegions.start();
  });
  after(() => regions[Symbol.asyncDispose]());

  async function failsIfMistyped(words: readonly string[], { at }: Name): Promise<void> {
    const name = words[at] ?? "";
    const wrong = words.with(at, mistyped(name));
    const { exitCode, stdout, stderr } = await regions.run(wrong);
    const said = `${wrong.join(" ")}: ${stdout}${stderr}`;
    assert.notEqual(exitCode, 0, said);
    assert.ok(stderr.replaceAll('"', "").includes(`Did you mean ${name}?`), said);
  }

  async function withArns(words: readonly string[], names: readonly Name[]): Promise<string[]> {
    const result = [...words];
    for (const { kind, at } of names) {
      const name = words[at] ?? "";
      result[at] = (await regions.arnOf(kind, name)) ?? name;
    }
    return result;
  }

  async function tryLine(command: CliCommand, line: string, use: Use): Promise<Name[]> {
    const words = regions.wordsOf(`${command.path} ${line}`);
    const names = namesIn(command, words);
    for (const name of names) {
      if (use.unmatched?.[name.label] === undefined) await failsIfMistyped(words, name);
    }
    const byArn = await withArns(
      words,
      names.filter(({ label }) => use.unmatched?.[label]?.includes("no ARN") !== true),
    );
    const { exitCode, stdout, stderr } = await regions.run(byArn);
    const said = `${byArn.join(" ")}: ${stdout}${stderr}`;
    assert.equal(exitCode === 0, use.cannotSucceed === undefined, said);
    if (use.cannotSucceed !== undefined) {
      assert.equal(exitCode, (await regions.run(words)).exitCode, said);
    } else if (use.repeats === undefined) {
      const once = await regions.state();
      await regions.run(byArn);
      const changed = (await regions.state()).filter((each) => !once.includes(each));
      assert.deepEqual(changed, [], `A second run of ${line}`);
    }
    return names;
  }

  for (const [path, row] of Object.entries(uses)) {
    it(`${path}: fails on a mistyped name, takes ARNs, and changes nothing when repeated`, async () => {
      const command = commands.get(path) ?? assert.fail();
      const use: Use = typeof row === "string" ? { lines: [] } : row;
      for (const line of use.before ?? []) await regions.must(line);
      const tried = Object.keys(use.unmatched ?? {});
      for (const line of use.lines) {
        tried.push(...(await tryLine(command, line, use)).map(({ label }) => label));
      }

      const untried = namedParameters(command).filter((each) => !tried.includes(labelOf(each)));
      assert.deepEqual(untried.map(labelOf), []);
    });
  }
});
