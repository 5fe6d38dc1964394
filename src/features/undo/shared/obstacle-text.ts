// Says what a restore of an environment's own folder cannot bring back.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type {
  GetPastEnvironmentResponse,
  RestoreObstacle,
} from "../../../generated/public-contract.ts";

/** Says why the environment would still differ after its restore. */
export function describeDifferences(
  { gaps, obstacles }: GetPastEnvironmentResponse,
  home: string,
): string[] {
  const unknown = gaps.map((gap) => `${gap} So ${home} may still differ.`);
  return [...unknown, ...describeObstacles(obstacles, home)];
}

/** The secrets of one change share a sentence. */
export function describeObstacles(obstacles: readonly RestoreObstacle[], home: string): string[] {
  const start = `${home} would still differ from that time, because`;
  const sentences = obstacles.map(
    ({ secret, folder: environment, changeId, isKept, isRotated }) => {
      if (secret === undefined) return `${start} a secret that you may not see has changed.`;
      if (isRotated) return `${secret} has been rotated since, and stays as it is.`;
      if (isKept) return `${start} of the newer ${secret}, unless that is deleted too.`;
      if (changeId === undefined) return `${start} ${secret} has changed.`;
      const same = obstacles.filter(
        (each) => each.changeId === changeId && each.folder === environment,
      );
      const force = same.some(({ isChangedAgain }) => isChangedAgain);
      const undo = quotedCommand("undo", changeId, { environment, force });
      return `${start} of the change ${changeId} of ${same.map((each) => each.secret).join(", ")}. Someone who may change ${environment} can undo that for all who use it, with ${undo}.`;
    },
  );
  return [...new Set(sentences)];
}
