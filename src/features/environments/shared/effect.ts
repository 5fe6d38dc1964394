// Turns the effect of a batch, which the server reports in a dry run, into rows for a person to
// read. The command line, the console and the review of a proposal all show these same rows:
//
//   shop/prod/     DB_HOST and DB_URL change
//                  nobody will be able to start shop/prod/ unless they can also read keys/MAIL
//   12 previews    DB_URL changes
//   1 environment  that you may not see may also change
//
// Every break gives a row that needs the user's consent. So does every lock-out, unless a share
// that the client is about to create prevents it. Environments that the server could not check get
// a row too, so that they are not mistaken for unaffected ones.
//
// effect-findings.ts words the findings for one environment. This file selects and groups them.
import type { BatchEffect } from "../../../generated/public-contract.ts";
import {
  describeBreaks,
  describeChanges,
  describeLockOuts,
  describeNewSources,
  describeSyncs,
  formatCount,
  formatList,
  hasDetails,
  type Finding,
} from "./effect-findings.ts";
import {
  affectedEnvironments,
  withPlannedShares,
  type AffectedEnvironment,
} from "./affected-environments.ts";
import type { Share } from "./shares.ts";

export interface EffectRow {
  /** The label names an environment, or a group such as `12 previews`. */
  readonly label: string;
  readonly text: string;
  /**
   * A `break` or a `lock-out` needs the user's consent. A `warning` describes possible later harm.
   */
  readonly kind: "change" | "warning" | "lock-out" | "break";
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
  readonly labels: string[];
}

const maxLabelWidth = 40;

export function effectRows(effect: BatchEffect, context: EffectContext = {}): readonly EffectRow[] {
  const { hiddenEnvironments: hidden = 0 } = effect;
  const environments = withPlannedShares(affectedEnvironments(effect), context.shares);
  return [
    ...labelGroups(groupFindings(environments, context)),
    ...describeHidden(effect),
    ...describeHiddenSyncs(effect),
    ...warnOfHiddenReaders(environments, hidden),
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
      ...describeBreaks(environment),
      ...describeUnlistedChanges(environment, context),
      ...describeSyncs(environment),
      ...describeLockOuts(environment),
      ...describeNewSources(environment),
    ];
    for (const finding of findings) {
      const key = `${isPreview ? shareFolder : label} ${finding.text}`;
      const group = groups.get(key) ?? { ...finding, shareFolder, labels: [] };
      group.labels.push(label);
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
  const merged = groups.filter(({ labels }) => labels.length > 1);
  const spansApplications = new Set(merged.map(({ shareFolder }) => shareFolder)).size > 1;
  return groups.map(({ labels, shareFolder, kind, text }) => {
    const which = spansApplications ? `in ${shareFolder}` : "previews";
    const label = labels.length > 1 ? `${labels.length} ${which}` : labels.join();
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

/** Describes a hidden environment that would still resolve, but whose protection objects. */
export const hiddenLoss = "that you may not see would lose a variable or lock a reader out";

function describeHidden(effect: BatchEffect): EffectRow[] {
  const {
    hiddenEnvironments = 0,
    hiddenBreaks,
    hiddenRunBreaks = 0,
    unlistedProtectedBreaks = 0,
  } = effect;
  // The server checks a proposal against hidden environments only for a caller who may decide it.
  if (hiddenBreaks === undefined) {
    return countRow(hiddenEnvironments, "that you may not see: not checked", "change");
  }
  const stopped = hiddenBreaks + hiddenRunBreaks;
  const losing = Math.max(0, unlistedProtectedBreaks - stopped);
  return [
    ...countRow(stopped, "that you may not see would stop working", "break"),
    ...countRow(losing, hiddenLoss, "break"),
    ...countRow(
      hiddenEnvironments - stopped - losing,
      "that you may not see may also change",
      "change",
    ),
  ];
}

function describeHiddenSyncs({ hiddenSyncCrossings: count = 0 }: BatchEffect): EffectRow[] {
  const text = "that you may not see might copy only one of a removed and an added variable";
  return count === 0 ? [] : [{ kind: "warning", label: formatCount(count, "sync"), text }];
}

function describeOmitted({
  omittedEnvironments: omitted = 0,
  uncheckedEnvironments: unchecked = omitted,
}: BatchEffect): EffectRow[] {
  return [
    ...countRow(
      omitted - unchecked,
      "also affected: checked for failures, but the details are too many to list",
      "change",
    ),
    ...countRow(
      unchecked,
      "may also change or stop working: not checked, because it cannot be evaluated now or the change affects too much",
      "change",
    ),
  ];
}

function countRow(count: number, text: string, kind: EffectRow["kind"]): EffectRow[] {
  return count > 0 ? [{ label: formatCount(count, "environment"), text, kind }] : [];
}

/**
 * Warns of possible lock-outs in the environments that the caller may not see.
 *
 * If `shared/SMTP_URL` starts to refer to `keys/MAIL`, a hidden environment that includes `shared/`
 * inherits that reference, and its readers need `keys/MAIL` too. A newly included folder needs no
 * warning, because includes are not inherited.
 */
function warnOfHiddenReaders(
  environments: readonly AffectedEnvironment[],
  hiddenCount: number,
): EffectRow[] {
  const sources = environments.flatMap(({ newSources }) => newSources.map(({ source }) => source));
  const secrets = [...new Set(sources.filter((each) => !each.endsWith("/")))];
  if (hiddenCount === 0 || secrets.length === 0) return [];
  const text = `readers may also need ${formatList(secrets)}, with a share for each environment`;
  return [{ label: formatCount(hiddenCount, "environment"), text, kind: "lock-out" }];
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

export function needsConsent(rows: readonly EffectRow[]): boolean {
  return rows.some(({ kind }) => kind === "break" || kind === "lock-out");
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

/**
 * Returns what a user must type to override protection, or undefined if no protected environment
 * would reject the batch once the planned shares exist.
 */
export function findOverrideWord(
  effect: BatchEffect,
  context: EffectContext = {},
): string | undefined {
  const environments = withPlannedShares(affectedEnvironments(effect), context.shares);
  const stopped = environments.filter(
    (each) => each.isProtected && [...describeBreaks(each)].length > 0,
  );
  const count = stopped.length + (effect.unlistedProtectedBreaks ?? 0);
  return count === 0 ? undefined : overrideWord(count === 1 ? stopped[0]?.home : undefined);
}

/** The word is a name such as `shop/prod`, unless the environment is hidden or one of several. */
export function overrideWord(environment: string | undefined): string {
  return environment?.replace(/\/$/, "") ?? "override";
}
