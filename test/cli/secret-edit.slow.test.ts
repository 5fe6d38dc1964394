import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { holdfastProgram, runHoldfast, type Run } from "./run-holdfast.ts";
import { TerminalSession } from "./terminal-session.ts";
import { eventually } from "../support/waiting.ts";

const original = '{"user":"app","10":12345678901234567890,"2":1.0,"port":5432}';

describe("secret set and secret edit", () => {
  let node: DevNode;
  let name: string;
  let scratch: string;
  let environment: Record<string, string>;

  before(async () => {
    node = await startDevNode();
    scratch = join(node.folder, "scratch");
    mkdirSync(scratch);
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    name = `app/${randomUUID()}`;
    environment = { ...node.environment, TMPDIR: scratch };
    await node.client.createSecret({ name, secretString: original });
  });
  afterEach(() => {
    assert.deepEqual(readdirSync(scratch), []);
  });

  function holdfast(line: string, stdin?: string): Promise<Run> {
    return runHoldfast(line.split(" "), { environment, stdin });
  }

  async function stored(secretId = name): Promise<string | undefined> {
    return (await node.client.getSecretValue({ secretId })).secretString;
  }

  async function put(secretString: string): Promise<void> {
    await node.client.putSecretValue({ secretId: name, secretString });
  }

  /** A shell script as the editor. `theirs` makes another user's change while it is open. */
  function useEditor(script: string): void {
    const file = join(node.folder, "my editor");
    const theirs = `theirs() { printf %s "$1" | '${process.execPath}' '${holdfastProgram}' secret put ${name} --value-stdin >/dev/null; }`;
    writeFileSync(file, `#!/bin/sh\nshift\n${theirs}\n${script}\n`, { mode: 0o755 });
    environment["EDITOR"] = `'${file}' --wait`;
  }

  it("changes only the named keys, and warns of the shell history", async () => {
    const run = await holdfast(`secret set ${name} user=a=b port=5433 1=007 pem --unset 2`, "x\n");

    assert.equal(
      await stored(),
      '{"user":"a=b","10":12345678901234567890,"port":5433,"1":"007","pem":"x"}',
    );
    assert.match(run.stderr, /^Warning: A value on the command line stays in the shell history/);
    assert.ok(!(run.stdout + run.stderr).includes("a=b"));
  });

  it("fills a secret without a value, and adds no version for the same value", async () => {
    await node.client.createSecret({ name: `${name}/empty` });
    const line = `secret set ${name}/empty --json --from-file ids=- -o json`;

    const runs = [await holdfast(line, "[1e400]\n"), await holdfast(line, "[1e400]")];

    const results = runs.map(({ stdout }) => (JSON.parse(stdout) as { Result: string }).Result);
    assert.deepEqual([results, runs[0]?.stderr], [["updated", "unchanged"], ""]);
    assert.equal(await stored(`${name}/empty`), '{"ids":[1e400]}');
  });

  it("keeps the keys of all concurrent writers, also while the secret is created", async () => {
    const keys = ["a", "b", "c", "d", "e"];

    const runs = await Promise.all(keys.map((key) => holdfast(`secret set ${name}/new ${key}=1`)));

    assert.deepEqual(
      runs.map(({ exitCode }) => exitCode),
      [0, 0, 0, 0, 0],
    );
    assert.deepEqual(
      Object.keys(JSON.parse((await stored(`${name}/new`)) ?? "") as object).sort(),
      keys,
    );
  });

  it("prompts for a value, which is neither shown nor trimmed nor in the process list", async () => {
    await using terminal = TerminalSession.holdfast(`secret set ${name} a=1 user`, environment);
    await terminal.shows(/Value of "user" \(hidden\): /);
    const { commandLine } = terminal;
    terminal.type(" s3cret \r");

    assert.equal(await terminal.exitCode, 0);
    assert.match(commandLine, /^holdfast secret set\0*$/);
    assert.ok(!terminal.raw.includes("s3cret"));
    assert.match((await stored()) ?? "", /"user":" s3cret "/);
  });

  it("rejects mistakes without quoting a value", async () => {
    await node.client.createSecret({ name: `${name}/text`, secretString: "s3cret" });
    const mistakes = {
      "user=s3cret a=1": /Expected the secret before the keys/,
      [`${name} s3cret`]: /No value was entered/,
      [`${name} -a=s3cret`]: /Unknown option/,
      [`${name} a=s3cret --json`]: /"a" is not JSON/,
      [`${name} a=s3cret --unset a`]: /given twice/,
      [`${name} a=${"s3cret".repeat(11_000)}`]: /the limit is 65536/,
      [`${name}/text a=s3cret`]: /is not a JSON object/,
    };

    for (const [line, message] of Object.entries(mistakes)) {
      const { stderr, exitCode } = await holdfast(`secret set ${line}`);

      assert.match(stderr, message);
      assert.ok(exitCode !== 0 && !stderr.includes("s3cret"), stderr);
    }
    assert.equal(await stored(), original);
  });

  it("edits a private file with a line for each key, and stores it as compact as it was", async () => {
    useEditor(`stat -c %a "$1" "\${1%/*}"; cat "$1"; sed -i.bak s/app/web/ "$1"`);

    const { stdout } = await holdfast(`secret edit ${name}`);

    assert.match(stdout, /^600\n700\n\{\n {2}"user": "app",\n {2}"10": 12345678901234567890,\n/);
    assert.equal(await stored(), original.replace("app", "web"));
  });

  it("does not add the editor's final newline to a password", async () => {
    await put("old");
    useEditor('echo new > "$1"');

    await holdfast(`secret edit ${name}`);

    assert.equal(await stored(), "new");
  });

  it("merges a concurrent change to another key", async () => {
    const theirs = original.replace("5432", "6543");
    useEditor(`theirs '${theirs}'; sed -i s/app/web/ "$1"`);

    await holdfast(`secret edit ${name}`);

    assert.equal(await stored(), theirs.replace("app", "web"));
  });

  const unsaved: [what: string, script: string, message: RegExp, value?: string][] = [
    ["no change", "true", /is unchanged/],
    ["a failed editor", 'echo {} > "$1"; exit 3', /ended with exit code 3/],
    ["an empty file", ': > "$1"', /the value is empty/],
    ["broken JSON", `echo '{"a": s3cret}' > "$1"`, /unexpected character at line 1, column 7/],
    [
      "a change to the same key",
      `theirs '{"user":"x"}'; sed -i s/app/web/ "$1"`,
      /the key "user" of .* was modified concurrently/,
      '{"user":"x"}',
    ],
    [
      "a change to plain text",
      `theirs text; sed -i s/app/web/ "$1"`,
      /the value of .* was modified concurrently/,
      "text",
    ],
  ];
  for (const [what, script, message, value = original] of unsaved) {
    it(`stores nothing after ${what}`, async () => {
      useEditor(script);

      const { stdout, stderr } = await holdfast(`secret edit ${name}`);

      assert.match(stdout + stderr, message);
      assert.ok(!stderr.includes("s3cret"));
      assert.equal(await stored(), value);
    });
  }

  it("reopens a conflict on a terminal with both values, and leaves Ctrl-C to the editor", async () => {
    useEditor(`if grep -q '^<<<<<<<' "$1"; then
  trap 'echo interrupted' INT; cat "$1"; read -r _; read -r line; echo "$line" > "$1"
else theirs '{"user":"theirs"}'; sed -i s/app/mine/ "$1"; fi`);
    await using terminal = TerminalSession.holdfast(`secret edit ${name}`, environment);

    await terminal.shows(/modified concurrently[^]*Edit it again\? \[Y\/n\] /);
    terminal.type("\r");
    await terminal.shows(/"mine"[^]*=======[^]*"theirs"[^]*>>>>>>>/);
    terminal.type("\u0003");
    await terminal.shows(/interrupted/);
    terminal.type('{"user": "both"}\r{"user": "both"}\r');

    assert.equal(await terminal.exitCode, 0);
    assert.equal(await stored(), '{"user":"both"}');
  });

  for (const signal of ["INT", "TERM", "HUP", "KILL"]) {
    it(`leaves no file after SIG${signal}`, async () => {
      const marker = join(node.folder, signal);
      // The output ends only when the editor does, which all but SIGKILL must bring about.
      const wait = signal === "KILL" ? "" : "exec sleep 600";
      useEditor(`cp "$1" "$1.swp" && touch '${marker}' && kill -${signal} $PPID; ${wait}`);

      const { exitCode } = await holdfast(`secret edit ${name}`);

      if (signal === "KILL") await eventually(() => readdirSync(scratch).length === 0);
      assert.deepEqual([exitCode, existsSync(marker), readdirSync(scratch)], [null, true, []]);
      assert.equal(await stored(), original);
    });
  }
});
