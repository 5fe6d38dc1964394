// What all commands share: settings, a client that is closed again, and the answer printed.
import type { Command } from "commander";
import { oneLine, printOut, printValue } from "../base/terminal.ts";
import { maxFileBytes } from "../base/text-file.ts";
import { HoldfastClient, type ClientOptions } from "../client/client.ts";
import { HoldfastError } from "../client/call-errors.ts";
import { optionsFromEnvironment, readSetting } from "../client/environment.ts";
import { AnsweredNo } from "./answered-no.ts";
import { awsJson } from "./aws-json.ts";
import { UsageError } from "./usage-error.ts";
import { tableOf, type Columns } from "./tables.ts";

export interface GlobalOptions {
  readonly output: "table" | "json";
  readonly endpoint?: string;
  readonly tokenFile?: string;
  readonly caFile?: string;
}

/** What a command has to say. */
export type Output =
  | {
      readonly kind: "message";
      /** Name of the message in the contract. */
      readonly name: string;
      readonly message: object;
      readonly columns?: Columns;
      /** In place of a table. */
      readonly text?: string;
      /** It is printed, and the exit code says that it is no success. */
      readonly isFailure?: boolean;
    }
  /** Exactly these bytes: only for a value that was asked for as such. */
  | { readonly kind: "raw"; readonly bytes: Uint8Array | string };

/** Runs `action` with a client made from the options and the environment, and prints. */
export async function runCommand(
  command: Command,
  action: (client: HoldfastClient) => Promise<Output>,
  patience: Pick<ClientOptions, "deadlineMs" | "otherRegions"> = {},
): Promise<void> {
  const options = command.optsWithGlobals<GlobalOptions>();
  const settled = { ...optionsFromEnvironment(settings(options)), ...patience };
  using client = new HoldfastClient(settled);
  await print(await action(client), options);
}

/**
 * The same, in the first region that the settings name and that `action` has an answer from. One
 * that does not answer is passed over. Nothing: there is no such region.
 */
export async function runInSomeRegion(
  command: Command,
  action: (client: HoldfastClient) => Promise<Output | undefined>,
  patience: Pick<ClientOptions, "deadlineMs"> = {},
): Promise<"printed" | undefined> {
  const options = command.optsWithGlobals<GlobalOptions>();
  const { otherRegions = [], ...near } = optionsFromEnvironment(settings(options));
  let silence: HoldfastError | undefined;
  for (const access of [near, ...otherRegions]) {
    using client = new HoldfastClient({ ...access, ...patience });
    try {
      const output = await action(client);
      if (output === undefined) continue;
      await print(output, options);
      return "printed";
    } catch (error) {
      if (!(error instanceof HoldfastError) || error.code !== "unreachable") throw error;
      silence = error;
    }
  }
  if (silence !== undefined) throw silence;
  return undefined;
}

/** The same, of one node of the region, for what only that one knows. */
export async function runOnNode(
  command: Command,
  nodeId: string,
  action: (client: HoldfastClient) => Promise<Output>,
): Promise<void> {
  const options = command.optsWithGlobals<GlobalOptions>();
  const settled = optionsFromEnvironment(settings(options));
  using first = new HoldfastClient(settled);
  const { members } = await first.clusterStatus();
  const address = members.find((member) => member.nodeId === nodeId)?.grpcAddress;
  if (address === undefined) {
    throw new UsageError(`Cannot ask ${nodeId}: the region has no such member`);
  }
  using client = new HoldfastClient({ ...settled, endpoints: [address] });
  await print(await action(client), options);
}

/** Asks a region on the side, with the same settings, and prints nothing. */
export async function askRegion<Reply>(
  command: Command,
  ask: (client: HoldfastClient) => Promise<Reply>,
): Promise<Reply> {
  using client = new HoldfastClient(
    optionsFromEnvironment(settings(command.optsWithGlobals<GlobalOptions>())),
  );
  return await ask(client);
}

/** How to reach the region, from the options and from `environment` in place of the process's. */
export function clientOptionsOf(
  command: Command,
  environment: NodeJS.ProcessEnv = process.env,
): ClientOptions {
  return optionsFromEnvironment(settings(command.optsWithGlobals<GlobalOptions>(), environment));
}

/** One line of a command that goes on. */
export interface LineOutput {
  readonly text: string;
  readonly json: object;
}

/** Prints what comes, a line each, until it ends or nobody reads it any more. */
export async function runListing(
  command: Command,
  lines: (client: HoldfastClient) => AsyncIterable<LineOutput>,
): Promise<void> {
  const options = command.optsWithGlobals<GlobalOptions>();
  using client = new HoldfastClient(optionsFromEnvironment(settings(options)));
  for await (const { text, json } of lines(client)) {
    const line = options.output === "table" ? oneLine(text) : JSON.stringify(json);
    if ((await printOut(`${line}\n`)) === "closed") return;
  }
}

/** The environment, with what the options put in its place. */
function settings(
  options: GlobalOptions,
  environment = process.env,
): Record<string, string | undefined> {
  const { endpoint, tokenFile, caFile } = options;
  return {
    ...environment,
    // Whoever names a region by hand means that one.
    ...(endpoint === undefined
      ? {}
      : { HOLDFAST_ENDPOINT: endpoint, HOLDFAST_OTHER_REGIONS: undefined }),
    ...(tokenFile === undefined
      ? {}
      : { HOLDFAST_TOKEN: readSetting("--token-file", tokenFile, maxFileBytes.token) }),
    ...(caFile === undefined ? {} : { HOLDFAST_CA_FILE: caFile }),
  };
}

export async function print(output: Output, options: GlobalOptions): Promise<void> {
  if (output.kind === "raw") {
    await printValue(output.bytes);
    return;
  }
  const { name, message, columns, text, isFailure } = output;
  if (options.output === "table") await printOut(text ?? tableOf(name, message, columns));
  else await printOut(`${JSON.stringify(awsJson(name, message), undefined, 2)}\n`);
  if (isFailure === true) throw new AnsweredNo();
}
