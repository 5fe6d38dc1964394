// Mocha root hooks. In a parallel run they wrap each test file; otherwise the whole run.
"use strict";
const { setTimeout: pause } = require("node:timers/promises");
const { inspect } = require("node:util");

const listenersAndChildren = () =>
  process.getActiveResourcesInfo().filter((kind) => /^(TCPServer|Process)Wrap$/.test(kind));

/** A worker sends an error's stack to the reporter, but not its cause. */
function keepCause(/** @type {Mocha.Test} */ { err }) {
  if (err?.cause !== undefined) err.stack = `${err.stack}\nCaused by: ${inspect(err.cause)}`;
}

let before = 0;

exports.mochaHooks = {
  beforeAll() {
    before = listenersAndChildren().length;
  },
  /**
   * A worker runs many files, so one that leaks would disturb the next.
   *
   * @this {Mocha.Context}
   */
  async afterAll() {
    if (process.env["MOCHA_WORKER_ID"] !== undefined) this.test?.parent?.eachTest(keepCause);
    const deadline = Date.now() + 180_000;
    while (listenersAndChildren().length > before) {
      if (Date.now() > deadline) {
        const file = this.test?.parent?.suites[0]?.suites[0]?.file;
        throw new Error(`${file} left something running: ${listenersAndChildren().join(", ")}`);
      }
      await pause(20);
    }
  },
};
