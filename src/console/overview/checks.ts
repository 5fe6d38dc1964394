// The overview's checks and metrics. A check that could not run never counts as passed.
import type { UseQueryResult } from "@tanstack/react-query";
import { regionChecks } from "../../contract/health/checks.ts";
import {
  notChecked,
  withoutRepeats,
  type Finding,
  type Problem,
} from "../../contract/health/finding.ts";
import { healthObstacle, regionFindings, surveyFrom } from "../../contract/health/status-checks.ts";
import type {
  CheckHealthResponse,
  ListRegionsResponse,
  ListRotationsResponse,
  StatusResponse,
} from "../../generated/public-contract.ts";
import type { Operation } from "../api.ts";
import { useCall } from "../ui/calls.ts";
import { useCanEach } from "../ui/can.ts";
import { secretPath } from "../ui/links.ts";

export interface Check extends Omit<Problem, "status"> {
  readonly area: string;
  readonly status: Problem["status"] | "loading";
  /** Where the user can act on it. */
  readonly path?: string | undefined;
}

function pathOf({ check, member, region, secret }: Finding): string | undefined {
  if (secret !== undefined) {
    return check === "expiry" ? secretPath(secret) : secretPath(secret, "/rotation/secret");
  }
  if (member !== undefined) return "/regions?tab=nodes";
  if (region !== undefined) return check === "orphans" ? "/regions?tab=orphans" : "/regions";
  return regionChecks.get(check)?.needs === "ListRotations" ? "/rotation" : undefined;
}

/** After a failed refetch the last response is not used: it may no longer be true. */
function checksFrom(
  status: UseQueryResult<StatusResponse>,
  health: UseQueryResult<CheckHealthResponse>,
): Check[] {
  if (status.isError) return [{ area: "Cluster", ...notChecked(status.error.message) }];
  const obstacle = status.data && healthObstacle(status.data);
  const served = obstacle ?? health.error?.message ?? health.data?.findings;
  if (status.data === undefined || served === undefined) {
    return [{ area: "Cluster", status: "loading", message: "Checking" }];
  }
  const survey = surveyFrom(status.data, status.dataUpdatedAt);
  return withoutRepeats(regionFindings(survey, served, Date.now())).map((finding) => ({
    ...finding,
    area: regionChecks.get(finding.check)?.title ?? finding.check,
    path: pathOf(finding),
  }));
}

export interface Health {
  readonly checks: readonly Check[];
  /** Each is absent unless its last call succeeded. */
  readonly status: StatusResponse | undefined;
  readonly failed: ListRotationsResponse | undefined;
  readonly overdue: ListRotationsResponse | undefined;
  readonly upcoming: ListRotationsResponse | undefined;
  readonly regions: ListRegionsResponse | undefined;
}

const refetchMs = 10_000;

function current<Result>(query: UseQueryResult<Result>): Result | undefined {
  return query.isSuccess ? query.data : undefined;
}

export function useHealth(): Health {
  const can = useCanEach(["ListRotations", "ListRegions"]);
  const options = (operation: Operation) => ({ enabled: can(operation) === true, refetchMs });
  // The frame polls it.
  const status = useCall("Status", {});
  const failed = useCall("ListRotations", { failed: true }, options("ListRotations"));
  const overdue = useCall("ListRotations", { overdue: true }, options("ListRotations"));
  const upcoming = useCall("ListRotations", { maxResults: 25 }, options("ListRotations"));
  const regions = useCall("ListRegions", {}, options("ListRegions"));
  const health = useCall("CheckHealth", {}, { refetchMs });
  return {
    checks: checksFrom(status, health),
    status: current(status),
    failed: current(failed),
    overdue: current(overdue),
    upcoming: current(upcoming),
    regions: current(regions),
  };
}
