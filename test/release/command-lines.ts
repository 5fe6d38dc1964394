// Every spelling of a release's commands, arguments and flags, as command lines that it accepted.
import assert from "node:assert/strict";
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

/** One line for each command, argument, flag and choice, with what else the command requires. */
export function commandLinesOf(program: Command): string[] {
  const lines = commandsOf(program).flatMap(([path, { options, registeredArguments }]) => {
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
