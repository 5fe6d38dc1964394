// Taking turns, and waiting no longer than a caller does.
import type { OperationCall } from "../../core/services/operation-call.ts";

/** Runs one piece of work at a time, in order. */
export class Serial {
  #last: Promise<unknown> = Promise.resolve();

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }
}

export class Slots {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  get isWanted(): boolean {
    return this.#waiting.length > 0;
  }

  async take(): Promise<void> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free += 1;
    else next();
  }
}

const maxWaitMs = 15_000;

/** Gives up early enough to respond to the caller. The work goes on. */
export async function inTime<Result>(
  { deps, caller }: Pick<OperationCall, "deps" | "caller">,
  work: Promise<Result>,
): Promise<Result | "late"> {
  const ms = Math.min(maxWaitMs, 0.8 * (caller.deadlineMs - deps.clock.monotonicMs()));
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<"late">((resolve) => (timer = setTimeout(resolve, ms, "late")));
  try {
    return await Promise.race([work, late]);
  } finally {
    clearTimeout(timer);
  }
}
