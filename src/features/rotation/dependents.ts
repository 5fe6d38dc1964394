// What the query of dependents adds to the judgement of a rotation.
import { findDependentsOf } from "../../core/services/secrets/find-dependents.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { findDefinition, maySeeDefinition } from "../environments/api.ts";
import { objectionMeanings } from "./shared/objections.ts";
import type { JudgedFinding, Subject } from "./subject.ts";

/** The destination of a paused or failing sync would keep the old password. */
export async function findStoppedSyncs({ call, login }: Subject): Promise<JudgedFinding[]> {
  if (!call.deps.group.view.isIndexComplete()) return [];
  const syncs = await findDependentsOf(call, [login.name], ["sync"]);
  return syncs
    .filter(({ isStopped }) => isStopped)
    .map(({ sentence, environment }) => ({
      verdict: "fails",
      sentence: `${sentence} It is paused or failing, so its destination would keep the old password. ${objectionMeanings.stopped_sync.remedy}`,
      objection: { code: "stopped_sync", acceptAs: "stopped-sync", ...placeIn(call, environment) },
    }));
}

/** Marks an objection whose copy or variable a protected environment reads. */
export async function markIfProtected(
  call: OperationCall,
  finding: JudgedFinding,
): Promise<JudgedFinding> {
  const { objection } = finding;
  if (objection === undefined || !call.deps.group.view.isIndexComplete()) return finding;
  const { secret, environment } = objection;
  const readers = await findDependentsOf(call, secret ? [secret] : [], ["environment"]);
  const folder = readers.find(({ isProtected }) => isProtected)?.name ?? environment;
  return { ...finding, objection: { ...objection, ...placeIn(call, folder) } };
}

function placeIn(call: OperationCall, folder: string | undefined) {
  if (folder === undefined || !findDefinition(call, folder)?.definition?.isProtected) return {};
  return {
    isProtected: true,
    ...(maySeeDefinition(call, folder) && { protectedEnvironment: folder }),
  };
}
