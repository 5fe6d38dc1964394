// Finds the syncs that copy a secret, or a variable that refers to it.
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { isSelected, listSyncs } from "../../core/services/access/sync-records.ts";
import type { Dependent, FindDependents } from "../../core/services/dependents.ts";
import { callWith } from "../../core/services/operation-call.ts";
import {
  findReachedEnvironments,
  isOfPresentEnvironment,
  Outline,
  SourceAccess,
} from "../environments/api.ts";
import { isSyncStopped, nameSync } from "./reports.ts";

export const findDependentSyncs: FindDependents = async (call, secrets) => {
  const syncs = (await listSyncs(call.deps.group.view)).filter((each) =>
    isOfPresentEnvironment(call, each),
  );
  if (syncs.length === 0) return [];
  const reached = new Set(await findReachedEnvironments(call, [...secrets]));
  // A sync reads with its own permissions, so it may copy what the caller may not read.
  const seeingAll = callWith(call, { deps: { ...call.deps, authorize: () => undefined } });
  const access = new SourceAccess(call);
  const found: Dependent[] = [];
  for (const sync of syncs.filter(({ folder }) => reached.has(folder))) {
    const outline = await Outline.buildFromStore(seeingAll, sync.folder);
    const copied = [...(outline?.variables.keys() ?? [])].filter((each) => isSelected(sync, each));
    const links = copied.flatMap((each) => [...(outline?.chainOf(each).values() ?? [])]);
    const source = links.find(({ name }) => secrets.has(name))?.name;
    if (source === undefined) continue;
    const isVisible = mayOnFolder(call, "ListSyncs", sync.folder);
    found.push({
      kind: "sync",
      name: `${sync.folder}${sync.name}`,
      environment: sync.folder,
      sentence: `${isVisible ? `The ${nameSync(sync)}` : "A sync that you may not see"} has a copy.`,
      isStopped: isSyncStopped(call.deps, sync),
      mayRead: () => access.mayRead(sync.folder, [source]),
    });
  }
  return found;
};
