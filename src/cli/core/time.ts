// The values of options that take a time or a duration.
import { InvalidArgumentError, Option } from "commander";
import { dateMs, durationMs } from "../../base/time-text.ts";
import { UsageError } from "./errors.ts";

const dayMs = 86_400e3;

export const timeExamples = "such as 2026-01-31T12:00:00Z, or 30m, 12h or 7d for that long ago";

function lacksZone(text: string): boolean {
  return /[T ]/.test(text) && !/(?:Z|[+-]\d\d:?\d\d)$/.test(text);
}

/** Makes a bare day one in UTC, for the dates that the server keeps by day or by month. */
export function inUtc(text: string): string {
  return text.replace(/^\d{4}-\d\d-\d\d$/, "$&T00:00Z");
}

/** A date, or a duration for that long ago, in milliseconds since 1970. */
export function time(text: string): number {
  const ago = durationMs(text);
  const ms = Number.isNaN(ago) ? dateMs(text) : Date.now() - ago;
  if (Number.isNaN(ms)) throw new InvalidArgumentError(`Expected a time ${timeExamples}.`);
  return ms;
}

/** A time of day needs its zone: a guess could restore the wrong hour. */
export function pastTime(text: string): number {
  const ms = time(text);
  if (lacksZone(text) || ms < 0) {
    throw new InvalidArgumentError(`Expected a time with its zone, ${timeExamples}.`);
  }
  if (ms > Date.now()) throw new InvalidArgumentError("Expected a time in the past.");
  return ms;
}

/** A period that ends before it begins has no events, which would look like a result. */
export function requirePeriod({ since, until }: Record<string, string | number | undefined>): void {
  if (since === undefined || until === undefined || since < until) return;
  throw new UsageError("--until must be later than --since");
}

export function atOption(what: string): Option {
  return new Option("--at <time>", `${what} at a time, ${timeExamples}`).argParser(pastTime);
}

/** For a deadline that must be the same at every start, and on every node. */
export function fixedTime(text: string): string {
  if (!Number.isNaN(dateMs(text)) && !lacksZone(text)) return text;
  const reason = Number.isNaN(durationMs(text)) ? "" : ": a duration would restart with the node";
  throw new InvalidArgumentError(`Expected a time such as 2027-01-31T12:00:00Z${reason}.`);
}

/** Parses a date, or a duration from now, into a value for the tag `holdfast:expires-at`. */
export function expiry(text: string): string {
  const ahead = durationMs(text);
  const date = new Date(Number.isNaN(ahead) ? dateMs(inUtc(text)) : Date.now() + ahead);
  if (date.getUTCFullYear() <= 9999) {
    return date.toISOString().replace(/\.\d+/, "").replace("T00:00:00Z", "");
  }
  throw new InvalidArgumentError("Expected a date such as 2030-12-31, or a duration such as 90d.");
}

/** A number of seconds, or a duration. */
export function seconds(text: string): number {
  return countOf(text, 1_000, "seconds, or a duration such as 30m, 12h or 7d");
}

/** A number of days, or a duration of whole days. */
export function days(text: string): number {
  return countOf(text, dayMs, "days, such as 7 or 7d");
}

/** A number of days, or the days since a time, rounded up. */
export function daysAgo(text: string): number {
  if (/^\d+$/.test(text)) return days(text);
  // The clock is read before `time` reads it, so that 7d is never more than seven days.
  const now = Date.now();
  return Math.max(0, Math.ceil((now - pastTime(text)) / dayMs));
}

function countOf(text: string, ms: number, expected: string): number {
  const count = /^\d{1,9}$/.test(text) ? Number(text) : durationMs(text) / ms;
  if (Number.isInteger(count) && count < 1e9) return count;
  throw new InvalidArgumentError(`Expected a whole number of ${expected}.`);
}
