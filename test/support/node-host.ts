import assert from "node:assert/strict";
import { later, systemClock } from "../../src/base/clock.ts";
import { createLog, type LogFields } from "../../src/core/observability/log.ts";
import { jobFailed } from "../../src/node/job-errors.ts";
import type { NodeHost } from "../../src/node/node-context.ts";

/** These jobs fail whenever a test takes their files away, which is no bug. */
const jobsOnFiles = ["certificates", "audit-retention"];

/** A node goes on after a bug in a job, so without this no test would notice one. */
function failOnJobError(sentence: string, { reason, error }: LogFields = {}): void {
  if (sentence !== jobFailed || jobsOnFiles.includes(String(reason))) return;
  setImmediate(() => {
    throw new Error(`The job ${reason} has failed`, { cause: error });
  });
}

/**
 * For a node in the test's process: real time and no log. A fatal error, or an unexpected one of a
 * job, fails the test.
 */
export const quietHost: NodeHost = {
  log: { ...createLog("silent", {}), error: failOnJobError },
  clock: systemClock,
  later,
  onFatal: assert.ifError,
  env: { HOLDFAST_DEV: "1" },
};
