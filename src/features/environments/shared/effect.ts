// Turns the effect of a batch, which the server reports in a dry run, into rows for a person to
// read. The command line, the console and the review of a proposal all show these same rows:
//
//   shop/prod/     DB_HOST and DB_URL change
//                  nobody will be able to start shop/prod/ unless they can also read keys/MAIL
//   12 previews    DB_URL changes
//   1 environment  that you may not see may also change
//
// Environments that the server could not check get a row too, so that they are not mistaken for
// unaffected ones. effect-findings.ts words the findings for one environment, and this file selects
// and groups them. The hazards are not among the rows: effect-hazards.ts finds them.
import type { BatchEffect } from "../../../generated/public-contract.ts";
import {
  describeChanges,
  describeNewSources,
  describeSyncs,
  formatCount,
  hasDetails,
  type Finding,
} from "./effect-findings.ts";
import {
  affectedEnvironments,
  withPlannedShares,
  type AffectedEnvironment,
} from "./affected-environments.ts";
import { describeAccess } from "./access-effects.ts";
import type { Share } from "./shares.ts";

export interface EffectRow {
  /** The label names an environment, or a group such as `12 previews`. */
  readonly label: string;
  readonly text: string;
  /** A `warning` describes something that the user may not expect. */
  readonly kind: "change" | "warning";
}

export interface EffectContext {
  /**
   * The client lists the changes in these folders itself, so their ordinary changes get no rows.
   */
  readonly own?: readonly string[];
  /**
   * The review of a proposal already shows these secrets. If this field is present, only their
   * changes are omitted, instead of all changes in the `own` folders. For example, a proposed
   * DB_HOST gets no row, but a DB_URL that refers to it gets one.
   */
  readonly reviewed?: readonly { readonly name?: string }[] | undefined;
  /** The client will create these shares before it applies the batch. */
  readonly shares?: readonly Share[];
}

/** Collects the environments that have the same finding and are shown in one row. */
interface Group extends Finding {
  /** A group of previews has this folder in common, such as `shop/previews/`. */
  readonly shareFolder: string;
  readonly labels: Set<string>;
}

const maxLabelWidth = 40;

export function effectRows(effect: BatchEffect, context: EffectContext = {}): readonly EffectRow[] {
  const environments = withPlannedShares(affectedEnvironments(effect), context.shares);
  return [
    ...labelGroups(groupFindings(environments, context)),
    ...describeHidden(effect),
    ...describeOmitted(effect),
  ];
}

/** Merges the equal findings of one application's previews. Other environments stay separate. */
function groupFindings(
  environments: readonly AffectedEnvironment[],
  context: EffectContext,
): Group[] {
  const groups = new Map<string, Group>();
  for (const environment of environments) {
    const { label, shareFolder, isPreview } = environment;
    const findings = [
      ...describeUnlistedChanges(environment, context),
      ...describeSyncs(environment),
      ...describeNewSources(environment),
      ...describeAccess(environment),
    ];
    for (const finding of findings) {
      const key = `${isPreview ? shareFolder : label} ${finding.text}`;
      const group = groups.get(key) ?? { ...finding, shareFolder, labels: new Set() };
      group.labels.add(label);
      groups.set(key, group);
    }
  }
  return [...groups.values()];
}

/**
 * Makes a row of each group. A group of several environments is labelled `12 previews`, or `12 in
 * shop/previews/` if more than one application has such a group.
 */
function labelGroups(groups: readonly Group[]): EffectRow[] {
  const merged = groups.filter(({ labels }) => labels.size > 1);
  const spansApplications = new Set(merged.map(({ shareFolder }) => shareFolder)).size > 1;
  return groups.map(({ labels, shareFolder, kind, text }) => {
    const which = spansApplications ? `in ${shareFolder}` : "previews";
    const label = labels.size > 1 ? `${labels.size} ${which}` : [...labels].join();
    return { label, kind, text };
  });
}

/** Describes the changes of an environment, except for those that the client lists itself. */
function describeUnlistedChanges(
  environment: AffectedEnvironment,
  { own = [], reviewed }: EffectContext,
): Iterable<Finding> {
  const { home, definition } = environment;
  // An updated definition can change inherited variables, which the client's own list lacks.
  if (!own.includes(home) || definition === "updated") return describeChanges(environment);
  if (!reviewed) return [...describeChanges(environment)].filter(({ kind }) => kind !== "change");
  const listedSecrets = new Set(reviewed.map(({ name }) => name));
  const variables = environment.variables.filter(
    (variable) => hasDetails(variable) || !listedSecrets.has(home + variable.name),
  );
  return describeChanges({ ...environment, variables });
}

function describeHidden(effect: BatchEffect): EffectRow[] {
  const { hiddenEnvironments = 0, hiddenBreaks, hiddenRunBreaks = 0 } = effect;
  // The server checks a proposal against hidden environments only for a caller who may decide it.
  if (hiddenBreaks === undefined) {
    return countRow(hiddenEnvironments, "that you may not see: not checked");
  }
  const harmed = Math.max(hiddenBreaks + hiddenRunBreaks, effect.unlistedProtectedBreaks ?? 0);
  return countRow(hiddenEnvironments - harmed, "that you may not see may also change");
}

function describeOmitted({
  omittedEnvironments: omitted = 0,
  uncheckedEnvironments: unchecked = omitted,
}: BatchEffect): EffectRow[] {
  return [
    ...countRow(
      omitted - unchecked,
      "also affected: checked for failures, but the details are too many to list",
    ),
    ...countRow(
      unchecked,
      "may also change or stop working: not checked, because it cannot be evaluated now or the change affects too much",
    ),
  ];
}

function countRow(count: number, text: string): EffectRow[] {
  return count > 0 ? [{ label: formatCount(count, "environment"), text, kind: "change" }] : [];
}

/** Formats the rows in two columns for a terminal. Consecutive rows show their label only once. */
export function effectLines(rows: readonly EffectRow[]): readonly string[] {
  const longest = Math.max(...rows.map(({ label }) => label.length));
  const width = Math.min(maxLabelWidth, longest);
  return rows.map(({ label, text }, index) => {
    const shownLabel = label === rows[index - 1]?.label ? "" : label;
    return `${shownLabel.padEnd(width)}  ${text}`;
  });
}

/**
 * Returns an error message if the batch breaks any environment. The message resembles the server's
 * error `environments_broken`, but names every broken environment that the effect lists.
 */
export function breakMessage({
  environments,
  hiddenBreaks = 0,
  omittedEnvironments = 0,
  uncheckedEnvironments: unchecked = omittedEnvironments,
}: BatchEffect): string | undefined {
  const broken = environments.filter(({ problems }) => problems.length > 0);
  const count = broken.length + hiddenBreaks;
  if (count === 0) return undefined;
  const subject = count > 1 ? `${count} environments` : "an environment";
  const sentences = [`With this change, ${subject} would no longer resolve.`];
  for (const { folders, problems } of broken) {
    const shown = broken.length > 2 ? problems.slice(0, 1) : problems;
    for (const problem of shown) sentences.push(`In ${folders.join(" + ")}: ${problem}.`);
  }
  if (hiddenBreaks > 0) {
    sentences.push(
      `${formatCount(hiddenBreaks, "environment")} that you may not see would stop working.`,
    );
  }
  if (unchecked > 0) sentences.push(`Not checked: ${formatCount(unchecked, "more environment")}.`);
  return sentences.join(" ");
}

/**
 * Returns the shares that a client should offer to create along with the batch. There is one for
 * each new source that is not shared yet, and one for each source whose share would prevent a
 * lock-out.
 */
export function sharesToOffer(effect: BatchEffect): readonly Share[] {
  const shares = new Map<string, Share>();
  for (const { shareFolder: folder, newSources, lockedOut } of affectedEnvironments(effect)) {
    const unshared = newSources.filter(({ isShared }) => !isShared);
    const preventable = lockedOut.filter(({ isLiftedByShare }) => isLiftedByShare);
    for (const { source } of [...unshared, ...preventable]) {
      shares.set(`${folder} ${source}`, { folder, source });
    }
  }
  return [...shares.values()];
}

/** Returns the principals that the batch locks out even after the planned shares are created. */
export function lockedOutIn(effect: BatchEffect, context: EffectContext = {}): string[] {
  const environments = withPlannedShares(affectedEnvironments(effect), context.shares);
  const lockOuts = environments.flatMap(({ lockedOut }) => lockedOut);
  return [...new Set(lockOuts.map(({ principal }) => principal))];
}
