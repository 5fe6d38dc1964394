// One short scenario for each feature, on a node in the test's process.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { systemClock } from "../../src/base/clock.ts";
import type { NodeParts } from "../../src/core/feature/feature.ts";
import { leases, runningLeases } from "../../src/features/leases/feature.ts";
import { Leases } from "../../src/features/leases/leases.ts";
import { features } from "../../src/node/features.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import type { LeasedLogin } from "../features/leases/leased-region.ts";
import { memoryEngine } from "../features/replication/memory-database.ts";
import { audience, ScriptedProvider } from "../support/scripted-provider.ts";
import { until } from "../support/waiting.ts";
import { featureScenarios, stepsOn } from "./feature-scenarios.ts";

const archive = join(tmpdir(), `holdfast-features-${process.pid}`);
const databaseUsers = new Map<string, string>();

/** The second tier leases logins from real databases. */
const leasesInMemory = {
  ...leases,
  start: (node: NodeParts) =>
    runningLeases(
      new Leases({
        ...node,
        engineFor: () => memoryEngine(systemClock, databaseUsers),
        send: (caller, request) => node.dispatcher.call("IssueLease", caller, request),
      }),
    ),
};

describe("a node with every feature", function () {
  let node: DevNode;
  const { run, holdfast, valueOf, create, createUser } = stepsOn(() => node);

  before(async () => {
    node = await startDevNode({
      features: features.map((each) => (each === leases ? leasesInMemory : each)),
      settings: { audit: { archive: { to: archive, every: "1s" } } },
    });
  });

  after(async () => {
    await node[Symbol.asyncDispose]();
    rmSync(archive, { recursive: true, force: true });
  });

  it("has a scenario for each", () => {
    const covered = this.tests.flatMap(({ title }) => title.replace(/:.*/, "").split(", "));

    assert.deepEqual(
      features.map(({ name }) => name).filter((name) => !covered.includes(name)),
      [],
    );
  });

  featureScenarios(() => node, archive);

  it("installer: says where its script is", async () => {
    assert.match(String((await node.client.status()).installUrl), /^https:.*\/install\.sh$/);
  });

  it("environments: serves inherited and own variables as one", async () => {
    await holdfast("set -e shared/prod/ HOST=db1 PORT=1");
    await holdfast("env create shop/prod/ --include shared/prod/ --yes");
    await holdfast("set -e shop/prod/ PORT=2");

    assert.equal(await valueOf("shop/prod/"), '{"HOST":"db1","PORT":"2"}');
  });

  it("retirement: deletes an application's secrets, and ends its grants", async () => {
    const read = await create("retired/KEY");
    await createUser("former");
    await holdfast("access grant user/former read retired/");

    await holdfast("retire retired/ --yes");

    await assert.rejects(read());
    assert.deepEqual((await node.client.listGrants({ holder: "user/former" })).grants, []);
  });

  it("proposals: applies a change once another user has approved it", async () => {
    const read = await create("reviewed/KEY");
    const token = await createUser("proposer");
    await holdfast("access grant user/proposer read reviewed/");

    await holdfast("set -e reviewed/ KEY=second --propose --reason Expired", token);
    assert.equal(await read(), "first");
    const { proposals } = await node.client.listProposals({});
    await holdfast(`proposal approve ${proposals[0]?.proposalId} --yes`);

    assert.equal(await read(), "second");
  });

  it("encryption: decrypts what it has encrypted", async () => {
    await holdfast("key create --alias alias/app");

    const plaintext = Buffer.from("data");
    const { ciphertextBlob } = await node.client.encrypt({ keyId: "alias/app", plaintext });

    const { plaintext: decrypted = [] } = await node.client.decrypt({ ciphertextBlob });
    assert.equal(Buffer.from(decrypted).toString(), "data");
  });

  it("watch: reports a new secret", async () => {
    let created: unknown;
    // A watch begins with a heartbeat.
    for await (const { event } of node.client.watch({})) {
      created ??= await create("watched/db");
      if (event === undefined) continue;
      assert.equal(event.name, "watched/db");
      return;
    }
    assert.fail("the watch ended");
  });

  it("sign-in, people: signs a person in with their grant, and lists them", async () => {
    await Promise.all([create("team/db"), create("hidden/db")]);
    await using provider = await ScriptedProvider.start();
    const flags = `--issuer ${provider.issuer} --audience ${audience} --sso`;
    await holdfast(`access provider put company ${flags}`);
    await holdfast("access grant company:person/devi@example.com read team/");

    const claims = { sub: "00u1", email: "devi@example.com", email_verified: true };
    const token = await provider.signIn(node.environment, { token: claims });

    assert.equal(await holdfast("secret get team/db --value-only", token), "first");
    assert.equal((await run("secret get hidden/db", token)).exitCode, 1);
    assert.match(await holdfast("access people -o json"), /devi@example\.com/);
  });

  it("backups: restores a secret on a new node", async () => {
    await create("saved/db");
    const file = join(node.folder, "backup.hfb");

    await holdfast(`backup create ${file}`);

    const unsealFile = join(node.folder, "node/unseal.key");
    await using restored = await startDevNode({ restore: { file, unsealFile } });
    assert.equal(await stepsOn(() => restored).valueOf("saved/db"), "first");
  });

  it("rotation: replaces a value, and keeps the previous one", async () => {
    const read = await create("rotated/key");

    await holdfast("secret rotate rotated/key --function random-value");

    await until("it has rotated", async () => (await read()) !== "first");
    const previous = { secretId: "rotated/key", versionStage: "AWSPREVIOUS" };
    assert.equal((await node.client.getSecretValue(previous)).secretString, "first");
  });

  it("leases: creates a database user for a reader", async () => {
    const login = { engine: "postgres", host: "127.0.0.1", username: "root", password: "pw" };
    await create("root", { secretString: JSON.stringify(login) });
    await node.client.createLeasedSecret({
      name: "leased",
      superuser: "root",
      databaseRole: "app",
    });

    const { username, password } = JSON.parse((await valueOf("leased")) ?? "") as LeasedLogin;

    assert.deepEqual([...databaseUsers], [[username, password]]);
  });

  it("certificate-authority: prepares a second CA, and drops it again", async () => {
    await holdfast(`cluster rotate-ca prepare --bundle-file ${node.folder}/bundle.pem`);
    assert.match((await run("doctor")).stdout, /two CAs are trusted/);

    await holdfast("cluster rotate-ca abort");
    assert.doesNotMatch((await run("doctor")).stdout, /two CAs are trusted/);
  });

  it("replication: copies a secret to a linked region", async () => {
    await using europe = await startDevNode({ region: "eu-west-1" });
    await europe.holdfast(`region join ${(await node.holdfast("region invite")).trim()}`);

    await create("replicated/db", { addReplicaRegions: [{ region: "eu-west-1" }] });

    const replica = () => stepsOn(() => europe).valueOf("replicated/db");
    await until("the replica exists", () => replica().then(Boolean, () => false));
    assert.equal(await replica(), "first");
  });
});
