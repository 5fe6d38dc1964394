// Mocha root hooks. In a parallel run they wrap each test file; otherwise the whole run.
"use strict";
const { setTimeout: pause } = require("node:timers/promises");

const listenersAndChildren = () =>
  process.getActiveResourcesInfo().filter((kind) => /^(TCPServer|Process)Wrap$/.test(kind));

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
