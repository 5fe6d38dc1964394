// Parses the numbers and dates that conditions compare. A date becomes milliseconds since the Unix
// epoch; the calendar arithmetic is done here, without a clock.

const numberForm = /^[+-]?[0-9]+(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?$/;
/** A date, with an optional time and UTC offset. */
const dateForm =
  /^([0-9]{4})-([0-9]{2})-([0-9]{2})(?:T([0-9:.]+)(?:Z|([+-][0-9]{2}):?([0-9]{2}))?)?$/;
const timeForm = /^([0-9]{2}):([0-9]{2})(?::([0-9]{2}(?:\.[0-9]+)?))?$/;

const minute = 60_000;
const hour = 60 * minute;
const day = 24 * hour;

/** Undefined if the string is not a number, or overflows to infinity. */
export function parseNumber(text: string): number | undefined {
  const number = numberForm.test(text) ? Number(text) : Number.NaN;
  return Number.isFinite(number) ? number : undefined;
}

/** Parses ISO 8601 (UTC by default) or epoch seconds, and returns epoch milliseconds. */
export function parseDate(text: string): number | undefined {
  const found = dateForm.exec(text);
  if (found === null) {
    const seconds = parseNumber(text);
    return seconds === undefined ? undefined : seconds * 1000;
  }
  const [, year, month, dayOfMonth, time = "00:00", hoursAhead = "+00", minutesAhead = "00"] =
    found;
  const days = daysSinceEpoch(Number(year), Number(month), Number(dayOfMonth));
  const sinceMidnight = parseTime(time);
  const ahead = parseTime(`${hoursAhead.slice(1)}:${minutesAhead}`);
  if (days === undefined || sinceMidnight === undefined || ahead === undefined) return undefined;
  return days * day + sinceMidnight - (hoursAhead.startsWith("-") ? -ahead : ahead);
}

function parseTime(text: string): number | undefined {
  const [whole, hours, minutes, seconds = 0] = timeForm.exec(text) ?? [];
  const isTime = Number(hours) < 24 && Number(minutes) < 60 && Number(seconds) < 60;
  if (whole === undefined || !isTime) return undefined;
  return Number(hours) * hour + Number(minutes) * minute + Math.floor(Number(seconds) * 1000);
}

/** Such as `2026-08-22T10:20:30Z`, as AWS gives the time of a request. */
export function dateText(epochMs: number): string {
  const days = Math.floor(epochMs / day);
  const rest = epochMs - days * day;
  const fields = [rest / hour, (rest / minute) % 60, (rest / 1000) % 60].map((field) =>
    String(Math.floor(field)).padStart(2, "0"),
  );
  return `${calendarDay(days)}T${fields.join(":")}Z`;
}

// Years are counted from March, so that a leap day is the last of its year, and in eras of 400
// years, which all have the same number of days.
const daysOfEra = 146_097;
const epochFromFirstEra = 719_468;

function daysSinceEpoch(year: number, month: number, dayOfMonth: number): number | undefined {
  const isLeapYear = (year % 4 === 0 && year % 100 !== 0) || year % 400 === 0;
  const lengths = [31, isLeapYear ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
  if (dayOfMonth < 1 || dayOfMonth > (lengths[month - 1] ?? 0)) return undefined;
  const marchYear = month > 2 ? year : year - 1;
  const monthsSinceMarch = (month + 9) % 12;
  const leapDays =
    Math.floor(marchYear / 4) - Math.floor(marchYear / 100) + Math.floor(marchYear / 400);
  const dayOfYear = Math.floor((153 * monthsSinceMarch + 2) / 5) + dayOfMonth - 1;
  return marchYear * 365 + leapDays + dayOfYear - epochFromFirstEra;
}

function calendarDay(daysFromEpoch: number): string {
  const days = daysFromEpoch + epochFromFirstEra;
  const era = Math.floor(days / daysOfEra);
  const dayOfEra = days - era * daysOfEra;
  const leapDays =
    Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096);
  const yearOfEra = Math.floor((dayOfEra - leapDays) / 365);
  const dayOfYear =
    dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const monthsSinceMarch = Math.floor((5 * dayOfYear + 2) / 153);
  const dayOfMonth = dayOfYear - Math.floor((153 * monthsSinceMarch + 2) / 5) + 1;
  const month = ((monthsSinceMarch + 2) % 12) + 1;
  const year = era * 400 + yearOfEra + (month <= 2 ? 1 : 0);
  return [year, month, dayOfMonth]
    .map((field, place) => String(field).padStart(place === 0 ? 4 : 2, "0"))
    .join("-");
}
