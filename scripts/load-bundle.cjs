// Loads a bundled program with the code that V8 compiled for it during the build. The cache is part
// of the installation and is never written at run time, so it is as trustworthy as the code itself.
"use strict";
// npm only warns if `engines` does not match. Without this check, an older Node.js would fail with
// a syntax error. 78 is a node's exit code for a fault that a restart does not repair.
if (parseInt(process.versions.node) < 26) {
  console.error(
    `Holdfast needs Node.js 26 or later; this is ${process.versions.node}. Upgrade ${process.execPath}, or install Holdfast's executable, which needs no Node.js.`,
  );
  process.exit(78);
}

const { existsSync, readFileSync } = require("node:fs");
const { createRequire, isBuiltin } = require("node:module");
const path = require("node:path");
const { getRawAsset, isSea } = require("node:sea");
const { Script } = require("node:vm");

/** The folder of the cache, which is valid only for the Node.js that made it. */
const runtime = `${process.version}-${process.platform}-${process.arch}`;

/**
 * @typedef {object} Source Where the chunks of one group come from.
 * @property {string} folder
 * @property {(file: string) => string} readCode
 * @property {(file: string) => Buffer | undefined} readCache
 * @property {(name: string) => unknown} requireOther Loads what is not a chunk.
 */

/** @param {string} filename @param {Buffer} [cachedData] */
function compile(filename, cachedData, code = readFileSync(filename, "utf8")) {
  const wrapped = `(function (exports, require, module, __filename, __dirname) {${code}\n})`;
  return new Script(wrapped, { filename, cachedData });
}

/** @param {string} group @param {string} entry */
function load(group, entry) {
  const folder = path.join(__dirname, "chunks", group);
  const plainRequire = createRequire(path.join(folder, entry));
  if (isSea()) {
    return loadPacked(path.join(__dirname, "../.."), group, entry, confined(plainRequire));
  }
  // Source maps and coverage work only for code that Node.js loads itself.
  const isObserved = process.sourceMapsEnabled || "NODE_V8_COVERAGE" in process.env;
  const hasCache = existsSync(path.join(folder, runtime));
  if (isObserved || !hasCache) return plainRequire(entry);
  return loadFrom(entry, {
    folder,
    readCode: (file) => readFileSync(file, "utf8"),
    // A large driver has no cache, and the clean-up of an image may have deleted any other.
    readCache: (file) => (existsSync(file) ? readFileSync(file) : undefined),
    requireOther: plainRequire,
  });
}

/**
 * Loads the chunks from within the executable. A node loads some months after its start, when its
 * unpacked folder may be gone.
 *
 * @param {string} root The folder in which the package appears to the code.
 * @param {string} group
 * @param {string} entry
 * @param {Source["requireOther"]} requireOther
 */
function loadPacked(root, group, entry, requireOther) {
  const contents = getRawAsset("contents");
  /** @type {{ places: Record<string, [offset: number, length: number]> }} */
  const { places } = JSON.parse(Buffer.from(getRawAsset("index")).toString());
  const read = (/** @type {string} */ file) => {
    const place = places[file.slice(root.length + 1)];
    return place && Buffer.from(contents, ...place);
  };
  const readCode = (/** @type {string} */ file) => {
    const code = read(file);
    if (code === undefined) throw new Error(`The executable does not contain ${file}.`);
    return code.toString();
  };
  const folder = `${root}/dist/bundled/chunks/${group}`;
  return loadFrom(entry, { folder, readCode, readCache: read, requireOther });
}

/**
 * Drivers try to load optional packages, such as `kerberos`, and Node.js looks for those in every
 * folder above the code. The executable may have unpacked itself below /tmp, where any user can
 * create /tmp/node_modules/kerberos. So it loads only the packages that it has brought along.
 *
 * @param {NodeJS.Require} plainRequire
 */
function confined(plainRequire) {
  return (/** @type {string} */ name) => {
    if (isBuiltin(name) || existsSync(path.join(__dirname, "../../node_modules", name))) {
      return plainRequire(name);
    }
    throw Object.assign(new Error(`Cannot find module '${name}'`), { code: "MODULE_NOT_FOUND" });
  };
}

/** @param {string} entry @param {Source} source */
function loadFrom(entry, { folder, readCode, readCache, requireOther }) {
  /** @type {Map<string, { exports: object }>} */
  const chunks = new Map();
  /** @param {string} name @returns {unknown} */
  const requireChunk = (name) => {
    if (!name.startsWith("./") || !name.endsWith(".cjs")) return requireOther(name);
    const known = chunks.get(name);
    if (known !== undefined) return known.exports;
    const file = `${folder}${name.slice(1)}`;
    const cache = readCache(`${folder}/${runtime}${name.slice(1)}.cache`);
    const chunk = { exports: {} };
    chunks.set(name, chunk);
    const script = compile(file, cache, readCode(file));
    script.runInThisContext()(chunk.exports, requireChunk, chunk, file, folder);
    return chunk.exports;
  };
  return requireChunk(entry);
}

module.exports = { compile, load, loadPacked, runtime };
