// Mocha loads this before any test. It brings src/generated up to date, and the rest of the build
// only once a test needs it: when a test or a helper that names dist/ loads, or a program starts.
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
import { beforePrograms } from "./before-programs.cjs";
import { cacheCompiledCode, generate, isBuildInUse, setUp } from "./setup.mjs";

const testCode = ["test/", "cluster/", "scripts/"].map((folder) => pathToFileURL(folder).href);
let hasBegun = false;

cacheCompiledCode();
if (!isBuildInUse()) {
  if (generate() !== 0) process.exit(1);
  beforePrograms(buildOnce);
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const isTestCode = url.endsWith(".ts") && testCode.some((folder) => url.startsWith(folder));
      if (isTestCode && /["`]dist["/]/.test(readFileSync(new URL(url), "utf8"))) buildOnce();
      return loaded;
    },
  });
}

/** A failure ends the process, because a test could catch an error and go on with the old build. */
function buildOnce() {
  if (hasBegun) return;
  hasBegun = true;
  if (setUp() !== 0) process.exit(1);
}
