// Which commands a region may use: those that the release of every member knows. A release that
// meets a command of unknown kind stops, for it must never skip what others apply.
import { members } from "../raft/configuration.ts";
import type { CommandKind } from "./command.ts";
import type { StateView } from "./state-view.ts";

/** What this release knows. */
export const ownFeatureLevel = 13;

/** What releases know that never said what they do. */
export const firstFeatureLevel = 1;

/** The first level that lets a node's level be announced: a release before would skip it. */
export const announcingFeatureLevel = 2;

/** The first level whose nodes keep what the record of a role says of its sessions. */
export const sessionFeatureLevel = 7;

/** The first level whose nodes leave principals, policies and keys to the region that decides. */
export const linkedFeatureLevel = 8;

/** The first level whose nodes keep, beside a secret's policy, whom it named when it was put. */
export const namingFeatureLevel = 9;

/**
 * The first level whose nodes keep when a rotation first told its target of the new value, and when
 * an access key ends.
 */
export const tellingFeatureLevel = 10;

/** The first level whose nodes open access keys that are sealed for their principal. */
export const bindingFeatureLevel = 11;

/** The first level whose nodes open values that are padded finely. */
export const paddingFeatureLevel = 11;

/** The first level whose nodes keep when a copy in another region was last read. */
export const copyReadsFeatureLevel = 12;

/** The first level whose nodes keep who asked for a replica to overwrite another secret. */
export const overwriterFeatureLevel = 13;

/** The first level whose nodes know replicas that a rule made, and stand in for other regions. */
export const protectionFeatureLevel = 13;

/** The first level whose nodes keep that a secret came back by a failback. */
export const returnFeatureLevel = 13;

/** The first level whose nodes read the findings in a forwarded response to PutPolicy. */
export const lintFeatureLevel = 13;

const neededLevels: Readonly<Record<CommandKind, number>> = {
  initialize_keys: 1,
  create_secret: 1,
  put_secret_value: 1,
  update_secret: 1,
  update_version_stage: 1,
  delete_secret: 1,
  restore_secret: 1,
  tag_resource: 1,
  untag_resource: 1,
  create_join_token: 1,
  change_membership: 1,
  announce_member: 1,
  put_resource_policy: 2,
  delete_resource_policy: 2,
  note_accesses: 2,
  purge_secrets: 2,
  change_records: 3,
  replace_seal: 3,
  change_rotation: 4,
  place_secrets: 5,
  rewrap_data_keys: 6,
};

/** The level every member is known to have reached: the least that any has announced. */
export function featureLevel(view: Pick<StateView, "configuration" | "member">): number {
  const levels = [...members(view.configuration())].map(
    (node) => view.member(node)?.featureLevel ?? firstFeatureLevel,
  );
  return Math.min(ownFeatureLevel, ...levels);
}

/** Whether every member knows such a command. */
export function isKnownToAll(
  kind: CommandKind,
  view: Pick<StateView, "configuration" | "member">,
): boolean {
  return neededLevels[kind] <= firstFeatureLevel || neededLevels[kind] <= featureLevel(view);
}

/**
 * The level that the stored data may use, given each member's announced level. Unlike
 * `featureLevel`, it never decreases: a new member counts only once it is announced, and a leader
 * announces no member below this level.
 */
export function dataLevelOf(announced: readonly (number | undefined)[]): number {
  const levels = announced.filter((level) => level !== undefined);
  return levels.length === 0 ? firstFeatureLevel : Math.min(...levels);
}

export function dataFeatureLevel(view: Pick<StateView, "configuration" | "member">): number {
  return dataLevelOf(
    [...members(view.configuration())].map((node) => view.member(node)?.featureLevel),
  );
}

/** The first level whose nodes stop on data of a higher level. */
export const selfCheckingFeatureLevel = 13;

/** The data is intact, but it may use features that this node would misread. */
export class NewerDataError extends Error {
  override readonly name = "NewerDataError";
}

/** Throws `NewerDataError`. `supported` is below the release's own level if it was limited. */
export function requireSupportedData(
  view: Pick<StateView, "configuration" | "member">,
  supported: number = ownFeatureLevel,
): void {
  const level = dataFeatureLevel(view);
  if (level <= supported) return;
  throw new NewerDataError(
    level <= ownFeatureLevel
      ? `The region's data is at feature level ${level}, but maxFeatureLevel is ${supported}. The level cannot be lowered: remove that key from the configuration`
      : `The region's data is at feature level ${level}, but this release of Holdfast supports only up to level ${ownFeatureLevel}. Run the newer release on this node; to go back, restore a backup from before the upgrade`,
  );
}
