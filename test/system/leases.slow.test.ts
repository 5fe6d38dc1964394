// Unchanged programs that hold leased logins, with two real regions and a real PostgreSQL. The
// shortest period is a minute, so cases that can share a period do.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { Client } from "pg";
import type { HoldfastClient } from "../../src/client/client.ts";
import { RunningAgent } from "../agent/running-agent.ts";
import { Background, holdfast } from "../cli/background.ts";
import { postgresServer } from "../support/postgres-server.ts";
import { requireCondaProgram } from "../support/private-server.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { LoadBalancer } from "./load-balancer.ts";
import { projectFolder } from "./plain-client.ts";
import { clientOfRegion, isHeard } from "./region-recorder.ts";
import { clientOf, killLeader, untilRotated } from "./rotated-secrets.ts";
import { regionName as primary, TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

const standby = "eu-west-1";
const periodMs = 60_000;
const psql = `PGPASSWORD="$password" psql -XqAt -h "$host" -p "$port" -U "$username" "$dbname" -c`;
/** Prints the name of the database user. */
const visit = `${psql} 'INSERT INTO visits VALUES (session_user) RETURNING name'`;

const linesOf = ({ stdout }: Background): string[] => stdout.split("\n").slice(0, -1);

describe("holders of leased logins", function () {
  this.bail(true);

  const cleanups: (() => unknown)[] = [];
  const tokens = new Map<string, string>();
  let region: TestRegion;
  let client: HoldfastClient;
  let database: Client;
  let python: string;
  let awsKey: object;

  function owned<Resource extends AsyncDisposable>(resource: Resource): Resource {
    cleanups.push(() => resource[Symbol.asyncDispose]());
    return resource;
  }

  function written(name: string, text: string): string {
    writeFileSync(join(region.home, name), text);
    return join(region.home, name);
  }

  async function environmentOf(user: string, [near, far] = [primary, standby]): Promise<object> {
    const accessTo = async (name: string) => {
      const nodes = await region.fleet.nodes({ kind: "region", region: name });
      return {
        HOLDFAST_ENDPOINT: nodes.map(({ grpc }) => grpc).join(","),
        HOLDFAST_CA_FILE: region.fleet.environment(name)["HOLDFAST_CA_FILE"],
        HOLDFAST_REGION: name,
        HOLDFAST_TOKEN: tokens.get(user),
      };
    };
    const lines = Object.entries(await accessTo(far)).map(
      ([key, value]) => `export ${key}='${value}'\n`,
    );
    const file = written(`${user}-${far}.env`, lines.join(""));
    return { ...(await accessTo(near)), HOLDFAST_OTHER_REGIONS: file };
  }

  function start(environment: object, words: string, ...more: readonly string[]): Background {
    return owned(
      new Background([...holdfast, ...words.split(" "), ...more], environment, region.home),
    );
  }

  async function finished(...args: Parameters<typeof start>): Promise<Background> {
    const program = start(...args);
    assert.equal(await program.ending, 0, program.stderr);
    return program;
  }

  before("two regions, a database and the secrets", async function () {
    python = requireCondaProgram(this, "boto3", "python");
    const { place, superuser } = owned(await postgresServer(this));
    const { host, port } = place;
    database = new Client({ host, port, user: superuser.username, password: superuser.password });
    await database.connect();
    cleanups.push(() => database.end());
    await database.query("CREATE ROLE app; GRANT ALL ON SCHEMA public TO app");

    region = owned(new TestRegion());
    await region.launch({}, [standby]);
    await region.fleet.introduce();
    client = clientOf(region);
    cleanups.push(() => {
      client.close();
    });
    const addReplicaRegions = [{ region: standby }];
    const secretString = JSON.stringify({ ...place, ...superuser, dbname: "postgres" });
    await client.createSecret({ name: "root", secretString, addReplicaRegions });
    await client.createSecret({ name: "app/note", secretString: "first" });
    for (const [name, periodSeconds] of [
      ["app/db", periodMs / 1_000],
      ["app/weekly", 604_800],
    ] as const) {
      await client.createLeasedSecret({
        name,
        superuser: "root",
        databaseRole: "app",
        periodSeconds,
        graceSeconds: 60,
      });
      await client.replicateSecretToRegions({ secretId: name, addReplicaRegions });
    }
  });

  before("three users, whom both regions know", async () => {
    const policyDocument = JSON.stringify({
      Statement: [
        { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" },
        {
          Effect: "Allow",
          Action: ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"],
          Resource: "arn:aws:secretsmanager:*:*:secret:app/*",
        },
      ],
    });
    for (const user of ["boto3", "agent", "run"]) {
      const principal = `user/${user}`;
      await client.createPrincipal({ principal });
      await client.putPolicy({ holder: principal, policyName: "read", policyDocument });
      tokens.set(user, (await client.createToken({ principal })).token ?? "");
    }
    const key = await client.createAccessKey({ principal: "user/boto3" });
    awsKey = { AWS_ACCESS_KEY_ID: key.accessKeyId, AWS_SECRET_ACCESS_KEY: key.secretAccessKey };
    using other = await clientOfRegion(region.fleet, standby);
    await client.shareIdentities({ region: standby });
    await other.followIdentities({ region: primary });
    await until("the standby knows the users", async () => {
      const { principals } = await other.listPrincipals({});
      return principals.some(({ principal }) => principal === "user/run") && isHeard(client);
    });
  });

  after(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it("are told by run and inject when the login expires, also in a replica's region", async () => {
    const environment = await environmentOf("run", [standby, primary]);
    const template = written("expiry.tpl", "{{ holdfast:app/weekly#expiresAt }}");
    for (const words of [
      "run --no-mask --from app/weekly -- printenv expiresAt",
      `inject ${template}`,
    ]) {
      const { stdout, stderr } = await finished(environment, words);
      assert.ok(
        stderr.includes(`app/weekly expires at ${new Date(stdout.trim()).toJSON()}`),
        stderr,
      );
    }
  });

  it("get no login through a prefix", async () => {
    const { stdout, stderr } = await finished(
      await environmentOf("run"),
      "run --no-mask --from-prefix app/ -- sh -c",
      "echo $NOTE$username",
    );
    assert.equal(stdout, "first\n");
    assert.match(stderr, /does not include the leased secret app\/db/);
  });

  it("are restarted when their own login is revoked, and not when another is", async () => {
    const secretId = "app/weekly";
    await finished(await environmentOf("agent"), `run --from ${secretId} -- true`);
    await using run = start(
      await environmentOf("run"),
      `run --no-mask --watch --poll-interval 86400 --from ${secretId} --from app/note -- sh -c`,
      `${psql} "SELECT '$NOTE', session_user"; read -r line`,
    );
    await run.prints(/first/);
    await client.revokeLeases({ secretId, who: "user/agent" });
    await client.putSecretValue({ secretId: "app/note", secretString: "second" });
    await run.prints(/second.*\n/);
    assert.deepEqual(linesOf(run).slice(1), [linesOf(run)[0]?.replace("first", "second")]);

    await client.revokeLeases({ secretId, who: "user/run" });
    await run.prints(/second.*\nsecond.*\n/);
    assert.equal(new Set(linesOf(run)).size, 3);
  });

  describe("log in every second, and are never rejected", () => {
    let holders: readonly Background[];
    let balancer: LoadBalancer;
    let agent: RunningAgent;
    let tableCreator: string | undefined;

    function pointTo(name: string): void {
      const { AWS_ENDPOINT_URL_STS: url = "", AWS_CA_BUNDLE: ca = "" } =
        region.fleet.environment(name);
      balancer.pointTo({ port: Number(new URL(url).port), ca: readFileSync(ca, "utf8") });
    }

    /** Waits until each holder has logged in as a user that did not exist before this call. */
    async function untilNewLogins(): Promise<void> {
      const known = await databaseUsers();
      const isNew = (user: string): boolean => !known.includes(user);
      const haveMoved = (): boolean => {
        for (const { process, stderr } of holders) {
          assert.equal(process.exitCode, null, stderr);
          assert.doesNotMatch(stderr, /psql:|ERROR|FATAL/);
        }
        return holders.every((holder) => linesOf(holder).slice(-1).some(isNew));
      };
      await until("every holder has a new login", haveMoved);
    }

    async function databaseUsers(): Promise<string[]> {
      const { rows } = await database.query<{ rolname: string }>("SELECT rolname FROM pg_roles");
      return rows.map(({ rolname }) => rolname);
    }

    before("boto3, the agent and run --watch", async () => {
      const certificate = await loopbackCertificate();
      balancer = new LoadBalancer(certificate);
      await once(balancer.server.listen(0, "127.0.0.1"), "listening");
      cleanups.push(() => balancer.server.close());
      pointTo(primary);
      // boto3 goes on signing for the primary region.
      await finished(region.fleet.environment(standby), `region stand-in enable ${primary}`);
      const aws = {
        ...awsKey,
        AWS_DEFAULT_REGION: primary,
        AWS_CA_BUNDLE: written("balancer.pem", certificate.cert),
        AWS_EC2_METADATA_DISABLED: "true",
      };
      const script = join(projectFolder(), "test/system/fixtures/lease-holder.py");
      const holder = (...words: readonly string[]): Background =>
        owned(new Background([python, script, visit, ...words], aws, region.home));
      const source = written("user.tpl", "{{ holdfast:app/db#username }}");
      const toml = `[[templates]]\nsource = "${source}"\ndestination = "user"`;
      agent = owned(await RunningAgent.start(region.home, await environmentOf("agent"), toml));
      const environment = await environmentOf("run");
      const create = `${psql} 'CREATE TABLE visits (name text)' && ${visit}`;
      [tableCreator] = linesOf(
        await finished(environment, "run --no-mask --from app/db -- sh -c", create),
      );
      holders = [
        holder("boto3", balancer.url),
        holder("agent", `http://127.0.0.1:${agent.port}/v1/app/db`),
        start(
          environment,
          "run --no-mask --watch --from app/db -- sh -c",
          `while ${visit}; do sleep 1; done`,
        ),
      ];
      for (const each of holders) await each.prints(/^hf_/);
    });

    it("through a killed leader, and a rotation of the superuser's password", async () => {
      await killLeader(region);
      // The new leader has then used the password that the rotation replaces.
      await finished(await environmentOf("boto3"), "run --from app/weekly -- true");
      const { arn = "", versionId } = await client.rotateSecret({
        secretId: "root",
        rotationLambdaArn: `arn:aws:lambda:${primary}:000000000000:function:postgres-single-user`,
        rotationRules: { automaticallyAfterDays: 30 },
      });
      await untilRotated({ client, arn }, versionId);
      await untilNewLogins();
    });

    it("through the loss of the region, and a failover after the period has ended", async () => {
      await until("the standby has the new password", () => isHeard(client));
      const periodEnd = Math.ceil(Date.now() / periodMs) * periodMs;
      await region.fleet.stop({ kind: "region", region: primary }, "at_once");
      await until("the period ends", () => Date.now() > periodEnd);
      pointTo(standby);
      await Promise.all([
        untilNewLogins(),
        finished(
          region.fleet.environment(standby),
          `region failover --from ${primary} --to ${standby} --yes`,
        ),
      ]);
    });

    it("through its return as a replica, and into a table whose creator has been dropped", async () => {
      await region.fleet.start({ kind: "region", region: primary });
      const creator = tableCreator ?? assert.fail("no table");
      await until("the creator is dropped", async () => !(await databaseUsers()).includes(creator));
      await untilNewLogins();
    });

    it("each as its own user", () => {
      const users = holders.map((holder) => [...new Set(linesOf(holder))]);
      assert.equal(new Set(users.flat()).size, users.flat().length);
      // The first login, and one for each of the three periods above.
      for (const each of users) assert.ok(each.length >= 4, each.join());
      const rendered = readFileSync(join(agent.folder, "user"), "utf8");
      assert.ok(users[1]?.slice(-2).includes(rendered), "the template has a live login");
      console.log(
        `      ${holders.flatMap(linesOf).length} logins as ${users.flat().length} users`,
      );
    });
  });
});
