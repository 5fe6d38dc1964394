// The scripts that choose test files. They run before the build, so dist/ has no copy of them.
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type * as SlowSelection from "../../scripts/slow-selection.mjs";
import type * as TestFiles from "../../scripts/test-files.mjs";
import { packageFolder } from "../../src/base/package-folder.ts";

export const scriptUrl = (name: string) =>
  pathToFileURL(join(packageFolder(), "scripts", name)).href;

export const slowSelection = (await import(
  scriptUrl("slow-selection.mjs")
)) as typeof SlowSelection;
export const testFiles = (await import(scriptUrl("test-files.mjs"))) as typeof TestFiles;
