// Local clusters of real processes: a test's own, or the one that a worker's test files share.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { giveAmpleLimits, type NodeSettings } from "../../cluster/local/ample-limits.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import type { FleetShape } from "../../cluster/local/shape.ts";

export interface FleetInUse extends AsyncDisposable {
  readonly fleet: LocalFleet;
}

/** Resolves when every node serves and the regions are linked. */
export async function ownFleet(shape: FleetShape, settings?: NodeSettings): Promise<FleetInUse> {
  const home = mkdtempSync(join(tmpdir(), "holdfast-fleet-"));
  const removeHome = (): void => {
    process.off("exit", removeHome);
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  };
  // The supervisor stops the nodes when this process ends.
  process.on("exit", removeHome);
  giveAmpleLimits(home, settings);
  const fleet = await LocalFleet.launch({ home, shape });
  await fleet.waitReady();
  await fleet.introduce();
  return { fleet, [Symbol.asyncDispose]: () => fleet[Symbol.asyncDispose]().then(removeHome) };
}

/** After this long, idle nodes have used as much CPU time as a new start would. */
const keptMs = 60_000;

const idle = new Map<string, { readonly cluster: FleetInUse; readonly timer: NodeJS.Timeout }>();

/** Disposing of it hands the cluster on, with its contents, to the next test with its shape. */
export async function sharedFleet(shape: FleetShape): Promise<FleetInUse> {
  const key = JSON.stringify(shape);
  const kept = idle.get(key);
  idle.delete(key);
  clearTimeout(kept?.timer);
  const cluster = kept?.cluster ?? (await ownFleet(shape));
  const stop = (): void => {
    idle.delete(key);
    void cluster[Symbol.asyncDispose]();
  };
  return {
    fleet: cluster.fleet,
    async [Symbol.asyncDispose]() {
      idle.set(key, { cluster, timer: setTimeout(stop, keptMs).unref() });
    },
  };
}
