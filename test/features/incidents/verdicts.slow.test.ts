// Doubt counts against "clear", and does not spread. SEED chooses other credentials and changes.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { until } from "../../support/waiting.ts";
import { Plantation } from "./planted-credentials.ts";

type Rows = readonly Readonly<Record<"Name" | "Knows" | "Kind", string>>[];
type Report = Record<"Secrets" | "Exposures" | "Accepted", Rows> &
  Record<"Problems" | "Notes", string[]> & { readonly Verdict: string };

async function reportOf({ environment }: Pick<DevNode, "environment">, line: string) {
  const run = await runHoldfast(`${line} -o json`.split(" "), { environment });
  assert.notEqual(run.stdout, "", run.stderr);
  return { ...(JSON.parse(run.stdout) as Report), ...run };
}

const namesIn = (rows: Rows): string[] => rows.map(({ Name }) => Name);
const accepting = (names: readonly string[]): string =>
  names.map((name) => `--accept ${name}`).join(" ");
const untilAudited = (node: DevNode, accepted: readonly string[]) =>
  until("the audit log has the accepted names", async () => {
    const found = await node.holdfast("audit search -o json");
    return found.replaceAll(/[\s\\]/g, "").includes(`"accepted":${JSON.stringify(accepted)}`);
  });

describe("the verdict on a leaver", () => {
  let node: DevNode;
  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  async function reader(name: string, prefix: string) {
    const client = await node.user(name);
    await node.client.putGrant({ holder: `user/${name}`, level: "read", prefix });
    return client;
  }

  it("lists each planted credential that they know, and no unrelated secret", async () => {
    const planted = new Plantation(node);
    await planted.plant("shop/dev/");
    await planted.plant("shop/prod/");
    const leaver = await reader("ann", "shop/dev/");
    const filters = [{ key: "name" as const, values: ["shop/dev/"] }];
    const { secretList } = await leaver.listSecrets({ filters });
    for (const { name = "" } of secretList) await leaver.getSecretValue({ secretId: name });
    planted.noteRead("shop/dev/");

    for (const step of [
      () => planted.promote("shop/dev/", "shop/qa/"),
      () => planted.change("shop/"),
      () => planted.rotate(),
    ]) {
      await step();
      const { Secrets } = await reportOf(node, "access offboard user/ann");
      assert.deepEqual(planted.faultsIn(namesIn(Secrets)), [], String(step));
    }
  });

  it("doubts an edit of a value that no parser reads, and shows that only to a reader", async () => {
    const leaver = await reader("ben", "door/");
    for (const [name, secretString] of Object.entries({
      "door/eight": "1 open ses!",
      "door/seven": "1-open se!",
    })) {
      await node.client.createSecret({ name, secretString: "say:open sesame twice" });
      await leaver.getSecretValue({ secretId: name });
      await node.client.putSecretValue({ secretId: name, secretString });
    }
    await node.user("guesser");
    const policyDocument = policyText(
      { Effect: "Allow", Action: "*", Resource: "*" },
      { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource: "*" },
    );
    await node.client.putPolicy({ holder: "user/guesser", policyName: "own", policyDocument });
    const { token = "" } = await node.client.createToken({ principal: "user/guesser" });
    const environment = { ...node.environment, HOLDFAST_TOKEN: token };

    const { Secrets } = await reportOf(node, "access offboard user/ben");
    const blind = await reportOf({ environment }, "access offboard user/ben --dry-run");

    assert.deepEqual(namesIn(Secrets), ["door/eight"]);
    assert.match(Secrets[0]?.Knows ?? "", /changed, not verified/);
    assert.deepEqual([blind.Verdict, blind.Secrets], ["incomplete", []]);
  });

  it("lists a value of which only the parsed credential has changed", async () => {
    const leaver = await reader("bo", "half/");
    const forms = [
      "--url redis://:FIRST@localhost --password SECOND",
      'password="FIRST" user_alice="SECOND";',
      "curl -x http://u:FIRST@localhost -u admin:SECOND",
      "https://u:FIRST@localhost/hook/SECOND",
      "mongodb://u:FIRST@localhost/d?authMechanismProperties=AWS_SESSION_TOKEN:SECOND",
      "password: FIRST\nusers:\n  - password: SECOND",
      "_authToken=FIRST\n//localhost/:_password=SECOND",
    ];
    for (const [at, form] of forms.entries()) {
      const [name, value] = [`half/V${at}`, form.replace("SECOND", `Abcdef202${at}`)];
      await node.client.createSecret({ name, secretString: value });
      await leaver.getSecretValue({ secretId: name });
      await node.client.putSecretValue({
        secretId: name,
        secretString: value.replace("FIRST", "next"),
      });
    }

    const { Secrets } = await reportOf(node, "access offboard user/bo");

    assert.deepEqual(
      namesIn(Secrets).sort(),
      forms.map((_, at) => `half/V${at}`),
    );
  });

  it("counts the target of a reference only if they were given its value", async () => {
    await node.holdfast("set KEY=Zq81mK4tLw97 -e vault/");
    await node.holdfast("env create link/dev/");
    await node.holdfast("set KEY={{holdfast:vault/KEY}} -e link/dev/");
    const [denied, allowed] = [await reader("cy", "link/"), await reader("di", "link/")];
    await node.client.putGrant({ holder: "user/di", level: "read", prefix: "vault/" });
    await denied.getSecretValue({ secretId: "link/dev/KEY" });
    await assert.rejects(denied.getSecretValue({ secretId: "link/dev/" }));
    await assert.rejects(denied.getSecretValue({ secretId: "vault/KEY" }));
    await allowed.getSecretValue({ secretId: "link/dev/" });

    assert.equal((await reportOf(node, "access offboard user/cy")).Verdict, "clear");
    const { Secrets } = await reportOf(node, "access offboard user/di");
    assert.deepEqual(namesIn(Secrets), ["vault/KEY"]);
  });

  it("accepts only the named rows and gaps, and records that", async () => {
    const leaver = await reader("eve", "old/");
    for (const name of ["old/kept", "old/purged"]) {
      await node.client.createSecret({ name, secretString: name });
      await leaver.getSecretValue({ secretId: name });
    }
    await node.client.deleteSecret({ secretId: "old/purged", forceDeleteWithoutRecovery: true });
    const outcome = async (...names: string[]) => {
      const report = await reportOf(node, `access offboard user/eve ${accepting(names)}`);
      return [report.Verdict, report.exitCode, ...namesIn(report.Accepted)].join(" ");
    };

    assert.equal(await outcome("old/kept", "old/pur"), "incomplete 1 old/kept");
    assert.equal(await outcome("old/"), "findings 4 old/purged");
    assert.equal(await outcome("old/purged", "old/kept"), "clear 0 old/purged old/kept");
    await untilAudited(node, ["old/purged", "old/kept"]);
  });

  it("does not accept a value that they know with the folder of a lost version", async () => {
    const [leaver, name] = [await reader("gus", "again/"), "again/KEY"];
    await node.client.createSecret({ name, secretString: "first-Zq81mK4t" });
    await leaver.getSecretValue({ secretId: name });
    await node.client.deleteSecret({ secretId: name, forceDeleteWithoutRecovery: true });
    await node.client.createSecret({ name, secretString: "second-Lw97pR2x" });
    await leaver.getSecretValue({ secretId: name });

    const { Verdict, Secrets } = await reportOf(node, "access offboard user/gus --accept again/");

    assert.deepEqual([Verdict, ...namesIn(Secrets)], ["findings", name]);
  });

  it("names each mark that was made by hand, which a promotion keeps", async () => {
    const names = Array.from({ length: 22 }, (_, at) => `KEY_${at}`);
    await node.holdfast(`set --plain ${names.join("=dummy ")}=dummy -e hand/dev/`);
    const plan = await node.holdfast("promote hand/dev/ hand/prod/ KEY_0 --yes");
    const leaver = await reader("flo", "hand/");
    for (const name of names) await leaver.getSecretValue({ secretId: `hand/dev/${name}` });

    const { Secrets, Notes } = await reportOf(node, "access offboard user/flo");

    assert.match(plan, /KEY_0 +setting/);
    assert.deepEqual(namesIn(Secrets), []);
    assert.equal(Notes.join().match(/hand\/dev\/KEY/g)?.length, names.length);
  });
});

describe("the verdict after a theft", () => {
  it("lists each planted credential that was stolen, until the doubts are accepted", async () => {
    await using robbed = await startDevNode();
    const planted = new Plantation(robbed);
    await planted.plant("shop/dev/");
    planted.noteRead("shop/dev/");
    const file = join(robbed.folder, "backup");
    await robbed.holdfast(`backup create ${file}`);
    const unsealFile = join(robbed.folder, "node/unseal.key");
    await using node = await startDevNode({ restore: { file, unsealFile, newKeys: true } });
    await node.holdfast("cluster resume --yes");
    planted.node = node;
    await planted.plant("shop/prod/");

    for (const step of [() => planted.change("shop/"), () => planted.rotate()]) {
      await step();
      const { Exposures } = await reportOf(node, "cluster exposed");
      assert.deepEqual(planted.faultsIn(namesIn(Exposures)), [], String(step));
    }

    const doubted = await reportOf(node, "cluster exposed");
    assert.match(doubted.stdout, /shop\/dev\/NETRC_1 \(changed, not verified\)/);
    const names = namesIn(doubted.Exposures);
    const last = await reportOf(node, `cluster exposed ${accepting([...names, "shop/"])}`);
    assert.deepEqual([last.Verdict, last.exitCode, namesIn(last.Accepted)], ["clear", 0, names]);
    await untilAudited(node, [...names, "shop/"]);
  });
});
