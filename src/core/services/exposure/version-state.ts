// Whether a secret still has what was in one of its versions. A new version does not prove a new
// credential: an undo writes the old value again, and an edit changes one part of it.
import type { VersionState } from "../../../contract/audit-activity.ts";
import { isPlainWords } from "../../../contract/obvious-settings.ts";
import { doubtfulWords, minSharedBytes } from "../../../contract/value-parts.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";
import { currentLabel, pendingLabel, type SecretRecord } from "../../secrets/secret.ts";
import type { ServiceDeps } from "../deps.ts";
import { otherLoginIds } from "./earlier-logins.ts";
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
