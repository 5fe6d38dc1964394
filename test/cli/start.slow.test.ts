// What the command does before it has read a secret. People wait for that in every job.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { baseEnvironment } from "./run-holdfast.ts";

/** Reports the chunks that a process reads, and its uses of ICU, which is slow to start. */
const probe = `
  const fs = require("node:fs");
  const seen = { chunks: [], intl: [] };
  const spy = (object, name, note) => {
    const call = (kind) => (...args) => (note(args), Reflect[kind](...args));
    object[name] = new Proxy(object[name], { apply: call("apply"), construct: call("construct") });
  };
  for (const name of Object.getOwnPropertyNames(Intl)) spy(Intl, name, () => seen.intl.push(name));
  for (const { prototype } of [String, Number, Date]) {
    for (const name of Object.getOwnPropertyNames(prototype).filter((it) => /locale/i.test(it))) {
      spy(prototype, name, () => seen.intl.push(name));
    }
  }
  spy(fs, "readFileSync", ([, , [file]]) => /chunks.+cjs$/.test(file) && seen.chunks.push(file));
  process.on("exit", () => fs.writeFileSync(process.env.REPORT, JSON.stringify(seen)));`;

describe("the command's start", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
    await node.client.createSecret({ name: "start/dev/KEY", secretString: "the-value-of-key" });
    writeFileSync(join(node.folder, "probe.cjs"), probe);
  });

  after(() => node[Symbol.asyncDispose]());

  async function observe(line: string) {
    const report = join(node.folder, "report.json");
    const program = join(packageFolder(), "dist/bundled/holdfast.cjs");
    const env = { ...baseEnvironment, ...node.environment, REPORT: report, FORCE_COLOR: "1" };
    const args = ["-r", "./probe.cjs", program, ...line.split(" ")];
    const { stdout } = await promisify(execFile)(process.execPath, args, { env, cwd: node.folder });
    assert.match(stdout, /KEY/);
    const seen = JSON.parse(readFileSync(report, "utf8")) as Record<"chunks" | "intl", string[]>;
    const modules = seen.chunks
      .filter((chunk) => existsSync(`${chunk}.map`))
      .flatMap((chunk) => {
        return (JSON.parse(readFileSync(`${chunk}.map`, "utf8")) as { sources: string[] }).sources;
      });
    return { modules, intl: seen.intl };
  }

  for (const line of ["secret get start/dev/KEY", "run -e start/dev/ --no-mask -- env"]) {
    it(`constructs no Intl object in ${line}`, async () => {
      assert.deepEqual((await observe(line)).intl, []);
    });
  }

  it("constructs one to measure a table with wide characters", async () => {
    await node.client.createSecret({ name: "start/wide", secretString: "KEY 秘密" });
    assert.ok((await observe("secret get start/wide")).intl.includes("Segmenter"));
  });

  it("loads no other command, no feature and no further library for secret get", async () => {
    const { modules } = await observe("secret get start/dev/KEY");
    const libraries = modules.flatMap(
      (path) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [],
    );
    const optional = modules.flatMap(
      (path) => /\.\.\/src\/((?:features|core|cli\/(?!core\/)[^/]+)\/.+)/.exec(path)?.[1] ?? [],
    );

    assert.deepEqual(optional, ["cli/commands/secret-get.ts"]);
    assert.deepEqual(
      [...new Set(libraries)].filter((name) => !name.startsWith("@protobufjs")).sort(),
      ["@grpc/grpc-js", "@js-sdsl/ordered-map", "commander", "long", "protobufjs"],
    );
  });
});
