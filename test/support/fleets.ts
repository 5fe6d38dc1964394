// Local clusters of real processes: a test's own, or the one that a worker's test files share.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { giveAmpleLimits, type NodeSettings } from "../../cluster/local/ample-limits.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import type { FleetShape } from "../../cluster/local/shape.ts";
import { sharedServer } from "./shared-server.ts";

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
  await fleet.introduce();
  return { fleet, [Symbol.asyncDispose]: () => fleet[Symbol.asyncDispose]().then(removeHome) };
}

/** The worker's cluster of this shape, for tests that destroy nothing and give names a prefix. */
export function sharedFleet(shape: FleetShape): Promise<FleetInUse> {
  return sharedServer(JSON.stringify(shape), () => ownFleet(shape));
}
