// The first code that the executable runs. The executable contains each file of the package, which
// appears to the code under the path EXECUTABLE/PATH, which cannot exist on disk.
//
// The command, the key programs and the drivers run straight from those files. The executable also
// stands in for `node` when Holdfast starts another process of its own (src/base/executable.ts).
"use strict";
const path = require("node:path");
const { loadPacked } = require("./load-bundle.cjs");

/** The bundled program of each link, and the function that runs it. */
const keyPrograms = new Map([
  ["holdfast-aws-kms", { program: "node/key-programs/aws-kms", name: "runAwsKms" }],
  [
    "holdfast-vault-transit",
    { program: "node/key-programs/vault-transit", name: "runVaultTransit" },
  ],
]);

/** @param {string} program Its path in src/, without an extension. */
function loadProgram(program) {
  const group = program.startsWith("cli/") ? "cli" : "node";
  const entry = `./${program.replaceAll("/", ".")}.cjs`;
  // In an executable, `require` loads only the modules of Node.js itself.
  const exported = loadPacked(process.execPath, group, entry, require);
  return /** @type {Record<string, () => Promise<number>>} */ (exported);
}

/** @param {string} file What `compiledProgram` has returned, or a file of the unpacked package. */
function runFile(file) {
  const packed = "/dev/null/";
  if (file.startsWith(packed)) loadProgram(file.slice(packed.length));
  else require("node:module").runMain(file);
}

async function main() {
  const keyProgram = keyPrograms.get(path.basename(process.argv0));
  if (process.argv0 === "--conditions=holdfast") runFile(String(process.argv[1]));
  else if (keyProgram === undefined) await loadProgram("cli/program")["main"]?.();
  else process.exitCode = await loadProgram(keyProgram.program)[keyProgram.name]?.();
}

void main();
