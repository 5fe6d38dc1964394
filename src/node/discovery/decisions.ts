// Decides what a member of `holdfast server auto` does, given what the others reported. Pure.
//
// An empty directory may be new or may have lost its data, and a member that does not respond may
// hold the region's last copy. So a timeout never bootstraps a region: only one member does, and
// only when every other member has proved that it is empty too, and has no backup of the region.
import type { MembersView } from "../../core/consensus/membership/region-membership.ts";
import type { NodeId } from "../../base/ids.ts";
import type { EmptyState, MemberState, RunningState } from "./protocol.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export type FirstStep =
  | { readonly kind: "found" }
  | { readonly kind: "join"; readonly address: string; readonly ca: string }
  | { readonly kind: "wait"; readonly reason: string };

export interface Survey {
  readonly self: EmptyState;
  /** Of every other member. */
  readonly states: readonly MemberState[];
  /** The previous round. */
  readonly earlier: readonly MemberState[];
  /** Set if `--bootstrap-until` has passed. */
  readonly expiredAt: string | undefined;
  readonly restoreFrom?: string | undefined;
  readonly replaces?: string | undefined;
}

/** A member reports this as the problem of its backup destination until it has read that. */
export const unreadYet = "it has not been read yet";

export function firstStep(survey: Survey): FirstStep {
  const { self, states } = survey;
  const running = states.filter((state) => state.kind === "running");
  if (running.length > 0) return joinStep(self, running, states);
  const doubts = states.flatMap((state) => doubtAbout(self, state) ?? []);
  if (doubts.length === 0) return foundStep(survey);
  return wait(
    `${doubts.join("; ")}. Another member may hold the region's data, so a new region is created ` +
      "only when every member reports that it is empty",
  );
}

function doubtAbout(self: EmptyState, state: MemberState): string | undefined {
  if (state.kind === "unknown") return `${state.address} ${state.problem}`;
  // With different lists, two members could each be the first.
  const isSameList = state.kind === "empty" && state.members.join() === self.members.join();
  return isSameList ? conflictWith(self, state) : `${state.address} has different --members`;
}

function conflictWith(self: EmptyState, other: EmptyState | RunningState): string | undefined {
  const flag = (["region", "account"] as const).find((name) => other[name] !== self[name]);
  return flag && `${other.address} has --${flag} ${other[flag]}`;
}

function foundStep(survey: Survey): FirstStep {
  const { self, states, earlier, expiredAt } = survey;
  const all = [self, ...states.filter((state) => state.kind === "empty")];
  const nameOf = ({ backups }: EmptyState): string => backups?.newest?.name ?? "";
  const positionOf = ({ address }: EmptyState): number => self.members.indexOf(address);
  const newestFirst = all.toSorted(
    (one, other) => nameOf(other).localeCompare(nameOf(one)) || positionOf(one) - positionOf(other),
  );
  const { newest } = newestFirst[0]?.backups ?? {};
  const restoring = `--restore-from ${newest?.location ?? "BACKUP"}`;
  if (expiredAt !== undefined) {
    return wait(
      `every member is empty, but --bootstrap-until passed at ${expiredAt}, so the region's data ` +
        `seems to be lost. Mount its volumes again; or set a later time, with ${restoring} to ` +
        "restore a backup or without it to create an empty region",
    );
  }
  // This also delays a restore, because the members must agree on which of them has the backup.
  const unread = all.find(({ backups }) => backups?.problem !== undefined);
  if (unread?.backups?.problem === unreadYet) {
    return wait(`${unread.address} is still reading its backup destination`);
  }
  if (unread !== undefined) {
    return wait(
      `${unread.address} cannot use its backup destination (${unread.backups?.problem}), which ` +
        `may hold a region that needs ${quotedCommand("server restore")}`,
    );
  }
  // A --restore-from that is left over from an earlier loss must not restore that backup again.
  if (newest && newestFirst[0]?.canRestore !== true && survey.replaces !== newest.clusterId) {
    const instead =
      survey.restoreFrom === undefined
        ? "create an empty region that its standby will fill"
        : `restore ${survey.restoreFrom} instead, which is not the newest backup`;
    return wait(
      "every member is empty, but the region has backups, so its data seems to be lost. Mount " +
        `its volumes again, or restart every member with ${restoring}, which works like ` +
        `${quotedCommand("server restore")}. To ${instead}, add --replaces ${newest.clusterId}`,
    );
  }
  const founder = newestFirst.find(({ canRestore }) => canRestore)?.address ?? self.members[0];
  if (founder !== self.address) {
    return wait(`every member is empty, and ${founder} creates the region`);
  }
  // The responses of one round are from different moments. Two rounds show one moment, between
  // them, at which all were empty.
  const waitIds = (round: readonly MemberState[]): string =>
    round.map((state) => (state.kind === "empty" ? state.waitId : "")).join();
  return waitIds(states) === waitIds(earlier) ? { kind: "found" } : wait("every member is empty");
}

function joinStep(
  self: EmptyState,
  running: readonly RunningState[],
  states: readonly MemberState[],
): FirstStep {
  const [conflict] = running.flatMap((state) => conflictWith(self, state) ?? []);
  if (conflict !== undefined) return wait(`${conflict}. Give every member the same flags`);
  const holders = running.map(({ address }) => address).join(" and ");
  if (new Set(running.map(({ clusterId }) => clusterId)).size > 1) {
    return wait(`${holders} are not all of one cluster. Empty the volumes of the obsolete one`);
  }
  const leader = running.find(({ isLeader, isReady }) => isLeader && isReady);
  if (leader?.ca !== undefined) return { kind: "join", address: leader.address, ca: leader.ca };
  if (running.every(({ ca }) => ca === undefined)) return wait(`${holders} is creating the region`);
  const others = states.flatMap((state) => {
    if (state.kind === "running") return [];
    return `; ${state.address} ${state.kind === "empty" ? "is empty" : state.problem}`;
  });
  return wait(
    `the region exists on ${holders}, but has no unsealed leader${others.join("")}. If a majority ` +
      `of the volumes is permanently lost, run ${quotedCommand("cluster force-new-cluster")} on a survivor`,
  );
}

function wait(reason: string): FirstStep {
  return { kind: "wait", reason };
}

/** `others` are the region's other voters. */
export function isNeededForQuorum(others: readonly MemberState[]): boolean {
  // A region of fewer than three voters can never spare one.
  if (others.length < 2) return false;
  const running = others.filter((state) => state.kind === "running");
  // Two members that are stopping together are part of a full shutdown.
  if (running.some(({ isWaitingToStop }) => isWaitingToStop)) return false;
  return running.filter(({ isReady }) => isReady).length <= (others.length + 1) / 2;
}

/**
 * A member that does not respond, and the member that responds at its address instead: the first
 * has lost its volume. The view must be the leader's.
 */
export function supersededMember({
  members,
  lastIndex,
}: Pick<MembersView, "members" | "lastIndex">):
  | { readonly dead: NodeId; readonly learner: NodeId | undefined }
  | undefined {
  for (const dead of members.filter(({ progress }) => progress?.isActive === false)) {
    const heir = members.find(
      ({ addresses, progress }) =>
        progress?.isActive === true &&
        addresses !== undefined &&
        addresses.peer === dead.addresses?.peer,
    );
    if (heir === undefined) continue;
    const isSwap = dead.standing === "voter" && heir.standing === "learner";
    // A member that died a moment ago still counts as active, and its replacement does not yet.
    // Only an acknowledgement of the whole log shows which of them runs.
    if (!isSwap && heir.progress?.matchIndex !== lastIndex) continue;
    return { dead: dead.nodeId, learner: isSwap ? heir.nodeId : undefined };
  }
  return undefined;
}
