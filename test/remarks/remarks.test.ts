// A warning lets a command go on with exit code 0, so a script never notices it. Whoever adds one
// must therefore decide that it needs no decision, and list it in remarks.tsv with one of the
// reasons below. Anything else is a row of `contract/hazards.ts`, or calls for another default.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "mocha";
import { findWarnings } from "./find-warnings.ts";

const reasons = {
  advice: "It suggests a next step or a better way, and nothing is harmed without that.",
  failure: "It explains a part that has failed, which the exit code or the state shows too.",
  gap: "It says that a list or a check is incomplete.",
  plan: "It is a line of the plan or the result, and says what the change does or leaves alone.",
  relay: "It shows sentences that other code has written.",
  request: "It states a consequence of exactly what the caller has asked for.",
  source: "It says which profile, region, file or name was used.",
};

const rows = readFileSync(new URL("remarks.tsv", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => line.split("\t"));

describe("the warnings of the command line and the console", () => {
  it("are exactly the remarks in the table", () => {
    const found = new Set(
      [...findWarnings()].flatMap(([file, texts]) => texts.map((text) => `${file}\t${text}`)),
    );
    const listed = new Set(rows.map(([, ...warning]) => warning.join("\t")));

    assert.deepEqual(
      { unlisted: [...found.difference(listed)], gone: [...listed.difference(found)] },
      { unlisted: [], gone: [] },
    );
  });

  it("each have a reason why they need no decision", () => {
    assert.deepEqual(
      rows.filter(([reason = ""]) => !Object.hasOwn(reasons, reason)),
      [],
    );
  });
});
