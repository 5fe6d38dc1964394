// What a thief gets from a copy of a region's data directories and backups.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { searchFiles } from "../system/leak-search.ts";

interface Region {
  /** The content of the unseal key's file. */
  readonly key: string;
  /** The variables of its admin.env. */
  readonly admin: Readonly<Record<string, string>>;
  /** The stored values, and any further credentials. */
  readonly secrets: readonly string[];
}

export function assertNothingToSteal(folders: readonly string[], region: Region): void {
  const { HOLDFAST_TOKEN, AWS_SECRET_ACCESS_KEY } = region.admin;
  const sought = [HOLDFAST_TOKEN, AWS_SECRET_ACCESS_KEY, ...region.secrets].map((text, at) => ({
    name: `secret ${at}`,
    bytes: Buffer.from(text ?? assert.fail("admin.env lacks a credential")),
  }));
  sought.push({ name: "the unseal key", bytes: Buffer.from(region.key.trim(), "hex") });
  const names = folders.flatMap((folder) => readdirSync(folder));
  assert.ok(names.includes("config.json") && names.some((name) => name.endsWith(".hfb")));

  assert.deepEqual(
    folders.flatMap((folder) => searchFiles(folder, sought)),
    [],
  );
}
