import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { campaigns } from "../long/campaigns.ts";
import { Terminal } from "./terminal.ts";

const manifest = readFileSync(join(packageFolder(), "package.json"), "utf8");
const { scripts } = JSON.parse(manifest) as Record<"scripts", object>;

describe("a script of package.json", () => {
  const terminal = new Terminal(packageFolder());

  for (const script of new Set(["build", ...Object.keys(scripts)])) {
    it(`answers npm run ${script} -- --help`, async () => {
      assert.match(await terminal.type(`npm run --silent ${script} -- --help`), /^Usage: /m);
    });
  }

  const lines = campaigns.flatMap(({ command }) => /^campaign -- \w+/.exec(command) ?? []);
  for (const line of new Set(lines)) {
    it(`answers npm run ${line} --help`, async () => {
      const printed = await terminal.type(`npm run --silent ${line} --help`);

      assert.match(printed, new RegExp(`^Usage: npm run ${line} `, "m"));
    });
  }
});
