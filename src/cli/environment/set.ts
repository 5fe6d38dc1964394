// `holdfast set` and `unset`.
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { isVariableName, type Wanted } from "../../features/environments/shared/changes.ts";
import { isGuardedInEnvironment } from "../../features/environments/shared/guarded-names.ts";
import { Writer } from "../changes/writer.ts";
import { UsageError } from "../core/errors.ts";
import { promptForValues, splitAssignment } from "../core/typed-values.ts";
import { printWarning, type Output } from "../core/output.ts";
import { environmentOf } from "../run/project.ts";
import { requireOffer, sendProposal } from "./propose.ts";
import { isConflict, planFor, requirePossible, save, type SavablePlan } from "./save.ts";
import { openEnvironment } from "./regions.ts";
import type { EnvironmentOptions, Session } from "./session.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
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
  for (const [name, value] of given) {
    if (value?.startsWith("@") !== true || !existsSync(value.slice(1))) continue;
    const again = quotedCommand("set", name, { environment: options.environment });
    const advice = `For the file's content, run ${again} with the file on standard input.`;
    printWarning(`The value of ${name} begins with @, and is stored as that text. ${advice}`, self);
  }
  using session = await openEnvironment(await environmentOf(options.environment), "write", self);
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
    values.set(name, withoutFinalNewline(typed[at] ?? ""));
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

function isSkipped(name: string, { variables }: Session, { existing }: SetOptions): boolean {
  return existing === "skip" && variables.has(name);
}

function adviseOnEmptyValue({ note, expires }: SetOptions): string | undefined {
  if ((note ?? expires) === undefined) return undefined;
  return "to change only its note or expiry date, add --keep-value";
}

/** OpenSSH rejects a key that lacks its final newline, so such a key keeps it. */
function withoutFinalNewline(text: string): string {
  return text.endsWith("-----END OPENSSH PRIVATE KEY-----\n") ? text : text.replace(/\r?\n$/, "");
}

/** What is typed at the prompt must not be lost to an error that was known before. */
async function rehearse(
  session: Session,
  values: Values,
  options: SetOptions,
  self: Command,
): Promise<unknown> {
  const { steps, changes } = await planOf(session, values, options);
  requirePossible(session, steps, options);
  if (options.propose) return sendProposal(session, changes, { dryRun: true });
  // The offer follows the value, which could otherwise be pasted as the reason.
  return new Writer(session.client, self)
    .dryRun(changes)
    .catch((error: unknown) => requireOffer(error, session, changes, self));
}

/** No message quotes an argument, which may be a value. */
function requireWellFormed(
  given: readonly (readonly [string, string | undefined])[],
  bare: readonly string[],
  { generate, keepValue, note, expires }: SetOptions,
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
    "--keep-value needs --note or --expires": keepValue && (note ?? expires) === undefined,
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
    const wish = options.keepValue ? { value: undefined, keepsValue: true } : { value, isSetting };
    wanted.set(name, { ...wish, details });
  }
  const isTyped = (_id: string, name: string): boolean => options.piped?.includes(name) !== true;
  return planFor(session, wanted, { ...options, isTyped });
}

/** The values do not depend on what was there, so after a concurrent change they are set again. */
async function change(
  first: Session,
  values: Values,
  options: SetOptions & { readonly generated?: readonly string[] },
  self: Command,
): Promise<Output> {
  for (let attempt = 1; ; attempt += 1) {
    const session = attempt === 1 ? first : await first.reopened();
    const plan = await planOf(session, values, options);
    // A new guarded variable stops `run` for everyone, so that alone needs a confirmation.
    const isRisky = plan.steps.some(
      ({ name, action }) => isGuardedInEnvironment(name) && /^(?:create|restore)$/.test(action),
    );
    const replaced = findReplaced(session, options.generated ?? [], options);
    const asks = isRisky || (replaced.length > 0 && mayPrompt(self));
    warnOfExisting(
      replaced,
      [...values.keys()].filter((name) => !plan.wanted.has(name)),
      self,
    );
    try {
      return await save(session, plan, asks ? options : { ...options, yes: true }, self);
    } catch (error) {
      if (!isConflict(error) || attempt === maxAttempts) throw error;
    }
    await pause(Math.random() * 20 * attempt);
  }
}

/**
 * Returns the existing variables that `--generate` would replace. A set-up script that runs twice
 * could replace an encryption key in this way, and its data could then no longer be decrypted.
 */
function findReplaced(
  { variables }: Session,
  generated: readonly string[],
  { existing }: SetOptions,
): readonly string[] {
  return existing === undefined ? generated.filter((name) => variables.has(name)) : [];
}

function warnOfExisting(replaced: readonly string[], kept: readonly string[], self: Command): void {
  if (kept.length > 0) printWarning(`These exist, and stay as they are: ${kept.join(", ")}.`, self);
  if (replaced.length === 0) return;
  printWarning(
    `This replaces the present value of ${replaced.join(", ")}. To keep a value that exists, add --existing skip.`,
    self,
  );
}
