// `holdfast list`, `export` and `diff` with --at: an environment as it was.
import type { Command } from "commander";
import { valueAsJson } from "../../base/json-value.ts";
import { oneLine } from "../../base/terminal.ts";
import { ResolveError } from "../../contract/references.ts";
import { isSameValue } from "../../contract/secret-value.ts";
import { missingNotes } from "../../features/undo/shared/change-text.ts";
import type {
  GetPastEnvironmentRequest,
  GetPastEnvironmentResponse,
  PastVariable,
} from "../../generated/public-contract.ts";
import type { DiffOptions } from "../changes/diff.ts";
import { CommandFailure } from "../core/errors.ts";
import { isoDate, printWarning, type Output } from "../core/output.ts";
import { environmentOf, labelOf, type Environment } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import type { Session } from "./session.ts";
import { aligned, shortened } from "./show.ts";

interface PastOptions {
  readonly environment?: string | undefined;
  readonly at: number;
  readonly showValues?: true;
}

export function targetOf({
  environment: { folders, definition },
}: Session): Pick<GetPastEnvironmentRequest, "name" | "folders"> {
  return definition === undefined ? { folders } : { name: folders[0] };
}

/** An environment still has a past after its definition was deleted. */
export async function openForHistory(
  requested: string | Environment | undefined,
  purpose: "read" | "write",
  self: Command,
): Promise<Session> {
  const environment = typeof requested === "object" ? requested : await environmentOf(requested);
  const definition = environment.definition && "optional";
  return openEnvironment({ ...environment, definition, isUnread: true }, purpose, self);
}

async function readPast(
  session: Session,
  view: "settings" | "values",
  at?: number,
): Promise<GetPastEnvironmentResponse> {
  const { client, fallback } = session;
  const past = await client.getPastEnvironment({ ...targetOf(session), at, view });
  return fallback === undefined ? past : { ...past, gaps: [fallback, ...past.gaps] };
}

function isAbsent({ variables, isDefined, gaps }: GetPastEnvironmentResponse): boolean {
  return variables.length + gaps.length === 0 && isDefined !== true;
}

function isRemoved({ missing }: PastVariable): boolean {
  return missing === "deleted" || missing === "purged";
}

export async function listAt(options: PastOptions, self: Command): Promise<Output> {
  const { at, showValues } = options;
  using session = await openForHistory(options.environment, "read", self);
  const past = await readPast(session, showValues ? "values" : "settings", at);
  const failed = showValues
    ? past.variables.filter((each) => each.missing && !isRemoved(each))
    : [];
  const warnings = new Set([...past.gaps, ...failed.map(({ problem }) => String(problem))]);
  for (const warning of warnings) printWarning(warning, self);
  const Variables = past.variables.map((each) => ({
    Name: String(each.name),
    Setting: each.setting !== undefined,
    Value: showValues ? each.secretString : each.setting,
    Origin: String(each.origin),
    Note: each.secretBinary ? "binary" : each.missing && missingNotes[each.missing],
  }));
  const lines = Variables.map(({ Name, Value, Origin, Note }) => [
    Name,
    Value === undefined ? "*****" : showValues ? Value : shortened(Value),
    Note === undefined ? Origin : `${Origin} (${Note})`,
  ]);
  const none = `${labelOf(session.environment)} had no variables at ${isoDate(at)}.`;
  return {
    json: { Environment: session.environment.name, At: isoDate(at), Variables },
    text: lines.length === 0 ? none : aligned(lines),
    rows: Variables.map(({ Name, Value = "*****", Origin }) => [Name, Value, Origin]),
    isFailure: warnings.size > 0 || isAbsent(past),
    isUnmatched: isAbsent(past) && session.isEmpty,
  };
}

/** Returns the JSON of each value, as a program got it. Throws unless it has them all. */
export async function readWholeAt(session: Session, at: number): Promise<Map<string, string>> {
  const past = await readPast(session, "values", at);
  if (isAbsent(past)) {
    throw new ResolveError(`There was no variable in ${labelOf(session.environment)} at that time`);
  }
  const missing = past.variables.filter((each) => each.missing !== undefined);
  if (missing.length + past.gaps.length > 0) {
    const names = missing.map(({ name }) => name).join(", ");
    const problems = new Set([...past.gaps, ...missing.map(({ problem }) => problem)]);
    throw new CommandFailure(
      "incomplete",
      `Nothing was written, because ${names === "" ? "variables may be" : `${names} would be`} missing`,
      [...problems].join(" "),
    );
  }
  return new Map(
    past.variables.map(({ name, secretString, secretBinary }) => [
      String(name),
      valueAsJson(secretString ?? Buffer.from(secretBinary ?? [])),
    ]),
  );
}

interface Difference {
  readonly Name: string;
  readonly Difference: "only left" | "only right" | "changed" | "unreadable";
  readonly Left: string | undefined;
  readonly Right: string | undefined;
  readonly Error?: string | undefined;
}

const differenceWords = {
  "only left": "removed since",
  "only right": "added since",
  changed: "changed",
  unreadable: "not compared",
};

/** The earlier time is the left side. */
export async function diffAt(
  requested: string,
  { at, showValues, exitCode }: DiffOptions & { readonly at: number },
  self: Command,
): Promise<Output> {
  using session = await openForHistory(requested, "read", self);
  const sides = [await readPast(session, "values", at), await readPast(session, "values")];
  if (sides.every(isAbsent)) {
    throw new ResolveError(`There is no variable in ${labelOf(session.environment)}`);
  }
  const gaps = new Set(sides.flatMap((each) => each.gaps));
  for (const gap of gaps) printWarning(gap, self);
  const [then, now] = sides.map(
    ({ variables }) => new Map(variables.map((each) => [each.name, each])),
  );
  const names = new Set(
    sides.flatMap(({ variables }) => variables.map(({ name }) => String(name))),
  );
  const show = (variable: PastVariable | undefined): string | undefined => {
    const bytes = variable?.secretBinary && Buffer.from(variable.secretBinary).toString("base64");
    return showValues ? (variable?.secretString ?? bytes) : variable?.setting;
  };
  const Differences = [...names].sort().flatMap((Name): Difference[] => {
    const [left, right] = [then?.get(Name), now?.get(Name)];
    const row = { Name, Left: show(left), Right: show(right) };
    if (left === undefined) return [{ ...row, Difference: "only right" }];
    if (right === undefined) return [{ ...row, Difference: "only left" }];
    const problem = left.problem ?? right.problem;
    if (problem !== undefined) return [{ ...row, Difference: "unreadable", Error: problem }];
    return isSameValue(left, right) ? [] : [{ ...row, Difference: "changed" }];
  });
  const lines = Differences.map(({ Name, Difference, Left, Right }) => [
    Name,
    Difference === "only right" ? "" : (Left ?? "*****"),
    Difference === "only left" ? "" : (Right ?? "*****"),
    differenceWords[Difference],
  ]);
  const problems = [...new Set(Differences.flatMap((row) => row.Error ?? []))].map(oneLine);
  const table = [aligned([["", isoDate(at), "now", ""], ...lines]), ...problems].join("\n");
  const none = gaps.size > 0 ? "No differences in what you may see." : "No differences.";
  return {
    json: { At: isoDate(at), Differences },
    text: lines.length === 0 ? none : table,
    rows: lines,
    isFailure: gaps.size + problems.length > 0 || (exitCode === true && lines.length > 0),
  };
}
