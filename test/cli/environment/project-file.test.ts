import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseProject } from "../../../src/cli/run/project-file.ts";

describe("a project file of version 2", () => {
  it("gives each environment a list of folders", () => {
    const { listed } = parseProject("version: 2\nenvironments:\n  dev: a/ # c\n  qa: [s/, a/]\n");

    assert.deepEqual(Object.fromEntries(listed), { dev: ["a/"], qa: ["s/", "a/"] });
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

  it("needs an application, and may name a server", () => {
    const { application, server } = parseProject(`${head}server: https://[::1]:7401 # c\n`);

    assert.deepEqual([application, server], ["shop/", "https://[::1]:7401"]);
    assert.throws(() => parseProject("version: 3\n"), /"application" must be a folder/);
  });

  for (const server of ["http://localhost", "https://a@localhost", "https://localhost:99999"]) {
    it(`cannot name the server ${server}`, () => {
      const text = `${head}server: ${server}\n`;
      assert.throws(() => parseProject(text), /line 3 must be a line such as server/);
    });
  }
});
