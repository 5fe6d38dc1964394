// A commit of this repository, built with the dependencies that it locked.
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { cachedFolder } from "../../test/support/cached-folder.ts";
import { importFromCheckout } from "../../test/support/other-checkout.ts";
import type { Build } from "./bench-region.ts";

type Exports = Pick<Build, "LocalFleet"> & {
  readonly ampleLimits: Build["limits"];
  readonly operations: object;
};

export interface CommitBuild extends Build {
  /** The path of its `holdfast`. */
  readonly program: string;
  readonly operations: readonly string[];
}

/** The full hash, which unlike a branch name can be the key of a cache. */
export function resolveCommit(revision: string): string {
  const args = ["rev-parse", "--verify", "--end-of-options", `${revision}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  if (status === 0) return stdout.trim();
  throw new Error(`${revision} is not a commit of this repository.`);
}

/** Only the most recent commit's build stays cached. */
export async function buildOf(commit: string): Promise<CommitBuild> {
  const folder = await cachedFolder("against", commit, (target) => {
    const archive = join(target, "source.tar");
    execFileSync("git", ["archive", "-o", archive, commit, ".", ":!test", ":!scripts/benchmark*"]);
    execFileSync("tar", ["-xf", archive], { cwd: target });
    execFileSync(process.execPath, ["scripts/run.mjs", "setup"], {
      cwd: target,
      env: { ...process.env, npm_config_prefer_offline: "true" },
      stdio: "inherit",
    });
  });
  const load = async (path: string): Promise<Exports> =>
    (await importFromCheckout(folder, path)) as Exports;
  return {
    LocalFleet: (await load("cluster/local/local-fleet")).LocalFleet,
    limits: (await load("cluster/local/ample-limits")).ampleLimits,
    program: join(folder, "dist/src/cli/main.js"),
    operations: Object.keys((await load("src/contract/operations")).operations),
  };
}
