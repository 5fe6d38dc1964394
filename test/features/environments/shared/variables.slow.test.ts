import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { editorLine } from "../../../../src/base/dotenv-export.ts";
import { parseDotenv } from "../../../../src/base/dotenv.ts";
import { Resolver } from "../../../../src/client/resolver.ts";
import {
  planVariableChanges,
  type Wanted,
} from "../../../../src/features/environments/shared/changes.ts";
import { importedDotenv } from "../../../../src/features/environments/shared/imported.ts";
import {
  folderNamed,
  formatOrigin,
  variablesOf,
  type Folder,
} from "../../../../src/features/environments/shared/variables.ts";
import { literal } from "../../../../src/contract/references.ts";

function folder(prefix: string, values: Record<string, string>, more: object = {}): Folder {
  const secrets = Object.entries(values).map(([name, value]) => {
    return { name: prefix + name, versionId: "1", value, mark: undefined, ...more };
  });
  return { prefix, secrets };
}

function valuesOf(...folders: Folder[]) {
  return Object.fromEntries(Array.from(variablesOf(folders), ([name, { value }]) => [name, value]));
}

function plan(folders: Folder[], wanted: Record<string, string | undefined>) {
  const wishes = Object.entries(wanted).map(([name, value]): [string, Wanted] => [name, { value }]);
  return planVariableChanges(folders, new Map(wishes), { marksSettings: true });
}

/** The last folder once the batch is applied. */
function applied(folders: Folder[], { changes }: ReturnType<typeof plan>): Folder {
  const { prefix, secrets } = folders.at(-1) ?? assert.fail();
  const after = new Map(secrets.map((secret) => [secret.name, secret]));
  for (const { name, action, versions = [] } of changes) {
    assert.equal(after.has(name), action !== "create");
    const value = versions[0]?.secretString ?? after.get(name)?.value;
    assert.notEqual(value, "");
    if (action === "delete") after.delete(name);
    else after.set(name, { name, versionId: "2", value, mark: undefined });
  }
  return { prefix, secrets: [...after.values()] };
}

describe("the variables of a folder", () => {
  it("follow the first row of the rule that fits", () => {
    const secrets = {
      SENTRY_DSN: '{"SENTRY_DSN":""}',
      http_proxy: '{"http_proxy":"p"}',
      FEATURE_FLAGS: '{"a":1}',
      ConnectionStrings__Main: "c",
      "api-key": "k",
      db: '{"host":"h","port":5432,"PGSSLMODE":"require"}',
      "stripe/key": "s",
    };

    assert.deepEqual(valuesOf(folder("shop/dev/", secrets)), {
      SENTRY_DSN: "",
      http_proxy: "p",
      FEATURE_FLAGS: '{"a":1}',
      ConnectionStrings__Main: "c",
      API_KEY: "k",
      DB_HOST: "h",
      DB_PORT: "5432",
      PGSSLMODE: "require",
      STRIPE_KEY: "s",
    });
  });

  it("prefer a later folder, and then the secret with the variable's own name", () => {
    const shared = folder("shared/", { A: "shared", B: "{{holdfast:./A}}" });
    const own = folder("p/", { a: "derived", DB_HOST: "own", db: '{"host":"derived"}' });

    assert.deepEqual(valuesOf(shared, own), {
      A: "derived",
      B: "{{holdfast:shared/A}}",
      DB_HOST: "own",
    });
  });

  it("have rivals only among the derived ones of one folder", () => {
    const folders = [folder("s/", { "a-b": "0" }), folder("p/", { "a-b": "1", a: '{"b":"2"}' })];

    assert.deepEqual(variablesOf(folders).get("A_B")?.rivals.map(formatOrigin), ["p/a-b"]);
  });

  it("belong to one folder, however it is written", () => {
    assert.deepEqual(["p/dev", "p/dev/", "p/dev/*"].map(folderNamed), Array(3).fill("p/dev/"));
    for (const text of ["", "/", "*", "!p/", "p d/"]) assert.equal(folderNamed(text), undefined);
  });
});

describe("the batch for changed variables", () => {
  const name = fc.constantFrom("A", "a", "DB_HOST", "DB_PORT", "API_KEY", "x.y", "db", "__proto__");
  const value = fc.oneof(
    fc.constantFrom(
      "",
      "1",
      "true",
      '{"A":"x"}',
      '{"a":"x"}',
      '{"host":"x"}',
      '{"$base64":"AA=="}',
    ),
    fc
      .array(fc.constantFrom("{{", "!", "holdfast:", "./A", "}}", '"', "\n", "é"), { maxLength: 6 })
      .map((parts) => parts.join("")),
  );

  it("gives each variable its value, and leaves the others as they were", async () => {
    const start = folder("p/", { db: '{"host":"h", "port":1}', "api-key": "k" });
    const edits = fc.array(fc.array(fc.tuple(name, fc.option(value, { nil: undefined }))));
    let made = 0;
    const property = fc.property(edits, async (rounds) => {
      let current = start;
      const model = new Map(Object.entries(valuesOf(start)));
      for (const round of rounds) {
        const wanted = Object.fromEntries(round.map(([key, text]) => [key, text && literal(text)]));
        const result = plan([current], wanted);
        if (result.steps.some(({ action }) => action === "cannot")) continue;
        made += result.changes.length;
        current = applied([current], result);
        for (const [key, text] of new Map(round)) model.set(key, text);
      }
      const { secrets } = current;
      const getSecretValue = ({ secretId }: { secretId: string }) => {
        const secretString = String(secrets.find((each) => each.name === secretId)?.value);
        return Promise.resolve({ name: secretId, secretString, versionStages: [] });
      };
      const resolver = new Resolver(
        { getSecretValue, getEnvironment: () => assert.fail() },
        "environment",
      );
      resolver.enter([current], variablesOf([current]));
      const got = new Map<string, string>();
      for (const [key, { secret, key: field }] of variablesOf([current])) {
        got.set(key, String(await resolver.render([{ secretId: secret.name, key: field }])));
      }

      assert.deepEqual(got, new Map([...model].filter(([, text]) => text !== undefined)));
    });

    await fc.assert(property, { seed: 1, numRuns: 1_000 });
    assert.ok(made > 1_000, `${made} changes`);
  });

  it("changes a key where it is, and keeps its type", () => {
    const { changes } = plan([folder("p/", { db: '{"port": 1, "a":2}' })], { DB_PORT: "5432" });

    assert.deepEqual(changes[0]?.versions, [{ secretString: '{"port": 5432, "a":2}' }]);
  });

  it("refers to a variable wherever that is stored", () => {
    const folders = [folder("s/", { H: "h" }), folder("p/", { db: '{"password":"p"}' })];

    const { changes } = plan(folders, { URL: "{{holdfast:./DB_PASSWORD|url}}@{{holdfast:./H}}" });

    const secretString = "{{holdfast:./db#password|url}}@{{holdfast:s/H}}";
    assert.deepEqual(changes[0]?.versions, [{ secretString }]);
  });

  it("rejects a value that no variable can have", () => {
    const folders = [folder("p/", { A: "1", B: "{{holdfast:./A}}", db: '{"password":"p"}' })];
    const reasonFor = (wanted: Record<string, string | undefined>) =>
      plan(folders, wanted).steps.find(({ action }) => action === "cannot")?.notes[0] ?? "";

    assert.match(reasonFor({ C: "a\0b" }), /NUL/);
    assert.match(reasonFor({ C: "x".repeat(65_537) }), /limit is 65536/);
    assert.match(reasonFor({ db: "x" }), /p\/db holds something else/);
  });

  it("says that a variable's name after a dollar sign stays text", () => {
    const { steps } = plan([folder("p/", { A: "1" })], { B: "x${A}", C: "$B", D: "pa$word" });

    assert.deepEqual(
      steps.map(({ notes }) => notes.join().split(";")[0]),
      ["${A} stays text", "$B stays text", ""],
    );
  });

  it("gives a new secret the key that its neighbours share", () => {
    const { changes } = plan([folder("p/", { A: "1" }, { kmsKeyId: "alias/prod" })], { B: "2" });

    assert.equal(changes[0]?.kmsKeyId, "alias/prod");
  });

  it("removes the mark of one key whose value no longer looks like a setting", () => {
    const marked = folder("p/", { app: '{"PORT":"1","MODE":"on"}' }, { mark: "PORT MODE" });

    const { changes } = plan([marked], { PORT: "Zk3-x9Yq" });

    assert.deepEqual(changes[0]?.tags, [{ key: "holdfast:plain", value: "MODE" }]);
  });
});

describe("a .env file for an environment", () => {
  const stored = (text: string, dialect?: "dotenv" | "compose") =>
    Object.fromEntries(
      Array.from(importedDotenv(text, dialect).wanted, ([key, each]) => [key, each.value]),
    );

  it("needs no dialect for quotes, comments and references", () => {
    assert.deepEqual(stored(`A="x y" # c\nexport B='\${A}'\nC=\${A}/z\nD= # none\nE=pa$word`), {
      A: "x y",
      B: "${A}",
      C: "{{holdfast:./A}}/z",
      D: "",
      E: "pa$word",
    });
  });

  it("is rejected at a line that is still ambiguous, without its value", () => {
    for (const line of [
      "B=hunter#2",
      "B=${HOME}hunter",
      "B=$A/hunter",
      'B="hunter\\"2"',
      "B=`hunter`",
    ]) {
      assert.throws(() => stored(`A=1\n${line}`), /^(?!.*hunter).*B on line 2.*--dialect/);
    }
  });

  it("keeps references unless the dialect keeps the text, or the result would differ", () => {
    assert.equal(stored("A=1\nB=${A}", "dotenv")["B"], "${A}");
    assert.equal(stored("A=1\nB=$A", "compose")["B"], "{{holdfast:./A}}");
    assert.equal(stored("A=\nB=${A:-2}", "compose")["B"], "2");
    assert.equal(stored("A=1\nB=${A}\nA=2")["B"], "1");
    assert.equal(stored("A=\nA=${A}")["A"], "");
    assert.equal(stored(`A='"'\nB={"a":"\${A}"}`)["B"], '{"a":"""}');
  });

  it("holds any value in the editor", async () => {
    const unit = fc.constantFrom(
      ..."a '\"\\#$\n\r{}`".split(""),
      "${A}",
      "\\n",
      "{{holdfast:./A}}",
    );
    await fc.assert(
      fc.property(fc.string({ unit }), (text) => {
        const { variables } = parseDotenv(`${editorLine("A", text)}B='1'\n`, "editor");
        assert.deepEqual(Object.fromEntries(variables), { A: text, B: "1" });
      }),
      { seed: 1, numRuns: 2_000 },
    );
  });
});
