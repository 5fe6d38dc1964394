// How a command is declared, and the parsers of values that several commands take.
//
//   command("secret show", "show a secret's metadata", "prod/db")
//     .argument("<secret>", "the secret's name or ARN")
//     .call(async (client, secretId: string) =>
//       reply("DescribeSecretResponse", await client.describeSecret({ secretId })))
//
// A placeholder such as <secret> says what a parameter names: see ../guesses/names.ts.
import { Command, InvalidArgumentError, Option } from "commander";
import type { ClientOptions, HoldfastClient } from "../../client/client.ts";
import { clientOptionsOf, connect } from "./connection.ts";
import { hasBareName } from "./parameters.ts";
import { print, type Output } from "./output.ts";
import { seconds } from "./time.ts";

type Result = Promise<Output | undefined> | Promise<void>;

export class CliCommand extends Command {
  /** The words after `holdfast`, such as `secret policy show`. */
  readonly path: string;
  /** Complete shell command lines. */
  readonly examples: readonly string[];
  #details = "";

  constructor(path: string, examples: readonly string[]) {
    super(path.split(" ").at(-1));
    this.path = path;
    this.examples = examples;
    const heading = examples.length === 1 ? "Example:" : "Examples:";
    const block = examples.length === 0 ? "" : `\n${[heading, ...examples].join("\n  ")}`;
    this.addHelpText("after", () => `${this.#details}${block}`);
  }

  /** Adds a paragraph to `--help`, between the options and the examples. */
  details(text: string): this {
    this.#details = `\n${text}\n`;
    return this;
  }

  /** Adds options that several commands share. */
  addOptions(options: readonly Option[]): this {
    for (const option of options) this.addOption(option);
    return this;
  }

  /** `action` receives the arguments, the options and the command. Its result is printed. */
  run(action: (...args: never[]) => Result): this {
    return this.action(async (...args: unknown[]) => {
      const output = await action(...(args as never[]));
      if (output !== undefined) await print(output, this);
    });
  }

  /** Like `run`, with a client as the first parameter. */
  call(
    action: (client: HoldfastClient, ...args: never[]) => Result,
    overrides: Pick<ClientOptions, "deadlineMs" | "otherRegions"> = {},
  ): this {
    return this.run(async (...args: never[]) => {
      using client = await connect({ ...clientOptionsOf(this), ...overrides });
      const named = hasBareName(this)
        ? await (await import("./bare-names.ts")).withFullNames(client, this)
        : args;
      return (await action(client, ...(named as never[]))) ?? undefined;
    });
  }
}

/** An example is what follows the command's name, or a whole pipeline or substitution. */
export function command(
  path: string,
  description: string,
  ...examples: readonly [string, ...string[]]
): CliCommand {
  const lines = examples.map((example) =>
    /(\| |\$\()holdfast /.test(example) ? example : `holdfast ${path} ${example}`.trim(),
  );
  return new CliCommand(path, lines).description(description);
}

export const maxReasonLength = 500;

export function reasonOption(description: string): Option {
  return new Option("--reason <text>", description).argParser((text) => {
    if (text.trim() !== "" && text.length <= maxReasonLength) return text;
    throw new InvalidArgumentError(`Expected 1 to ${maxReasonLength} characters.`);
  });
}

/** A command that only has subcommands. */
export function group(path: string, description: string): CliCommand {
  return new CliCommand(path, []).description(description);
}

export function subcommand(parent: Command, word: string): Command | undefined {
  return parent.commands.find((each) => each.name() === word);
}

/** The commands, without the groups. */
export function listedCommands(parent: Command): CliCommand[] {
  return parent.commands.flatMap((each) =>
    each.commands.length > 0 ? listedCommands(each) : (each as CliCommand),
  );
}

export function lifetimeOption(description: string): Option {
  return new Option("--for <duration>", description).argParser(seconds);
}

export const secretArgument = ["<secret>", "the secret's name or ARN"] as const;

export const untagOption = ["--untag <key...>", "the keys of tags to remove"] as const;

export interface KeyValue {
  readonly key: string;
  readonly value: string;
}

export function wholeNumber(text: string): number {
  if (!/^[0-9]{1,9}$/.test(text)) throw new InvalidArgumentError("Expected a whole number.");
  return Number(text);
}

/** For a repeatable option. */
export function collect(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

/** For a repeatable `key=value` option. */
export function collectTag(text: string, before: readonly KeyValue[] = []): readonly KeyValue[] {
  return [...before, keyValue(text, "a tag as key=value, such as team=payments")];
}

export function keyValue(text: string, expected: string): KeyValue {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError(`Expected ${expected}.`);
  return { key: text.slice(0, at), value: text.slice(at + 1) };
}

/** For an argument that only an option can replace. Commander's own error comes with an example. */
export function failForMissing(self: Command, argument: string): never {
  const message = `error: missing required argument '${argument}'`;
  return self.error(message, { code: "commander.missingArgument" });
}
