// What to say when a command line cannot be parsed: the command or flag that was probably meant.
// It repeats no argument, because one may be a secret.
import type { Command } from "commander";
import { closestWord } from "../../base/closest-word.ts";
import { CliCommand, listedCommands, subcommand } from "../core/command.ts";
import {
  argumentFlags,
  defaultsOf,
  fillers,
  flagSynonyms,
  notes,
  phrases,
  synonyms,
} from "./vocabulary.ts";
import { moveAdvice } from "./move-advice.ts";

export interface Mistake {
  /** Commander's, such as `commander.unknownOption`. */
  readonly code: string;
  readonly message: string;
  /** The last command that was recognized. */
  readonly at: Command;
  readonly args: readonly string[];
}

const maxOffered = 3;

/** Undefined if there is nothing better to say than "see --help". `program` has every command. */
export function adviceFor(program: Command, mistake: Mistake): string | undefined {
  const { code, message, at } = mistake;
  if (code === "commander.unknownOption") {
    const flag = /'-+([^=']*)/.exec(message)?.[1] ?? "";
    const isGroup = at.commands.length > 0 && at.parent !== null;
    const others =
      isGroup || at.parent === null
        ? bestFits(program, wordsOf(mistake.args)).map(offer).join(" ")
        : undefined;
    return flagAdvice(program, at, flag) ?? others;
  }
  if (message.includes("'-o, --output")) {
    const named = mistake.args.reduce(
      (parent, word) => subcommand(parent, word) ?? parent,
      program,
    );
    const hasOut = named.options.some(({ long }) => long === "--out");
    return `${hasOut ? "For a file, use --out. " : ""}${exampleOf(named, mistake.args) ?? ""}`;
  }
  if (code === "commander.unknownCommand") return commandAdvice(program, mistake);
  if (code !== "commander.excessArguments") return exampleOf(at, mistake.args);
  const others = bestFits(program, wordsOf(mistake.args)).filter((each) => !isSame(each, at));
  return [exampleOf(at), ...others.map(offer)].join(" ");
}

function isSame(one: CliCommand, other: Command): boolean {
  return other instanceof CliCommand && one.path === other.path;
}

/** Prefers one that has a flag which was typed. */
function exampleOf(command: Command, args: readonly string[] = []): string | undefined {
  const examples = command instanceof CliCommand ? command.examples : [];
  const flags = args.flatMap((each) => /^--[\w-]+/.exec(each) ?? []);
  const fitting = examples.find((each) => flags.some((flag) => each.split(" ").includes(flag)));
  const example = fitting ?? examples[0];
  return example && `For example: "${example}".`;
}

function commandAdvice(program: Command, { message, at, args }: Mistake): string | undefined {
  const unknown = /'([^=']*)/.exec(message)?.[1] ?? "";
  const words = wordsOf(args);
  const isMove = words.includes("move") || words.includes("rename");
  if (isMove && words.includes("project")) return moveAdvice;
  const fitting = bestFits(program, words, wordsOf([unknown]));
  const isOurWord = (word: string): boolean =>
    word in notes || word in synonyms || bestFits(program, [word]).length > 0;
  // A phrase of one word must be all that was typed, apart from names such as `staging`.
  const commandWords = words.filter(
    (word, at) => word !== "secret" && (at === 0 || isOurWord(word)),
  );
  const fits = (phrase: readonly string[]): boolean =>
    phrase.every((word) => words.includes(canonical(word))) &&
    (phrase.length > 1 || commandWords.length === 1);
  const note = Object.entries(notes).find(([own]) =>
    own.split(", ").some((phrase) => fits(phrase.split(" "))),
  );
  const offers = fitting.map(offer);
  if (note !== undefined) offers.unshift(note[1]);
  if (words[0] === "move") offers.push(moveAdvice);
  if (offers.length > 0) return offers.join(" ");
  const names = at.commands.map((each) => each.name());
  const path = at instanceof CliCommand ? `holdfast ${at.path}` : "holdfast";
  const near = closestWord(unknown, names);
  if (near !== undefined) return `Did you mean "${path} ${near}"?`;
  if (["version", "v"].includes(unknown)) return `Run "${path} --version".`;
  if (at.parent !== null) return `"${path}" has ${names.join(", ")}.`;
  return bestFits(program, words).map(offer).join(" ");
}

/** Such as: To list the variables, run "holdfast list". */
function offer(command: CliCommand): string {
  const operands = command.registeredArguments.filter(({ required }) => required);
  const flags = command.options.filter(({ mandatory }) => mandatory).map(({ flags }) => flags);
  const separator = command.path === "run" ? ["--"] : [];
  const usage = [...separator, ...operands.map((each) => `<${each.name()}>`), ...flags]
    .map((word) => word.replace(/<(.*?)(?:\.\.\.)?>/, (_, name: string) => name.toUpperCase()))
    .join(" ");
  const purpose = command.description().replace(/;.*/, "");
  return `To ${purpose}, run "${`holdfast ${command.path} ${usage}`.trim()}".`;
}

const ourWords = new Map(
  Object.entries(synonyms).flatMap(([ours, theirs]) =>
    theirs.split(" ").map((word) => [word, ours] as const),
  ),
);

function canonical(word: string): string {
  const singular = word.replace(/ies$/, "y").replace(/(?<=..[^su])s$/, "");
  return ourWords.get(word) ?? ourWords.get(singular) ?? singular;
}

/** The words before the first flag, path or value, in our vocabulary. */
function wordsOf(args: readonly string[]): string[] {
  const isWord = (each: string): boolean => /^[a-z][a-z:_-]*$/.test(each);
  const first = args.findIndex(isWord);
  const end = args.findIndex((each, at) => at > first && !isWord(each));
  const typed = args
    .slice(first, end === -1 ? undefined : end)
    .flatMap((each) => each.split(/[:_-]/));
  const known = typed.filter((word) => !fillers.split(" ").includes(word));
  const hasAssignment = args.some((each) => /^\w+=/.test(each));
  return [...known.map(canonical), ...(hasAssignment ? ["="] : [])];
}

/** The commands that account for most of the words, and for one of those that are `needed`. */
function bestFits(
  program: Command,
  words: readonly string[],
  needed: readonly string[] = [],
): CliCommand[] {
  const typed = new Set(words);
  const scoreOf = (candidate: readonly string[], penalty: number): number => {
    const found = candidate.filter((word) => typed.has(word));
    if (needed.length > 0 && !needed.some((word) => found.includes(word))) return 0;
    return found.length - penalty * (candidate.length - found.length);
  };
  const all: Readonly<Partial<Record<string, string>>> = phrases;
  const scored = listedCommands(program).map((command) => {
    // "access" is in so many paths that people leave it out.
    const path = wordsOf(
      command.path.replace(/^access /, typed.has("access") ? "$&" : "").split(" "),
    );
    const own = (all[command.path]?.split(", ") ?? []).map((phrase) => phrase.split(" "));
    const isOnlyVerb = command.path.startsWith("access ") && path.length === 1 && isVerb(path[0]);
    const scores = own.map((phrase) => scoreOf(phrase.map(canonical), 100));
    return { command, score: Math.max(isOnlyVerb ? 0 : scoreOf(path, 0.3), ...scores) };
  });
  const best = Math.max(0.1, ...scored.map(({ score }) => score));
  return scored
    .filter(({ score }) => score === best)
    .slice(0, maxOffered)
    .map(({ command }) => command);
}

function isVerb(word = ""): boolean {
  return ["list", "show", "create", "update", "delete", "enable", "disable"].includes(word);
}

function pathOf(command: Command): string[] {
  return command instanceof CliCommand ? command.path.split(" ") : [];
}

function flagAdvice(program: Command, at: Command, flag: string): string | undefined {
  const own = at.createHelp().visibleOptions(at);
  const flags = [...own, ...program.options].flatMap(({ long }) => long ?? []);
  const known = flagSynonyms.find(
    ([ours, theirs]) => theirs.split(" ").includes(flag) && flags.includes(ours.replace(/ .*/, "")),
  );
  const isArgument =
    at.registeredArguments.some((each) => each.name() === flag) ||
    (at.registeredArguments.length > 0 && argumentFlags.split(" ").includes(flag));
  if (flags.includes(`--${flag}`) && flag !== "version") return `Use --${flag}.`;
  const always = defaultsOf.get(`${pathOf(at).join(" ")} --${flag}`);
  if (always !== undefined) return `Leave it out: ${always}.`;
  if (known !== undefined) return `Use ${known[0]}.`;
  if (flag === "version") return bestFits(program, ["version", "list"]).map(offer).join(" ");
  if (at.name() === "run" && flag === "command") {
    return `For a shell's command line, add: -- sh -c 'COMMAND'`;
  }
  if (isArgument) return `That is an argument here. ${exampleOf(at) ?? ""}`;
  const others = bestFits(program, wordsOf([...pathOf(at), flag])).filter(({ options }) =>
    options.some(({ long, hidden }) => long === `--${flag}` && !hidden),
  );
  if (others.length > 0) return others.map(offer).join(" ");
  const near = closestWord(`--${flag}`, flags);
  if (near !== undefined) return `Did you mean ${near}?`;
  const listed = own.flatMap(({ long = "" }) => (long === "--help" ? [] : long));
  if (at.commands.length > 0) return undefined;
  return `It takes ${listed.join(", ") || "no option of its own"}. ${exampleOf(at) ?? ""}`;
}
