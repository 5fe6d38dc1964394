// The objections that only a login at the database can find, such as a pooler that no longer
// responds. The scheduler asks just before a rotation, and the survey asks ahead of time.
import { dayMs } from "../../core/secrets/limits.ts";
import { hourMs } from "../../core/secrets/rotation-window.ts";
import { rotationDueAt, unfinishedVersion } from "../../core/secrets/rotation.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { checkAtTarget } from "./check-at-target.ts";
import type { Finding } from "./functions/rotation-function.ts";
import { mayObjectAtTarget } from "./objections.ts";
import { authorizedCall, functionOf, type RotationHost } from "./run-rotation.ts";

/** Runs the function's check as the rotation's owner, unless that check can raise no objection. */
export async function askTarget(
  host: RotationHost,
  login: SecretRecord,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { rotation } = login;
  const call = authorizedCall(host);
  if (rotation === undefined || !mayObjectAtTarget({ call, login })) return [];
  const findFunction = () => functionOf(host, rotation);
  return checkAtTarget(call, login, { findFunction, signal, runsAs: "owner", isReadOnly: true });
}

interface Kept {
  readonly findings: readonly Finding[];
  readonly revision: number | undefined;
  readonly expiresMs: number;
}

/**
 * Keeps what each target said to the survey, which may judge a login every minute. That many failed
 * logins could lock the account, so a target is asked once a day, or once an hour while it objects
 * or its check fails.
 */
export class TargetFindings {
  readonly #host: RotationHost;
  readonly #kept = new Map<string, Kept>();
  readonly #ending = new AbortController();

  constructor(host: RotationHost) {
    this.#host = host;
  }

  async get(login: SecretRecord): Promise<readonly Finding[]> {
    const { clock, group } = this.#host.services;
    // The scheduler asks for a due rotation itself. During an unfinished one, the target may
    // already reject the current password.
    const isDue = (rotationDueAt(login) ?? Infinity) <= group.stateTime();
    if (isDue || unfinishedVersion(login) !== undefined) return [];
    const revision = login.rotation?.revision;
    const kept = this.#kept.get(login.name);
    if (kept && kept.revision === revision && clock.monotonicMs() < kept.expiresMs) {
      return kept.findings;
    }
    const all = await askTarget(this.#host, login, this.#ending.signal);
    const findings = all.filter(
      ({ objection, verdict }) => objection !== undefined || verdict === "fails",
    );
    const expiresMs = clock.monotonicMs() + (findings.length > 0 ? hourMs : dayMs);
    this.#kept.set(login.name, { findings, revision, expiresMs });
    return findings;
  }

  forget(name: string): void {
    this.#kept.delete(name);
  }

  /** Forgets every login but these, so that deleted ones take no memory. */
  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#kept.keys()) if (!names.has(name)) this.#kept.delete(name);
  }

  /** Aborts the check that is in progress. */
  close(): void {
    this.#ending.abort();
  }
}
