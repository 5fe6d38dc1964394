// Generated values go through one or two encoders, and the scanner must find each.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { stringify } from "yaml";
import { Scanner } from "../../../src/features/scan/shared/scanner.ts";
import { KnownValues } from "../../../src/features/scan/shared/values.ts";
import { packageFolder } from "../../../src/base/package-folder.ts";

const hex = (unit: string): string => unit.charCodeAt(0).toString(16).padStart(4, "0");
const continued = (text: string): string => text.replaceAll("\\n", "\\n\\\n    ");

/** The last four follow their tools' documentation. Those need Java, Go and Docker. */
const inNode: Readonly<Record<string, (text: string) => string>> = {
  JSON: (text) => JSON.stringify({ key: text }),
  YAML: (text) => stringify({ key: text }),
  "quoted YAML": (text) => stringify({ key: text }, { defaultStringType: "QUOTE_DOUBLE" }),
  "a URL": (text) => `postgres://app:${encodeURIComponent(text)}@127.0.0.1/shop`,
  base64: (text) => `key: ${Buffer.from(text).toString("base64")}`,
  "an HTML template": (text) => text.replace(/["&'+<>]/g, (each) => `&#${each.charCodeAt(0)};`),
  "Java properties": (text) =>
    `key=${continued(text.replace(/[\\=:#! ]/g, "\\$&").replaceAll("\n", "\\n")).replace(/[^\n -~]/g, (unit) => `\\u${hex(unit)}`)}`,
  "a Dockerfile": (text) =>
    `ENV KEY="${continued(text.replace(/["$\\]/g, "\\$&").replaceAll("\n", "\\n"))}"`,
  Compose: (text) => stringify({ environment: { KEY: text.replaceAll("$", "$$$$") } }),
};

const inPython = [
  ...["ASCII JSON", "repr", "XML text", "an XML attribute", "a property list", "HTML", "INI"],
  ...["shlex", "printf %q", "a query", "quoted-printable mail", "base64 mail", "URL-safe base64"],
];
const names = [...Object.keys(inNode), ...inPython];

function encodeAll(jobs: readonly (readonly [encoder: string, text: string])[]): string[] {
  const script = join(packageFolder(), "test/features/scan/scan-encoders.py");
  const input = JSON.stringify(jobs.filter(([name]) => inPython.includes(name)));
  const output = execFileSync("python3", [script], { input, maxBuffer: 1 << 28 });
  const results = JSON.parse(output.toString()) as string[];
  return jobs.map(([name, text]) => inNode[name]?.(text) ?? results.shift() ?? "");
}

const letters = fc.stringMatching(/^[A-Za-z\d]{12,30}$/);
const pieces = fc.oneof(
  fc.stringMatching(/^[!-~]$/),
  fc.constantFrom(" ", "\n", "\\n", "%41", "&amp;", "=3D", "$$", "é", "Ж", "🔑"),
);
/** Letters at both ends, because there a value could form an escape with the text around it. */
const values = fc
  .tuple(letters, fc.array(pieces, { minLength: 3, maxLength: 20 }), letters)
  .map(([first, middle, last]) => `${first}${middle.join("")}${last}`);

async function missed(chains: readonly (readonly string[])[], perChain: number): Promise<string[]> {
  const seed = Number(process.env["SEED"] ?? 1);
  const drawn = await fc.sample(values, { seed, numRuns: chains.length * perChain });
  const chainOf = (at: number): readonly string[] => chains[at % chains.length] ?? [];
  let texts = drawn;
  for (const step of chainOf(0).keys()) {
    texts = encodeAll(texts.map((text, at) => [chainOf(at)[step] ?? "", text]));
  }
  const known = new KnownValues();
  for (const [at, secretString] of drawn.entries()) {
    known.add({ secret: `${at}`, label: "" }, { secretString });
  }
  const scanner = new Scanner(known);
  return texts.flatMap((text, at) => {
    const bytes = Buffer.from(text);
    for (let from = 0; from < bytes.length; from += 37) {
      scanner.push(bytes.subarray(from, from + 37));
    }
    const isFound = scanner.end().some(({ secret }) => secret === `${at}`);
    return isFound ? [] : `${chainOf(at).join(", then ")}: ${JSON.stringify([drawn[at], text])}`;
  });
}

describe("the scanner, given what tools write,", () => {
  it("finds a value after any encoder", async () => {
    assert.deepEqual(
      await missed(
        names.map((name) => [name]),
        40,
      ),
      [],
    );
  });

  it("finds a value after any two encoders", async () => {
    assert.deepEqual(
      await missed(
        names.flatMap((one) => names.map((other) => [one, other])),
        4,
      ),
      [],
    );
  });
});
