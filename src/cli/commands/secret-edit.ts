// `holdfast secret set` and `edit`: read a value, change it, and store it only if the version that
// was read is still current. A concurrent change to other keys is kept; one to the same key is a
// conflict.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import {
  compactJson,
  indentedJson,
  isJson,
  jsonFields,
  plainValue,
  withField,
} from "../../base/json-object.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { describeIfAllowed, isLeased } from "../../contract/skip-leased.ts";
import { collect, command, secretArgument } from "../core/command.ts";
import { CommandFailure, isCallError, reportFailure, UsageError } from "../core/errors.ts";
import { promptForValues, readValue, splitAssignment } from "../core/typed-values.ts";
import { printWarning, type Output } from "../core/output.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { hazard } from "../../contract/hazards.ts";
import { passHazards } from "../core/hazards.ts";
import { writeSecret } from "./write-secret.ts";
import { yesOption } from "../core/input.ts";

interface SetOptions {
  readonly fromFile?: readonly string[];
  readonly unset?: readonly string[];
  readonly json?: true;
}

/** A secret's current value. */
interface Current {
  readonly name: string;
  /** Undefined if the secret does not exist; empty if it has no value. */
  readonly versionId: string | undefined;
  readonly arn?: string | undefined;
  readonly text: string;
}

/** The JSON text of each key's new value. Undefined removes the key. */
type Changes = ReadonlyMap<string, string | undefined>;

const maxValueBytes = 65_536;
/** Every round has a winner, so this many concurrent writers all succeed. */
const maxAttempts = 20;

export const editCommands = [
  command(
    "secret set",
    "set or remove keys of a JSON secret; creates the secret if needed",
    "prod/db host=db.internal password",
    "prod/db --from-file ca=ca.pem --unset legacy",
  )
    .argument(...secretArgument)
    .argument("[key=value...]", "a key without = reads its value from a prompt or standard input")
    .option("--from-file <key=file>", "read a key's value from a file; repeatable", collect)
    .option("--unset <key>", "remove a key; repeatable", collect)
    .option("--json", "the values are JSON, such as 5432, true or [1,2]")
    .addOption(yesOption)
    .hook("preAction", () => {
      // Overwrites the arguments in the process list.
      process.title = "holdfast secret set";
    })
    .call(setKeys),

  command("secret edit", "change a secret's value in $VISUAL or $EDITOR", "prod/db")
    .argument(...secretArgument)
    .addOption(yesOption)
    .call(editValue),
];

async function setKeys(
  client: HoldfastClient,
  secretId: string,
  assignments: readonly string[],
  ...[options, self]: [SetOptions, Command]
): Promise<Output> {
  // If the name was forgotten, a value would become the name of a new secret.
  if (secretId.includes("=") && !secretId.startsWith("arn:")) {
    throw new UsageError(
      `Expected the secret before the keys; if its name has a "=", use its ARN. For a variable, use ${quotedCommand("set")}`,
    );
  }
  if (assignments.some((each) => /=./s.test(each))) {
    const advice = 'Give the key without "=value" to be prompted, or use --from-file.';
    printWarning(`A value on the command line stays in the shell history. ${advice}`, self);
  }
  await rejectLeased(client, secretId);
  const values = await readValues(assignments, options);
  const base = await readOrAbsent(client, secretId, values.size);
  const instead = `To set a variable in it, run ${quotedCommand("set", "NAME=VALUE", { environment: folderNamed(secretId) })}.`;
  if (base.versionId === undefined && secretId.endsWith("/")) {
    throw new CommandFailure("secret_not_found", `${secretId} names a folder`, instead);
  }
  if (base.versionId === undefined && (await isFolder(client, secretId))) {
    await passHazards([hazard("secret_beside_folder", { folder: folderNamed(secretId) })], self);
  }
  const fields = requireFields(base);
  const changes = new Map<string, string | undefined>();
  for (const [key, value] of values) changes.set(key, jsonOf(key, value, fields.get(key), options));
  for (const key of options.unset ?? []) {
    if (!fields.has(key)) printWarning(`The secret has no key "${key}" to remove.`, self);
    changes.set(key, undefined);
  }
  return await store({ client, self }, base, withChanges(base.text, changes), changes);
}

function folderNamed(name: string): string {
  return name.replace(/\/?$/, "/");
}

/** A folder of one secret for each key is easily mistaken for one secret with all the keys. */
async function isFolder(client: HoldfastClient, name: string): Promise<boolean> {
  try {
    // The caller needs no permission to list, and a denied call would be audited.
    const checks = [{ action: "holdfast:ListFolder" }];
    if ((await client.checkPermissions({ checks })).allowed[0] !== true) return false;
    const { folders, secretList } = await client.listFolder({ prefix: folderNamed(name) });
    return folders.length + secretList.length > 0;
  } catch (error) {
    // A caller who cannot list the folder may still create a secret.
    if (isCallError(error)) return false;
    throw error;
  }
}

/** No message quotes an argument, which may be a value. */
async function readValues(
  assignments: readonly string[],
  { fromFile = [], unset = [] }: SetOptions,
): Promise<ReadonlyMap<string, string>> {
  const [inline, files] = [assignments.map(splitAssignment), fromFile.map(splitAssignment)];
  const keys = [...inline, ...files].map(([key]) => key).concat(unset);
  const prompted = inline.filter(([, value]) => value === undefined);
  const piped = files.filter(([, file]) => file === "-" || file === "/dev/stdin");
  const problems = {
    "Nothing to set: expected key=value, --from-file or --unset": keys.length === 0,
    'A key is empty: expected a name before the "="': keys.includes(""),
    "A key is given twice: set or remove each key once": new Set(keys).size < keys.length,
    "Invalid --from-file: expected key=file": files.some(([, file]) => file === undefined),
    'Only one value can come from standard input: give the other keys a "=value" or --from-file':
      piped.length + (process.stdin.isTTY ? 0 : prompted.length) > 1,
  };
  const [problem] = Object.entries(problems).find(([, isFound]) => isFound) ?? [];
  if (problem !== undefined) throw new UsageError(problem);
  const responses = await promptForValues(prompted.map(([key]) => key));
  const values = new Map(inline.map(([key, value]) => [key, value ?? responses.shift() ?? ""]));
  for (const [key, file = ""] of files) values.set(key, await readValue(file));
  return values;
}

/** A string, except that a number or a boolean stays one if the new value can be. */
function jsonOf(key: string, value: string, old = '""', { json }: SetOptions): string {
  if (json === true) {
    if (isJson(value)) return value.trim();
    throw new UsageError(`The value of "${key}" is not JSON: quote a string, or leave out --json`);
  }
  const types = [/^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/, /^(true|false)$/];
  return types.some((type) => type.test(old) && type.test(value)) ? value : JSON.stringify(value);
}

async function editValue(
  client: HoldfastClient,
  secretId: string,
  _options: object,
  self: Command,
): Promise<Output> {
  const { editText, wantsAnotherEdit } = await import("../local/editor.ts");
  await rejectLeased(client, secretId);
  let base = await readCurrent(client, secretId);
  let draft = displayText(base.text);
  for (;;) {
    const isObject = jsonFields(base.text) !== undefined;
    draft = await editText(draft, isObject ? "value.json" : "value.txt");
    try {
      const text = await storedText(draft, base.text);
      return await store({ client, self }, base, text, changesBetween(base.text, text));
    } catch (error) {
      if (!process.stdin.isTTY) throw error;
      // The draft exists only here, so a failure must not discard it unasked.
      reportFailure(error, self);
      if (!(await wantsAnotherEdit())) {
        throw new CommandFailure(
          "edit_discarded",
          "The edit was discarded",
          "Nothing more was sent.",
        );
      }
      if (error instanceof Conflict) {
        base = error.current;
        draft = withMarkers(draft, displayText(base.text));
      }
    }
  }
}

/** Indents compact JSON and adds a final newline for the editor. `storedText` undoes both. */
function displayText(text: string): string {
  if (isCompactObject(text)) return `${indentedJson(text)}\n`;
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}

function isCompactObject(text: string): boolean {
  return jsonFields(text) !== undefined && compactJson(text) === text.replace(/\n$/, "");
}

/** Throws `UsageError`. */
async function storedText(draft: string, original: string): Promise<string> {
  if (draft === displayText(original)) return original;
  if (draft.trim() === "") throw new UsageError("Nothing was changed: the value is empty");
  if (markers.some((marker) => draft.includes(marker))) {
    throw new UsageError("Nothing was changed: the value still has conflict markers");
  }
  if (jsonFields(original) !== undefined) await requireJson(draft);
  const hasNewline = original.endsWith("\n");
  if (isCompactObject(original)) return `${compactJson(draft)}${hasNewline ? "\n" : ""}`;
  return hasNewline ? draft : draft.replace(/\r?\n$/, "");
}

async function requireJson(text: string): Promise<void> {
  const { parseJson } = await import("../../base/json-text.ts");
  try {
    parseJson(text);
  } catch (error) {
    throw new UsageError(`Nothing was changed: the JSON has ${(error as Error).message}`);
  }
}

const markers = ["<<<<<<< your edit", ">>>>>>> the current value"] as const;

function withMarkers(draft: string, current: string): string {
  return `${markers[0]}\n${draft.replace(/\n$/, "")}\n=======\n${current}${markers[1]}\n`;
}

/** Undefined unless both are JSON objects. */
function changesBetween(before: string, after: string): Changes | undefined {
  const [old, fresh] = [jsonFields(before), jsonFields(after)];
  if (old === undefined || fresh === undefined) return undefined;
  const keys = [...fresh.keys(), ...old.keys()];
  const changed = keys.filter((key) => !isSameValue(old.get(key), fresh.get(key)));
  return new Map(changed.map((key) => [key, fresh.get(key)]));
}

function isSameValue(one: string | undefined, other: string | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  const areStrings = one.startsWith('"') && other.startsWith('"');
  return areStrings
    ? plainValue(one) === plainValue(other)
    : compactJson(one) === compactJson(other);
}

function withChanges(text: string, changes: Changes): string {
  return [...changes].reduce((object, change) => withField(object, ...change), text || "{}");
}

class Conflict extends CommandFailure {
  readonly current: Current;

  constructor(current: Current, what: string) {
    const message = `Nothing was changed: ${what} of ${current.name} was modified concurrently`;
    super("version_conflict", message, "Check the current value, and repeat the change.");
    this.current = current;
  }
}

interface Caller {
  readonly client: HoldfastClient;
  readonly self: Command;
}

/** Stores `text` in place of `base`, or applies `changes` to a newer value. Throws `Conflict`. */
async function store(
  caller: Caller,
  base: Current,
  text: string,
  changes: Changes | undefined,
): Promise<Output> {
  let [current, wanted] = [base, text];
  for (let attempt = 1; wanted !== current.text; attempt += 1) {
    try {
      return await replace(caller, current, wanted);
    } catch (error) {
      const isStale =
        isCallError(error) && ["version_conflict", "secret_exists"].includes(error.code);
      if (!isStale || attempt === maxAttempts) throw error;
    }
    await pause(Math.random() * 20 * attempt);
    current = await readCurrent(caller.client, base.arn ?? base.name);
    wanted = [base.text, text].includes(current.text) ? text : merged(base, current, changes);
  }
  return resultOf(current, "unchanged");
}

function merged(base: Current, current: Current, changes: Changes | undefined): string {
  const theirs = changesBetween(base.text || "{}", current.text);
  if (changes === undefined || theirs === undefined) throw new Conflict(current, "the value");
  for (const [key, value] of changes) {
    if (theirs.has(key) && !isSameValue(theirs.get(key), value)) {
      throw new Conflict(current, `the key "${key}"`);
    }
  }
  return withChanges(current.text, changes);
}

async function replace({ client, self }: Caller, current: Current, text: string): Promise<Output> {
  const { name, versionId: expectedVersionId } = current;
  const bytes = Buffer.byteLength(text);
  if (bytes > maxValueBytes) {
    throw new UsageError(`The value would have ${bytes} bytes: the limit is ${maxValueBytes}`);
  }
  if (expectedVersionId === undefined) {
    const request = { name, secretString: text };
    const { arn, versionId } = await writeSecret(client, "createSecret", request, self);
    return resultOf({ name, arn, versionId, text }, "created");
  }
  const change = { name, action: "update", expectedVersionId, versions: [{ secretString: text }] };
  const [result] = (await writeSecret(client, "changeSecrets", { changes: [change] }, self))
    .results;
  return resultOf({ name, arn: result?.arn, versionId: result?.versionId, text }, "updated");
}

function resultOf(
  { name, arn, versionId = "" }: Current,
  result: "created" | "updated" | "unchanged",
): Output {
  const messages = {
    created: `Created ${name} with version ${versionId}.`,
    updated: `Stored version ${versionId} of ${name}.`,
    unchanged: `${name} is unchanged.`,
  };
  const json = { ARN: arn, Name: name, VersionId: versionId, Result: result };
  return { json, text: messages[result] };
}

async function rejectLeased(client: HoldfastClient, secretId: string): Promise<void> {
  const { leasedFailure, readProblem } = await import("../changes/read-secrets.ts");
  // The read that follows reports an error that concerns this secret.
  const leased = await describeIfAllowed(client, secretId).then(isLeased, readProblem);
  if (leased === true) throw leasedFailure(secretId);
}

async function readCurrent(client: HoldfastClient, secretId: string): Promise<Current> {
  try {
    const { name = "", arn, versionId, secretString } = await client.getSecretValue({ secretId });
    if (secretString !== undefined) return { name, arn, versionId, text: secretString };
    throw new CommandFailure("not_text", `The value of ${name} is binary`, usePut);
  } catch (error) {
    const hasNoValue = isCallError(error) && /^(label|version)_not_found$/.test(error.code);
    if (!hasNoValue) throw error;
    const { name = "", arn } = await client.describeSecret({ secretId });
    return { name, arn, versionId: "", text: "" };
  }
}

/** A missing secret is created only by name, and only if there are keys to put in it. */
async function readOrAbsent(client: HoldfastClient, id: string, keys: number): Promise<Current> {
  try {
    return await readCurrent(client, id);
  } catch (error) {
    const isMissing = isCallError(error) && error.code === "secret_not_found";
    if (!isMissing || id.startsWith("arn:") || keys === 0) throw error;
    return { name: id, versionId: undefined, text: "" };
  }
}

const usePut = `Run ${quotedCommand("secret put")} to replace the whole value.`;

function requireFields({ name, text }: Current): ReadonlyMap<string, string> {
  const fields = jsonFields(text || "{}");
  if (fields !== undefined) return fields;
  throw new CommandFailure("not_json_object", `The value of ${name} is not a JSON object`, usePut);
}
