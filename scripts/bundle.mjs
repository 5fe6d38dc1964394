// @ts-check
// Puts the compiled modules of each program into one file: to find and read hundreds of them is a
// third of the time that a node takes to start. Packages stay where they are, and can be updated.
import { build } from "esbuild";

/** Imported as `#bundled/…` (package.json). */
const programs = ["server/node-process", "cli/program"];

await build({
  entryPoints: programs.map((program) => `dist/src/${program}.js`),
  outbase: "dist/src",
  outdir: "dist/bundled",
  bundle: true,
  packages: "external",
  platform: "node",
  format: "esm",
  sourcemap: true,
  sourcesContent: false,
});
