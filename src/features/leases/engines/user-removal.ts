// Takes a batch of users through the steps of a revocation. A user that fails a step skips the
// later ones, and does not hold up the others.
import { setTimeout as pause } from "node:timers/promises";
import { sharedMonotonicMs } from "../../../base/clock.ts";
import { RotationError } from "../../rotation/api.ts";

/** How long one step waits for locks, or for sessions to end. */
export const maxWaitMs = 2_000;
const pollMs = 20;

type Step = (usernames: readonly string[], lockWaitMs: number) => Promise<unknown>;

export class UserRemoval {
  /** The first failure of each user. */
  readonly problems = new Map<string, string>();

  fail(usernames: readonly string[], problem: string): void {
    for (const username of this.#remaining(usernames)) this.problems.set(username, problem);
  }

  /** Runs `step` for all remaining users at once, and for each alone if that fails. */
  async run(usernames: readonly string[], step: Step): Promise<void> {
    const remaining = this.#remaining(usernames);
    if (remaining.length === 0) return;
    if ((await problemOf(step(remaining, maxWaitMs / 2))) === undefined) return;
    for (const username of remaining) {
      const problem = await problemOf(
        step([username], Math.ceil(maxWaitMs / 2 / remaining.length)),
      );
      if (problem !== undefined) this.fail([username], problem);
    }
  }

  /** `connected` lists the users with a session. `end` only signals, so the result is checked. */
  async endSessions(connected: () => Promise<readonly string[]>, end: Step): Promise<void> {
    const left = await untilNone(async () => {
      const usernames = this.#remaining(await connected());
      await this.run(usernames, end);
      return usernames;
    });
    this.fail(left, "A session of the user was told to end, but is still open.");
  }

  #remaining(usernames: readonly string[]): readonly string[] {
    return usernames.filter((username) => !this.problems.has(username));
  }
}

export async function problemOf(work: Promise<unknown>): Promise<string | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    if (error instanceof RotationError) return error.message;
    throw error;
  }
}

/** Polls for up to `maxWaitMs`, and returns what `find` found last. */
export async function untilNone(
  find: () => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const deadline = sharedMonotonicMs() + maxWaitMs;
  for (;;) {
    const isLast = sharedMonotonicMs() > deadline;
    const found = await find();
    if (found.length === 0 || isLast) return found;
    await pause(pollMs);
  }
}
