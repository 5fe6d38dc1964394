// Files at their limits, with 1 GiB of memory. The plan of so many secrets would take minutes, so
// the commands get a wrong token: one that reports it has read its file.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { requireProgram } from "../../support/private-server.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { Background, holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";

const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => line(at)).join("");
const value = "v".repeat(150);
/** The limit also counts the 512 MiB that V8 reserves for compiled code, and leaves untouched. */
const dataLimit = 2 ** 30 + 512 * 2 ** 20;
const wasRead = /UnrecognizedClientException/;

const cases: readonly (readonly [file: string, content: () => string, outcome: RegExp])[] = [
  ["200,000 keys.env", () => lines(200_000, (at) => `K${at}=${value}\r\n`), wasRead],
  ["200,001 keys.env", () => lines(200_001, (at) => `K${at}=v\n`), /over 200000 keys/],
  ["one long value.env", () => `A="${"x".repeat(30_000_000)}"`, /line 1 is too long/],
  ["200,000 keys.yaml", () => lines(200_000, (at) => `K${at}: "${value}"\n`), wasRead],
  ["200,001 keys.yaml", () => lines(200_001, (at) => `K${at}: v\n`), /over 200000 secrets/],
  ["one long value.yaml", () => `a: "${"x".repeat(30_000_000)}"`, /a value of over 4194304/],
  ["2,000,000 values.json", () => `{"a":[${"{},".repeat(1_999_996)}1]}`, wasRead],
  ["2,000,001 values.json", () => `{"a":[${"{},".repeat(1_999_997)}1]}`, /over 2000000 keys/],
  ["32 MiB of escapes.json", () => `{"a":"${"\\n".repeat(16_777_000)}"}`, wasRead],
  ["over 32 MiB.json", () => " ".repeat(32 * 2 ** 20 + 1), /longer than 33554432 bytes/],
  [
    "16 MiB.apply",
    () => lines(250_000, (at) => `- name: s${at}\n  value: {a: ${"v".repeat(30)}}\n`),
    wasRead,
  ],
  [
    "250,001 changes.apply",
    () => lines(250_001, (at) => `- name: s${at}\n`),
    /over 250000 changes/,
  ],
];

describe("a file at its limit", () => {
  let node: DevNode;
  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  for (const [file, content, outcome] of cases) {
    it(`is ${outcome === wasRead ? "read" : "rejected"}: ${file}`, async function () {
      const prlimit = requireProgram(this, {
        places: ["/usr/bin/prlimit"],
        install: "apt-get install util-linux",
      });
      await using folder = await temporaryFolder();
      writeFileSync(join(folder.path, file), content());
      const importing = ["import", file, "--prefix", "p/", "--nested", "json"];
      const words = file.endsWith(".apply") ? ["apply", file] : importing;
      const settings = { ...node.environment, HOLDFAST_TOKEN: "hft_wrong" };

      await using run = new Background(
        [prlimit, "--core=0", `--data=${dataLimit}`, ...holdfast, ...words, "--dry-run"],
        settings,
        folder.path,
      );
      await run.ending;

      assert.match(run.stderr, outcome);
    });
  }
});
