// Plans and applies the set-up of a rotation against a node in memory.
import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import {
  checkPlan,
  setUp,
  type SetupCalls,
} from "../../../src/features/rotation/shared/apply-setup.ts";
import {
  planRotation,
  type PlanCalls,
  type RotationChoices,
  type RotationPlan,
} from "../../../src/features/rotation/shared/rotation-setup.ts";
import { readSources } from "../../../src/features/rotation/shared/surroundings.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { RotationFinding, SecretChange } from "../../../src/generated/public-contract.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { administrator, token, type ServiceNode } from "../../core/services/service-node.ts";
import { clientOf } from "../replication/oracle/clients.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { loginWith, nodeWith, password, urlAt, userWithout } from "./stored-login.ts";

const app = { "app/.environment": "{}", "app/DB_URL": urlAt("127.0.0.1") };
const reference = "{{holdfast:./DB_LOGIN#password|url}}";

/** A client needs only `call` and `parts`, which a node has as a region does. */
const clientFor = (node: ServiceNode, caller?: Principal) =>
  clientOf(node as unknown as RegionInProcess, caller);

/** Plans the rotation of DB_URL in app/. */
async function planIn(
  node: ServiceNode,
  choices: RotationChoices = {},
  calls: Partial<PlanCalls> = {},
): Promise<RotationPlan> {
  const client = clientFor(node);
  const sources = await readSources(client, { name: "app/" });
  assert.ok(sources);
  return planRotation(sources, "DB_URL", choices, {
    client,
    lists: [],
    dryRun: async () => 0,
    ...calls,
  });
}

function fieldIn([login]: readonly SecretChange[], field: string): unknown {
  const text = login?.versions?.[0]?.secretString;
  assert.ok(text);
  return (JSON.parse(text) as Record<string, unknown>)[field];
}

describe("a rotation set-up and the protection of the password", () => {
  const secretId = "app/DB_URL";
  const tags = [{ key: "team", value: "shop" }];

  it("gives the login the tags of the password's secret", async () => {
    const node = await nodeWith(app);
    await node.call("TagResource", { secretId, tags });

    assert.deepEqual((await planIn(node)).loginChanges[0]?.tags, tags);
  });

  it("rejects two copies whose tags disagree", async () => {
    const node = await nodeWith({ ...app, "app/URL": urlAt("127.0.0.1") });
    await node.call("TagResource", { secretId, tags });
    await node.call("TagResource", { secretId: "app/URL", tags: [{ key: "team", value: "job" }] });

    await assert.rejects(planIn(node), /differ in their keys or in the value of a tag/);
  });

  it("does not move a password away from its resource policy", async () => {
    const node = await nodeWith(app);
    const Statement = {
      Effect: "Allow",
      Principal: { AWS: administrator.account },
      Action: "*",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.call("PutResourcePolicy", { secretId, resourcePolicy });

    await assert.rejects(planIn(node), /has a resource policy/);
  });

  it("does not take the name of a deleted secret", async () => {
    const node = await nodeWith({ ...app, "app/DB_LOGIN": "other" });
    await node.call("DeleteSecret", { secretId: "app/DB_LOGIN" });

    assert.equal((await planIn(node)).login, "app/DB_URL_LOGIN");
  });

  it("marks the versions that it writes, since they change no password", async () => {
    const { variableChanges } = await planIn(await nodeWith(app));

    assert.match(String(variableChanges[0]?.versions?.[0]?.versionId), /^rotation-setup-/);
  });
});

describe("a rotation set-up and other variables", () => {
  const copied = { ...app, "job/URL": urlAt("127.0.0.1") };
  const included = { ...copied, "job/.environment": '{"include":["app/"]}' };
  const lockedOut = /URL in job\/ would not get the new user and password/;

  it("rejects a copy in an environment that includes the folder", async () => {
    await assert.rejects(planIn(await nodeWith(included)), lockedOut);
  });

  it("rejects a copy in an environment of the project file", async () => {
    await assert.rejects(
      planIn(await nodeWith(copied), {}, { lists: [["app/", "job/"]] }),
      lockedOut,
    );
  });

  it("allows a copy only if it is accepted by its own name", async () => {
    const node = await nodeWith(included);

    await assert.rejects(planIn(node, { accept: ["job/OTHER"] }), lockedOut);
    assert.match((await planIn(node, { accept: ["job/URL"] })).notes.join(), /Accepted: URL/);
  });

  it("reports an environment that it may not read", async () => {
    const node = await nodeWith(included);
    const client = clientFor(
      node,
      await userWithout(node, "secretsmanager:GetSecretValue", "job/URL"),
    );

    assert.match((await planIn(node, {}, { client })).notes.join(), /Not checked: job\//);
  });

  it("attempts no read of an environment with a variable that it may not read", async () => {
    const node = await nodeWith(app);
    const caller = await userWithout(node, "secretsmanager:GetSecretValue", "app/DB_URL");

    assert.equal(await readSources(clientFor(node, caller), { name: "app/" }), undefined);
  });

  it("does not take a folder that it may not list for an empty one", async () => {
    const node = await nodeWith(copied);
    const { principal } = await addUser(node, "limited");
    await node.call("PutGrant", { holder: "user/limited", level: "read", prefix: "app/" });

    assert.equal(await readSources(clientFor(node, principal), { folders: ["job/"] }), undefined);
  });

  it("reports the environments that the server hides", async () => {
    const { notes } = await planIn(await nodeWith(app), {}, { dryRun: async () => 2 });

    assert.match(notes.join(), /Not checked: 2 environments/);
  });

  it("rejects a fixed user name only if users alternate", async () => {
    const node = await nodeWith({ ...app, "app/BACKUP_USER": "app" });

    await planIn(node);
    await assert.rejects(planIn(node, { superuser: "admin" }), /would keep the old user's name/);
  });
});

describe("a rotation set-up and the login's addresses", () => {
  const moved = {
    ...app,
    "app/DB_LOGIN": loginWith(),
    "app/DB_URL": urlAt("127.0.0.2", reference),
  };

  it("gives a new login an empty sameServer, so that a move holds its rotations", async () => {
    assert.deepEqual(fieldIn((await planIn(await nodeWith(app))).loginChanges, "sameServer"), []);
  });

  it("stores a pooler with its own name for the database", async () => {
    const node = await nodeWith({
      ...app,
      "app/POOL_URL": `postgres://app:${password}@127.0.0.1:6432/pooled`,
    });

    const { loginChanges } = await planIn(node, { sameServer: ["POOL_URL"] });

    assert.deepEqual(fieldIn(loginChanges, "sameServer"), ["127.0.0.1:6432/pooled"]);
  });

  it("keeps exactly the stored addresses that a variable still names", async () => {
    const login = loginWith({ dbname: "shop", sameServer: ["127.0.0.2:5432", "127.0.0.3:5432"] });

    const { loginChanges } = await planIn(await nodeWith({ ...moved, "app/DB_LOGIN": login }));

    assert.deepEqual(fieldIn(loginChanges, "sameServer"), ["127.0.0.2:5432"]);
  });

  it("warns if the variables name only a replica", async () => {
    const login = loginWith({ sameServer: ["127.0.0.2:5432"] });

    const { notes } = await planIn(await nodeWith({ ...moved, "app/DB_LOGIN": login }));

    assert.match(notes.join(), /No variable names 127\.0\.0\.1:5432/);
  });

  it("points the login at the server to which its variable has moved", async () => {
    const { login, loginChanges } = await planIn(await nodeWith(moved));

    assert.equal(login, "app/DB_LOGIN");
    assert.equal(fieldIn(loginChanges, "host"), "127.0.0.2");
  });

  it("rejects a move while another variable uses the old server", async () => {
    const node = await nodeWith({ ...moved, "app/OLD_URL": urlAt("127.0.0.1", reference) });

    await assert.rejects(planIn(node), /OLD_URL still uses app\/DB_LOGIN at the old one/);
  });

  it("rejects a move that also changes the strategy of a rotated login", async () => {
    const node = await nodeWith(moved);
    await node.call("RotateSecret", {
      secretId: "app/DB_LOGIN",
      clientRequestToken: token(2),
      rotationLambdaArn: "random-value",
    });

    await planIn(node);
    await assert.rejects(planIn(node, { superuser: "admin" }), /already rotated/);
  });
});

describe("the database check of a rotation set-up", () => {
  const pooled = { ...app, "app/POOL_URL": urlAt("127.0.0.1:6432") };
  const choices = { sameServer: ["POOL_URL"], accept: ["redis-persistence"] };
  const failure = { verdict: "fails", sentence: "No login." };
  const unusable = { ...failure, objection: { code: "unusable_address", position: 0 } };
  const failAtPooler = (login: string) => (login.includes("6432") ? [unusable] : []);
  let plan: RotationPlan;
  before(async () => {
    plan = await planIn(await nodeWith(pooled), choices);
  });

  /** Records the calls of a set-up, and responds to each check with `findingsFor` its login. */
  function serverWith(findingsFor: (login: string) => RotationFinding[]) {
    const written: SecretChange[] = [];
    const readOnly: unknown[] = [];
    const stored: unknown[] = [];
    const calls: SetupCalls = {
      change: async (changes) => written.push(...changes),
      schedule: async () => undefined,
      accept: async ({ keys }) => stored.push(keys),
      async check({ setup }) {
        readOnly.push(setup?.readOnly);
        const findings = findingsFor(String(setup?.secretString));
        return { findings, acceptedKeys: ["key"] };
      },
    };
    return { ...calls, written, readOnly, stored };
  }

  it("is read-only before the user agrees", async () => {
    const server = serverWith(() => []);

    await checkPlan(plan, server);

    assert.deepEqual(server.readOnly, [true]);
  });

  it("is a full check after the user agrees", async () => {
    const server = serverWith(() => []);

    await setUp(plan, server);

    assert.deepEqual(server.readOnly, [false]);
  });

  it("writes nothing if the login fails", async () => {
    const server = serverWith(() => [failure]);

    assert.equal((await setUp(plan, server)).outcome, "failed");
    assert.deepEqual(server.written, []);
  });

  it("stops at a pooler that it cannot reach, and names the variable to accept", async () => {
    const server = serverWith(failAtPooler);

    const { outcome, risks } = await setUp(plan, server);

    assert.deepEqual([outcome, risks, server.written], ["has risks", ["POOL_URL"], []]);
  });

  describe("with an accepted pooler", () => {
    const other = { verdict: "works", objection: { code: "other_address", isAccepted: true } };
    let accepting: RotationPlan;
    before(async () => {
      accepting = await planIn(await nodeWith(pooled), { ...choices, accept: ["POOL_URL"] });
    });

    it("converts its variable, and stores the login without its address", async () => {
      const server = serverWith(failAtPooler);

      await setUp(accepting, server);

      assert.deepEqual(fieldIn(server.written, "sameServer"), []);
      assert.ok(server.written.some(({ name }) => name === "app/POOL_URL"));
    });

    it("stores the acceptance", async () => {
      const server = serverWith(() => [other]);

      await setUp(accepting, server);

      assert.deepEqual(server.stored, [["key"]]);
    });
  });
});
