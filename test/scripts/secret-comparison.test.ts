// That nothing secret is compared in a way whose time tells how much of a guess was right: the
// linter looks at all of src/ for it, and here at examples of what it must see.
import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Linter, type ESLint } from "eslint";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

const pluginFile = join(packageFolder(), "scripts/eslint-plugin-holdfast.js");
const plugin = (await import(pathToFileURL(pluginFile).href)) as { default: ESLint.Plugin };

function complaintsAbout(code: string, file = "api/credentials.ts"): number {
  const filename = join(packageFolder(), "src", file);
  const linter = new Linter({ cwd: packageFolder() });
  const rules = { "holdfast/secret-comparison": "error" } as const;
  const messages = linter.verify(
    code,
    { files: ["**/*.ts"], plugins: { holdfast: plugin.default }, rules },
    filename,
  );
  assert.ok(
    messages.every(({ fatal }) => fatal !== true),
    JSON.stringify(messages),
  );
  return messages.length;
}

describe("the linter", () => {
  it("refuses to compare a credential like any other value", () => {
    for (const code of [
      "shown.token === kept.token;",
      "if (signature != expected) refuse();",
      "expected !== request?.signature;",
      "utf8(secretAccessKey) === text;",
      "Buffer.from(tokenSha256).equals(hash);",
      "hash.equals(kept.secretSha256);",
      "Buffer.compare(joinToken, other) === 0;",
      "proof === other;",
      "hasSameBytes(found, tokenDigest);",
      'import { timingSafeEqual } from "node:crypto";',
    ]) {
      assert.equal(complaintsAbout(code), 1, code);
    }
  });

  it("lets everything else be compared, and whether there is a credential", () => {
    for (const code of [
      "shown.token === undefined;",
      'token === "";',
      "typeof password === other;",
      "tokenId === other.tokenId;",
      "secret.creationToken === token;",
      "secretId === name;",
      "isSameSecret(signature, expected);",
    ]) {
      assert.equal(complaintsAbout(code), 0, code);
    }
    const owner = 'import { timingSafeEqual } from "node:crypto";';
    assert.equal(complaintsAbout(owner, "crypto/same-secret.ts"), 0);
  });
});
