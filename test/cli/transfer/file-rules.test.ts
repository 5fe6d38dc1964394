// Which rules a file is read by, who may read a written one, and what an export selects.
import assert from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "../environment/workspace.ts";

describe("a file of secrets on the command line", () => {
  let node: DevNode;
  let space: Workspace;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(() => {
    space = new Workspace(node);
  });

  async function refused(line: string, message: RegExp): Promise<void> {
    const { exitCode, output } = await space.here(line);
    assert.match(output, message);
    assert.doesNotMatch(output, /hunter/);
    assert.notEqual(exitCode, 0);
  }

  async function imported(file: string, text: string, flags = ""): Promise<unknown> {
    space.write(file, text);
    await space.typed("env create APP/dev/");
    await space.typed(`import ${file} -e APP/dev/ --yes ${flags}`.trim());
    const { secretString = "" } = await node.client.getSecretValue({
      secretId: `${space.app}/dev/`,
    });
    return JSON.parse(secretString);
  }

  for (const [file, line, message] of [
    ["app.properties", "import FILE -e APP/dev/ --yes", /a \.properties file.*convert it to JSON/],
    ["env.toml", "import FILE --into APP/all --yes", /a \.toml file/],
    ["app.ini.example", "export FILE -e APP/dev/", /a \.ini file/],
    ["app.conf", "import FILE -e APP/dev/ --yes", /Cannot tell the format.*--format/],
    ["app.yaml", "run -e APP/dev/ --from-file FILE -- true", /a \.yaml file/],
  ] as const) {
    it(`is refused by its name in ${line.replace("FILE", file)}`, async () => {
      space.write(file, "A=hunter2\n");
      await refused(line.replace("FILE", file), message);
    });
  }

  it("is read as a shell reads it if its name says so", async () => {
    assert.deepEqual(await imported("env.sh", "A=a\\ b\n"), { A: "a b" });
  });

  it("is no .env file if it has the lines of YAML", async () => {
    space.write("decrypted", "A: hunter2\n");
    await refused("import decrypted -e APP/dev/ --yes", /line 1 is not NAME=VALUE/);
  });

  it("is a Kubernetes manifest only if --format says so", async () => {
    space.write("s.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: s}, data: {A: YQ==}}");
    await refused("import s.yaml --into APP/all --yes", /--format kubernetes/);
  });

  it("gets no advice to add the quotes that a value has", async () => {
    space.write(".env", "A='hunter\\\\n'\n");
    await refused("import .env -e APP/dev/ --yes", /A on line 1 .* without quotes.*--dialect/);
  });

  describe("with a nested section", () => {
    const text = '{"A":1.10,"Db":{"Main":"hunter2","Hosts":["a"],"None":{}}}';

    for (const destination of ["-e APP/dev/", "--prefix APP/"]) {
      it(`needs a choice with ${destination}`, async () => {
        space.write("app.json", text);
        await refused(`import app.json ${destination} --yes`, /Db .*--nested json.*flatten/);
      });
    }

    it("gives one JSON value with --nested json", async () => {
      const Db = '{"Main":"hunter2","Hosts":["a"],"None":{}}';
      assert.deepEqual(await imported("app.json", text, "--nested json"), { A: "1.10", Db });
    });

    it("gives joined names with --nested flatten", async () => {
      const expected = { A: "1.10", Db__Main: "hunter2", Db__Hosts__0: "a", Db__None: "" };
      assert.deepEqual(await imported("app.yaml", text, "--nested flatten"), expected);
    });

    for (const [what, json, message] of [
      ["a joined name that another key has", '{"a":{"b":1},"a__b":2}', /a__b twice/],
      ["a nested key that occurs twice", '{"a":{"b":1,"b":2}}', /key b twice/],
      ["a joined name that is too long", `${'{"a":'.repeat(90)}1${"}".repeat(90)}`, /over 256/],
    ] as const) {
      it(`refuses ${what}`, async () => {
        space.write("app.json", json);
        await refused("import app.json -e APP/dev/ --nested flatten --yes", message);
      });
    }
  });

  describe("that exists", () => {
    const path = (): string => join(space.root, "out.env");
    const overwrite = "export out.env -e APP/dev/ --existing overwrite";

    beforeEach(async () => {
      await space.store({ "dev/A": "hunter2" });
      space.write("out.env", "A=old\n");
      space.write("tpl", "A={{ holdfast:APP/dev/A }}\n");
    });

    for (const [line, mode] of [
      [overwrite, "0604"],
      ["inject tpl --out out.env", "0640"],
    ] as const) {
      it(`needs --mode if it has ${mode}, in ${line}`, async () => {
        chmodSync(path(), mode);

        await refused(line, new RegExp(`--mode 0600.*--mode ${mode}`));
        assert.equal(readFileSync(path(), "utf8"), "A=old\n");

        await space.typed(`${line} --mode ${mode}`);
        assert.equal(readFileSync(path(), "utf8"), "A=hunter2\n");
        assert.equal(statSync(path()).mode & 0o777, Number.parseInt(mode, 8));
      });
    }

    it("needs no mode to be kept", async () => {
      chmodSync(path(), 0o644);
      assert.match(await space.typed("export out.env -e APP/dev/ --existing skip"), /Kept/);
    });
  });

  it("is not exported without a source", async () => {
    await space.store({ "dev/A": "hunter2" });
    await refused("export all.json", /-e.*--prefix.*--from/);
    assert.deepEqual(readdirSync(space.root), []);
  });

  for (const source of ["-e APP/dev/", "--prefix APP/dev/"]) {
    it(`is not exported without a variable, with ${source}`, async () => {
      await space.typed("env create APP/dev/");
      await refused(`export all.json ${source}`, /no variable/);
      assert.deepEqual(readdirSync(space.root), []);
    });
  }
});
