// `holdfast edit`: the environment as a .env file in the user's editor.
import type { Command } from "commander";
import { parseDotenv } from "../../base/dotenv.ts";
import { printErr } from "../../base/terminal.ts";
import { decodeText, readFailure, TextError } from "../../base/text-file.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { isSameContent, type Wanted } from "../../features/environments/shared/changes.ts";
import { ignoreErrorCodes } from "../../features/environments/shared/read-definitions.ts";
import {
  findLostProtection,
  prepareRename,
} from "../../features/environments/shared/carried-settings.ts";
import { clientOptionsOf } from "../core/connection.ts";
import { CommandFailure, reportFailure, SilentExit, UsageError } from "../core/errors.ts";
import { printWarning, type Output } from "../core/output.ts";
import { editBytes, wantsAnotherEdit } from "../local/editor.ts";
import { environmentOf } from "../run/project.ts";
import { DraftFile, draftIn, editableValues, editorText, type Draft } from "./draft.ts";
import { idsIn, planFor, requirePossible, save } from "./save.ts";
import { openEnvironment } from "./regions.ts";
import type { EnvironmentOptions, Session } from "./session.ts";

export async function edit(options: EnvironmentOptions, self: Command): Promise<Output> {
  const environment = await environmentOf(options.environment);
  using first = await openEnvironment(environment, "write", self);
  const file = new DraftFile(clientOptionsOf(self).endpoints, environment.folders.at(-1) ?? "");
  let draft = file.read();
  // A resumed draft may hold another person's references, so none counts as typed.
  const isResumed = draft !== undefined;
  const untyped = new Set<string>();
  const isTyped = (secretId: string): boolean => !isResumed && !untyped.has(secretId);
  for (let problem = ""; ;) {
    const base = problem === "" ? first : await first.reopened();
    base.warnOfGaps(self);
    await base.read();
    for (const id of [...editableValues(base).values()].flatMap(idsIn)) untyped.add(id);
    const bytes = await editBytes(editorText(base, draft, problem), "variables.env");
    // Also text in another encoding is worth keeping.
    const text = leniently(bytes);
    // As in Git, that is how to give up.
    if (text.trim() === "") {
      keep(file, undefined);
      throw new UsageError("Nothing was changed: the file is empty");
    }
    draft = draftIn(text, editableValues(base));
    const kept = keep(file, draft);
    try {
      const output = await store(base, bytes, { ...options, isTyped }, self);
      keep(file, undefined);
      return output;
    } catch (error) {
      const exitCode = reportFailure(error, self);
      problem = `Not saved: ${(error as Error).message}`;
      if (process.stdin.isTTY && (await wantsAnotherEdit())) continue;
      if (draft !== undefined) printErr(`${kept}\n`);
      throw new SilentExit(exitCode);
    }
  }
}

function leniently(bytes: Uint8Array): string {
  try {
    return decodeText(bytes);
  } catch {
    return decodeText(Buffer.from(Buffer.from(bytes).toString()));
  }
}

/** Returns what to tell the user if the draft is not stored in the end. */
function keep(file: DraftFile, draft: Draft | undefined): string {
  try {
    file.write(draft);
    return `Your changes are kept in "${file.path}". Edit again to go on with them, or delete that file.`;
  } catch (error) {
    return `Your changes cannot be kept in "${file.path}" (${readFailure(error)}). They were:\n${draft?.typed ?? ""}`;
  }
}

/** A colleague's change to another variable stays. One to the same variable is a conflict. */
async function store(
  base: Session,
  bytes: Uint8Array,
  options: EnvironmentOptions & { readonly isTyped: (secretId: string) => boolean },
  self: Command,
): Promise<Output> {
  const [before, after] = [editableValues(base), parsed(bytes, self)];
  const names = [...new Set([...after.keys(), ...before.keys()])];
  const changed = names.filter((name) => before.get(name) !== after.get(name));
  const latest = await base.reopened();
  // A variable that the caller can no longer see has not been removed by a colleague.
  const lost = latest.gaps().find((gap) => !base.gaps().includes(gap));
  if (lost !== undefined) throw new CommandFailure("access_denied", "Nothing was changed", lost);
  await latest.read(changed);
  const wanted = new Map<string, Wanted>();
  const conflicts: string[] = [];
  for (const name of changed) {
    const [was, now, value] = [
      base.variables.get(name),
      latest.variables.get(name),
      after.get(name),
    ];
    if (now === undefined ? value === undefined : isSameContent(now.value, value)) continue;
    const isAsBefore =
      now?.secret.versionId === was?.secret.versionId || isSameContent(now?.value, was?.value);
    if (isAsBefore) wanted.set(name, { value });
    else conflicts.push(name);
  }
  if (conflicts.length > 0) {
    throw new CommandFailure(
      "version_conflict",
      `Nothing was changed: someone else has changed ${conflicts.join(", ")} in the meantime`,
      "The next edit shows their value beside yours.",
    );
  }
  await protectRenamed(latest, wanted);
  return save(latest, await planFor(latest, wanted, options), options, self);
}

/** Unrelated variables often have one of these values. */
const commonValue = /^(?:true|false|yes|no|on|off|[01]?)$/i;

/** A variable that gets the value that another one loses is a rename. Throws `CommandFailure`. */
async function protectRenamed(session: Session, wanted: Map<string, Wanted>): Promise<void> {
  const removed = [...wanted.keys()]
    .flatMap((name) => session.variables.get(name) ?? [])
    .filter(({ name, value }) => !isSameContent(value, wanted.get(name)?.value));
  for (const [name, { value }] of wanted) {
    const former = removed.filter((each) => isSameContent(each.value, value));
    if (former.length === 0 || commonValue.test(String(value))) continue;
    const reject = (reason: string): void => {
      requirePossible(session, [{ name, action: "cannot", notes: [reason] }]);
    };
    const existing = session.variables.get(name);
    const gone = former.find((each) => wanted.get(each.name)?.value === undefined);
    if (existing?.prefix === session.home) {
      // If every variable keeps its name, as in a key rollover, the right to write is enough.
      const loss = await ignoreErrorCodes(
        gone ? [] : ["access_denied"],
        findLostProtection(session.client, existing, former),
      );
      if (loss !== undefined) {
        reject(
          `${loss}; to store it anyway, use ${quotedCommand("set", name, { environment: session.environment.name })}`,
        );
      }
      continue;
    }
    const wish = await prepareRename(session.client, former);
    if ("reason" in wish) reject(wish.reason);
    else wanted.set(name, { ...wish, value });
  }
}

/** Throws `UsageError`. */
function parsed(bytes: Uint8Array, self: Command): ReadonlyMap<string, string> {
  try {
    const { variables, notes } = parseDotenv(decodeText(bytes), "editor");
    for (const { name, detail } of notes) printWarning(`${name}: ${detail}.`, self);
    return variables;
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new UsageError(`Nothing was changed: ${error.message}`);
  }
}
