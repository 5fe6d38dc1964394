import assert from "node:assert/strict";
import type { Command, Option } from "commander";
import { describe, it } from "mocha";
import {
  days,
  daysAgo,
  expiry,
  fixedTime,
  pastTime,
  seconds,
  time,
} from "../../src/cli/core/time.ts";
import { buildProgram } from "../../src/cli/program.ts";

function optionsOf(command: Command): Option[] {
  return [...command.options, ...command.commands.flatMap(optionsOf)];
}

/** These go into a node's configuration, which parses them. */
const storedAsText = ["--bootstrap-until", "--backup-every"];

describe("times and durations in options", () => {
  it("are accepted by every option that takes one", async () => {
    const options = optionsOf(await buildProgram(() => true)).filter(
      ({ flags, long = "" }) =>
        /[<[](time|month|days|seconds|duration)[>\]]/.test(flags) && !storedAsText.includes(long),
    );

    assert.ok(options.length > 15);
    for (const option of options) {
      assert.notEqual(option.parseArg?.<unknown>("1d", undefined), undefined, option.flags);
    }
  });

  it("count a duration back from now", () => {
    const minutes = { "30m": 30, "12h": 720, "7d": 10_080 };
    for (const [text, count] of Object.entries(minutes)) {
      const [before, parsed, after] = [Date.now(), time(text), Date.now()];
      const now = parsed + count * 60_000;
      assert.ok(before <= now && now <= after, text);
    }
  });

  it("read dates, and need a zone only where a guess would do harm", () => {
    assert.equal(pastTime("2020-01-31T12:00+02:00"), Date.UTC(2020, 0, 31, 10));
    assert.equal(time("2020-01-31T12:00"), new Date(2020, 0, 31, 12).getTime());
    assert.throws(() => pastTime("2020-01-31T12:00"), /with its zone/);
    assert.throws(() => fixedTime("2020-01-31T12:00"), /Expected a time/);
    assert.throws(() => fixedTime("1d"), /would restart with the node/);
    for (const text of ["", "7", "7w", "-7d", "1.5h", "7 d", "2026-02-30", "2026-01-31T25:00Z"]) {
      assert.throws(() => time(text), /Expected a time such as/, text);
    }
  });

  for (const [zone, midnight] of [
    ["Asia/Tokyo", "2026-01-30T15:00Z"],
    ["America/Los_Angeles", "2026-01-31T08:00Z"],
  ] as const) {
    it(`take a bare day as the caller's in ${zone}, except for an expiry date`, () => {
      const { TZ } = process.env;
      process.env["TZ"] = zone;
      try {
        assert.equal(pastTime("2026-01-31"), Date.parse(midnight));
        assert.equal(expiry("2030-01-31"), "2030-01-31");
      } finally {
        if (TZ === undefined) delete process.env["TZ"];
        else process.env["TZ"] = TZ;
      }
    });
  }

  it("convert a duration to the option's unit", () => {
    assert.deepEqual(["90", "90s", "30m", "7d"].map(seconds), [90, 90, 1_800, 604_800]);
    assert.deepEqual(["7", "7d", "48h"].map(days), [7, 7, 2]);
    assert.deepEqual(["0", "30", "30d", "12h"].map(daysAgo), [0, 30, 30, 1]);
    assert.throws(() => days("12h"), /whole number of days/);
    assert.throws(() => seconds("999999d"), /whole number of seconds/);
  });
});
