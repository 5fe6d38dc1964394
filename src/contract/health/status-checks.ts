// The checks that need only a region's status, and how a client merges them with the leader's.
import type {
  BackupStatus,
  ClusterMember,
  HealthFinding,
  StatusResponse,
} from "../../generated/public-contract.ts";
import { checksOf, type CheckOf } from "./checks.ts";
import {
  errorOf,
  findingsOf,
  mergeFindings,
  notChecked,
  notCheckedYet,
  warningOf,
  withoutPeriod,
  type Finding,
  type Problem,
  type Verdict,
} from "./finding.ts";
import { siteProblem } from "./sites.ts";
import { durationOf } from "../../base/time-text.ts";
import { quotedCommand } from "../commands/remedy.ts";

export interface MemberSurvey {
  /** As the first node lists it. */
  readonly member: ClusterMember;
  /** The member's own status. Absent if it did not respond. */
  readonly status: StatusResponse | undefined;
  /** Why `status` is absent. Undefined if the member is up and was not queried. */
  readonly failure: string | undefined;
}

export interface RegionSurvey {
  /** From the node that responded at the configured endpoints. */
  readonly first: StatusResponse;
  readonly members: readonly MemberSurvey[];
  /** When `first` arrived, by the caller's clock. Absent if a node judges its own region. */
  readonly receivedAt?: number | undefined;
}

/** For a caller that reaches one node only: the others are judged by their reports to it. */
export function surveyFrom(first: StatusResponse, receivedAt?: number): RegionSurvey {
  const members = first.members.map((member) => ({
    member,
    status: member.nodeId === first.nodeId ? first : undefined,
    failure: member.reachable === true ? undefined : `${first.nodeId ?? ""} has no report from it`,
  }));
  return { first, members, receivedAt };
}

/** As `ClusterMember.clock_skew_ms` documents it. */
const toleratedSkewMs = 10_000;
/** This is far longer than a response takes, and less than a signature allows. */
const toleratedCallerSkewMs = 60_000;
/** A managed certificate is renewed 45 days before it expires. */
const expiryWarningMs = 14 * 86_400_000;

const evaluators: Readonly<
  Record<CheckOf<"status">, (survey: RegionSurvey, now: number) => Verdict>
> = {
  quorum: ({ first, members }) => {
    const voters = members.filter(({ member }) => member.standing !== "learner");
    const count = `${voters.length} of ${voters.length} voters are up`;
    return [
      [quorumProblem(first, voters), siteProblem(first.members)],
      `${first.leader ?? ""} leads, and ${count}.`,
    ];
  },
  members: ({ members }) => [ofEach(members, memberProblem), "Every member responds."],
  seal: ({ members }) => [
    [...ofEach(members.filter(isUp), sealProblem), ...unreported(members, reportsSeal)],
    "No member is sealed.",
  ],
  clocks: ({ first, members }) => [
    [
      ...ofEach(members.filter(isUp), clockProblem),
      storedTimeProblem(first),
      ...unreported(members, ({ member }) => member.clockSkewMs !== undefined),
    ],
    "No member's clock is over 10 s off the majority's.",
  ],
  disk: ({ members }) => [
    [
      ...ofEach(members.filter(isUp), diskProblem),
      ...unreported(members, ({ member }) => member.lowSpace !== undefined),
    ],
    "No member is low on disk space.",
  ],
  certificates: ({ members }, now) => [
    [...ofEach(members, (each) => expiryProblem(each, now)), unknownExpiries(members)],
    "None in use expires within 14 days.",
  ],
  versions: ({ first, members }) => {
    const up = members.filter(isUp);
    return [
      [versionProblem(up) ?? heldLevelProblem(first, up), ...unreported(members, isUp)],
      `Running members: ${versionsOf(up)}.`,
    ];
  },
  // The leader takes the backups, by its own configuration.
  backups: ({ first, members }) => {
    const { backup, noBackups } =
      members.find((each) => idOf(each) === first.leader)?.status ?? first;
    if (backup?.intervalSeconds === undefined) {
      const problem = noBackups ? undefined : errorOf("No backups are scheduled.", scheduleAdvice);
      return [[problem], "No backups are scheduled, because of --no-backups or --dev."];
    }
    const unscheduled = members
      .filter(({ status }) => status && !status.backup?.intervalSeconds && !status.noBackups)
      .map((each) =>
        errorOf(`Backups would stop if ${idOf(each)} were the leader.`, scheduleAdvice),
      );
    const age = `The last verified backup is ${durationOf(backup.ageSeconds ?? 0)} old`;
    return [[backupProblem(backup, backup.intervalSeconds, age), ...unscheduled], `${age}.`];
  },
  hold: ({ first }) => [[holdProblem(first)], "The region is not on hold."],
};

export function checkStatus(survey: RegionSurvey, now: number): Finding[] {
  return checksOf("status").flatMap((check) =>
    findingsOf(check, ...evaluators[check](survey, now)),
  );
}

/** Why `CheckHealth` would fail at the node that gave this status, if it would. */
export function healthObstacle({ locked, leader }: StatusResponse): string | undefined {
  if (locked === true) return "the node is sealed";
  return leader === undefined ? "there is no leader" : undefined;
}

/**
 * The leader's findings, and the problems that only the client sees, such as a member that it
 * cannot reach. `served`: a string says why the leader gave none.
 */
export function regionFindings(
  survey: RegionSurvey,
  served: readonly HealthFinding[] | string,
  now: number,
): Finding[] {
  const own = checkStatus(survey, now);
  const clock = callerClockProblem(survey.first, survey.receivedAt);
  const ofCaller = clock ? [{ check: "clocks", ...clock }] : [];
  if (typeof served === "string") {
    const skipped = checksOf("leader").map((check) => ({ check, ...notChecked(served) }));
    return mergeFindings([...own, ...ofCaller, ...skipped]);
  }
  const known = served as readonly Finding[];
  const keyOf = ({ check, status, member = "" }: Finding): string => `${check} ${status} ${member}`;
  const keys = new Set(known.map(keyOf));
  const onlyOwn = own.filter((each) => each.status !== "ok" && !keys.has(keyOf(each)));
  const unknownToLeader = checksOf("leader")
    .filter((name) => known.every(({ check }) => check !== name))
    .map((check) => ({ check, ...notCheckedYet("a node runs an older release") }));
  return mergeFindings([...known, ...onlyOwn, ...ofCaller, ...unknownToLeader]);
}

function ofEach(
  members: readonly MemberSurvey[],
  problemOf: (each: MemberSurvey) => Problem | undefined,
): Problem[] {
  return members.flatMap((each) => {
    const problem = problemOf(each);
    return problem ? [{ ...problem, member: idOf(each) }] : [];
  });
}

/**
 * Says which members a check could not judge: those that are down, and those without its figure.
 */
function unreported(
  members: readonly MemberSurvey[],
  hasReported: (each: MemberSurvey) => boolean,
): Problem[] {
  return ofEach(members, (each) => {
    if (!isUp(each)) return notChecked(`${idOf(each)} is down`);
    return hasReported(each) ? undefined : notCheckedYet(`${idOf(each)} has not reported this`);
  });
}

/** A node that knows no leader may belong to a cluster that a recovery has replaced. */
function holdProblem({ hold, leader }: StatusResponse): Problem | undefined {
  if (hold !== undefined) return onHold;
  return leader === undefined ? notChecked("there is no leader") : undefined;
}

function reportsSeal({ member, status }: MemberSurvey): boolean {
  return (status?.locked ?? member.sealed) !== undefined;
}

const onHold = warningOf(
  "The region is on hold after a recovery: it does not rotate, purge, back up or replicate.",
  `If this is the copy that is to serve, run ${quotedCommand("cluster resume")}.`,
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
      "Start the others. If they are lost permanently, see docs/operate/recovery.md.",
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
      : `For production, grow to three voters with ${quotedCommand("cluster add")}.`,
  );
}

function memberProblem(each: MemberSurvey): Problem | undefined {
  if (each.status !== undefined || each.failure === undefined) return undefined;
  const cause = withoutPeriod(each.failure);
  return isUp(each)
    ? warningOf(
        `${idOf(each)} is up, but gives no status from here. ${cause}.`,
        "Unless clients go through a proxy, check its gRPC port, advertised address and certificate.",
      )
    : errorOf(
        `${idOf(each)} does not respond. ${cause}.`,
        `Start it, or replace it with ${quotedCommand("cluster add", { learner: true })} and ${quotedCommand("cluster replace")}.`,
      );
}

function sealProblem(each: MemberSurvey): Problem | undefined {
  if ((each.status?.locked ?? each.member.sealed) !== true) return undefined;
  return errorOf(
    `${idOf(each)} is sealed and serves no client.`,
    `Run ${quotedCommand("unseal")} on its machine. If it unseals itself, its log says why it could not.`,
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

/**
 * Members that share a wrong time source agree with each other, so only a caller can notice. This
 * is a warning, because the wrong clock may be the caller's.
 */
function callerClockProblem({ time }: StatusResponse, receivedAt?: number): Problem | undefined {
  if (time === undefined || receivedAt === undefined) return undefined;
  const skewMs = time - receivedAt;
  if (Math.abs(skewMs) <= toleratedCallerSkewMs) return undefined;
  const amount = durationOf(Math.round(Math.abs(skewMs) / 1_000));
  return warningOf(
    `The region's clocks are ${amount} ${skewMs > 0 ? "ahead of" : "behind"} this machine's. AWS clients are rejected once their clock differs by 5 minutes.`,
    "Correct whichever is wrong, and run NTP on every machine.",
  );
}

/** Stored time never decreases. It advances at half speed until the clocks have caught up. */
function storedTimeProblem({ storedTimeAheadMs = 0 }: StatusResponse): Problem | undefined {
  if (storedTimeAheadMs <= toleratedSkewMs) return undefined;
  const seconds = Math.round(storedTimeAheadMs / 1_000);
  return warningOf(
    `The region's stored time is ${durationOf(seconds)} ahead of the clocks, because a clock was or is wrong. Changes get dates in the future.`,
    `Correct any clock that is wrong now. The difference then ends within ${durationOf(2 * seconds)}.`,
  );
}

function diskProblem(each: MemberSurvey): Problem | undefined {
  if (each.member.lowSpace !== true) return undefined;
  return errorOf(
    `The data disk of ${idOf(each)} is nearly full, so as the leader it rejects writes.`,
    "Free or add space. The node has already deleted the audit files that no archive or collector awaits.",
  );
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
    `Replace its files, which the check "expiry" names. If the node is down, run ${quotedCommand("doctor")} with --data-dir or --config on its machine.`,
  );
}

/** A member's own report takes precedence, because the responding node may not reach it. */
function versionOf({ member, status }: MemberSurvey): string {
  const own = status?.members.find(({ nodeId }) => nodeId === member.nodeId);
  return own?.version ?? member.version ?? "an unknown version";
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
    "Finish the upgrade; new features wait for the last member. See docs/operate/upgrades.md.",
  );
}

/** Call it only if all members run the release of the node that gave the status. */
function heldLevelProblem(
  { releaseFeatureLevel: highest }: StatusResponse,
  up: readonly MemberSurvey[],
): Problem | undefined {
  if (highest === undefined) return undefined;
  const levelOf = ({ member }: MemberSurvey): number => member.featureLevel ?? highest;
  const holding = up.filter((each) => levelOf(each) < highest);
  if (holding.length === 0) return undefined;
  return warningOf(
    `The upgrade is unfinished: the region is held at feature level ${Math.min(...holding.map(levelOf))} by ${holding.map(idOf).join(", ")}, so the features of later levels, up to ${highest}, are unavailable.`,
    "Once you need no rollback, remove maxFeatureLevel from each configuration, and restart the nodes one at a time.",
  );
}

const scheduleAdvice =
  'Restart every node with --backup-to, or with --no-backups if the region needs none. In a configuration file, they are "backup" and "noBackups". See docs/operate/backup-restore.md.';

function backupProblem(
  { failing, lastFailure = "", ageSeconds, destination = "the destination" }: BackupStatus,
  intervalSeconds: number,
  age: string,
): Problem | undefined {
  if (failing === true) {
    return errorOf(
      `The last backup failed: ${withoutPeriod(lastFailure)}.`,
      `Check that ${destination} is mounted or reachable, and that every node can write to it.`,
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
