// `write-code-cache.mjs FOLDER [CHUNK…]` compiles the top level of each chunk in a folder, and
// every function of the named chunks, for load-bundle.cjs.
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { compile, runtime } from "./load-bundle.cjs";

const [, , folder = "", ...eager] = process.argv;

mkdirSync(join(folder, runtime));
for (const name of readdirSync(folder).filter((each) => each.endsWith(".cjs"))) {
  if (eager.includes(name)) setFlagsFromString("--no-lazy");
  const script = compile(join(folder, name));
  // A cache records the flags that are set when it is written.
  setFlagsFromString("--lazy");
  writeFileSync(join(folder, runtime, `${name}.cache`), script.createCachedData());
}
