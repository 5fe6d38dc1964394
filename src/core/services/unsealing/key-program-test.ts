// Tests that a node's key program still returns the unseal key. A running node does not need the
// program, so without a test its failure would show only when a restart leaves the node sealed.
import type { Clock, Later } from "../../../base/clock.ts";
import {
  notCheckedYet,
  warningOf,
  type Freshness,
  type Problem,
} from "../../../contract/health/finding.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

export interface KeyProgramTestDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly later: Later;
  /** Receives the cause, which may name paths and accounts, and so belongs only in the log. */
  readonly onProgramFailure?: (cause: string) => void;
}

interface Result {
  /** What was tested. It changes with a rekey, and with the program in the configuration. */
  readonly subject: string;
  readonly hasFailed: boolean;
  readonly endedAtMs: number;
  readonly tookMs: number;
}

const dayMs = 86_400_000;
/** So that the finding goes soon after a repair, or after an outage of the key service. */
const retryMs = 300_000;
/** How long a caller waits for the program. Each is shorter than the leader waits for a report. */
const maxWaitMs: Readonly<Record<Freshness, number>> = { fresh: 3_000, daily: 1_000 };

const failing = warningOf(
  "The node would stay sealed after a restart: its key program does not return the unseal key.",
  `Repair the program or its credentials, and restart no node until ${quotedCommand("doctor")} passes this check. The node's log has the cause.`,
);

export class KeyProgramTest {
  readonly #deps: KeyProgramTestDeps;
  #last: Result | undefined;
  #running: Promise<void> | undefined;

  constructor(deps: KeyProgramTestDeps) {
    this.#deps = deps;
  }

  /**
   * Calls `attempt` unless the last result is recent enough. `attempt` runs the program, and
   * resolves to the cause if that fails.
   */
  async findProblem(
    subject: string,
    freshness: Freshness,
    attempt: () => Promise<string | undefined>,
  ): Promise<Problem | undefined> {
    const before = this.#last;
    const isCurrent = before?.subject === subject && this.#isRecent(before, freshness);
    // An earlier success says nothing of a program that hangs now.
    if (!isCurrent || this.#running !== undefined) {
      this.#running ??= this.#run(subject, attempt).finally(() => {
        this.#running = undefined;
      });
      await this.#waitFor(this.#running, maxWaitMs[freshness]);
      // A program that is known to fail stays so while it is tried again.
      if (this.#last === before && before?.hasFailed !== true) return unfinished;
    }
    if (this.#last?.subject !== subject) return unfinished;
    return this.#last.hasFailed ? failing : undefined;
  }

  /**
   * Any principal may ask for a fresh test, and a key service charges for each call. So a result
   * counts as fresh for ten times as long as the program ran. That also lets the next `doctor` see
   * the result of a program that is too slow for the first to wait for.
   */
  #isRecent({ hasFailed, endedAtMs, tookMs }: Result, freshness: Freshness): boolean {
    const ageMs = this.#deps.clock.monotonicMs() - endedAtMs;
    if (freshness === "fresh") return ageMs < Math.min(10 * tookMs, retryMs);
    return ageMs < (hasFailed ? retryMs : dayMs);
  }

  async #run(subject: string, attempt: () => Promise<string | undefined>): Promise<void> {
    const { clock, onProgramFailure } = this.#deps;
    const startMs = clock.monotonicMs();
    const cause = await attempt();
    const endedAtMs = clock.monotonicMs();
    if (cause !== undefined) onProgramFailure?.(cause);
    this.#last = {
      subject,
      hasFailed: cause !== undefined,
      endedAtMs,
      tookMs: endedAtMs - startMs,
    };
  }

  #waitFor(running: Promise<void>, ms: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = this.#deps.later(ms, resolve);
      void running.then(resolve, reject).finally(cancel);
    });
  }
}

const unfinished = notCheckedYet("the key program is still running");
