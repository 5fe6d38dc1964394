// Compares the states before and after a command, and lists the harm that it did not announce.
import { isDeepStrictEqual } from "node:util";
import type { Command } from "./commands.ts";
import { findRead, type Read, type State } from "./observe.ts";

export interface Change {
  readonly command: Command;
  readonly before: State;
  readonly after: State;
}

export function* findHarms(change: Change): Generator<string> {
  yield* findStoppedPrograms(change, change.before.reads);
  yield* findLostValues(change);
  yield* findLostVariables(change);
  const { command, before, after } = change;
  if (after.isSyncFailing && !before.isSyncFailing && !command.line.startsWith("sync resume")) {
    yield "The sync stops";
  }
  if (/^(access grant|token create) |--share/.test(command.line)) return;
  for (const grant of after.stored.grants) {
    const isOld = before.stored.grants.some((each) => isDeepStrictEqual(each, grant));
    if (!isOld) yield `A grant appears: ${grant.level} on ${grant.prefix} for ${grant.holder}`;
  }
}

export function* findStoppedPrograms(change: Change, reads: readonly Read[]): Generator<string> {
  const { command, before, after } = change;
  for (const read of reads) {
    const { reader, folder, isProgram, logsIn } = read;
    if (!isProgram || command.mayEnd?.(read) || command.endsTokens?.includes(reader)) continue;
    const now = findRead(after, reader, folder);
    if (now === undefined && !losesAllByName(change, read)) {
      yield `A program no longer starts: ${folder} for ${reader}`;
    }
    // A caller who names a pasted URL chooses its next value, which Holdfast cannot judge.
    const isChosen = listSources(before, folder).some((source) => {
      const url = before.stored.secrets.get(`${source}DATABASE_URL`)?.value;
      return isNamed(command, `${source}DATABASE_URL`) && !url?.includes("{{");
    });
    if (logsIn === true && now?.logsIn === false && !isChosen) {
      yield `A program no longer logs in: ${folder} for ${reader}`;
    }
  }
}

function* findLostValues({ command, before, after }: Change): Generator<string> {
  for (const [name, { value, isSetting }] of before.stored.secrets) {
    const now = after.stored.secrets.get(name)?.value;
    // A typed reference adds its declaration to the definition.
    if (now === value || (name.endsWith("/.environment") && now !== undefined)) continue;
    if (!isNamed(command, name)) yield `A value is gone that the command did not name: ${name}`;
    else if (now !== undefined && !isSetting && isEmpty(now)) yield `A secret is emptied: ${name}`;
    else if (now !== undefined && isSetting && isTyped(value) && !isTyped(now)) {
      yield `A setting loses its type: ${name} was ${value}, and is "${now}"`;
    }
  }
}

function* findLostVariables(change: Change): Generator<string> {
  const { command, before, after } = change;
  const [verb, oldName = "", newName = ""] = command.line.split(" ");
  for (const read of before.reads.filter(({ reader }) => reader === "admin")) {
    const { folder, variables } = read;
    const now = findRead(after, "admin", folder)?.variables;
    if (now === undefined) continue;
    const isProtected = before.stored.environments.get(folder)?.isProtected;
    for (const [name, value] of Object.entries(variables)) {
      if (now[name] === value) continue;
      if (verb === "rename" && (name !== oldName || now[newName] !== value)) {
        yield `A rename changes a value: ${name} of ${folder}`;
      }
      if (now[name] === undefined && !isNamedIn(change, folder, name)) {
        yield `A variable is gone that the command did not name: ${name} of ${folder}`;
      }
      // Undoing a recent addition needs no override.
      const isUndo = verb === "undo" || command.undoesAddition === true;
      if (isProtected && !isUndo && (now[name] === undefined || verb === "env")) {
        yield `A protected environment loses a value: ${name} of ${folder}`;
      }
    }
  }
}

function isNamed({ names = [] }: Command, secret: string): boolean {
  return names.some((name) => (name.endsWith("/") ? secret.startsWith(name) : secret === name));
}

/** A change of the definition names everything that the environment inherits. */
function isNamedIn({ command, before }: Change, folder: string, variable: string): boolean {
  const secrets = listSources(before, folder).map((source) => source + variable);
  return [`${folder}.environment`, ...secrets].some((secret) => isNamed(command, secret));
}

/** An environment without a variable starts nothing, but the caller has asked for that. */
function losesAllByName(change: Change, { folder, variables }: Read): boolean {
  const sources = listSources(change.after, folder);
  const isLeft = (name: string) =>
    sources.some((source) => change.after.stored.secrets.has(source + name));
  return Object.keys(variables).every((name) => !isLeft(name) && isNamedIn(change, folder, name));
}

function listSources({ stored }: State, folder: string): string[] {
  return [folder, ...(stored.environments.get(folder)?.includes ?? [])];
}

/** A secret cannot be empty, so an empty variable is stored as `{"NAME":""}`. */
function isEmpty(value: string): boolean {
  return /^\{"\w+":""\}$/.test(value);
}

function isTyped(value: string): boolean {
  return /^(\d+|true|false)$/.test(value);
}
