import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { parseDotenv } from "../../src/base/dotenv.ts";
import { decodeText, TextError } from "../../src/base/text-file.ts";
import { dialects, type Dialect, usualDialects } from "../../src/base/dotenv-dialects.ts";
import { renderDotenv } from "../../src/base/dotenv-export.ts";

const [ignored, error] = [Symbol("ignored"), Symbol("error")];

function valueOfA(text: string, dialect?: Dialect): string | symbol {
  try {
    return parseDotenv(text, dialect).variables.get("A") ?? ignored;
  } catch (thrown) {
    assert.ok(thrown instanceof TextError);
    return error;
  }
}

describe(".env files", () => {
  // dotenv, python, docker, compose, systemd
  const table: readonly (readonly [string, ...(string | symbol)[]])[] = [
    ["A=x#y", "x", "x#y", "x#y", "x#y", "x#y"],
    ["A=x #y", "x", "x", "x #y", "x", "x #y"],
    ['A="x"', "x", "x", '"x"', "x", "x"],
    ['A="a\\nb"', "a\nb", "a\nb", '"a\\nb"', "a\nb", "a\\nb"],
    ['A="a\\"b"', 'a\\"b', 'a"b', '"a\\"b"', 'a"b', 'a"b'],
    ['A="a\\\\b"', "a\\\\b", "a\\b", '"a\\\\b"', "a\\b", "a\\b"],
    ["A=a\\b", "a\\b", "a\\b", "a\\b", "a\\b", "ab"],
    ["B=1\nA=p$B", "p$B", "p$B", "p$B", "p1", "p$B"],
    ["B=1\nA='${B}'", "${B}", "1", "'${B}'", "${B}", "${B}"],
    ["A=${PATH}", "${PATH}", error, "${PATH}", error, "${PATH}"],
    ["A=${PATH:-x}", "${PATH:-x}", "x", "${PATH:-x}", "x", "${PATH:-x}"],
    ["A=`x`", "x", "`x`", "`x`", "`x`", "`x`"],
    ['A="a\nb c"', "a\nb c", "a\nb c", error, "a\nb c", "a\nb c"],
    ["A=a\\\nB=b", "a\\", "a\\", "a\\", "a\\", "aB=b"],
    ["A=x  ", "x", "x", "x  ", "x", "x"],
    ["export A=x", "x", "x", error, "x", ignored],
    ["A = x", "x", "x", error, "x", "x"],
    ["A: x", "x", ignored, error, "x", ignored],
    ["A", ignored, ignored, error, error, ignored],
  ];
  for (const [text, ...expected] of table) {
    it(`reads ${JSON.stringify(text)} as each dialect does`, () => {
      assert.deepEqual(
        usualDialects.map((dialect) => valueOfA(text, dialect)),
        expected,
      );
    });
  }

  it("needs no dialect where all that can read a line agree", () => {
    const text = '# note\n\nexport A="x y"\nB = 2\nC=\nD="1\nE=2"\nB=3';
    const expected = { A: "x y", B: "3", C: "", D: "1\nE=2" };
    assert.deepEqual(Object.fromEntries(parseDotenv(text).variables), expected);
  });

  it("names the key and line of a disagreement, and no part of a value", () => {
    assert.throws(() => parseDotenv('OK=1\nA=hunter#2\nPEM="x\nhunter2==\n"\n'), {
      message:
        "the .env dialects disagree on A on line 2 (dotenv / python, docker, compose, systemd), " +
        "PEM on line 3 (dotenv, python, compose, systemd / docker); name the program that reads " +
        "the file with --dialect dotenv|python|docker|compose|systemd|shell",
    });
    assert.throws(() => parseDotenv("A=1\nhunter2\n"), { message: /^line 2 is not KEY=VALUE/ });
    assert.deepEqual(parseDotenv("A=1\nhunter2\n", "dotenv").ignoredLines, [2]);
  });

  it("bounds expansion", () => {
    const text = `A=xx\n${"A=${A}${A}\n".repeat(40)}`;
    assert.throws(() => parseDotenv(text, "compose"), /expands to over/);
  });

  it("writes only what the dialect reads back unchanged", async () => {
    const value = fc.string({ unit: fc.constantFrom(..."an \t\n\r'\"`\\#${}=é".split("")) });
    const dialect = fc.constantFrom(undefined, ...dialects);
    let written = 0;
    const property = fc.property(value, value, dialect, (a, b, target) => {
      const variables = new Map(Object.entries({ A: a, B: b }));
      let text: string;
      try {
        ({ text } = renderDotenv(variables, target));
      } catch (thrown) {
        assert.match(String(thrown), /read back (A|B|A, B) unchanged/);
        return;
      }
      written += 1;
      assert.deepEqual(parseDotenv(decodeText(Buffer.from(text)), target).variables, variables);
    });
    await fc.assert(property, { seed: 1, numRuns: 2_000 });
    assert.ok(written > 1_000, `${written} files were written`);
  });
});
