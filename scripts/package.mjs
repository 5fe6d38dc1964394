// `npm run package` builds the single executable file from the npm package's files and the Node.js
// that runs this script. It writes these into dist/release, or into the folder that it is given:
//
//   NAME = holdfast-VERSION-OS-ARCH    the executable
//   NAME.sha256                        its checksum, as sha256sum prints it
//   NAME.cdx.json, NAME.notices.txt    the SBOM and the licences of all that it contains
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { build } from "rolldown";
import { executableBillOfMaterials, executableNotices } from "./third-party-notices.mjs";

const { version } = JSON.parse(readFileSync("package.json", "utf8"));
const name = `holdfast-${version}-${process.platform}-${process.arch}`;
const output = resolve(process.env["INIT_CWD"] ?? ".", process.argv[2] ?? resolve("dist/release"));

/** The bundles load these from node_modules (bundle-programs.mjs). */
const externalPackages = ["level", "tweetnacl"];

/** The last candidate is our own copy, for a Node.js that is installed without its licence. */
const nodeLicence = ["LICENSE", "share/doc/nodejs/LICENSE", "share/doc/node/LICENSE"]
  .map((path) => join(dirname(process.execPath), "..", path))
  .concat(`scripts/licenses/node-${parseInt(process.versions.node)}.txt`)
  .find((path) => existsSync(path));

const obstacle = findObstacle();
if (obstacle === undefined) await buildRelease();
else {
  console.error(
    `The executable cannot be built with ${process.execPath}: ${obstacle}. Use a Node.js from nodejs.org, on Linux or macOS.`,
  );
  process.exitCode = 1;
}

function findObstacle() {
  if (!/-(linux|darwin)-(x64|arm64)$/.test(name)) return "its platform is not supported";
  const shared = Object.entries(process.config.variables)
    .filter(([key, value]) => key.startsWith("node_shared") && String(value) === "true")
    .map(([key]) => (key === "node_shared" ? "libnode" : key.replace("node_shared_", "")));
  if (shared.length > 0) {
    return `it needs shared libraries that other machines lack (${shared.join(", ")})`;
  }
  return nodeLicence === undefined ? "its LICENSE file is not installed" : undefined;
}

async function buildRelease() {
  mkdirSync(output, { recursive: true });
  // A failed build leaves the earlier files, and a rename can replace a file that is running.
  const work = mkdtempSync(join(output, ".building-"));
  try {
    const packages = [...new Set(externalPackages.flatMap((each) => withDependencies(each)))];
    const file = join(work, name);
    await writeExecutable(file, [...shippedFiles(), ...packages.flatMap(runtimeFiles)]);
    requireWorking(file);
    const checksum = createHash("sha256").update(readFileSync(file)).digest("hex");
    writeFileSync(`${file}.sha256`, `${checksum}  ${name}\n`);
    writeFileSync(`${file}.cdx.json`, executableBillOfMaterials(packages));
    writeFileSync(`${file}.notices.txt`, executableNotices(packages, String(nodeLicence)));
    for (const each of readdirSync(work).filter((entry) => entry.startsWith(name))) {
      renameSync(join(work, each), join(output, each));
    }
  } finally {
    rmSync(work, { recursive: true });
  }
  console.log(join(output, name));
}

/** npm decides what `files` in package.json ships. @returns {string[]} */
function shippedFiles() {
  const args = ["pack", "--dry-run", "--json", "--ignore-scripts", "--loglevel=error"];
  const listing = execFileSync("npm", args, { encoding: "utf8", maxBuffer: 1 << 26 });
  // npm 11 prints an array of packages, and npm 12 an object by their names.
  const [{ files }] = Object.values(JSON.parse(listing));
  return files.map((/** @type {{ path: string }} */ { path }) => path);
}

/**
 * The folders of a package and of all that it needs.
 *
 * @param {string} dependency
 * @returns {string[]}
 */
function withDependencies(dependency, dependent = ".") {
  const nested = join(dependent, "node_modules", dependency);
  const folder = existsSync(nested) ? nested : join("node_modules", dependency);
  const { dependencies = {} } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return [folder, ...Object.keys(dependencies).flatMap((each) => withDependencies(each, folder))];
}

/** A package's code, and its native library for this operating system. @param {string} folder */
function runtimeFiles(folder) {
  const native = new RegExp(`^prebuilds/${process.platform}-[^/]*\\b${process.arch}\\b.*\\.node$`);
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => !/^(test|deps|node_modules)\//.test(path))
    .filter((path) => /\.js$|^package\.json$/.test(path) || native.test(path))
    .map((path) => join(folder, path));
}

/**
 * All files form one asset, because Node.js copies its table of assets whenever one is read.
 *
 * @param {string} folder
 * @param {string[]} paths
 */
function writeAssets(folder, paths) {
  /** @type {Record<string, [offset: number, length: number]>} */
  const places = {};
  let offset = 0;
  const files = paths.map((path) => {
    const content = readFileSync(path);
    places[path] = [offset, content.length];
    offset += content.length;
    return content;
  });
  const contents = Buffer.concat(files);
  const digest = createHash("sha256").update(JSON.stringify(places)).update(contents).digest("hex");
  const id = `${version}-${digest.slice(0, 16)}`;
  writeFileSync(join(folder, "contents"), contents);
  writeFileSync(join(folder, "index"), JSON.stringify({ id, places }));
}

/** @param {string} file @param {string[]} paths */
async function writeExecutable(file, paths) {
  const inWork = (/** @type {string} */ entry) => join(dirname(file), entry);
  writeAssets(dirname(file), paths.sort());
  await build({
    input: "scripts/executable-main.cjs",
    platform: "node",
    tsconfig: false,
    output: { file: inWork("main.cjs"), format: "cjs", comments: false },
  });
  const config = {
    main: "main.cjs",
    output: file,
    disableExperimentalSEAWarning: true,
    // NODE_OPTIONS belongs to the program of `holdfast run`. "cli" would ignore it too, but takes
    // any --node-options=… out of the arguments and applies it, even the program's own after `--`.
    execArgvExtension: "none",
    // A command then ends before its first garbage collection, which saves a sixth of its time.
    execArgv: ["--min-semi-space-size=16"],
    assets: { contents: "contents", index: "index" },
  };
  writeFileSync(inWork("config.json"), JSON.stringify(config));
  const options = { cwd: dirname(file), stdio: /** @type {const} */ ("pipe") };
  execFileSync(process.execPath, ["--build-sea", "config.json"], options);
  // macOS on arm64 runs only signed code.
  if (process.platform === "darwin") execFileSync("codesign", ["--sign", "-", file]);
}

/**
 * Tries the two ways in which the file starts: as the command, and as `node` with V8 options
 * (`asNodeJs` in src/base/executable.ts), which Node.js does not promise to keep.
 *
 * @param {string} file
 */
function requireWorking(file) {
  const probe = join(dirname(file), "probe.cjs");
  writeFileSync(probe, "console.log(typeof gc);");
  const asCommand = execFileSync(file, ["--version"], { encoding: "utf8" });
  const asNode = spawnSync(file, ["--expose-gc", probe], { argv0: "--conditions=holdfast" });
  if (asCommand !== `${version}\n` || asNode.stdout.toString() !== "function\n") {
    throw new Error(`An executable of Node.js ${process.version} does not start as it must.`);
  }
}
