// How a command fails: one line, of text or JSON, that says what failed and what to do, and an
// exit code. A denial says what to do in a short line of its own, before the details.
import type { Command } from "commander";
import { withoutArgumentValues } from "../../base/usage-text.ts";
import {
  oneLine,
  printErr,
  printEscaped,
  styled,
  withoutCredentials,
} from "../../base/terminal.ts";
import { durationOf } from "../../base/time-text.ts";
import type { CallErrorCode, HoldfastError } from "../../client/call-errors.ts";
import { prefixAdvice } from "../../contract/name-prefix.ts";
import { splitDenial } from "../../contract/denial-remedy.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { findNeededLevel } from "./needed-level.ts";

export const exitCodes = {
  success: 0,
  failure: 1,
  usage: 2,
  unreachable: 3,
  /** A leaver's access has ended, but credentials must be replaced. */
  openChecklist: 4,
} as const;

/** The command line or an input is invalid. The message says what was expected. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** A failure on this machine. */
export abstract class CommandError extends Error {
  readonly exitCode: number = exitCodes.failure;
  /** The `Code` of the error in JSON. */
  readonly code: string = "command_failed";
  /** A message that says what to do next. */
  abstract readonly hint: string;
}

/** A command's own check failed: a `CommandError` without a class of its own. */
export class CommandFailure extends CommandError {
  override readonly name = "CommandFailure";
  override readonly code: string;
  readonly hint: string;

  constructor(code: string, message: string, hint: string) {
    super(message);
    this.code = code;
    this.hint = hint;
  }
}

/** Refuses a change for its hazards. The text has one of `lines` for each, and then the hint. */
export class HazardError extends CommandFailure {
  readonly hazards: readonly Hazard[];
  readonly lines: readonly string[];

  constructor(hazards: readonly [Hazard, ...Hazard[]], lines: readonly string[], hint: string) {
    super(hazards[0].code, `Nothing was changed. ${lines.join(" ")}`, hint);
    this.hazards = hazards;
    this.lines = lines;
  }
}

/** Ends the command with an exit code, after it has printed everything there is to say. */
export class SilentExit extends Error {
  override readonly name = "SilentExit";
  readonly exitCode: number;
  /** The result may be short because a name matches nothing. */
  readonly isUnmatched: boolean;

  constructor(exitCode: number, { isUnmatched = false } = {}) {
    super(`Exit code ${exitCode}`);
    this.exitCode = exitCode;
    this.isUnmatched = isUnmatched;
  }
}

/** Compares the name, because importing the class would load grpc-js for every command. */
export function isCallError(error: unknown): error is HoldfastError {
  return error instanceof Error && error.name === "HoldfastError";
}

/** For a check that the caller need not be allowed to make. Undefined if it is denied. */
export function unlessDenied<Result>(call: Promise<Result>): Promise<Result | undefined> {
  return call.catch((error: unknown) => {
    if (isCallError(error) && error.code === "access_denied") return undefined;
    throw error;
  });
}

/** A HOLDFAST_… variable, or the flag that overrides it, is missing or invalid. */
export function isSettingsError(error: unknown): error is Error {
  return error instanceof Error && error.name === "SettingsError";
}

const members = `Run ${quotedCommand("cluster members")} to see`;
const validate = `Run ${quotedCommand("access policy lint", "FILE")} for details.`;

const hints: Partial<Record<CallErrorCode, string>> = {
  secret_not_found: `Run ${quotedCommand("secret list")} to see the secrets.`,
  version_not_found: `Run ${quotedCommand("secret versions", "SECRET", { all: true })} to see the versions.`,
  label_not_found: `Run ${quotedCommand("secret versions", "SECRET")} to see the labels.`,
  label_holder_required: `Run ${quotedCommand("secret versions", "SECRET")} to see which version has the label.`,
  secret_exists: `Run ${quotedCommand("secret put")} to add a version to it.`,
  secret_name_scheduled: `Run ${quotedCommand("secret restore")} to bring that secret back, or ${quotedCommand("secret delete", "SECRET", { permanently: true })} to free its name.`,
  secret_deleted: `Run ${quotedCommand("secret restore")} to cancel the deletion.`,
  secret_already_deleted: `Run ${quotedCommand("secret delete", "SECRET", { permanently: true })} to end its recovery window.`,
  secret_has_orphans: `Run ${quotedCommand("region orphans list")} to see them.`,
  environments_broken: "Correct that first, or add --force.",
  proposal_not_found: `Run ${quotedCommand("proposal list", { all: true })} to see the proposals. A failover cancels the pending ones: propose the change again.`,
  policy_malformed: validate,
  policy_too_broad: validate,
  rotation_not_configured: `Run ${quotedCommand("secret rotate", "SECRET", { function: "FUNCTION" })} to configure it. If this secret refers to a rotated login, run the command on that login, which ${quotedCommand("rotation list")} shows.`,
  rotation_unfinished: `Run ${quotedCommand("rotation show", "SECRET")} to see why. If the target still has the old value, ${quotedCommand("rotation abandon", "SECRET")} ends that rotation.`,
  rotation_not_relinked: `Run ${quotedCommand("region status")} to see which region is missing. If you know that none has taken the secret over, add --force.`,
  selection_empty: prefixAdvice,
  region_unknown: `Run ${quotedCommand("region status")} to see the linked regions.`,
  unknown_operation: `The server may run an earlier release than this command needs. Run ${quotedCommand("status")} to see its version.`,
  server_too_old: `Run ${quotedCommand("status")} to see each node's version, and read docs/operate/upgrades.md.`,
  unknown_node: `${members} the members.`,
  node_id_used: `${members} the IDs in use. The ID of a removed node cannot be reused.`,
  not_a_learner: `${members} the voters and learners.`,
  not_a_voter: `${members} the voters and learners.`,
  learner_behind: `${members} its progress.`,
  membership_changing: `${members} the change in progress.`,
  transfer_failed: `${members} the leader and the active members.`,
  missing_authentication: "Provide an access token in HOLDFAST_TOKEN or --token-file.",
  unrecognized_client: `The token may have expired or been revoked. Sign in again with ${quotedCommand("login")}, or provide a valid token in HOLDFAST_TOKEN or --token-file.`,
  credentials_expired: `Sign in again with ${quotedCommand("login")}, or get a new token. An owner renews a service token with ${quotedCommand("token renew", "NAME")}.`,
  unreachable:
    "Check HOLDFAST_ENDPOINT or --endpoint, and HOLDFAST_CA_FILE. After a failover, sign in to the region that took over. To outlast the loss of a node, list all nodes, separated by commas.",
};

/** For a denial: what a command has found to work, which goes before the server's advice. */
export const firstRemedies = new WeakMap<Error, string>();

/** Replaces the hint for an error's code, where that does not fit the caller. */
export const ownHints = new WeakMap<Error, string>();

/** As `--output json` prints it. */
interface Failure {
  readonly Code: string;
  readonly Message: string;
  readonly Hint: string;
  readonly ExitCode: number;
  /** The name of the AWS exception. */
  readonly Type?: string;
  readonly RequestId?: string | undefined;
  readonly DecisionId?: string | undefined;
  /** The codes of all hazards for which a change was refused. */
  readonly Hazards?: readonly string[];
}

/** Whether the cause may be a name that matches nothing. */
export function mayBeMistyped(error: unknown): boolean {
  if (error instanceof SilentExit) return error.isUnmatched;
  if (isCallError(error)) {
    if (["environments_broken", "sync_rejected"].includes(error.code)) return true;
    // As on AWS, a role that does not exist is one that the caller may not assume.
    if (error.code === "access_denied") return error.denial?.action === "sts:AssumeRole";
    return /NotFound|NoSuchEntity|InvalidParameter|MalformedPolicy/.test(error.awsType);
  }
  if (error instanceof HazardError) {
    return error.hazards.some(({ code }) => /^(?:folder_unknown|environments_broken)$/.test(code));
  }
  if (error instanceof CommandError) return error.exitCode === exitCodes.failure;
  return error instanceof Error && error.name === "ResolveError";
}

/**
 * Prints the error and returns the exit code. A bug is rethrown, so that its stack is shown.
 * In the text of a denial, `headline` takes the place of "Access denied" and of `advice`.
 */
export function reportFailure(
  error: unknown,
  command: Command,
  advice = "",
  headline?: string,
): number {
  if (error instanceof SilentExit) {
    if (advice !== "") printAdvice(advice, command);
    return error.exitCode;
  }
  const general = failureOf(error, command);
  // Advice about the very name is better than the hint to list all secrets.
  const isAdvised = advice !== "" && general.Hint === hints.secret_not_found;
  const plain = isAdvised ? { ...general, Hint: "" } : general;
  const failure = { ...plain, Hint: `${advice} ${plain.Hint}`.trim() };
  const message = withoutCredentials(failure.Message.replaceAll("\n", " ")).replace(
    /(?<![.?])$/,
    ".",
  );
  const withRemedy = (rest: string): string =>
    [firstRemedies.get(error as Error) ?? [], rest].flat().join(" ");
  if (command.optsWithGlobals()["output"] === "json") {
    const Hint = withRemedy(failure.Hint);
    printErr(`${JSON.stringify({ Error: { ...failure, Message: message, Hint } })}\n`);
  } else if (error instanceof HazardError) {
    const lines = `Nothing was changed. ${error.lines.map(oneLine).join("\n")}`;
    const what = styled("stderr", "red", withoutCredentials(lines));
    void printEscaped("stderr", `${what}\n${oneLine(withRemedy(failure.Hint))}\n`);
  } else {
    // A denial's hint already has its decision ID, which is enough to find it in the audit log.
    const request =
      !failure.DecisionId && failure.RequestId ? `, request ${failure.RequestId}` : "";
    const type = failure.Type === undefined ? "" : ` (${failure.Type}${request})`;
    const cause = isCallError(error) ? error.denial : undefined;
    const denial = splitDenial(failure.Code, message, cause, findNeededLevel(command, cause));
    const lead = denial
      ? `${headline ?? "Access denied."} ${findTokenRemedy(error) ?? withRemedy(denial.remedy)}`
      : [headline ?? [], message].flat().join(" ");
    const what = styled("stderr", "red", oneLine(lead));
    const { Hint } = headline === undefined ? failure : plain;
    const rest = oneLine(`${denial?.details ?? ""} ${Hint}${type}`).trimStart();
    void printEscaped("stderr", `${what}${denial ? "\n" : " "}${rest}\n`);
  }
  return failure.ExitCode;
}

function printAdvice(advice: string, command: Command): void {
  const isJson = command.optsWithGlobals()["output"] === "json";
  printErr(`${isJson ? JSON.stringify({ Warning: advice }) : oneLine(advice)}\n`);
}

/** The general advice for a service token is to give up, so a specific remedy takes its place. */
function findTokenRemedy(error: unknown): string | undefined {
  const isToken = isCallError(error) && error.denial?.tokenHas !== undefined;
  return isToken ? firstRemedies.get(error) : undefined;
}

/** For a failure that a later version of the command might not have. */
export interface UpdateAdvice {
  readonly advice: string;
  /** The shell command that installs the server's version. */
  readonly line?: string;
}

/** In text, the line stands alone below the error, so that it is easy to copy. */
export function reportOutdated(error: unknown, command: Command, update: UpdateAdvice): number {
  const { advice, line = [] } = update;
  if (command.optsWithGlobals()["output"] === "json") {
    return reportFailure(error, command, [advice, line].flat().join(" "));
  }
  const exitCode = reportFailure(error, command);
  printErr(`${[advice, line].flat().join("\n  ")}\n`);
  return exitCode;
}

/** Codes for errors of lower layers, whose messages need no hint. */
const codesByName: Readonly<Record<string, string>> = {
  ResolveError: "unresolved",
  OutputError: "command_failed",
  UnpackError: "command_failed",
};

function failureOf(error: unknown, command: Command): Failure {
  if (error instanceof CommandError) {
    const Code = error.exitCode === exitCodes.unreachable ? "unreachable" : error.code;
    const failure = { Code, Message: error.message, Hint: error.hint, ExitCode: error.exitCode };
    if (!(error instanceof HazardError)) return failure;
    return { ...failure, Hazards: [...new Set(error.hazards.map(({ code }) => code))] };
  }
  if (isCallError(error)) {
    return {
      Code: error.code,
      Message: error.message,
      Hint: hintFor(error, command),
      ExitCode: error.code === "unreachable" ? exitCodes.unreachable : exitCodes.failure,
      Type: error.awsType,
      RequestId: error.requestId,
      DecisionId: error.decisionId,
    };
  }
  if (error instanceof Error && Object.hasOwn(codesByName, error.name)) {
    const [Code = "", Hint] = [codesByName[error.name], helpHint(command)];
    return { Code, Message: error.message, Hint, ExitCode: exitCodes.failure };
  }
  if (!(error instanceof UsageError || isSettingsError(error))) throw error;
  const { message } = error;
  return { Code: "usage", Message: message, Hint: helpHint(command), ExitCode: exitCodes.usage };
}

/** The server's validation counts seconds, although an option takes a duration such as `8d`. */
const tooManySeconds = /at '\w+Seconds' .* less than or equal to (\d+)/;

function hintFor(error: HoldfastError, command: Command): string {
  const { code, decisionId, message } = error;
  // The client rejects a token with a line break itself, so that token has not expired.
  if (code === "unrecognized_client" && error.requestId === undefined) return helpHint(command);
  const hint = ownHints.get(error) ?? hints[code];
  const [, maxSeconds] = tooManySeconds.exec(message) ?? [];
  if (maxSeconds !== undefined) return `The longest duration is ${durationOf(Number(maxSeconds))}.`;
  if (decisionId !== undefined) {
    const why = `An administrator can explain this denial by its ID, ${decisionId}.`;
    return [hint, why].filter(Boolean).join(" ");
  }
  if (code === "unknown_node" && ["replace", "promote"].includes(command.name())) {
    return `${members} the members. A new node must join first: ${quotedCommand("cluster add", { learner: true })} prints its command.`;
  }
  return code === "outcome_unknown" ? outcomeHint(command) : (hint ?? helpHint(command));
}

function outcomeHint(command: Command): string {
  const group = command.parent?.name() ?? "";
  if (group === "cluster") return `${members} the outcome.`;
  return ["webhook", "key", "access", "lease", "proposal", "token"].includes(group) ||
    command.parent?.parent?.name() === "access"
    ? "Check whether it took effect before you repeat it."
    : `Run ${quotedCommand("secret show", "SECRET")} to see the outcome.`;
}

/** Prints Commander's error text in our format. */
export function reportUsage(text: string, command: Command, advice?: string): void {
  const plain = withoutArgumentValues(text)
    .replace(/^error: /, "")
    .trim();
  reportFailure(new UsageError(plain.charAt(0).toUpperCase() + plain.slice(1)), command, advice);
}

function helpHint(command: Command): string {
  const names: string[] = [];
  for (let at: Command | null = command; at !== null; at = at.parent) names.unshift(at.name());
  return `See "${names.join(" ")} ${names.length === 1 ? "help all" : "--help"}".`;
}
