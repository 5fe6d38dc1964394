// How the variables of an environment meet its references: what `./NAME` means, what an override
// replaces, and how far a reference may lead.
import { commandLine } from "../../../contract/commands/remedy.ts";
import {
  folderOf,
  nameOf,
  ResolveError,
  type Reference,
  type Template,
} from "../../../contract/references.ts";
import type { Binding, Evaluator } from "./evaluator.ts";
import { isLive, originOf, type Folder, type Variable } from "./variables.ts";

/** Throws `ResolveError` for a variable that two secrets claim. */
export function referenceTo(variable: Variable): Reference {
  const { name, secret, key, rivals, prefix } = variable;
  if (rivals.length === 0) return { secretId: secret.name, key };
  const origins = [...rivals, variable].map(originOf).join(" and ");
  const choice = `${name}={{holdfast:./${originOf(variable).slice(prefix.length)}}}`;
  throw new ResolveError(
    `${origins} would each set ${name}. Choose one, for example with: ${commandLine("set", choice, { environment: prefix })}`,
  );
}

/** The values that are built from the variable get `value` in its place. */
export function overrideSources(
  variable: Variable,
  value: Template,
  evaluator: Pick<Evaluator, "override">,
): void {
  for (const { secret, key, prefix } of [variable, ...variable.covered]) {
    // Another secret of the same folder only shares the name, whereas a shared one is replaced.
    const isSame = prefix !== variable.prefix || secret === variable.secret;
    if (isSame && variable.rivals.length === 0) {
      evaluator.override([{ secretId: secret.name, key }], value);
    }
  }
}

/** For each origin that a later folder overrides, the variable that wins. */
export function winnersOf(variables: ReadonlyMap<string, Variable>): ReadonlyMap<string, Variable> {
  const winners = new Map<string, Variable>();
  for (const variable of variables.values()) {
    for (const source of variable.covered) {
      if (source.prefix !== variable.prefix) winners.set(originOf(source), variable);
    }
  }
  return winners;
}

/**
 * With a definition, `./X` is this environment's X, whichever folder the value comes from. Without
 * one there is no binding, and it is the secret beside that value.
 */
export function bindingOf(
  folders: readonly Folder[],
  variables: ReadonlyMap<string, Variable>,
): Binding | undefined {
  const home = folders.at(-1);
  if (home?.definition === undefined) return undefined;
  const live = new Set(
    folders.flatMap(({ secrets }) => secrets.filter(isLive).map(({ name }) => name)),
  );
  const winners = winnersOf(variables);
  const pointedAt = (
    reference: Reference,
    variable: Variable | undefined,
  ): Reference | undefined => {
    if (variable === undefined) return undefined;
    const { secretId, key } = referenceTo(variable);
    if (key === undefined || reference.key === undefined) {
      return { ...reference, secretId, key: key ?? reference.key };
    }
    throw new ResolveError(
      `Cannot resolve ${nameOf(reference)}: ${originOf(variable)} is itself a key`,
    );
  };
  const winning = (reference: Reference): Reference =>
    pointedAt({ ...reference, key: undefined }, winners.get(nameOf(reference))) ??
    pointedAt(reference, winners.get(reference.secretId)) ??
    reference;

  return (reference, from) => {
    const { secretId, versionId = reference.versionStage } = reference;
    if (versionId !== undefined || (from !== undefined && !live.has(from))) return reference;
    if (live.has(secretId)) return winning(reference);
    const word = secretId.slice(folderOf(from ?? home.prefix).length);
    const inherited = folders.map(({ prefix }) => prefix + word).findLast((each) => live.has(each));
    return (
      pointedAt(reference, variables.get(word)) ??
      winning({ ...reference, secretId: inherited ?? secretId })
    );
  };
}

/**
 * Whether a definition lets the value of `from` refer to `name`, a secret outside the folders. An
 * inherited value, and what it uses, also follows the `uses` of its own environment.
 */
export function isUsable(
  folders: readonly Pick<Folder, "prefix" | "definition">[],
  name: string,
  from: string,
): boolean {
  const [owner] = folders
    .filter(({ prefix }) => from.startsWith(prefix))
    .sort((one, other) => other.prefix.length - one.prefix.length);
  return folders.some((folder) => {
    const { uses = [] } = folder.definition ?? {};
    const applies = folder === folders.at(-1) || (owner ? folder === owner : uses.includes(from));
    return applies && uses.includes(name);
  });
}
