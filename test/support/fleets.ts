// Local clusters of real processes: a test's own, or the one that a worker's test files share.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { giveAmpleLimits, type NodeSettings } from "../../cluster/local/ample-limits.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import type { FleetShape } from "../../cluster/local/shape.ts";
import { sharedServer } from "./shared-server.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { hangMs, until } from "./waiting.ts";

export interface FleetInUse extends AsyncDisposable {
  readonly fleet: LocalFleet;
}

/** Resolves when every node serves and the regions are linked. */
export async function ownFleet(shape: FleetShape, settings?: NodeSettings): Promise<FleetInUse> {
  const home = mkdtempSync(join(tmpdir(), "holdfast-fleet-"));
  const removeHome = (): void => {
    process.off("exit", removeAtExit);
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  };
  const removeAtExit = (): void => {
    try {
      removeHome();
    } catch {
      // The supervisor stops the nodes only after this process has ended, so they may still write.
    }
  };
  process.on("exit", removeAtExit);
  giveAmpleLimits(home, settings);
  const fleet = await LocalFleet.launch({ home, shape });
  await fleet.waitReady();
  for (const region of shape.regions) await untilBootstrapped(fleet, region);
  await fleet.introduce();
  return { fleet, [Symbol.asyncDispose]: () => fleet[Symbol.asyncDispose]().then(removeHome) };
}

/** The worker's cluster of this shape, for tests that destroy nothing and give names a prefix. */
export function sharedFleet(shape: FleetShape): Promise<FleetInUse> {
  return sharedServer(JSON.stringify(shape), () => ownFleet(shape));
}

/**
 * A new region serves a moment before it has applied its bootstrap file, and only that file lets
 * the administrator read values. This polls the status, which leaves no audit record.
 */
function untilBootstrapped(fleet: LocalFleet, region: string): Promise<unknown> {
  const options = { ...optionsFromEnvironment(fleet.environment(region)), deadlineMs: hangMs };
  return until(`${region} has applied its bootstrap file`, async () => {
    const { grpc } = await fleet.waitLeader(region);
    using leader = new HoldfastClient({ ...options, endpoints: [grpc] });
    const { jobs = [] } = await leader.clusterStatus();
    return jobs.some(({ name, lastSuccessAt }) => name === "bootstrap" && Boolean(lastSuccessAt));
  });
}
