// Loads a module of another commit of this repository, after that commit's own set-up.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** `path` has no extension. A commit that has a compile step runs only from its compiled files. */
export function importFromCheckout(folder: string, path: string): Promise<unknown> {
  const isCompiled = existsSync(join(folder, "scripts/compile.mjs"));
  const file = join(folder, isCompiled ? `dist/${path}.js` : `${path}.ts`);
  return import(pathToFileURL(file).href);
}
