// Feature levels: a region uses a command or stored field only once every member's release supports
// it. A node stops on an unknown command, because it must never skip what the others apply.
import { members } from "../raft/configuration.ts";
import type { StateView } from "./state-view.ts";
import { oldestFeatureLevel, since } from "../../contract/feature-levels.ts";

/** The highest feature level that this release supports. */
export const ownFeatureLevel = 20;

/** The level of the first release, 0.1.0, and of data in which no member has announced one. */
const firstFeatureLevel = 12;

type MembersView = Pick<StateView, "configuration" | "member">;

export function supports(view: MembersView, feature: keyof typeof since): boolean {
  return featureLevel(view) >= since[feature];
}

/**
 * The level that the stored data may use: the lowest that a member has announced. It never
 * decreases, because the handshake rejects a member below it.
 */
export function featureLevel(view: MembersView): number {
  return dataLevelOf(announcedLevels(view));
}

export function dataLevelOf(announced: readonly (number | undefined)[]): number {
  const levels = announced.filter((level) => level !== undefined);
  return levels.length === 0 ? firstFeatureLevel : Math.max(firstFeatureLevel, Math.min(...levels));
}

export function announcedLevels(view: MembersView): readonly (number | undefined)[] {
  return [...members(view.configuration())].map((node) => view.member(node)?.featureLevel);
}

/** The lowest level at which a node may take part in this region. */
export function requiredLevel(view: MembersView): number {
  return Math.max(oldestFeatureLevel, featureLevel(view));
}

/**
 * Why data with these announced levels is too old to open, if it is. Data without any level passes:
 * a cluster that was just bootstrapped or restored has announced none yet.
 */
export function preReleaseReason(announced: readonly (number | undefined)[]): string | undefined {
  const levels = announced.filter((level) => level !== undefined);
  if (levels.length === 0 || Math.max(...levels) >= firstFeatureLevel) return undefined;
  return `was written by a development build at feature level ${Math.max(...levels)}, and this release of Holdfast needs level ${firstFeatureLevel} or higher. Upgrade it with Holdfast 0.1.0 first`;
}

/** The data is intact, but its feature level is too high or too low for this node. */
export class UnsupportedDataError extends Error {
  override readonly name = "UnsupportedDataError";
}

/** Throws `UnsupportedDataError`. `supported` is lower if `maxFeatureLevel` limits it. */
export function requireSupportedData(view: MembersView, supported: number = ownFeatureLevel): void {
  const level = featureLevel(view);
  if (level <= supported) return;
  throw new UnsupportedDataError(
    level <= ownFeatureLevel
      ? `The region's data is at feature level ${level}, but maxFeatureLevel is ${supported}. The level cannot be lowered: remove that key from the configuration`
      : `The region's data is at feature level ${level}, but this release of Holdfast supports only up to level ${ownFeatureLevel}. Run the newer release on this node; to go back, restore a backup from before the upgrade`,
  );
}
