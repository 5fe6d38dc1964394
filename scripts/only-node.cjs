// Loaded into the workers of the first tier, which must pass on a machine that has only Node.js. A
// test that starts another installed program fails here too, where that program may be present.
"use strict";
const { beforePrograms } = require("./before-programs.cjs");

/** npm needs `sh` too. */
function requireAvailable(/** @type {string} */ program) {
  if ([process.execPath, "sh", "/bin/sh"].includes(program)) return;
  throw new Error(
    `The first tier needs only Node.js, but this test starts ${program}. ` +
      'Add its file to "everyLanding" in test/suites.json, as "base/name.test" for ' +
      "test/base/name.test.ts. CI and npm run test:slow then run it.",
  );
}

beforePrograms(requireAvailable);
