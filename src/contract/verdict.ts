// The answer of every command and screen that says whether something is safe, complete or ready.

export interface Verdict {
  readonly findings: number;
  /** Each gap that could change the answer, as a sentence that says how to close it. */
  readonly gaps: readonly string[];
}

export type Outcome = "clear" | "findings" | "incomplete";

/** With a gap, even a list of findings may be short. */
export function outcomeOf({ findings, gaps }: Verdict): Outcome {
  if (gaps.length > 0) return "incomplete";
  return findings > 0 ? "findings" : "clear";
}

export function verdictHeading(verdict: Verdict): string {
  const { findings } = verdict;
  const count = `${findings.toLocaleString("en-US")} finding${findings === 1 ? "" : "s"}`;
  const words = {
    clear: "clear",
    findings: count,
    incomplete: findings === 0 ? "incomplete" : `incomplete, with ${count}`,
  };
  return `Verdict: ${words[outcomeOf(verdict)]}`;
}

/** The last lines of a report. */
export function verdictLines(verdict: Verdict): readonly string[] {
  return [...verdict.gaps, verdictHeading(verdict)];
}
