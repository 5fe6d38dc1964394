import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { csvText } from "../../src/contract/csv.ts";

describe("csvText", () => {
  it("quotes only what needs it", () => {
    assert.equal(
      csvText([
        ["a=b", 'say "hi"', "x,y", "two\nlines"],
        [-1, undefined, ""],
      ]),
      'a=b,"say ""hi""","x,y","two\nlines"\n-1,,\n',
    );
  });

  it("keeps a cell from being a formula", () => {
    assert.equal(
      csvText([["=1+1", "+1", "-1", "@SUM(A1)", "\tx", "\rx", " =1", "a;=1"]]),
      `'=1+1,'+1,'-1,'@SUM(A1),"'\tx","'\rx",' =1,"a;'=1"\n`,
    );
  });
});
