// Whether a secret still has what was in one of its versions. A new version does not prove a new
// credential: an undo writes the old value again, and an edit changes one part of it.
import { jsonFields } from "../../../base/json-object.ts";
import type { VersionState } from "../../../contract/incidents/activity.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretRecord,
} from "../../secrets/secret.ts";
import type { ServiceDeps } from "../deps.ts";
import { valueOf, type OpenedValue } from "./stored-parts.ts";

export function versionState(deps: ServiceDeps, secret: SecretRecord, seen: string): VersionState {
  // Logins are revoked instead.
  if (!hasStoredValue(secret)) return "replaced";
  const labelled = (label: string) => valueOf(deps, secret, secret.labels.get(label));
  const [before, current] = [valueOf(deps, secret, seen), labelled(currentLabel)];
  if (before === undefined || current === undefined) {
    return seen === secret.labels.get(currentLabel) ? "current" : "unknown";
  }
  const kept = keptOf(before, current);
  if (kept === "current") return kept;
  const isIn = (label: string): boolean => {
    const other = labelled(label);
    return other !== undefined && keptOf(before, other) === "current";
  };
  if (isIn(pendingLabel)) return "pending";
  const [one, other] = [before, current].map(({ text = "" }) => jsonFields(text)?.get("username"));
  const isOtherUser = kept !== "partial" && ![one, other].includes(undefined) && one !== other;
  return isOtherUser && isIn(previousLabel) ? "previous" : kept;
}

/** The marks of the later value decide what is a setting. */
function keptOf(
  before: OpenedValue,
  after: OpenedValue,
): "current" | "partial" | "plain" | "replaced" {
  const known = new Set(before.parts.map(({ value }) => value));
  const kept = after.parts.filter(({ value }) => known.has(value));
  if (kept.length === 0) return "replaced";
  if (kept.every(({ kind }) => kind === "plain")) return "plain";
  return kept.length === after.parts.length ? "current" : "partial";
}
