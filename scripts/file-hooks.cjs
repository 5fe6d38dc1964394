// Mocha root hooks. In a parallel run they wrap each test file; otherwise the whole run.
"use strict";
const { setTimeout: pause } = require("node:timers/promises");
const { inspect } = require("node:util");
const { Runner } = require("mocha");

const listenersAndChildren = () =>
  process.getActiveResourcesInfo().filter((kind) => /^(TCPServer|Process)Wrap$/.test(kind));

// A worker sends an error's stack to the reporter, but not its cause.
if (process.env["MOCHA_WORKER_ID"] !== undefined) {
  Runner.prototype.emit = new Proxy(Reflect.get(Runner.prototype, "emit"), {
    apply(emit, runner, args) {
      const [event, , error] = args;
      if (event === "fail" && error.cause) error.stack += `\nCaused by: ${inspect(error.cause)}`;
      return Reflect.apply(emit, runner, args);
    },
  });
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
