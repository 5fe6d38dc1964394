// Defines who is a reader of an environment. Protection, the warnings about lock-outs and `who-can`
// all use this one definition, which follows the real reads:
//
// - GetSecretValue of the folder, and GetEnvironment, need the right to see the definition.
// - `holdfast run` may fall back on the plain folder. The caller must then be able to list all
//   of its secrets, and gets no inherited variable.
// - Either way, the caller must be able to read every secret that a variable needs.
//
// There is one exception. While all variables of `shop/prod/` are inherited, a real read also
// serves someone who may only list that folder. Its first own variable would lock them out, and
// nobody meant them to run production, so they are no reader.
import { definitionName } from "../../contract/environment-definition.ts";
import {
  own,
  toList,
  type CallerInState,
  type Permission,
  listing,
  isMet,
} from "../../core/services/requirements.ts";
import { secretResource } from "../../core/services/secrets/requirements.ts";
import {
  maySeeDefinition,
  toReadEnvironment,
  findDefinition,
  toSeeDefinition,
} from "./definitions.ts";
import type { Link } from "./resolution.ts";
import { ownFolder, type Snapshot, hasDefinition } from "./snapshot.ts";
import { toRead, type Version } from "./sources.ts";

/** Describes what a read of an environment decrypts. */
export interface Reads {
  readonly snapshot: Snapshot;
  readonly links: ReadonlyMap<string, Link>;
}

/** Names the own folder's secrets that a reader must read, or else its definition. */
export function listOwnNeeds({ snapshot, links }: Reads): readonly string[] {
  const { prefix: home, members } = ownFolder(snapshot);
  const needed = new Set(Array.from(links.values(), ({ name }) => name));
  const names = members.map(({ name }) => name).filter((name) => needed.has(name));
  return names.length > 0 ? names : [definitionName(home)];
}

export function* toBeReader(call: CallerInState, reads: Reads): Generator<Permission> {
  const { snapshot, links } = reads;
  yield* toBeginRead(call, snapshot);
  const definition = definitionName(ownFolder(snapshot).prefix);
  if (listOwnNeeds(reads).includes(definition)) yield toReadName(call, definition);
  for (const { name, reference } of links.values()) {
    yield* toReadVersion(call, snapshot, name, reference);
  }
}

/** Returns what a read needs before it reaches the first value. */
export function toBeginRead(call: CallerInState, snapshot: Snapshot): readonly Permission[] {
  // A hidden definition makes the folder partial for a caller whose listing is limited.
  if (readsPlainFolder(call, snapshot)) return [hasDefinition(snapshot) ? listing : toList(call)];
  return toReadEnvironment(call, ownFolder(snapshot).prefix);
}

/** Returns whether the caller's `run` ignores the definition, and lists the folder. */
function readsPlainFolder(call: CallerInState, snapshot: Snapshot): boolean {
  return (
    !hasDefinition(snapshot) || fallsBackOnFolders(call, ownFolder(snapshot).prefix, "sources")
  );
}

/** Decides a request to GetEnvironment that names both an environment and a list of folders. */
export function fallsBackOnFolders(
  call: CallerInState,
  name: string,
  view: string | undefined,
): boolean {
  const sources = findDefinition(call, name)?.definition?.sources;
  if (sources === undefined) return true;
  if (maySeeDefinition(call, name)) return false;

  // The caller may not see the definition. A definition without sources adds no variables, so the
  // caller may go on reading the plain folder, unless a policy denies the environment's ARN.
  const onEnvironmentArn = toReadEnvironment(call, name).slice(1);
  const isForClient = view === "sources" || view === "secrets";
  if (sources.length === 0 && isForClient && isMet(call, onEnvironmentArn)) return true;
  // Reading the environment now leads to a denial, which reveals that the definition exists. Only
  // a caller who may list all secrets may learn that.
  return !isMet(call, [listing]);
}

/** The secret need not exist. */
export function toReadVersion(
  call: CallerInState,
  snapshot: Snapshot,
  name: string,
  version: Version,
): readonly Permission[] {
  const exists = call.deps.group.view.secret(name) !== undefined;
  return [...(exists ? toFind(call, snapshot, name) : []), ...toReadValue(call, name, version)];
}

/** Returns the part of `toReadVersion` that is the same in every environment. */
export function toReadValue(
  call: CallerInState,
  name: string,
  version: Version,
): readonly Permission[] {
  const secret = call.deps.group.view.secret(name);
  return secret === undefined ? [toReadName(call, name)] : toRead(call, secret, version, name);
}

/** Returns what the caller needs for its read to come across a secret of the folders at all. */
export function toFind(
  call: CallerInState,
  snapshot: Snapshot,
  name: string,
): readonly Permission[] {
  if (!snapshot.contains(name) || !readsPlainFolder(call, snapshot)) return [];
  const { prefix } = ownFolder(snapshot);
  if (hasDefinition(snapshot) && !name.startsWith(prefix)) return [toSeeDefinition(call, prefix)];
  if (isMet(call, [listing])) return [];
  const context = { secretId: name };
  return [own({ operation: "DescribeSecret", context }, secretResource(call, context))];
}

/** Leaves out the key, because a reader of an environment needs no right on its definition's. */
function toReadName(call: CallerInState, secretId: string): Permission {
  const context = { secretId };
  return own({ operation: "GetSecretValue", context }, secretResource(call, context));
}
