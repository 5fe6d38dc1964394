// Writes what a node's installer hands out:
//
//   dist/bundled/install.sh     the script, which the node fills in
//   dist/holdfast-cli.tar.gz    the command as JavaScript, laid out as the package is
//
// The archive has no time or owner in it, so every build of a release gives the same checksum. It
// leaves out V8's compiled code, which fits only one version of Node.js on one platform.
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { createTar } from "nanotar";

/** The command starts these programs for the work of a node. */
const nodePrograms = [
  "dist/src/server/main.js",
  "dist/bundled/node/offline/main.js",
  "dist/bundled/node/doctor/main.js",
];

const withoutNode = `console.error(
  "This copy of holdfast is only the command line, so it cannot run a node or work on a node's files or backups. Use the executable or the npm package for that.",
);
process.exit(1);
`;

export function writeInstallerFiles() {
  cpSync("src/features/installer/install.sh", "dist/bundled/install.sh");
  const { name, version, license, type, engines } = JSON.parse(
    readFileSync("package.json", "utf8"),
  );
  const copied = [
    "LICENSE",
    "dist/THIRD-PARTY-NOTICES.txt",
    "dist/bundled/load.cjs",
    ...listCode("dist/bundled/cli"),
    ...listCode("dist/bundled/chunks/cli"),
  ];
  const files = [
    toEntry("package.json", JSON.stringify({ name, version, license, type, engines })),
    toEntry("dist/bundled/holdfast.cjs", readFileSync("dist/bundled/holdfast.cjs"), "755"),
    ...copied.map((path) => toEntry(path, readFileSync(path))),
    ...nodePrograms.map((path) => toEntry(path, withoutNode)),
  ];
  // An archive ends with two empty blocks, but the library only fills up its last record of 20.
  const archive = Buffer.concat([createTar(files), Buffer.alloc(20 * 512)]);
  writeFileSync("dist/holdfast-cli.tar.gz", gzipSync(archive));
}

/** @param {string} folder */
function listCode(folder) {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return names
    .filter((name) => /\.c?js$/.test(name))
    .sort()
    .map((name) => `${folder}/${name}`);
}

/** @param {string} name @param {string | Uint8Array} data */
function toEntry(name, data, mode = "644") {
  // The library would cut a longer name silently.
  if (name.length > 100) throw new Error(`${name} is too long for the archive.`);
  // Some versions of tar warn of a time of 0.
  return { name, data, attrs: { mode, uid: 0, gid: 0, mtime: Date.UTC(2000, 0) } };
}
