import assert from "node:assert/strict";
import fc from "fast-check";
import { describe, it } from "mocha";
import { plainProject } from "../../../src/cli/core/plain-project.ts";
import { parseProject } from "../../../src/cli/run/project-file.ts";

describe("a project file of version 2", () => {
  it("reads the same with and without the YAML parser", () => {
    const word = fc.constantFrom(
      "dev",
      "prod",
      "true",
      "null",
      "1e3",
      "a b",
      "x#y",
      "__proto__",
      "",
    );
    const place = fc.constantFrom(
      "a/",
      "a/b/",
      "[s/, a/]",
      "[s/",
      "a",
      "1/",
      "a/ # c",
      "a/#c",
      "[]",
    );
    const line = fc.oneof(
      fc.tuple(word, place).map(([key, value]) => `  ${key}: ${value}`),
      fc.constantFrom("", "# c", "  # c", "\tdev: a/", "    qa: a/"),
    );
    const head = fc.subarray(["# c", "version: 2", "default: dev", "overrides: .env.local # c"]);
    const texts = fc
      .sample(fc.tuple(head, fc.array(line, { maxLength: 3 })), { seed: 1, numRuns: 6_000 })
      .map(([first, rest]) => `${[...first, "environments:", ...rest].join("\n")}\n`)
      .filter((text) => plainProject(text) !== undefined);

    assert.ok(texts.length > 30, `${texts.length} files`);
    for (const text of texts) assert.deepEqual(plainProject(text), parseProject(text), text);
  });

  for (const path of ["../.env", "/etc/passwd", "a/../../b"]) {
    it(`cannot take its overrides from ${path}`, () => {
      const text = `version: 2\noverrides: ${path}\nenvironments: {dev: a/}`;
      assert.throws(() => parseProject(text), /line 2 must be a file in the project's folder/);
    });
  }
});

describe("a project file of version 3", () => {
  const head = "version: 3\napplication: shop/\n";

  it("reads the same with and without the YAML parser", () => {
    const lines = [
      "# c",
      "default: dev",
      "overrides: .env.local",
      "server: https://[::1]:7401 # c",
    ];
    for (const rest of fc.sample(fc.subarray(lines), { seed: 1, numRuns: 50 })) {
      const text = `${head}${rest.join("\n")}\n`;
      assert.deepEqual(plainProject(text), parseProject(text), text);
    }
  });

  for (const server of ["http://localhost", "https://a@localhost", "https://localhost:99999"]) {
    it(`cannot name the server ${server}`, () => {
      const text = `${head}server: ${server}\n`;
      assert.equal(plainProject(text), undefined);
      assert.throws(() => parseProject(text), /line 3 must be a line such as server/);
    });
  }
});
