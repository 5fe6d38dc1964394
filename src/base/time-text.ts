// Times as people type them: a date, or a duration for that long ago.

const unitMs: Readonly<Record<string, number>> = { s: 1e3, m: 60e3, h: 3_600e3, d: 86_400e3 };

/** A day is in UTC, and a time of day without a zone is local. Undefined for any other string. */
export function timeIn(typed: string, now: number): number | undefined {
  const text = typed.trim();
  const [, count, unit = ""] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  if (count !== undefined) return Math.max(0, now - Number(count) * (unitMs[unit] ?? 0));
  const [, day = ""] = /^(\d{4}-\d\d-\d\d)(?:[T ]\d.*)?$/.exec(text) ?? [];
  // `Date.parse` turns 30 February into 2 March.
  const isDay = (new Date(day).toJSON() as string | null)?.startsWith(day) === true;
  return isDay && Date.parse(text) >= 0 ? Date.parse(text) : undefined;
}
