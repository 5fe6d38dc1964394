// Release 0.1.0, built from this repository's history with the dependencies that it locked.
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { cachedFolder } from "../support/cached-folder.ts";

export const releasedCommit = "0782c41";

/** The classes are typed as today's, which only add to them. */
export interface ReleasedBuild {
  readonly folder: string;
  readonly server: string;
  readonly cli: string;
  readonly LocalFleet: typeof LocalFleet;
  readonly HoldfastClient: typeof HoldfastClient;
}

/** False in a shallow clone or a source archive. */
export function hasReleasedCommit(): boolean {
  const args = ["cat-file", "-e", `${releasedCommit}^{commit}`];
  return spawnSync("git", args, { cwd: packageFolder() }).status === 0;
}

export async function releasedBuild(): Promise<ReleasedBuild> {
  const folder = await cachedFolder("released", releasedCommit, (target) => {
    const archive = join(target, "source.tar");
    // Without its tests and benchmarks, it compiles in half the time.
    const paths = [".", ":!test", ":!scripts/benchmark*"];
    execFileSync("git", ["archive", "-o", archive, releasedCommit, ...paths], {
      cwd: packageFolder(),
    });
    execFileSync("tar", ["-xf", archive], { cwd: target });
    // Its setup keeps these links if they have the versions that it locked, else it runs `npm ci`.
    const packages = join(packageFolder(), "node_modules");
    mkdirSync(join(target, "node_modules"));
    for (const name of readdirSync(packages).filter((each) => each !== ".bin")) {
      symlinkSync(join(packages, name), join(target, "node_modules", name));
    }
    forgetUninstalledTools(join(target, "package-lock.json"));
    const env = { ...process.env, npm_config_prefer_offline: "true" };
    execFileSync(process.execPath, ["scripts/run.mjs", "setup"], {
      cwd: target,
      env,
      stdio: "pipe",
    });
  });
  const load = async (path: string): Promise<ReleasedBuild> =>
    (await import(pathToFileURL(join(folder, "dist", path)).href)) as ReleasedBuild;
  return {
    folder,
    server: join(folder, "dist/src/server/main.js"),
    cli: join(folder, "dist/src/cli/main.js"),
    LocalFleet: (await load("cluster/local/local-fleet.js")).LocalFleet,
    HoldfastClient: (await load("src/client/client.js")).HoldfastClient,
  };
}

type Lock = Readonly<{ packages: Record<string, { version?: string; dev?: boolean }> }>;

/** The release locked development tools that this checkout lacks or has updated since. */
function forgetUninstalledTools(lockFile: string): void {
  const read = (file: string): Lock => JSON.parse(readFileSync(file, "utf8")) as Lock;
  const [lock, ours] = [read(lockFile), read(join(packageFolder(), "package-lock.json"))];
  const kept = Object.entries(lock.packages).filter(
    ([path, { dev, version }]) =>
      dev !== true ||
      (existsSync(join(packageFolder(), path)) && ours.packages[path]?.version === version),
  );
  writeFileSync(lockFile, JSON.stringify({ ...lock, packages: Object.fromEntries(kept) }));
}
