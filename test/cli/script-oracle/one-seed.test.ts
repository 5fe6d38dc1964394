import { describe, it } from "mocha";
import { playScript } from "./play.ts";

describe("a script of random commands", () => {
  it("does no harm that it did not ask for, or is refused with a remedy that works", () =>
    playScript(1, 25));
});
