import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { ConfigurationError } from "../../src/base/configuration-error.ts";
import { loadAdministrator } from "../../src/node/config/config.ts";

const administrator = {
  principalArn: "arn:aws:iam::000000000000:user/administrator",
  tokenSha256: "ab".repeat(32),
  accessKeyId: "HFKAABCDEFGHIJKLMNOP",
  secretAccessKey: "s".repeat(40),
};

describe("loadAdministrator", () => {
  let folder: string;
  let file: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "holdfast-administrator-"));
    file = join(folder, "administrator.json");
    writeFileSync(file, JSON.stringify(administrator), { mode: 0o600 });
  });

  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  it("reads a file that only its owner can read", () => {
    assert.deepEqual(loadAdministrator(file), { ...administrator, oneTime: true });
  });

  it("takes its credentials for those of the beginning only, unless it says otherwise", () => {
    const lasting = { ...administrator, oneTime: false };
    writeFileSync(file, JSON.stringify(lasting), { mode: 0o600 });
    assert.deepEqual(loadAdministrator(file), lasting);
  });

  it("needs no access key, and takes no half of one", () => {
    const { accessKeyId, secretAccessKey, ...withoutKey } = administrator;
    writeFileSync(file, JSON.stringify(withoutKey), { mode: 0o600 });
    assert.deepEqual(loadAdministrator(file), { ...withoutKey, oneTime: true });
    for (const half of [{ accessKeyId }, { secretAccessKey }]) {
      writeFileSync(file, JSON.stringify({ ...withoutKey, ...half }), { mode: 0o600 });
      assert.throws(() => loadAdministrator(file), /must have both of accessKeyId and secret/);
    }
  });

  it("reads it as Kubernetes mounts it: a link to a read-only file of the group", () => {
    symlinkSync(file, join(folder, "link"));
    chmodSync(file, 0o440);

    assert.deepEqual(loadAdministrator(join(folder, "link")), { ...administrator, oneTime: true });
    assert.throws(() => loadAdministrator(folder), /is a directory, not a file/);
  });

  for (const mode of [0o640, 0o604, 0o620]) {
    it(`refuses a file of mode ${mode.toString(8)}`, () => {
      chmodSync(file, mode);

      assert.throws(
        () => loadAdministrator(file),
        new ConfigurationError(
          `${file} can be read by others (mode ${mode.toString(8)}): chmod 600 it.`,
        ),
      );
    });
  }

  const bad = {
    principalArn: "root",
    tokenSha256: "AB".repeat(32),
    accessKeyId: "AKIAABCDEFGHIJKLMNOP",
    secretAccessKey: "planted value",
  };
  for (const [field, value] of Object.entries(bad)) {
    it(`refuses a bad ${field} without repeating it`, () => {
      writeFileSync(file, JSON.stringify({ ...administrator, [field]: value }));

      assert.throws(
        () => loadAdministrator(file),
        (error: ConfigurationError) =>
          error.message.startsWith(`${file}: ${field} must be `) && !error.message.includes(value),
      );
    });
  }
});
