// How a command meets a hazard: a person on a terminal is asked, and anybody else is refused unless
// a flag accepts it. Every command accepts those flags.
import type { Command } from "commander";
import { oneLine, printEscaped, styled } from "../../base/terminal.ts";
import {
  consentFor,
  obtainConsent,
  overrideWord,
  sendWithConsent,
  type Ask,
  type Consent,
} from "../../contract/consent.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { HazardError, UsageError } from "./errors.ts";
import { agrees, mayPrompt, promptForLine } from "./input.ts";

const flags = { force: "--force", overrideProtection: "--override-protection" };

/** A refusal or a question lists this many hazards, and counts the others. */
const maxListed = 20;

export function consentOfFlags(self: Command): Consent {
  const {
    force = false,
    overrideProtection = false,
    reason,
  } = self.optsWithGlobals<Partial<Consent>>();
  return { force, overrideProtection, ...(overrideProtection && reason && { reason }) };
}

/** Call it before anything is changed, in a dry run too. Throws unless the caller accepts. */
export function passHazards(hazards: readonly Hazard[], self: Command): Promise<Consent> {
  return obtainConsent(hazards, consentOfFlags(self), askOrRefuse(self));
}

/** Makes a call that the server may reject for a hazard, and repeats it if the caller accepts. */
export function sendPastHazards<Result>(
  send: (consent: Consent) => Promise<Result>,
  self: Command,
  given = consentOfFlags(self),
): Promise<Result> {
  return sendWithConsent(send, given, askOrRefuse(self));
}

function askOrRefuse(self: Command): Ask {
  return async ({ hazards, word }) => {
    const lines = [...new Set(hazards.map(({ message }) => message))];
    const unlisted = lines.splice(maxListed).length;
    if (unlisted > 0) lines.push(`There are ${unlisted} more hazards.`);
    const remedies = [...new Set(hazards.map(({ remedy }) => remedy))].slice(0, 3);
    if (!mayPrompt(self)) {
      const needed = [...new Set(hazards.map((each) => flags[consentFor(each)]))].toSorted();
      const hint = [...remedies, `To go on anyway, add ${needed.join(" ")}.`].join(" ");
      throw new HazardError(hazards, lines, hint);
    }
    const what = styled("stderr", "yellow", lines.map(oneLine).join("\n"));
    await printEscaped("stderr", `${what}\n${oneLine(remedies.join(" "))}\n`);
    await requireAnswer(word);
  };
}

async function requireAnswer(word: string | undefined): Promise<void> {
  if (word === undefined) {
    if (!(await agrees("Go on anyway?"))) throw new UsageError("Nothing was changed");
    return;
  }
  const typed = await promptForLine(`To override the protection, type ${word}: `);
  // The lines above the prompt have the environment's name with its final slash.
  if (overrideWord(typed) === word) return;
  throw new UsageError(`Nothing was changed: type "${word}" to override the protection`);
}
