// Times and durations. Times are in the browser's time zone, and say which that is.
import type { ReactNode } from "react";
import { createStore } from "./store.ts";

const dateParts = { year: "numeric", month: "short", day: "numeric" } as const;
const timeFormat = new Intl.DateTimeFormat("en", {
  ...dateParts,
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
  hourCycle: "h23",
  timeZoneName: "short",
});
const dayFormat = new Intl.DateTimeFormat("en", { ...dateParts, timeZone: "UTC" });

/** Such as "Mar 4, 2027, 14:05:09 UTC". */
export function formatTime(at: number): string {
  return timeFormat.format(at);
}

/** The reports that the command line shares have their times in UTC. */
export function withLocalTimes(text: string): string {
  return text.replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g, (time) =>
    Number.isNaN(Date.parse(time)) ? time : formatTime(Date.parse(time)),
  );
}

/** For the dates that the server keeps as midnight UTC, such as the day of the last read. */
function formatDay(at: number): string {
  return dayFormat.format(at);
}

/** Such as "1 secret" and "1,200 secrets". */
export function plural(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}

const units = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
] as const;

/** In the largest unit that fits, such as "3 days". */
export function formatDuration(ms: number): string {
  const [unit, size] = units.find((each) => ms >= each[1]) ?? [];
  return unit === undefined ? `${Math.round(ms)} ms` : plural(Math.round(ms / size), unit);
}

/** Such as "3 days ago" and "in 2 hours". */
function formatRelative(at: number): string {
  const ahead = at - Date.now();
  // The server's clock may be a few seconds ahead of the browser's.
  if (ahead > -60_000 && ahead < 10_000) return "just now";
  return ahead > 0 ? `in ${formatDuration(ahead)}` : `${formatDuration(-ahead)} ago`;
}

const ticks = createStore(0);
setInterval(() => {
  ticks.set(ticks.get() + 1);
}, 30_000);

interface TimeProps {
  readonly at: number | undefined;
  /** Default: relative, with the exact time as a tooltip. */
  readonly format?: "relative" | "exact" | "day";
}

const formats = { relative: formatRelative, exact: formatTime, day: formatDay };

/** A dash if there is no time. */
export function Time({ at, format = "relative" }: TimeProps): ReactNode {
  ticks.use();
  if (at === undefined) return "–";
  return (
    <time dateTime={new Date(at).toISOString()} title={format === "day" ? "UTC" : formatTime(at)}>
      {formats[format](at)}
    </time>
  );
}
