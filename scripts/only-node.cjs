// Loaded into the workers of the first tier, which must pass on a machine that has only Node.js. A
// test that starts another installed program fails here too, where that program may be present.
"use strict";
const { beforePrograms } = require("./before-programs.cjs");

/** npm needs `sh` too. */
function requireAvailable(/** @type {string} */ program) {
  if ([process.execPath, "sh", "/bin/sh"].includes(program)) return;
  throw new Error(
    `The first tier needs only Node.js, but this test starts ${program}. ` +
      "Name its file NAME.slow.test.ts, which puts it into the second tier.",
  );
}

beforePrograms(requireAvailable);
