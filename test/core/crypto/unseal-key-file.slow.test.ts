import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { loadUnsealKeyFile, UnsealKeyFileError } from "../../../src/core/crypto/unseal-key-file.ts";

const raw = Uint8Array.from({ length: 32 }, (_, at) => at + 100);
const digits = Buffer.from(raw).toString("hex");

describe("loadRootKeyFile", () => {
  let folder = "";
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "holdfast-root-key-"));
  });
  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  const contents: Record<string, Uint8Array | string> = {
    "32 raw bytes": raw,
    "64 hexadecimal digits": digits,
    "capital hexadecimal digits": digits.toUpperCase(),
    "hexadecimal digits and a newline": `${digits}\n`,
    "digits with white space and CRLF": ` ${digits} \r\n\r\n`,
    "digits after a byte order mark": `\ufeff${digits}`,
    "digits in UTF-16": Buffer.from(`\ufeff${digits}\r\n`, "utf16le"),
  };
  for (const [name, content] of Object.entries(contents)) {
    it(`takes ${name}`, () => {
      using key = loadUnsealKeyFile(keyFile(content));

      assert.deepEqual(key.reveal(), raw);
    });
  }

  const wrong: Record<string, Uint8Array | string> = {
    nothing: "",
    "31 bytes": raw.subarray(1),
    "33 bytes": Uint8Array.from([...raw, 10]),
    "63 digits": digits.slice(1),
    "a digit that is none": `g${digits.slice(1)}`,
    "digits and a word": `${digits} key`,
    "two keys": `${digits}\n${digits}\n`,
    "a long file": "a".repeat(10_000),
  };
  for (const [name, content] of Object.entries(wrong)) {
    it(`refuses ${name}`, () => {
      assertRefused(keyFile(content), /neither 32 raw bytes nor 64 hexadecimal digits/);
    });
  }

  for (const mode of [0o640, 0o604, 0o610, 0o601, 0o620, 0o602]) {
    it(`refuses mode ${mode.toString(8)}, which lets others use it`, () => {
      const path = keyFile(raw);
      chmodSync(path, mode);

      assertRefused(path, new RegExp(`its mode is ${mode.toString(8)}`));
    });
  }

  it("refuses a missing file", () => {
    assertRefused(join(folder, "absent"), /there is no such file/);
  });

  it("takes a key as Kubernetes mounts it: a link to a read-only file of the group", () => {
    const link = join(folder, "link");
    symlinkSync(keyFile(raw), link);
    chmodSync(link, 0o440);

    using key = loadUnsealKeyFile(link);
    assert.deepEqual(key.reveal(), raw);
  });

  it("judges a symbolic link by the file behind it", () => {
    const link = join(folder, "link");
    symlinkSync(keyFile(raw), link);
    chmodSync(link, 0o444);

    assertRefused(link, /its mode is 444/);
  });

  it("refuses a file with a second name", () => {
    const path = keyFile(raw);
    linkSync(path, join(folder, "second"));

    assertRefused(path, /it has 2 hard links/);
  });

  it("refuses a folder", () => {
    const path = join(folder, "sub");
    mkdirSync(path, { mode: 0o700 });

    assertRefused(path, /it is not a regular file/);
  });

  it("refuses a pipe without waiting for somebody to write to it", () => {
    const path = join(folder, "pipe");
    execFileSync("mkfifo", ["-m", "600", path]);

    assertRefused(path, /it is not a regular file/);
  });

  it("refuses a file of another user", function () {
    if (process.geteuid?.() !== 0) this.skip();
    const path = keyFile(raw);
    execFileSync("chown", ["65534", path]);

    assertRefused(path, /it is owned by another user/);
  });

  it("says nothing of what is in the file", () => {
    const path = keyFile(`g${digits.slice(1)}`);

    assert.throws(
      () => loadUnsealKeyFile(path),
      (error) => error instanceof Error && !error.message.includes(digits.slice(8, 16)),
    );
  });

  function keyFile(content: Uint8Array | string): string {
    const path = join(folder, "root.key");
    writeFileSync(path, content, { mode: 0o600 });
    return path;
  }
});

function assertRefused(path: string, sentence: RegExp): void {
  assert.throws(
    () => loadUnsealKeyFile(path),
    (error) =>
      error instanceof UnsealKeyFileError &&
      error.message.startsWith(`Cannot use the unseal key file "${path}": `) &&
      sentence.test(error.message),
  );
}
