import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { storedState, type StateKind } from "../../../src/contract/stored-state.ts";
import type { RowKind } from "../../../src/core/storage/codecs/keys.ts";
import { kindOfJournal } from "../../../src/core/storage/codecs/record-tables.ts";
import { tablesOf } from "../../../src/core/feature/feature.ts";
import { features } from "../../../src/node/features.ts";

/** The rows that are not records. */
const kindOfRow: Readonly<Record<Exclude<RowKind, "record">, StateKind>> = {
  secret: "secrets",
  value: "secrets",
  policy: "secrets",
  order: "secrets",
  keyring: "keyMaterial",
  counters: "cluster",
  member: "cluster",
  removed: "cluster",
  joinTokens: "cluster",
  lineage: "cluster",
};

describe("the table of stored state", () => {
  it("has a kind for every journal that the source names", () => {
    const folder = join(packageFolder(), "src");
    const named = readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith(".ts"))
      .flatMap(
        (path) => readFileSync(join(folder, path), "utf8").match(/(?<=")journal-[a-z-]+/g) ?? [],
      );
    const known = [...tablesOf(features).map(({ name }) => name), ...Object.keys(kindOfJournal)];
    assert.ok(named.includes("journal-history"));
    assert.deepEqual(
      named.filter((name) => !known.includes(name)),
      [],
    );
  });

  it("has no kind that nothing stores", () => {
    const used = [tablesOf(features).map(({ kind }) => kind), kindOfRow, kindOfJournal].flatMap(
      (kinds) => Object.values<string>(kinds as Record<string, string>),
    );
    // Settings are in each node's configuration file.
    const unused = Object.keys(storedState).filter((kind) => !used.some((each) => each === kind));
    assert.deepEqual(unused, ["deletions", "settings"]);
  });
});
