// Finds what a batch does to each variable, by comparing the environment's outlines before and
// after it. A variable's chain is its own secret and every value to which its references lead. Each
// of those values is called a link.
//
// The comparison looks at the versions and references in the two chains, and never at the values.
// Otherwise a caller could confirm a guess: a dry run that sets PASSWORD to "hunter2" would report
// no change if the guess was right. Where the chains leave a doubt, the result is `may_change`.
import { formatOrigin, type Variable } from "./shared/variables.ts";
import type { Effect } from "./effect.ts";
import type { Outline } from "./outline.ts";
import type { Link } from "./resolution.ts";
import { givesVariables } from "./snapshot.ts";
import { findLoss } from "./value-losses.ts";

type VariableEffect = NonNullable<NonNullable<Effect["environments"]>[number]["variables"]>[number];

interface Report {
  readonly effect: VariableEffect;
  /** The effect reveals a JSON key or a reference of these values, so they must be audited. */
  readonly quoted: readonly Link[];
}

interface Comparison {
  readonly reports: readonly Report[];
  /** Counts the affected variables that get no report because their secrets are hidden. */
  readonly hidden: number;
  /** Counts the variables and secrets that could not be checked because a value is unreadable. */
  readonly unchecked: number;
}

/** A side is one variable in one state: `was` is before the batch, and `is` is after it. */
interface Side {
  readonly outline: Outline;
  readonly variable: Variable | undefined;
  readonly chain: ReadonlyMap<string, Link>;
}

export function compareVariables(before: Outline, after: Outline): Comparison {
  const opaqueSecrets = new Set([...before.opaqueSecrets, ...after.opaqueSecrets]);
  // An unreadable JSON object could hold any variable, so no variable's origin is then certain.
  const isUncertain = opaqueSecrets.size > 0;
  const names = new Set([...before.variables.keys(), ...after.variables.keys()]);
  const reports: Report[] = [];
  let hidden = 0;
  let unchecked = opaqueSecrets.size;
  for (const name of [...names].sort()) {
    const was = lookUpSide(before, name);
    const is = lookUpSide(after, name);
    const change = classifyChange(was, is);
    const allCut = change ? findCutSecrets(was, is) : [];
    // `allCut` lists the secrets whose changes would no longer reach the variable. If an unreadable
    // JSON object makes that list uncertain, only the rotated secrets in it are reported. Those are
    // reported despite the doubt, because a variable that stops following a rotated login fails at
    // the next rotation, and because the unreadable object is often that very login.
    const cut = isUncertain ? allCut.filter(({ isRotated }) => isRotated === true) : allCut;
    const staysWith = isUncertain ? [] : findNewlyBypassedOverrides(was, is);
    const deletedInherited = findDeletedInherited(was, is);
    const isChecked = isChainKnown(is);
    if (!isChecked) unchecked += 1;
    const isAffected =
      change !== undefined || deletedInherited !== undefined || staysWith.length > 0;
    if (!isAffected) continue;

    const originBefore = findVisibleOrigin(was);
    const originAfter = findVisibleOrigin(is);
    if (originBefore === undefined && originAfter === undefined) {
      hidden += 1;
      continue;
    }
    const isInDoubt = isUncertain || (change === undefined && !isChecked);
    const claim = isInDoubt
      ? { change: "may_change" as const }
      : { change, ...(change === "moved" && { originBefore, originAfter }) };
    const quoted = [was, is].flatMap(findNamingLink);
    if (cut.length > 0) quoted.push(...before.referrersOf(name));
    if (staysWith.length > 0) quoted.push(...after.referrersOf(name));
    const loses = findLoss(name, before, after);
    if (loses !== undefined) quoted.push(...was.chain.values());
    reports.push({ effect: { name, ...claim, cut, deletedInherited, staysWith, loses }, quoted });
  }
  return { reports, hidden, unchecked };
}

function lookUpSide(outline: Outline, name: string): Side {
  return { outline, variable: outline.variables.get(name), chain: outline.chainOf(name) };
}

function isChainKnown({ chain, outline }: Side): boolean {
  return [...chain.values()].every((each) => !outline.isWithheld(each));
}

function findVisibleOrigin({ outline, variable }: Side): string | undefined {
  return variable && outline.findVisible(variable.secret.name) && formatOrigin(variable);
}

/**
 * Returns the variable's own link if the variable is named after a JSON key. The name DB_PASSWORD,
 * for example, reveals that the value of `db` has the key `password`.
 */
function findNamingLink({ variable, chain }: Side): readonly Link[] {
  return variable?.key === undefined ? [] : [...chain.values()].slice(0, 1);
}

/** Returns undefined if the variable keeps its origin, and all its versions and references. */
function classifyChange(was: Side, is: Side): VariableEffect["change"] {
  if (was.variable === undefined) return "added";
  if (is.variable === undefined) return "removed";
  if (formatOrigin(was.variable) !== formatOrigin(is.variable)) return "moved";
  const differing = [...is.chain].filter(([id, link]) => {
    const earlier = was.chain.get(id);
    if (earlier?.versionId !== link.versionId) return true;
    const earlierReferences = [...(earlier?.refersTo ?? [])];
    return earlierReferences.join() !== [...link.refersTo].join();
  });
  if (differing.length === 0) return undefined;
  // Only a new version of a whole, readable value without references counts as `changed`. A new
  // version of `db` may leave `db#user` as it was, and new references may yield the same text.
  const isNewText = ([id, link]: [string, Link]): boolean =>
    was.chain.get(id)?.isOpen === true &&
    link.isOpen &&
    link.reference.key === undefined &&
    link.refersTo.size === 0;
  return differing.every(isNewText) ? "changed" : "may_change";
}

/**
 * Finds the secrets whose changes reach the variable now, and would not after the batch. For
 * example, pasting a password over `{{holdfast:./db#password}}` in URL cuts URL off from `db`.
 */
function findCutSecrets(was: Side, is: Side): NonNullable<VariableEffect["cut"]> {
  const linksAfter = [...is.chain.values()];
  if (linksAfter.length === 0) return [];
  const lost = [...was.chain.values()].filter((link) => {
    const isKept = linksAfter.some((later) => stillFollows(later, link, was.outline));
    return !isKept && was.outline.findVisible(link.name) !== undefined;
  });
  const lostNames = new Set(lost.map(({ name }) => name));
  return [...lostNames].flatMap((name) => {
    // Another value in the new chain that was not decrypted could still refer to the secret.
    const mayStillFollow = linksAfter.some((each) => !each.isOpen && each.name !== name);
    if (mayStillFollow) return [];
    const isRotated = hasRotation(was.outline, name);
    // Moving or overriding a variable is meant to leave its old secret behind. That deserves a
    // report only if the old secret is rotated.
    const isIntended = name === was.variable?.secret.name || is.outline.winners.has(name);
    return isRotated || !isIntended ? { name, isRotated } : [];
  });
}

/** Returns whether the `later` link receives the changes that the `earlier` link received. */
function stillFollows(later: Link, earlier: Link, before: Outline): boolean {
  if (later.name !== earlier.name) return false;
  const { versionId, key } = later.reference;
  const isNewlyPinned = versionId !== undefined && versionId !== earlier.reference.versionId;
  if (isNewlyPinned) return false;
  // A variable normally still follows a secret if it refers to any key of that secret. But if it
  // referred to a rotated password, it must keep that key or the whole secret. For example, a URL
  // that keeps `db#username` but drops `db#password` stops working at the next rotation.
  const wasRotatedPassword =
    earlier.reference.key === "password" && hasRotation(before, earlier.name);
  return !wasRotatedPassword || key === undefined || key === "password";
}

function hasRotation(outline: Outline, name: string): boolean {
  return outline.findVisible(name)?.rotation?.isEnabled === true;
}

function findNewlyBypassedOverrides(was: Side, is: Side): readonly string[] {
  return findBypassedOverrides(is).filter((id) => !findBypassedOverrides(was).includes(id));
}

/**
 * Finds the inherited values to which the variable refers although the environment overrides them.
 * If URL refers to `shared/HOST` by that full name, it stays with `shared/HOST` even when the
 * environment has its own HOST. Only the reference `./HOST` would follow the override.
 */
function findBypassedOverrides({ chain, outline }: Side): readonly string[] {
  const referredTo = [...chain.keys()].slice(1);
  return referredTo.filter((id) => {
    const winner = outline.winners.get(id);
    if (winner === undefined || chain.has(formatOrigin(winner))) return false;
    return outline.findVisible(winner.secret.name) !== undefined;
  });
}

/**
 * Returns the name of the inherited secret that the variable overrides, if the batch deletes that
 * secret. For example, deleting `shared/HOST` does not remove HOST where `shop/prod/HOST` exists.
 */
function findDeletedInherited(was: Side, is: Side): string | undefined {
  const { variable } = was;
  if (variable === undefined || is.variable?.secret.name !== variable.secret.name) return undefined;
  const inherited = variable.covered.find(({ prefix }) => prefix !== variable.prefix);
  if (inherited === undefined) return undefined;
  const { name } = inherited.secret;
  const recordAfter = is.outline.state.call.deps.group.view.secret(name);
  if (recordAfter && givesVariables(recordAfter)) return undefined;
  return was.outline.findVisible(name)?.name;
}
