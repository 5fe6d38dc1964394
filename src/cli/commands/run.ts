// `holdfast run`, `inject` and `agent`: the ways to give secrets to a program.
import { closeSync } from "node:fs";
import { InvalidArgumentError, Option, type Command } from "commander";
import { ResolveError, type Template } from "../../contract/references.ts";
import { collect, command, keyValue, type KeyValue } from "../core/command.ts";
import {
  clientOptionsOf,
  completeAccess,
  connect,
  profileOfChildren,
  shellSettings,
  tokenReader,
} from "../core/connection.ts";
import { readBytes, modeAndOwner, fileSettingsOf, environmentOption } from "../core/input.ts";
import { UsageError } from "../core/errors.ts";
import { printWarning, type Output } from "../core/output.ts";
import type { ModeAndOwner } from "../../base/file-settings.ts";
import { dialects } from "../../base/dotenv-dialects.ts";
import { seconds } from "../core/time.ts";
import type { SourceOptions } from "../run/sources.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

interface RunOptions extends SourceOptions {
  readonly mask?: boolean;
  readonly offline?: true;
  readonly watch?: true;
  readonly pollInterval: number;
  readonly stopTimeout: number;
}

const references = `A reference is NAME, NAME#KEY, or ECS's ARN:KEY:STAGE:VERSION. Inside text, write
{{ holdfast:REFERENCE }}, optionally with a filter (| json, url, shell or base64), or
CloudFormation's {{resolve:secretsmanager:...}}.`;

export const commands = [
  command(
    "run",
    "run a program with secrets in its environment",
    "-- npm start",
    "-e staging --set PORT=3001 -- npm start",
    "--from prod/app -- node server.js",
    "--env PGPASSWORD=prod/db#password -- psql",
    "-e shop/prod/ --watch -- ./server",
  )
    .usage("[options] -- <command...>")
    .argument("<command...>", "the program and its arguments, after --")
    .addOption(environmentOption)
    .option("--project <file>", "use this file instead of the nearest holdfast.yaml")
    .option("--no-project", "do not look for holdfast.yaml")
    .option("--from <secret>", "set a variable for each key of a JSON secret; repeatable", collect)
    .option("--from-prefix <prefix>", "the same for each secret in a folder; repeatable", collect)
    .option("--env <variable=reference>", "set one variable; repeatable", collectVariable)
    .option("--env-file <file>", "a .env file, whose values may be references; repeatable", collect)
    .option(
      "--from-file <file>",
      "the same, also for a pipe; Node.js itself reads --env-file first",
      collect,
    )
    .option("--resolve-inherited", "also resolve references in the variables that run inherits")
    .option("--set <variable=value>", "a plain value that wins over all else; repeatable", collect)
    .option("--overrides <file>", "a .env file that wins over every source; repeatable", collect)
    .option("--overrides-if-exists <file>", "the same, for a file that may be absent", collect)
    .addOption(
      new Option(
        "--dialect <dialect>",
        "how to read lines of a .env file on which readers differ",
      ).choices(dialects),
    )
    .option(
      "--file <name>",
      "put this variable's value in a temporary file, and its path in the variable; repeatable",
      collect,
    )
    .option("--upcase", "convert the names from --from and --from-prefix to upper case")
    .option(
      "--mask",
      "the output is a log: mask values, and keep the exit code; or HOLDFAST_MASK=1",
    )
    .option("--no-mask", "the output is data: mask nothing")
    .option("--offline", "start from the offline copy, without trying the server")
    .option("--watch", "restart the program when one of its values changes")
    .option("--poll-interval <duration>", "with --watch: also check this often", interval, 10)
    .option("--stop-timeout <duration>", "with --watch: from SIGTERM to SIGKILL", interval, 10)
    .details(
      `The variables come from the holdfast.yaml in this folder or above it, unless --from or\n--from-prefix names the secrets.\n\n` +
        `${references}\n\nYour shell expands $VARIABLE before the program starts. To use a secret in an ` +
        `argument:\n  holdfast run --from prod/app -- sh -c 'program "$VARIABLE"'`,
    )
    .run(run),

  command(
    "inject",
    "render a template that refers to variables or secrets",
    "app.conf.tpl -e prod --out app.conf",
    "echo '{{ holdfast:prod/db#password }}' | holdfast inject -",
  )
    .argument("<template>", "the template's file, or - for standard input")
    .addOption(environmentOption)
    .option("--out <file>", "replace this file's content atomically; default: standard output")
    .addOptions(modeAndOwner)
    .details(`{{ holdfast:./NAME }} is a variable of the environment.\n\n${references}`)
    .run(inject),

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
        connection: async (token) => {
          const own = {
            ...shellSettings(self),
            ...(token !== undefined && { HOLDFAST_TOKEN: token }),
          };
          const access = clientOptionsOf(self, own);
          // The agent renews its token itself, and gives the same options to the clients of roles.
          const { readToken: readJobToken, ...options } = await completeAccess(access);
          const readToken =
            token === undefined ? (readJobToken ?? tokenReader(self, options.token)) : undefined;
          return { options, readToken, profile: profileOfChildren(self, access.token, own) };
        },
      });
    }),
];

async function inject(
  source: string,
  options: ModeAndOwner & { readonly out?: string; readonly environment?: string },
  self: Command,
): Promise<Output | undefined> {
  const { maxTemplateBytes, templateIn, stageRendered } =
    await import("../../client/template-file.ts");
  const { render } = await import("../environment/render.ts");
  const destination = options.out === "-" ? undefined : options.out;
  const settings = fileSettingsOf(options, destination);
  const bytes = await readBytes(source, { what: "the template", limitBytes: maxTemplateBytes });
  let template: Template;
  try {
    template = templateIn(bytes, source);
  } catch (error) {
    throw error instanceof ResolveError ? new UsageError(error.message, { cause: error }) : error;
  }
  if (template.every((part) => typeof part === "string")) {
    printWarning("The template has no reference to a secret. Write {{ holdfast:NAME#KEY }}.", self);
  }
  const { content, expiryNotices } = await render(template, options.environment, self);
  for (const notice of expiryNotices) {
    printWarning(`${notice} A template of ${quotedCommand("agent")} stays current.`, self);
  }
  if (destination === undefined) return { raw: content };
  using file = stageRendered(content, { source, destination, settings });
  file.commit();
  return undefined;
}

async function run(argv: readonly string[], options: RunOptions, self: Command): Promise<void> {
  // With --inspect in NODE_OPTIONS, the port is the program's, and this process has the token.
  if (process.features.inspector) (await import("node:inspector")).close();
  const { inheritedDescriptors } = await import("../run/inheritance.ts");
  const inherited = inheritedDescriptors(argv);
  const { sourcesOf } = await import("../run/sources.ts");
  const access = clientOptionsOf(self);
  const tokens = [access, ...(access.otherRegions ?? [])].map(({ token }) => token);
  const sources = await sourcesOf(options, tokens);
  const clientOptions = await completeAccess(access, sources.environment?.folders.at(-1));
  const { supervise } = await import("../run/supervisor.ts");
  const readToken = clientOptions.readToken ?? tokenReader(self, clientOptions.token);
  const { offlineCopyFor } = await import("../run/offline.ts");
  const copy = offlineCopyFor(clientOptions, sources, options);
  using client = await connect({ ...(copy?.clientOptions ?? clientOptions), readToken });
  await supervise(client, {
    argv,
    copy,
    descriptors: withoutTokenFile(inherited, self),
    sources: {
      ...sources,
      inherited: { ...process.env, ...profileOfChildren(self, access.token) },
    },
    mask: options.mask ?? (process.env["HOLDFAST_MASK"] === "1" || undefined),
    watch: options.watch && {
      intervalMs: options.pollInterval * 1_000,
      stopTimeoutMs: options.stopTimeout * 1_000,
    },
  });
}

/** Closes the descriptor that `--token-file` names, if it names one. */
function withoutTokenFile(descriptors: readonly number[], self: Command): readonly number[] {
  const { tokenFile = "" } = self.optsWithGlobals<{ tokenFile?: string }>();
  const named = Number(/^\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(tokenFile)?.[1]);
  if (descriptors.includes(named)) closeSync(named);
  return descriptors.filter((fd) => fd !== named);
}

function collectVariable(text: string, before: readonly KeyValue[] = []): readonly KeyValue[] {
  return [...before, keyValue(text, "VARIABLE=REFERENCE, such as PGPASSWORD=prod/db#password")];
}

function interval(text: string): number {
  const value = seconds(text);
  if (value < 1 || value > 86_400) throw new InvalidArgumentError("Expected 1 to 86400 seconds.");
  return value;
}
