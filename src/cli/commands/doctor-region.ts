// The health of a region as the command line sees it: the leader's findings, and the status from
// each member directly, because what one node knows of the others can predate a restart.
import { without } from "../../base/objects.ts";
import { oneLine } from "../../base/terminal.ts";
import type { ClientOptions } from "../../client/client.ts";
import { checkIdleTokens } from "../../contract/health/idle-tokens.ts";
import { checkShares } from "../../contract/health/shares.ts";
import { checkProtection } from "../../features/environments/shared/unprotected.ts";
import { checkEnvironments, checkUndefinedFolders } from "../../contract/health/environments.ts";
import { errorOf, notChecked, type Finding } from "../../contract/health/finding.ts";
import {
  healthObstacle,
  regionFindings,
  type MemberSurvey,
  type RegionSurvey,
} from "../../contract/health/status-checks.ts";
import type {
  CheckHealthRequest,
  HealthFinding,
  StatusResponse,
} from "../../generated/public-contract.ts";
import { connect } from "../core/connection.ts";
import { isCallError } from "../core/errors.ts";

const deadlineMs = 3_000;
/** How long the leader may wait for key programs to run, and for the newest backup to be read. */
const keyProgramsMs = 5_000;

/** Throws `HoldfastError` when no configured endpoint gives a status. */
export async function surveyRegion(options: ClientOptions): Promise<RegionSurvey> {
  const first = await statusAt(options, options.endpoints);
  const receivedAt = Date.now();
  const members = first.members.map(async (member): Promise<MemberSurvey> => {
    const failed = (failure: string): MemberSurvey => ({ member, status: undefined, failure });
    if (member.nodeId === first.nodeId) return { member, status: first, failure: undefined };
    if (member.grpcAddress === undefined) return failed("It has not announced its address");
    try {
      const status = await statusAt(options, [member.grpcAddress]);
      if (status.nodeId === member.nodeId) return { member, status, failure: undefined };
      return failed(`${member.grpcAddress} is the address of ${status.nodeId ?? "another node"}`);
    } catch (error) {
      if (!isCallError(error)) throw error;
      return failed(error.message);
    }
  });
  return { first, members: await Promise.all(members), receivedAt };
}

async function statusAt(
  options: ClientOptions,
  endpoints: readonly string[],
): Promise<StatusResponse> {
  using client = await connect(briefly({ ...options, endpoints }));
  return await client.clusterStatus();
}

function briefly(options: ClientOptions, extraMs = 0): ClientOptions {
  const totalMs = deadlineMs * options.endpoints.length + extraMs;
  return { ...options, otherRegions: [], deadlineMs: totalMs };
}

export async function checkRegion(
  options: ClientOptions,
  survey: RegionSurvey,
): Promise<Finding[]> {
  const served = healthObstacle(survey.first) ?? (await leaderFindings(options));
  return regionFindings(survey, served, Date.now());
}

/**
 * Like `checkRegion`, with a test of the key programs and a new assessment of each standby. The
 * leader's last assessment can predate a failback or a repair. It still counts if a new one takes
 * too long, as with very many secrets.
 */
export async function checkRegionNow(
  options: ClientOptions,
  survey: RegionSurvey,
): Promise<Finding[]> {
  if (healthObstacle(survey.first) !== undefined) return checkRegion(options, survey);
  const served = await leaderFindings(options, { runKeyPrograms: true });
  const standbys = typeof served === "string" ? [] : standbysIn(served, survey.first.region);
  if (standbys.length === 0) return regionFindings(survey, served, Date.now());
  // A hold is among the findings, so it needs no warning of its own.
  using client = await connect(without(briefly(options), "onAnswer"));
  await Promise.allSettled(standbys.map((to) => client.checkReadiness({ to })));
  return await checkRegion(options, survey);
}

export async function environmentFindings(
  options: ClientOptions,
  survey: RegionSurvey,
): Promise<Finding[]> {
  const obstacle = healthObstacle(survey.first);
  if (obstacle !== undefined) return [{ check: "environments", ...notChecked(obstacle) }];
  using client = await connect(without(briefly(options), "onAnswer"));
  return [
    ...(await checkEnvironments((request) => client.listEnvironments(request))),
    ...(await checkUndefinedFolders((request) => client.listEnvironments(request))),
    ...(await checkProtection(client)),
    ...(await checkIdleTokens(client)),
    ...(await checkShares((request) => client.listGrants(request))),
  ];
}

/** Of this region and those that the leader has tried to reach, the ones the caller may check. */
function standbysIn(findings: readonly HealthFinding[], own = ""): string[] {
  const regionsOf = (name: string): string[] =>
    findings.flatMap(({ check, region }) => (check === name && region ? [region] : []));
  return [own, ...regionsOf("replication")].filter((region) =>
    regionsOf("failover").includes(region),
  );
}

/** Returns the leader's findings, or the reason why they are unavailable. */
async function leaderFindings(
  options: ClientOptions,
  request: CheckHealthRequest = {},
): Promise<readonly HealthFinding[] | string> {
  try {
    using client = await connect(briefly(options, request.runKeyPrograms ? keyProgramsMs : 0));
    return (await client.checkHealth(request)).findings;
  } catch (error) {
    if (!isCallError(error) || error.code === "server_too_old") throw error;
    return error.message;
  }
}

/** A server that is too old gets this finding in place of all checks. Throws any other error. */
export function oldServerFindings(error: unknown): Finding[] {
  if (!isCallError(error) || error.code !== "server_too_old") throw error;
  return [{ check: "versions", ...errorOf(error.message, "See docs/operate/upgrades.md.") }];
}

export function findingsJson(findings: readonly Finding[]): readonly object[] {
  return findings.map(({ check, status, message, remedy, repeats }) => ({
    Check: check,
    Status: status,
    Message: message,
    Remedy: remedy,
    Repeats: repeats,
  }));
}

export function findingLines(findings: readonly Finding[]): string {
  const line = (status: string, check: string, words: string): string =>
    `${status.padEnd(9)}${check.padEnd(15)}${oneLine(words)}\n`;
  const lines = findings.flatMap(({ check, status, message, remedy }) => [
    line(status, check, message),
    ...(remedy === undefined ? [] : [line("", "", `-> ${remedy}`)]),
  ]);
  return lines.join("");
}
