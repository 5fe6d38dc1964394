// `apply`, `copy`, `diff`, `restore` and `secret rollback` against whole nodes. The manual's
// examples cover their ordinary use.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { parseBatchFile } from "../../src/cli/changes/batch-file.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { grpcFace } from "../conformance/grpc-face.ts";
import { startWholeNode, untilServing, type WholeNode } from "../conformance/one-node-region.ts";
import { runHoldfast, type RunOptions } from "./run-holdfast.ts";

interface Served {
  readonly whole: WholeNode;
  readonly client: HoldfastClient;
  readonly environment: Readonly<Record<string, string>>;
}

async function serve(): Promise<Served> {
  const whole = await startWholeNode();
  const reach = { ca: whole.tls.cert, token: whole.credentials.token };
  await using face = grpcFace(whole.grpc, reach);
  await untilServing(face);
  const environment = {
    HOLDFAST_ENDPOINT: whole.grpc,
    HOLDFAST_TOKEN: reach.token,
    HOLDFAST_CA_FILE: join(whole.folder, "server.crt"),
    HOME: whole.folder,
  };
  return { whole, environment, client: new HoldfastClient({ endpoints: [whole.grpc], ...reach }) };
}

describe("the commands that change many secrets", () => {
  let near: Served;
  let far: Served;
  let client: HoldfastClient;

  before(async () => {
    [near, far] = [await serve(), await serve()];
    ({ client } = near);
    const settings = Object.entries({ ...far.environment, HOLDFAST_REGION: "far" });
    writeFileSync(
      join(near.whole.folder, "far.env"),
      settings.map((each) => each.join("=")).join("\n"),
    );
  });

  after(async () => {
    for (const each of [near, far]) {
      each.client.close();
      await each.whole[Symbol.asyncDispose]();
    }
  });

  /** Every value in these tests contains "s3cret". */
  async function holdfast(line: string, options: RunOptions = {}) {
    const environment = {
      ...near.environment,
      ...options.environment,
      HOLDFAST_OTHER_REGIONS: join(near.whole.folder, "far.env"),
    };
    const run = await runHoldfast(line.split(" "), { ...options, environment });
    const printed = (run.stdout + run.stderr).replaceAll(/ +/g, " ");
    if (!line.includes("--show-values")) assert.doesNotMatch(printed, /s3cret/);
    return { ...run, printed };
  }

  const create = (name: string, more = {}) =>
    client.createSecret({ name, secretString: "s3cret old", ...more });
  const put = (secretId: string, secretString = "s3cret new", versionStages?: string[]) =>
    client.putSecretValue({ secretId, secretString, versionStages });
  const valueOf = async (secretId: string, versionStage?: string) =>
    (await client.getSecretValue({ secretId, versionStage })).secretString;

  /** The time of the region's last change, once its clock has moved on. */
  async function now(): Promise<string> {
    const { lastChangedDate: time = 0 } = await client.describeSecret({
      secretId: (await create(`clock/${crypto.randomUUID()}`)).arn ?? "",
    });
    for (let later = time; later === time;) {
      const { arn: secretId = "" } = await create(`clock/${crypto.randomUUID()}`);
      later = (await client.describeSecret({ secretId })).lastChangedDate ?? 0;
    }
    return new Date(time).toISOString();
  }

  it("restore values and labels as new versions, name what is lost, and can run again", async () => {
    const { keyMetadata: { keyId = "" } = {} } = await client.createKey({});
    for (const name of ["r/value", "r/deleted", "r/purged", "r/same", "rx"]) await create(name);
    await create("r/keyed", { kmsKeyId: keyId });
    await put("r/value", "s3cret then", ["AWSCURRENT", "blue"]);
    const old = { secretString: "s3cret", createdDate: 0 };
    await client.changeSecrets({
      changes: [{ name: "r/pruned", action: "create", versions: [old] }],
    });
    const at = await now();
    const versions = Array.from({ length: 100 }, () => ({
      secretString: "s3cret",
      versionId: crypto.randomUUID(),
    }));
    await client.changeSecrets({ changes: [{ name: "r/pruned", action: "update", versions }] });
    await put("r/value", "s3cret new", ["AWSCURRENT", "blue", "green"]);
    await client.tagResource({ secretId: "r/value", tags: [{ key: "a", value: "b" }] });
    for (const name of ["r/deleted", "r/keyed", "rx"]) await put(name);
    await client.deleteSecret({ secretId: "r/deleted" });
    await client.deleteSecret({ secretId: "r/purged", forceDeleteWithoutRecovery: true });
    await client.disableKey({ keyId });
    await create("r/later");

    const keeping = await holdfast(`restore --prefix r/ --at ${at} --dry-run`);
    assert.match(keeping.printed, /Newer secrets stay in effect. Add --delete-new/);
    const first = await holdfast(`restore --prefix r/ --at ${at} --delete-new --yes`);

    assert.equal(first.exitCode, 1, first.printed);
    assert.deepEqual(
      first.printed
        .trim()
        .split("\n")
        .map((line) => line.replace(/(cannot \S+).*/, "$1")),
      [
        `Back to ${new Date(at).toISOString()}:`,
        "restore r/deleted cancel the deletion; value",
        "cannot r/keyed",
        "delete r/later it did not exist at that time; recoverable for 30 days",
        "cannot r/pruned",
        "cannot r/purged",
        "restore r/value value; labels blue, green",
        "keep r/value changed since, and not restored: tags (such as an expiry date)",
        "Changed 3 secrets in one atomic batch.",
      ],
    );
    assert.deepEqual(
      await Promise.all([
        valueOf("r/value"),
        valueOf("r/value", "blue"),
        valueOf("r/value", "AWSPREVIOUS"),
      ]),
      ["s3cret then", "s3cret then", "s3cret old"],
    );
    await assert.rejects(valueOf("r/value", "green"), { code: "label_not_found" });
    assert.equal((await client.getSecretHistory({ secretId: "r/value" })).versionIds.length, 4);
    assert.deepEqual(
      [await valueOf("r/deleted"), await valueOf("rx")],
      ["s3cret old", "s3cret new"],
    );
    assert.match((await holdfast(`restore --prefix r/ --at ${at}`)).printed, /Nothing to change/);

    await holdfast("secret rollback r/value --force");
    assert.equal(await valueOf("r/value"), "s3cret new");
  });

  it("roll back to the last value that differs, and fail if there is none", async () => {
    await create("twice/db");
    await put("twice/db", "s3cret old");
    const none = await holdfast("secret rollback twice/db");
    await put("twice/db");
    await put("twice/db");

    const back = await holdfast("secret rollback twice/db", { onTerminal: true });

    assert.equal(none.exitCode, 1);
    assert.match(none.printed, /no earlier value is known that differs/);
    assert.doesNotMatch(back.printed, /Warning/);
    assert.equal(await valueOf("twice/db"), "s3cret old");
  });

  it("reject a time that is ambiguous, impossible or in the future", async () => {
    for (const at of ["2026-01-31T12:00", "2024-02-30", "9999-01-01"]) {
      assert.equal((await holdfast(`restore --prefix r/ --at ${at} --yes`)).exitCode, 2, at);
    }
  });

  it("copy to another region, overwrite only when told to, and name the keys that differ", async () => {
    const secretBinary = Uint8Array.of(0, 255);
    await create("c/json", {
      secretString: '{"big":9007199254740993,"same":"\\u0061","pw":"s3cret 1"}',
    });
    await create("c/bytes", { secretString: undefined, secretBinary });
    await far.client.createSecret({
      name: "d/json",
      secretString: '{"same":"a","big":9007199254740992,"x":"s3cret"}',
    });
    const rows = async () => (await holdfast("diff c/ far:d/ -o text --exit-code")).printed;
    assert.equal(
      await rows(),
      "bytes\t\tonly left\njson\tbig\tchanged\njson\tpw\tonly left\njson\tx\tonly right\n",
    );

    const careful = await holdfast("copy c/ far:d/ --yes");
    assert.match(careful.printed, /^create d\/bytes .*\ncannot d\/json it exists/);
    assert.equal(careful.exitCode, 1);
    assert.match(
      (await holdfast("copy c/ far:d/ --yes --overwrite")).printed,
      /big, pw, x \(removed\)/,
    );

    assert.equal(await rows(), "No differences.\n");
    assert.deepEqual(
      [...((await far.client.getSecretValue({ secretId: "d/bytes" })).secretBinary ?? [])],
      [0, 255],
    );
    assert.match(
      (await holdfast("copy c/ elsewhere:d/ --yes")).printed,
      /Unknown region "elsewhere"/,
    );
  });

  it("copy chosen keys with rights on the two secrets alone, and keep the other keys", async () => {
    await create("k/from", { secretString: '{"A":"s3cret","B":1.10,"C":"s3cret"}' });
    await create("k/to", { secretString: '{ "A": "old", "Z": 12345678901234567890 }' });
    const principal = "user/promoter";
    const allow = (name: string, ...more: string[]) => ({
      Effect: "Allow",
      Action: ["DescribeSecret", "GetSecretValue", ...more].map((each) => `secretsmanager:${each}`),
      Resource: `arn:aws:secretsmanager:*:*:secret:${name}-*`,
    });
    const Statement = [allow("k/from"), allow("k/to", "PutSecretValue")];
    const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await client.createPrincipal({ principal });
    await client.putPolicy({ policyName: "promote", policyDocument });
    await client.attachPolicy({ policyName: "promote", holder: principal });
    const { token = "" } = await client.createToken({ principal });
    const promote = (flags: string) =>
      holdfast(`copy k/from k/to --yes ${flags}`, { environment: { HOLDFAST_TOKEN: token } });

    const missing = await promote("--key C nope --overwrite");
    const differing = await promote("--key A C");
    const added = await promote("--key B");
    const changed = await promote("--key A --key B --overwrite");

    assert.match(missing.printed, /Nothing was changed: k\/from has no key "nope"/);
    assert.match(differing.printed, /cannot k\/to it has another value for A; use --overwrite/);
    assert.match(changed.printed, /update k\/to from k\/from: A\n/);
    assert.deepEqual(
      [missing, differing, added, changed].map((run) => run.exitCode),
      [1, 1, 0, 0],
    );
    assert.equal(await valueOf("k/to"), '{ "A": "s3cret", "Z": 12345678901234567890, "B": 1.10 }');
    assert.match((await promote("--key A B")).printed, /Nothing to change/);
  });

  it("copy chosen keys between folders: whole secrets, and keys of JSON secrets", async () => {
    for (const name of ["f1/WHOLE", "f1/LEFT", "f2/text"]) await create(name);
    for (const name of ["f1/new", "f1/text", "f1/empty"]) {
      await create(name, { secretString: '{"A":"s3cret","B":"s3cret"}' });
    }
    await client.createSecret({ name: "f2/empty" });

    const { printed, exitCode } = await holdfast("copy f1/ f2/ --key WHOLE A --overwrite --yes");

    assert.match(printed, /cannot f2\/text its value is not a JSON object/);
    assert.equal(exitCode, 1);
    assert.deepEqual(
      await Promise.all(["WHOLE", "text", "new", "empty"].map((name) => valueOf(`f2/${name}`))),
      ["s3cret old", "s3cret old", '{"A":"s3cret"}', '{"A":"s3cret"}'],
    );
    await assert.rejects(valueOf("f2/LEFT"), { code: "secret_not_found" });
  });

  it("warn when a copy still refers to the prefix that it came from", async () => {
    await create("dev/url", { secretString: "pg://{{holdfast:dev/db#password}}@h" });
    await create("dev/other", { secretString: "{{ holdfast:shared/ca }} dev/db" });

    const { printed } = await holdfast("copy dev/ stage/ --yes");

    assert.deepEqual(printed.match(/^Warning: \S+ refers to \S+/gm), [
      "Warning: stage/url refers to dev/db,",
    ]);
  });

  it("check all of a large file first, and say that it takes several batches", async () => {
    const changes = Array.from({ length: 501 }, (_, at) => ({
      name: `many/${at}`,
      value: "s3cret",
    }));
    const apply = (flags: string, ...more: object[]) =>
      holdfast(`apply - ${flags}`, { stdin: JSON.stringify([...changes, ...more]) });

    assert.match((await apply("--yes --atomic")).printed, /need 2 batches/);
    assert.match(
      (await apply("--yes", { name: "huge", value: "s3cret".repeat(11_000) })).printed,
      /Secret "huge"/,
    );
    await assert.rejects(valueOf("many/0"), { code: "secret_not_found" });

    assert.match((await apply("--yes")).stderr, /applied in 2\. Each batch is atomic/);
    assert.equal(await valueOf("many/500"), "s3cret");
  });

  it("print no value if a debugging variable of the YAML parser is set", async () => {
    const environment = { LOG_STREAM: "stdout", LOG_TOKENS: "1" };

    await holdfast("apply - --yes", { stdin: "- name: quiet\n  value: s3cret", environment });

    assert.equal(await valueOf("quiet"), "s3cret");
  });
});

describe("a file of changes", () => {
  const mistakes = {
    "- name: a\n  value: 0123": /^value at line 2 must be a string/,
    "- name: a\n  value: { pin: 0123 }": /^value at line 2 must be a string/,
    "- name: a\n  s3cret: x": /^the change at line 1 must be a mapping with only/,
    '- name: a\n  value: "\\ud800"': /^value at line 2/,
    "- name: a\n  stages: [s3cret]": /has stages but no value/,
    "- name: a\n- name: a": /^name at line 2 occurs twice/,
    "name: s3cret": /^the file must be a list/,
  };
  for (const [content, message] of Object.entries(mistakes)) {
    it(`is rejected without being quoted: ${JSON.stringify(content)}`, () => {
      assert.throws(() => parseBatchFile(content), { message });
      assert.throws(
        () => parseBatchFile(content),
        ({ message: text }: Error) => !/s3cret|0123/.test(text),
      );
    });
  }
});
