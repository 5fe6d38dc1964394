// Whether the value of an earlier version is still in use. A new version does not prove a new
// value: an undo or a deployment writes the old one again, and an edit changes one field.
import { textOf } from "../../base/bytes.ts";
import { jsonIfAny } from "../../base/json-object.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { VersionState } from "../../contract/incidents/activity.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretRecord,
} from "../../secrets/secret.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { keySearch } from "../keys/find-key.ts";
import { decryptingMaterial } from "../keys/key-material-of.ts";
import { isLeased } from "../../secrets/owning-service.ts";

export function versionState(deps: ServiceDeps, secret: SecretRecord, seen: string): VersionState {
  // Logins are revoked instead.
  if (isLeased(secret)) return "replaced";
  const overlap = (label: string) => overlapOf(deps, secret, [seen, secret.labels.get(label)]);
  try {
    const current = overlap(currentLabel);
    if (current === "all") return "current";
    if (overlap(pendingLabel) === "all") return "pending";
    if (current === "field") return "partial";
    return current === "other user" && overlap(previousLabel) === "all" ? "previous" : "replaced";
  } catch (error) {
    if (error instanceof RefusedError && error.refusal.code === "decryption_failed") {
      return "unknown";
    }
    throw error;
  }
}

function overlapOf(
  deps: ServiceDeps,
  secret: SecretRecord,
  [seen, other = ""]: readonly [string, string | undefined],
): "all" | "field" | "other user" | "none" {
  if (seen === other) return "all";
  const open = (versionId: string) => {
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
  };
  if (!secret.versions.has(seen) || !secret.versions.has(other)) return "none";
  using before = open(seen);
  using after = open(other);
  if (before === undefined || after === undefined) return "none";
  if (isSameSecret(before.reveal(), after.reveal())) return "all";
  return fieldOverlap(fieldsOf(before.reveal()), fieldsOf(after.reveal()));
}

type Fields = readonly (readonly [name: string, value: string])[];

/** Fields that say where to connect, and stay the same through a rotation. */
const locating =
  /(engine|host|hostname|port|dbname|database|user|username|arn|id|identifier)$|^ssl/i;
const credential = /pass|secret|token|key/i;
const minLength = 12;

function fieldOverlap(before: Fields, after: Fields): "field" | "other user" | "none" {
  const kept = new Set(after.map(([, value]) => value));
  const isKept = ([name, value]: Fields[number]): boolean =>
    kept.has(value) &&
    !locating.test(name) &&
    value.length >= (credential.test(name) ? 1 : minLength);
  if (before.some(isKept)) return "field";
  const [one, other] = [before, after].map((fields) => new Map(fields).get("username"));
  return one === other ? "none" : "other user";
}

/** The strings of a JSON value at any depth. Any other text is one field. */
function fieldsOf(bytes: Uint8Array): Fields {
  const text = textOf(bytes) ?? "";
  const fields: [string, string][] = [];
  const pending: [string, unknown][] = [["", jsonIfAny(text) ?? text.trim()]];
  for (const [name, value] of pending) {
    if (typeof value === "string") fields.push([name, value]);
    else if (value instanceof Object) pending.push(...Object.entries(value));
  }
  return fields;
}
