// Compares two outlines of an environment by their versions and references, never by their values.
import { originOf, type Variable } from "./shared/variables.ts";
import type { Effect } from "./effect.ts";
import type { Outline } from "./outline.ts";
import type { Link } from "./resolution.ts";
import { givesVariables } from "./snapshot.ts";

type VariableEffect = NonNullable<NonNullable<Effect["environments"]>[number]["variables"]>[number];

interface Named {
  readonly effect: VariableEffect;
  /** The values of which the effect names a key or a reference. */
  readonly quoted: readonly Link[];
}

/** One variable in one state. */
interface Side {
  readonly outline: Outline;
  readonly variable: Variable | undefined;
  readonly chain: ReadonlyMap<string, Link>;
}

export function variableEffects(
  before: Outline,
  after: Outline,
): { named: readonly Named[]; hidden: number; unchecked: number } {
  const named: Named[] = [];
  let [hidden, unchecked] = [0, new Set([...before.closed, ...after.closed]).size];
  // An unreadable object could hold any variable, and so hide another or be hidden by it.
  const isUncertain = unchecked > 0;
  for (const name of [...new Set([...before.variables.keys(), ...after.variables.keys()])].sort()) {
    const [was, is] = [sideOf(before, name), sideOf(after, name)];
    const change = changeOf(was, is);
    // A rotated login is often that very object, and its loss is an outage.
    const cut = (change ? cutOf(was, is) : []).filter(
      ({ isRotated }) => isRotated === true || !isUncertain,
    );
    const staysWith = isUncertain ? [] : stayingOf(was, is);
    const deletedInherited = deletedInheritedOf(was, is);
    if (!isOpen(is)) unchecked += 1;
    if ((change ?? deletedInherited ?? staysWith[0]) === undefined) continue;
    const [originBefore, originAfter] = [was, is].map(visibleOrigin);
    if ((originBefore ?? originAfter) === undefined) {
      hidden += 1;
      continue;
    }
    const claim =
      isUncertain || (change === undefined && !isOpen(is))
        ? { change: "may_change" as const }
        : { change, ...(change === "moved" && { originBefore, originAfter }) };
    const quoted = [
      ...[was, is].flatMap(namingLink),
      ...(cut.length > 0 ? before.referrersOf(name) : []),
      ...(staysWith.length > 0 ? after.referrersOf(name) : []),
    ];
    named.push({ effect: { name, ...claim, cut, deletedInherited, staysWith }, quoted });
  }
  return { named, hidden, unchecked };
}

function sideOf(outline: Outline, name: string): Side {
  return { outline, variable: outline.variables.get(name), chain: outline.chainOf(name) };
}

function isOpen({ chain, outline }: Side): boolean {
  return [...chain.values()].every((each) => !outline.isWithheld(each));
}

function visibleOrigin({ outline, variable }: Side): string | undefined {
  return variable && outline.visible(variable.secret.name) && originOf(variable);
}

/** Returns the link of the JSON key that gives the variable its name, if one does. */
function namingLink({ variable, chain }: Side): readonly Link[] {
  return variable?.key === undefined ? [] : [...chain.values()].slice(0, 1);
}

function changeOf(was: Side, is: Side): VariableEffect["change"] {
  if (was.variable === undefined) return "added";
  if (is.variable === undefined) return "removed";
  if (originOf(was.variable) !== originOf(is.variable)) return "moved";
  const differing = [...is.chain].filter(([id, { versionId, refersTo }]) => {
    const earlier = was.chain.get(id);
    return (
      earlier?.versionId !== versionId ||
      [...(earlier?.refersTo ?? [])].join() !== [...refersTo].join()
    );
  });
  if (differing.length === 0) return undefined;
  // A new version may leave one of its keys as it is, and other references may give the same text.
  const isNewText = ([id, link]: [string, Link]): boolean =>
    was.chain.get(id)?.isOpen === true &&
    link.isOpen &&
    link.reference.key === undefined &&
    link.refersTo.size === 0;
  return differing.every(isNewText) ? "changed" : "may_change";
}

/** An unreadable value could still lead to the secret, so nothing is claimed of it. */
function cutOf(was: Side, is: Side): NonNullable<VariableEffect["cut"]> {
  const links = [...is.chain.values()];
  if (links.length === 0) return [];
  const rotates = (name: string): boolean =>
    was.outline.visible(name)?.rotation?.isEnabled === true;
  const keeps = ({ name, reference }: Link): boolean =>
    links.some(
      (each) =>
        each.name === name &&
        (each.reference.versionId === undefined ||
          each.reference.versionId === reference.versionId) &&
        // A URL that keeps the login's user name has still lost its password.
        (reference.key !== "password" ||
          !rotates(name) ||
          (each.reference.key ?? "password") === "password"),
    );
  const lost = [...was.chain.values()].filter(
    (each) => !keeps(each) && was.outline.visible(each.name),
  );
  return [...new Set(lost.map(({ name }) => name))].flatMap((name) => {
    if (links.some((each) => !each.isOpen && each.name !== name)) return [];
    const isRotated = rotates(name);
    const isOrigin = name === was.variable?.secret.name;
    const isReplaced = is.outline.winners.has(name);
    return isRotated || !(isOrigin || isReplaced) ? { name, isRotated } : [];
  });
}

function stayingOf(was: Side, is: Side): readonly string[] {
  const overridden = ({ chain, outline }: Side): readonly string[] =>
    [...chain.keys()].slice(1).filter((id) => {
      const winner = outline.winners.get(id);
      return (
        winner !== undefined && !chain.has(originOf(winner)) && outline.visible(winner.secret.name)
      );
    });
  return overridden(is).filter((id) => !overridden(was).includes(id));
}

function deletedInheritedOf({ variable, outline }: Side, is: Side): string | undefined {
  const inherited = variable?.covered.find(({ prefix }) => prefix !== variable.prefix)?.secret.name;
  const isKept = is.variable?.secret.name === variable?.secret.name;
  if (inherited === undefined || !isKept) return undefined;
  const left = is.outline.state.call.deps.group.view.secret(inherited);
  return left && givesVariables(left) ? undefined : outline.visible(inherited)?.name;
}
