import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { privateFileFault } from "../../src/base/private-file.ts";

describe("privateFileFault, for user 1000 with the supplementary group 2000", () => {
  const { geteuid, getegid, getgroups } = process;
  beforeEach(() => {
    Object.assign(process, { geteuid: () => 1000, getegid: () => 1000, getgroups: () => [2000] });
  });
  afterEach(() => {
    Object.assign(process, { geteuid, getegid, getgroups });
  });

  for (const [uid, gid, mode, fault] of [
    [1000, 1000, 0o600, undefined],
    [1000, 2000, 0o440, undefined],
    [0, 2000, 0o440, undefined],
    [0, 2000, 0o640, undefined],
    [0, 2000, 0o644, "mode"],
    [0, 2000, 0o460, "mode"],
    [1000, 2000, 0o640, "mode"],
    [1000, 3000, 0o440, "mode"],
    [1001, 2000, 0o440, "owner"],
  ] as const) {
    it(`finds ${fault ?? "no fault"} with ${uid}:${gid} and mode ${mode.toString(8)}`, () => {
      assert.equal(privateFileFault({ uid, gid, mode }), fault);
    });
  }
});
