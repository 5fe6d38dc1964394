// The commands, arguments and flags that a release's manual shows, as command lines.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Argument, Command, Option } from "commander";

/** A recorded line uses the first of these that its parser accepts. */
const samples = ["x", "1", "12h", "a=b", "eu-west-1", "name=x", "x/", "2099-01-31T12:00:00Z"];

/** Each of these flags needs the other. */
const pair = new Set<string | undefined>(["--propose", "--reason"]);

function commandsOf(command: Command, path: readonly string[] = []): [string[], Command][] {
  const inner = command.commands.flatMap((each) =>
    [each.name(), ...each.aliases()].flatMap((name) => commandsOf(each, [...path, name])),
  );
  return inner.length === 0 ? [[[...path], command]] : inner;
}

/** Parses each line without running its command, and returns those that fail, with the reason. */
export async function rejectedBy(program: Command, lines: readonly string[]): Promise<string[]> {
  let runs = 0;
  const disarm = (command: Command): void => {
    command.configureOutput({ outputError: () => undefined }).commands.forEach(disarm);
    if (command.commands.length === 0) command.action(() => void (runs += 1));
  };
  disarm(program);
  const rejected: string[] = [];
  for (const line of lines) {
    const before = runs;
    const reason = await program.parseAsync(line.split(" "), { from: "user" }).catch(String);
    if (runs === before) rejected.push(typeof reason === "string" ? `${line}: ${reason}` : line);
  }
  return rejected;
}

/** The text of all pages of the manual in a release's folder. */
export function readManual(folder: string): string {
  return globSync(["README.md", "docs/**/*.md"], { cwd: folder })
    .map((path) => readFileSync(join(folder, path), "utf8").replaceAll("\\\n", " "))
    .join("\n");
}

/**
 * The commands that the manual names, each with the flags that the manual shows. The reference
 * lists every flag that is not hidden. A page names a hidden flag in a line of its command, or
 * alone if no other command lists a flag of that name.
 */
function shownIn(manual: string, program: Command): [string[], Argument[], Option[]][] {
  const commands = commandsOf(program);
  const listed = commands.flatMap(([, { options }]) => options.filter(({ hidden }) => !hidden));
  return commands.flatMap(([path, { options, registeredArguments }]) => {
    const name = `(?:holdfast |\`)${path.join(" ")}(?![\\w-])`;
    const isShown = ({ hidden, long }: Option): boolean => {
      const before = listed.some((each) => each.long === long) ? `${name}[^\`\\n]* ` : "`";
      return !hidden || new RegExp(`${before}${long}(?![\\w-])`).test(manual);
    };
    return new RegExp(name).test(manual)
      ? [[path, [...registeredArguments], options.filter(isShown)]]
      : [];
  });
}

/** One line for each command, argument, flag and choice, with what else the command requires. */
export function commandLinesOf(program: Command, manual: string): string[] {
  const lines = shownIn(manual, program).flatMap(([path, registeredArguments, options]) => {
    const required = registeredArguments.filter((each) => each.required);
    const line = (option?: Option, flag = "", values = required.map(firstValueOf)): string => {
      const isPaired = ({ long }: Option) => pair.has(long) && pair.has(option?.long);
      const mandatory = options.filter(
        (each) => (each.mandatory || isPaired(each)) && each !== option,
      );
      const flags = [...mandatory.map((each) => spellingsOf(each)[0]), flag];
      return [...path, ...flags, ...values].filter((word) => word !== "").join(" ");
    };
    const argumentLists = registeredArguments.flatMap((argument, at) => {
      const others = registeredArguments.slice(0, Math.max(at + 1, required.length));
      const values = valuesOf(argument);
      if (argument.variadic) values.push(`${firstValueOf(argument)} ${firstValueOf(argument)}`);
      return values.map((value) => others.map(firstValueOf).with(at, value));
    });
    return [
      line(),
      ...argumentLists.map((values) => line(undefined, "", values)),
      ...options.flatMap((option) => spellingsOf(option).map((flag) => line(option, flag))),
    ];
  });
  // These print and exit in place of the command.
  const globals = program.options
    .filter(({ long }) => long !== "--version" && long !== "--help-all")
    .flatMap(spellingsOf);
  return [...new Set([...globals.map((flag) => `${flag} ${lines[0]}`), ...lines])];
}

/** With an equals sign, a flag that takes several values leaves the arguments after it alone. */
function spellingsOf(option: Option): string[] {
  const { long, short, required, optional } = option;
  const spellings =
    required || optional
      ? valuesOf(option).flatMap((value) => [
          long && `${long}=${value}`,
          short && `${short} ${value}`,
        ])
      : [long, short];
  return spellings.filter((spelling) => spelling !== undefined);
}

function valuesOf(parameter: Argument | Option): string[] {
  const isAccepted = (sample: string): boolean => {
    try {
      parameter.parseArg?.(sample, undefined);
      return true;
    } catch {
      return false;
    }
  };
  return [
    ...(parameter.argChoices ?? [samples.find(isAccepted) ?? assert.fail(parameter.description)]),
  ];
}

function firstValueOf(argument: Argument): string {
  return valuesOf(argument)[0] ?? "";
}
