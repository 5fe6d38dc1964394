// Decides which secret a relative reference means in an environment, and which secrets outside the
// environment a reference may reach.
//
// In an environment with a definition, an override also applies inside inherited values. Suppose
// that `shop/prod/` includes `shared/`:
//
//   shared/DB_URL       postgres://{{holdfast:./DB_HOST}}/shop
//   shared/DB_HOST      localhost
//   shop/prod/DB_HOST   db.internal
//
// A read of `shop/prod/` binds `./DB_HOST` to `shop/prod/DB_HOST`, so DB_URL gets `db.internal`. A
// reference to a full name or to a particular version is never redirected.
//
// An "origin" is the secret or JSON key that sets a variable, such as `shared/db#password`.
import { exactNameIn, secretNameIn } from "../../../base/arn.ts";
import { commandLine, quotedCommand } from "../../../contract/commands/remedy.ts";
import {
  folderOf,
  nameOf,
  ResolveError,
  type Reference,
  type Template,
} from "../../../contract/references.ts";
import type { Binding, Evaluator, Scope } from "./evaluator.ts";
import { isLive, formatOrigin, type Folder, type Variable } from "./variables.ts";

export type DefinedFolder = Pick<Folder, "prefix" | "definition" | "uses">;

/**
 * Returns a reference to the variable's origin. Throws `ResolveError` if several origins set the
 * variable and none of them takes precedence.
 */
export function referenceTo(variable: Variable): Reference {
  const { name, secret, key, rivals, prefix } = variable;
  if (rivals.length === 0) return { secretId: secret.name, key };
  const origins = [...rivals, variable].map(formatOrigin).join(" and ");
  const choice = `${name}={{holdfast:./${formatOrigin(variable).slice(prefix.length)}}}`;
  const remedy = commandLine("set", choice, { environment: prefix });
  throw new ResolveError(
    `${origins} would each set ${name}. Choose one, for example with: ${remedy}`,
  );
}

/**
 * Makes the evaluator insert `value` wherever another value refers to the variable. For example, a
 * developer's own DB_HOST from `.env.local` then also appears in DB_URL.
 */
export function overrideVariable(
  variable: Variable,
  value: Template,
  evaluator: Pick<Evaluator, "override">,
): void {
  if (variable.rivals.length > 0) return;
  for (const { secret, key, prefix } of [variable, ...variable.covered]) {
    // Suppose that `shop/prod/DB_HOST` sets the variable. The inherited `shared/DB_HOST` is the
    // same variable, so references to it get `value` too. `shop/prod/db#host` is another secret in
    // the winning origin's folder. It only happens to give the name DB_HOST, and keeps its value.
    const isSameVariable = prefix !== variable.prefix || secret === variable.secret;
    if (isSameVariable) evaluator.override([{ secretId: secret.name, key }], value);
  }
}

/**
 * Maps each origin that a later folder overrides to the variable that overrides it. An
 * environment's folders are ordered: the included folders come first, and its own folder last.
 */
export function winnersOf(variables: ReadonlyMap<string, Variable>): ReadonlyMap<string, Variable> {
  const winners = new Map<string, Variable>();
  for (const variable of variables.values()) {
    for (const origin of variable.covered) {
      if (origin.prefix !== variable.prefix) winners.set(formatOrigin(origin), variable);
    }
  }
  return winners;
}

/**
 * Returns the function that redirects an environment's relative references. Returns undefined if
 * the environment has no definition: `./NAME` then means the secret in the same folder as the
 * value.
 */
export function bindingOf(
  folders: readonly Folder[],
  variables: ReadonlyMap<string, Variable>,
): Binding | undefined {
  const home = folders.at(-1);
  if (home?.definition === undefined) return undefined;
  const liveSecrets = new Set(
    folders.flatMap(({ secrets }) => secrets.filter(isLive).map(({ name }) => name)),
  );
  const winners = winnersOf(variables);

  return (reference, from) => {
    if (isPinned(reference)) return reference;
    const isFromOutside = from !== undefined && !liveSecrets.has(from);
    if (isFromOutside) return reference;

    // `from` is the secret whose value contains the reference. The evaluator has already expanded
    // `./NAME` to a full name in that secret's folder.
    const { secretId } = reference;
    if (liveSecrets.has(secretId)) return followOverride(reference, winners);

    // No secret of the environment has the expanded name. Look for a variable NAME, and then for a
    // secret NAME in any folder of the environment.
    const name = secretId.slice(folderOf(from ?? home.prefix).length);
    const variable = variables.get(name);
    if (variable !== undefined) return redirect(reference, variable);
    const candidates = folders.map(({ prefix }) => prefix + name);
    const found = candidates.findLast((each) => liveSecrets.has(each));
    return followOverride({ ...reference, secretId: found ?? secretId }, winners);
  };
}

/** Returns whether a reference names a particular version, by its ID or by a label. */
export function isPinned({ versionId, versionStage }: Reference): boolean {
  return versionId !== undefined || versionStage !== undefined;
}

/**
 * Redirects a reference if a later folder overrides its target, and otherwise returns it as it is.
 */
function followOverride(reference: Reference, winners: ReadonlyMap<string, Variable>): Reference {
  // If the exact target is overridden, the key is dropped: `shared/db#password` becomes
  // `shop/prod/DB_PASSWORD`.
  const exactWinner = winners.get(nameOf(reference));
  if (exactWinner !== undefined) return redirect({ ...reference, key: undefined }, exactWinner);
  // If the whole secret is overridden, the key stays: `shared/FLAGS#beta` becomes
  // `shop/prod/FLAGS#beta`.
  const secretWinner = winners.get(reference.secretId);
  return secretWinner === undefined ? reference : redirect(reference, secretWinner);
}

/**
 * Points a reference at the variable's origin. Throws `ResolveError` if both have a JSON key,
 * because a reference cannot select a key inside another key.
 */
function redirect(reference: Reference, variable: Variable): Reference {
  const { secretId, key } = referenceTo(variable);
  if (key !== undefined && reference.key !== undefined) {
    throw new ResolveError(
      `Cannot resolve ${nameOf(reference)}: ${formatOrigin(variable)} is itself a key`,
    );
  }
  return { ...reference, secretId, key: key ?? reference.key };
}

/**
 * Returns whether the value of the secret `from` may refer to `name`, a secret outside the
 * environment's folders. One of these definitions must list `name` under `uses`:
 *
 * - The environment's own definition.
 * - The definition of the included folder that contains `from`. If `shared/` uses `keys/MAIL`,
 *   then `shared/SMTP_URL` may refer to that secret in every environment that includes `shared/`.
 * - If `from` is outside the folders too, the definition of an included folder that uses `from`.
 */
export function mayReferOutside(
  folders: readonly DefinedFolder[],
  name: string,
  from: string,
): boolean {
  const containing = folders.filter(({ prefix }) => from.startsWith(prefix));
  const [innermost] = containing.sort((one, other) => other.prefix.length - one.prefix.length);
  return folders.some((folder) => {
    const uses = folder.definition?.uses ?? folder.uses ?? [];
    const isHome = folder === folders.at(-1);
    const applies = isHome || (innermost ? folder === innermost : uses.includes(from));
    return applies && uses.includes(name);
  });
}

/** Returns the command that adds to the environment's definition, or gives it its first one. */
export function commandToDeclare(
  folders: readonly DefinedFolder[],
  addition: { readonly use: string } | { readonly allow: string },
): string {
  const { prefix = "", definition } = folders.at(-1) ?? {};
  if (definition !== undefined) return quotedCommand("env update", prefix, addition);
  const include = folders.slice(0, -1).map((each) => each.prefix);
  return quotedCommand("env create", prefix, { include, ...addition });
}

export function describeOutside(folders: readonly DefinedFolder[], secretId: string): string {
  const remedy = commandToDeclare(folders, { use: secretNameIn(secretId) });
  return `that secret is outside the environment. If everyone who may write the environment may have that secret, run ${remedy}`;
}

export const leasedReason = `that secret is leased, so only ${quotedCommand("run")} and templates can use it`;

/**
 * Returns the scope in which a client resolves the values of an environment that it has loaded.
 */
export function scopeOf(
  folders: readonly Folder[],
  variables: ReadonlyMap<string, Variable>,
): Scope {
  const isDefined = folders.at(-1)?.definition !== undefined;
  // A secret in a subfolder may belong to a nested environment. Only the server knows, so such a
  // secret counts as inside only if the server has listed it.
  const contains = (name: string): boolean =>
    folders.some(({ prefix, secrets }) =>
      isDefined
        ? folderOf(name) === prefix || secrets.some((each) => each.name === name)
        : name.startsWith(prefix),
    );
  return {
    binding: bindingOf(folders, variables),
    findObjection(secretId, from) {
      // The end of an ARN may be a suffix or a part of the name. The reader finds out which, and
      // then checks the name.
      const names = [secretNameIn(secretId), exactNameIn(secretId, () => undefined)];
      const isAllowed = names.some(
        (each) => contains(each) || mayReferOutside(folders, each, from),
      );
      return isAllowed ? undefined : describeOutside(folders, secretId);
    },
  };
}
