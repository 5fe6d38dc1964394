// The tag holdfast:plain, from the import that sets it to the masking that follows it.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { responseText } from "../../src/contract/codec.ts";
import { sensitivityOf } from "../../src/contract/sensitive.ts";
import { Background, holdfast as program } from "./background.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

const dotenv = `NODE_ENV=production
PORT=3000
PIN=4711
PUBLIC_URL=http://localhost:3000
HOOK=https://localhost/services/T0/B0/xyz
API_KEY=key-0123456789
`;

describe("settings", () => {
  let node: DevNode;
  let file: string;

  before(async () => {
    node = await startDevNode();
    writeFileSync((file = join(node.folder, ".env")), dotenv);
  });

  after(() => node[Symbol.asyncDispose]());

  const holdfast = (line: string): Promise<Run> =>
    runHoldfast(line.split(" "), { environment: node.environment });
  const tagsOf = async (secretId: string) => (await node.client.describeSecret({ secretId })).tags;

  async function printed(flags: string, text: string, variables = {}): Promise<string> {
    const words = ["run", "--mask", ...flags.split(" "), "--", "sh", "-c", `echo "${text}"`];
    const run = await runHoldfast(words, { environment: { ...node.environment, ...variables } });
    return run.stdout.trim() + run.stderr;
  }

  it("are suggested by an import, which marks nothing unasked", async () => {
    const { stdout, stderr } = await holdfast(`import ${file} --into unmarked --yes`);

    assert.match(stdout + stderr, /add: --plain NODE_ENV PORT PUBLIC_URL$/m);
    assert.deepEqual((await tagsOf("unmarked")) ?? [], []);
    assert.equal(await printed("--from unmarked", "in $NODE_ENV mode"), "in ***** mode");
  });

  it("are not masked, also for a caller who may only read the value", async () => {
    await node.holdfast(`import ${file} --into marked --yes --plain NODE_ENV PUBLIC_URL`);
    const principal = "user/ci";
    await node.client.createPrincipal({ principal });
    const Statement = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };
    const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.client.putPolicy({ holder: principal, policyName: "read", policyDocument });
    const { token } = await node.client.createToken({ principal });

    const text = await printed("--from marked", "$NODE_ENV $PUBLIC_URL $API_KEY", {
      HOLDFAST_TOKEN: token,
    });

    assert.equal(text, "production http://localhost:3000 *****");
  });

  it("are whole secrets after an import with a prefix", async () => {
    await node.holdfast(`import ${file} --prefix each/ --yes --plain NODE_ENV`);

    assert.deepEqual(await tagsOf("each/NODE_ENV"), [{ key: "holdfast:plain", value: "true" }]);
    assert.equal(await printed("--from-prefix each/", "$NODE_ENV $API_KEY"), "production *****");
  });

  it("stop an import that names an unknown key, or more than a tag holds", async () => {
    const keys = Array.from({ length: 20 }, (_, at) => `A_LONG_SETTING_${at}`);
    writeFileSync(`${file}.long`, keys.map((key) => `${key}=true\n`).join(""));

    const unknown = await holdfast(`import ${file} --into none --yes --plain PROT`);
    const many = await holdfast(`import ${file}.long --into none --yes --plain ${keys.join(" ")}`);

    assert.deepEqual([unknown.exitCode, many.exitCode], [2, 2]);
    assert.match(unknown.stderr, /source lacks: PROT/);
    assert.match(many.stderr, /holds 256 characters/);
    await assert.rejects(tagsOf("none"), { code: "secret_not_found" });
  });

  it("do not unmask a secret inside them, or a password in a connection's field", async () => {
    const value = {
      host: "db.example.com",
      database: "pg://app:pw-in-a-url@db",
      URL: "https://example.com/?k={{holdfast:each/API_KEY}}",
      nested: { inner: "a-nested-secret" },
    };
    const tags = [{ key: "holdfast:plain", value: "URL nested" }];
    await node.holdfast("env create mixed/ --use each/API_KEY --yes");
    await node.client.createSecret({ name: "mixed/a", secretString: JSON.stringify(value), tags });

    assert.equal(
      await printed("--from mixed/a", "$host $database $URL $nested"),
      'db.example.com ***** https://example.com/?k=***** {"inner":"*****"}',
    );
  });

  it("lose their mark when an import replaces the value", async () => {
    writeFileSync(`${file}.new`, "NODE_ENV=another\n");

    await node.holdfast("copy each/NODE_ENV again/NODE_ENV --yes");
    assert.match(await node.holdfast("secret show again/NODE_ENV"), /holdfast:plain/);

    await node.holdfast(`import ${file}.new --prefix again/ --existing overwrite --yes`);

    assert.doesNotMatch(await node.holdfast("secret show again/NODE_ENV"), /holdfast:plain/);
  });

  it("include a connection's fields only if they cannot hold a credential", () => {
    const kindOf = (value: string) => sensitivityOf()("host", value);
    const credentials = [
      "a:pw@tcp(localhost)/db",
      "redis://token@localhost",
      "scott/tiger@localhost",
      "Server=localhost;Password = x",
      "https://localhost/t?secret=x",
    ];
    const settings = [
      "localhost:5432",
      "me@localhost",
      "https://localhost/token",
      ":/@\"'\\",
      "[::1]",
    ];

    assert.deepEqual(new Set(credentials.map(kindOf)), new Set(["sensitive"]));
    assert.deepEqual(new Set(settings.map(kindOf)), new Set(["connection"]));
  });

  it("leave no secret unmasked in what common programs print of it", async () => {
    const value = `Hq7x'Lm2V&Zr4!"Kp8w/é<${"long".repeat(12)}`;
    await node.client.createSecret({ name: "odd", secretString: value });
    const script = String.raw`exec 2>&1; (set -x; : "$V"); printf '%q\n' "$V"; export -p | grep ' V='
      echo "$V" | base64; for user in a ab abc; do printf %s "$user:$V" | base64 -w0; echo; done
      python3 -c 'import html,json,os; v=os.environ["V"]; print(json.dumps(v), repr(v), html.escape(v))'`;
    const environment = { ...node.environment, LANG: "C.UTF-8" };

    const { stdout } = await runHoldfast(["run", "--env", "V=odd", "--", "bash", "-c", script], {
      environment,
    });

    assert.equal(stdout.match(/\*{5}/g)?.length, 11, stdout);
    assert.doesNotMatch(stdout, /\w{8}/);
  });

  it("are masked by run --watch once their mark is removed", async () => {
    const words = [
      ...program,
      ..."run --watch --env V=each/NODE_ENV -- sh -c".split(" "),
      "echo in $V; read -r line",
    ];
    await using run = new Background(words, node.environment, node.folder);
    await run.prints(/^in production/);

    await node.client.untagResource({ secretId: "each/NODE_ENV", tagKeys: ["holdfast:plain"] });

    await run.prints(/^in \*{5}/m);
  });

  it("add no field to a response of AWS's API", () => {
    const response = { name: "a", secretString: "b", plain: "true" };

    assert.equal(responseText("GetSecretValue", response), '{"Name":"a","SecretString":"b"}');
  });
});
