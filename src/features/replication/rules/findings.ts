// Counts the findings of a readiness assessment, and builds the view that a caller may see.
import { checksOf, readinessChecks, type CheckOf } from "../../../contract/health/checks.ts";
import type { AssessedPair } from "../../../contract/health/readiness-checks.ts";
import type { ReportedFinding } from "../../../generated/record-types.ts";
import { isMet, own, type CallerInState } from "../../../core/services/requirements.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { decidingRegion } from "../../../core/services/regions/identity-home.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { identityHome } from "../identity-source.ts";

export type FindingKind = CheckOf<"readiness">;
const findingKinds = checksOf("readiness");

const maxExamples = 20;
const maxExampleLength = 1_024;

/** Counts findings, and keeps the first examples of each kind. */
export class Findings {
  readonly #byKind = new Map<FindingKind, { count: number; examples: string[] }>();

  add(kind: FindingKind, example: string): void {
    const found = this.#byKind.get(kind) ?? { count: 0, examples: [] };
    this.#byKind.set(kind, found);
    found.count += 1;
    if (found.examples.length >= maxExamples) return;
    found.examples.push(example.slice(0, maxExampleLength));
  }

  /** Takes over the findings of one kind from `other`, replacing any of that kind here. */
  adopt(other: Findings, kind: FindingKind): void {
    const found = other.#byKind.get(kind);
    if (found !== undefined) this.#byKind.set(kind, found);
  }

  list(): readonly ReportedFinding[] {
    return findingKinds.flatMap((kind) => {
      const found = this.#byKind.get(kind);
      return found === undefined ? [] : [{ kind, ...found }];
    });
  }
}

/** Truncates another region's findings, which are untrusted input, to bounded sizes. */
export function boundedFindings(findings: readonly ReportedFinding[]): readonly ReportedFinding[] {
  return findings.slice(0, 2 * findingKinds.length).map(({ kind, count, examples }) => ({
    kind: kind.slice(0, 64),
    count: Math.min(Math.max(count, 0), 2 ** 31 - 1),
    examples: examples.slice(0, maxExamples).map((each) => each.slice(0, maxExampleLength)),
  }));
}

export function isBlocking({ kind }: Pick<ReportedFinding, "kind">): boolean {
  return readinessChecks.get(kind)?.isWarning !== true;
}

export interface Explanation {
  readonly summary: string;
  readonly fixes: readonly { readonly region: string; readonly command: string }[];
}

/** The loss of this region, which is the primary of so many secrets. */
export function assessedPair(
  { group, identity }: ServiceDeps,
  to: string,
  secrets: number,
): AssessedPair {
  const isTakeover = readRecord(group.view, recordTables.takeover, to) !== undefined;
  return { from: identity.region, to, secrets, isTakeover };
}

/** The active region, unless that is this one. */
export function activeElsewhere({ group, identity }: ServiceDeps): string | undefined {
  const home = identityHome(group.view);
  const active = home && decidingRegion(home);
  return active === identity.region ? undefined : active;
}

/** A kind that only a newer release knows is shown by its name. */
export function explanationOf(kind: string, regions: AssessedPair): Explanation {
  const {
    summary = kind,
    fixes = [],
    standbyFixes = fixes,
    takeoverFixes,
  } = readinessChecks.get(kind) ?? {};
  const usual = regions.secrets === 0 ? standbyFixes : fixes;
  const steps = regions.isTakeover === true ? (takeoverFixes ?? usual) : usual;
  const filled = (text: string): string =>
    text.replace(/\b(?:FROM|TO)\b/g, (word) => (word === "TO" ? regions.to : regions.from));
  return {
    summary: filled(summary),
    fixes: steps.map(([where, what]) => ({ region: regions[where], command: filled(what) })),
  };
}

/** Adds an explanation to each finding, and omits examples that the caller may not see. */
export function explained(
  call: CallerInState,
  findings: readonly ReportedFinding[],
  regions: AssessedPair,
): readonly (ReportedFinding & Explanation)[] {
  return findings.map(({ kind, count, examples }) => {
    const check = readinessChecks.get(kind);
    const needed = (check?.names ?? []).map((operation) => own({ operation, context: {} }));
    const isVisible = check !== undefined && isMet(call, needed);
    return { kind, count, examples: isVisible ? examples : [], ...explanationOf(kind, regions) };
  });
}
