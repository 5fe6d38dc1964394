// Defines who is a reader of an environment. Protection, the warnings about lock-outs and `who-can`
// all use this one definition, which follows the real reads:
//
// - GetSecretValue of the folder, and GetEnvironment, need the right to see the definition.
// - `holdfast run` falls back on the plain folder if the definition has no sources, or if there is
//   none. That needs the right to list secrets instead.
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
} from "../../core/services/requirements.ts";
import { secretResource } from "../../core/services/secrets/requirements.ts";
import { maySeeDefinition, toReadEnvironment } from "./definitions.ts";
import type { Link } from "./resolution.ts";
import { ownFolder, type Snapshot } from "./snapshot.ts";
import { toRead, type Version } from "./sources.ts";

/** Describes what a read of an environment decrypts. */
export interface Reads {
  readonly snapshot: Snapshot;
  readonly links: ReadonlyMap<string, Link>;
}

export function* toBeReader(
  call: CallerInState,
  { snapshot, links }: Reads,
): Generator<Permission> {
  yield* toBeginRead(call, snapshot);
  const { prefix: home, members } = ownFolder(snapshot);
  const needed = new Set(Array.from(links.values(), ({ name }) => name));
  if (!members.some(({ name }) => needed.has(name))) yield toReadName(call, definitionName(home));
  for (const { name, reference } of links.values()) yield* toReadVersion(call, name, reference);
}

/** Returns what a read needs before it reaches the first value. */
export function toBeginRead(call: CallerInState, snapshot: Snapshot): readonly Permission[] {
  const { prefix, definedBy } = ownFolder(snapshot);
  if (definedBy === undefined) return [toList(call)];
  const permissions = toReadEnvironment(call, prefix);
  // A Deny of the environment's own ARN also stops a read of the plain folder.
  return readsPlainFolder(call, snapshot) ? [toList(call), ...permissions.slice(1)] : permissions;
}

/** Returns whether the caller's read ignores the definition, and lists the folder. */
export function readsPlainFolder(call: CallerInState, snapshot: Snapshot): boolean {
  const { prefix, definedBy } = ownFolder(snapshot);
  if (definedBy === undefined) return true;
  return definedBy.definition?.sources.length === 0 && !maySeeDefinition(call, prefix);
}

/** The secret need not exist. */
export function toReadVersion(
  call: CallerInState,
  name: string,
  version: Version,
): readonly Permission[] {
  const secret = call.deps.group.view.secret(name);
  return secret ? toRead(call, secret, version, name) : [toReadName(call, name)];
}

/** Leaves out the key, because a reader of an environment needs no right on its definition's. */
function toReadName(call: CallerInState, secretId: string): Permission {
  const context = { secretId };
  return own({ operation: "GetSecretValue", context }, secretResource(call, context));
}
