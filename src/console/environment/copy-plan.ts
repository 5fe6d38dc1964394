// Turns the plan of a copy into that of a dialog, which shows it and asks before it saves anything.
import { applyCopy } from "../../features/environments/shared/apply-copy.ts";
import type { CopyFolders } from "../../features/environments/shared/copy-folders.ts";
import { describeOmission } from "../../features/environments/shared/copy-steps.ts";
import { describeCopy, planCopy } from "../../features/environments/shared/plan-copy.ts";
import type { DefinitionPlan } from "../../features/environments/shared/plan-definition.ts";
import { notify, notifyError } from "../ui/notifications.tsx";
import { client } from "../ui/client.ts";

interface DialogPlan extends Pick<DefinitionPlan, "changes" | "remarks"> {
  readonly success: string;
  readonly finish: () => Promise<void>;
  readonly hasOwnShares: true;
}

/** Returns a message instead if there can be no copy. */
export async function planCopyDialog(folders: CopyFolders): Promise<DialogPlan | string> {
  const plan = await planCopy(client, folders);
  if (typeof plan === "string") return plan;
  const finish = async (): Promise<void> => {
    const { omissions, warnings } = await applyCopy(client, plan);
    if (warnings.length > 0) notify(warnings.join(" "));
    const left = omissions.filter(({ needsAdministrator }) => needsAdministrator);
    if (left.length > 0) notifyError(new Error(left.map(describeOmission).join(" ")));
  };
  return {
    changes: plan.changes,
    remarks: [
      ...describeCopy(plan).map((each) => `Creates ${each}.`),
      ...plan.omissions.map(describeOmission),
    ],
    success: `Set up ${folders.copy} like ${folders.original}.`,
    finish,
    hasOwnShares: true,
  };
}
