// Makes src/generated/ from proto/. The build runs it when a .proto file has changed.
//
//   src/generated/public-contract.ts    the messages as our code reads them, and their shapes
//   src/generated/call-fields.ts        each RPC's service, fields and limits, for src/contract
//   src/generated/public-descriptor.ts  messages and services as protobufjs JSON
//   src/generated/internal.{js,d.ts}    codecs of what only nodes read (protobufjs, static)
//   src/generated/record-types.ts       what the region's tables hold, as our code reads it
//   src/generated/record-shapes.ts      how those types are converted for the codecs
//   src/generated/records.{js,d.ts}     those codecs, the same way
//   src/generated/rpc-status.{js,d.ts}  codecs of google.rpc.Status and its details, the same way
//
// An argument names another folder with a proto/ to work on: the tests use it.
import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import protobuf from "protobufjs";
import { contractSources, recordSources } from "./public-contract-source.mjs";

const code = resolve(import.meta.dirname, "..");
const root = resolve(process.argv[2] ?? code);
const generated = join(root, "src/generated");
const { resolve: resolvePackage } = createRequire(import.meta.url);

const publicProtos = protosIn("holdfast/v1");
const internalProtos = protosIn("holdfast/internal/v1");
const recordProtos = protosIn("holdfast/records/v1");
const statusProtos = protosIn("google/rpc");

mkdirSync(generated, { recursive: true });
generatePublic();
if (internalProtos.length > 0) generateCodecs("internal", internalProtos, []);
if (statusProtos.length > 0) generateStatus();
if (recordProtos.length > 0) generateRecords();

function generatePublic() {
  const { contract, fields, descriptor } = contractSources(join(root, "proto"), publicProtos);
  replace(join(generated, "public-contract.ts"), contract);
  replace(join(generated, "call-fields.ts"), fields);
  replace(join(generated, "public-descriptor.ts"), descriptor);
}

/** Only the messages that Holdfast's errors contain: the others would enlarge every bundle. */
function generateStatus() {
  const used = ["Status", "ErrorInfo", "RetryInfo", "BadRequest", "LocalizedMessage"];
  const all = protobuf.loadSync(statusProtos.map((file) => join(root, "proto", file)));
  const rpc = all.define("google.rpc");
  for (const unused of rpc.nestedArray.filter(({ name }) => !used.includes(name))) {
    rpc.remove(unused);
  }
  const file = join(freshFolder(), "rpc-status.json");
  writeFileSync(file, JSON.stringify(all));
  // Use a separate protobufjs root: modules that share one overwrite each other's packages.
  generateCodecs("rpc-status", [file], ["-r", "rpc-status"]);
  rmSync(dirname(file), { recursive: true });
}

function generateRecords() {
  const { types, shapes } = recordSources(join(root, "proto"), recordProtos);
  replace(join(generated, "record-types.ts"), types);
  replace(join(generated, "record-shapes.ts"), shapes);
  generateCodecs("records", recordProtos, ["-r", "records"]);
}

/** @param {string} name @param {string[]} protos @param {string[]} extra */
function generateCodecs(name, protos, extra) {
  const folder = freshFolder();
  const fresh = join(folder, `${name}.js`);
  const flags = ["-t", "static-module", "-w", "es6", "--es6", "--no-create", "--no-verify"];
  runTool("protobufjs-cli/bin/pbjs", [
    ...flags,
    ...["--no-convert", "--no-delimited", "--no-service", "--no-typeurl", "--force-number"],
    ...["-p", join(root, "proto"), "-o", fresh, ...extra],
    ...protos.map((file) => resolve(root, "proto", file)),
  ]);
  const types = join(folder, `${name}.d.ts`);
  runTool("protobufjs-cli/bin/pbts", ["-o", types, fresh]);
  // Allow undefined for absent fields, as our record types do.
  const text = readFileSync(types, "utf8").replaceAll("|null);", "|null|undefined);");
  replace(join(generated, `${name}.d.ts`), text);
  renameSync(fresh, join(generated, `${name}.js`));
  rmSync(folder, { recursive: true });
}

/** @param {string} tool @param {string[]} args */
function runTool(tool, args) {
  execFileSync(process.execPath, [resolvePackage(tool), ...args], {
    cwd: root,
    stdio: ["ignore", "ignore", "inherit"],
  });
}

/** @param {string} folder */
function protosIn(folder) {
  const path = join(root, "proto", folder);
  if (!existsSync(path)) return [];
  const files = readdirSync(path).filter((file) => file.endsWith(".proto"));
  return files.sort().map((file) => `${folder}/${file}`);
}

/** @param {string} file @param {string} text */
function replace(file, text) {
  const fresh = join(freshFolder(), "file");
  writeFileSync(fresh, text);
  renameSync(fresh, file);
  rmSync(dirname(fresh), { recursive: true });
}

/** Outside src/, where no compiler looks, and on the same disk, so that a rename is enough. */
function freshFolder() {
  mkdirSync(join(root, ".setup"), { recursive: true });
  return mkdtempSync(join(root, ".setup/generating-"));
}
