// What a user has accepted for one write of secrets, and the questions that wait for an answer.
import type * as contract from "../../contract/consent.ts";
import type { Hazard } from "../../contract/hazards.ts";
import type { Change } from "../../features/environments/shared/read-definitions.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { createStore } from "./store.ts";

export interface Consent extends contract.Consent {
  /** Makes the accepted shares and then the change, and revokes them if the change fails. */
  readonly withShares: <Result>(change: () => Promise<Result>) => Promise<Result>;
}

export const noConsent: Consent = {
  force: false,
  overrideProtection: false,
  withShares: (change) => change(),
};

/** The first page must not wait for the table of hazards. */
export function loadContract(): Promise<typeof contract> {
  return import("../../contract/consent.ts");
}

export class WriteCancelled extends Error {
  override readonly name = "WriteCancelled";
  override readonly message = "You cancelled the change, so it was not saved.";
}

/** The dialog for an effect finds its hazards itself, because an accepted share removes some. */
type Subject = { readonly effect: BatchEffect } | contract.Question | Unreviewed;

/** The server has rejected these changes, because they need a review. */
export interface Unreviewed {
  readonly unreviewed: readonly Change[];
}

export interface Question {
  readonly id: string;
  readonly subject: Subject;
  readonly accept: (consent: Consent) => void;
  readonly cancel: () => void;
}

/** The frame shows the first one. Several wait if the user has started several writes. */
export const questions = createStore<readonly Question[]>([]);

/** Rejects with `WriteCancelled` if the user declines. */
export function askUser(subject: Subject): Promise<Consent> {
  const id = crypto.randomUUID();
  return new Promise<Consent>((accept, reject) => {
    const cancel = (): void => {
      reject(new WriteCancelled());
    };
    questions.set([...questions.get(), { id, subject, accept, cancel }]);
  }).finally(() => {
    questions.set(questions.get().filter((each) => each.id !== id));
  });
}

/** Call it before anything is changed. Rejects with `WriteCancelled` unless the user accepts. */
export async function passHazards(hazards: readonly Hazard[]): Promise<contract.Consent> {
  if (hazards.length === 0) return noConsent;
  return (await loadContract()).obtainConsent(hazards, noConsent, askUser);
}

/** Makes a call that the server may reject for a hazard, and repeats it if the user accepts. */
export async function sendPastHazards<Result>(
  send: (consent: contract.Consent) => Promise<Result>,
  given: contract.Consent = noConsent,
): Promise<Result> {
  return (await loadContract()).sendWithConsent(send, given, askUser);
}
