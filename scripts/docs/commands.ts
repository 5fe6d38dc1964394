// The command-line reference, from the definitions that `--help` prints.
import type { Command } from "commander";
import { buildProgram } from "../../src/cli/program.ts";
import { listedCommands } from "../../src/cli/core/command.ts";
import { code } from "./pages.ts";

const program = await buildProgram(() => true);

export function commandReference(): string {
  const groups = program.commands.flatMap((command) => [
    `## ${command.name()}`,
    ...entries(command, program.name(), new Set()),
  ]);
  return ["## Global options", parameters(program), ...groups].join("\n\n");
}

export const commandTableFile = "src/contract/commands/command-table.ts";

/** The types against which the compiler checks every command that a message recommends. */
export function commandTable(): string {
  const rows = listedCommands(program).map(({ path, registeredArguments, options }) => {
    const operands = registeredArguments.map((each) => (each.variadic ? "...Word[]" : "Word?"));
    const names = (kind: "value" | "switch"): string =>
      options
        .filter(({ hidden, required }) => !hidden && required === (kind === "value"))
        .map((each) => each.name().replaceAll(/-(.)/g, (_, first: string) => first.toUpperCase()))
        .map((name) => `"${name}"`)
        .join(" | ") || "never";
    return `  "${path}": [[${operands.join(", ")}], ${names("value")}, ${names("switch")}];\n`;
  });
  return `// Each command's arguments, flags with a value, and flags without one.
// \`npm run docs\` writes this file from the command line's definitions.
type Word = string | number;

export interface CommandTable {
${rows.join("")}}
`;
}

function entries(command: Command, parent: string, seen: Set<string>): string[] {
  const path = `${parent} ${command.name()}`;
  const inner = command.commands;
  if (inner.length > 0) return inner.flatMap((each) => entries(each, path, seen));
  const usage = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
    return argument.required ? `<${name}>` : `[${name}]`;
  });
  const heading = `**${code([path, ...usage].join(" "))}**: ${plain(command.description())}`;
  return [heading, parameters(command, seen)].filter((part) => part !== "");
}

/** Options in `seen` are only named, so that a shared option is described once per section. */
function parameters(command: Command, seen = new Set<string>()): string {
  const help = command.createHelp();
  const positional = help
    .visibleArguments(command)
    .map((argument) => `- ${code(argument.name())}: ${plain(help.argumentDescription(argument))}`);
  const options = help
    .visibleOptions(command)
    .filter((option) => option.long !== "--help")
    .map((option) => {
      const required = option.mandatory ? " (required)" : "";
      return `- ${code(option.flags)}${required}: ${plain(help.optionDescription(option))}`;
    });
  const repeated = options
    .filter((line) => seen.has(line))
    .map((line) => line.slice(2, line.indexOf(": ")));
  const lines = [...positional, ...options].filter((line) => !seen.has(line));
  for (const line of lines) seen.add(line);
  return [...lines, ...(repeated.length > 0 ? [`- as above: ${repeated.join(", ")}`] : [])].join(
    "\n",
  );
}

/** Help is plain text: `user/<name>` must not become an HTML tag. */
function plain(text: string): string {
  return text.replaceAll(/[<*]/g, "\\$&").replaceAll(/\s*\n\s*/g, " ");
}
