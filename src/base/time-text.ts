// Times and durations as people type and read them.

const unitMs: Readonly<Record<string, number>> = { s: 1e3, m: 60e3, h: 3_600e3, d: 86_400e3 };

/** Of `90s`, `30m`, `12h` or `7d`. NaN for any other string. */
export function durationMs(text: string): number {
  const [, count, unit = ""] = /^(\d{1,7})([smhd])$/.exec(text) ?? [];
  return Number(count) * (unitMs[unit] ?? NaN);
}

/** A bare day, and a time of day without a zone, are local. NaN for any other string. */
export function dateMs(text: string): number {
  const [, day = ""] = /^(\d{4}-\d\d-\d\d)(?:[T ]\d.*)?$/.exec(text) ?? [];
  // `Date.parse` turns 30 February into 2 March.
  const isDay = (new Date(day).toJSON() as string | null)?.startsWith(day) === true;
  return isDay ? Date.parse(text === day ? `${day}T00:00` : text) : NaN;
}

/** Undefined for a string that is neither, or for a time before 1970. */
export function timeIn(typed: string, now: number): number | undefined {
  const text = typed.trim();
  const ago = durationMs(text);
  const ms = Number.isNaN(ago) ? dateMs(text) : Math.max(0, now - ago);
  return ms >= 0 ? ms : undefined;
}

export function durationOf(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  const hours = Math.round(seconds / 3_600);
  return hours < 72 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}
