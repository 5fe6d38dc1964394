// What a target's error means for a rotation, and how much of its text a person gets to see: the
// target may be hostile, and may say back the password it was sent.
import { beginningOf } from "../../base/bytes.ts";
import type { Login } from "./login.ts";
import {
  misconfigured,
  RotationError,
  type LoginObstacle,
  type RotationFailure,
} from "./rotation-function.ts";

const meanings = {
  transport: ["transport"],
  refused: ["refused"],
  misconfigured: ["misconfigured"],
  barred: ["misconfigured", "barred"],
  blocked: ["misconfigured", "blocked"],
  /** Blocked until other sessions end. */
  busy: ["transport", "blocked"],
} as const satisfies Record<string, readonly [RotationFailure, LoginObstacle?]>;

export type Meaning = keyof typeof meanings;

/**
 * What an error means, by its code or its text. An error that the server sent and the engine does
 * not know is `misconfigured`, and so not retried. Undefined when the server did not send it.
 */
type FailureOf = (code: string, said: string) => Meaning | undefined;

const shownBytes = 300;

/** Faults of TLS, by code or by text: certificate or settings are wrong, and stay so. */
const tlsFault = /CERT|SIGNATURE|ERR_TLS|ERR_SSL|EPROTO|certificate/;

/**
 * The error of a step, from what a driver threw. What the server did not send is a lost
 * connection, and the value may have been taken: `transport`.
 */
export function failureFrom(
  error: unknown,
  { login, secrets, failureOf }: FailureContext,
): RotationError {
  if (error instanceof RotationError) return error;
  const code = codeOf(error);
  const said = error instanceof Error ? error.message : "no reason given";
  const isTlsFault = tlsFault.test(code) || tlsFault.test(said);
  const meaning = failureOf(code, said) ?? (isTlsFault ? "misconfigured" : "transport");
  const [failure, obstacle]: readonly [RotationFailure, LoginObstacle?] = meanings[meaning];
  const place = `${login.host}:${login.port}`;
  return new RotationError(failure, `${place}: ${shownText(said, secrets)}`, obstacle);
}

export interface FailureContext {
  readonly login: Login;
  /** Texts that must not be shown. */
  readonly secrets: readonly string[];
  readonly failureOf: FailureOf;
}

/** Nothing was said yet: a server that speaks no TLS may be somebody in between. */
export function withoutTls({ host, port }: Login): RotationError {
  return misconfigured(
    `${host}:${port} does not support TLS. Enable TLS on the server, or set "ssl": false in the secret.`,
  );
}

/** The code that drivers put on their errors; empty without one. */
export function codeOf(error: unknown): string {
  if (typeof error !== "object" || error === null || !("code" in error)) return "";
  return typeof error.code === "string" || typeof error.code === "number" ? `${error.code}` : "";
}

/** A peer's words, on one line, cut short and without the secrets. */
export function shownText(said: string, secrets: readonly string[]): string {
  const hidden = secrets.reduce((text, secret) => text.replaceAll(secret, "[password]"), said);
  return beginningOf(hidden.replaceAll(/[\p{C}\s]+/gu, " ").trim(), shownBytes);
}
