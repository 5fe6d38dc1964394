import assert from "node:assert/strict";
import { later, systemClock } from "../../src/base/clock.ts";
import { createLog } from "../../src/core/observability/log.ts";
import type { NodeHost } from "../../src/node/node-context.ts";

/** For a node in the test's process: real time, no log, and a fatal error fails the test. */
export const quietHost: NodeHost = {
  log: createLog("silent", {}),
  clock: systemClock,
  later,
  onFatal: assert.ifError,
};
