// The output of an offline command, as text for a person or as JSON or YAML for a script.
import { oneLine } from "../../base/terminal.ts";
import { yamlText } from "../../base/yaml-text.ts";
import { outcomeOf, verdictLines, type Verdict } from "../../contract/verdict.ts";

/** One field of a report: its JSON key, its label in text output, and its value. */
export type Fact = readonly [name: string, label: string, value: string | number];

export interface Report {
  readonly facts: readonly Fact[];
  /** Lists of records, for JSON and YAML output only. */
  readonly lists?: Readonly<Record<string, readonly Readonly<Record<string, unknown>>[]>>;
  /** For text output only, below the fields. */
  readonly text?: string;
  readonly verdict?: Verdict;
  /** The result is incomplete, so the command exits with 1. */
  readonly isFailure?: boolean;
}

/** An expected failure. Nothing was changed unless the message says so. */
export class OfflineRefusal extends Error {
  override readonly name = "OfflineRefusal";
  /** Printed before the message. */
  readonly report: Report | undefined;

  constructor(message: string, options?: ErrorOptions & { readonly report?: Report }) {
    super(message, options);
    this.report = options?.report;
  }
}

export function reportText({ facts, text, verdict }: Report): string {
  const width = Math.max(0, ...facts.map(([, label]) => label.length));
  const lines = facts.map(([, label, value]) => `${label.padEnd(width)}  ${display(value)}\n`);
  const end = [text ?? [], verdict ? verdictLines(verdict).map(oneLine) : []].flat();
  return lines.join("") + (end.length === 0 ? "" : `\n${end.join("\n")}\n`);
}

export function reportJson({ facts, lists = {}, verdict }: Report): string {
  const fields = Object.fromEntries(facts.map(([name, , value]) => [name, value]));
  const end = verdict && { verdict: outcomeOf(verdict), gaps: verdict.gaps };
  return `${JSON.stringify({ ...fields, ...lists, ...end }, undefined, 2)}\n`;
}

/** In a format of the command line's `--output`. */
export function reportIn(format: string, report: Report): string {
  if (format === "yaml") return yamlText(JSON.parse(reportJson(report)));
  return format === "json" ? reportJson(report) : reportText(report);
}

export function time(ms: number): string {
  return new Date(ms).toISOString();
}

function display(value: string | number): string {
  return typeof value === "string" ? oneLine(value) : value.toLocaleString("en-US");
}
