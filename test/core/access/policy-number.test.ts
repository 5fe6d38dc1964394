import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { dateText, parseDate, parseNumber } from "../../../src/core/access/policy-number.ts";

const dates: readonly (readonly [text: string, iso: string | undefined])[] = [
  ["2026-08-22", "2026-08-22T00:00:00.000Z"],
  ["2026-08-22T10:20Z", "2026-08-22T10:20:00.000Z"],
  ["2026-08-22T10:20:30Z", "2026-08-22T10:20:30.000Z"],
  ["2026-08-22T10:20:30.5Z", "2026-08-22T10:20:30.500Z"],
  ["2026-08-22T10:20:30", "2026-08-22T10:20:30.000Z"],
  ["2026-08-22T10:20:30+02:00", "2026-08-22T08:20:30.000Z"],
  ["2026-08-22T23:20:30-0130", "2026-08-23T00:50:30.000Z"],
  ["2024-02-29", "2024-02-29T00:00:00.000Z"],
  ["0", "1970-01-01T00:00:00.000Z"],
  ["1787394030", "2026-08-22T10:20:30.000Z"],
  ["2023-02-29", undefined],
  ["1900-02-29", undefined],
  ["2026-13-01", undefined],
  ["2026-00-10", undefined],
  ["2026-08-22T24:00Z", undefined],
  ["2026-08-22T10:60Z", undefined],
  ["2026-08-22T10:20:60Z", undefined],
  ["2026-08-22T10:20:30+24:00", undefined],
  ["2026-08-22T", undefined],
  ["yesterday", undefined],
  ["", undefined],
];

const numbers: readonly (readonly [text: string, number: number | undefined])[] = [
  ["7", 7],
  ["-7.50", -7.5],
  ["+1e3", 1000],
  ["1e999", undefined],
  ["NaN", undefined],
  ["Infinity", undefined],
  ["0x10", undefined],
  [" 7", undefined],
  ["", undefined],
];

/** From the year 0 to 9999, as the form has four digits. */
const instants = fc.integer({ min: -62_167_219_200, max: 253_402_300_799 });

describe("a date in a policy", () => {
  for (const [text, iso] of dates) {
    it(`"${text}" is ${iso ?? "none"}`, () => {
      const date = parseDate(text);

      assert.equal(date === undefined ? undefined : new Date(date).toISOString(), iso);
    });
  }

  it("is read and written as the calendar has it", async () => {
    await fc.assert(
      fc.property(instants, (seconds) => {
        const iso = new Date(seconds * 1000).toISOString();

        assert.equal(parseDate(iso), seconds * 1000);
        assert.equal(dateText(seconds * 1000 + 999), iso.replace(".000Z", "Z"));
      }),
      { seed: 1, numRuns: 2_000 },
    );
  });
});

describe("a number in a policy", () => {
  for (const [text, number] of numbers) {
    it(`"${text}" is ${number ?? "none"}`, () => {
      assert.equal(parseNumber(text), number);
    });
  }
});
