// `holdfast run`, `inject` and `agent`: the ways to give secrets to a program.
import { closeSync, lstatSync, statSync } from "node:fs";
import { InvalidArgumentError, Option, type Command } from "commander";
import { parseDotenv, parseOwnDotenv, type Dotenv } from "../../base/dotenv.ts";
import { printErr, oneLine } from "../../base/terminal.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import type { Template } from "../../contract/references.ts";
import { collect, command, keyValue, type KeyValue } from "../core/command.ts";
import { clientOptionsOf, connect, profileOfChildren, tokenReader } from "../core/connection.ts";
import {
  inFile,
  readBytes,
  readText,
  modeAndOwner,
  fileSettingsOf,
  exposureWarning,
} from "../core/input.ts";
import { printWarning, type Output } from "../core/output.ts";
import { withoutOwnCredentials } from "../../client/environment.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { ModeAndOwner } from "../../base/file-settings.ts";
import { dialects, type Dialect } from "../../base/dotenv-dialects.ts";
import { UsageError } from "../core/errors.ts";
import { seconds } from "../core/time.ts";
import type { Sources } from "../run/environment.ts";
import type { ProjectChoice } from "../run/project.ts";

interface RunOptions extends ProjectChoice {
  readonly from?: readonly string[];
  readonly fromPrefix?: readonly string[];
  readonly env?: readonly KeyValue[];
  readonly envFile?: readonly string[];
  readonly fromFile?: readonly string[];
  readonly set?: readonly string[];
  readonly overrides?: readonly string[];
  readonly overridesIfExists?: readonly string[];
  readonly dialect?: Dialect;
  readonly upcase?: true;
  readonly mask: boolean;
  readonly watch?: true;
  readonly pollInterval: number;
  readonly stopTimeout: number;
}

const envInput = { what: "the env file", limitBytes: maxFileBytes.settings };

const references = `A reference is NAME, NAME#KEY, or ECS's ARN:KEY:STAGE:VERSION. Inside text, write
{{ holdfast:REFERENCE }}, optionally with a filter (| json, url, shell or base64), or
CloudFormation's {{resolve:secretsmanager:...}}.`;

export const commands = [
  command(
    "run",
    "run a program with secrets in its environment",
    "-- npm start",
    "--environment staging --set PORT=3001 -- npm start",
    "--from prod/app -- node server.js",
    "--env PGPASSWORD=prod/db#password -- psql",
    "--from-prefix prod/app/ --watch -- ./server",
  )
    .usage("[options] -- <command...>")
    .argument("<command...>", "the program and its arguments, after --")
    .option("--environment <name>", "use this environment of holdfast.yaml instead of its default")
    .option("--project <file>", "use this file instead of the nearest holdfast.yaml")
    .option("--no-project", "do not look for holdfast.yaml")
    .option("--from <id>", "set a variable for each key of a JSON secret; repeatable", collect)
    .option("--from-prefix <prefix>", "the same for each secret with a prefix; repeatable", collect)
    .option("--env <variable=reference>", "set one variable; repeatable", collectVariable)
    .option("--env-file <file>", "a .env file, whose values may be references; repeatable", collect)
    .option(
      "--from-file <file>",
      "the same, also for a pipe; Node.js itself reads --env-file first",
      collect,
    )
    .option("--set <variable=value>", "a plain value that wins over all else; repeatable", collect)
    .option("--overrides <file>", "a .env file that wins over every source; repeatable", collect)
    .option("--overrides-if-exists <file>", "the same, for a file that may be absent", collect)
    .addOption(
      new Option(
        "--dialect <name>",
        "how to read lines of a .env file on which readers differ",
      ).choices(dialects),
    )
    .option("--upcase", "convert the names from --from and --from-prefix to upper case")
    .option("--no-mask", "do not mask values in output that goes to a pipe or a file")
    .option("--watch", "restart the program when one of its values changes")
    .option("--poll-interval <seconds>", "with --watch: also check this often", interval, 10)
    .option("--stop-timeout <seconds>", "with --watch: from SIGTERM to SIGKILL", interval, 10)
    .details(
      `A command that names no secret uses the holdfast.yaml in this folder or above it.\n\n` +
        `${references}\n\nYour shell expands $VARIABLE before the program starts. To use a secret in an ` +
        `argument:\n  holdfast run --from prod/app -- sh -c 'program "$VARIABLE"'`,
    )
    .run(run),

  command(
    "inject",
    "render a template that refers to secrets",
    "app.conf.tpl --out app.conf",
    "echo '{{ holdfast:prod/db#password }}' | holdfast inject -",
  )
    .argument("<template>", "the template's file, or - for standard input")
    .option("--out <file>", "replace this file's content atomically; default: standard output")
    .addOptions(modeAndOwner)
    .details(references)
    .call(inject),

  command("agent", "serve cached secrets to local programs", "--config agent.toml")
    .option("-c, --config <file>", "a TOML file, with the keys of AWS's agent")
    .details(
      "The agent has the HTTP API of the AWS Secrets Manager Agent, on 127.0.0.1:2773. Its clients " +
        "send\nthe token that is in AWS_TOKEN. It can also keep rendered templates current.\nSIGHUP reloads its configuration.",
    )
    .run(async ({ config }: { config?: string }, self: Command) => {
      const { runAgent } = await import("../../agent/agent.ts");
      await runAgent({
        configFile: config,
        tokenFile: self.optsWithGlobals<{ tokenFile?: string }>().tokenFile,
        connection: (token) => {
          const own = { ...process.env, ...(token !== undefined && { HOLDFAST_TOKEN: token }) };
          const options = clientOptionsOf(self, own);
          const readToken = token === undefined ? tokenReader(self, options.token) : undefined;
          return { options, readToken, profile: profileOfChildren(self, own) };
        },
      });
    }),
];

async function inject(
  client: HoldfastClient,
  source: string,
  options: ModeAndOwner & { readonly out?: string },
  self: Command,
): Promise<Output | undefined> {
  const { maxTemplateBytes, templateIn, stageRendered } =
    await import("../../client/template-file.ts");
  const { Resolver } = await import("../../client/resolver.ts");
  const destination = options.out === "-" ? undefined : options.out;
  const settings = fileSettingsOf(options, destination);
  const bytes = await readBytes(source, { what: "the template", limitBytes: maxTemplateBytes });
  const template = templateIn(bytes, source);
  warnOfMistakes(template, self);
  const resolver = new Resolver(client);
  const content = await resolver.render(template);
  for (const notice of resolver.expiryNotices) {
    printWarning(`${notice} A template of holdfast agent stays current.`, self);
  }
  if (destination === undefined) return { raw: content };
  using file = stageRendered(content, { source, destination, settings });
  file.commit();
  if (file.isExposed) printWarning(exposureWarning(destination), self);
  return undefined;
}

/** Other braces are literal text, so a misspelled reference would be copied silently. */
function warnOfMistakes(template: Template, self: Command): void {
  const literals = template.filter((part) => typeof part === "string");
  const form = "Write {{ holdfast:NAME#KEY }}.";
  if (literals.some((text) => /\{\{[-~ \t]*holdfast[ \t:]/i.test(text))) {
    printWarning(
      `A "{{ holdfast" in the template is misspelled or lacks the colon, and stays as it is. ${form}`,
      self,
    );
  } else if (literals.length === template.length) {
    printWarning(`The template has no reference to a secret. ${form}`, self);
  }
}

async function run(argv: readonly string[], options: RunOptions, self: Command): Promise<void> {
  // With --inspect in NODE_OPTIONS, the port is the program's, and this process has the token.
  if (process.features.inspector) (await import("node:inspector")).close();
  const { inheritedDescriptors } = await import("../run/inheritance.ts");
  const inherited = inheritedDescriptors(argv);
  const secrets = await namedSecrets(options);
  const values = (options.set ?? []).map(plainVariable);
  const clientOptions = clientOptionsOf(self);
  const tokens = [clientOptions, ...(clientOptions.otherRegions ?? [])].map(({ token }) => token);
  const files = await readEnvFiles(options, tokens);
  const present = options.overridesIfExists?.filter((file) =>
    lstatSync(file, { throwIfNoEntry: false }),
  );
  const fromFile = joined(present, options.overrides);
  const overrides = await readEnvFiles(
    { ...options, envFile: [], fromFile },
    tokens,
    parseOwnDotenv,
  );
  const environment = { ...process.env, ...profileOfChildren(self) };
  const { supervise } = await import("../run/supervisor.ts");
  const readToken = tokenReader(self, clientOptions.token);
  using client = await connect({ ...clientOptions, readToken });
  await supervise(client, {
    argv,
    descriptors: withoutTokenFile(inherited, self),
    sources: {
      warn: warnOnce(),
      inherited: environment,
      files,
      ...secrets,
      overrides,
      values,
      tokens,
    },
    mask: options.mask,
    watch: options.watch && {
      intervalMs: options.pollInterval * 1_000,
      stopTimeoutMs: options.stopTimeout * 1_000,
    },
  });
}

/** Those of the options, after those of the project file. */
async function namedSecrets(
  options: RunOptions,
): Promise<Pick<Sources, "from" | "prefixes" | "explicit" | "upcase" | "project">> {
  const { projectEnvironment } = await import("../run/project.ts");
  const { from, fromPrefix, env, envFile, fromFile } = options;
  const project = await projectEnvironment(
    options,
    joined<unknown>(from, fromPrefix, env, envFile, fromFile),
  );
  const variables = Object.entries(project?.env ?? {}).map(([key, value]) => ({ key, value }));
  return {
    from: joined(project?.from, from),
    prefixes: joined(project?.fromPrefix, fromPrefix),
    explicit: joined(variables, env),
    upcase: (options.upcase ?? project?.upcase) === true,
    project: project && {
      prefixes: project.fromPrefix ?? [],
      names: variables.map(({ key }) => key),
    },
  };
}

function joined<Item>(...lists: readonly (readonly Item[] | undefined)[]): Item[] {
  return lists.flatMap((list) => list ?? []);
}

/** Not an option's parser, whose error would quote the value. */
function plainVariable(text: string): KeyValue {
  if (text.indexOf("=") < 1) throw new UsageError("--set takes VARIABLE=VALUE, such as PORT=3001");
  return keyValue(text, "VARIABLE=VALUE");
}

/** With --watch, the environment is built again and again. */
function warnOnce(): (warning: string) => void {
  const printed = new Set<string>();
  return (warning) => {
    if (printed.size < printed.add(warning).size) printErr(`holdfast: ${oneLine(warning)}\n`);
  };
}

/** Closes the descriptor that `--token-file` names, if it names one. */
function withoutTokenFile(descriptors: readonly number[], self: Command): readonly number[] {
  const { tokenFile = "" } = self.optsWithGlobals<{ tokenFile?: string }>();
  const named = Number(/^\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(tokenFile)?.[1]);
  if (descriptors.includes(named)) closeSync(named);
  return descriptors.filter((fd) => fd !== named);
}

async function readEnvFiles(
  { envFile = [], fromFile = [], dialect }: RunOptions,
  tokens: readonly string[],
  parse = parseDotenv,
): Promise<Sources["files"]> {
  const files = [];
  for (const file of [...envFile, ...fromFile]) {
    const text = await readText(file, envInput);
    if (text === "" && envFile.includes(file)) requireNoPipe(file);
    files.push({
      file,
      variables: variablesOf({ file, text }, (each) => parse(each, dialect), tokens),
    });
  }
  return files;
}

function requireNoPipe(file: string): void {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found?.isFIFO() !== true && found?.isSocket() !== true) return;
  throw new UsageError(
    `Node.js has emptied the pipe "${file}", as it does with any --env-file: use --from-file`,
  );
}

function variablesOf(
  { file, text }: { readonly file: string; readonly text: string },
  parse: (text: string) => Dotenv,
  tokens: readonly string[],
): Readonly<Record<string, string>> {
  // The # of a reference begins no comment. Unicode reserves U+FDD0 for such internal use.
  const guarded = text.replace(/\{\{[ \t]*holdfast:[^\n{}]*\}\}/g, (each) =>
    each.replaceAll("#", "\ufdd0"),
  );
  const { variables: read, ignoredLines, notes } = inFile(file, envInput, () => parse(guarded));
  const restored = (value: string): string =>
    guarded === text ? value : value.replaceAll("\ufdd0", "#");
  const variables = new Map(Array.from(read, ([name, value]) => [name, restored(value)]));
  const kept = withoutOwnCredentials(Object.fromEntries(variables), tokens);
  const withheld = [...variables.keys()].filter((name) => !Object.hasOwn(kept, name));
  if (ignoredLines.length > 0) {
    const lines =
      ignoredLines.slice(0, 10).join(", ") + (ignoredLines.length > 10 ? " and more" : "");
    printErr(`holdfast: Ignoring lines of "${file}" that set no variable: ${lines}.\n`);
  }
  for (const { name, detail } of notes) {
    printErr(`holdfast: ${oneLine(`${name} in "${file}": ${detail}`)}.\n`);
  }
  if (withheld.length > 0) {
    printErr(
      `holdfast: The program does not get ${oneLine(withheld.join(", "))} from "${file}": Holdfast's credentials are withheld.\n`,
    );
  }
  return kept;
}

function collectVariable(text: string, before: readonly KeyValue[] = []): readonly KeyValue[] {
  return [...before, keyValue(text, "VARIABLE=REFERENCE, such as PGPASSWORD=prod/db#password")];
}

function interval(text: string): number {
  const value = seconds(text);
  if (value < 1 || value > 86_400) throw new InvalidArgumentError("Expected 1 to 86400 seconds.");
  return value;
}
