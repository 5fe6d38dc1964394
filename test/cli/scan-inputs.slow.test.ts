import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { deflateSync, gzipSync } from "node:zlib";
import { describe, it } from "mocha";
import type { Chunks } from "../../src/cli/scan/byte-source.ts";
import { readContent } from "../../src/cli/scan/containers.ts";
import { requireProgram } from "../support/private-server.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** A line for each file with its content, and for each gap. */
async function contentOf(chunks: Chunks): Promise<string[]> {
  const lines: string[] = [];
  await readContent(chunks, {
    isExcluded: (name) => name.endsWith(".skip"),
    onGap: (path, kind, reason) => lines.push(`${path.join("!")} ${kind}: ${reason}`),
    async onFile(path, content) {
      const read: Buffer[] = [];
      for await (const chunk of content) read.push(chunk);
      lines.push(`${path.join("!")} ${Buffer.concat(read).toString()}`);
    },
  });
  return lines;
}

/** A string that begins with an arrow is the target of a link. */
async function tarOf(files: Record<string, Buffer | string>, format = "gnu"): Promise<Buffer> {
  await using folder = await temporaryFolder();
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder.path, name);
    mkdirSync(join(path, ".."), { recursive: true });
    if (String(content).startsWith("->")) symlinkSync(String(content).slice(2), path);
    else writeFileSync(path, content);
  }
  const words = ["c", `--format=${format}`, "-C", folder.path, ...Object.keys(files)];
  return execFileSync("tar", words, { maxBuffer: 1 << 26 });
}

describe("a scan of compressed data inside a file", () => {
  it("opens gzip inside base64, wherever the chunks end", async () => {
    const lines = gzipSync("a value")
      .toString("base64")
      .replaceAll("=", "")
      .match(/.{1,16}/g);
    const text = Buffer.from(`data: |\n  ${lines?.join("\n  ")}\nnext: 1`.padStart(600));
    for (let at = 513; at < text.length; at += 1) {
      const found = await contentOf([text.subarray(0, at), text.subarray(at)]);
      assert.deepEqual(found.slice(1), ["(gzip in base64) a value"]);
    }
  });

  it("opens it inside more base64 and other escapes, and one after another", async () => {
    const once = gzipSync("a value >>>???").toString("base64");
    const twice = ["", "x", "xy"].map((lead) => btoa(`${lead}${once}`));
    const escaped = [
      encodeURIComponent(once),
      once.replaceAll("+", "\\u002B"),
      `${gzipSync("first").toString("base64url")}\n${once}`,
    ];
    const texts = [...twice, ...escaped].map((text) => Buffer.from(text));

    for (const text of [...texts, Buffer.from(once, "utf16le")]) {
      assert.equal((await contentOf([text])).at(-1), "(gzip in base64) a value >>>???");
    }
  });

  it("opens the oldest format of tar", async () => {
    assert.equal((await contentOf([await tarOf({ a: gzipSync("inner") }, "v7")]))[0], "a inner");
  });

  it("fails for an archive behind a script, and for Git's objects", async () => {
    const installer = Buffer.concat([Buffer.from("#!/bin/sh\nexit\n"), gzipSync("a value")]);
    const image = await tarOf({ ".git/objects/ab/cd": deflateSync("blob 1\0a") });

    assert.match((await contentOf([installer])).join(), /failed: a script with an archive/);
    assert.match((await contentOf([image])).join(), /ab\/cd failed: compressed as zlib or a Git/);
    assert.deepEqual(await contentOf([Buffer.from("#!/bin/sh\n")]), [" #!/bin/sh\n"]);
  });
});

describe("a scan of a gzip stream", () => {
  const [member, rest] = [gzipSync("line\n"), Buffer.from("\0a value")];

  it("reads every member", async () => {
    const lines = await contentOf([member, Buffer.concat([member, member])]);
    assert.deepEqual(lines, [` ${"line\n".repeat(3)}`]);
  });

  it("searches the bytes that follow the last member, however they arrive", async () => {
    async function* slowly() {
      for (const chunk of [member, rest, rest]) yield await pause(5, chunk);
    }
    for (const chunks of [[Buffer.concat([member, rest])], [member, rest], slowly()]) {
      assert.match((await contentOf(chunks)).join(), /^ line\n, a value/);
    }
  });

  it("fails beyond the limit of depth", async () => {
    const nested = (depth: number): Buffer => gzipSync(depth === 1 ? "core" : nested(depth - 1));

    assert.deepEqual(await contentOf([nested(8)]), [" core"]);
    assert.equal((await contentOf([nested(9)])).at(-1), " failed: nested more than 8 deep");
  });
});

describe("a scan of a tar archive", () => {
  for (const format of ["gnu", "posix"]) {
    it(`reads the files and the names in the layers of an image, as ${format} writes them`, async () => {
      const long = `app/${"x".repeat(120)}`;
      const layer = await tarOf(
        { [long]: "one", "log.gz": gzipSync("two"), to: "->three" },
        format,
      );

      const lines = await contentOf([await tarOf({ "blobs/layer": gzipSync(layer) }, format)]);

      assert.deepEqual(lines.slice(0, 2), [`blobs/layer!${long} one`, "blobs/layer!log.gz two"]);
      assert.match(lines[2] ?? "", RegExp(`^blobs/layer .*${long}.*three`, "s"));
      assert.equal(lines.length, 4);
    });
  }

  it("names each entry that it cannot open, and reads the later ones", async () => {
    const noise = Buffer.from(Array.from({ length: 300_000 }, (_, at) => (at * at) % 251));
    const damaged = Buffer.concat([gzipSync("a").subarray(0, 10), Buffer.of(0xff), noise]);
    const files = { "a.jar": "PK\u0003\u0004", "b.gz": damaged, "c.skip": noise, d: "last" };

    const lines = await contentOf([await tarOf(files)]);

    assert.deepEqual(
      lines.filter((line) => /^\S+ (?:failed|skipped|last)/.test(line)),
      [
        "a.jar failed: compressed as zip; unpack it, or use --exclude",
        "b.gz failed: damaged gzip stream: invalid block type",
        "c.skip skipped: excluded",
        "d last",
      ],
    );
  });

  it("fails if it is cut off, and searches the bytes that follow it", async () => {
    const whole = await tarOf({ a: "x".repeat(2_000) });

    const cut = await contentOf([whole.subarray(0, 1_000)]);
    const longer = await contentOf([Buffer.concat([whole, Buffer.from("more")])]);

    assert.match(cut.join("\n"), /failed: .*cut off/);
    assert.match(longer.at(-1) ?? "", /more$/);
  });

  it("searches the attributes that Python writes, also binary and very long ones", async () => {
    const script = `
import io, sys, tarfile
with tarfile.open(fileobj=sys.stdout.buffer, mode="w|gz", pax_headers={"comment": "global-value"}) as tar:
    info = tarfile.TarInfo("é" * 3000)
    info.size, info.uname = 4, "owner-value"
    info.pax_headers = {"SCHILY.xattr.user.a": "\\udcff\\0\\nbinary-value", "long": "x" * 2**21 + "late-value"}
    tar.addfile(info, io.BytesIO(b"file"))`;

    const text = (await contentOf([execFileSync("python3", ["-c", script])])).join("\n");

    for (const each of ["global-value", "owner-value", "binary-value", "late-value", " file\n"]) {
      assert.ok(text.includes(each), each);
    }
    assert.doesNotMatch(text, /failed/);
  });

  it("reads each format of BSD's tar, which pads a stream with zeros", async function () {
    const bsdtar = requireProgram(this, {
      places: ["/usr/bin/bsdtar"],
      install: "apt-get install libarchive-tools",
    });
    await using folder = await temporaryFolder();
    writeFileSync(join(folder.path, "file"), "a value");
    for (const format of ["pax", "ustar", "gnutar", "v7"]) {
      const archive = execFileSync(bsdtar, [
        "-czf",
        "-",
        "--format",
        format,
        "-C",
        folder.path,
        ".",
      ]);

      const lines = await contentOf([archive]);

      assert.deepEqual([lines[0], lines.length], ["./file a value", 2], format);
    }
  });
});
