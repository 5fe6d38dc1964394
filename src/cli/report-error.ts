// Reports the error that has ended a command, with the advice that fits its cause.
import type { Command } from "commander";
import {
  isCallError,
  mayBeMistyped,
  ownHints,
  reportFailure,
  reportOutdated,
  SilentExit,
} from "./core/errors.ts";

/** Returns the exit code. */
export async function reportError(error: unknown, current: Command): Promise<number> {
  if (!(error instanceof SilentExit)) {
    const { adviseUpdate } = await import("./guesses/update-advice.ts");
    const update = await adviseUpdate(error, current);
    if (update !== undefined) return reportOutdated(error, current, update);
  }
  if (isCallError(error) && ["access_denied", "secret_not_found"].includes(error.code)) {
    const advice = await (await import("./guesses/names.ts")).unknownEnvironment(current, error);
    const headline = error.code === "access_denied" ? `${advice} If it exists:` : advice;
    if (advice !== "") return reportFailure(error, current, advice, headline);
  }
  if (isCallError(error) && error.code === "unrecognized_client") {
    const hint = (await import("./core/workload.ts")).explainRejection(error, current);
    if (hint !== undefined) ownHints.set(error, hint);
    // AWS's message calls the token invalid, although it may only be meant for another folder.
    if (hint !== undefined && error.binding === undefined) {
      error.message = "The server does not trust this workload for this command";
    }
  }
  if (!mayBeMistyped(error)) return reportFailure(error, current);
  const { nearMatches } = await import("./guesses/names.ts");
  return reportFailure(error, current, await nearMatches(current));
}
