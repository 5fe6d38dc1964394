// Lets the scripts that Mocha loads see each program that a test starts.
"use strict";
const childProcess = require("node:child_process");
const { syncBuiltinESMExports } = require("node:module");

/** @param {(program: string) => void} listener It can throw, to prevent the start. */
exports.beforePrograms = (listener) => {
  /** @param {object} owner @param {string} method */
  const watch = (owner, method) => {
    const watched = new Proxy(Reflect.get(owner, method), {
      apply(original, self, args) {
        listener(args[0].file ?? args[0]);
        return Reflect.apply(original, self, args);
      },
    });
    Reflect.set(owner, method, watched);
  };
  watch(childProcess.ChildProcess.prototype, "spawn");
  for (const method of ["exec", "execSync", "spawnSync", "execFileSync"]) {
    watch(childProcess, method);
  }
  syncBuiltinESMExports();
};
