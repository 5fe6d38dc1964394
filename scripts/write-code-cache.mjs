// `write-code-cache.mjs FOLDER CHUNK… [--eager=CHUNK…]` compiles the top level of the named chunks
// of a folder, and every function of the eager ones, for load-bundle.cjs.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { compile, runtime } from "./load-bundle.cjs";

const { values, positionals } = parseArgs({
  options: { eager: { type: "string", multiple: true, default: [] } },
  allowPositionals: true,
});
const [folder = "", ...chunks] = positionals;

mkdirSync(join(folder, runtime));
for (const name of chunks) {
  if (values.eager.includes(name)) setFlagsFromString("--no-lazy");
  const script = compile(join(folder, name));
  // A cache records the flags that are set when it is written.
  setFlagsFromString("--lazy");
  writeFileSync(join(folder, runtime, `${name}.cache`), script.createCachedData());
}
