// For independent tests that spend much of their time waiting.
import { it, type Context } from "mocha";

type Case = (test: Pick<Context, "skip">) => Promise<void>;

const skipped = new Error("skipped");

/**
 * Returns an `it` that runs each `count` consecutive cases concurrently. All of them end within the
 * first one's test, so no `afterEach` disturbs a running case. Each reports its own result.
 */
export function sideBySide(count: number): (title: string, run: Case) => void {
  let open: { cases: Case[]; outcomes?: Promise<PromiseSettledResult<void>[]> } = { cases: [] };
  const skip = (): never => {
    throw skipped;
  };
  return (title, run) => {
    if (open.cases.length === count) open = { cases: [] };
    const group = open;
    const at = group.cases.push(run) - 1;
    it(title, async function () {
      group.outcomes ??= Promise.allSettled(group.cases.map(async (each) => each({ skip })));
      const outcome = (await group.outcomes)[at];
      if (outcome?.status !== "rejected") return;
      if (outcome.reason === skipped) this.skip();
      throw outcome.reason;
    });
  };
}
