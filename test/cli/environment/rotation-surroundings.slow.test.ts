// What `rotation setup` checks with the server before it writes. No case reaches a database.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { planRotation } from "../../../src/features/rotation/shared/rotation-setup.ts";
import { readSources } from "../../../src/features/rotation/shared/surroundings.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { freePort } from "../../support/private-server.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runHoldfast } from "../run-holdfast.ts";

const url = `postgres://app:first-password@127.0.0.1:${await freePort()}/shop`;

describe("the surroundings of a rotation set-up", () => {
  let node: DevNode;
  let [count, home, job] = [0, "", ""];
  const store = (values: Parameters<typeof storeAll>[1]) => storeAll(node.client, values);

  async function says(exitCode: number, flags = "--dry-run", caller = {}) {
    const words = `rotation setup DB_URL -e ${home} ${flags}`.split(" ");
    const result = await runHoldfast(words, { environment: { ...node.environment, ...caller } });
    assert.equal(result.exitCode, exitCode, result.stderr);
    return result.stdout + result.stderr;
  }

  async function plan(...lists: string[][]) {
    const sources = (await readSources(node.client, { name: home })) ?? assert.fail();
    return planRotation(
      sources,
      "DB_URL",
      {},
      { client: node.client, lists, dryRun: () => Promise.resolve(0) },
    );
  }

  async function user(grants: Record<string, string>) {
    const [client, holder] = [await node.user(`u${count}`), `user/u${count}`];
    for (const [level, prefix] of Object.entries(grants)) {
      await node.client.putGrant({ holder, level, prefix });
    }
    const { token } = await node.client.createToken({ principal: holder });
    return { client, caller: { HOLDFAST_TOKEN: token } };
  }

  function deny(action: string, secretId: string) {
    const Statement = [
      { Effect: "Deny", Principal: "*", Action: `secretsmanager:${action}`, Resource: "*" },
    ];
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    return node.client.putResourcePolicy({ secretId, resourcePolicy });
  }

  before(async () => {
    node = await startDevNode();
  });
  beforeEach(async () => {
    count += 1;
    [home, job] = [`app${count}/`, `job${count}/`];
    await store({ [`${home}.environment`]: {}, [`${home}DB_URL`]: url });
  });
  after(() => node[Symbol.asyncDispose]());

  it("writes nothing without known variables and the right to rotate", async () => {
    const { caller } = await user({ write: home });
    assert.match(await says(1, "--same-server NONE"), /no variable/);
    assert.match(await says(1, "--yes", caller), /may not rotate/);
    assert.equal(
      (await node.client.getSecretValue({ secretId: `${home}DB_URL` })).secretString,
      url,
    );
  });

  it("needs every variable, with and without a definition", async () => {
    const { caller } = await user({ manage: home });
    await store({ [`${home}KEY`]: "a" });
    await deny("GetSecretValue", `${home}KEY`);
    assert.match(await says(1, "--dry-run", caller), /cannot read may hold the password/);
    await store({ [`${home}.environment`]: undefined });
    assert.match(await says(1, "--dry-run", caller), /cannot read may hold the password/);
  });

  it("attempts no read that would be denied, however many secrets it must check", async () => {
    const uses = [...Array.from({ length: 99 }, (_, at) => `${job}old/${at}`), `${home}DB_URL`];
    const { client } = await user({ read: job });
    for (const definition of [{ include: [home] }, { uses }]) {
      await store({ [`${job}.environment`]: definition, [`${job}A`]: "a" });
      assert.equal(await readSources(client, { name: job }), undefined);
    }
  });

  it("proves the plan in each environment that lists, includes or uses the login", async () => {
    await store({ [`${job}BACKUP`]: `dump ${url}` });
    await plan();
    await assert.rejects(plan([home, job]), /BACKUP in job/);
    for (const definition of [{ include: [home] }, { uses: [`${home}DB_URL`] }]) {
      await store({ [`${job}.environment`]: definition });
      await assert.rejects(plan(), /BACKUP in job/);
    }
  });

  it("proves the plan in the environments of the project file", async () => {
    await store({ [`${job}BACKUP`]: `dump ${url}` });
    const project = { version: 2, environments: { app: [home], job: [home, job] } };
    writeFileSync(join(node.folder, "holdfast.yaml"), JSON.stringify(project));

    const args = "rotation setup DB_URL -e app --dry-run".split(" ");
    const { stderr } = await runHoldfast(args, { environment: node.environment, cwd: node.folder });

    assert.match(stderr, /BACKUP in job/);
  });

  it("breaks no environment that uses the variable without the login", async () => {
    await store({
      [`${job}.environment`]: { uses: [`${home}DB_URL`] },
      [`${job}URL`]: `{{holdfast:${home}DB_URL}}`,
    });
    assert.match(await says(1), /must use the login too/);
  });

  it("reports the environments that the caller may not read or describe", async () => {
    const heir = { include: [home] };
    await store({ [`${job}.environment`]: heir, [`${job}A`]: "a", "hidden/.environment": heir });
    const { caller } = await user({ manage: home, list: job });
    // The exit code is 1, because no database is running.
    assert.match(
      await says(1, "--dry-run", caller),
      /Not checked: job[^]*Not checked: 1 environment/,
    );
  });

  it("does not take the name of a deleted secret", async () => {
    for (const value of ["a", undefined]) await store({ [`${home}DB_LOGIN`]: value });
    assert.equal((await plan()).login, `${home}DB_URL_LOGIN`);
  });

  it("moves the password only if its protection can follow", async () => {
    const [secretId, tags] = [`${home}DB_URL`, [{ key: "team", value: "a" }]];
    await node.client.tagResource({ secretId, tags });
    assert.deepEqual((await plan()).loginChanges[0]?.tags, tags);
    await node.client.createSecret({
      name: `${home}URL`,
      secretString: url,
      tags: [{ key: "team", value: "b" }],
    });
    await assert.rejects(plan(), /differ in their keys or in the value of a tag/);

    await store({
      [secretId]: url.replace("first", "{{holdfast:./PART}}"),
      [`${home}PART`]: "first",
      [`${home}PGURL`]: url.replace(":first-password", ""),
    });
    for (const name of ["PGURL", "PART"]) {
      await deny("DeleteSecret", home + name);
      await assert.rejects(plan(), new RegExp(`${name} has a resource policy`));
    }
  });
});
