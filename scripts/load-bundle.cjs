// Loads a bundled program with the code that V8 compiled for it during the build. The cache is part
// of the installation and is never written at run time, so it is as trustworthy as the code itself.
"use strict";
const { existsSync, readFileSync } = require("node:fs");
const { createRequire } = require("node:module");
const path = require("node:path");
const { Script } = require("node:vm");

/** The folder of the cache, which is valid only for the Node.js that made it. */
const runtime = `${process.version}-${process.platform}-${process.arch}`;

/** @param {string} filename @param {Buffer} [cachedData] */
function compile(filename, cachedData) {
  const code = readFileSync(filename, "utf8");
  const wrapped = `(function (exports, require, module, __filename, __dirname) {${code}\n})`;
  return new Script(wrapped, { filename, cachedData });
}

/** @param {string} group @param {string} entry */
function load(group, entry) {
  const folder = path.join(__dirname, "chunks", group);
  const plainRequire = createRequire(path.join(folder, entry));
  // Source maps and coverage work only for code that Node.js loads itself.
  const isObserved = process.sourceMapsEnabled || "NODE_V8_COVERAGE" in process.env;
  if (isObserved || !existsSync(path.join(folder, runtime))) return plainRequire(entry);

  /** @type {Map<string, { exports: object }>} */
  const chunks = new Map();
  /** @param {string} name */
  const requireChunk = (name) => {
    if (path.dirname(name) !== "." || !name.endsWith(".cjs")) return plainRequire(name);
    const known = chunks.get(name);
    if (known !== undefined) return known.exports;
    const [file, chunk] = [path.join(folder, name), { exports: {} }];
    // The clean-up of an image may have deleted it.
    const cache = path.join(folder, runtime, `${name}.cache`);
    const script = compile(file, existsSync(cache) ? readFileSync(cache) : undefined);
    chunks.set(name, chunk);
    script.runInThisContext()(chunk.exports, requireChunk, chunk, file, folder);
    return chunk.exports;
  };
  return requireChunk(entry);
}

module.exports = { compile, load, runtime };
