// Mocha's BDD interface (describe, it, beforeEach) with one suite per file, so that a file's
// top-level hooks apply only to its own tests, not to every file that the process runs.
"use strict";
const Mocha = require("mocha");

/** @param {Mocha.Suite} root */
module.exports = function hooksByFile(root) {
  root.on("pre-require", (context, file, mocha) => {
    const own = Mocha.Suite.create(root, "");
    Mocha.interfaces.bdd(own);
    own.emit("pre-require", context, file, mocha);
  });
};
