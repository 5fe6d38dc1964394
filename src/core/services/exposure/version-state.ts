// Whether a secret still has what was in one of its versions. A new version does not prove a new
// credential: an undo writes the old value again, and an edit changes one part of it.
import { jsonFields } from "../../../base/json-object.ts";
import type { VersionState } from "../../../contract/incidents/activity.ts";
import { isPlainWords } from "../../../contract/obvious-settings.ts";
import { doubtfulWords, minSharedBytes } from "../../../contract/value-parts.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretRecord,
} from "../../secrets/secret.ts";
import type { ServiceDeps } from "../deps.ts";
import { valueOf, type OpenedValue, type StoredPart } from "./stored-parts.ts";

/** Runs are only for a caller who may read both values: a writer could guess one byte by byte. */
export type Comparison = "parts" | "parts and runs";

export function versionState(
  deps: ServiceDeps,
  secret: SecretRecord,
  seen: string,
  comparison: Comparison,
): VersionState {
  // Logins are revoked instead.
  if (!hasStoredValue(secret)) return "replaced";
  const labelled = (label: string) => valueOf(deps, secret, secret.labels.get(label));
  const [before, current] = [valueOf(deps, secret, seen), labelled(currentLabel)];
  if (before === undefined || current === undefined) {
    return seen === secret.labels.get(currentLabel) ? "current" : "unknown";
  }
  const kept = keptOf(before, current);
  if (kept === "current") return kept;
  const pending = labelled(pendingLabel);
  if (pending !== undefined && keptOf(before, pending) === "current") return "pending";
  if (kept === "partial") return kept;
  for (const id of otherLoginIds(deps, secret, current)) {
    const other = valueOf(deps, secret, id);
    if (other && ["current", "partial"].includes(keptOf(before, other))) return "previous";
  }
  return comparison === "parts and runs" && sharesRun(before, current) ? "unverified" : kept;
}

/** Whether the login from before a rotation goes on working until the next one. */
export function needsTwoRotations({ rotation }: SecretRecord, current: OpenedValue): boolean {
  if (rotation === undefined) return false;
  if (keepsFormerPassword(rotation.functionArn, current)) return true;
  const hasSuperuser = jsonFields(current.text ?? "")?.has("masterarn") === true;
  return hasSuperuser && !/single-?user/i.test(rotation.functionArn);
}

/** A function may be registered under any name, so the value's engine counts too. */
function keepsFormerPassword(functionArn: string, { text = "" }: OpenedValue): boolean {
  return /\b(redis|valkey)\b/i.test(`${functionArn} ${jsonFields(text)?.get("engine")}`);
}

/** Undefined if such a login may not be read, or cannot be decrypted. */
export function otherLoginParts(
  deps: ServiceDeps,
  secret: SecretRecord,
  current: OpenedValue,
  isReadable: (secret: SecretRecord, versionId: string) => boolean,
): readonly StoredPart[] | undefined {
  const all = otherLoginIds(deps, secret, current).map((id) =>
    isReadable(secret, id) ? valueOf(deps, secret, id)?.parts : undefined,
  );
  return all.every((parts) => parts !== undefined) ? all.flat() : undefined;
}

/** The versions with an earlier login that may still work. */
function otherLoginIds(deps: ServiceDeps, secret: SecretRecord, current: OpenedValue): string[] {
  const { rotation, labels, versions } = secret;
  const [latest, previous] = [labels.get(currentLabel), labels.get(previousLabel)];
  const isRedis = rotation !== undefined && keepsFormerPassword(rotation.functionArn, current);
  if (previous === undefined || !(isRedis || jsonFields(current.text ?? "")?.has("username"))) {
    return [];
  }
  // An edit after a rotation takes the label from the other login.
  const ids = needsTwoRotations(secret, current) ? [...versions.keys()] : [previous];
  const fieldOf = (id: string | undefined, field: string) =>
    jsonFields(valueOf(deps, secret, id)?.text ?? "")?.get(field);
  const lastWithOther = (field: string, id: string | undefined): string | undefined => {
    const [own, end] = [fieldOf(id, field), ids.indexOf((id === latest ? previous : id) ?? "")];
    return ids.slice(0, end + 1).findLast((each) => (fieldOf(each, field) ?? own) !== own);
  };
  const otherUser = lastWithOther("username", latest);
  // Only a rotation is known to remove passwords, so each since the last one may have stayed.
  const rotatedAt = rotation?.rotatedAt ?? Infinity;
  const last = [...versions.values()].findLastIndex(({ createdAt }) => createdAt <= rotatedAt);
  const edited = ids.slice(Math.max(last, 0), ids.indexOf(previous) + 1);
  const formerPasswords = (isRedis ? [latest, otherUser, ...edited] : []).map((id) => {
    const former = lastWithOther("password", id);
    return fieldOf(former, "username") === fieldOf(id, "username") ? former : undefined;
  });
  return [...new Set([otherUser, ...formerPasswords])].filter((id) => id !== undefined);
}

/** Whether `after` has a run of an opaque part, or a credential where no parser finds it. */
function sharesRun(before: OpenedValue, after: OpenedValue): boolean {
  const sensitive = ({ parts }: OpenedValue) => parts.filter(({ kind }) => kind === "sensitive");
  const runs = new Set(sensitive(after).flatMap(runsIn));
  const words = new Set(sensitive(after).flatMap(({ value }) => doubtfulWords(value)));
  return sensitive(before).some((part) => {
    if (part.isOpaque) return runsIn(part).some((run) => runs.has(run));
    if (doubtfulWords(part.value).some((word) => words.has(word))) return true;
    // A password such as `postgres` is also a scheme or a user.
    if (!part.isCredential || isPlainWords(part.value)) return false;
    return part.bytes.length >= minSharedBytes && after.text?.includes(part.value) === true;
  });
}

function runsIn({ bytes }: StoredPart): string[] {
  const text = Buffer.from(bytes).toString("latin1");
  const length = text.length - minSharedBytes + 1;
  return Array.from({ length }, (_, at) => text.slice(at, at + minSharedBytes));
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
