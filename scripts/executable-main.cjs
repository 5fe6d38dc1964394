// The first code that the executable runs. The executable contains each file of the package, which
// appears to the code under the path EXECUTABLE/PATH, which cannot exist on disk.
//
// The command and the key programs run straight from those files. The executable also stands in
// for `node` when Holdfast starts another process of its own (src/base/executable.ts).
"use strict";
const path = require("node:path");
const { getRawAsset } = require("node:sea");
const { loadFrom } = require("./load-bundle.cjs");

const root = `${process.execPath}/`;
const contents = getRawAsset("contents");
/** @type {{ places: Record<string, [offset: number, length: number]> }} */
const { places } = JSON.parse(Buffer.from(getRawAsset("index")).toString());

/** The bundled program of each link, and the function that runs it. */
const keyPrograms = new Map([
  ["holdfast-aws-kms", { program: "node/key-programs/aws-kms", name: "runAwsKms" }],
  [
    "holdfast-vault-transit",
    { program: "node/key-programs/vault-transit", name: "runVaultTransit" },
  ],
]);

/** @param {string} file */
function readPacked(file) {
  const place = places[file.slice(root.length)];
  if (place === undefined) throw new Error(`The executable does not contain ${file}.`);
  return Buffer.from(contents, ...place);
}

/** @param {string} program Its path in src/, without an extension. */
function loadProgram(program) {
  const group = program.startsWith("cli/") ? "cli" : "node";
  const exported = loadFrom(`./${program.replaceAll("/", ".")}.cjs`, {
    folder: `${root}dist/bundled/chunks/${group}`,
    readCode: (file) => readPacked(file).toString(),
    readCache: (file) => (file.slice(root.length) in places ? readPacked(file) : undefined),
    // In an executable, this loads only the modules of Node.js itself.
    requireOther: require,
  });
  return /** @type {Record<string, () => Promise<number>>} */ (exported);
}

/** @param {string} file What `compiledProgram` has returned, or a file of the unpacked package. */
function runFile(file) {
  const bundled = `${root}dist/bundled/`;
  if (file.startsWith(bundled)) loadProgram(file.slice(bundled.length, -".js".length));
  else require("node:module").runMain(file);
}

async function main() {
  const keyProgram = keyPrograms.get(path.basename(process.argv0));
  if (process.argv0 === "--conditions=holdfast") runFile(String(process.argv[1]));
  else if (keyProgram === undefined) await loadProgram("cli/program")["main"]?.();
  else process.exitCode = await loadProgram(keyProgram.program)[keyProgram.name]?.();
}

void main();
