// Builds what the package ships:
//
//   dist/bundled/   the programs (bundle-programs.mjs)
//   dist/src/       the entry points that the manual names
//   dist/client/    holdfast/client for CommonJS and ESM, with its types
//
// It also builds the two programs of the local cluster, which are not shipped.
//
// The client imports the packages in `dependencies`, which npm installs. The programs bundle all
// but `level` and `tweetnacl`. Licences of bundled packages go into dist/THIRD-PARTY-NOTICES.txt.
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { relative } from "node:path";
import { build } from "rolldown";
import { asNodeStrips, bundlePrograms } from "./bundle-programs.mjs";
import { writeInstallerFiles } from "./installer-files.mjs";
import { billOfMaterials, thirdPartyNotices } from "./third-party-notices.mjs";

const manifest = JSON.parse(readFileSync("package.json", "utf8"));

/** sodium-native has 25 MB of binaries for 15 platforms. Others use the portable code. */
const sodiumPlatforms = /^(linux-(x64|arm64)(-musl)?|darwin-arm64)$/;

for (const folder of ["bundled", "src", "cluster"]) {
  rmSync(`dist/${folder}`, { recursive: true, force: true });
}
const inputs = (await Promise.all([bundlePrograms(), bundleClient(), bundleSodium()])).flat();
const inConsole = JSON.parse(readFileSync("dist/console-packages.json", "utf8"));
writeFileSync("dist/THIRD-PARTY-NOTICES.txt", thirdPartyNotices([...inputs, ...inConsole]));
writeFileSync("dist/sbom.cdx.json", billOfMaterials([...inputs, ...inConsole]));
writeInstallerFiles();

/**
 * Writes one CommonJS file, and returns the files that went into it.
 *
 * @param {string} input
 * @param {string} file
 */
async function bundleLibrary(input, file) {
  const { output } = await build({
    input,
    platform: "node",
    tsconfig: false,
    // An application's own bundler or test runner may fail to parse `using`.
    transform: { ...asNodeStrips, target: "es2024" },
    external: Object.keys(manifest.dependencies).map((name) => new RegExp(`^${name}(/|$)`)),
    output: {
      file,
      format: "cjs",
      strict: true,
      codeSplitting: false,
      comments: false,
      charset: "ascii",
    },
  });
  return output[0].moduleIds.map((id) => relative(".", id));
}

/** One CommonJS module behind both entry points, so that `instanceof` holds across them. */
async function bundleClient() {
  const files = await bundleLibrary("src/client/client.ts", "dist/client/client.cjs");
  writeFileSync("dist/client/client.js", 'export * from "./client.cjs";\n');
  // Declared as CommonJS, the types resolve from both module systems under `node16` too.
  mkdirSync("dist/client/types", { recursive: true });
  writeFileSync("dist/client/types/package.json", '{ "type": "commonjs" }\n');
  for (const name of ["client.d.ts", "client.d.cts"]) {
    writeFileSync(`dist/client/${name}`, 'export * from "./types/client/client.js";\n');
  }
  return files;
}

/** Laid out as the package itself is, because its loader looks for package.json and prebuilds/. */
async function bundleSodium() {
  const [from, to] = ["node_modules/sodium-native", "dist/bundled/sodium-native"];
  const files = await bundleLibrary(`${from}/index.js`, `${to}/index.js`);
  const { name, version } = JSON.parse(readFileSync(`${from}/package.json`, "utf8"));
  writeFileSync(`${to}/package.json`, JSON.stringify({ name, version, type: "commonjs" }));
  for (const platform of readdirSync(`${from}/prebuilds`)) {
    const binary = `prebuilds/${platform}/sodium-native.node`;
    if (sodiumPlatforms.test(platform)) cpSync(`${from}/${binary}`, `${to}/${binary}`);
  }
  return files;
}
