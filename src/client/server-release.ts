// The library works with a region at the feature level of 0.9.0 or above. An older server silently
// ignores the request fields that it does not know, so it must get no write, and its responses
// cannot be trusted.
//
// A node of a later release than 0.9.0 names its level in the trailers of every unary call, and
// never serves a region below that of 0.9.0. For any other node, the client requests its status.
import { oldestFeatureLevel, upgradeAdvice } from "../contract/feature-levels.ts";
import type { CallName } from "../contract/operations.ts";
import type { StatusResponse } from "../generated/public-contract.ts";
import { HoldfastError, isOutage, isUnauthenticated, type Repeatability } from "./call-errors.ts";

/** A member that has announced no level is new, and says nothing about the region's level. */
export function isRegionSupported({ releaseFeatureLevel = 0, members }: StatusResponse): boolean {
  const levels = [releaseFeatureLevel, ...members.flatMap(({ featureLevel = [] }) => featureLevel)];
  return Math.min(...levels) >= oldestFeatureLevel;
}

export function serverTooOld(endpoint: string): HoldfastError {
  return new HoldfastError(
    `The server at ${endpoint} is too old, and nothing was changed. Use the client of the server's release until it is upgraded. ` +
      `A node is older than 0.9.0, or maxFeatureLevel holds it below level ${oldestFeatureLevel}. ${upgradeAdvice}`,
    { code: "server_too_old", awsType: "UnsupportedServerVersion", requestId: undefined },
  );
}

/** Status must work on an old server, to show its version. A web identity may not call Status. */
const unchecked: ReadonlySet<CallName> = new Set(["Status", "AssumeRoleWithWebIdentity"]);

/** These are retried like reads, but may change another region, a database or a destination. */
const readsWithEffects: ReadonlySet<CallName> = new Set([
  "CallRegion",
  "CheckRotation",
  "RunSync",
  "TestWebhook",
]);

/** A read is checked after its response, whose trailers usually make a further call needless. */
export function chooseCheckTime(
  method: CallName,
  repeatability: Repeatability,
): "before" | "after" | "never" {
  if (unchecked.has(method)) return "never";
  return repeatability === "read" && !readsWithEffects.has(method) ? "after" : "before";
}

/** Whether a read may have failed only because the server is old. */
export function mayBeDueToOldServer(error: HoldfastError): boolean {
  return error.code === "upgrade_under_way" || !(isOutage(error.code) || isUnauthenticated(error));
}
