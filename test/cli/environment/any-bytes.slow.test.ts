// Any bytes that go in by any way come out by any other way, or a command stops and says why.
import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { requireProgram } from "../../support/private-server.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runInProcess } from "../in-process.ts";
import { baseEnvironment, holdfastProgram } from "../run-holdfast.ts";
import { Workspace } from "./workspace.ts";

const seed = Number(process.env["SEED"] ?? 1);
const pieces = ["z", "ls", " ", "\t", "\n", "\r", "=", ":", "~", "*", "!", "#", "$", "`", "\\"];
const unit = fc.constantFrom(...pieces, "'", '"', "{a,b}", "é", "🔑", "\uFEFF", "\u2028", "\x1b");
const generated = await fc.sample(fc.string({ unit, minLength: 1, maxLength: 5 }), {
  seed,
  numRuns: 24,
});
const texts = ["=ls", "a:=ls", "a\r\nb", "\uFEFFz", "line\n", "007", "null", ...generated].map(
  (text) => Buffer.from(text),
);
/** No process can get these as a variable. */
const others = [Buffer.from("gr\xfcn", "latin1"), Buffer.from("a\0b"), Buffer.from([0x30, 0x82])];

const isText = (bytes: Buffer) => isUtf8(bytes) && !bytes.includes(0);
const asJson = (bytes: Buffer) =>
  isUtf8(bytes) ? bytes.toString() : { $base64: bytes.toString("base64") };
const fromJson = (value: unknown) =>
  typeof value === "string"
    ? Buffer.from(value)
    : Buffer.from((value as { $base64: string }).$base64, "base64");

interface Outcome {
  readonly exitCode: number | null;
  readonly stderr: string;
}

/** Stores one variable in the folder APP/dev/. */
type WayIn = (space: Workspace, name: string, bytes: Buffer) => Promise<Outcome> | Outcome;

function inProcess(space: Workspace, words: readonly string[], stdin: string | Buffer = "") {
  return runInProcess(words, { ...baseEnvironment, ...space.environment }, stdin);
}

function importing(format: string, write: (name: string, bytes: Buffer) => unknown): WayIn {
  return (space, name, bytes) => {
    space.write("in", Buffer.from(JSON.stringify(write(name, bytes))));
    const flags = ["--format", format, "-e", `${space.app}/dev/`, "--yes"];
    return inProcess(space, ["import", join(space.root, "in"), ...flags]);
  };
}

const waysIn: Record<string, WayIn> = {
  "an argument of set": (space, name, bytes) => {
    const words = ["set", "-e", `${space.app}/dev/`];
    if (bytes.includes(0)) return { exitCode: 1, stderr: "No shell can pass this argument." };
    if (isUtf8(bytes)) return inProcess(space, [...words, `${name}=${bytes.toString()}`]);
    const command = [process.execPath, holdfastProgram, ...words];
    const env = { ...baseEnvironment, ...space.environment };
    const run = spawnSync("sh", ["-c", `"$@" "${name}=$(cat)"`, "-", ...command], {
      env,
      input: bytes,
    });
    return { exitCode: run.status, stderr: run.stderr.toString() };
  },
  // The command removes the final line break of a single line, which could be a CR LF.
  "a pipe to set": (space, name, bytes) =>
    inProcess(
      space,
      ["set", "-e", `${space.app}/dev/`, name],
      /\n[^\r\n]/.test(String(bytes)) ? bytes : Buffer.concat([bytes, Buffer.from("\r\n")]),
    ),
  "secret create": (space, name, bytes) =>
    inProcess(
      space,
      [
        "secret",
        "create",
        `${space.app}/dev/${name}`,
        "--value-file=-",
        ...(isUtf8(bytes) ? [] : ["--binary"]),
      ],
      bytes,
    ),
  "a JSON file": importing("json", (name, bytes) => ({ [name]: asJson(bytes) })),
  "a Kubernetes Secret": importing("kubernetes", (name, bytes) => ({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "app" },
    ["data"]: { [name]: bytes.toString("base64") },
  })),
};

/** Returns the variables that come out, or the outcome of a command that has stopped. */
type WayOut = (space: Workspace, names: readonly string[]) => Promise<Buffer[] | Outcome>;

function exporting(
  flags: string,
  read: (file: string, names: readonly string[]) => Buffer[],
): WayOut {
  return async (space, names) => {
    const file = join(space.root, "out");
    const words = ["export", file, "-e", `${space.app}/dev/`, "--existing", "overwrite"];
    const outcome = await inProcess(space, [...words, ...flags.split(" ")]);
    return outcome.exitCode === 0 ? read(file, names) : outcome;
  };
}

function running(flagsFor: (name: string) => string[], print: string): WayOut {
  return async (space, names) => {
    const script = `for (const name of process.argv.slice(1)) console.log(${print}.toString("hex"))`;
    const words = ["run", "--no-mask", "-e", "APP/dev/", ...names.flatMap(flagsFor)];
    const outcome = await space.type([...words, "--", process.execPath, "-e", script, ...names]);
    if (outcome.exitCode !== 0) return outcome;
    return outcome.stdout
      .trimEnd()
      .split("\n")
      .map((hex) => Buffer.from(hex, "hex"));
  };
}

function sourcing(shell: string): WayOut {
  return exporting("--format env --dialect shell", (file, names) => {
    const script = `. "$1"; printf '%s\\0' ${names.map((name) => `"$${name}"`).join(" ")}`;
    const printed = execFileSync(shell, ["-c", script, "-", file], { input: "" }).toString();
    return printed
      .split("\0")
      .slice(0, -1)
      .map((each) => Buffer.from(each));
  });
}

const pick = (values: unknown, names: readonly string[]) =>
  names.map((name) => (values as Record<string, unknown>)[name]);

const waysOut: Record<string, WayOut> = {
  get: async (space, names) => {
    const values: Buffer[] = [];
    for (const name of names) {
      const words = ["get", name, "-e", `${space.app}/dev/`, "--output", "json"];
      const outcome = await inProcess(space, words);
      if (outcome.exitCode !== 0) return outcome;
      values.push(Buffer.from((JSON.parse(outcome.stdout) as { Value: string }).Value));
    }
    return values;
  },
  run: running(() => [], "Buffer.from(process.env[name])"),
  "run --file": running((name) => ["--file", name], "fs.readFileSync(process.env[name])"),
  JSON: exporting("--format json", (file, names) =>
    pick(JSON.parse(readFileSync(file, "utf8")), names).map(fromJson),
  ),
  YAML: exporting("--format yaml", (file, names) =>
    pick(parse(readFileSync(file, "utf8")), names).map(fromJson),
  ),
  Kubernetes: exporting("--format kubernetes", (file, names) => {
    const [encoded] = pick(parse(readFileSync(file, "utf8")), ["data"]);
    return pick(encoded, names).map((each) => Buffer.from(String(each), "base64"));
  }),
  sh: sourcing("/bin/sh"),
  bash: sourcing("/bin/bash"),
  zsh: sourcing("/usr/bin/zsh"),
};

describe("the bytes of a variable", () => {
  let node: DevNode;
  before(async function () {
    requireProgram(this, { places: ["/usr/bin/zsh"], install: "apt-get install zsh" });
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  /** A command may stop only for bytes that are no text, and must then give a reason. */
  function assertStopped({ stderr }: Outcome, values: readonly Buffer[], way: string): void {
    assert.ok(!values.every(isText), `${way} has stopped: ${stderr}`);
    assert.match(stderr, /binary|UTF-8|NUL|unchanged|No shell/, way);
  }

  async function assertComeOut(wayIn: WayIn, values: readonly Buffer[]): Promise<void> {
    const space = new Workspace(node);
    const names = values.map((_, at) => `V${at}`);
    for (const [at, bytes] of values.entries()) {
      const outcome = await wayIn(space, `V${at}`, bytes);
      if (outcome.exitCode === 0) continue;
      assertStopped(outcome, [bytes], `storing ${bytes.toString("hex")}`);
      return;
    }
    for (const [way, wayOut] of Object.entries(waysOut)) {
      const result = await wayOut(space, names);
      if (Array.isArray(result)) assert.deepEqual(result, values, way);
      else assertStopped(result, values, way);
    }
  }

  for (const [way, wayIn] of Object.entries(waysIn)) {
    it(`come out of every way if they are text that went in by ${way}`, () =>
      assertComeOut(wayIn, texts));

    it(`come out or stop a command if they are no text, and went in by ${way}`, async () => {
      for (const bytes of others) await assertComeOut(wayIn, [bytes]);
    });
  }
});
