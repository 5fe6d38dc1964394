// Commands and files as people write them: each gives the clean result, or names its cause.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { after, before, describe, it } from "mocha";
import { nextSeal } from "../../src/cli/commands/seal.ts";
import { parseEntity } from "../../src/core/services/entity-names.ts";
import { policyText } from "../core/access/example-policy.ts";
import { peerAuthority } from "../support/peer-certificates.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { CommandBench } from "./command-bench.ts";

const findings = [{ check: "NoEffect", message: "Statement[0]: it has no effect." }];
const lists = {
  "access list": [["groups", "principals"], "nextToken"],
  "access policy list": [["policies"], "nextToken"],
  "access provider list": [["providers"], "nextToken"],
  "rotation list": [["rotations"], "nextToken"],
  "key list": [["keys"], "nextMarker"],
  "region orphans list": [["orphans"], "next"],
} as const;

describe("the command line, as people use it", () => {
  let bench: CommandBench;
  let folder: TemporaryFolder;
  before(async () => {
    folder = await temporaryFolder();
    bench = await CommandBench.open(async (operation, request) => {
      if (!operation.startsWith("List")) return { findings };
      const isFirst = !Object.values(request).includes("second");
      const pages = Object.values(lists).map(([names, next]) => ({
        ...Object.fromEntries(names.map((name) => [name, [{}]])),
        ...(isFirst && { [next]: "second" }),
      }));
      return Object.assign({}, ...pages) as object;
    });
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  async function file(name: string, content: string | Buffer): Promise<string> {
    await writeFile(`${folder.path}/${name}`, content);
    return `${folder.path}/${name}`;
  }

  it("lists to the last page", async () => {
    for (const [line, [names]] of Object.entries(lists)) {
      const { stdout, stderr } = await bench.holdfast(`${line} --output json`);
      assert.notEqual(stdout, "", stderr);
      const printed = Object.values(JSON.parse(stdout) as Record<string, unknown[]>);
      assert.deepEqual(
        printed.map((items) => items.length),
        names.map(() => 2),
        stdout,
      );
    }
  });

  it("puts a policy saved in UTF-16, and shows the linter's warnings", async () => {
    const path = await file("utf16.json", Buffer.from("\ufeff{}\r\n", "utf16le"));
    const lines = [`access policy put p --file ${path}`, `secret policy put db --file ${path}`];

    for (const line of lines) {
      const { stderr, exitCode } = await bench.holdfast(line);

      assert.deepEqual([stderr, exitCode], ["Warning: Statement[0]: it has no effect.\n", 0]);
      assert.ok(Object.values(bench.requests[0]?.[1] ?? {}).includes("{}\n"));
    }
  });

  it("lints files without a region, and exits with 1 on a finding", async () => {
    const statement = { Effect: "Deny", Action: "kms:Decrypt", Resource: "*" };
    const good = await file("good.json", policyText({ ...statement, Principal: "*" }));
    const stdin = policyText({ ...statement, Action: "kms:Decript" });
    const environment = { HOLDFAST_ENDPOINT: "" };

    const clean = await bench.holdfast(`access policy lint ${good}`, { environment });
    const found = await bench.holdfast(`access policy lint ${good} -`, { environment, stdin });

    assert.deepEqual([clean.exitCode, found.exitCode], [0, 1]);
    assert.match(found.stdout, /^-: UnknownAction: .*the closest is kms:Decrypt\.$/m);
  });

  it("rejects an endless token file, and a passphrase of two lines", async () => {
    const path = await file("passphrase", "correct horse battery staple\nsecond line\n");

    const token = await bench.holdfast("--token-file /dev/zero status");

    assert.match(token.stderr, /--token-file names: it is longer than 65536 bytes/);
    await assert.rejects(nextSeal({ passphraseFile: path }), /has several lines/);
  });

  it("says that an HTTPS port is not the gRPC port", async () => {
    const { cert, key } = await (await peerAuthority()).issue(["holdfast://test"]);
    const server = createServer({ cert, key }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;

    const { stderr } = await bench.holdfast(`--endpoint 127.0.0.1:${port} status`);
    server.close();

    assert.match(stderr, /this is not the gRPC port/);
  });

  it("is told how to write a holder that lacks its kind", () => {
    assert.throws(() => parseEntity("000000000000", "holder", "v1"), /write user\/v1 or role\/v1/);
  });
});
