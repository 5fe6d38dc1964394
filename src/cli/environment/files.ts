// `holdfast import` and `export` of an environment.
import type { Command } from "commander";
import { textOf } from "../../base/bytes.ts";
import { jsonFields, jsonObject, plainValue } from "../../base/json-object.ts";
import { valueAsJson } from "../../base/json-value.ts";
import { TextError } from "../../base/text.ts";
import type { Step } from "../../features/environments/shared/changes.ts";
import {
  isGuardedInEnvironment,
  describeWhatItControls,
} from "../../features/environments/shared/guarded-names.ts";
import {
  importedDotenv,
  importedText,
  type Imported,
} from "../../features/environments/shared/imported.ts";
import { referencesIn } from "../../features/environments/shared/links.ts";
import { maxSecretsInFolder } from "../../features/environments/shared/variables.ts";
import { clientOptionsOf } from "../core/connection.ts";
import { regionEnd, type End } from "../core/ends.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { inFile, readText, type Input } from "../core/input.ts";
import { printWarning, type Output } from "../core/output.ts";
import { overrideVariable } from "../../features/environments/shared/binding.ts";
import { labelOf, type Environment } from "../run/project.ts";
import { exportFile, type ExportFileOptions } from "../transfer/export-file.ts";
import { parseFile, type FileOptions } from "../transfer/files.ts";
import type { TransferOptions } from "../transfer/plan.ts";
import { Contents, currentOf, secretOf } from "../transfer/secrets.ts";
import { planFor, planOfPossible, save } from "./save.ts";
import { openEnvironment } from "./regions.ts";
import type { Session } from "./session.ts";
import { offerToAllow } from "./allow-guarded.ts";
import { binaryInJson } from "../../base/base64.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { openForHistory, readWholeAt } from "./past.ts";

/** `holdfast run` gives a program no more than 1 MiB. */
const input: Input = { what: "the source", limitBytes: 1024 * 1024 };

interface ImportOptions extends TransferOptions, FileOptions {
  readonly plain?: readonly string[];
  readonly kmsKey?: string;
  readonly propose?: true;
}

export async function importEnvironment(
  file: string,
  environment: Environment,
  options: ImportOptions,
  self: Command,
): Promise<Output> {
  const text = await readText(file, input);
  const all = inFile(file, input, () => variablesIn(text, options, self));
  for (const name of options.plain ?? []) {
    const each = all.get(name);
    if (each === undefined) throw new UsageError(`--plain names ${name}, which the source lacks`);
    all.set(name, { ...each, isSetting: true });
  }
  using session = await openEnvironment(environment, "write", self);
  if (options.skipInvalid === undefined) requireCapacity(session, all);
  requireKnown(session, options, self);
  const wanted = await withExistingKept(session, all, options, self);
  // An exported file has the inherited variables too, which must go on following their source.
  for (const [name, each] of wanted) wanted.set(name, { ...each, mayInherit: true });
  const { plan, skipped } = options.skipInvalid
    ? await planOfPossible(session, wanted, options)
    : { plan: await planFor(session, wanted, options), skipped: [] };
  if (options.existing === "fail") requireNew(session, plan.steps, wanted);
  const output = await save(session, plan, { ...options, skipped }, self);
  if (options.dryRun === true || output.json?.["ProposalId"] !== undefined) return output;
  for (const { name } of skipped) wanted.delete(name);
  await offerToAllow(environment, [...wanted.keys()], self);
  const { Mismatches, Unverified } = await readBack(await session.reopened(), wanted);
  const Verified = wanted.size - Mismatches.length - Unverified.length;
  const lines = [
    output.text ?? "",
    ...Mismatches.map((name) => `${name} does not read back as it is in the file.`),
    ...(Unverified.length > 0 ? [`You cannot read back ${Unverified.join(", ")}.`] : []),
  ];
  return {
    json: { ...output.json, Verified, Mismatches, Unverified },
    text: lines.join("\n"),
    rows: [...(output.rows ?? []), ...Mismatches.map((name) => ["mismatch", name, ""])],
    isFailure: Mismatches.length > 0,
  };
}

function requireKnown(session: Session, { propose, existing }: ImportOptions, self: Command): void {
  if (!propose || existing !== "skip" || !session.warnOfGaps(self)) return;
  throw new CommandFailure(
    "variable_rejected",
    "Nothing was proposed: it is not known which variables exist",
    "Leave out --existing, and keep only the variables that you want to set in the file.",
  );
}

/** Each new variable needs a secret, so a file that is far too long needs no plan. */
function requireCapacity({ variables }: Session, all: ReadonlyMap<string, Imported>): void {
  const { length } = [...all.keys()].filter((name) => !variables.has(name));
  if (length <= maxSecretsInFolder) return;
  throw new CommandFailure(
    "variable_rejected",
    `Nothing was changed: the source has ${length} new variables, and an environment's folder holds at most ${maxSecretsInFolder} secrets`,
    "Split it between several folders.",
  );
}

/** Throws `TextError`. */
function variablesIn(text: string, options: ImportOptions, self: Command): Map<string, Imported> {
  if (options.format === "env") {
    const { wanted, ignoredLines } = importedDotenv(text, options.dialect);
    if (wanted.size === 0) throw new TextError("it has no keys");
    const lines = ignoredLines.slice(0, 20).join(", ");
    if (lines !== "") printWarning(`The dialect ignores these lines: ${lines}.`, self);
    return new Map(wanted);
  }
  const { secrets, entries } = parseFile(text, { ...options, into: "all" });
  for (const { name, detail = "" } of entries) printWarning(`${name}: ${detail}.`, self);
  const value = secrets[0] && currentOf(secrets[0])?.value;
  const fields = typeof value === "string" ? jsonFields(value) : undefined;
  if (fields === undefined) throw new TextError("it has no keys");
  const binary = [...fields].filter(([, json]) => binaryInJson(json)).map(([name]) => name);
  rejectBinary(binary, options, self);
  return new Map(
    [...fields]
      .filter(([name]) => !binary.includes(name))
      .map(([name, json]) => [name, importedText(json === "null" ? "" : plainValue(json))]),
  );
}

/** A binary variable would stop every reader, and its JSON form is not what a program expects. */
function rejectBinary(
  names: readonly string[],
  { skipInvalid }: ImportOptions,
  self: Command,
): void {
  const [first] = names;
  if (first === undefined) return;
  const problem = `an environment holds only text, and these are binary: ${names.join(", ")}`;
  const create = quotedCommand("secret create", "SECRET", { valueFile: "FILE", binary: true });
  const run = quotedCommand("run", { env: `${first}=SECRET`, file: first });
  const advice = `Store each outside the environment with ${create}, and deliver it with ${run}.`;
  if (skipInvalid === undefined) {
    const hint = `${advice} To import the rest, add --skip-invalid.`;
    throw new CommandFailure("variable_rejected", `Nothing was changed: ${problem}`, hint);
  }
  printWarning(`Some variables are left out: ${problem}. ${advice}`, self);
}

/**
 * An exported file has its references resolved. Importing it again must not freeze them, so a
 * variable stays as it is stored if it would give the file's value anyway.
 */
async function withExistingKept(
  session: Session,
  all: ReadonlyMap<string, Imported>,
  { existing }: ImportOptions,
  self: Command,
): Promise<Map<string, Imported>> {
  const present = [...session.variables.values()].filter(({ name }) => all.has(name));
  const wanted = new Map(all);
  if (existing === "skip") {
    for (const { name } of present) wanted.delete(name);
    const names = present.map(({ name }) => name).join(", ");
    if (names !== "") printWarning(`These exist, and stay as they are: ${names}.`, self);
    // What refers to a variable that stays would not get the file's value of it.
    for (const [name, each] of wanted) {
      const ids = referencesIn(String(each.value)).map(({ secretId }) => secretId.slice(2));
      if (ids.some((id) => !wanted.has(id))) {
        wanted.set(name, { ...each, ...importedText(each.expected) });
      }
    }
    return wanted;
  }
  await session.read(all.keys());
  for (const variable of present) {
    overrideVariable(variable, [all.get(variable.name)?.expected ?? ""], session.resolver);
  }
  for (const [name, each] of all) {
    const variable = session.variables.get(name);
    const value = variable?.value;
    if (!variable || typeof value !== "string" || referencesIn(value).length === 0) continue;
    const outcome = await session.outcome(variable);
    if (!("reason" in outcome) && textOf(outcome) === each.expected) {
      wanted.set(name, { ...each, value, notes: [] });
    }
  }
  return wanted;
}

function requireNew(
  { variables }: Session,
  steps: readonly Step[],
  wanted: ReadonlyMap<string, Imported>,
): void {
  const names = steps
    .filter(
      ({ name, action }) =>
        action === "update" && variables.get(name)?.value !== wanted.get(name)?.value,
    )
    .map(({ name }) => name);
  if (names.length === 0) return;
  const message = `Nothing was changed: these exist with another value: ${names.join(", ")}`;
  throw new CommandFailure("variable_exists", message, "Use --existing skip or overwrite.");
}

async function readBack(
  session: Session,
  wanted: ReadonlyMap<string, Imported>,
): Promise<Record<"Mismatches" | "Unverified", string[]>> {
  const [Mismatches, Unverified] = [[] as string[], [] as string[]];
  await session.read(wanted.keys());
  for (const [name, { expected }] of wanted) {
    const variable = session.variables.get(name);
    const isHidden = variable
      ? session.unreadable.has(variable.secret.name)
      : session.partial.size + session.unreadable.size > 0;
    if (isHidden) {
      Unverified.push(name);
      continue;
    }
    const outcome = variable && (await session.outcome(variable));
    if (outcome === undefined || "reason" in outcome || textOf(outcome) !== expected) {
      Mismatches.push(name);
    }
  }
  return { Mismatches, Unverified };
}

/** The file is for another program, so it has references resolved and none of the overrides. */
export async function exportEnvironment(
  destination: End,
  environment: Environment,
  options: ExportFileOptions & { readonly file: string; readonly at?: number },
  self: Command,
): Promise<Output> {
  const { at } = options;
  using session = await (at === undefined
    ? openEnvironment({ ...environment, needs: {} }, "read", self)
    : openForHistory(environment, "read", self));
  const contents = new Contents();
  const fields = await (at === undefined
    ? readFields(session, contents, options)
    : readWholeAt(session, at));
  if (fields.size === 0) {
    throw new CommandFailure(
      "incomplete",
      `Nothing was written. There is no variable to export in ${labelOf(environment)}`,
      `Check the environment with ${quotedCommand("list", { environment: environment.name })}.`,
    );
  }
  for (const name of fields.keys()) {
    if (isGuardedInEnvironment(name)) {
      contents.report("note", name, `it controls ${describeWhatItControls(name)}`);
    }
  }
  const name = session.home.replace(/\/$/, "");
  contents.add(secretOf(name, jsonObject(fields)));
  const ends = {
    Source: (await regionEnd(session.client, clientOptionsOf(self))).end,
    Destination: destination,
  };
  const variables = `${fields.size} variable${fields.size === 1 ? "" : "s"} of ${labelOf(environment)}`;
  return exportFile(contents, options.file, ends, { ...options, from: name, variables });
}

/** Returns the JSON of each value, and reports to `contents` what it leaves out. */
async function readFields(
  session: Session,
  contents: Contents,
  options: ExportFileOptions,
): Promise<Map<string, string>> {
  const { environment } = session;
  const leaveOut = (name: string, reason: string): void => {
    if (options.skipInvalid === undefined) {
      throw new CommandFailure(
        "incomplete",
        `Nothing was written. ${reason}`,
        "To export the rest, use --skip-invalid.",
      );
    }
    contents.report("skip", name, reason);
  };
  await session.read();
  await session.attemptUnreadable();
  for (const gap of session.gaps()) leaveOut(environment.name, gap);
  const fields = new Map<string, string>();
  for (const [name, variable] of session.variables) {
    const value = await session.tryDeliver(variable);
    if (typeof value === "string") fields.set(name, valueAsJson(value));
    else leaveOut(name, value.reason);
  }
  return fields;
}
