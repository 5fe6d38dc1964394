// `holdfast promote`, and `holdfast diff` of two environments.
import type { Command } from "commander";
import { textOf } from "../../base/bytes.ts";
import {
  isSameContent,
  type Step,
  type Wanted,
} from "../../features/environments/shared/changes.ts";
import { referencesInto } from "../../features/environments/shared/links.ts";
import { preparePromotion } from "../../features/environments/shared/promotion.ts";
import {
  isSetting,
  formatOrigin,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import type { DiffOptions } from "../changes/diff.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { printWarning, type Output } from "../core/output.ts";
import { referenceTo } from "../../features/environments/shared/binding.ts";
import { setupAdvice } from "../run/listed-variables.ts";
import { environmentOf, labelOf } from "../run/project.ts";
import { planFor, planOfPossible, requirePossible, save, type Wishes } from "./save.ts";
import { openEnvironment } from "./regions.ts";
import type { EnvironmentOptions, Session } from "./session.ts";
import { aligned } from "./show.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { formatList } from "../../features/environments/shared/effect-findings.ts";
import { isProduction } from "../../features/environments/shared/stages.ts";
import { folderOf } from "../../contract/references.ts";
import { oneLine } from "../../base/terminal.ts";

type Pair = readonly [string, string];

export async function promote(
  [from, to]: Pair,
  names: readonly string[],
  options: EnvironmentOptions,
  self: Command,
): Promise<Output> {
  const [origin, destination] = [await environmentOf(from), await environmentOf(to)];
  using target = await openEnvironment(destination, "write", self);
  using source = await openEnvironment(origin, "read", self, "read");
  requireSeparate(source, target);
  const isPartial = source.warnOfGaps(self);
  // A variable that the caller cannot see is not missing.
  if (names.length === 0 && (isPartial || (target.variables.size > 0 && target.warnOfGaps(self)))) {
    throw new CommandFailure(
      "variable_not_found",
      `Nothing was changed: some variables could not be read, so it is not known which are missing from ${destination.name}`,
      "Name the variables to promote in the command.",
    );
  }
  if (source.variables.size === 0) throw empty(labelOf(origin), origin.name);
  const missing = [...source.variables.keys()].filter((name) => !target.variables.has(name));
  const chosen = names.length > 0 ? names : missing.filter((name) => !source.inherits(name));
  const { wanted, refused } = await copiesOf(source, chosen);
  for (const name of names.length > 0 ? wanted.keys() : missing) {
    for (const warning of warningsOn(source.require(name), source, target)) {
      printWarning(warning, self);
    }
  }
  if (names.length > 0) {
    requirePossible(target, refused);
    return await save(target, await planFor(target, wanted, options), options, self);
  }
  const { plan, skipped } = await planOfPossible(target, wanted, options);
  const left = [...refused, ...skipped];
  const output = await save(
    target,
    plan,
    { ...options, skipped: left, hazards: findUnnamedSecrets(target, plan.steps) },
    self,
  );
  if (missing.length === 0) {
    const advice = `To replace a value, name its variable; ${quotedCommand("diff", from, to)} shows those that differ.`;
    printWarning(`${destination.name} has every variable of ${origin.name}. ${advice}`, self);
  }
  return { ...output, isFailure: left.length > 0 };
}

/** A developer's test key must not become production's key because production lacked one. */
function findUnnamedSecrets(target: Session, steps: readonly Step[]): Hazard[] {
  const { home, folders, isBareFolder } = target;
  // The first write defines a production, and protects it.
  const isProtected = isBareFolder ? isProduction(home) : folders.at(-1)?.isProtected === true;
  const names = steps.filter(({ isSetting: isPlain }) => !isPlain).map(({ name }) => name);
  if (!isProtected || names.length === 0) return [];
  const facts = { environment: home, isProtected, names: formatList(names) };
  return [hazard("secret_promoted_unnamed", facts)];
}

/** A folder with a definition is no part of a defined environment around it. */
function requireSeparate(source: Session, target: Session): void {
  const overlaps =
    source.definition && target.definition
      ? source.home === target.home
      : target.home.startsWith(source.home) || source.home.startsWith(target.home);
  if (!overlaps) return;
  throw new UsageError("Cannot promote: the folders are the same, or one lies inside the other");
}

async function copiesOf(
  source: Session,
  names: readonly string[],
): Promise<{ readonly wanted: Wishes; readonly refused: readonly Step[] }> {
  await source.read(names.filter((name) => !source.inherits(name)));
  const [wanted, refused] = [new Map<string, Wanted>(), [] as Step[]];
  for (const variable of names.map((name) => source.require(name))) {
    const { name, secret } = variable;
    referenceTo(variable);
    // For the server's own error, which says how to get access.
    if (source.unreadable.has(secret.name)) await source.deliver(variable);
    const wish = source.inherits(name)
      ? { reason: notOwn(variable) }
      : preparePromotion(variable, source.folders);
    if ("reason" in wish) refused.push({ name, action: "cannot", notes: [wish.reason] });
    else wanted.set(name, wish);
  }
  return { wanted, refused };
}

function notOwn(variable: Variable): string {
  return `it is inherited from ${formatOrigin(variable)}, and a promotion copies only an environment's own variables`;
}

/** What the source's other folders mean for the promotion of this variable. */
function warningsOn(variable: Variable, source: Session, target: Session): readonly string[] {
  const { name, value } = variable;
  if (source.inherits(name)) return [`${name} is left out: ${notOwn(variable)}.`];
  if (source.definition !== undefined) return [];
  const kept = source.folders
    .slice(0, -1)
    .filter(({ prefix }) => !target.folders.some((each) => each.prefix === prefix))
    .flatMap(({ prefix }) => (typeof value === "string" ? referencesInto(value, prefix) : []));
  return [
    variable.prefix !== source.home &&
      `${name} comes from ${formatOrigin(variable)}. A copy in ${target.home} hides the value of any shared folder.`,
    kept.length > 0 &&
      `In ${target.environment.name}, ${name} would still refer to ${kept.join(", ")}.`,
  ].flatMap((warning) => (warning === false ? [] : `${warning} ${setupAdvice}`));
}

function empty(label: string, environment: string): CommandFailure {
  const hint = `Add some with ${quotedCommand("import", "FILE", { environment })} or ${quotedCommand("set", "NAME", { environment })}.`;
  return new CommandFailure("variable_not_found", `There is no variable in ${label}`, hint);
}

interface Difference {
  readonly Name: string;
  readonly Difference: "only left" | "only right" | "changed" | "unreadable";
  /** The two have the same text, and differ in what it refers to. */
  readonly ByReference?: true | undefined;
  readonly Left?: string | undefined;
  readonly Right?: string | undefined;
  readonly Error?: string | undefined;
}

/** Compares what programs would get. A variable that only one side has need not be read. */
export async function diffEnvironments(
  pair: Pair,
  { showValues, exitCode }: DiffOptions,
  self: Command,
): Promise<Output> {
  const [one, other] = [await environmentOf(pair[0]), await environmentOf(pair[1])];
  using first = await openEnvironment(one, "read", self, "read");
  using second = await openEnvironment(other, "read", self, "read");
  const sides = [first, second];
  const isPartial = sides.filter((side) => side.warnOfGaps(self)).length > 0;
  const names = [...new Set(sides.flatMap(({ variables }) => [...variables.keys()]))].sort();
  if (names.length === 0) throw empty(`${labelOf(one)} or ${labelOf(other)}`, one.name);
  const isRead = (name: string): boolean => {
    const found = sides.flatMap(({ variables }) => variables.get(name) ?? []);
    return showValues === true || found.length === 2 || found.some(isSetting);
  };
  for (const side of sides) await side.read(names.filter(isRead));
  const Differences: Difference[] = [];
  for (const name of names) {
    const [left, right] = await Promise.all(sides.map((side) => cellOf(side, name, showValues)));
    Differences.push(...differenceOf(name, left, right));
  }
  // Someone who may only list an environment asks which names differ, and gets that answer.
  const isAnswered = (row: Difference): boolean => !showValues && deniedSecret(row) !== undefined;
  const hasErrors = Differences.some((row) => row.Error !== undefined && !isAnswered(row));
  const none = isPartial ? "No differences in what you may see." : "No differences.";
  return {
    json: { Differences },
    text: Differences.length === 0 ? none : tableOf(Differences, [one.name, other.name]),
    rows: linesOf(Differences, [one.name, other.name]),
    isFailure: hasErrors || isPartial || (exitCode === true && Differences.length > 0),
  };
}

interface Cell {
  readonly variable: Variable;
  readonly value?: Uint8Array;
  readonly shown?: string | undefined;
  readonly reason?: string;
}

async function cellOf(side: Session, name: string, showValues?: true): Promise<Cell | undefined> {
  const variable = side.variables.get(name);
  if (variable === undefined) return undefined;
  if (variable.value === undefined && !side.unreadable.has(variable.secret.name)) {
    return { variable };
  }
  const value = await side.outcome(variable);
  if ("reason" in value) return { variable, reason: value.reason };
  if (showValues) return { variable, value, shown: textOf(value) ?? value.toString("base64") };
  // Unresolved, because a setting may refer to a secret.
  const isShown = isSetting(variable) && typeof variable.value === "string";
  return { variable, value, shown: isShown ? variable.value : undefined };
}

function differenceOf(Name: string, left?: Cell, right?: Cell): Difference[] {
  const row = { Name, Left: left?.shown, Right: right?.shown };
  if (left === undefined) return [{ ...row, Difference: "only right" }];
  if (right === undefined) return [{ ...row, Difference: "only left" }];
  const reason = left.reason ?? right.reason;
  if (reason !== undefined) return [{ ...row, Difference: "unreadable", Error: reason }];
  if (isSameContent(left.value, right.value)) return [];
  const ByReference = isSameContent(left.variable.value, right.variable.value) || undefined;
  return [{ ...row, Difference: "changed", ByReference }];
}

function linesOf(rows: readonly Difference[], [one, other]: Pair): string[][] {
  const words = {
    "only left": `only in ${one}`,
    "only right": `only in ${other}`,
    changed: "differs",
    unreadable: "not compared",
  };
  return rows.map(({ Name, Difference, ByReference, Left, Right }) => [
    Name,
    Difference === "only right" ? "" : (Left ?? "*****"),
    Difference === "only left" ? "" : (Right ?? "*****"),
    ByReference ? "differs in what it refers to" : words[Difference],
  ]);
}

/** If a row was not compared because the caller may not read a secret, returns the secret. */
function deniedSecret({ Error = "" }: Difference): string | undefined {
  return /^You may not read (\S+)\.$/.exec(Error)?.[1];
}

/** The variables that the caller may not read are only counted, since they may be all of them. */
function tableOf(rows: readonly Difference[], pair: Pair): string {
  const shown = rows.filter((row) => deniedSecret(row) === undefined);
  const denied = rows.flatMap((row) => deniedSecret(row) ?? []);
  const reasons = [
    ...shown.flatMap(({ Name, Error }) =>
      Error === undefined ? [] : oneLine(`${Name}: ${Error}`),
    ),
    ...Array.from(
      Map.groupBy(denied, folderOf),
      ([folder, { length }]) =>
        `You may not read the values in ${folder}, so ${length} ${length === 1 ? "was" : "were"} not compared.`,
    ),
  ];
  const table =
    shown.length === 0
      ? "Both have the same names."
      : aligned([["", ...pair, ""], ...linesOf(shown, pair)]);
  return [table, ...(reasons.length > 0 ? ["", ...reasons] : [])].join("\n");
}
