// The commands on the functions that rotate secrets.
import type { Command } from "commander";
import { readGivenText } from "../given-file.ts";
import { runCommand } from "../run-command.ts";
import { UsageError } from "../usage-error.ts";

export function addFunctionCommands(functions: Command): void {
  addRegister(functions);
  addList(functions);
  addRemove(functions);
}

interface RegisterOptions {
  readonly url?: string;
  readonly grpc?: string;
  readonly builtin?: string;
  readonly trust?: string;
}

function addRegister(functions: Command): void {
  functions
    .command("register")
    .description("make a rotation function known, and print the ARN that secrets name it by")
    .argument("<name>", "1 to 64 letters, digits, hyphens and underscores")
    .option("--url <url>", "where a function of AWS's kind takes events")
    .option("--grpc <host:port>", "where a RotationFunction answers")
    .option("--builtin <function>", "one that holdfast brings along, under another name")
    .option("--trust <file>", "authorities to trust for its address, in PEM")
    .action(async (name: string, options: RegisterOptions, command: Command) => {
      const { url, grpc, builtin, trust } = options;
      const authorities = trust === undefined ? undefined : await certificatesIn(trust);
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "RegisterRotationFunctionResponse",
        message: await client.registerRotationFunction({ name, url, grpc, builtin, authorities }),
      }));
    });
}

async function certificatesIn(file: string): Promise<string> {
  const text = await readGivenText(file, { what: "certificates", limitBytes: 65_536 });
  if (text.includes("-----BEGIN CERTIFICATE-----")) return text;
  throw new UsageError(`Cannot use "${file}": expected certificates in PEM`);
}

function addList(functions: Command): void {
  functions
    .command("list")
    .description("list every rotation function there is")
    .action(async (_options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "ListRotationFunctionsResponse",
        message: await client.listRotationFunctions(),
        columns: { list: "Functions", members: ["Name", "ARN", "Url", "Grpc", "Builtin"] },
      }));
    });
}

function addRemove(functions: Command): void {
  functions
    .command("remove")
    .description("forget a rotation function; secrets that use it wait for another")
    .argument("<name>", "as it was registered")
    .action(async (name: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "RemoveRotationFunctionResponse",
        message: await client.removeRotationFunction({ name }),
      }));
    });
}
