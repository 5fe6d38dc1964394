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
import { jsonIfAny } from "../../base/json-object.ts";
import { switchOrSmallNumber } from "../../contract/obvious-settings.ts";
import { sensitivityOf } from "../../contract/sensitive.ts";
import { partsOf } from "../../contract/value-parts.ts";
import { ResolveError } from "../../contract/references.ts";
import { isGuardedInEnvironment } from "../../features/environments/shared/guarded-names.ts";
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
/** A small number stays one with a sign, two decimals or the comma of a list, such as `-0.5,`. */
const aroundNumber = /^-|(?:\.\d{1,2})?,?$/g;

/** The runner blocks the first of these names, and sets the others again for each step. */
const ofRunner =
  /^(?:NODE_OPTIONS|GITHUB_(?:ACTION(?:S|_PATH|_REF|_REPOSITORY)?|ACTOR(?:_ID)?|(?:API|GRAPHQL|SERVER)_URL|(?:BASE|HEAD)_REF|ENV|EVENT_(?:NAME|PATH)|JOB|OUTPUT|PATH|REF(?:_NAME|_PROTECTED|_TYPE)?|REPOSITORY(?:_OWNER)?(?:_ID)?|RETENTION_DAYS|RUN_(?:ATTEMPT|ID|NUMBER)|SHA|STATE|STEP_SUMMARY|TRIGGERING_ACTOR|WORKFLOW(?:_REF|_SHA)?|WORKSPACE)|RUNNER_(?:ARCH|DEBUG|ENVIRONMENT|NAME|OS|TEMP|TOOL_CACHE|WORKSPACE))$/;
/** These hold the job's own credentials, or decide which server may receive them. */
const ofCredentials =
  /^(?:GITHUB_TOKEN|ACTIONS_(?:ID_TOKEN|RUNTIME|CACHE|RESULTS|ALLOW)_\w+|HOLDFAST_\w*|AWS_SHARED_CREDENTIALS_FILE|(?:AWS|CURL|REQUESTS)_CA_BUNDLE|SSL_CERT_(?:FILE|DIR)|SSLKEYLOGFILE|NODE_(?:EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED))$/;

interface Options {
  readonly environment?: string | undefined;
  readonly only?: readonly string[] | undefined;
  readonly except?: readonly string[] | undefined;
}

export async function exportToJob(options: Options, self: Command): Promise<Output> {
  const file = findFile();
  const environment = await environmentOf(options.environment);
  using session = await openEnvironment({ ...environment, needs: {} }, "read", self);
  const values = await readValues(session, options);
  // The runner decodes escapes such as %0A in a command.
  const masks = findMasks(session, values).map((each) => each.replaceAll("%", "%25"));
  const commands = masks.map((each) => `::add-mask::${each}\n`);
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

/** Returns every selected variable of the environment, or throws. */
async function readValues(session: Session, options: Options): Promise<Values> {
  const [only, except = []] = [options.only, options.except].map((lists) =>
    lists?.flatMap((each) => each.split(",")),
  );
  const names = (only ?? [...session.variables.keys()]).filter((each) => !except.includes(each));
  await session.read(names);
  await session.attemptUnreadable();
  const [gap] = session.gaps();
  if (gap !== undefined) throw nothingWritten(gap, "A job gets all variables or none.");
  // A misspelled name would leave nothing out.
  for (const name of except) session.require(name);
  if (names.length === 0) {
    throw new ResolveError(`There is no variable in ${labelOf(session.environment)}`);
  }
  const problems = names.flatMap((name) => findNameProblem(name) ?? []);
  if (problems.length > 0) {
    const hint = "Leave them out with --except.";
    throw nothingWritten(`These names are not allowed: ${problems.join("; ")}`, hint);
  }
  const values = new Map<string, string>();
  for (const name of new Set(names)) {
    const value = await session.tryDeliver(session.require(name));
    if (typeof value !== "string") throw nothingWritten(value.reason, `Correct ${name} first.`);
    values.set(name, value);
  }
  return values;
}

/** Windows ignores case, so `Path` would get past the environment's check of PATH. */
function findNameProblem(name: string): string | undefined {
  const upper = name.toUpperCase();
  if (ofRunner.test(upper)) return `${name} belongs to GitHub`;
  if (ofCredentials.test(upper)) return `${name} could replace or reveal the job's own credentials`;
  const isDisguised = isGuardedInEnvironment(upper) && !isGuardedInEnvironment(name);
  return isDisguised ? `${name} could load code, since Windows reads it as ${upper}` : undefined;
}

/**
 * Returns each line of each secret, and the credentials inside it such as the password of a URL. A
 * setting counts as a secret if it refers to one.
 *
 * GitHub hides a mask everywhere, and drops each output of the job that contains one. So a mask is
 * never only `}`, `true` or `8`.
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
  const lines = [...secrets, ...parts]
    .flatMap(addJsonSecrets)
    .flatMap((text) => text.split(/[\r\n]/));
  return [...new Set(lines.map((line) => line.trim()))].filter(
    (mask) =>
      /[^\s!-/:-@[-`{-~]/.test(mask) && !switchOrSmallNumber.test(mask.replace(aroundNumber, "")),
  );
}

/** A log may have JSON in any layout, so its secret strings are masked besides its lines. */
function addJsonSecrets(text: string): readonly string[] {
  if (!/^\s*[{[]/.test(text) || jsonIfAny(text) === undefined) return [text];
  const inner = partsOf(text, undefined, sensitivityOf()).filter(
    ({ value, kind }) => kind === "sensitive" && value !== text,
  );
  return [text, ...inner.flatMap(({ value }) => addJsonSecrets(value))];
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
