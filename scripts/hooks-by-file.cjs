// Mocha's BDD interface (describe, it, beforeEach) with one suite per file, so that a file's
// top-level hooks apply only to its own tests, not to every file that the process runs.
// It also records each file's time for counting-reporter.mjs, which does not see a worker's hooks.
"use strict";
const { appendFileSync } = require("node:fs");
const Mocha = require("mocha");

/** @param {Mocha.Suite} root */
module.exports = function hooksByFile(root) {
  root.on("pre-require", (context, file, mocha) => {
    const own = Mocha.Suite.create(root, "");
    const times = process.env["TEST_TIMES_FILE"];
    if (times !== undefined) {
      measure(own, (ms) => {
        appendFileSync(times, `${JSON.stringify({ file, ms })}\n`);
      });
    }
    Mocha.interfaces.bdd(own);
    own.emit("pre-require", context, file, mocha);
  });
};

/**
 * Measures the time to load a file, plus that from its first hook to its last.
 *
 * @param {Mocha.Suite} suite
 * @param {(ms: number) => void} report
 */
function measure(suite, report) {
  let start = performance.now();
  suite.beforeAll(() => {
    start = performance.now();
  });
  suite.parent?.once("post-require", () => {
    const loadMs = performance.now() - start;
    suite.afterAll(() => {
      report(loadMs + performance.now() - start);
    });
  });
}
