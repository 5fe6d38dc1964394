// Decides whether a change may go on in spite of its hazards, for the command line and the console.
//
// Suppose that a change deletes `shared/HOST`, to which `shop/dev/URL` and `shop/prod/URL` refer,
// and that `shop/prod/` is protected. A script must pass --force for the first environment, and
// --override-protection for the second. A person is asked once, and must type `shop/prod`.
import { overrideAdvice } from "./errors/environments.ts";
import { hazard, hazardTable, type Hazard, type HazardCode } from "./hazards.ts";

export interface Consent {
  /** The caller accepts the hazards that concern no protected environment. */
  readonly force: boolean;
  /** The caller accepts the hazards of protected environments. */
  readonly overrideProtection: boolean;
  /** With `overrideProtection`, an owner passes a required review for this reason. */
  readonly reason?: string | undefined;
}

export const noConsent: Consent = { force: false, overrideProtection: false };

/** Holds the hazards that the caller has yet to accept. */
export interface Question {
  readonly hazards: readonly [Hazard, ...Hazard[]];
  /** A person must type this, because a protected environment is concerned. */
  readonly word: string | undefined;
  /** This is the consent with which to send the change once the person has accepted. */
  readonly answer: Consent;
}

/** Resolves if a person accepts the hazards. Rejects if they decline, or if nobody can be asked. */
export type Ask = (question: Question) => Promise<unknown>;

/** Returns undefined if the change may go on. */
export function findQuestion(found: readonly Hazard[], given: Consent): Question | undefined {
  const [first, ...others] = found.filter((each) => !given[consentFor(each)]);
  if (first === undefined) return undefined;
  const hazards = [first, ...others] as const;
  // Accepting an empty value, for example, must not turn off the server's check for breaks.
  const enforced = hazards.filter(({ code }) => hazardTable[code].isEnforced);
  const answer = {
    ...given,
    force: given.force || enforced.some(({ isProtected }) => !isProtected),
    overrideProtection: given.overrideProtection || enforced.some(({ isProtected }) => isProtected),
  };
  return { hazards, answer, word: chooseWord(hazards) };
}

/** Returns undefined if no hazard concerns a protected environment. */
function chooseWord(hazards: readonly Hazard[]): string | undefined {
  const environments = new Set(hazards.filter((it) => it.isProtected).map((it) => it.environment));
  if (environments.size === 0) return undefined;
  return overrideWord(environments.size === 1 ? [...environments][0] : undefined);
}

/** Returns the fields with which a write tells the server what the caller has accepted. */
export function toRequestFields(method: string, consent: Consent): object {
  const { force, overrideProtection, reason: overrideReason } = consent;
  const ownFields = method === "scheduleKeyDeletion" && force && { force };
  return {
    ...ownFields,
    rejectBreaks: !force,
    overrideProtection,
    ...(overrideReason && { overrideReason }),
  };
}

export function consentFor({ isProtected }: Hazard): "force" | "overrideProtection" {
  return isProtected ? "overrideProtection" : "force";
}

/** The word is a name such as `shop/prod`, unless the environment is hidden or one of several. */
export function overrideWord(environment: string | undefined): string {
  return environment?.replace(/\/$/, "") ?? "override";
}

/** Returns the consent with which to send the change. */
export async function obtainConsent(
  hazards: readonly Hazard[],
  given: Consent,
  ask: Ask,
): Promise<Consent> {
  const question = findQuestion(hazards, given);
  if (question === undefined) return given;
  await ask(question);
  return question.answer;
}

/**
 * Sends a request that the server may reject for a hazard, and repeats it once the caller has
 * accepted that hazard. Each repetition widens the consent, so there are at most three calls.
 */
export async function sendWithConsent<Result>(
  send: (consent: Consent) => Promise<Result>,
  given: Consent,
  ask: Ask,
): Promise<Result> {
  try {
    return await send(given);
  } catch (error) {
    const consent = await obtainConsent(hazardsOfRejection(error), given, ask);
    if (consent === given) throw error;
    return sendWithConsent(send, consent, ask);
  }
}

function hazardsOfRejection(error: unknown): readonly Hazard[] {
  const { code, message, environment } = error as Error & { code?: string; environment?: string };
  if (code === undefined || !isEnforced(code)) return [];
  const isProtected = code === "environment_protected";
  return [hazard(code, { message: message.replace(overrideAdvice, ""), environment, isProtected })];
}

function isEnforced(code: string): code is HazardCode {
  return Object.hasOwn(hazardTable, code) && hazardTable[code as HazardCode].isEnforced === true;
}
