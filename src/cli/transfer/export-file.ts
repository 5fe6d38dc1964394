// `holdfast export` to a file or a pipe.
import { statSync } from "node:fs";
import type { FileSettings } from "../../base/file-settings.ts";
import { jsonFields } from "../../base/json-object.ts";
import { stageFile, targetOf } from "../../base/rendered-file.ts";
import { printErr } from "../../base/terminal.ts";
import { maxFileBytes, readFailure, TextError, decodeText } from "../../base/text-file.ts";
import { UsageError } from "../core/errors.ts";
import type { Output } from "../core/output.ts";
import {
  renderFields,
  renderSecrets,
  type FileFormat,
  type FileOptions,
  parseFile,
} from "./files.ts";
import {
  endsText,
  entryText,
  obstacleIn,
  planJson,
  secretsText,
  type Ends,
  type TransferOptions,
} from "./plan.ts";
import { currentOf, TransferError, type Contents, type Secret } from "./secrets.ts";

export interface ExportFileOptions extends TransferOptions, FileOptions {
  readonly from?: string;
  readonly settings: FileSettings;
}

/** Rendering and checking a file takes several copies of its values. */
const maxValueBytes = 128 * 1024 * 1024;

export function exportFile(
  contents: Contents,
  file: string,
  ends: Ends,
  options: ExportFileOptions,
): Output {
  const { secrets, entries } = contents;
  const content = checkedContent(contents, file, options);
  if (file !== "-" && !write(file, content, options)) {
    return { json: { ...ends, ...planJson([]) }, text: `Kept ${file}.` };
  }
  const created = secrets.map(({ name }) => ({ action: "create", name }) as const);
  const json = { ...ends, ...planJson([...created, ...entries]) };
  if (options.dryRun === true) {
    return { json, text: [endsText(ends), ...created.map((one) => entryText(one))].join("\n") };
  }
  if (file === "-") return { raw: content };
  // The summary would end up in the file.
  if (/^\/dev\/(?:stdout|fd\/1)$/.test(file)) return { raw: "" };
  return { json, text: `Wrote ${options.variables ?? secretsText(secrets.length)} to ${file}.` };
}

/** Renders the file and prints the plan's entries. Throws if they forbid the write. */
function checkedContent(contents: Contents, file: string, options: ExportFileOptions): Buffer {
  const { secrets, entries } = contents;
  if (options.existing === "merge") {
    throw new UsageError("A file cannot be merged: use --existing overwrite");
  }
  if (secrets.length === 0) contents.report("invalid", file, "there is no value to write");
  const content = Buffer.from(secrets.length === 0 ? "" : render(contents, options));
  if (content.length > maxFileBytes.import) {
    contents.report(
      "note",
      file,
      `an import reads at most ${maxFileBytes.import} bytes; use --prefix for smaller files`,
    );
  }
  for (const entry of entries) printErr(`${entryText(entry)}\n`);
  const obstacle = obstacleIn(entries, secrets.length === 0 ? {} : options);
  if (obstacle !== undefined) throw obstacle;
  return content;
}

function render(contents: Contents, options: ExportFileOptions): string {
  const [secret] = contents.secrets;
  if (contents.bytes > maxValueBytes) {
    throw new TransferError(
      `Nothing was written: a file holds at most ${maxValueBytes / 2 ** 20} MiB of values`,
      "Export one prefix at a time.",
    );
  }
  try {
    const { text, notes } =
      secret === undefined || options.from === undefined || options.format === "kubernetes"
        ? renderSecrets(contents.secrets, options)
        : renderFields(keysOf(secret, options.format, contents), options);
    for (const { name, detail } of notes) contents.report("note", name, detail);
    return text;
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

/** False if an existing file is kept. A dry run does all but the last step, without values. */
function write(file: string, content: Buffer, options: ExportFileOptions): boolean {
  const { existing, dryRun, settings } = options;
  try {
    if (isKept(file, existing)) return false;
    using staged = stageFile(
      file,
      dryRun === true ? Buffer.alloc(content.length) : content,
      settings,
    );
    const dropped = droppedNames(staged.previous, content, options);
    if (dropped !== undefined) {
      printErr(`${entryText({ action: "update", name: file, detail: dropped })}\n`);
    }
    if (dryRun !== true) staged.commit();
    return true;
  } catch (error) {
    if (error instanceof UsageError || error instanceof TransferError) throw error;
    throw new TransferError(
      `Cannot write "${file}": ${readFailure(error)}`,
      "Check the path, --mode and --owner, and the free space.",
    );
  }
}

function isKept(file: string, existing: ExportFileOptions["existing"]): boolean {
  const target = targetOf(file);
  const isFile =
    typeof target === "string" && statSync(target, { throwIfNoEntry: false })?.isFile();
  if (isFile !== true) return false;
  if (existing === "fail") {
    throw new UsageError(`"${file}" exists: use --existing overwrite to replace it`);
  }
  return existing === "skip";
}

/** What replacing the file loses, if anything. */
function droppedNames(
  previous: Buffer | undefined,
  content: Buffer,
  { format, dialect = "dotenv" }: ExportFileOptions,
): string | undefined {
  const namesIn = (bytes: Buffer): string[] => {
    const { secrets, entries } = parseFile(decodeText(bytes), { format, dialect, nested: "json" });
    return [...secrets, ...entries.filter(({ action }) => action !== "note")].map(
      ({ name }) => name,
    );
  };
  if (previous === undefined || previous.length === 0) return undefined;
  if (content.length > maxFileBytes.import) return "replaces all of its content";
  try {
    const kept = new Set(namesIn(content));
    const dropped = namesIn(previous).filter((name) => !kept.has(name));
    return dropped.length === 0 ? undefined : `drops ${dropped.join(", ")}`;
  } catch {
    return `replaces content that cannot be read as ${format}`;
  }
}
