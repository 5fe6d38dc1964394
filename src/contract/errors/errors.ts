// Every expected error: as data for pure code, and as an exception for async code. Each code is
// declared once, in the table of its feature.
import { accessErrors } from "./access.ts";
import { clusterErrors } from "./cluster.ts";
import { secretLabel, type ErrorRow } from "./error-row.ts";
import { keyErrors } from "./keys.ts";
import { regionErrors } from "./regions.ts";
import { requestErrors } from "./requests.ts";
import { rotationErrors } from "./rotation.ts";
import { secretErrors, watchErrors } from "./secrets.ts";
import { webhookErrors } from "./webhooks.ts";
import { leaseErrors } from "./leases.ts";
import { environmentErrors } from "./environments.ts";
import { proposalErrors } from "./proposals.ts";
import { grantErrors } from "./grants.ts";
import { encryptionErrors } from "./encryption.ts";
import { syncErrors } from "./syncs.ts";

export const errorTable = {
  ...accessErrors,
  ...clusterErrors,
  ...encryptionErrors,
  ...environmentErrors,
  ...grantErrors,
  ...leaseErrors,
  ...keyErrors,
  ...proposalErrors,
  ...regionErrors,
  ...requestErrors,
  ...rotationErrors,
  ...secretErrors,
  ...syncErrors,
  ...watchErrors,
  ...webhookErrors,
};

export type RefusalCode = keyof typeof errorTable;

/** The details of each code. */
export type ErrorDetailsByCode = {
  [Code in RefusalCode]: (typeof errorTable)[Code] extends ErrorRow<infer Details extends object>
    ? Details
    : never;
};

/** An error as plain data: what pure code and the state machine return. */
export type Refusal = {
  [Code in RefusalCode]: {
    readonly code: Code;
    readonly facts: Readonly<ErrorDetailsByCode[Code]>;
  };
}[RefusalCode];

/** The result of a command: a new state and a reply, or an error. Both are deterministic. */
export type Outcome<State, Reply> =
  | { readonly ok: true; readonly state: State; readonly reply: Reply }
  | { readonly ok: false; readonly refusal: Refusal };

export function accept<State, Reply>(state: State, reply: Reply): Outcome<State, Reply> {
  return { ok: true, state, reply };
}

export function refuse<Code extends RefusalCode>(
  code: Code,
  facts: ErrorDetailsByCode[Code],
): { readonly ok: false; readonly refusal: Refusal } {
  // The compiler cannot pair a code with its details across a union.
  return { ok: false, refusal: { code, facts } as Refusal };
}

/** Thrown by services, and caught once by the transport. */
export class RefusedError extends Error {
  override readonly name = "RefusedError";
  readonly refusal: Refusal;

  constructor(refusal: Refusal, options?: ErrorOptions) {
    super(describeRefusal(refusal), options);
    this.refusal = refusal;
  }
}

export function refuseCall<Code extends RefusalCode>(
  code: Code,
  facts: ErrorDetailsByCode[Code],
): RefusedError {
  return new RefusedError(refuse(code, facts).refusal);
}

/** The message for people. Programs read the code and the details. */
export function describeRefusal({ code, facts }: Refusal): string {
  const message = (errorTable[code] as ErrorRow<Refusal["facts"]>).message(facts);
  const { secretName }: { secretName?: string } = facts as object;
  return secretName === undefined ? message : secretLabel(secretName) + message;
}

/** Returns the message that AWS has for this error. */
export function describeForAws(refusal: Refusal): string {
  return errorTable[refusal.code].awsMessage ?? describeRefusal(refusal);
}

/** Adds to an error the name of the secret whose change failed in a batch. */
export function aboutSecret({ code, facts }: Refusal, secretName: string): Refusal {
  const named: object = { ...facts, secretName };
  return { code, facts: named } as Refusal;
}
