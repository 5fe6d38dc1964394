// Limits for nodes that are asked more than AWS would allow: for tests and measurements of anything
// else than the limits themselves.
import { mkdirSync, writeFileSync } from "node:fs";
import type { ConfigurationFile } from "../../src/node/config/config.ts";
import { defaultRequestRates } from "../../src/services/rate-limits.ts";
import { placesOf } from "./places.ts";

const most = 1_000_000;

export const ampleLimits: NonNullable<ConfigurationFile["limits"]> = {
  requestsPerSecond: Object.fromEntries(
    Object.keys(defaultRequestRates).map((group) => [group, most]),
  ),
  failedSignIns: { perMinute: most },
};

/** What the nodes of a local fleet may be told besides what they have to know. */
export type NodeSettings = Partial<
  Pick<ConfigurationFile, "backup" | "limits" | "grpcServer" | "console">
>;

/** For the nodes of a fleet that is yet to be founded in this home. */
export function giveAmpleLimits(home: string, more: NodeSettings = {}): void {
  mkdirSync(home, { recursive: true });
  const settings: NodeSettings = { limits: ampleLimits, ...more };
  writeFileSync(placesOf(home).nodeSettings, JSON.stringify(settings));
}
