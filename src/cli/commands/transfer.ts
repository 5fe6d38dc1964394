// `holdfast import` and `holdfast export`. The formats and stores are in ../transfer/, and load on
// first use: --help needs neither the YAML parser nor the AWS SDK.
import { lstatSync } from "node:fs";
import { InvalidArgumentError, Option } from "commander";
import { dialects, type Dialect } from "../../base/dotenv.ts";
import { jsonFields } from "../../base/json-object.ts";
import { printErr } from "../../base/terminal.ts";
import { readFailure, TextError } from "../../base/text-file.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { command, wholeNumber } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { inFile, planOptions, readText } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import type { FileFormat, FileOptions } from "../transfer/files.ts";
import {
  entryText,
  obstacleIn,
  planJson,
  secretsText,
  transfer,
  type TransferOptions,
} from "../transfer/plan.ts";
import { Contents, currentOf, secretOf, TransferError, type Secret } from "../transfer/secrets.ts";

interface Options extends TransferOptions {
  readonly format?: FileFormat;
  readonly dialect?: Dialect | undefined;
  readonly prefix?: string | undefined;
  readonly rate?: number;
}

interface ImportOptions extends Options {
  readonly into?: string;
  readonly currentOnly?: true;
  readonly policies: boolean;
  readonly kmsKey?: string;
}

interface ExportOptions extends Options {
  readonly from?: string;
}

const input = { what: "the source", limitBytes: 32 * 1024 * 1024 };

const sharedOptions = [
  new Option("--format <format>", "the file's format; default: by its name").choices([
    "env",
    "json",
    "yaml",
    "kubernetes",
  ]),
  new Option("--dialect <dialect>", "the program that reads the .env file").choices(dialects),
  new Option("--existing <action>", "what to do where something different exists")
    .choices(["fail", "skip", "overwrite"])
    .default("fail"),
  new Option("--skip-invalid", "leave out the entries that cannot be transferred"),
  new Option(
    "--rate <number>",
    "requests a second: 1000 to Vault, 10 of each kind to AWS",
  ).argParser(rate),
  ...planOptions,
];

const locations = `A location is a file, - for a pipe, vault:MOUNT/PATH (also OpenBao), or aws:.
Vault is reached through VAULT_ADDR and VAULT_TOKEN, and AWS through its usual settings.`;

export const commands = [
  command(
    "import",
    "import secrets from a file, Vault, OpenBao or AWS",
    ".env --into prod/api",
    "secrets.yaml --prefix prod/ --dry-run",
    "vault:secret/apps --prefix apps/",
    "aws:prod/ --yes",
  )
    .argument("<source>", "FILE, -, vault:MOUNT/PATH, or aws:PREFIX")
    .addOption(new Option("--into <name>", "store all keys as one JSON secret").conflicts("prefix"))
    .option("--prefix <prefix>", "store one secret for each key or path, under this prefix")
    .option("--current-only", "leave out earlier versions, version IDs, dates and ARNs")
    .option("--no-policies", "leave out the resource policies of AWS")
    .option("--kms-key <key>", "the key that encrypts the new secrets")
    .addOptions(sharedOptions)
    .details(`${locations}\nTo resume an import, run it again.`)
    .call(importSecrets, { deadlineMs: 30_000 }),

  command(
    "export",
    "export secrets to a file, Vault, OpenBao or AWS",
    ".env --from prod/api",
    "secrets.json --prefix prod/",
    "vault:secret/apps --prefix apps/",
  )
    .argument("<destination>", "FILE, -, vault:MOUNT/PATH, or aws:")
    .addOption(
      new Option("--from <id>", "export one secret; to a file, its keys").conflicts("prefix"),
    )
    .option("--prefix <prefix>", "export the secrets under this prefix; default: all")
    .addOptions(sharedOptions)
    .details(`${locations}\nA file holds plaintext, and gets mode 0600.`)
    .call(exportSecrets),
];

function rate(text: string): number {
  if (wholeNumber(text) === 0) throw new InvalidArgumentError("Expected at least 1.");
  return Number(text);
}

function storeOf(location: string): { store: string | undefined; path: string } {
  const [, store, path = ""] = /^(vault|openbao|aws):(.*)$/s.exec(location) ?? [];
  return { store, path: store === "aws" ? path : path.replace(/^\/+/, "") };
}

async function fileOptions(file: string, options: Options): Promise<FileOptions> {
  const { formatOfFile } = await import("../transfer/files.ts");
  const format = options.format ?? formatOfFile(file);
  if (format !== undefined) return { ...options, format };
  throw new UsageError(
    `Cannot tell the format of "${file}": use --format, or name a store as vault:MOUNT/PATH or aws:`,
  );
}

async function importSecrets(
  client: HoldfastClient,
  source: string,
  options: ImportOptions,
): Promise<Output> {
  // Reading a store can take minutes, so a wrong endpoint or token should fail first.
  if (storeOf(source).store !== undefined) await client.whoAmI({});
  const contents = await (storeOf(source).store === undefined ? readFile : readStore)(
    source,
    options,
  );
  const { RegionDestination } = await import("../transfer/region.ts");
  return transfer(contents, new RegionDestination(client, options.kmsKey), options);
}

async function readFile(file: string, options: ImportOptions): Promise<Contents> {
  const own = await fileOptions(file, options);
  if (own.format === "env" && (options.into ?? options.prefix) === undefined) {
    throw new UsageError("Use --into NAME for one JSON secret, or --prefix P for one secret a key");
  }
  if (file === "-" && (options.yes ?? options.dryRun) === undefined) {
    throw new UsageError("Standard input cannot also confirm the plan: use --dry-run, then --yes");
  }
  const text = await readText(file, input);
  const { parseFile } = await import("../transfer/files.ts");
  return inFile(file, input, () => parseFile(text, own));
}

async function readStore(source: string, options: ImportOptions): Promise<Contents> {
  const { store, path } = storeOf(source);
  const { into, prefix = "", policies } = options;
  const history = options.currentOnly === undefined;
  let contents: Contents;
  if (store === "aws") {
    const { Aws } = await import("../transfer/aws.ts");
    using from = new Aws(options.rate);
    contents = await from.read(path, prefix, { history, policies });
  } else {
    const { Vault } = await import("../transfer/vault.ts");
    using from = await Vault.open(path, options.rate);
    contents = await from.read(prefix, history ? "all" : "none");
  }
  if (contents.secrets.length + contents.entries.length === 0) {
    throw new TransferError(
      `There is no secret at ${source}`,
      "Check the path, and the region or namespace.",
    );
  }
  if (!history) contents.secrets.forEach(keepCurrentOnly);
  if (into === undefined) return contents;
  const { renamed } = await import("../transfer/files.ts");
  return inFile(source, input, () => renamed(contents, into));
}

function keepCurrentOnly(secret: Secret, at: number, all: Secret[]): void {
  const { name, description, type, tags, policy } = secret;
  const value = currentOf(secret)?.value;
  const versions = value === undefined ? [] : secretOf(name, value).versions;
  all[at] = { name, description, type, tags, policy, versions };
}

async function exportSecrets(
  client: HoldfastClient,
  destination: string,
  options: ExportOptions,
): Promise<Output> {
  const { store, path } = storeOf(destination);
  if (store === "aws" && path !== "") {
    throw new UsageError('Secrets keep their names at AWS: write "aws:", and select with --prefix');
  }
  const own = store === undefined ? await fileOptions(destination, options) : undefined;
  const { readRegion } = await import("../transfer/region.ts");
  const contents = await readRegion(client, options);
  if (contents.secrets.length + contents.entries.length === 0) {
    throw new TransferError(
      "There is no secret to export",
      'Run "holdfast secret list" to see the secrets.',
    );
  }
  if (store === "aws") {
    const { Aws } = await import("../transfer/aws.ts");
    using to = new Aws(options.rate);
    return await transfer(contents, to, options);
  }
  const relative = withoutPrefix(contents, options);
  if (own !== undefined) return exportFile(relative, destination, { ...options, ...own });
  const { Vault } = await import("../transfer/vault.ts");
  using to = await Vault.open(path, options.rate);
  return await transfer(relative, to, options);
}

function withoutPrefix({ secrets, entries }: Contents, { prefix = "" }: Options): Contents {
  const relative = new Contents();
  for (const entry of entries) relative.entries.push(entry);
  for (const secret of secrets) {
    if (secret.name === prefix) relative.report("invalid", prefix, "its name is the whole prefix");
    else relative.add({ ...secret, name: secret.name.slice(prefix.length) });
  }
  return relative;
}

async function exportFile(
  contents: Contents,
  file: string,
  options: ExportOptions & FileOptions,
): Promise<Output> {
  if (contents.secrets.length === 0) contents.report("invalid", file, "there is no value to write");
  const text = contents.secrets.length === 0 ? "" : await render(contents, options);
  const { secrets, entries } = contents;
  for (const entry of entries) printErr(`${entryText(entry)}\n`);
  const obstacle = obstacleIn(entries, secrets.length === 0 ? {} : options);
  if (obstacle !== undefined) throw obstacle;
  const created = secrets.map(({ name }) => ({ action: "create", name }) as const);
  const json = planJson([...created, ...entries]);
  if (options.dryRun === true) {
    return { json, text: created.map((one) => entryText(one)).join("\n") };
  }
  if (file === "-") return { raw: text };
  if (!writeFile(file, text, options)) return { json: planJson([]), text: `Kept ${file}.` };
  return { json, text: `Wrote ${secretsText(secrets.length)} to ${file}.` };
}

async function render(contents: Contents, options: ExportOptions & FileOptions): Promise<string> {
  const { renderFields, renderSecrets } = await import("../transfer/files.ts");
  const [secret] = contents.secrets;
  try {
    if (secret === undefined || options.from === undefined || options.format === "kubernetes") {
      return renderSecrets(contents.secrets, options);
    }
    return renderFields(keysOf(secret, options.format, contents), options);
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    const hint = options.format === "env" ? "Choose a --dialect, or use" : "Use";
    throw new TransferError(`Nothing was written: ${error.message}`, `${hint} --format json.`);
  }
}

function keysOf(
  secret: Secret,
  format: FileFormat,
  contents: Contents,
): ReadonlyMap<string, string> {
  const value = currentOf(secret)?.value;
  const fields = typeof value === "string" ? jsonFields(value) : undefined;
  if (fields === undefined) {
    throw new UsageError(`${secret.name} is not a JSON object: use --prefix`);
  }
  const typed = [...fields].filter(([, json]) => !json.startsWith('"')).map(([key]) => key);
  if (format === "env" && typed.length > 0) {
    contents.report("note", secret.name, `in a .env file these become text: ${typed.join(", ")}`);
  }
  return fields;
}

/** False if the file exists and is to be kept. */
function writeFile(file: string, text: string, { existing }: Options): boolean {
  try {
    const found = lstatSync(file, { throwIfNoEntry: false });
    if (found?.isFile() === false) {
      throw new UsageError(`"${file}" is not a regular file: name one, or - for standard output`);
    }
    if (found !== undefined && existing === "skip") return false;
    if (found !== undefined && existing === "fail") {
      throw new UsageError(`"${file}" exists: use --existing overwrite to replace it`);
    }
    writeDurableFile(file, text, "owner");
    return true;
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new TransferError(
      `Cannot write "${file}": ${readFailure(error)}`,
      "Check its directory and the free space.",
    );
  }
}
