// The bundler may change the order in which libraries load, which the source's tests cannot see.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

describe("a node's bundle", () => {
  it("loads the X.509 library after its polyfill, and creates a CA", () => {
    const chunks = join(packageFolder(), "dist/bundled/chunks/node");
    const [chunk = ""] = globSync("certificate-authority-*.cjs", { cwd: chunks });
    const program = `require("./${chunk}").createAuthority("One, two").then(({ cert }) =>
      console.log(new crypto.X509Certificate(cert).toLegacyObject().subject.CN))`;

    const printed = execFileSync(process.execPath, ["-e", program], { cwd: chunks });

    assert.equal(printed.toString(), "One, two\n");
  });
});

describe("the client library's bundle", () => {
  it("has no `using` declaration, which an application's tools may fail to parse", () => {
    const code = readFileSync(join(packageFolder(), "dist/client/client.cjs"), "utf8");

    assert.match(code, /withFreshOnAuthFailure/);
    assert.equal(/^\s*(await )?using \w+ =.*/m.exec(code)?.[0], undefined);
  });
});
