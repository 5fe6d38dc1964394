import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { nameOf } from "../../../src/features/scan/shared/load-values.ts";
import { maxFindings, Scanner } from "../../../src/features/scan/shared/scanner.ts";
import { KnownValues } from "../../../src/features/scan/shared/values.ts";

/** Each secret is named by its index. */
function scannerOf(...values: readonly (string | Uint8Array)[]): Scanner {
  const known = new KnownValues();
  for (const [at, value] of values.entries()) {
    known.add(
      { secret: `s${at}`, label: "L" },
      typeof value === "string" ? { secretString: value } : { secretBinary: value },
    );
  }
  return new Scanner(known);
}

function found(scanner: Scanner, input: string | Buffer, chunkBytes = 65_536): string[] {
  const bytes = Buffer.from(input);
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    scanner.push(bytes.subarray(at, at + chunkBytes));
  }
  return scanner.end().map((each) => `${each.line} ${each.token ?? nameOf(each)}`);
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const unicodeEscape = (unit: string): string =>
  `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;

const forms: Record<string, (value: string) => string> = {
  "after a percent sign": (value) => `100%${value}`,
  "indented, with CRLF": (value) => value.replaceAll("\n", "\r\n    "),
  "URL-encoded": encodeURIComponent,
  "with every byte URL-encoded": (value) =>
    Buffer.from(value).toString("hex").replace(/../g, "%$&"),
  "in a form": (value) => new URLSearchParams({ value }).toString(),
  "in ASCII JSON": (value) =>
    JSON.stringify(value)
      .replace(/[^ -~]|&/g, unicodeEscape)
      .replaceAll("/", "\\/"),
  "in CSV": (value) => value.replaceAll('"', '""'),
  "in XML": (value) => value.replaceAll("&", "&amp;"),
  "in wrapped base64": (value) => base64(`a${value}z`).replace(/.{10}/g, "$&\r\n  "),
  "in base64 of CRLF": (value) => base64(value.replaceAll("\n", "\r\n")),
  "in URL-encoded base64": (value) => encodeURIComponent(base64(`a:${value}`)),
};

describe("the scanner", () => {
  for (const [name, encode] of Object.entries(forms)) {
    it(`finds a value ${name}, in UTF-8 and UTF-16, however it is cut`, () => {
      for (const value of [
        "abcdefghijkl",
        'ab p%40ss/"w\\nö&rd🔑???>>>',
        "-----KEY-----\nMIIE\nvQ==",
      ]) {
        const scanner = scannerOf(value);
        const text = `\ufeffone%0A\\n\r\ntwo\n${encode(value)}`;
        const utf16 = Buffer.from(text, "utf16le");
        for (const input of [text, utf16, Buffer.from(utf16).swap16()]) {
          for (const size of [1, 7, 1000]) {
            assert.deepEqual(found(scanner, input, size), ["3 s0 L"], value);
          }
        }
      }
    });
  }

  it("finds an apostrophe as shells and HTML escape it", () => {
    const scanner = scannerOf("abcdef'ghijkl123");
    for (const form of ["'\\''", `'"'"'`, "&#39;", "&#039;", "&#x27;", "&apos;"]) {
      assert.deepEqual(found(scanner, `P='abcdef${form}ghijkl123'`), ["1 s0 L"], form);
    }
  });

  it("finds base64 at any alignment, and not a value whose first or last bit differs", async () => {
    const around = fc.uint8Array({ maxLength: 5 });
    const alphabet = fc.constantFrom("base64", "base64url");
    const property = fc.property(
      around,
      fc.uint8Array({ minLength: 2 }),
      around,
      alphabet,
      (before, middle, after, encoding) => {
        const value = (first: number, last: number): Buffer =>
          Buffer.of(first, ...middle, ...Buffer.from("???>>>~~"), last);
        const scanner = scannerOf(value(0x40, 0x40), value(0xc0, 0x40), value(0x40, 0x41));
        const text = Buffer.concat([before, value(0x40, 0x40), after]).toString(encoding);
        assert.deepEqual(found(scanner, text), ["1 s0 L"]);
      },
    );
    await fc.assert(property, { seed: 1, numRuns: 200 });
  });

  it("agrees with a naive search for values that overlap", async () => {
    const word = fc.string({
      unit: fc.constantFrom("!", "!", "!", "#"),
      minLength: 12,
      maxLength: 15,
    });
    const property = fc.property(fc.array(word, { minLength: 20 }), (values) => {
      const text = values.slice(0, 8).join("");
      const expected = values.flatMap((value, at) => (text.includes(value) ? [`1 s${at} L`] : []));
      assert.deepEqual(found(scannerOf(...values), text).sort(), expected.sort());
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  });

  it("finds the longest value once on each line of a long stream, and nothing across streams", () => {
    const value = Array.from({ length: 16_000 }, (_, at) => at)
      .join("")
      .slice(0, 65_536);
    const scanner = scannerOf(value);
    assert.deepEqual(
      found(scanner, `${base64(value)}\n`.repeat(20)),
      Array.from({ length: 20 }, (_, at) => `${at + 1} s0 L`),
    );
    assert.deepEqual(
      [value.slice(0, 9), value.slice(9)].flatMap((half) => found(scanner, half)),
      [],
    );
  });

  it("finds nested fields of 6 bytes or more, and no keys", () => {
    const scanner = scannerOf(
      '{"a-rather-long-key":"5byte","list":[{"pin":12345678901234567890},"6bytes"]}',
    );
    assert.deepEqual(found(scanner, "a-rather-long-key 5byte\n12345678901234567890\n6bytes"), [
      "2 s0 L field pin",
      "3 s0 L field list",
    ]);
  });

  it("finds the fields of JSON that begins with a byte order mark", () => {
    const scanner = scannerOf('\ufeff{"password":"twelve-bytes"}\r\n');
    assert.deepEqual(found(scanner, "twelve-bytes"), ["1 s0 L field password"]);
  });

  it("does not let a frequent value hide another", () => {
    const scanner = scannerOf("frequent-value", "the-rare-value");
    const findings = found(scanner, `${"frequent-value\n".repeat(2 * maxFindings)}the-rare-value`);
    assert.deepEqual(
      [findings.length, findings.at(-1), scanner.isTruncated],
      [maxFindings + 1, "20001 s1 L", true],
    );
  });

  it("takes neither prose nor the inside of base64 for a token", () => {
    const rest = "a".repeat(64);
    const text = `hfc_ ${"and so on ".repeat(20)}\nxhfc_${rest}\ntoken hfc_${rest}\nhfshare-${rest}`;
    assert.deepEqual(found(scannerOf(), text), ["3 sign-in token", "4 key share"]);
  });
});
