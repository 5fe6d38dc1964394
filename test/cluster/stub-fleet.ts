// A fleet of stub nodes in a temporary home, and what a test does to them.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalFleet, type LaunchOptions } from "../../cluster/local/local-fleet.ts";
import { placesOf } from "../../cluster/local/places.ts";

export const stubProgram = join(import.meta.dirname, "stub-node.ts");

/** A home that is removed, with whatever still runs in it, when its scope ends. */
export class TemporaryHome implements AsyncDisposable {
  readonly path = mkdtempSync(join(tmpdir(), "holdfast-fleet-"));

  /** A new fleet has one region, unless told otherwise. */
  launch(options: Partial<LaunchOptions> = {}): Promise<LocalFleet> {
    const isNew = !existsSync(placesOf(this.path).clusterFile);
    const shape = isNew ? { regions: ["us-east-1"], nodesPerRegion: 3 } : undefined;
    return LocalFleet.launch({ home: this.path, program: stubProgram, shape, ...options });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const fleet = await LocalFleet.attach(this.path);
    await fleet?.[Symbol.asyncDispose]();
    rmSync(this.path, { recursive: true, force: true });
  }
}
