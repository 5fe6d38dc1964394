// Checks proto/ of the current folder with buf. The last release is a committed buf image, so the
// comparison needs neither Git history nor a network.
import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import { resolve } from "node:path";

const buf = createRequire(import.meta.url).resolve("@bufbuild/buf/bin/buf");
const released = resolve(import.meta.dirname, "../test/release/released-protos.binpb");

for (const command of [["build"], ["breaking", "--against", released], ["lint"]]) {
  const { status } = spawnSync(process.execPath, [buf, ...command, "proto"], { stdio: "inherit" });
  if (status !== 0) process.exit(1);
}
