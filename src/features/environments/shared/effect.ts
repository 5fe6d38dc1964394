// The one renderer of a batch's effect, for the command line, the console and a review.
import { someOf } from "../../../base/text.ts";
import type {
  BatchEffect,
  EnvironmentEffect,
  LockOut,
  VariableEffect,
} from "../../../generated/public-contract.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { sharedFolderOf } from "../../../base/share-holders.ts";
import type { Share } from "./shares.ts";

export interface EffectRow {
  /** An environment, or a group such as `12 previews`. */
  readonly label: string;
  readonly text: string;
  /** A `break` and a `lock-out` need consent. A `warning` could do harm later. */
  readonly kind: "change" | "warning" | "lock-out" | "break";
}

export interface EffectContext {
  /** The folders whose changes the client lists itself. Their plain changes get no row. */
  readonly own?: readonly string[];
  /** The changes that a review lists. Other variables of `own` that follow them get a row. */
  readonly reviewed?: readonly { readonly name?: string }[] | undefined;
  /** The shares that are made before the change. */
  readonly shares?: readonly Share[];
}

type Finding = Omit<EffectRow, "label">;

const maxNamed = 12;
const verbs = {
  added: ["is added", "are added"],
  removed: ["is removed", "are removed"],
  changed: ["changes", "change"],
  may_change: ["may change", "may change"],
} as const;

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

function homeOf({ folders }: EnvironmentEffect): string {
  return folders.at(-1) ?? "";
}

export function effectRows(effect: BatchEffect, context: EffectContext = {}): readonly EffectRow[] {
  const { hiddenEnvironments: hidden = 0, omittedEnvironments: omitted = 0 } = effect;
  const isOwn = (each: EnvironmentEffect): boolean => context.own?.includes(homeOf(each)) === true;
  const groups = new Map<
    string,
    Finding & { readonly labels: string[]; readonly folder: string }
  >();
  for (const each of afterSharing(effect, context)) {
    const changes =
      isOwn(each) && each.definition !== "updated" ? ownChanges(each, context) : changesIn(each);
    for (const finding of [...breaksIn(each), ...changes, ...lockOutsIn(each, context)]) {
      const [label, folder] = [each.folders.join(" + "), sharedFolderOf(homeOf(each))];
      const key = `${folder === homeOf(each) ? label : folder} ${finding.text}`;
      const group = groups.get(key) ?? { ...finding, folder, labels: [] };
      group.labels.push(label);
      groups.set(key, group);
    }
  }
  const several = [...groups.values()].filter(({ labels }) => labels.length > 1);
  const isAmbiguous = new Set(several.map(({ folder }) => folder)).size > 1;
  const rows = Array.from(groups.values(), ({ labels, folder, kind, text }) => {
    const group = `${labels.length} ${isAmbiguous ? `in ${folder}` : "previews"}`;
    return { label: labels.length > 1 ? group : labels.join(), kind, text };
  });
  const unchecked = (count: number, why: string): EffectRow[] =>
    count > 0
      ? [
          {
            label: counted(count, "environment"),
            text: `reached, but not checked: ${why}`,
            kind: "change",
          },
        ]
      : [];
  return [
    ...rows,
    ...unchecked(hidden, "you may not describe them, which needs a grant of list"),
    ...hiddenReaders(effect),
    ...unchecked(omitted, "the plan is at its limit"),
  ];
}

/** A new reference is inherited with its value, whereas a new include is not. */
function hiddenReaders({ environments, hiddenEnvironments: hidden = 0 }: BatchEffect): EffectRow[] {
  const sources = environments.flatMap(({ newSources }) =>
    newSources.map(({ source = "" }) => source),
  );
  const secrets = [...new Set(sources.filter((each) => !each.endsWith("/")))];
  if (hidden === 0 || secrets.length === 0) return [];
  const text = `readers may also need ${listed(secrets)}, with a share for each environment`;
  return [{ label: counted(hidden, "environment"), text, kind: "lock-out" }];
}

/** The rows in two columns. A label is not repeated. */
export function effectLines(rows: readonly EffectRow[]): readonly string[] {
  const width = Math.min(40, Math.max(...rows.map(({ label }) => label.length)));
  return rows.map(
    ({ label, text }, at) =>
      `${(label === rows[at - 1]?.label ? "" : label).padEnd(width)}  ${text}`,
  );
}

export function needsConsent(rows: readonly EffectRow[]): boolean {
  return rows.some(({ kind }) => kind === "break" || kind === "lock-out");
}

/** Like the message of `environments_broken`, but it names every environment in the effect. */
export function breakMessage({
  environments,
  omittedEnvironments: omitted = 0,
}: BatchEffect): string | undefined {
  const broken = environments.filter(({ problems }) => problems.length > 0);
  if (broken.length === 0) return undefined;
  return [
    `With this change, ${broken.length > 1 ? `${broken.length} environments` : "an environment"} would no longer resolve.`,
    ...broken.flatMap(({ folders, problems }) =>
      problems
        .slice(0, broken.length > 2 ? 1 : undefined)
        .map((each) => `In ${folders.join(" + ")}: ${each}.`),
    ),
    ...(omitted > 0 ? [`Not checked: ${counted(omitted, "more environment")}.`] : []),
  ].join(" ");
}

/** The shares to offer with the change. */
export function sharesToOffer({ environments }: BatchEffect): readonly Share[] {
  const shares = environments.flatMap((each) => {
    const sources = [
      ...each.newSources.filter(({ isShared }) => !isShared),
      ...each.lockedOut.filter(({ isLiftedByShare }) => isLiftedByShare),
    ];
    return sources.map(({ source = "" }) => ({ folder: sharedFolderOf(homeOf(each)), source }));
  });
  return [...new Map(shares.map((each) => [`${each.folder} ${each.source}`, each])).values()];
}

/** The principals that stay locked out in spite of the shares. */
export function lockedOutIn(effect: BatchEffect, context: EffectContext = {}): string[] {
  const all = afterSharing(effect, context).flatMap(({ lockedOut }) => lockedOut);
  return [...new Set(all.map(({ principal = "" }) => principal))];
}

function willShare(
  environment: EnvironmentEffect,
  { shares = [] }: EffectContext,
  source = "",
): boolean {
  const folder = sharedFolderOf(homeOf(environment));
  return shares.some((each) => each.folder === folder && each.source === source);
}

/** A reader who gets a source through one environment's share has it in the others too. */
function afterSharing({ environments }: BatchEffect, context: EffectContext): EnvironmentEffect[] {
  const keyOf = ({ principal, source, secret }: LockOut): string =>
    [principal, source, secret].join(" ");
  const lifted = new Set(
    environments.flatMap((each) =>
      each.lockedOut
        .filter(
          ({ isLiftedByShare, source }) => isLiftedByShare && willShare(each, context, source),
        )
        .map(keyOf),
    ),
  );
  return environments.map((each) => ({
    ...each,
    lockedOut: each.lockedOut.filter((one) => !lifted.has(keyOf(one))),
  }));
}

function* breaksIn({ problems, omittedProblems: more = 0 }: EnvironmentEffect): Generator<Finding> {
  for (const each of problems) yield { kind: "break", text: `would no longer resolve: ${each}` };
  if (more > 0) yield { kind: "break", text: `has ${counted(more, "more problem")}` };
}

function* lockOutsIn(environment: EnvironmentEffect, context: EffectContext): Generator<Finding> {
  const {
    lockedOut: locked,
    newSources,
    hasUncheckedReaders,
    omittedLockOuts: more = 0,
  } = environment;
  const isSure = !environment.uncheckedValues;
  for (const needed of new Set(locked.map(({ secret, source = "" }) => secret ?? source))) {
    const lacking = locked.filter(({ secret, source }) => (secret ?? source) === needed);
    const [{ principal = "", source = "" } = {}, other] = lacking;
    const who = other
      ? `${listed(lacking.map((each) => each.principal ?? ""))} ${isSure ? "are" : "may be"}`
      : `${principal} ${isSure ? "is" : "may be"}`;
    const grant = quotedCommand("access grant", other ? "WHO" : principal, "read", source);
    yield {
      kind: "lock-out",
      text: `${who} locked out without a right to read ${needed}, such as ${grant}`,
    };
  }
  if (more > 0) {
    yield { kind: "lock-out", text: `${counted(more, "more reader")} may be locked out` };
  }
  for (const { source = "", isShared } of newSources) {
    const text = `readers now also need ${source}`;
    if (isShared === true || willShare(environment, context, source)) {
      const others =
        sharedFolderOf(homeOf(environment)) === homeOf(environment)
          ? "by policy"
          : "by policy or of a single preview";
      if (hasUncheckedReaders) {
        yield { kind: "change", text: `${source} is shared; readers ${others} were not checked` };
      }
    } else if (hasUncheckedReaders) yield { kind: "lock-out", text };
    else if (
      environment.definition !== "created" &&
      !locked.some((each) => each.source === source)
    ) {
      yield { kind: "warning", text };
    }
  }
}

function listed(names: readonly string[]): string {
  if (names.length < 2 || names.length > maxNamed) return someOf(names, maxNamed);
  return `${names.slice(0, -1).join(", ")} and ${names.at(-1) ?? ""}`;
}

function ownChanges(
  environment: EnvironmentEffect,
  { reviewed }: EffectContext,
): Iterable<Finding> {
  if (!reviewed) return [...changesIn(environment)].filter(({ kind }) => kind !== "change");
  const written = new Set(reviewed.map(({ name }) => name));
  const variables = environment.variables.filter(
    (each) => detailsOf(each).length > 0 || !written.has(`${homeOf(environment)}${each.name}`),
  );
  return changesIn({ ...environment, variables });
}

function* changesIn(environment: EnvironmentEffect): Generator<Finding> {
  const {
    variables,
    definition,
    omittedVariables: omitted = 0,
    uncheckedValues: unchecked = 0,
  } = environment;
  if (definition === "deleted") yield { kind: "change", text: "is no longer an environment" };
  const plain = variables.filter((each) => detailsOf(each).length === 0);
  for (const [change, [one, many]] of Object.entries(verbs)) {
    const names = plain.flatMap((each) => (each.change === change ? (each.name ?? "") : []));
    if (names.length > 0) {
      yield { kind: "change", text: `${listed(names)} ${names.length > 1 ? many : one}` };
    }
  }
  for (const each of variables.filter((variable) => !plain.includes(variable))) {
    const { name = "", change, cut, staysWith } = each;
    const verb = Object.entries(verbs).flatMap(([key, [one]]) => (key === change ? one : []));
    const isHarmful = staysWith.length > 0 || cut.some(({ isRotated }) => isRotated);
    yield {
      kind: isHarmful ? "warning" : "change",
      text: `${name} ${[...verb, ...detailsOf(each)].join(", and ")}`,
    };
  }
  for (const text of environment.movedDatabases) yield { kind: "warning", text };
  if (omitted > 0) {
    yield { kind: "change", text: `${counted(omitted, "more variable")} may change` };
  }
  if (unchecked > 0) {
    yield {
      kind: "change",
      text: `not checked: ${counted(unchecked, "value")} that you cannot read in full`,
    };
  }
}

function detailsOf(variable: VariableEffect): readonly string[] {
  const {
    change,
    originBefore = "another secret",
    originAfter = "another secret",
    cut,
    deletedInherited,
    staysWith,
  } = variable;
  const lost = cut.map(({ name = "", isRotated }) => (isRotated ? `the rotated ${name}` : name));
  return [
    change === "moved" && `comes from ${originAfter} instead of ${originBefore}`,
    lost.length > 0 && `no longer follows ${listed(lost)}`,
    deletedInherited !== undefined &&
      `stays, although the inherited ${deletedInherited} is deleted`,
    staysWith.length > 0 && `still refers to ${listed(staysWith)}, which is overridden here`,
  ].filter((each) => each !== false);
}
