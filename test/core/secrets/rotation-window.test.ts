// fixtures/rotation-windows.txt holds the table: every line of it is a test.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { epochMs, type EpochMs } from "../../../src/base/ids.ts";
import { packageFolder } from "../../../src/base/package-folder.ts";
import {
  dayNumber,
  monthOf,
  numberOfDay,
  weekdayOf,
  nextWindow,
  windowAfterFailure,
} from "../../../src/core/secrets/rotation-window.ts";
import {
  parseRotationRules,
  type RotationRules,
} from "../../../src/core/secrets/rotation-rules.ts";
import { naiveWindow } from "./naive-windows.ts";

const fixture = join(packageFolder(), "test/core/secrets/fixtures/rotation-windows.txt");
const lineForm = /^(.+?) \| (.+?) \| (\S+) \| (\S+) => (\S+) \.\. (\S+)$/;

function at(text: string): EpochMs {
  return epochMs(Date.parse(`${text}:00Z`));
}

function shown(time: number): string {
  return new Date(time).toISOString().slice(0, 16);
}

function rulesOf(schedule: string, duration?: string): RotationRules {
  const [, days] = /^([0-9]+) days$/.exec(schedule) ?? [];
  const frequency =
    days === undefined
      ? { scheduleExpression: schedule }
      : { automaticallyAfterDays: Number(days) };
  const rules = parseRotationRules({ ...frequency, duration });
  assert.ok(rules.ok, schedule);
  return rules.reply;
}

describe("the next rotation window", () => {
  const lines = readFileSync(fixture, "utf8")
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"));

  it("is told of three hundred moments", () => {
    assert.ok(lines.length >= 300);
  });

  for (const line of lines) {
    it(line, () => {
      const [, schedule = "", duration = "", changed = "", now = "", opens, closes] =
        lineForm.exec(line) ?? [];
      const rules = rulesOf(schedule, duration === "-" ? undefined : duration);

      const window = nextWindow(rules, { changedAt: at(changed), now: at(now) });

      assert.ok(window !== undefined);
      assert.deepEqual([shown(window.opensAt), shown(window.closesAt)], [opens, closes]);
    });
  }

  it("is none without a schedule", () => {
    const rules = { schedule: undefined, durationHours: 3 };
    assert.equal(nextWindow(rules, { changedAt: epochMs(0), now: epochMs(0) }), undefined);
    assert.equal(windowAfterFailure(rules, epochMs(0)), undefined);
  });

  it("is where a slow walk through the calendar finds it, whatever the schedule", async () => {
    const cronFields = fc.oneof(
      fc
        .tuple(
          fc.constantFrom("0", "7", "23", "/8", "2/10", "1/6"),
          fc.constantFrom("*", "1", "31,30", "L", "SUNL", "*/9", "10-20/3", "29"),
          fc.constantFrom("*", "JAN", "2-4", "*/5", "DEC,JUL", "1/3"),
        )
        .map(([hours, days, months]) => `cron(0 ${hours} ${days} ${months} ? *)`),
      fc
        .tuple(
          fc.constantFrom("0", "7", "23", "/8", "2/10", "1/6"),
          fc.constantFrom("*", "FEB", "3-12/4"),
          fc.constantFrom("*", "SUN", "2#1", "TUE#5", "6L", "L", "MON-FRI", "*/3", "SAT#2,1"),
        )
        .map(([hours, months, days]) => `cron(0 ${hours} ? ${months} ${days} *)`),
    );
    const schedule = fc.oneof(
      { weight: 3, arbitrary: cronFields },
      fc.integer({ min: 4, max: 23 }).map((hours) => `rate(${hours} hours)`),
      fc.integer({ min: 1, max: 999 }).map((days) => `rate(${days} days)`),
      fc.integer({ min: 1, max: 1000 }).map((days) => `${days} days`),
    );
    const from2024 = Date.UTC(2024, 0);
    const to2104 = Date.UTC(2104, 0);
    const moment = fc.integer({ min: from2024, max: to2104 }).map(epochMs);
    const elapsed = fc.oneof(fc.constant(0), fc.nat(3 * 86_400_000), fc.nat(400 * 86_400_000));
    await fc.assert(
      fc.property(schedule, moment, elapsed, (expression, changedAt, since) => {
        const origin = { changedAt, now: epochMs(changedAt + since) };
        const rules = rulesOf(expression);
        assert.deepEqual(nextWindow(rules, origin), naiveWindow(rules, origin));
      }),
      { seed: 1, numRuns: 2_000 },
    );
  });

  it("has no end beyond what a time can be", () => {
    const last = epochMs(Number.MAX_SAFE_INTEGER);
    for (const expression of ["rate(4 hours)", "rate(1 day)", "cron(0 0 * * ? *)"]) {
      const window = nextWindow(rulesOf(expression), { changedAt: last, now: last });
      assert.ok(window === undefined || window.closesAt <= last);
    }
  });
});

describe("after a rotation that failed", () => {
  const failed = at("2026-05-05T10:40");
  for (const [expression, opens] of [
    ["30 days", "2026-05-06T00:00"],
    ["rate(90 days)", "2026-05-06T00:00"],
    ["rate(8 hours)", "2026-05-05T18:00"],
    ["cron(0 8 1 * ? *)", "2026-06-01T08:00"],
  ] as const) {
    it(`${expression} tries again at ${opens}`, () => {
      assert.equal(shown(windowAfterFailure(rulesOf(expression), failed)?.opensAt ?? 0), opens);
    });
  }
});

describe("the calendar", () => {
  it("agrees with the platform's on every day of two centuries", () => {
    for (let day = 0; day < 73_050; day += 1) {
      const date = new Date(day * 86_400_000);
      const month = { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1 };
      assert.deepEqual(monthOf(day), month);
      assert.equal(numberOfDay({ ...month, day: date.getUTCDate() }), day);
      assert.equal(weekdayOf(day), date.getUTCDay() + 1);
    }
  });

  it("counts days from midnight", () => {
    assert.equal(dayNumber(at("1970-01-02T00:00")), 1);
    assert.equal(dayNumber(epochMs(at("1970-01-02T00:00") - 1)), 0);
  });
});
