import assert from "node:assert/strict";
import { compareReaders } from "./oracle/protection/readers.ts";

describe("the readers of a random environment", () => {
  it("are the same for who-can, the guard and the real read", async () => {
    assert.notEqual(await compareReaders(1), 0);
  });
});
