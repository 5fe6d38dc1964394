// The kinds of problem that would show if a region were lost: what each means, and what fixes it.
import type { ReportedFinding } from "../../generated/record-types.ts";

interface Regions {
  /** The region that might be lost. */
  readonly from: string;
  readonly to: string;
}

interface Explanation {
  readonly summary: string;
  readonly fixes: readonly { readonly region: string; readonly command: string }[];
}

const run = (region: string, command: string) => ({ region, command: `holdfast ${command}` });

/** In the order in which they are best fixed. The names are public: JSON output and a metric. */
const explanations = {
  unreachable: ({ from, to }) => ({
    summary: `Errors on the link to ${to}, which could not be checked`,
    fixes: [run(from, "region status")],
  }),
  upgrade_needed: ({ to }) => ({
    summary: "Regions that accept no replicas from rules until all of their nodes are upgraded",
    fixes: [run(to, "cluster status")],
  }),
  identities_not_shared: ({ from, to }) => ({
    summary: `Regions that lack the principals, policies and keys of ${from}`,
    fixes: [
      run(from, `region identities share ${to}`),
      run(to, `region identities follow ${from}`),
    ],
  }),
  no_replica: ({ from, to }) => ({
    summary: `Secrets with no replica in ${to}`,
    fixes: [run(from, `region protect --to ${to}`)],
  }),
  failed_replica: ({ from, to }) => ({
    summary: `Secrets whose replication to ${to} failed (remove the cause, then retry)`,
    fixes: [run(from, `region compare ${to}`)],
  }),
  lagging_replica: ({ from, to }) => ({
    summary: `Secrets whose replica in ${to} is behind`,
    fixes: [run(from, "region status")],
  }),
  key_unusable: ({ to }) => ({
    summary: `Keys of replicas that are disabled or missing in ${to}`,
    fixes: [run(to, "key enable KEY")],
  }),
  rotation_function_missing: ({ to }) => ({
    summary: `Rotations whose function is not registered, or not allowed, in ${to}`,
    fixes: [run(to, "rotation function register NAME --url URL")],
  }),
  rotation_superuser_missing: ({ from, to }) => ({
    summary: `Rotations whose superuser secret (masterarn) has no replica in ${to}`,
    fixes: [run(from, `region protect --to ${to} --prefix SUPERUSER`)],
  }),
  rotation_principal_missing: ({ from, to }) => ({
    summary:
      "Rotations that read a superuser secret as the configuration file's administrator, who " +
      `does not exist in ${to} (configure them again as a user or role)`,
    fixes: [run(from, "secret rotate SECRET --function FUNCTION")],
  }),
  regional_policy: ({ from, to }) => ({
    summary: `Policies that name ${from} and not ${to}`,
    fixes: [run(to, `region stand-in enable ${from}`)],
  }),
  replica_key_differs: ({ from, to }) => ({
    summary: `Replicas under another key, to which policies that name only ${from} grant nothing`,
    fixes: [run(from, `secret replicate SECRET ${to}=KEY`)],
  }),
} as const satisfies Readonly<Record<string, (regions: Regions) => Explanation>>;

export type FindingKind = keyof typeof explanations;
const findingKinds = Object.keys(explanations) as readonly FindingKind[];

const maxExamples = 20;
const maxExampleLength = 1_024;

/** Counts findings, and keeps the first examples of each kind. */
export class Findings {
  readonly #byKind = new Map<FindingKind, { count: number; examples: string[] }>();

  add(kind: FindingKind, example: string): void {
    const found = this.#byKind.get(kind) ?? { count: 0, examples: [] };
    this.#byKind.set(kind, found);
    found.count += 1;
    if (found.examples.length < maxExamples) found.examples.push(example);
  }

  /** Adds what `other` has of one kind. */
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

/** Another region's findings within the limits of this region's own. */
export function boundedFindings(findings: readonly ReportedFinding[]): readonly ReportedFinding[] {
  return findings.slice(0, 2 * findingKinds.length).map(({ kind, count, examples }) => ({
    kind: kind.slice(0, 64),
    count: Math.min(Math.max(count, 0), 2 ** 31 - 1),
    examples: examples.slice(0, maxExamples).map((each) => each.slice(0, maxExampleLength)),
  }));
}

/** A kind that only a newer release knows is shown by its name. */
export function explained(
  findings: readonly ReportedFinding[],
  regions: Regions,
): readonly (ReportedFinding & Explanation)[] {
  return findings.map((finding) => {
    const kind = findingKinds.find((each) => each === finding.kind);
    const unknown = { summary: finding.kind, fixes: [] };
    return { ...finding, ...(kind === undefined ? unknown : explanations[kind](regions)) };
  });
}
