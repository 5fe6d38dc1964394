// `holdfast completion`: the scripts for bash, zsh and fish, and the candidates that they request.
//
// A script pipes the line up to the cursor to `holdfast __complete`; as arguments, a value in that
// line would be in the process list. The response is a line with `files` or `words`, a tab and the
// length of the current word, then a line for each candidate, with a tab and its description.
import { homedir } from "node:os";
import { Argument, type Command, type Option } from "commander";
import { printEscaped } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { command, subcommand } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { readText } from "../core/input.ts";
import { isEnvironmentKind, pathKinds, projectEnvironments, sources } from "../guesses/names.ts";
import { placeholderOf } from "../core/parameters.ts";
import { readProfiles } from "../core/profiles.ts";

const scripts = {
  bash: `_holdfast() {
  local kind length candidate rest word=\${2//\\\\/}
  COMPREPLY=()
  {
    IFS=$'\\t' read -r kind length
    while IFS=$'\\t' read -r candidate rest; do
      # Bash replaces only what follows the last "=", ":" or "@".
      candidate=\${candidate:length-\${#word}}
      COMPREPLY+=("\${candidate//!/\\\\!}")
    done
  } < <(printf %s "\${COMP_LINE:0:COMP_POINT}" | command holdfast __complete 2>/dev/null)
  if [[ $kind == files ]]; then
    compopt -o default
  elif [[ \${COMPREPLY[0]-} == */ ]]; then
    compopt -o nospace
  fi 2>/dev/null
}
complete -F _holdfast holdfast
`,
  zsh: `#compdef holdfast
_holdfast() {
  local -a lines folders others
  local line="\${words[1,CURRENT-1]} $PREFIX"
  lines=("\${(@f)$(print -rn -- "$line" | command holdfast __complete 2>/dev/null)}")
  if [[ $lines[1] == files* ]]; then
    compset -P '--*='
    _files
    return
  fi
  for line in "\${(@)lines[2,-1]}"; do
    if [[ \${line%%$'\\t'*} == */ ]]; then folders+=("$line"); else others+=("\${line/$'\\t'/:}"); fi
  done
  compadd -S '' -a folders
  _describe holdfast others
  (( compstate[nmatches] ))
}
if [[ $funcstack[1] == _holdfast ]]; then _holdfast "$@"; else compdef _holdfast holdfast; fi
`,
  fish: `function __holdfast_complete
    set -l lines (commandline -cp | command holdfast __complete 2>/dev/null)
    if string match -q 'files*' -- $lines[1]
        set -l flag (commandline -ct | string match -r -- '^--[^=]*=')
        set -l path (commandline -ct | string replace -r -- '^--[^=]*=' '')
        string join \\n -- "$flag"(__fish_complete_path "$path")
    else
        string join \\n -- $lines[2..-1]
    end
end
complete -c holdfast -f -a '(__holdfast_complete)'
`,
};

export const commands = [
  command(
    "completion",
    "print the completion script for a shell",
    'eval "$(holdfast completion bash)"',
  )
    .details(
      `In ~/.bashrc:                   eval "$(holdfast completion bash)"
In ~/.zshrc, after compinit:    eval "$(holdfast completion zsh)"
In ~/.config/fish/config.fish:  holdfast completion fish | source`,
    )
    .addArgument(new Argument("<shell>", "the shell").choices(Object.keys(scripts)))
    .run(async (shell: keyof typeof scripts) => ({ raw: scripts[shell] })),
];

type Candidate = readonly [value: string, description?: string];
type Candidates = readonly Candidate[] | "files";
type BuildProgram = (isNeeded: (name: string) => boolean) => Promise<Command>;

/** Responds to a script. A failure yields no candidates, because it would garble the prompt. */
export async function complete(buildProgram: BuildProgram): Promise<void> {
  try {
    const [, ...words] = wordsOf(await readText("-", { what: "the line", limitBytes: 1 << 20 }));
    const word = words.pop() ?? "";
    const found = await candidatesFor(
      await buildProgram((name) => words.includes(name)),
      words,
      word,
    );
    const lines = (found === "files" ? [] : found)
      // Nothing that a server returns may be special to a shell.
      .filter(([value]) => value.startsWith(word) && /^[\w/+=.@!-]+$/.test(value))
      .map((candidate) => `${candidate.join("\t")}\n`);
    const kind = found === "files" ? "files" : "words";
    await printEscaped("stdout", `${kind}\t${word.length}\n${lines.join("")}`);
  } catch {
    await printEscaped("stdout", "words\t0\n");
  }
}

/** Without quotes and escapes. The last word is the one at the cursor, and may be empty. */
function wordsOf(line: string): string[] {
  const word = /(?:[^\s"'\\]|\\[^]?|"[^"]*"?|'[^']*'?)+/g;
  // The added letter keeps an empty last word.
  const words = `${line.replace(/\n$/, "").replaceAll("\\\n", "")}x`.match(word) ?? [];
  return words
    .map((each, at) => (at === words.length - 1 ? each.slice(0, -1) : each))
    .map((each) => each.replace(/^~(?=\/)/, homedir))
    .map((each) => each.replaceAll(/\\(.?)|"([^"]*)"?|'([^']*)'?/g, "$1$2$3"));
}

interface Position {
  command: Command;
  /** The option that the next word is the value of. */
  option: Option | undefined;
  operands: number;
}

async function candidatesFor(program: Command, words: string[], word: string): Promise<Candidates> {
  if (words.includes("--")) return "files";
  const { command: at, option, operands } = positionAfter(program, words);
  if (option !== undefined) return valuesOf(option, word, program);
  if (word.startsWith("-")) return optionCandidates(at, word, program);
  if (at.commands.length > 0) {
    const help = at.createHelp();
    return help.visibleCommands(at).map((each) => [each.name(), help.subcommandDescription(each)]);
  }
  const last = at.registeredArguments.at(-1);
  const argument = at.registeredArguments[operands] ?? (last?.variadic === true ? last : undefined);
  return argument === undefined ? [] : valuesOf(argument, word, program);
}

/** Also sets the global options, so that names come from the region that the line is for. */
function positionAfter(program: Command, words: readonly string[]): Position {
  const position: Position = { command: program, option: undefined, operands: 0 };
  for (const word of words.flatMap((each) => /^(--[^=]+)=(.*)/s.exec(each)?.slice(1) ?? each)) {
    const inner = subcommand(position.command, word);
    if (position.option !== undefined) {
      program.setOptionValue(position.option.attributeName(), word);
      position.option = undefined;
    } else if (word.startsWith("-")) position.option = valueOption(position.command, word);
    else if (inner === undefined) position.operands += 1;
    else position.command = inner;
  }
  return position;
}

function optionsOf(at: Command): Option[] {
  const help = at.createHelp();
  const inherited = at.parent === null ? [] : optionsOf(at.parent);
  return [...help.visibleOptions(at), ...inherited.filter(({ long }) => long !== "--help")];
}

function valueOption(at: Command, flag: string): Option | undefined {
  return optionsOf(at).find(
    ({ long, short, required }) => required && [long, short].includes(flag),
  );
}

async function optionCandidates(at: Command, word: string, program: Command): Promise<Candidates> {
  const [, flag = "", value = ""] = /^(--[^=]+)=(.*)/s.exec(word) ?? [];
  const option = valueOption(at, flag);
  if (option === undefined) {
    return optionsOf(at).map(({ long = "", description }) => [
      long,
      description.split("\n")[0] ?? "",
    ]);
  }
  const values = await valuesOf(option, value, program);
  return values === "files" ? values : values.map(([each]) => [`${flag}=${each}`]);
}

/** What a parameter takes follows from its placeholder. */
async function valuesOf(
  parameter: Argument | Option,
  word: string,
  program: Command,
): Promise<Candidates> {
  if (parameter.argChoices !== undefined) return parameter.argChoices.map((choice) => [choice]);
  const kind = placeholderOf(parameter);
  if (/\b(file|dir|path|backup|template)$/.test(kind)) return "files";
  if (parameter.description.startsWith("FILE")) return "files";
  if (kind === "profile") return [...readProfiles().byName.keys()].map((each) => [each]);
  const source = sources[kind];
  if (source === undefined && ![...pathKinds, "destination"].includes(kind)) return [];
  using client = await connect({
    ...clientOptionsOf(program),
    deadlineMs: lookupMs,
    onAnswer: () => undefined,
  });
  if (source !== undefined) return (await source(client)).map((name = "") => [name]);
  const [secrets, environments] = await Promise.all([
    secretNames(client, word),
    isEnvironmentKind(kind) ? projectEnvironments(client) : [],
  ]);
  return [...environments, ...secrets];
}

/** A shell blocks while it waits. */
const lookupMs = 2_000;

/** Up to the next "/", as with directories. */
async function secretNames(client: HoldfastClient, prefix: string): Promise<Candidate[]> {
  const deadline = performance.now() + lookupMs;
  const found = new Set<string>();
  let nextToken: string | undefined;
  let filters = prefix === "" ? [] : [{ key: "name", values: [prefix] }];
  do {
    const page = await client.listSecrets({ filters, sortBy: "name", maxResults: 100, nextToken });
    let last = "";
    for (const { name = "" } of page.secretList) {
      last = name.slice(0, name.indexOf("/", prefix.length) + 1 || undefined);
      found.add(last);
    }
    ({ nextToken } = page);
    if (nextToken !== undefined && last.endsWith("/") && filters.length < maxFilters) {
      // Starts over without this folder, which may have thousands of further secrets.
      [filters, nextToken] = [[...filters, { key: "name", values: [`!${last}`] }], undefined];
    } else if (nextToken === undefined) break;
  } while (performance.now() < deadline);
  return [...found].map((name) => [name]);
}

/** The limit of ListSecrets. */
const maxFilters = 10;
