import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { CommandBench } from "./command-bench.ts";
import { TerminalSession } from "./terminal-session.ts";

const awkward = [
  "no",
  "0123",
  "1e3",
  "=",
  "2026-01-31",
  "a\tb\nc\n",
  " #x",
  "\u202e\u001b[2J\u0085",
];
const value = '{"id": 12345678901234567890, "password": "a\\"b\\n", "pool": {"max": 1.0}}';
const escape = "\u001b";

describe("output formats", () => {
  const events = new EventEmitter();
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open(async (operation, { secretId, filters, nextToken }) => {
      if (secretId === "gone") throw refuseCall("secret_not_found", {});
      if (operation !== "ListSecrets") return { name: "db", secretString: value };
      if (filters?.[0]?.values[0] !== "slow/") {
        return { secretList: awkward.map((description, at) => ({ name: `n${at}`, description })) };
      }
      if (nextToken === undefined) return { secretList: [{ name: "slow/a" }], nextToken: "2" };
      await once(events, "release");
      return { secretList: [] };
    });
  });
  after(() => bench[Symbol.asyncDispose]());

  it("has the same content in YAML 1.1 and 1.2 as in JSON", async () => {
    const json = await bench.holdfast("secret list -o json");
    const { stdout } = await bench.holdfast("secret list -o yaml");

    assert.match(stdout, /^SecretList:\n[ -~\n]+$/);
    for (const version of ["1.1", "1.2"] as const) {
      assert.deepEqual(parse(stdout, { version }), JSON.parse(json.stdout));
    }
  });

  it("prints text as one tab-separated line for each row", async () => {
    const { stdout } = await bench.holdfast("secret list -o text");

    const rows = stdout.split("\n", awkward.length + 1).map((line) => line.split("\t"));
    assert.deepEqual(rows[5], ["n5", String.raw`a\x09b\x0ac\x0a`, "", "", ""]);
    assert.deepEqual(
      rows.map((row) => row.length),
      [...awkward.map(() => 5), 1],
    );
  });

  it("applies to offline commands", async () => {
    const stdin = '{"Statement":{"Effect":"Deny","Action":"kms:Decrypt","Resource":"*"}}';
    const json = await bench.holdfast("access policy lint - -o json", { stdin });
    const yaml = await bench.holdfast("access policy lint - -o yaml", { stdin });

    assert.doesNotMatch(yaml.stdout, /^\{/);
    assert.deepEqual(parse(yaml.stdout), JSON.parse(json.stdout));
  });

  const failures = [
    ["secret get gone", "secret_not_found", 1],
    ["secret get db --field pasword", "field_not_found", 1],
    ["secret get db --bogus", "usage", 2],
    ["secret list !prod", "usage", 2],
    ["--endpoint 127.0.0.1:1 status", "unreachable", 3],
    ["backup verify /no/such", "command_failed", 1],
  ] as const;
  for (const [line, code, exitCode] of failures) {
    it(`reports "${line}" as JSON`, async () => {
      const run = await bench.holdfast(`${line} -o json`);

      const { Error: error } = JSON.parse(run.stderr) as { Error: Record<string, unknown> };
      assert.deepEqual([error["Code"], error["ExitCode"]], [code, exitCode]);
      assert.deepEqual([run.exitCode, run.stdout], [exitCode, ""]);
      assert.match(String(error["Message"]), /\w+ \w+/);
    });
  }

  it("ends the help for a missing command with an error in JSON", async () => {
    const { stderr, exitCode } = await bench.holdfast("secret -o json");

    assert.match(stderr, /^Usage: [^]*\n\{"Error":\{"Code":"usage",.*\}\n$/);
    assert.equal(exitCode, 2);
  });

  it("does not mistake an option's value for -o", async () => {
    await bench.holdfast("random-password --exclude-characters -oO0");

    assert.deepEqual(bench.requests, [["GetRandomPassword", { excludeCharacters: "-oO0" }]]);
  });

  it("prints a field as it is written", async () => {
    const fields = ["id", "password", "pool", "password -o json"];
    const runs = fields.map((field) => bench.holdfast(`secret get db --field ${field}`));

    assert.deepEqual(
      (await Promise.all(runs)).map(({ stdout }) => stdout),
      ["12345678901234567890", 'a"b\n', '{"max": 1.0}', '"a\\"b\\n"\n'],
    );
  });

  for (const line of ["--help", "secret list", "secret get gone"]) {
    it(`colours "${line}" only on a terminal without NO_COLOR`, async () => {
      const { environment } = bench;
      await using coloured = TerminalSession.holdfast(line, environment);
      await using plain = TerminalSession.holdfast(line, { ...environment, NO_COLOR: "1" });
      const piped = await bench.holdfast(line, {
        environment: { TERM: "xterm", FORCE_COLOR: "1" },
      });
      await Promise.all([coloured.exitCode, plain.exitCode]);

      assert.ok(coloured.raw.includes(`${escape}[0m`));
      assert.ok(!coloured.raw.includes(`${escape}[2J`));
      assert.ok(!plain.raw.includes(`${escape}[0m`));
      assert.ok(!(piped.stdout + piped.stderr).includes(escape));
      assert.equal(coloured.text.split("\n").at(-2)?.length, plain.text.split("\n").at(-2)?.length);
    });
  }

  it("shows progress on a terminal, and erases it before the result", async () => {
    await using terminal = TerminalSession.holdfast("secret list slow/ -o text", bench.environment);

    await terminal.shows(/Listing secrets: 1, \d+ s/);
    events.emit("release");

    assert.equal(await terminal.exitCode, 0);
    assert.ok(terminal.raw.includes(` s\r${escape}[Kslow/a\t`), terminal.raw);
  });
});
