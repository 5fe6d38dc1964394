// `holdfast export --github-env`: gives an environment's variables to the later steps of a job.
//
// GitHub's runner reads two things that a step writes. It runs each line of the step's output that
// has the form of a workflow command, such as `::add-mask::VALUE`. After the step, it reads the
// file that GITHUB_ENV names, in which `NAME<<DELIMITER` begins a value that lasts until a line
// equals the delimiter. Anyone who may write one variable chooses its value, so a value must never
// be able to end its command or its block.
import { randomUUID } from "node:crypto";
import { appendFileSync, fstatSync, statSync, truncateSync, type Stats } from "node:fs";
import type { Command } from "commander";
import { printValue } from "../../base/terminal.ts";
import { readFailure } from "../../base/text-file.ts";
import { ResolveError } from "../../contract/references.ts";
import {
  describeWhatItControls,
  isReservedInProject,
} from "../../features/environments/shared/guarded-names.ts";
import { isSetting } from "../../features/environments/shared/variables.ts";
import { attempt } from "../core/attempt.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { type Output } from "../core/output.ts";
import { environmentOf, labelOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import type { Session } from "./session.ts";

type Values = ReadonlyMap<string, string>;

/** Masking a shorter part of a value, such as `true` in JSON, would ruin the log. */
const minPartBytes = 6;

export async function exportToJob(requested: string | undefined, self: Command): Promise<Output> {
  const file = findFile();
  const environment = await environmentOf(requested);
  using session = await openEnvironment({ ...environment, needs: {} }, "read", self);
  const values = await readValues(session);
  const commands = findMasks(session, values).map((each) => `::add-mask::${escapeData(each)}\n`);
  if ((await printValue(commands.join(""))) === "closed") {
    throw nothingWritten("The values could not be masked", "Do not redirect the output.");
  }
  appendWhole(file, formatBlocks(values));
  const count = `${values.size} variable${values.size === 1 ? "" : "s"}`;
  return {
    json: { Environment: environment.name, Variables: [...values.keys()] },
    text: `The later steps of this job get ${count} of ${labelOf(environment)}.`,
  };
}

/** Throws `UsageError`. */
function findFile(): string {
  const file = process.env["GITHUB_ENV"] ?? "";
  const found = attempt(() => statSync(file));
  if (found?.isFile() !== true) {
    throw new UsageError("--github-env works only in GitHub Actions, where GITHUB_ENV is a file");
  }
  // With `>> "$GITHUB_ENV"`, the runner would mask nothing and read the values as assignments.
  const isOutput = ({ dev, ino }: Stats): boolean => dev === found.dev && ino === found.ino;
  if (attempt(() => isOutput(fstatSync(1))) === true) {
    throw new UsageError("--github-env writes to GITHUB_ENV itself: do not redirect the output");
  }
  return file;
}

/** Returns every variable of the environment, or throws. */
async function readValues(session: Session): Promise<Values> {
  await session.read();
  await session.attemptUnreadable();
  const [gap] = session.gaps();
  if (gap !== undefined) throw nothingWritten(gap, "A job gets all variables or none.");
  if (session.variables.size === 0) {
    throw new ResolveError(`There is no variable in ${labelOf(session.environment)}`);
  }
  const problems = [...session.variables.keys()].flatMap((name) => findNameProblem(name) ?? []);
  if (problems.length > 0) {
    const hint = "Remove them from the environment, and set them in the workflow.";
    throw nothingWritten(`These names are not allowed: ${problems.join("; ")}`, hint);
  }
  const values = new Map<string, string>();
  for (const [name, variable] of session.variables) {
    const value = await session.tryDeliver(variable);
    if (typeof value !== "string") throw nothingWritten(value.reason, `Correct ${name} first.`);
    values.set(name, value);
  }
  return values;
}

/** The runner ignores case where it blocks a name, and on Windows everywhere. */
function findNameProblem(name: string): string | undefined {
  const upper = name.toUpperCase();
  if (/^(?:GITHUB|RUNNER|ACTIONS)_/.test(upper)) return `${name} belongs to GitHub`;
  if (!isReservedInProject(upper)) return undefined;
  return `${name} controls ${describeWhatItControls(upper)}`;
}

/**
 * Returns each secret value however short it is, the credentials inside it such as the password of
 * a URL, and each line of these. A setting counts as a secret if it contains one.
 */
function findMasks({ variables, resolver }: Session, values: Values): readonly string[] {
  const revealed = [...resolver.revealed].filter((part) => part !== "");
  const secrets = [...values].flatMap(([name, value]) => {
    const variable = variables.get(name);
    const isPlain = variable !== undefined && isSetting(variable);
    const isResolved = variable?.value !== value;
    const hasSecret = !isPlain || (isResolved && revealed.some((part) => value.includes(part)));
    return hasSecret ? [value] : [];
  });
  const parts = revealed.filter((part) => Buffer.byteLength(part) >= minPartBytes);
  const masks = [...secrets, ...parts].flatMap((text) => [
    text,
    ...text.split(/[\r\n]/).map((line) => line.trim()),
  ]);
  return [...new Set(masks)].filter((mask) => mask.trim() !== "");
}

/** The runner ends a line at either character, and decodes exactly these three escapes. */
function escapeData(text: string): string {
  return text.replaceAll("%", "%25").replaceAll("\r", "%0D").replaceAll("\n", "%0A");
}

/**
 * The delimiter is generated after the values were read, so none can contain it. The first line
 * feed ends a line that an earlier command of the step has left open, which would otherwise swallow
 * the first block's heading and turn the lines of its value into assignments.
 */
function formatBlocks(values: Values): string {
  const delimiter = `holdfast-${randomUUID()}`;
  const blocks = Array.from(
    values,
    ([name, value]) => `${name}<<${delimiter}\n${value}\n${delimiter}\n`,
  );
  return `\n${blocks.join("")}`;
}

/** The runner reads the file after a failed step too, so a part must not stay in it. */
function appendWhole(file: string, text: string): void {
  const { size } = statSync(file);
  try {
    appendFileSync(file, text);
  } catch (error) {
    attempt(() => {
      truncateSync(file, size);
    });
    throw nothingWritten(`Cannot write to GITHUB_ENV: ${readFailure(error)}`, "Check the runner.");
  }
}

function nothingWritten(reason: string, hint: string): CommandFailure {
  return new CommandFailure("incomplete", `Nothing was written. ${reason}`, hint);
}
