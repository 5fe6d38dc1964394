// A release, built from this repository's history with the dependencies that it locked.
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import type { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { cachedFolder } from "../support/cached-folder.ts";
import { importFromCheckout } from "../support/other-checkout.ts";

export const releases = {
  "0.1.0": { commit: "0782c41", featureLevel: 12 },
  "0.2.0": { commit: "57eb32c5", featureLevel: 13 },
  "0.3.0": { commit: "150e07a7", featureLevel: 14 },
  "0.4.0": { commit: "2b16bfa4", featureLevel: 15 },
  "0.5.0": { commit: "ecc66450", featureLevel: 15 },
  "0.6.0": { commit: "7b727148", featureLevel: 16 },
  "0.7.0": { commit: "6021b6e1", featureLevel: 17 },
  "0.8.0": { commit: "27f3af86", featureLevel: 18 },
  "0.9.0": { commit: "f51cfb6d", featureLevel: 19 },
} as const;

export type Version = keyof typeof releases;

/** The classes are typed as today's, which only add to them. */
export interface ReleasedBuild {
  readonly folder: string;
  readonly server: string;
  readonly cli: string;
  readonly LocalFleet: typeof LocalFleet;
  readonly HoldfastClient: typeof HoldfastClient;
}

/** False in a shallow clone or a source archive. */
export function hasReleasedCommit(version: Version): boolean {
  const args = ["cat-file", "-e", `${releases[version].commit}^{commit}`];
  return spawnSync("git", args, { cwd: packageFolder() }).status === 0;
}

export async function releasedBuild(version: Version): Promise<ReleasedBuild> {
  const { commit } = releases[version];
  const folder = await cachedFolder(`released-${version}`, commit, (target) => {
    const archive = join(target, "source.tar");
    // Without its tests and benchmarks, it compiles in half the time.
    const paths = [".", ":!test", ":!scripts/benchmark*"];
    execFileSync("git", ["archive", "-o", archive, commit, ...paths], {
      cwd: packageFolder(),
    });
    execFileSync("tar", ["-xf", archive], { cwd: target });
    const env = { ...process.env, npm_config_prefer_offline: "true" };
    execFileSync(process.execPath, ["scripts/run.mjs", "setup"], {
      cwd: target,
      env,
      stdio: "pipe",
    });
  });
  const load = async (path: string): Promise<ReleasedBuild> =>
    (await importFromCheckout(folder, path)) as ReleasedBuild;
  return {
    folder,
    server: join(folder, "dist/src/server/main.js"),
    cli: join(folder, "dist/src/cli/main.js"),
    LocalFleet: (await load("cluster/local/local-fleet")).LocalFleet,
    HoldfastClient: (await load("src/client/client")).HoldfastClient,
  };
}
