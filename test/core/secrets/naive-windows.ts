// The next window of a schedule, found by walking a calendar of the platform hour by hour: slow,
// and written without a look at the real one.
import type { EpochMs } from "../../../src/base/ids.ts";
import type { RotationRules } from "../../../src/core/secrets/rotation-rules.ts";
import type {
  CronSchedule,
  DayOfMonth,
  DayOfWeek,
} from "../../../src/core/secrets/schedule-expression.ts";

const hour = 3_600_000;
const day = 24 * hour;

export function naiveWindow(
  { schedule, durationHours }: RotationRules,
  { changedAt, now }: { readonly changedAt: EpochMs; readonly now: EpochMs },
): { readonly opensAt: number; readonly closesAt: number } | undefined {
  if (schedule === undefined) return undefined;
  if (schedule.kind === "cron") return naiveMatch(schedule, durationHours, now);
  const isDaily = schedule.kind === "every_days";
  const [unit, count] = isDaily ? [day, schedule.days] : [hour, schedule.hours];
  let at = new Date(changedAt).setUTCMinutes(0, 0, 0);
  if (isDaily) at = new Date(at).setUTCHours(0);
  at += count * unit;
  while (at <= now) at += unit;
  return { opensAt: at, closesAt: at + (durationHours ?? (isDaily ? 24 : 1)) * hour };
}

function naiveMatch(schedule: CronSchedule, durationHours: number | undefined, now: number) {
  let at = new Date(now).setUTCMinutes(60, 0, 0);
  while (!isMatch(schedule, new Date(at))) at += hour;
  const restOfDay = 24 - new Date(at).getUTCHours();
  const hours = durationHours ?? (schedule.hours.length > 1 ? 1 : restOfDay);
  return { opensAt: at, closesAt: at + hours * hour };
}

function isMatch({ hours, months, days }: CronSchedule, at: Date): boolean {
  if (!hours.includes(at.getUTCHours()) || !months.includes(at.getUTCMonth() + 1)) return false;
  return days.kind === "of_month"
    ? days.days.some((wanted) => isDayOfMonth(wanted, at))
    : days.days.some((wanted) => isDayOfWeek(wanted, at));
}

function isDayOfMonth(wanted: DayOfMonth, at: Date): boolean {
  if (wanted.kind === "day") return at.getUTCDate() === wanted.day;
  if (wanted.kind === "last_day") return monthAfterDays(at, 1) !== at.getUTCMonth();
  return isDayOfWeek(wanted, at);
}

function isDayOfWeek(wanted: DayOfWeek, at: Date): boolean {
  if (at.getUTCDay() + 1 !== wanted.weekday) return false;
  if (wanted.kind === "weekday") return true;
  if (wanted.kind === "last_weekday") return monthAfterDays(at, 7) !== at.getUTCMonth();
  const isNth = monthAfterDays(at, -7 * (wanted.nth - 1)) === at.getUTCMonth();
  return isNth && monthAfterDays(at, -7 * wanted.nth) !== at.getUTCMonth();
}

function monthAfterDays(at: Date, days: number): number {
  return new Date(at.getTime() + days * day).getUTCMonth();
}
