// `holdfast set` and `unset`.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { isVariableName, type Wanted } from "../../contract/environment/changes.ts";
import { isGuardedInEnvironment } from "../../contract/environment/guarded-names.ts";
import { applyChanges } from "../core/batches.ts";
import { UsageError } from "../core/errors.ts";
import { promptForValues, splitAssignment } from "../core/typed-values.ts";
import type { Output } from "../core/output.ts";
import { environmentOf, type Environment } from "../run/project.ts";
import { isConflict, planFor, requirePossible, save } from "./save.ts";
import { connectToOneRegion, Session, type EnvironmentOptions } from "./session.ts";

/** Every round has a winner, so this many concurrent writers all succeed. */
const maxAttempts = 20;

export async function set(
  assignments: readonly string[],
  options: EnvironmentOptions,
  self: Command,
): Promise<Output> {
  const given = assignments.map(splitAssignment);
  const prompted = given.filter(([, value]) => value === undefined).map(([name]) => name);
  requireWellFormed(given, prompted);
  const environment = await environmentOf(options.environment);
  using client = await connectToOneRegion(self);
  const values = new Map(given.map(([name, value]) => [name, value ?? crypto.randomUUID()]));
  if (prompted.length > 0) {
    // What is typed at the prompt must not be lost to an error that was known before.
    const session = await Session.open(client, environment);
    const plan = await planFor(session, wishesFor(values, session));
    requirePossible(session, plan.steps);
    await applyChanges(client, plan.changes, { dryRun: true });
  }
  const typed = await promptForValues(prompted);
  for (const [at, name] of prompted.entries()) {
    values.set(name, typed[at]?.replace(/\r?\n$/, "") ?? "");
  }
  return await change({ client, environment }, values, options, self);
}

/** No message quotes an argument, which may be a value. */
function requireWellFormed(
  given: readonly (readonly [string, string | undefined])[],
  prompted: readonly string[],
): void {
  const names = given.map(([name]) => name);
  const problems = {
    'Expected NAME=VALUE. For a secret\'s keys, use "holdfast secret set"; for another folder, -e':
      names[0]?.includes("/") === true,
    "Expected NAME=VALUE, without spaces around the =; quote a value that has spaces":
      !names.every(isVariableName) ||
      (names.length > 1 && prompted.some((name) => !/^[A-Z_][A-Z\d_]*$/.test(name))),
    "A name is given twice: set each variable once": new Set(names).size < names.length,
    "Only one value can come from a pipe: write the others as NAME=VALUE":
      prompted.length > 1 && !process.stdin.isTTY,
  };
  const [problem] = Object.entries(problems).find(([, isFound]) => isFound) ?? [];
  if (problem !== undefined) throw new UsageError(problem);
}

export async function unset(
  names: readonly string[],
  options: EnvironmentOptions,
  self: Command,
): Promise<Output> {
  if (names.some((name) => name.includes("="))) {
    throw new UsageError("Expected names without a value");
  }
  const environment = await environmentOf(options.environment);
  using client = await connectToOneRegion(self);
  const values = new Map(names.map((name) => [name, undefined]));
  return await change({ client, environment }, values, options, self);
}

type Values = ReadonlyMap<string, string | undefined>;

function wishesFor(values: Values, { variables }: Session): Map<string, Wanted> {
  return new Map(
    Array.from(values, ([name, value]) => {
      const [, other = ""] = /\$\{(\w+)\}/.exec(value ?? "") ?? [];
      const note = `\${${other}} stays text; a reference is written {{holdfast:./${other}}}`;
      return [name, { value, notes: variables.has(other) || values.has(other) ? [note] : [] }];
    }),
  );
}

/** The values do not depend on what was there, so after a concurrent change they are set again. */
async function change(
  { client, environment }: { readonly client: HoldfastClient; readonly environment: Environment },
  values: Values,
  options: EnvironmentOptions,
  self: Command,
): Promise<Output> {
  for (let attempt = 1; ; attempt += 1) {
    const session = await Session.open(client, environment);
    const plan = await planFor(session, wishesFor(values, session));
    // A new guarded variable stops `run` for everyone, so that alone needs a confirmation.
    const isRisky = plan.steps.some(
      ({ name, action }) => isGuardedInEnvironment(name) && /^(?:create|restore)$/.test(action),
    );
    try {
      return await save(session, plan, isRisky ? options : { ...options, yes: true }, self);
    } catch (error) {
      if (!isConflict(error) || attempt === maxAttempts) throw error;
    }
    await pause(Math.random() * 20 * attempt);
  }
}
