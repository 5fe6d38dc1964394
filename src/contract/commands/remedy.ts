// A command that a message, a finding or a screen recommends. Callers give its path, arguments and
// flags, which the compiler checks against the command line's definitions. Only this file knows
// how they are written in a shell.
import { shellWord } from "../../base/env-file.ts";
import type { CommandTable } from "./command-table.ts";

export type CommandPath = keyof CommandTable;

/** A word in capitals stands for what the reader fills in. */
export type Word = string | number;

/** A list repeats its flag. An undefined value, and false, leave it out. */
type Flags<Path extends CommandPath> = Readonly<
  Partial<
    Record<CommandTable[Path][1] | "output" | "profile", Word | readonly Word[] | undefined> &
      Record<CommandTable[Path][2] | "help", boolean | undefined>
  >
>;

type Words<Path extends CommandPath> =
  | CommandTable[Path][0]
  | [...CommandTable[Path][0], Flags<Path>]
  | [Flags<Path>];

/** As a user would type it. Without its arguments, it only names the command. */
export function commandLine<Path extends CommandPath>(path: Path, ...rest: Words<Path>): string {
  const given = rest as readonly (Word | Flags<CommandPath> | undefined)[];
  const operands = given.flatMap((each) => (typeof each === "object" ? [] : wordsOf(each)));
  const flags = given.flatMap((each) => (typeof each === "object" ? flagsOf(each) : []));
  const isSeparated = operands.some((each) => path === "run" || /^-./.test(each));
  const words = isSeparated ? [...flags, "--", ...operands] : [...operands, ...flags];
  return ["holdfast", path, ...words].join(" ");
}

/** For the middle of a sentence. */
export function quotedCommand<Path extends CommandPath>(path: Path, ...rest: Words<Path>): string {
  return `"${commandLine(path, ...rest)}"`;
}

function wordsOf(value: Word | readonly Word[] | undefined): string[] {
  return [value ?? []].flat().map((each) => shellWord(String(each)));
}

function flagsOf(flags: object): string[] {
  const entries = Object.entries(flags) as [string, Word | Word[] | boolean | undefined][];
  return entries.flatMap(([name, value]) => {
    const flag =
      name === "environment" ? "-e" : `--${name.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}`;
    if (typeof value === "boolean") return value ? [flag] : [];
    return wordsOf(value).map((word) => `${flag} ${word}`);
  });
}
