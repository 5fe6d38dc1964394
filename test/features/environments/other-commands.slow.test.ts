// What the commands that work on any secrets do with an environment, on a whole node.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { application, reader, reads, tags, variables } from "./application.ts";

async function assertWorks(client: HoldfastClient, secretId: string): Promise<void> {
  const { secretString = "" } = await client.getSecretValue({ secretId });
  assert.deepEqual(JSON.parse(secretString), variables);
}

describe("an environment", () => {
  let node: DevNode;
  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  for (const [way, read] of Object.entries(reads)) {
    it(`shows offboarding the sources that were read by ${way}`, async () => {
      const space = await application(node);
      const [grpc, aws] = await reader(node, way);
      await read(grpc, aws, `${space.app}/dev/`);
      await grpc.getSecretValue({ secretId: `${space.app}/dev/.environment` });
      const report = await space.type(`access offboard user/${way} --dry-run -o json`);
      const lists = JSON.parse(report.stdout) as Record<string, { Name: string }[]>;
      // The other tests' applications have copies of these values.
      const namesIn = (list: string) =>
        lists[list]?.flatMap(({ Name }) => (Name.startsWith("APP/") ? Name : [])).sort();
      const stored = ["APP/base/TOKEN", "APP/dev/OWN", "APP/keys/KEY"];
      assert.deepEqual(namesIn("Secrets"), stored);
      assert.deepEqual(namesIn("Checklist"), stored);
    });
  }

  it("has no definition for programs that read its prefix, or for a scan", async () => {
    const space = await application(node);
    const prefix = `${space.app}/dev/`;
    const { secretList } = await node.client.listFolder({ prefix });
    const filters = [{ key: "name", values: [prefix] }];
    const { secretValues } = await node.client.batchGetSecretValue({ filters });
    assert.deepEqual([secretList.length, secretValues.length], [1, 1]);
    const file = await space.ok("export - --format env --dialect dotenv --prefix APP/dev/");
    assert.equal(file, `OWN=${variables.OWN}\n`);
    space.write("main.tf", '{"include":["APP/base/"]}');
    await space.ok("scan main.tf --prefix APP/");
  });

  it("is copied with its definition, and compared without it", async () => {
    const space = await application(node);
    await space.ok("copy APP/dev/ APP/copy/ --yes");
    await assertWorks(node.client, `${space.app}/copy/`);
    await space.store({ "copy/.environment": "{}" });
    assert.equal(await space.ok("diff APP/dev/ APP/copy/"), "No differences.\n");
    const { stdout, stderr } = await space.type("copy APP/ other/ --dry-run");
    assert.match(stdout + stderr, /other\/dev\/ refers to APP\/base\//);
  });

  it("returns from an exported file", async () => {
    const space = await application(node);
    await space.ok("export dev.json --prefix APP/dev/");
    await space.ok("import dev.json --prefix APP/back/ --yes --force");
    await assertWorks(node.client, `${space.app}/back/`);
  });

  it("returns with the restore of its prefix", async () => {
    const space = await application(node);
    const secretId = `${space.app}/dev/.environment`;
    const { lastChangedDate = 0 } = await node.client.describeSecret({ secretId });
    await space.ok("secret delete APP/dev/.environment");
    await space.store({ "base/.environment": "{}" });
    // A restore does not bring back an entry of `uses` by itself.
    await space.ok("env update APP/base/ --use APP/keys/KEY --yes");
    await space.ok(`restore --prefix APP/ --at ${new Date(lastChangedDate).toISOString()} --yes`);
    await assertWorks(node.client, `${space.app}/dev/`);
  });

  it("returns from a backup, and its definition is not exposed", async () => {
    const space = await application(node);
    const [file, unsealFile] = [join(node.folder, "backup"), join(node.folder, "node/unseal.key")];
    await node.holdfast(`backup create ${file}`);
    const secretId = `${space.app}/dev/.environment`;
    await node.client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
    await node.holdfast(
      `backup restore-secret ${file} ${secretId} --unseal-file ${unsealFile} --yes`,
    );
    await assertWorks(node.client, `${space.app}/dev/`);

    await using restored = await startDevNode({ restore: { file, unsealFile, newKeys: true } });
    await restored.holdfast("cluster resume --yes");
    await assertWorks(restored.client, `${space.app}/dev/`);
    const { environments } = await restored.client.listEnvironments({ prefix: space.app });
    assert.equal(environments.length, 2);
    const exposed = await restored.checked("cluster exposed --include-plain");
    assert.match(exposed, /base\/TOKEN/);
    assert.doesNotMatch(exposed, /\.environment/);
  });

  it("is granted with the sources that the grantee lacks", async () => {
    const space = await application(node);
    const user = await node.user("grantee");
    const grant = "access grant user/grantee write APP/dev/";
    assert.match((await space.type(grant)).stderr, /APP\/base\/, APP\/keys\/KEY.*--with-sources/);
    await assert.rejects(assertWorks(user, `${space.app}/dev/`), { code: "access_denied" });

    const manager = await space.as("manager", "manage APP/dev/");
    await manager.fails(`${grant} --with-sources`, /Cannot grant APP\/base\//);
    assert.doesNotMatch((await manager.type(grant)).stderr, /keys/);

    const holder = "user/grantee";
    await node.client.putGrant({ holder, level: "write", prefix: `${space.app}/base/` });
    await space.fails(`${grant} --with-sources --for 1h`, /also keeps a grant of write/);
    await assertWorks(user, `${space.app}/dev/`);
    const { grants } = await node.client.listGrants({ holder });
    assert.deepEqual(
      grants
        .filter(({ level }) => level === "read")
        .map((each) => [each.prefix, Boolean(each.expiresDate)]),
      [[`${space.app}/keys/KEY`, true]],
    );
  });

  it("is listed with its sources, which a grant of list neither opens nor narrows", async () => {
    const space = await application(node);
    const lister = await space.as("lister", "list APP/dev/", "write APP/keys/");
    assert.doesNotMatch((await lister.type("list -e APP/dev/")).stderr, /has no secret/);

    await space.ok("access grant user/lister-APP list APP/dev/ --with-sources");

    assert.match((await lister.type("list -e APP/dev/")).stdout, /TOKEN/);
    const { grants } = await node.client.listGrants({ holder: space.named("user/lister-APP") });
    assert.deepEqual(grants.map(({ level }) => level).sort(), ["list", "list", "write"]);
  });

  it("names the grants on its sources that outlast a revoked or lowered grant", async () => {
    const space = await application(node);
    const { client } = node;
    const holder = space.named("user/former-APP");
    await client.createPrincipal({ principal: holder });
    const warnings = async (line: string) => (await space.type(`access ${line}`)).stderr;
    await space.ok(`access grant ${holder} write APP/dev/ --with-sources`);

    assert.doesNotMatch(await warnings(`grant ${holder} read APP/dev/`), /source/);
    assert.match(await warnings(`grant ${holder} list APP/dev/`), /still read APP\/base\/, a so/);
    const manager = await space.as("manager", "manage APP/dev/");
    const { stderr } = await manager.type(`access revoke ${holder} APP/dev/`);
    assert.match(stderr, /a grant that you may not see/);
    assert.doesNotMatch(stderr, /keys/);

    await space.ok(`access grant ${holder} read APP/dev/`);
    const advice = await warnings(`revoke ${holder} APP/dev/`);
    for (const [, line = ""] of advice.matchAll(/: holdfast (.*)/g)) await space.ok(line);
    assert.deepEqual((await client.listGrants({ holder })).grants, []);
  });

  it("is granted in its application, but not with a source that has other environments", async () => {
    const space = await application(node);
    const secretString = space.named('{"include":["APP/","APP/keys/"]}');
    await node.client.createSecret({ name: "wide/dev/.environment", secretString, tags });
    const holder = "group/team";
    await node.client.createGroup({ group: holder });
    await space.fails(`access grant ${holder} read wide/ --with-sources`, /contains .* APP\/base/);
    const { grants } = await node.client.listGrants({ holder });
    assert.deepEqual(grants.map(({ prefix }) => prefix).sort(), [`${space.app}/keys/`, "wide/"]);
  });

  it("counts each source toward the rate limit", async () => {
    const settings = { limits: { requestsPerSecond: { getSecretValue: 2 } } };
    await using limited = await startDevNode({ settings });
    const space = await application(limited);
    // The reader's debt then takes minutes to repay.
    const many = Array.from({ length: 300 }, (_, at) => [`dev/V${at}`, "1"] as const);
    await space.store(Object.fromEntries(many));
    for (const [way, read] of Object.entries(reads)) {
      const [grpc, aws] = await reader(limited, way);
      await read(grpc, aws, `${space.app}/dev/`);
      const next = aws.getSecretValue({ SecretId: `${space.app}/dev/OWN` });
      await assert.rejects(next, { name: "ThrottlingException" }, way);
    }
  });
});
