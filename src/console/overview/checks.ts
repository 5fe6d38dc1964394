// The overview's checks. Those of the cluster are the doctor's; the others restate what the server
// reports. A check that could not run says so, and never counts as passed.
import { useQueries, type UseQueryResult } from "@tanstack/react-query";
import { errorOf, warningOf, type Problem } from "../../contract/local/doctor-finding.ts";
import { checkRegion, surveyFrom } from "../../contract/local/region-health.ts";
import { operations } from "../../contract/operations.ts";
import type {
  CheckReadinessResponse,
  ListRegionsResponse,
  ListRotationsResponse,
  RegionLink,
  StatusResponse,
} from "../../generated/public-contract.ts";
import type { Operation } from "../api.ts";
import { linkState } from "../regions/link-state.ts";
import { isRetrying } from "../rotation/summary.tsx";
import { read, useCall } from "../ui/calls.ts";
import { useCanEach, type Permission } from "../ui/can.ts";
import { secretPath } from "../ui/links.ts";
import { formatRelative, plural } from "../ui/time.tsx";

export interface Check extends Omit<Problem, "status"> {
  readonly area: string;
  /** `unused`: there is nothing to check. */
  readonly status: Problem["status"] | "loading" | "unused";
  /** Where the user can act on it. */
  readonly path?: string | undefined;
}

const areas: Readonly<Record<string, string>> = {
  quorum: "Quorum",
  members: "Nodes",
  seal: "Seal",
  clocks: "Clocks",
  disk: "Disk space",
  certificates: "Certificates",
  versions: "Versions",
  backups: "Backups",
  hold: "Recovery hold",
};

function clusterChecks(status: StatusResponse): Check[] {
  return checkRegion(surveyFrom(status), Date.now()).map(({ check, ...finding }) => ({
    ...finding,
    area: areas[check] ?? check,
    path: ["backups", "hold"].includes(check) ? undefined : "/regions?tab=nodes",
  }));
}

const maxNamed = 5;

/** One check for each of the first few rotations, and one for the rest. */
function rotationChecks(
  area: string,
  view: "failed" | "overdue",
  { rotations, nextToken }: ListRotationsResponse,
): Check[] {
  if (rotations.length === 0) {
    return [
      { area, status: "ok", message: `No rotation ${view === "failed" ? "has" : "is"} ${view}.` },
    ];
  }
  const named = rotations
    .slice(0, maxNamed)
    .map(({ name = "", problem, nextRotationDate = 0 }) => ({
      area,
      path: secretPath(name, "/rotation/secret"),
      ...(view === "failed"
        ? errorOf(`The rotation of ${name} failed.`, problem)
        : warningOf(`${name} was due to rotate ${formatRelative(nextRotationDate)}.`)),
    }));
  const rest = rotations.length - named.length;
  const message = `${nextToken === undefined ? "" : "At least "}${plural(rest, `more ${view} rotation`)}.`;
  return rest === 0
    ? named
    : [...named, { area, path: `/rotation?show=${view}`, ...warningOf(message) }];
}

function retryChecks({ rotations }: ListRotationsResponse): Check[] {
  return rotations
    .filter(isRetrying)
    .slice(0, maxNamed)
    .map(({ name = "", problem }) => ({
      area: "Rotations",
      path: secretPath(name, "/rotation/secret"),
      ...warningOf(`The rotation of ${name} is being retried.`, problem),
    }));
}

function linkCheck(link: RegionLink): Check {
  const { type, text } = linkState(link);
  const status = (
    { success: "ok", warning: "warning", error: "error", pending: "skipped" } as const
  )[type];
  return {
    area: "Replication",
    status,
    message: `${link.region ?? ""}: ${text.toLowerCase()}.`,
    remedy: link.trouble,
    path: "/regions",
  };
}

function regionChecks({ regions, orphans = 0 }: ListRegionsResponse): Check[] {
  const area = "Unreplicated writes";
  const here = {
    area,
    path: "/regions?tab=orphans",
    ...warningOf(
      `This region retains ${plural(orphans, "unreplicated write")}.`,
      "Adopt or discard each.",
    ),
  };
  const there = regions
    .filter(({ hasOrphans }) => hasOrphans === true)
    .map(({ region = "" }) => ({
      area,
      ...warningOf(
        `${region} retains unreplicated writes.`,
        "Review them in that region's console.",
      ),
    }));
  const alone = {
    area: "Replication",
    status: "unused",
    message: "No other region is linked, so none can take over.",
  } as const;
  return [
    ...(regions.length === 0 ? [alone] : regions.map(linkCheck)),
    ...(orphans > 0 ? [here] : []),
    ...there,
  ];
}

function readinessChecks({ to = "", ready, findings }: CheckReadinessResponse): Check[] {
  const causes = findings.map(({ summary = "", count = 0 }) => `${summary}: ${count}.`).join(" ");
  const found =
    ready === true
      ? { status: "ok" as const, message: `${to} is ready to take over.` }
      : warningOf(`${to} is not ready to take over.`, causes);
  return [{ area: "Failover", path: "/regions", ...found }];
}

interface Source<Result> {
  readonly area: string;
  readonly operation: Operation;
  readonly query: UseQueryResult<Result>;
}

/** After a failed refetch the last response is not used: it may no longer be true. */
function checksOf<Result>(
  { area, operation, query }: Source<Result>,
  can: (operation: Operation) => Permission,
  judge: (result: Result) => Check[],
): Check[] {
  const skipped = (why: string): Check[] => [
    { area, status: "skipped", message: `Not checked: ${why}` },
  ];
  if (can(operation) === false) {
    return skipped(`you lack the permission ${operations[operation].action}.`);
  }
  if (query.isError) return skipped(query.error.message);
  return query.isSuccess ? judge(query.data) : [{ area, status: "loading", message: "Checking" }];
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
  const can = useCanEach(["Status", "ListRotations", "ListRegions", "CheckReadiness"]);
  const options = (operation: Operation) => ({ enabled: can(operation) === true, refetchMs });
  // The frame polls it.
  const status = useCall("Status", {});
  const failed = useCall("ListRotations", { failed: true }, options("ListRotations"));
  const overdue = useCall("ListRotations", { overdue: true }, options("ListRotations"));
  const upcoming = useCall("ListRotations", { maxResults: 25 }, options("ListRotations"));
  const regions = useCall("ListRegions", {}, options("ListRegions"));
  const readiness = useQueries({
    queries: (current(regions)?.regions ?? []).map(({ region: to = "" }) => ({
      queryKey: ["CheckReadiness", { to, cached: true }],
      queryFn: () => read("CheckReadiness", { to, cached: true }),
      enabled: can("CheckReadiness") === true,
      refetchInterval: refetchMs,
    })),
  });
  const rotations = (view: "failed" | "overdue", area: string, query: typeof failed): Check[] =>
    checksOf({ area, operation: "ListRotations", query }, can, (list) =>
      rotationChecks(area, view, list),
    );
  const checks = [
    ...checksOf({ area: "Cluster", operation: "Status", query: status }, can, clusterChecks),
    ...rotations("failed", "Rotations", failed),
    ...(upcoming.isSuccess ? retryChecks(upcoming.data) : []),
    ...rotations("overdue", "Rotation deadlines", overdue),
    ...checksOf(
      { area: "Replication", operation: "ListRegions", query: regions },
      can,
      regionChecks,
    ),
    ...readiness.flatMap((query) =>
      checksOf({ area: "Failover", operation: "CheckReadiness", query }, can, readinessChecks),
    ),
  ];
  return {
    checks,
    status: current(status),
    failed: current(failed),
    overdue: current(overdue),
    upcoming: current(upcoming),
    regions: current(regions),
  };
}
