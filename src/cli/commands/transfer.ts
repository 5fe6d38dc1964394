// `holdfast import` and `holdfast export`. The formats and stores are in ../transfer/, and load on
// first use: --help needs neither the YAML parser nor the AWS SDK.
import { extname, resolve } from "node:path";
import { setFlagsFromString } from "node:v8";
import { InvalidArgumentError, Option, type Command } from "commander";
import { formatOfFile, unsupportedFormat } from "../../base/file-format.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import { command, wholeNumber, failForMissing } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import {
  forceOption,
  environmentOption,
  inFile,
  planOptions,
  proposeOptions,
  readText,
  requireReason,
  modeAndOwner,
  fileSettingsOf,
} from "../core/input.ts";
import { printWarning, type Output } from "../core/output.ts";
import type { FileFormat, FileOptions } from "../transfer/files.ts";
import type { Nested } from "../transfer/sections.ts";
import { transfer, type TransferOptions } from "../transfer/plan.ts";
import { Contents, currentOf, secretOf, TransferError, type Secret } from "../transfer/secrets.ts";
import { dialects, type Dialect } from "../../base/dotenv-dialects.ts";
import type { ModeAndOwner } from "../../base/file-settings.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import type { ClientOptions } from "../../client/client.ts";
import { type End, endText, regionEnd } from "../core/ends.ts";
import type { Environment } from "../run/project.ts";
import { jsonFields } from "../../base/json-object.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { literal } from "../../contract/references.ts";
import { warnIfPartial } from "../core/partial-list.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { passHazards } from "../core/hazards.ts";
import { parsePrefix, prefixAdvice } from "../../contract/name-prefix.ts";
import { atOption } from "../core/time.ts";

interface Options extends TransferOptions {
  readonly environment?: string;
  readonly format?: FileFormat;
  readonly dialect?: Dialect | undefined;
  readonly prefix?: string | undefined;
  readonly rate?: number;
}

interface ImportOptions extends Options {
  readonly propose?: true;
  readonly into?: string;
  readonly nested?: Nested;
  readonly currentOnly?: true;
  readonly policies: boolean;
  readonly kmsKey?: string;
  readonly plain?: readonly string[];
}

interface ExportOptions extends Options, ModeAndOwner {
  readonly from?: string;
  readonly githubEnv?: true;
  readonly only?: readonly string[];
  readonly except?: readonly string[];
  readonly at?: number;
}

const input = { what: "the source", limitBytes: maxFileBytes.import };

const sharedOptions = [
  environmentOption,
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

const githubEnvOption = new Option(
  "--github-env",
  "in GitHub Actions: mask the values, and give the variables to the job's later steps",
).conflicts("from prefix format dialect existing skipInvalid rate dryRun mode owner".split(" "));

const locations = `A location is a file, - for a pipe, vault:MOUNT/PATH (also OpenBao), or aws:.
Vault is reached through VAULT_ADDR and VAULT_TOKEN, and AWS through its usual settings.`;

export const commands = [
  command(
    "import",
    "import a file into an environment, or secrets from a file, Vault, OpenBao or AWS",
    ".env",
    "prod.env -e prod",
    "secrets.yaml --prefix prod/ --dry-run",
    "vault:secret/apps --prefix apps/",
    "aws:prod/ --yes",
  )
    .argument("<source>", "FILE, -, vault:MOUNT/PATH, or aws:PREFIX")
    .addOption(new Option("--into <name>", "store all keys as one JSON secret").conflicts("prefix"))
    .option("--prefix <prefix>", "store one secret for each key or path, in this folder")
    .addOption(
      new Option(
        "--nested <format>",
        "store a section of JSON or YAML as one value, or as names joined by __",
      ).choices(["json", "flatten"]),
    )
    .option("--plain <key...>", "mark these keys as settings, which scans and masking leave out")
    .option("--current-only", "leave out earlier versions, version IDs, dates and ARNs")
    .option("--no-policies", "leave out the resource policies of AWS")
    .option("--kms-key <kms-key>", "the key that encrypts the new secrets")
    .addOptions([forceOption, ...proposeOptions, ...sharedOptions])
    .hook("preAction", requireReason)
    .details(
      `${locations}\nIn an environment, the plan replaces values that differ unless --existing says otherwise.\nTo resume an import, run it again.`,
    )
    .run((source: string, options: ImportOptions, self: Command) =>
      importSecrets(source, withParsedPrefix(options), self),
    ),

  command(
    "export",
    "export an environment to a file, or secrets to a file, Vault, OpenBao or AWS",
    ".env",
    "- --format json -e prod",
    "--github-env -e prod",
    "tuesday.env -e prod --at 2d",
    "secrets.json --prefix prod/",
    "vault:secret/apps --prefix apps/",
  )
    .argument("[destination]", "FILE, -, vault:MOUNT/PATH, or aws:")
    .addOption(githubEnvOption)
    .option("--only <variable...>", "with --github-env: only these variables")
    .option("--except <variable...>", "with --github-env: all but these variables")
    .addOption(
      atOption("the environment as it was").conflicts([
        "from",
        "prefix",
        "skipInvalid",
        "githubEnv",
      ]),
    )
    .addOption(
      new Option("--from <secret>", "export one secret; to a file, its keys").conflicts("prefix"),
    )
    .option("--prefix <prefix>", "export the secrets in this folder; * for all")
    .addOptions([...modeAndOwner, ...sharedOptions])
    .details(`${locations}\nA file holds plaintext.`)
    .run(async (destination: string | undefined, options: ExportOptions, self: Command) => {
      if (options.githubEnv) {
        if (destination) throw new UsageError("Name either a destination or --github-env");
        return (await import("../environment/github-env.ts")).exportToJob(options, self);
      }
      const isSelecting = (options.only ?? options.except) !== undefined;
      if (isSelecting) throw new UsageError("--only and --except need --github-env");
      const place = destination ?? failForMissing(self, "destination");
      return exportSecrets(place, withParsedPrefix(options), self);
    }),
];

function withParsedPrefix<Given extends Options>(options: Given): Given {
  return { ...options, prefix: options.prefix && parsePrefix(options.prefix) };
}

function rate(text: string): number {
  if (wholeNumber(text) === 0) throw new InvalidArgumentError("Expected at least 1.");
  return Number(text);
}

function storeOf(location: string): { store: string | undefined; path: string } {
  const [, store, path = ""] = /^(vault|openbao|aws):(.*)$/s.exec(location) ?? [];
  return { store, path: store === "aws" ? path : path.replace(/^\/+/, "") };
}

/** A flag decides, or else the file's name, or else `fallback`. Throws `UsageError`. */
function fileOptions(file: string, options: Options, fallback?: "env"): FileOptions {
  const named = formatOfFile(file);
  const dialect = options.dialect ?? named?.dialect;
  const format = options.format ?? named?.format ?? (dialect === undefined ? fallback : "env");
  if (format === "unsupported") {
    throw new UsageError(
      `Holdfast cannot write a .${named?.extension} file: export JSON, and convert that`,
    );
  }
  if (format !== undefined) return { ...options, format, dialect };
  throw new UsageError(
    `Cannot tell the format of "${file}": use --format, or name a store as vault:MOUNT/PATH or aws:`,
  );
}

function sourceOptions(file: string, options: Options, fallback?: "env"): FileOptions {
  return inFile(file, input, () => {
    const named = formatOfFile(file);
    if (options.format === undefined && named?.format === "unsupported") {
      throw unsupportedFormat(named);
    }
    return fileOptions(file, options, fallback);
  });
}

/** In a project of version 2, a file stands for an environment unless an option names secrets. */
async function environmentFor(
  location: string,
  { environment }: Options,
  secrets: string | undefined,
): Promise<Environment | undefined> {
  if ((storeOf(location).store ?? secrets) !== undefined) {
    if (environment === undefined) return undefined;
    throw new UsageError("--environment goes with a file, and without --prefix, --into or --from");
  }
  const { environmentOf, findFolderProject } = await import("../run/project.ts");
  const isChosen = (environment ?? (await findFolderProject())) !== undefined;
  return isChosen ? environmentOf(environment) : undefined;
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
  if (options.nested !== undefined && storeOf(source).store !== undefined) {
    throw new UsageError("--nested applies only to a file: leave it out");
  }
  const environment = await environmentFor(source, options, options.into ?? options.prefix);
  if (environment !== undefined) {
    requireConfirmable(source, options);
    const { importEnvironment } = await import("../environment/files.ts");
    const existing = self.getOptionValueSource("existing") === "cli" ? options.existing : "merge";
    // A pipe has no extension, and holds a .env file unless --format says otherwise.
    const own = sourceOptions(source, options, extname(source) === "" ? "env" : undefined);
    return importEnvironment(source, environment, { ...options, ...own, existing }, self);
  }
  if (options.propose) {
    throw new UsageError("--propose applies only to the import of a file into an environment");
  }
  collectGarbageEarly();
  const access = ownRegion(self);
  using client = await connect({ ...access, deadlineMs: 30_000 });
  const { RegionDestination } = await import("../transfer/region.ts");
  const file = storeOf(source).store === undefined ? await readFile(source, options) : undefined;
  // Reading a store can take minutes, so a wrong endpoint or token should fail first.
  const { end: Destination, id } = await regionEnd(client, access);
  if (options.prefix?.endsWith("/")) {
    const { findUnknownPrefix } = await import("../environment/unknown-folder.ts");
    await passHazards(await findUnknownPrefix(client, options.prefix), self);
  }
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
    new RegionDestination(client, options.kmsKey, self),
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
  const own = sourceOptions(file, options);
  if (own.format === "env" && (options.into ?? options.prefix) === undefined) {
    throw new UsageError(
      `Run ${quotedCommand("setup", "APPLICATION")} first, or name a folder, as in -e shop/dev/. Use --into NAME for one JSON secret`,
    );
  }
  requireConfirmable(file, options);
  const text = await readText(file, input);
  const { parseFile } = await import("../transfer/files.ts");
  const nested = options.nested ?? (options.into === undefined ? undefined : "json");
  return inFile(file, input, () => parseFile(text, { ...own, nested }));
}

function requireConfirmable(file: string, { yes, dryRun }: Options): void {
  if (file !== "-" || (yes ?? dryRun) !== undefined) return;
  throw new UsageError("Standard input cannot also confirm the plan: use --dry-run, then --yes");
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
      `Check the path, and the region or namespace.${store === "aws" ? ` ${prefixAdvice}` : ""}`,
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
  const environment = await environmentFor(destination, options, options.from ?? options.prefix);
  if (environment !== undefined) {
    const { exportEnvironment } = await import("../environment/files.ts");
    const settings = fileSettingsOf(options, destination === "-" ? undefined : destination);
    const own = fileOptions(destination, options, "env");
    const chosen = { ...options, ...own, settings, file: destination };
    return exportEnvironment(fileEnd(destination), environment, chosen, self);
  }
  if (options.at !== undefined) {
    throw new UsageError("--at needs a file, and an environment: add -e");
  }
  if ((options.from ?? options.prefix) === undefined) {
    throw new UsageError(
      "Name what to export: -e ENVIRONMENT for a file, --prefix PREFIX, or --from SECRET",
    );
  }
  collectGarbageEarly();
  const access = ownRegion(self);
  using client = await connect(access);
  const { store, path } = storeOf(destination);
  if (store === "aws" && path !== "") {
    throw new UsageError('Secrets keep their names at AWS: write "aws:", and select with --prefix');
  }
  const own = store === undefined ? fileOptions(destination, options) : undefined;
  const settings = fileSettingsOf(
    options,
    own === undefined || destination === "-" ? undefined : destination,
  );
  const { readRegion } = await import("../transfer/region.ts");
  const { end: Source, id } = await regionEnd(client, access);
  const contents = await readRegion(client, options, own?.format);
  const isPartial =
    options.from === undefined && (await warnIfPartial(client, options.prefix, self));
  const ended = (output: Output): Output => (isPartial ? { ...output, isFailure: true } : output);
  warnOfReferences(contents, self);
  requireSomething(contents, options);
  if (store === "aws") {
    const { Aws } = await import("../transfer/aws.ts");
    using to = new Aws(options.rate);
    return ended(await transfer(contents, to, { Source, Destination: await to.end(id) }, options));
  }
  const relative = withoutPrefix(contents, options);
  if (own !== undefined) {
    const { exportFile } = await import("../transfer/export-file.ts");
    const ends = { Source, Destination: fileEnd(destination) };
    return ended(exportFile(relative, destination, ends, { ...options, ...own, settings }));
  }
  const { Vault } = await import("../transfer/vault.ts");
  using to = await Vault.open(path, options.rate);
  return ended(await transfer(relative, to, { Source, Destination: to.end }, options));
}

/** The definitions of empty environments would replace a file's values with none. */
function requireSomething({ secrets, entries }: Contents, { from }: ExportOptions): void {
  const hasValue = secrets.some(({ name }) => definedFolder(name) === undefined);
  if (hasValue || from !== undefined || entries.length > 0) return;
  throw new TransferError(
    "There is no secret and no variable to export",
    `${prefixAdvice} Run ${quotedCommand("secret list")} to see the secrets.`,
  );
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

function warnOfReferences({ secrets }: Contents, self: Command): void {
  // No other program resolves a reference, or removes the escape from one.
  const refers = (text: string): boolean => literal(text) !== text;
  const places = secrets.flatMap((secret) => {
    const value = currentOf(secret)?.value;
    if (typeof value !== "string" || !refers(value)) return [];
    const fields = [...(jsonFields(value) ?? [])].filter(([, json]) => refers(json));
    return fields.length === 0 ? secret.name : fields.map(([key]) => `${secret.name}#${key}`);
  });
  if (places.length === 0) return;
  printWarning(
    `The references in ${places.join(", ")} stay text. For a program, export with -e and its environment instead.`,
    self,
  );
}
