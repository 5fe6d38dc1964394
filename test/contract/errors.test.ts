import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, it } from "mocha";
import { errorTable } from "../../src/contract/errors/errors.ts";

describe("the error tables", () => {
  it("declare each code once, and are all part of errorTable", async () => {
    const folder = new URL("../../src/contract/errors/", import.meta.url);
    const files = readdirSync(folder).filter((file) => file.endsWith(".ts"));
    const modules = await Promise.all(
      files.map((file) => import(new URL(file, folder).href) as Promise<Record<string, object>>),
    );

    const declared = modules
      .flatMap((each) => Object.entries(each))
      .flatMap(([name, table]) => (name.endsWith("Errors") ? Object.keys(table) : []));

    assert.deepEqual(declared.sort(), Object.keys(errorTable).sort());
  });
});
