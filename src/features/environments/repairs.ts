// Decides which writes a protected environment accepts while it cannot be evaluated, as when the
// key of one of its secrets is disabled. A write that cannot be checked must not pass, but nobody
// should need an override to end the outage. So these pass: a value without a new reference, a
// restored secret, and a move to a working key.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { concernsDefinition } from "../../contract/environment-definition.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import { chosenKey } from "../../core/services/keys/key-use.ts";
import { hasWorkingKey } from "./later-losses.ts";
import type { PlannedBatch, State } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import type { Content } from "./shared/variables.ts";
import { Sources, findVersionId } from "./sources.ts";
import { isChecked } from "./write-steps.ts";

export function isRepair(batch: PlannedBatch, home: string): boolean {
  return batch.findReaching(home).every(([, planned]) => isRepairOf(batch, planned));
}

function isRepairOf(batch: PlannedBatch, { before, after, steps }: PlannedSecret): boolean {
  if (after === undefined || after.deletion !== undefined) {
    return before === undefined || before.deletion !== undefined;
  }
  if (batch.changesKeys) {
    const isDoomed = isKeyDoomed(batch.after, after) && !isKeyDoomed(batch.before, after);
    return hasWorkingKey(batch.after, after) && !isDoomed;
  }
  const { view } = batch.before.call.deps.group;
  if (steps.some((step) => step.kind === "change_rotation" && isChecked(view, step))) return false;
  const isSameValue = before?.labels.get(currentLabel) === after.labels.get(currentLabel);
  if (concernsDefinition(after.name)) {
    const wasDefinition = before !== undefined && definesEnvironment(before);
    return isSameValue && wasDefinition === definesEnvironment(after);
  }
  if (isSameValue) return true;
  const replaced = before && tryToOpen(batch.before, before);
  return isPlainReplacement(
    typeof replaced === "string" ? replaced : "",
    tryToOpen(batch.after, after),
  );
}

/** Returns whether the key of the secret's current value is scheduled for deletion. */
function isKeyDoomed({ call }: State, secret: SecretRecord): boolean {
  const versionId = findVersionId(secret);
  const keyRef = versionId === undefined ? undefined : secret.versions.get(versionId)?.keyRef;
  return keyRef !== undefined && chosenKey(call, keyIdOf(keyRef))?.deletion !== undefined;
}

function tryToOpen({ call, cache }: State, secret: SecretRecord): Content | undefined {
  const versionId = findVersionId(secret);
  try {
    return versionId === undefined
      ? undefined
      : new Sources(call, cache).open(secret, versionId).value;
  } catch (error) {
    if (isProblem(error)) return undefined;
    throw error;
  }
}

/** A plain replacement is text that keeps every JSON key, and adds no reference. */
function isPlainReplacement(before: string, after: Content | undefined): boolean {
  if (typeof after !== "string" || after.includes("\0")) return false;
  const keys = jsonFields(after);
  const keepsKeys = [...(jsonFields(before)?.keys() ?? [])].every((key) => keys?.has(key));
  const known = new Set(listReferences(before));
  return keepsKeys && listReferences(after).every((each) => known.has(each));
}

function listReferences(text: string): readonly string[] {
  // JSON may spell the braces of a reference as escapes.
  const fields = jsonFields(text);
  const texts = fields ? Array.from(fields.values(), plainValue) : [text];
  return texts.flatMap((each) => each.match(/\{\{\s*holdfast:[^}]*/g) ?? []);
}
