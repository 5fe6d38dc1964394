import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { packageFolder } from "../../src/base/package-folder.ts";

/** Copies a fixture, with its addresses moved. Returns what the release observed in it. */
export function copyFixture(
  version: string,
  home: string,
  moved: (address: string) => string,
): Readonly<Record<string, unknown>> {
  const fixture = join(packageFolder(), "test/release/fixtures", version);
  for (const entry of readdirSync(fixture, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    let contents: string | Buffer = readFileSync(path);
    if (/\.(json|env)$/.test(path)) contents = contents.toString().replaceAll("@HOME@", home);
    if (/\/((config|cluster|profiles)\.json|join-tokens|[^/]+\.env)$/.test(path)) {
      contents = contents.toString().replaceAll(/127\.0\.\d+\.\d+:\d+/g, moved);
    }
    write(path.replace(fixture, home).replace(/\.wal$/, ".log"), contents);
  }
  return JSON.parse(readFileSync(join(home, "observed.json"), "utf8")) as Record<string, unknown>;
}

export function write(path: string, contents: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, contents, { mode: 0o600 });
}
