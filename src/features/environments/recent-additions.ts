// Recognizes a write that removes what a protected environment has gained within the last hour.
// The environment then has the variables that it had before, so a mistake can be undone without an
// override. The server judges the outcome, so `unset` of the new variable counts as `undo` does.
//
// The addition must be newer than the protection, and must be removed whole. So removing half of
// an import needs the override, and so does removing the new name of a renamed variable.
import { parseDefinition } from "../../contract/environment-definition.ts";
import { historyOf, newestEntry } from "../../core/machine/history-records.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import { decryptVersion } from "./definitions.ts";
import type { Graph } from "./graph.ts";
import type { PlannedBatch } from "./planned-batch.ts";
import { ownFolder } from "./snapshot.ts";

const undoableMs = 60 * 60 * 1_000;

export function undoesRecentAddition(batch: PlannedBatch, before: Graph, after: Graph): boolean {
  const { group, clock } = before.state.call.deps;
  const { prefix: home, definedBy } = ownFolder(before.snapshot);
  if (definedBy === undefined) return false;
  const { entries, since } = historyOf(group.view, definedBy);
  const protection = entries.findLast(({ changes }) => changes.includes("protected"));
  const earliest = Math.max(protection?.at ?? since, definedBy.createdAt, clock.now() - undoableMs);

  const isReversed = ({ before: was, after: is }: PlannedSecret): boolean => {
    const entry = was && newestEntry(group.view, was);
    if (was === undefined || entry === undefined || entry.at <= earliest) return false;
    if (was.name !== definedBy.name) {
      const isAdded = entry.changes.includes("created") || entry.changes.includes("undeleted");
      return isAdded && (is === undefined || is.deletion !== undefined);
    }
    const [, previous] = entry.labels?.find(([label]) => label === currentLabel) ?? [];
    return previous !== undefined && restoresIncludes(before, after, was, previous);
  };
  const written = batch.findReaching(home).map(([, planned]) => planned);
  if (written.length === 0 || !written.every(isReversed)) return false;

  const times = written.flatMap((each) => each.before?.changedAt ?? []);
  const first = Math.min(...times);
  // A secret that was deleted since may have been given up for the addition.
  const isAffected = ({ createdAt, changedAt, deletion }: SecretRecord): boolean =>
    deletion === undefined
      ? times.includes(createdAt) || times.includes(changedAt)
      : createdAt < first && deletion.requestedAt >= first;
  const all = [definedBy, ...before.snapshot.folders.flatMap(({ members }) => members)];
  return !all.some((each) => !batch.secrets.has(each.name) && isAffected(each));
}

/** The definition's version `previous` must have the includes of `after`, and no other. */
function restoresIncludes(
  before: Graph,
  after: Graph,
  definition: SecretRecord,
  previous: string,
): boolean {
  if (!definition.versions.has(previous)) return false;
  const text = decryptVersion(before.state.call, definition, previous);
  const parsed = parseDefinition(ownFolder(before.snapshot).prefix, String(text));
  if (typeof parsed === "string") return false;
  const listIncludes = ({ snapshot }: Graph) => ownFolder(snapshot).definition?.include ?? [];
  const kept = listIncludes(before).filter((each) => parsed.include.includes(each));
  return [kept, listIncludes(after)].every((each) => each.join() === parsed.include.join());
}
