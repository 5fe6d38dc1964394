// FinishRetirement hands the deleted secrets and the audit records of a folder to administrators.
// core/services/authorization/retired-folders.ts has the rule that then applies.
import { commandLine } from "../../contract/commands/remedy.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { supports } from "../../core/machine/feature-level.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import {
  findRetiredSince,
  findRetirement,
  toRetirementRecord,
} from "../../core/services/authorization/retired-folders.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { putRevocation } from "../../core/services/regions/revocation-records.ts";
import { isLive, listSecrets } from "./find-secrets.ts";
import type { Found, Search } from "./found.ts";

export const finishRetirement: Handler<"FinishRetirement"> = async (call, { folder }) => {
  const { group, clock } = call.deps;
  if (!supports(group.view, "retiredFolders")) throw refuseCall("upgrade_under_way", {});
  const secrets = await listSecrets(call, folder);
  // Otherwise an owner could hide the audit records of a running application from the other owners.
  if (secrets.some(isLive)) throw refuseCall("retirement_unfinished", { folder });
  // A replica was deleted by the clock of its primary region, which may be ahead.
  const at = secrets.reduce<number>(
    (latest, { deletion }) => Math.max(latest, deletion?.requestedAt ?? 0),
    clock.now(),
  );
  await changeRecords(call, (records) => {
    putRevocation(records, toRetirementRecord(folder, at));
  });
  return {};
};

export async function findPast(search: Search): Promise<readonly Found[]> {
  const { folder: prefix } = search;
  const title = `of ${prefix}, which only an administrator can then see`;
  const command = commandLine("retire", prefix);
  return (await hasOpenPast(search)) ? [{ kind: "past", title, prefix, command }] : [];
}

/** Returns whether the folder has or had a secret that no retirement has handed over yet. */
async function hasOpenPast({ call, folder, secrets }: Search): Promise<boolean> {
  const { group, access } = call.deps;
  const { records } = access.known;
  if (!supports(group.view, "retiredFolders")) return false;
  if (secrets.some((each) => findRetirement(records, each) === undefined)) return true;
  for await (const record of recordsOf(group.view, purgedTable, folder)) {
    const { name, createdAt } = decodePurged(record);
    if (findRetiredSince(records, name, createdAt) === undefined) return true;
  }
  return false;
}
