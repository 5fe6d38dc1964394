import assert from "node:assert/strict";
import { once } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, it } from "mocha";
import { withinLimit } from "../../../../src/features/rotation/functions/four-steps.ts";

describe("work with a time limit", () => {
  const untilTold = (signal: AbortSignal) => once(signal, "abort");

  it("is told to end at its limit, also when garbage was collected meanwhile", async () => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const ended = withinLimit(new AbortController().signal, 200, untilTold);

    await nextTurn();
    collect();

    await ended;
  });

  it("is told to end when it is called off, or was before it began", async () => {
    const office = new AbortController();
    const ended = withinLimit(office.signal, 3_600_000, untilTold);

    office.abort();

    await ended;
    assert(await withinLimit(office.signal, 3_600_000, async ({ aborted }) => aborted));
  });
});
