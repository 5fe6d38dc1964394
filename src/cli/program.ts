// The command line as a whole: top-level commands, global options, and how a failure is reported.
// Commands are declared in commands/, and a file there loads only when the arguments name it.
import { debuglog } from "node:util";
import { Command, CommanderError, Option, type Help } from "commander";
import { packageVersion } from "../base/package-folder.ts";
import { hasColour, printEscaped, styled } from "../base/terminal.ts";
import { CliCommand, group, reasonOption, subcommand } from "./core/command.ts";
import { findFolderParameters } from "./core/folder-parameters.ts";
import { exitCodes, reportUsage, UsageError } from "./core/errors.ts";
import { formatOf, formats } from "./core/output.ts";
import { folderFinders } from "./core/job-access.ts";
import { hasProfileFlag } from "./core/profiles.ts";
import { requirePeriod } from "./core/time.ts";
import { reportError } from "./report-error.ts";

type Loader = () => Promise<{ readonly commands: readonly CliCommand[] }>;

const secret: Loader = () => import("./commands/secret.ts");
const secretGet: Loader = () => import("./commands/secret-get.ts");
const completion = () => import("./commands/completion.ts");
const login: Loader = () => import("./commands/login.ts");
const transfer: Loader = () => import("./commands/transfer.ts");
const run: Loader = () => import("./commands/run.ts");
const changes: Loader = () => import("./commands/changes.ts");
const environment: Loader = () => import("./commands/environment.ts");
const seal: Loader = () => import("./commands/seal.ts");

/** By help heading: each top-level command's summary, and the file that declares it. */
const topLevel: Record<string, Record<string, readonly [summary: string, load: Loader]>> = {
  "Work with an environment:": {
    setup: ["write the project file of an application", environment],
    import: ["import a .env file, or secrets from Vault, OpenBao or AWS", transfer],
    run: ["run a program with its variables", run],
    list: ["list the variables", environment],
    get: ["print the value of a variable", environment],
    set: ["set variables", environment],
    unset: ["remove variables", environment],
    rename: ["rename a variable, with the references to it", environment],
    edit: ["edit all variables in an editor", environment],
    history: ["show the changes of an environment", environment],
    undo: ["undo one of those changes", environment],
    diff: ["compare environments, prefixes or regions", changes],
    promote: ["copy variables to another environment", environment],
    proposal: [
      "review changes that were made with --propose",
      () => import("./commands/proposal.ts"),
    ],
    env: ["define environments, and what they inherit", () => import("./commands/env.ts")],
    retire: ["remove an application, with all access to it", environment],
    export: ["export a .env file, or secrets to Vault, OpenBao or AWS", transfer],
  },
  "Work with secrets:": {
    secret: ["work with single secrets: history, rollback, rotation", secret],
    apply: ["apply a file of changes atomically", changes],
    copy: ["copy secrets to another prefix or region", changes],
    restore: ["return an environment or secrets to an earlier time", changes],
    scan: ["find leaked values in files, commits or text", () => import("./commands/scan.ts")],
    rotation: ["monitor and control rotation", () => import("./commands/rotation.ts")],
    lease: ["give each reader its own database login", () => import("./commands/lease.ts")],
    console: ["open the web console", login],
    "random-password": ["generate a random password", secret],
  },
  "Give secrets to programs:": {
    inject: ["render a template that refers to secrets", run],
    agent: ["serve cached secrets to local programs", run],
  },
  "Sign in:": {
    login: ["sign in", login],
    logout: ["remove the stored token", login],
    profile: ["list, choose and delete profiles", login],
    completion: ["print the completion script for bash, zsh or fish", completion],
  },
  "Control access and encryption:": {
    access: ["grant, request and review access", () => import("./commands/access.ts")],
    token: ["give a program access to an environment", () => import("./commands/token.ts")],
    sync: [
      "keep an environment current at GitHub, Vercel or AWS",
      () => import("./commands/sync.ts"),
    ],
    service: ["register services that own their secrets", () => import("./commands/service.ts")],
    key: ["manage keys, and encrypt data with them", () => import("./commands/key.ts")],
    audit: ["search and verify audit logs", () => import("./commands/audit.ts")],
  },
  "Run and monitor a cluster:": {
    server: ["run a node", () => import("./commands/server.ts")],
    status: ["show the status of the cluster or of one node", seal],
    doctor: ["diagnose a node or a region", () => import("./commands/doctor.ts")],
    webhook: ["send events to Slack or any HTTPS receiver", () => import("./commands/webhook.ts")],
    usage: ["show stored secrets and calls per month", () => import("./commands/usage.ts")],
    cluster: ["manage membership and leadership", () => import("./commands/cluster.ts")],
  },
  "Seal and unseal:": {
    unseal: ["unseal a node", seal],
    seal: ["seal a node", seal],
    rekey: ["replace the unseal key, passphrase or shares", seal],
  },
  "Recover from failures:": {
    backup: ["create, verify and restore backups", () => import("./commands/backup.ts")],
    region: ["link regions, fail over and fail back", () => import("./commands/region.ts")],
  },
};

/** These guesses can mean only one command, so they run it. No help lists them. */
const guesses = new Map([
  ["ls", "list"],
  ["whoami", "access whoami"],
  ["open", "console"],
  ["proposals", "proposal list"],
  ["secrets", "list"],
  ["secrets get", "get"],
  ["secrets set", "set"],
]);

/** Returns the positions of the first two words that are neither a flag nor a flag's value. */
function findOperands(args: readonly string[]): readonly number[] {
  const flagWithValue = /^(?:-[eo]|--(?:output|profile|endpoint|\w+-file|env|environment))$/;
  return [...args.keys()]
    .filter((at) => args[at]?.startsWith("-") === false && !flagWithValue.test(args[at - 1] ?? ""))
    .slice(0, 2);
}

function typedCommand(args: readonly string[]): string {
  return findOperands(args)
    .map((at) => args[at])
    .join(" ");
}

function withGuessReplaced(args: readonly string[]): readonly string[] {
  const [first, second] = findOperands(args);
  const meant = guesses.get(typedCommand(args))?.split(" ");
  if (meant === undefined) return args;
  return args.flatMap((word, at) => (at === first ? meant : at === second ? [] : word));
}

/** What a developer and a lead need in their first week, in the order in which they first do. */
const daily =
  "login setup import run list get set diff promote history undo proposal env access token sync console";

function shortHelp(): string {
  const summaries = new Map(Object.values(topLevel).flatMap((each) => Object.entries(each)));
  const rows = daily
    .split(" ")
    .map((name) => `  ${styled("stdout", "cyan", name.padEnd(10))}${summaries.get(name)?.[0]}`);
  return `Usage: holdfast [options] [command]

Holdfast, a self-hosted secrets manager with the API of AWS Secrets Manager

${rows.join("\n")}

"holdfast help all" adds rotation, audit, clusters, backups and global options.
"holdfast COMMAND --help" has the options of a command, with examples.
`;
}

const footer = `
Environment:
  HOLDFAST_ENDPOINT   host:port of one or more nodes, separated by commas
  HOLDFAST_TOKEN      an access token (hft_...) or a session token (hfs_...)
  HOLDFAST_CA_FILE    the CA certificates to trust, in PEM
  HOLDFAST_PROFILE    the profile for settings that no variable or option gives

Exit codes: 0 success, 1 rejected or incomplete, 2 usage error, 3 no node reachable`;

/** Runs the command line of this process, and then ends the process. */
export async function main(): Promise<void> {
  process.exitCode = await runProgram(process.argv.slice(2));
  exitWhenWritten();
}

/** gRPC would close its connections gracefully, and a frozen node never responds to that. */
function exitWhenWritten(): void {
  if (process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
  setTimeout(exitWhenWritten, 100).unref();
}

/** Runs one command line and returns the exit code. `environment` stands in for an absent -e. */
export async function runProgram(typed: readonly string[], environment?: string): Promise<number> {
  const args = withGuessReplaced(typed);
  if (args[0] === "__complete") {
    await (await completion()).complete(buildProgram);
    return exitCodes.success;
  }
  const program = await (typedCommand(args) === "secret get"
    ? buildProgram((name) => name === "secret", secretGet)
    : buildProgram((name) => args.includes(name)));
  const words = normalized(program, args);
  let current = program;
  const onCommand = (command: Command): void => {
    current = command;
  };
  program.hook("preAction", async (_program, command) => {
    onCommand(command);
    for (const name of commonFlags.values()) {
      if (program.getOptionValue(name) && declares(command, name)) {
        command.setOptionValue(name, true);
      }
    }
    if (environment !== undefined) command.setOptionValue("environment", environment);
    folderFinders.set(command, async () =>
      (await import("./run/workload-folder.ts")).findWorkloadFolder(command),
    );
    requireUntracedChildren(command);
    requirePeriod(command.opts());
    // The variable may name a node of another region than the profile's.
    if (hasProfileFlag(command) && command.getOptionValueSource("socket") === "env") {
      command.setOptionValue("socket", undefined);
    }
    if (command instanceof CliCommand) await expandShortNames(command);
  });
  reportErrorsTo(program, onCommand);
  try {
    await program.parseAsync(words, { from: "user" });
    return exitCodes.success;
  } catch (error) {
    if (error instanceof CommanderError) return reportMistake(error, current, args);
    const own = await (
      await import("./run/token-environment.ts")
    ).findTokenEnvironment(error, current);
    return own === undefined ? reportError(error, current) : runProgram(typed, own);
  }
}

/** A running process cannot turn that trace off. */
function requireUntracedChildren(command: Command): void {
  if (!["run", "agent"].includes(command.name()) || !debuglog("child_process").enabled) return;
  throw new UsageError(
    'NODE_DEBUG includes child_process, so Node.js would print the secrets. Set it only for your program, as in "env NODE_DEBUG=child_process PROGRAM".',
  );
}

/** Commander also throws after --help and --version. */
async function reportMistake(
  { code, message, exitCode }: CommanderError,
  at: Command,
  args: readonly string[],
): Promise<number> {
  if (exitCode === 0) return exitCodes.success;
  if (code === "commander.help") {
    if (formatOf(at) === "json") reportUsage("No command was given", at);
    return exitCodes.usage;
  }
  const { adviceFor } = await import("./guesses/guess.ts");
  // Building it gives `at` a new parent, which has not parsed the global options.
  const format = formatOf(at);
  const whole = (await buildProgram(() => true)).setOptionValue("output", format);
  reportUsage(message, at, adviceFor(whole, { code, message, at, args }));
  return exitCodes.usage;
}

function reportErrorsTo(command: Command, onError: (command: Command) => void): void {
  command.configureOutput({
    outputError: () => {
      onError(command);
    },
  });
  for (const each of command.commands) reportErrorsTo(each, onError);
}

/** The arguments, in the form in which Commander reads them as they are meant. */
function normalized(program: Command, args: readonly string[]): string[] {
  if (args[0] === "help") return args[1] === "all" ? ["--help-all"] : [...args.slice(1), "--help"];
  const words: string[] = [];
  /** From the first one that looks like a flag. */
  const operands: string[] = [];
  let command = program;
  for (const [at, word] of args.entries()) {
    const flag = words.at(-1);
    const isValue =
      [command, program].some((each) => takesValue(each, flag)) || isOfSecret(words, word);
    const isOperand = !isValue && (!word.startsWith("-") || isDashedId(command, word));
    if (word === "--") return [...words, "--", ...operands, ...args.slice(at + 1)];
    if (isOperand && command.name() === "run" && command.parent === program) {
      return [...words, ...withProgramSeparated(flag, args.slice(at))];
    }
    const common = commonFlags.get(word);
    if (isValue) words.splice(-1, 1, ...withValue(flag, word));
    else if (common && !declares(command, common)) program.setOptionValue(common, true);
    else if (isOperand && (word.startsWith("-") || operands.length > 0)) operands.push(word);
    else words.push(withEnvironment(command, word, args[at + 1]));
    if (isOperand) command = subcommand(command, word) ?? command;
  }
  return operands.length === 0 ? words : [...words, "--", ...operands];
}

/** All that follows is the program's, except in `holdfast run PROGRAM --from NAME`. */
function withProgramSeparated(previous: string | undefined, rest: string[]): string[] {
  const isOurs = previous === "run" && rest.some((each) => /^--from(?:-prefix)?(?:=|$)/.test(each));
  return isOurs ? rest : ["--", ...rest];
}

/**
 * Every command accepts these. If a command does not declare one, only the program records it. The
 * command's own options, which may become a request, stay as they are.
 */
const commonFlags = new Map([
  ["--yes", "yes"],
  ["-y", "yes"],
  ["--force", "force"],
]);

function declares({ options }: Command, name: string): boolean {
  return options.some(({ long }) => long === `--${name}`);
}

/**
 * Commander looks for global options first, so it would read `--exclude-characters -oO0` as `-o`.
 * It leaves `--exclude-characters=-oO0` to the subcommand.
 */
function withValue(flag = "", value: string): string[] {
  const isJoined = flag === "--version" || (/^-[oV]/.test(value) && flag.startsWith("--"));
  return isJoined ? [`${flag}=${value}`] : [flag, value];
}

/** `get NAME --version 1` must fail, or a script takes our version number for the value. */
function isOfSecret(before: readonly string[], word: string): boolean {
  return before.length > 1 && before.at(-1) === "--version" && !word.startsWith("-");
}

/** An ID in base64url, such as a subject of Entra ID, may begin with a hyphen. */
function isDashedId(command: Command, word: string): boolean {
  return /^-(?=.*[A-Z0-9])[\w-]{15,}$/.test(word) && !takesValue(command, word.slice(0, 2));
}

function takesValue({ options }: Command, flag = ""): boolean {
  return options.some(({ long, short, required }) => required && [long, short].includes(flag));
}

/** `--env` names an environment unless its value sets a variable. */
function withEnvironment(command: Command, word: string, next = "="): string {
  const isName = word === "--env" ? !next.includes("=") : /^--env=[^=]*$/.test(word);
  return isName && takesValue(command, "-e") ? word.replace("--env", "--environment") : word;
}

/** A top-level command that is not needed has only its name and summary. */
export async function buildProgram(
  isNeeded: (name: string) => boolean,
  loadNeeded?: Loader,
): Promise<Command> {
  const program = new Command("holdfast")
    .description("Holdfast, a self-hosted secrets manager with the API of AWS Secrets Manager")
    .version(packageVersion(), undefined, "show the version")
    .addOption(
      new Option("-o, --output <format>", "the output format").choices(formats).default("table"),
    )
    .option(
      "--profile <profile>",
      "use this profile's server, token and CA, whatever variables are set",
    )
    .option("--endpoint <host:port>", "the nodes to connect to; overrides HOLDFAST_ENDPOINT")
    .option("--token-file <file>", "read the token from a file; overrides HOLDFAST_TOKEN")
    .option("--ca-file <file>", "the CA certificates; overrides HOLDFAST_CA_FILE")
    .option(
      "--override-protection",
      "go on in spite of hazards to a protected environment; with --reason, also without its review",
    )
    .on("option:override-protection", () => {
      acceptReason(program);
    })
    .addOption(new Option("--help-all").hideHelp())
    .on("option:help-all", () => {
      program.configureHelp(helpStyle).addHelpText("after", footer).help();
    });
  for (const [heading, entries] of Object.entries(topLevel)) {
    for (const [name, [summary, load]] of Object.entries(entries)) {
      const declared = isNeeded(name) ? (await (loadNeeded ?? load)()).commands : [];
      const command = declared.find(({ path }) => path === name) ?? group(name, "");
      program.addCommand(command.summary(summary).helpGroup(heading));
      addSubcommands(command, name, declared);
      if (command.description() === "") command.description(summary);
    }
  }
  configure(program);
  return program.configureHelp({ ...helpStyle, formatHelp: shortHelp });
}

/** A global --reason would hide the commands' own options of that name. */
function acceptReason(command: Command): void {
  command.commands.forEach(acceptReason);
  if (command.commands.length === 0 && !command.options.some(({ long }) => long === "--reason")) {
    command.addOption(reasonOption("").hideHelp());
  }
}

function addSubcommands(parent: Command, path: string, declared: readonly CliCommand[]): void {
  for (const command of declared.filter((each) => each.path === `${path} ${each.name()}`)) {
    // The declarations are shared by every program that is built in this process.
    if (command.parent !== parent) parent.addCommand(command);
    addSubcommands(command, command.path, declared);
  }
}

const helpStyle: Partial<Help> = {
  styleTitle: (text) => styled("stdout", "bold", text),
  styleSubcommandTerm: (text) => styled("stdout", "cyan", text),
  styleOptionTerm: (text) => styled("stdout", "cyan", text),
  // Without "help", which Commander would add to every group.
  visibleCommands: ({ commands }) => [...commands],
};

/** Commander does not pass its settings on to commands that were added with `addCommand`. */
function configure(command: Command): void {
  command.commands.forEach(configure);
  command.configureHelp(helpStyle).showSuggestionAfterError(false);
  // Only help is written this way, and it has no text from users.
  command.exitOverride().configureOutput({
    writeOut: (text) => void printEscaped("stdout", text),
    writeErr: (text) => void printEscaped("stderr", text),
    getOutHasColors: () => hasColour("stdout"),
    getErrHasColors: () => hasColour("stderr"),
  });
}

/** Replaces each short name among the command's arguments and options with its folder. */
async function expandShortNames(command: CliCommand): Promise<void> {
  const parameters = findFolderParameters(command);
  if (parameters.length > 0) {
    await (await import("./run/short-names.ts")).expandIn(command, parameters);
  }
}
