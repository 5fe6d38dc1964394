// `holdfast set` and `unset`.
import { findNameHazards } from "../../features/environments/shared/pasted-names.ts";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { isVariableName, type Wanted } from "../../features/environments/shared/changes.ts";
import { checkChanges } from "../changes/check.ts";
import { UsageError } from "../core/errors.ts";
import { promptForValues, splitAssignment } from "../core/typed-values.ts";
import { printWarning, type Output } from "../core/output.ts";
import { environmentOf } from "../run/project.ts";
import { requireOffer, sendProposal } from "../changes/propose.ts";
import { isConflict, planFor, requirePossible, save, type SavablePlan } from "./save.ts";
import { openEnvironment } from "./regions.ts";
import type { EnvironmentOptions, Session } from "./session.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { passHazards } from "../core/hazards.ts";
import { mayPrompt, agrees } from "../core/input.ts";

interface SetOptions extends EnvironmentOptions {
  readonly plain?: true;
  readonly generate?: true;
  readonly note?: string;
  /** The empty string removes the date. */
  readonly expires?: string;
  readonly keepValue?: true;
  readonly existing?: "skip" | "overwrite";
  /** The values of these variables came through a pipe, so someone else may have written them. */
  readonly piped?: readonly string[];
  readonly generated?: readonly string[];
}

/** Every round has a winner, so this many concurrent writers all succeed. */
const maxAttempts = 20;

export async function set(
  assignments: readonly string[],
  options: SetOptions,
  self: Command,
): Promise<Output> {
  const given = assignments.map(splitAssignment);
  const bare = given.filter(([, value]) => value === undefined).map(([name]) => name);
  requireWellFormed(given, bare, options);
  using session = await openEnvironment(await environmentOf(options.environment), "write", self);
  await passHazards([...findMistakes(session, given, options)], self);
  const prompted =
    options.generate || options.keepValue
      ? []
      : bare.filter((name) => !isSkipped(name, session, options));
  // Without --generate, the random value only stands in for the typed one during the rehearsal.
  const values = new Map(
    given.map(([name, value]) => [name, value ?? randomBytes(32).toString("hex")]),
  );
  if (prompted.length > 0) await rehearse(session, values, options, self);
  const typed = await promptForValues(prompted, adviseOnEmptyValue(options));
  for (const [at, name] of prompted.entries()) {
    values.set(name, typed[at] ?? "");
  }
  if (mayPrompt(self)) await offerReferences(session, values);
  return await change(
    prompted.length > 0 ? await session.reopened() : session,
    values,
    {
      ...options,
      generated: options.generate ? bare : [],
      piped: process.stdin.isTTY ? [] : prompted,
    },
    self,
  );
}

function* findMistakes(
  session: Session,
  given: readonly (readonly [string, string | undefined])[],
  { environment, generate, existing }: SetOptions,
): Generator<Hazard> {
  const { home, folders } = session;
  const place = { environment: home, isProtected: folders.at(-1)?.isProtected };
  // It is usual for a preview to have keys of its own.
  const mayReplace = generate && !existing && sharedFolderOf(home) === home;
  for (const [name, value] of given) {
    if (value?.startsWith("@") && existsSync(value.slice(1))) {
      const command = quotedCommand("set", name, { environment });
      yield hazard("file_name_stored", { ...place, name, command });
    } else if (value === undefined && mayReplace && session.inherits(name)) {
      yield hazard("inherited_value_replaced", { ...place, name });
    }
  }
}

/** Offers to store each `${NAME}` that names another variable as a reference to it. */
async function offerReferences({ variables }: Session, values: Map<string, string>): Promise<void> {
  const shellVariable = /\$\{(\w+)\}/g;
  for (const [name, value] of values) {
    const targets = new Set(
      Array.from(value.matchAll(shellVariable), ([written]) => written.slice(2, -1)).filter(
        (each) => each !== name && (variables.has(each) || values.has(each)),
      ),
    );
    if (targets.size === 0) continue;
    const written = Array.from(targets, (each) => `\${${each}}`).join(", ");
    if (!(await agrees(`In ${name}, store ${written} as a reference, which follows changes?`))) {
      continue;
    }
    const linked = value.replace(shellVariable, (text, target: string) =>
      targets.has(target) ? `{{holdfast:./${target}}}` : text,
    );
    values.set(name, linked);
  }
}

/**
 * By default, `--generate` keeps a value that exists. A set-up script that runs twice would
 * otherwise replace an encryption key, whose data could then no longer be decrypted.
 */
function isSkipped(name: string, session: Session, options: SetOptions): boolean {
  const current = session.variables.get(name);
  // An imported .env.example leaves an empty variable, which has no value to keep.
  const hasOwnValue = !session.inherits(name) && current?.value !== "";
  const isKept = options.generated?.includes(name) === true && hasOwnValue;
  return current !== undefined && (options.existing ? options.existing === "skip" : isKept);
}

function adviseOnEmptyValue({ note, expires }: SetOptions): string | undefined {
  if ((note ?? expires) === undefined) return undefined;
  return "to change only its note or expiry date, add --keep-value";
}

/** What is typed at the prompt must not be lost to an error that was known before. */
async function rehearse(
  session: Session,
  values: Values,
  options: SetOptions,
  self: Command,
): Promise<unknown> {
  const { steps, changes } = await planOf(session, values, options);
  requirePossible(session, steps);
  // A dry run is audited with its names, and nobody has accepted such a name yet.
  if (findNameHazards(steps).length > 0) return undefined;
  if (options.propose) return sendProposal(session, changes, { dryRun: true });
  // The offer follows the value, which could otherwise be pasted as the reason.
  return checkChanges(session.client, changes).catch((error: unknown) =>
    requireOffer(error, session, changes, self),
  );
}

/** No message quotes an argument, which may be a value. */
function requireWellFormed(
  given: readonly (readonly [string, string | undefined])[],
  bare: readonly string[],
  { generate, keepValue, note, expires, plain }: SetOptions,
): void {
  const names = given.map(([name]) => name);
  const problems = {
    [`Expected NAME=VALUE. For a secret's keys, use ${quotedCommand("secret set")}; for another folder, -e`]:
      names[0]?.includes("/") === true,
    "Expected NAME=VALUE, without spaces around the =; quote a value that has spaces":
      !names.every(isVariableName) ||
      (names.length > 1 && bare.some((name) => !/^[A-Z_][A-Z\d_]*$/.test(name))),
    "A name is given twice: set each variable once": new Set(names).size < names.length,
    "Only one value can come from a pipe: write the others as NAME=VALUE":
      bare.length > 1 && !generate && !keepValue && !process.stdin.isTTY,
    "--generate needs a name without a value": generate && bare.length === 0,
    "--keep-value needs names without a value": keepValue && bare.length < names.length,
    "--keep-value needs --note, --expires or --plain":
      keepValue && (note ?? expires ?? plain) === undefined,
  };
  const [problem] = Object.entries(problems).find(([, isFound]) => isFound) ?? [];
  if (problem !== undefined) throw new UsageError(problem);
}

export async function unset(
  names: readonly string[],
  options: SetOptions,
  self: Command,
): Promise<Output> {
  if (names.some((name) => name.includes("="))) {
    throw new UsageError("Expected names without a value");
  }
  using session = await openEnvironment(await environmentOf(options.environment), "write", self);
  const values = new Map(names.map((name) => [name, undefined]));
  return await change(session, values, options, self);
}

type Values = ReadonlyMap<string, string | undefined>;

function planOf(session: Session, values: Values, options: SetOptions): Promise<SavablePlan> {
  const isSetting = options.plain === true;
  const { note: description, expires: expiry } = options;
  const details = (description ?? expiry) === undefined ? undefined : { description, expiry };
  const wanted = new Map<string, Wanted>();
  for (const [name, value] of values) {
    if (isSkipped(name, session, options)) continue;
    const wish = options.keepValue ? { value: undefined, keepsValue: true } : { value };
    wanted.set(name, { ...wish, isSetting, details });
  }
  const isTyped = (_id: string, name: string): boolean => options.piped?.includes(name) !== true;
  return planFor(session, wanted, { ...options, isTyped });
}

/** The values do not depend on what was there, so after a concurrent change they are set again. */
async function change(
  first: Session,
  values: Values,
  options: SetOptions,
  self: Command,
): Promise<Output> {
  for (let attempt = 1; ; attempt += 1) {
    const session = attempt === 1 ? first : await first.reopened();
    await session.read(options.generated?.filter((name) => !session.inherits(name)) ?? []);
    const plan = await planOf(session, values, options);
    const kept = [...values.keys()].filter((name) => !plan.wanted.has(name)).join(", ");
    if (kept !== "") {
      const advice = options.existing ? "" : " To replace them, add --existing overwrite.";
      printWarning(`These exist, and stay as they are: ${kept}.${advice}`, self);
    }
    try {
      return await save(session, plan, { ...options, yes: true }, self);
    } catch (error) {
      if (!isConflict(error) || attempt === maxAttempts) throw error;
    }
    await pause(Math.random() * 20 * attempt);
  }
}
