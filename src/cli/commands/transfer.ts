// `holdfast import` and `holdfast export`. The formats and stores are in ../transfer/, and load on
// first use: --help needs neither the YAML parser nor the AWS SDK.
import { resolve } from "node:path";
import { setFlagsFromString } from "node:v8";
import { InvalidArgumentError, Option, type Command } from "commander";
import { maxFileBytes } from "../../base/text-file.ts";
import { command, wholeNumber } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { inFile, planOptions, readText, modeAndOwner, fileSettingsOf } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import type { FileFormat, FileOptions } from "../transfer/files.ts";
import { transfer, type TransferOptions } from "../transfer/plan.ts";
import { Contents, currentOf, secretOf, TransferError, type Secret } from "../transfer/secrets.ts";
import { dialects, type Dialect } from "../../base/dotenv-dialects.ts";
import type { ModeAndOwner } from "../../base/file-settings.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import type { ClientOptions } from "../../client/client.ts";
import { type End, endText, regionEnd } from "../core/ends.ts";
import { warnIfPartial } from "../core/partial-list.ts";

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
  readonly plain?: readonly string[];
}

interface ExportOptions extends Options, ModeAndOwner {
  readonly from?: string;
}

const input = { what: "the source", limitBytes: maxFileBytes.import };

const sharedOptions = [
  new Option("--format <format>", "the file's format; default: by its name").choices([
    "env",
    "json",
    "yaml",
    "kubernetes",
  ]),
  new Option("--dialect <dialect>", "the program that reads the .env file").choices(dialects),
  new Option("--existing <action>", "what to do where something different exists")
    .choices(["fail", "skip", "overwrite", "merge"])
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
    .option("--plain <key...>", "mark these keys as settings, which scans and masking leave out")
    .option("--current-only", "leave out earlier versions, version IDs, dates and ARNs")
    .option("--no-policies", "leave out the resource policies of AWS")
    .option("--kms-key <key>", "the key that encrypts the new secrets")
    .addOptions(sharedOptions)
    .details(`${locations}\nTo resume an import, run it again.`)
    .run(importSecrets),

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
    .addOptions([...modeAndOwner, ...sharedOptions])
    .details(`${locations}\nA file holds plaintext. A new one gets mode 0600.`)
    .run(exportSecrets),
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

/**
 * A transfer holds its whole source, and V8 would let garbage grow to three times that. At the
 * limit of 200,000 secrets, that is more than 1 GiB.
 */
function collectGarbageEarly(): void {
  setFlagsFromString("--heap-growing-percent=50");
}

async function importSecrets(
  source: string,
  options: ImportOptions,
  self: Command,
): Promise<Output> {
  collectGarbageEarly();
  const access = ownRegion(self);
  using client = await connect({ ...access, deadlineMs: 30_000 });
  const { RegionDestination } = await import("../transfer/region.ts");
  const file = storeOf(source).store === undefined ? await readFile(source, options) : undefined;
  // Reading a store can take minutes, so a wrong endpoint or token should fail first.
  const { end: Destination, id } = await regionEnd(client, access);
  const { contents, end: Source } =
    file === undefined
      ? await readStore(source, id, options)
      : { contents: file, end: fileEnd(source) };
  (await import("../transfer/settings.ts")).markSettings(
    contents,
    options.plain ?? [],
    options.prefix,
  );
  return await transfer(
    contents,
    new RegionDestination(client, options.kmsKey),
    { Source, Destination },
    options,
  );
}

/** Another region has only some of the secrets, and a plan names one region. */
function ownRegion(self: Command): ClientOptions {
  return { ...clientOptionsOf(self), otherRegions: [] };
}

function fileEnd(file: string): End {
  return { Store: "file", Location: file === "-" ? file : resolve(file) };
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

async function readStore(
  source: string,
  ownId: string | undefined,
  options: ImportOptions,
): Promise<{ contents: Contents; end: End }> {
  const { store, path } = storeOf(source);
  const { into, prefix = "", policies } = options;
  const history = options.currentOnly === undefined;
  let contents: Contents;
  let end: End;
  if (store === "aws") {
    const { Aws } = await import("../transfer/aws.ts");
    using from = new Aws(options.rate);
    end = await from.end(ownId);
    contents = await from.read(path, prefix, { history, policies });
  } else {
    const { Vault } = await import("../transfer/vault.ts");
    using from = await Vault.open(path, options.rate);
    ({ end } = from);
    contents = await from.read(prefix, history ? "all" : "none");
  }
  if (contents.secrets.length + contents.entries.length === 0) {
    throw new TransferError(
      `There is no secret at ${source} (${endText(end)})`,
      "Check the path, and the region or namespace.",
    );
  }
  if (!history) contents.secrets.forEach(keepCurrentOnly);
  if (into === undefined) return { contents, end };
  const { renamed } = await import("../transfer/files.ts");
  return { contents: inFile(source, input, () => renamed(contents, into)), end };
}

function keepCurrentOnly(secret: Secret, at: number, all: Secret[]): void {
  const { name, description, type, tags, policy } = secret;
  const value = currentOf(secret)?.value;
  const versions = value === undefined ? [] : secretOf(name, value).versions;
  all[at] = { name, description, type, tags, policy, versions };
}

async function exportSecrets(
  destination: string,
  options: ExportOptions,
  self: Command,
): Promise<Output> {
  collectGarbageEarly();
  const access = ownRegion(self);
  using client = await connect(access);
  const { store, path } = storeOf(destination);
  if (store === "aws" && path !== "") {
    throw new UsageError('Secrets keep their names at AWS: write "aws:", and select with --prefix');
  }
  const own = store === undefined ? await fileOptions(destination, options) : undefined;
  const settings = fileSettingsOf(
    options,
    own === undefined || destination === "-" ? undefined : destination,
  );
  const { readRegion } = await import("../transfer/region.ts");
  const { end: Source, id } = await regionEnd(client, access);
  const contents = await readRegion(client, options);
  if (options.from === undefined) await warnIfPartial(client, options.prefix, self);

  if (contents.secrets.length + contents.entries.length === 0) {
    throw new TransferError(
      "There is no secret to export",
      'Run "holdfast secret list" to see the secrets.',
    );
  }
  if (store === "aws") {
    const { Aws } = await import("../transfer/aws.ts");
    using to = new Aws(options.rate);
    return await transfer(contents, to, { Source, Destination: await to.end(id) }, options);
  }
  const relative = withoutPrefix(contents, options);
  if (own !== undefined) {
    const { exportFile } = await import("../transfer/export-file.ts");
    const ends = { Source, Destination: fileEnd(destination) };
    return exportFile(relative, destination, ends, { ...options, ...own, settings });
  }
  const { Vault } = await import("../transfer/vault.ts");
  using to = await Vault.open(path, options.rate);
  return await transfer(relative, to, { Source, Destination: to.end }, options);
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
