// The rotations that a leaver was the last to configure. An offboarding never takes one over: that
// would use the caller's rights on a target that the leaver chose.
import { commandLine } from "../../contract/commands/remedy.ts";
import { unfinishedVersion, type SecretRotation } from "../../core/secrets/rotation.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { ownSecrets } from "../../core/services/conditions.ts";
import type { Holdings } from "../../core/services/extensions.ts";
import { nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import { isBehind } from "../../core/services/prediction/who.ts";
import { principalIn } from "../../core/services/principal-codec.ts";
import type { LeftRotation } from "../../generated/public-contract.ts";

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
        rotations.push({ name, losesAccess, command: takeOver(secret, rotation) });
      }
    }
    return { rotations, hasAllRotations };
  },
};

/** New settings are not applied while a rotation is unfinished. */
function takeOver(secret: SecretRecord, { functionArn, run }: SecretRotation): string {
  const command = commandLine("secret rotate", secret.name, { function: functionArn });
  const isStuck = unfinishedVersion(secret) !== undefined && run?.problem !== undefined;
  // Only a value that was never sent to the target is safe to abandon.
  return isStuck && run.toldAt === undefined
    ? `${commandLine("rotation abandon", secret.name)} && ${command}`
    : command;
}
