// The rotations that a leaver was the last to configure. An offboarding never takes one over: that
// would use the caller's rights on a target that the leaver chose.
import { commandLine } from "../../contract/commands/remedy.ts";
import { ownSecrets } from "../../core/services/conditions.ts";
import type { Holdings } from "../../core/services/extensions.ts";
import { nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import { isBehind } from "../../core/services/prediction/who.ts";
import { principalIn } from "../../core/services/principal-codec.ts";
import type { LeftRotation } from "../../generated/public-contract.ts";
import { unfinishedVersion } from "../../core/secrets/rotation.ts";

export const leaversRotations: Holdings = {
  async offboard(call, who) {
    const [{ view }, isVisible] = [call.deps.group, nameVisibleTo(call)];
    const rotations: LeftRotation[] = [];
    let hasAllRotations = view.isIndexComplete();
    for await (const [secret] of ownSecrets({ view, examined: 0 }, "rotation", "")) {
      const { name, rotation } = secret;
      if (rotation?.isEnabled !== true) continue;
      const principal = principalIn(rotation.principal);
      if (principal !== undefined && !isBehind(who, principal)) continue;
      if (principal === undefined || !isVisible(name)) hasAllRotations = false;
      else {
        // A role that a user has assumed outlives the user.
        const losesAccess = who.person !== undefined || principal.session === undefined;
        const steps = [commandLine("secret rotate", name, { function: rotation.functionArn })];
        // An unfinished rotation keeps its settings, and so its principal.
        if (unfinishedVersion(secret)) steps.unshift(commandLine("rotation abandon", name));
        rotations.push({ name, losesAccess, command: steps.join(" && ") });
      }
    }
    return { rotations, hasAllRotations };
  },
};
