// Whether the value of an earlier version is still in use. A new version does not prove a new
// value: an undo or a deployment writes the old one again, and an edit changes one field.
import type { Plaintext } from "../../../base/plaintext.ts";
import { textOf } from "../../../base/bytes.ts";
import { jsonIfAny } from "../../../base/json-object.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import { markFor } from "../../../contract/environment/variables.ts";
import { RefusedError } from "../../../contract/errors/errors.ts";
import type { VersionState } from "../../../contract/incidents/activity.ts";
import { autoMark, markIn, sensitivityOf } from "../../../contract/sensitive.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretRecord,
} from "../../secrets/secret.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { keySearch } from "../keys/find-key.ts";
import { decryptingMaterial } from "../keys/key-material-of.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";

export function versionState(deps: ServiceDeps, secret: SecretRecord, seen: string): VersionState {
  const state = stateOf(deps, secret, seen);
  return state !== "replaced" && isPlain(deps, secret, seen) ? "plain" : state;
}

export function isPlain(
  deps: ServiceDeps,
  secret: SecretRecord,
  versionId = secret.labels.get(currentLabel) ?? "",
): boolean {
  const mark = markIn(secret.tags);
  try {
    const isOpened = mark === autoMark && secret.versions.has(versionId);
    using opened = isOpened ? openVersion(deps, secret, versionId) : undefined;
    const value = opened && textOf(opened.reveal());
    return sensitivityOf(markFor({ name: secret.name, mark, value }))(undefined) === "plain";
  } catch (error) {
    if (isUndecryptable(error)) return false;
    throw error;
  }
}

function isUndecryptable(error: unknown): boolean {
  return error instanceof RefusedError && error.refusal.code === "decryption_failed";
}

function stateOf(deps: ServiceDeps, secret: SecretRecord, seen: string): VersionState {
  // Logins are revoked instead.
  if (!hasStoredValue(secret)) return "replaced";
  const overlap = (label: string) => overlapOf(deps, secret, [seen, secret.labels.get(label)]);
  try {
    const current = overlap(currentLabel);
    if (current.kept === "current") return "current";
    if (overlap(pendingLabel).kept === "current") return "pending";
    if (current.kept === "partial" || !current.isOtherUser) return current.kept;
    return overlap(previousLabel).kept === "current" ? "previous" : current.kept;
  } catch (error) {
    if (isUndecryptable(error)) return "unknown";
    throw error;
  }
}

interface Overlap {
  /** The state of the version that was seen, if the other one is current. */
  readonly kept: "current" | "partial" | "plain" | "replaced";
  readonly isOtherUser?: boolean;
}

function overlapOf(
  deps: ServiceDeps,
  secret: SecretRecord,
  [seen, other = ""]: readonly [string, string | undefined],
): Overlap {
  if (seen === other) return { kept: "current" };
  if (!secret.versions.has(seen) || !secret.versions.has(other)) return { kept: "replaced" };
  using before = openVersion(deps, secret, seen);
  using after = openVersion(deps, secret, other);
  if (before === undefined || after === undefined) return { kept: "replaced" };
  if (isSameSecret(before.reveal(), after.reveal())) return { kept: "current" };
  return fieldOverlap(secret, fieldsOf(before.reveal()), fieldsOf(after.reveal()));
}

/** Throws `decryption_failed` if the version's key is disabled or destroyed. */
export function openVersion(
  deps: ServiceDeps,
  secret: SecretRecord,
  versionId: string,
): Plaintext | undefined {
  const stored = deps.group.view.sealedValue(secret.name, versionId, "once");
  const keyring = requireKeyring(deps.keys);
  const under = decryptingMaterial(
    keySearch(deps),
    keyring,
    secret.versions.get(versionId)?.keyRef ?? "",
  );
  return (
    stored &&
    keyring.openValueOnce({ arn: secret.arn, versionId, kind: stored.kind }, stored, under)
  );
}

type Fields = readonly (readonly [name: string, value: string])[];

function fieldOverlap({ tags }: SecretRecord, before: Fields, after: Fields): Overlap {
  const present = new Set(after.map(([, value]) => value));
  const kept = before.filter(([, value]) => value !== "" && present.has(value));
  const sensitivity = sensitivityOf(markIn(tags));
  const kinds = new Set(kept.map(([name, value]) => sensitivity(name, value)));
  const [one, other] = [before, after].map((fields) => new Map(fields).get("username"));
  const rest = kinds.has("plain") ? "plain" : "replaced";
  return {
    kept: kinds.has("sensitive") ? "partial" : rest,
    isOtherUser: other !== undefined && one !== other,
  };
}

/** The sensitive strings of a JSON object. */
export function sensitiveFields(
  { tags }: Pick<SecretRecord, "tags">,
  bytes: Uint8Array,
): readonly string[] {
  if (!bytes.includes(0x7b)) return [];
  const sensitivity = sensitivityOf(markIn(tags));
  return fieldsOf(bytes)
    .filter(
      ([name, value]) => name !== "" && value !== "" && sensitivity(name, value) === "sensitive",
    )
    .map(([, value]) => value);
}

/** The strings of a JSON value at any depth. Any other text is one field. */
function fieldsOf(bytes: Uint8Array): Fields {
  const text = textOf(bytes) ?? "";
  const fields: [string, string][] = [];
  const pending: [string, unknown][] = [["", jsonIfAny(text) ?? text.trim()]];
  for (const [name, value] of pending) {
    if (typeof value === "string") fields.push([name, value]);
    else if (Array.isArray(value)) {
      pending.push(...value.map((each): [string, unknown] => [name, each]));
    } else if (value instanceof Object) pending.push(...Object.entries(value));
  }
  return fields;
}
