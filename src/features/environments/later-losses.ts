// Finds the harm of a write that no read in this region would show yet:
//
// - A secret's key or alias is gone, so that its next value cannot be written.
// - The next rotation would replace a whole JSON value, and with it the keys that variables need.
// - A secret loses its replica in a region that serves the environment too.
import { definitionName } from "../../contract/environment-definition.ts";
import { jsonFields } from "../../base/json-object.ts";
import { mayDo } from "../../core/keys/key-states.ts";
import { copyRegions, homeRegionOf } from "../../core/secrets/placement.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import type { SecretRotation } from "../../core/secrets/rotation.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { chosenKey } from "../../core/services/keys/key-use.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { findVisible, type Graph } from "./graph.ts";
import type { PlannedBatch, State } from "./planned-batch.ts";
import type { Problem } from "./problems.ts";
import { isPinned } from "./shared/binding.ts";
import { Sources } from "./sources.ts";
import { listLostReplicas } from "./write-steps.ts";

/** A graph is undefined if the environment cannot be evaluated in that state. */
export function findLaterLosses(
  batch: PlannedBatch,
  home: string,
  before: Graph | undefined,
  after: Graph | undefined,
): readonly Problem[] {
  const shown = (name: string): string =>
    findVisible(batch.before, name) ? name : "a secret that you may not see";
  const definition = batch.before.call.deps.group.view.secret(definitionName(home));
  const needed = before && listNeededSecrets(before);
  const messages: string[] = [];
  for (const [name, planned] of batch.findReaching(home)) {
    if (needed?.has(name) === false) continue;
    if (rankKey(batch.after, planned.after) < rankKey(batch.before, planned.before)) {
      messages.push(`${shown(name)} would lose its key`);
    }
    for (const region of listLostReplicas(planned)) {
      if (definition === undefined || !listHolders(definition).includes(region)) continue;
      messages.push(
        `it is also served in ${region}, which would lose its replica of ${shown(name)}`,
      );
    }
  }
  const lostAlready = new Set(before && listFieldsLostAtRotation(before).keys());
  for (const [id, name] of before && after ? listFieldsLostAtRotation(after) : []) {
    if (lostAlready.has(id)) continue;
    messages.push(
      `the next rotation of ${shown(name)} would replace its whole JSON value, because that has no key "password"`,
    );
  }
  return [...new Set(messages)].map((message) => ({ message, quoted: [] }));
}

/** A replica that is being removed does not count. */
function listHolders(secret: SecretRecord): readonly string[] {
  return [homeRegionOf(secret), ...copyRegions(secret).map(({ region }) => region)];
}

function listNeededSecrets({ links, snapshot }: Graph): ReadonlySet<string> {
  const definitions = snapshot.folders.flatMap(({ definedBy }) => definedBy?.name ?? []);
  return new Set([...definitions, ...Array.from(links.values(), ({ name }) => name)]);
}

const keyRanks = { gone: 0, disabled: 1, working: 2 };

/** Rates the key that would encrypt the secret's next value. */
export function rankKey({ call }: State, secret: SecretRecord | undefined): number {
  if (!secret?.kmsKeyId) return keyRanks.working;
  const key = chosenKey(call, secret.kmsKeyId);
  if (key?.state === "Disabled") return keyRanks.disabled;
  return key !== undefined && mayDo(key, "use") ? keyRanks.working : keyRanks.gone;
}

/** Maps each link to a JSON key that the next rotation would remove to the name of its secret. */
function listFieldsLostAtRotation({ links, state }: Graph): ReadonlyMap<string, string> {
  const { call, cache } = state;
  const lost = new Map<string, string>();
  for (const [id, { name, reference, versionId, isOpen }] of links) {
    if (reference.key === undefined || isPinned(reference) || !isOpen) continue;
    const secret = call.deps.group.view.secret(name);
    if (secret === undefined || versionId === undefined || !isRandomized(state, secret)) continue;
    const { value } = new Sources(call, cache).open(secret, versionId);
    if (typeof value === "string" && !jsonFields(value)?.has("password")) lost.set(id, name);
  }
  return lost;
}

/** Returns whether the built-in function `random-value` rotates the secret, under any name. */
function isRandomized({ call }: State, { rotation }: SecretRecord): boolean {
  const { view } = call.deps.group;
  return rotation?.isEnabled === true && findBuiltInFunction(view, rotation) === "random-value";
}

/** Returns undefined for a function that runs outside Holdfast. */
export function findBuiltInFunction(
  view: Pick<StateView, "record">,
  { functionArn }: SecretRotation,
): string | undefined {
  const [, name] = /:function:([^:]+)/.exec(functionArn) ?? [];
  const registered = name && readRecord(view, recordTables.rotationFunction, name);
  return registered ? registered.builtin : name;
}
