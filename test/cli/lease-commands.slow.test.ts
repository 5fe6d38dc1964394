import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { policyText } from "../core/access/example-policy.ts";
import { leaseOf, leasingPostgres, type LeasingPostgres } from "../support/leasing-postgres.ts";
import { postgresServer } from "../support/postgres-server.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("the command line and leased secrets", () => {
  let node: DevNode;
  let postgres: LeasingPostgres;
  let alice: HoldfastClient;
  const asAlice = { HOLDFAST_TOKEN: "" };
  const opened = new Set<AsyncDisposable>();

  async function holdfast(exitCode: number, line: string, variables = {}): Promise<string> {
    const environment = { ...node.environment, EDITOR: "true", ...variables };
    const run = await runHoldfast(line.split(" "), { environment });
    assert.equal(run.exitCode, exitCode, `${line}: ${run.stdout}${run.stderr}`);
    return run.stdout + run.stderr;
  }

  before(async function () {
    opened.add((node = await startDevNode()));
    const { client } = node;
    opened.add((postgres = await leasingPostgres(await postgresServer(this), client, "root")));
    for (const name of ["app/key", "dev/a"]) {
      await client.createSecret({ name, secretString: `the value of ${name}` });
    }
    const principal = "user/alice";
    await client.createPrincipal({ principal });
    const policyDocument = policyText(
      {
        Effect: "Allow",
        Action: ["secretsmanager:GetSecretValue", "secretsmanager:ListSecrets"],
        Resource: "*",
      },
      {
        Effect: "Allow",
        Action: "holdfast:RevokeLeases",
        Resource: "arn:aws:secretsmanager:*:*:secret:app/b-*",
      },
    );
    await client.putPolicy({ policyName: "alice", policyDocument });
    await client.attachPolicy({ holder: principal, policyName: "alice" });
    asAlice.HOLDFAST_TOKEN = (await client.createToken({ principal })).token ?? "";
    alice = new HoldfastClient(optionsFromEnvironment({ ...node.environment, ...asAlice }));
    opened.add({
      [Symbol.asyncDispose]: async () => {
        alice.close();
      },
    });
  });
  after(async () => {
    for (const each of opened) await each[Symbol.asyncDispose]();
  });

  it("creates and updates them, and shows their settings", async () => {
    const options = "--superuser root --role orders --period 7d";
    assert.match(await holdfast(0, `lease create app/a ${options} --grace 1h`), /Warning:.*grace/);
    await holdfast(0, `lease create app/b ${options}`);
    await holdfast(0, "lease update app/a --max 7");
    const shown = await holdfast(0, "lease list app/a -o json");
    assert.match(shown, /"Leases": \[\].*"GraceSeconds": 3600,\s+"MaxHolders": 7/s);
  });

  it("skips them without creating a login, and says so", async () => {
    const backup = `${node.folder}/backup`;
    await holdfast(0, `backup create ${backup}`);
    for (const [line, exitCode] of Object.entries({
      "export - --format json --prefix app/": 0,
      "export - --format json --from app/a": 1,
      "diff app/ dev/ --show-values": 0,
      "copy app/ new/ --yes": 0,
      "copy dev/a app/a --overwrite --yes": 1,
      "scan --reuse --prefix app/": 0,
      "scan --reuse --secret app/a --secret app/key": 0,
      "secret edit app/a": 1,
      "secret set app/a --unset host": 1,
      "secret rollback app/a": 1,
      [`backup restore-secret ${backup} app/a --yes`]: 1,
      "restore --prefix app/ --at 1h --delete-new --yes": 0,
    })) {
      assert.match(await holdfast(exitCode, line), /a leased secret has no stored value/, line);
      assert.deepEqual(await postgres.users(), [], line);
    }
    const { secretList } = await node.client.listSecrets({ sortBy: "name" });
    assert.deepEqual(
      secretList.map(({ name }) => name),
      ["app/a", "app/b", "dev/a", "new/key", "root"],
    );
  });

  it("revokes by ID and by principal, and fails if a secret was not checked", async () => {
    const own = await leaseOf(node.client, "app/b");
    const [ofA, ofB] = [await leaseOf(alice, "app/a"), await leaseOf(alice, "app/b")];
    assert.match(
      await holdfast(0, "lease list -o text"),
      new RegExp(`app/b\t${ofB}\t\\S*user/alice`),
    );
    assert.match(await holdfast(0, "lease list -o json"), /"Complete": true/);
    assert.match(await holdfast(1, "lease list -o json", asAlice), /"Complete": false/);
    await holdfast(2, "lease revoke");
    await holdfast(1, "lease revoke hf_unknown");
    assert.match(await holdfast(1, "lease revoke --principal user/alcie"), /knows no user\/alcie/);
    await holdfast(0, `lease revoke ${own}`, asAlice);
    assert.deepEqual((await postgres.users()).sort(), [ofA, ofB].sort());
    assert.match(
      await holdfast(1, "lease revoke --principal user/alice", asAlice),
      /^app\/a: .*\nVerdict: incomplete$/m,
    );
    assert.deepEqual(await postgres.users(), [ofA]);
    await holdfast(0, "lease revoke --principal user/alice");
    assert.deepEqual(await postgres.users(), []);
  });

  it("leaves a login out of an offline copy", async () => {
    await holdfast(0, "lease create train/db --superuser root --role orders --period 7d");
    await holdfast(0, "env create train/dev/ --use train/db --yes");
    await holdfast(0, "env update train/dev/ --offline 7d --yes");
    const own = { XDG_CONFIG_HOME: node.folder };
    const words = "-e train/dev/ --env PASSWORD=train/db#password -- true";
    await holdfast(0, `run ${words}`, own);
    assert.match(await holdfast(1, `run --offline ${words}`, own), /not in the offline copy/);
  });

  it("fails while the database is down, until the deleted secret forgets its users", async () => {
    const id = await leaseOf(alice, "app/a");
    opened.delete(postgres);
    await postgres[Symbol.asyncDispose]();
    assert.match(await holdfast(1, "lease revoke --secret app/a"), /may still work/);
    await node.client.deleteSecret({ secretId: "app/a" });
    assert.match(await holdfast(1, "lease list"), new RegExp(`${id}[^]*not reached the database`));
    await holdfast(0, "lease revoke --secret app/a --forget");
    assert.deepEqual((await node.client.listLeases({ secretId: "app/a" })).leases, []);
  });
});
