import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { describe, it } from "mocha";
import { InvariantViolation } from "../../src/base/assert.ts";
import { ConfigurationError } from "../../src/base/configuration-error.ts";
import type { LogFields } from "../../src/core/observability/log.ts";
import { CorruptionError } from "../../src/core/storage/codecs/corruption.ts";
import { DiskError } from "../../src/core/storage/leveldb/database.ts";
import { StorageWriteError } from "../../src/core/storage/node-store.ts";
import { handleJobErrors } from "../../src/node/job-errors.ts";
import { quietHost } from "../support/node-host.ts";
import { SetClock } from "../support/set-clock.ts";

function createHandler() {
  const clock = new SetClock();
  const fatal: unknown[] = [];
  const logged: string[] = [];
  const error = (_sentence: string, fields?: LogFields): void => void logged.push(inspect(fields));
  const log = { ...quietHost.log, error };
  const errors = handleJobErrors({ log, clock, onFatal: (each) => fatal.push(each) });
  return { ...errors, handle: errors.onJobError, clock, fatal, logged };
}

describe("an unexpected error of a job", () => {
  for (const kind of [CorruptionError, DiskError, StorageWriteError]) {
    it(`stops the node if it is a ${kind.name}`, () => {
      const { handle, fatal } = createHandler();
      const error = Object.create(kind.prototype) as unknown;

      handle(error, "purge");

      assert.deepEqual(fatal, [error]);
    });
  }

  it("is remembered for two minutes, so that doctor can report work that is no job", () => {
    const { handle, clock, listRecentFaults } = createHandler();

    handle(new TypeError("it broke"), "watch");
    const atOnce = listRecentFaults();
    clock.advance(120_000);

    assert.deepEqual([atOnce, listRecentFaults()], [["watch"], []]);
  });

  it("stops the node if its bootstrap file is invalid", () => {
    const { handle, fatal } = createHandler();

    handle(new ConfigurationError("users must be a list"), "bootstrap");

    assert.equal(fatal.length, 1);
  });

  for (const kind of [TypeError, InvariantViolation, ConfigurationError]) {
    it(`is only logged if it is a ${kind.name}`, () => {
      const { handle, fatal, logged } = createHandler();

      handle(new kind("it broke"), "purge");

      assert.deepEqual(fatal, []);
      assert.match(logged.join(), new RegExp(`purge.*${kind.name}.*job-errors\\.test\\.ts`, "s"));
    });
  }

  const changed = new Error("hunter2");
  assert.ok(changed.stack);
  changed.message = "another";
  for (const [where, error] of Object.entries({
    "its message": new SyntaxError("hunter2"),
    "a line that looks like a frame": new Error("bad\n    at hunter2"),
    "its cause": new InvariantViolation("it holds", { cause: new Error("hunter2") }),
    "an earlier message": changed,
    "what was thrown": "hunter2",
  })) {
    it(`is logged without a value in ${where}`, () => {
      const { handle, logged } = createHandler();

      handle(error, "syncs");

      assert.equal(logged.length, 1);
      assert.doesNotMatch(logged.join(), /hunter2/);
    });
  }

  it("is logged with the path if it is one of the system", () => {
    const { handle, logged } = createHandler();

    try {
      readFileSync("/dev/null/missing");
    } catch (error) {
      handle(error, "audit-retention");
    }

    assert.match(logged.join(), /ENOTDIR.*\/dev\/null\/missing/);
  });

  it("is logged once a minute for each job", () => {
    const { handle, logged, clock } = createHandler();

    for (const job of ["purge", "purge", "keys"]) handle(new Error("again"), job);
    assert.equal(logged.length, 2);

    clock.advance(60_000);
    handle(new Error("again"), "purge");
    assert.equal(logged.length, 3);
  });
});
