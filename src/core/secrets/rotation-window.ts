// The next window in which a secret is rotated (AWS: Secrets Manager User Guide, "Rotation
// schedules"). Windows open on the hour, in UTC. This runs in apply, so changing the result for any
// schedule needs a feature level.
import { epochMs, type EpochMs } from "../../base/ids.ts";
import { dayMs } from "./limits.ts";
import type { RotationRules } from "./rotation-rules.ts";
import type { CronDays, CronSchedule, DayOfMonth, DayOfWeek } from "./schedule-expression.ts";

export interface RotationWindow {
  readonly opensAt: EpochMs;
  /** The deadline for the rotation. */
  readonly closesAt: EpochMs;
}

/** What a next window is counted from. */
export interface WindowOrigin {
  /** When the secret last got a new value, by rotation or manually. */
  readonly changedAt: EpochMs;
  /** The window opens after this. */
  readonly now: EpochMs;
}

/**
 * The next window of a schedule; undefined without one. A rate counts from the day or hour of the
 * last value. If that is in the past, the secret is overdue and gets the next day or hour.
 */
export function nextWindow(
  { schedule, durationHours }: RotationRules,
  { changedAt, now }: WindowOrigin,
): RotationWindow | undefined {
  switch (schedule?.kind) {
    case undefined:
      return undefined;
    case "every_days": {
      const day = Math.max(dayNumber(changedAt) + schedule.days, dayNumber(now) + 1);
      return windowFrom(momentOf(day), durationHours ?? 24);
    }
    case "every_hours": {
      const hour = Math.max(hourNumber(changedAt) + schedule.hours, hourNumber(now) + 1);
      return windowFrom(momentOf(0, hour), durationHours ?? 1);
    }
    case "cron": {
      const opensAt = nextMatch(schedule, now);
      return opensAt && windowFrom(opensAt, durationHours ?? standardHours(schedule, opensAt));
    }
  }
}

/**
 * The window in which a failed rotation is retried: the next of a cron schedule, and otherwise the
 * next day, or the hour that the rate gives.
 */
export function windowAfterFailure(rules: RotationRules, now: EpochMs): RotationWindow | undefined {
  const { schedule } = rules;
  const isDaily = schedule?.kind === "every_days";
  const again = isDaily ? { ...rules, schedule: { ...schedule, days: 1 } } : rules;
  return nextWindow(again, { changedAt: now, now });
}

function hourNumber(at: EpochMs): number {
  return Math.floor(at / hourMs);
}

function windowFrom(opensAt: EpochMs, hours: number): RotationWindow {
  const closesAt = epochMs(Math.min(opensAt + hours * hourMs, Number.MAX_SAFE_INTEGER));
  return { opensAt, closesAt };
}

/** One hour where there are several windows a day, and else the rest of the day. */
function standardHours({ hours }: CronSchedule, opensAt: EpochMs): number {
  return hours.length > 1 ? 1 : 24 - (hourNumber(opensAt) % 24);
}

/** The longest wait is for a fifth weekday of February: forty years, over 2100. */
const maxMonths = 41 * 12;

/** The first match after `now`. Every schedule that was accepted has one. */
function nextMatch({ hours, months, days }: CronSchedule, now: EpochMs): EpochMs | undefined {
  let month = monthOf(dayNumber(now));
  for (let count = 0; count < maxMonths; count += 1) {
    const matching = months.includes(month.month) ? matchingDays(days, month) : [];
    for (const day of matching) {
      const hour = hours.find((each) => momentOf(day, each) > now);
      if (hour !== undefined) return momentOf(day, hour);
    }
    month = monthAfter(month);
  }
  return undefined;
}

/** The days of a month that match, as numbers since 1970, ascending. */
function matchingDays(days: CronDays, month: Month): readonly number[] {
  const first = numberOfDay({ ...month, day: 1 });
  const length = daysIn(month);
  const all = Array.from({ length }, (_, place) => ({
    day: place + 1,
    weekday: weekdayOf(first + place),
    left: length - place - 1,
  }));
  const isMatch =
    days.kind === "of_month"
      ? (each: DayInMonth) => days.days.some((wanted) => isDayOfMonth(wanted, each))
      : (each: DayInMonth) => days.days.some((wanted) => isDayOfWeek(wanted, each));
  return all.filter(isMatch).map(({ day }) => first + day - 1);
}

interface DayInMonth {
  readonly day: number;
  readonly weekday: number;
  /** Days of the month that come after it. */
  readonly left: number;
}

function isDayOfMonth(wanted: DayOfMonth, { day, weekday, left }: DayInMonth): boolean {
  switch (wanted.kind) {
    case "day":
      return wanted.day === day;
    case "last_day":
      return left === 0;
    case "last_weekday":
      return wanted.weekday === weekday && left < 7;
  }
}

function isDayOfWeek(wanted: DayOfWeek, { day, weekday, left }: DayInMonth): boolean {
  if (wanted.weekday !== weekday) return false;
  switch (wanted.kind) {
    case "weekday":
      return true;
    case "last_weekday":
      return left < 7;
    case "nth_weekday":
      return Math.ceil(day / 7) === wanted.nth;
  }
}

// The UTC calendar by arithmetic alone, because apply must be deterministic across nodes and
// releases.

export const hourMs = 3_600_000;

/** A month of the Gregorian calendar. */
export interface Month {
  readonly year: number;
  /** 1 to 12. */
  readonly month: number;
}

/** A calendar date. */
export interface Day extends Month {
  /** From 1. */
  readonly day: number;
}

/** Whole days since 1 January 1970. */
export function dayNumber(at: EpochMs): number {
  return Math.floor(at / dayMs);
}

/** The start of a day, or of one of its hours, clamped to the valid range of times. */
function momentOf(day: number, hour = 0): EpochMs {
  return epochMs(Math.min(day * dayMs + hour * hourMs, Number.MAX_SAFE_INTEGER));
}

/** 1 is Sunday, as in a cron expression of AWS; 1 January 1970 was a Thursday. */
export function weekdayOf(day: number): number {
  return ((day + 4) % 7) + 1;
}

const daysBefore = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365];

function daysIn({ year, month }: Month): number {
  const days = (daysBefore[month] ?? 0) - (daysBefore[month - 1] ?? 0);
  return month === 2 && isLeap(year) ? days + 1 : days;
}

/** Days since 1 January 1970. The year must be 1970 or later. */
export function numberOfDay({ year, month, day }: Day): number {
  const leapDays = leapYearsUpTo(year - 1) - leapYearsUpTo(1969);
  const leapDay = month > 2 && isLeap(year) ? 1 : 0;
  return (year - 1970) * 365 + leapDays + (daysBefore[month - 1] ?? 0) + leapDay + day - 1;
}

export function monthOf(day: number): Month {
  // 400 years are 146,097 days, and no year starts two days or more from the average, so the guess
  // is the right year or the next.
  const guess = 1970 + Math.floor(((day + 2) * 400) / 146_097);
  const year = numberOfDay({ year: guess, month: 1, day: 1 }) > day ? guess - 1 : guess;
  const months = [12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1];
  const month = months.find((each) => numberOfDay({ year, month: each, day: 1 }) <= day) ?? 1;
  return { year, month };
}

function monthAfter({ year, month }: Month): Month {
  return month === 12 ? { year: year + 1, month: 1 } : { year, month: month + 1 };
}

function isLeap(year: number): boolean {
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
}

function leapYearsUpTo(year: number): number {
  return Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);
}
