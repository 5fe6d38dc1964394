// What `holdfast doctor` and the console's overview conclude from the status of a region.
import type {
  BackupStatus,
  ClusterMember,
  StatusResponse,
} from "../../generated/public-contract.ts";
import { errorOf, findingsOf, warningOf, type Finding, type Problem } from "./doctor-finding.ts";

export interface MemberSurvey {
  /** As the first node lists it. */
  readonly member: ClusterMember;
  /** Its own response; absent when there was none from this member. */
  readonly status: StatusResponse | undefined;
  /** Why there was none; absent if none was requested from a member that is up. */
  readonly failure: string | undefined;
}

export interface RegionSurvey {
  /** From the node that responded at the configured endpoints. */
  readonly first: StatusResponse;
  readonly members: readonly MemberSurvey[];
}

/** For a caller that reaches one node only: the others are judged by their reports to it. */
export function surveyFrom(first: StatusResponse): RegionSurvey {
  const members = first.members.map((member) => ({
    member,
    status: member.nodeId === first.nodeId ? first : undefined,
    failure: member.reachable === true ? undefined : `${first.nodeId ?? ""} has no report from it`,
  }));
  return { first, members };
}

/** As `ClusterMember.clock_skew_ms` documents it. */
const toleratedSkewMs = 10_000;
/** A managed certificate is renewed 45 days before it expires. */
const expiryWarningMs = 14 * 86_400_000;

export function checkRegion(survey: RegionSurvey, now: number): Finding[] {
  const { first, members } = survey;
  const up = members.filter(isUp);
  const voters = members.filter(({ member }) => member.standing !== "learner");
  const quorum = `${first.leader ?? ""} leads, and ${voters.length} of ${voters.length} voters are up.`;
  const expiries = [...members.map((each) => expiryProblem(each, now)), unknownExpiries(members)];
  return [
    ...findingsOf("quorum", [quorumProblem(first, voters)], quorum),
    ...findingsOf("members", members.map(memberProblem), "Every member responds."),
    ...findingsOf("seal", up.map(sealProblem), "No running member is sealed."),
    ...findingsOf("clocks", up.map(clockProblem), "No running member's clock is over 10 s off."),
    ...findingsOf("disk", up.map(diskProblem), "No running member is low on disk space."),
    ...findingsOf("certificates", expiries, "None in use expires within 14 days."),
    ...findingsOf("versions", [versionProblem(up)], `Running members: ${versionsOf(up)}.`),
    ...checkBackups(survey),
    ...(first.hold === undefined ? [] : [{ check: "hold", ...onHold } as const]),
  ];
}

const onHold = warningOf(
  "The region is on hold after a recovery: it does not rotate, purge, back up or replicate.",
  'If this is the copy that is to serve, run "holdfast cluster resume".',
);

function isUp({ member, status }: MemberSurvey): boolean {
  return status !== undefined || member.reachable === true;
}

function idOf({ member }: MemberSurvey): string {
  return member.nodeId ?? "";
}

function quorumProblem(
  first: StatusResponse,
  voters: readonly MemberSurvey[],
): Problem | undefined {
  const up = voters.filter(isUp).length;
  const majority = Math.floor(voters.length / 2) + 1;
  const count = `${up} of ${voters.length} voters are up`;
  if (up < majority) {
    return errorOf(
      `There is no quorum: ${count}, and ${majority} are needed.`,
      "Start the others. If they are lost permanently, see docs/backup-restore.md.",
    );
  }
  if (first.leader === undefined) {
    return errorOf(
      `${first.nodeId ?? "The node"} knows no leader, although ${count}.`,
      "If this lasts, check that the peer ports are reachable, and the logs for failed handshakes.",
    );
  }
  if (up === voters.length && up > majority) return undefined;
  return warningOf(
    `${count}: the region ${up > majority ? "tolerates fewer failures" : "stops if one fails"}.`,
    up < voters.length
      ? "Bring the others back before you restart any."
      : 'For production, grow to three voters with "holdfast cluster add".',
  );
}

function memberProblem(each: MemberSurvey): Problem | undefined {
  if (each.status !== undefined || each.failure === undefined) return undefined;
  const cause = each.failure.replace(/\.$/, "");
  return isUp(each)
    ? warningOf(
        `${idOf(each)} is up, but gives no status from here. ${cause}.`,
        "Unless clients go through a proxy, check its gRPC port, advertised address and certificate.",
      )
    : errorOf(
        `${idOf(each)} does not respond. ${cause}.`,
        'Start it, or replace it with "holdfast cluster add --learner" and "holdfast cluster replace".',
      );
}

function sealProblem(each: MemberSurvey): Problem | undefined {
  if ((each.status?.locked ?? each.member.sealed) !== true) return undefined;
  return errorOf(
    `${idOf(each)} is sealed and serves no client.`,
    'Run "holdfast unseal" on its machine. If it unseals itself, its log says why it could not.',
  );
}

function clockProblem(each: MemberSurvey): Problem | undefined {
  const { clockSkewMs = 0 } = each.member;
  if (Math.abs(clockSkewMs) <= toleratedSkewMs) return undefined;
  const seconds = Math.round(Math.abs(clockSkewMs) / 1_000);
  return errorOf(
    `The clock of ${idOf(each)} is ${seconds} s ${clockSkewMs > 0 ? "ahead of" : "behind"} the majority's.`,
    "Correct it, and run NTP on every machine.",
  );
}

function diskProblem(each: MemberSurvey): Problem | undefined {
  if (each.member.lowSpace !== true) return undefined;
  return errorOf(`The data disk of ${idOf(each)} is nearly full.`, "Free or add space.");
}

function expiryOf({ status, member }: MemberSurvey): number | undefined {
  return status?.certificateExpiresAt ?? member.certificateExpiresAt;
}

function unknownExpiries(members: readonly MemberSurvey[]): Problem | undefined {
  const unknown = members.filter((each) => expiryOf(each) === undefined).map(idOf);
  if (unknown.length === 0) return undefined;
  return {
    status: "skipped",
    message: `Not checked on ${unknown.join(", ")}: no expiry was reported.`,
  };
}

function expiryProblem(each: MemberSurvey, now: number): Problem | undefined {
  const expiresAt = expiryOf(each) ?? Infinity;
  if (expiresAt - now > expiryWarningMs) return undefined;
  const [problemOf, verb] = expiresAt > now ? [warningOf, "expires"] : [errorOf, "expired"];
  return problemOf(
    `A certificate of ${idOf(each)} ${verb} on ${new Date(expiresAt).toISOString()}.`,
    'Run "holdfast doctor" with --data-dir or --config on its machine to see which.',
  );
}

/** A member's own report takes precedence: a responding node of 0.1.0 knows no versions. */
function versionOf({ member, status }: MemberSurvey): string {
  const own = status?.members.find(({ nodeId }) => nodeId === member.nodeId);
  return own?.version ?? member.version ?? "0.1.0";
}

function versionsOf(up: readonly MemberSurvey[]): string {
  const versions = [...new Set(up.map(versionOf))].sort();
  const on = (version: string): string[] =>
    up.filter((each) => versionOf(each) === version).map(idOf);
  return versions.map((version) => `${version} on ${on(version).join(", ")}`).join("; ");
}

function versionProblem(up: readonly MemberSurvey[]): Problem | undefined {
  if (new Set(up.map(versionOf)).size <= 1) return undefined;
  return warningOf(
    `The members run different versions: ${versionsOf(up)}.`,
    "Finish the upgrade; new features wait for the last member. See docs/upgrades.md.",
  );
}

/** The leader takes the backups, by its own configuration. */
function checkBackups({ first, members }: RegionSurvey): Finding[] {
  const { backup } = members.find((each) => idOf(each) === first.leader)?.status ?? first;
  const age = `The last verified backup is ${durationOf(backup?.ageSeconds ?? 0)} old`;
  return findingsOf("backups", [backupProblem(backup, age)], `${age}.`);
}

function backupProblem(backup: BackupStatus | undefined, age: string): Problem | undefined {
  if (backup?.intervalSeconds === undefined) {
    return warningOf(
      "No backups are scheduled.",
      'Start every node with --backup-to, or add a "backup" section. See docs/backup-restore.md.',
    );
  }
  const { failing, lastFailure = "", ageSeconds, intervalSeconds, destination = "" } = backup;
  if (failing === true) {
    return errorOf(
      `The last backup failed: ${lastFailure.replace(/\.$/, "")}.`,
      `Check that every node can write to ${destination}.`,
    );
  }
  if (ageSeconds === undefined) {
    return warningOf("No backup has been verified yet.", "Check again after the first is due.");
  }
  if (ageSeconds <= 2 * intervalSeconds) return undefined;
  return errorOf(
    `${age}, and one is due every ${durationOf(intervalSeconds)}.`,
    "Look for the cause in the leader's log. A sealed or held region takes none.",
  );
}

function durationOf(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7_200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`;
}
