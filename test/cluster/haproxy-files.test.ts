// The two HAProxy files route differently, but they check nodes and handle reloads in the same way.
// A repair of those settings must reach both.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { readRecipe } from "../../scripts/docs/recipes.ts";

/** Everything from "global" to "listen", except the name of the CA file. */
function readCommonSettings(file: string): string {
  const recipe = readRecipe(`cluster/proxies/${file}`);
  const [settings] = /^global$.*?^listen /ms.exec(recipe) ?? assert.fail(`${file} has no global`);
  return settings.replace(/ca-file \S+/, "ca-file");
}

describe("the HAProxy files", () => {
  it("have the same global settings and defaults", () => {
    assert.equal(
      readCommonSettings("haproxy-sites.cfg"),
      readCommonSettings("haproxy-standby.cfg"),
    );
  });
});
