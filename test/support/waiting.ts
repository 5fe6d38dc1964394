// How a test waits: for a condition, with a deadline that only catches a hang.
import { setTimeout as pause } from "node:timers/promises";

/** The limit of any one wait. HANG_SECONDS shortens it while you work on a failing test. */
export const hangMs = Number(process.env["HANG_SECONDS"] ?? 180) * 1_000;

type Condition = () => boolean | Promise<boolean>;

/** `detail` is called on failure, so it can show the last state. */
export async function eventually(holds: Condition, detail = () => String(holds)): Promise<void> {
  const start = performance.now();
  while (!(await holds())) {
    const waitedMs = performance.now() - start;
    if (waitedMs > hangMs) throw new Error(`Not within ${hangMs} ms: ${detail()}`);
    // Polling must not take the CPU from the work that it waits for.
    await pause(Math.min(10 + waitedMs / 20, 200));
  }
}

export function until(what: string, holds: Condition): Promise<void> {
  return eventually(holds, () => what);
}
