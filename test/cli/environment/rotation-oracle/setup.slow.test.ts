// Either `rotation setup` refuses and nothing has changed, or every login that worked before opens
// the same database after each of two rotations. SEEDS=500 runs more seeds, and SEED=7 runs one.
// After a move of the database or behind a pooler, a scheduled rotation keeps every login working
// too, and `doctor` says why if the password has stayed.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { seeds } from "../../../features/environments/oracle/generator.ts";
import { write } from "../../../features/environments/oracle/regions.ts";
import { leasingNode, type LeasingNode } from "../../../features/leases/leasing-node.ts";
import { MovableClock } from "../../../support/movable-clock.ts";
import { pgbouncerServer } from "../../../support/pgbouncer-server.ts";
import { until } from "../../../support/waiting.ts";
import { runHoldfast } from "../../run-holdfast.ts";
import { nodeDriver, startDrivers, type Drivers, type Engine, type Input } from "./drivers.ts";
import { inputOf, usualForms, type Form, type Variables } from "./forms.ts";
import {
  engineOfSeed,
  RandomApplication,
  simpleApplication,
  type Application,
} from "./generator.ts";
import { startDatabase, type Server, type Servers } from "./servers.ts";

let node: LeasingNode;
let drivers: Drivers;
let servers: Servers;
let poolerPort: string | undefined;
const clock = new MovableClock();

const whereAmI: Record<Engine, string> = {
  postgres: "SELECT concat('db=', current_database(), ' user=', session_user)",
  mariadb: "SELECT concat('db=', ifnull(database(), ''), ' user=', current_user())",
  redis: "CLIENT\tINFO",
};

/** The server, database and user that a login opens. A clone counts as its user. */
async function open({ engine, driver }: Form, input: Input): Promise<string> {
  try {
    const { host, port } = await drivers[driver].parse(engine, input);
    const isOurs = port === poolerPort || servers[engine].some((server) => server.port === port);
    if (!isOurs || !["127.0.0.1", "localhost"].includes(host)) return `fails: ${host}:${port}`;
    const answer = await drivers[driver].query(engine, input, whereAmI[engine]);
    return `${port} ${answer
      .match(/\b(?:db|user)=\w*/g)
      ?.join(" ")
      .replace(/_clone$/, "")}`;
  } catch (error) {
    return `fails: ${String(error)}`;
  }
}

/** In each environment, what every login opens, and the values that belong to no login. */
async function observe({ secrets, logins }: Application): Promise<Map<string, string>> {
  const seen = new Map<string, string>();
  for (const definition of [...secrets.keys()].filter((name) => name.endsWith(".environment"))) {
    const secretId = definition.replace(".environment", "");
    const variables = await node.client.getSecretValue({ secretId }).then(
      ({ secretString = "" }) => JSON.parse(secretString) as Variables,
      (error: unknown) => `fails: ${String(error)}`,
    );
    if (typeof variables === "string") {
      seen.set(secretId, variables);
      continue;
    }
    seen.set(secretId, `${variables["APP_NAME"]} ${variables["APP_URL"]}`);
    for (const { form, stem } of logins) {
      const input = inputOf(form, stem, variables);
      if (input !== undefined) seen.set(`${secretId}${stem}*`, await open(form, input));
    }
  }
  return seen;
}

/** By name. A list leaves out the definitions, so the known names are added. */
async function stored({ prefix, secrets }: Application): Promise<Map<string, string>> {
  const filters = [{ key: "name", values: [prefix] }];
  const { secretList } = await node.client.listSecrets({ filters, includePlannedDeletion: true });
  const states = new Map<string, string>();
  for (const secretId of new Set([...secrets.keys(), ...secretList.map(({ name = "" }) => name)])) {
    const { versionIdsToStages, tags, rotationEnabled, deletedDate } =
      await node.client.describeSecret({ secretId });
    states.set(
      secretId,
      JSON.stringify({ versionIdsToStages, tags, rotationEnabled, deletedDate }),
    );
  }
  return states;
}

async function rotate(secretId: string): Promise<void> {
  const rotation = async () => (await node.client.describeRotation({ secretId })).rotation;
  const ended = () =>
    until("no rotation runs", async () => (await rotation())?.state !== "running");
  await ended();
  const { password } = await node.login(secretId);
  await node.says(0, `secret rotate ${secretId}`);
  await ended();
  const message = `the rotation failed: ${JSON.stringify(await rotation())}`;
  assert.notEqual((await node.login(secretId)).password, password, message);
}

/** Skips to the scheduled rotation. Returns "rotated", or what `doctor` says about the login. */
async function rotateOnSchedule(secretId: string): Promise<string> {
  const rotation = async () => (await node.client.describeRotation({ secretId })).rotation;
  await until("no rotation runs", async () => (await rotation())?.state !== "running");
  const { password } = await node.login(secretId);
  clock.advance(Math.max(0, Number((await rotation())?.dueDate) - clock.now()) + 60_000);
  let outcome: string | undefined;
  await until("the password changes, or doctor names the login", async () => {
    const { stdout } = await runHoldfast(["doctor", "--output", "json"], node);
    const finding = stdout.split("\n").find((line) => line.includes(`rotation of ${secretId}`));
    outcome = (await node.login(secretId)).password === password ? finding : "rotated";
    return outcome !== undefined;
  });
  return outcome ?? "";
}

/** Asserts that every login works before a scheduled rotation, and opens the same after it. */
async function survivesSchedule(app: Application, secretId: string): Promise<string> {
  const seen = await observe(app);
  assert.doesNotMatch([...seen.values()].join(), /fails/);
  const outcome = await rotateOnSchedule(secretId);
  assert.deepEqual(await observe(app), seen, outcome);
  return outcome;
}

interface Scenario extends Application {
  /** Runs once the servers have the application's user. */
  readonly prepare?: () => Promise<void>;
  /** Runs after the set-up, in place of the two manual rotations. */
  readonly goOn?: (login: string, setUp: string) => Promise<void>;
}

/** Returns the refusal, if there was one. */
async function check(app: Scenario, words: readonly string[]): Promise<string | undefined> {
  const { stem } = app.logins[0];
  const [original, seen] = [await stored(app), await observe(app)];
  const working = [...seen].filter(([, place]) => !place.startsWith("fails"));
  assert.match(seen.get(`${app.prefix}prod/${stem}*`) ?? JSON.stringify([...seen]), /^\d+ db=/);
  const stillWorks = async (when: string): Promise<void> => {
    const now = await observe(app);
    for (const [name, place] of working) {
      assert.ok(now.get(name) === place, `${name} was ${place}, and ${when}: ${now.get(name)}`);
    }
  };

  const { exitCode, stdout, stderr } = await runHoldfast(words, { environment: node.environment });

  const said = stdout + stderr;
  assert.ok(app.password === "shop" || !said.includes(app.password), `it printed ${said}`);
  if (exitCode !== 0) {
    assert.doesNotMatch(said, /internal.error|unknown option/i);
    assert.deepEqual(await stored(app), original, `a refusal changed secrets: ${said}`);
    await stillWorks("after the refusal");
    return said;
  }
  const { Login: secretId } = JSON.parse(stdout) as { Login: string };
  await stillWorks("after the set-up");
  await app.goOn?.(secretId, words.join(" "));
  for (const count of app.goOn ? [] : [1, 2]) {
    await rotate(secretId);
    await stillWorks(`after rotation ${count}`);
  }
  return undefined;
}

async function play(app: Scenario, ...flags: readonly string[]): Promise<string | undefined> {
  const { form, stem } = app.logins[0];
  const [ending = ""] = Object.keys(form.templates);
  const words = ["rotation", "setup", stem + ending, "-e", `${app.prefix}prod/`, ...flags];
  if (app.alternates) words.push("--superuser", `admin/${form.engine}`);
  await Promise.all(servers[form.engine].map((server) => server.reset(app.password)));
  await app.prepare?.();
  await write(node.client, app.secrets);
  try {
    return await check(app, [...words, "--no-tls", "--yes", "--output", "json"]);
  } catch (error) {
    const secrets = [...app.secrets].map((each) => each.join(" = "));
    throw new Error([String(error), words.join(" "), ...secrets].join("\n"), { cause: error });
  } finally {
    // They would be copies of the next application's login.
    for (const secretId of (await stored(app)).keys()) {
      await node.client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
    }
  }
}

describe("rotation setup, judged by real drivers", () => {
  const started: (AsyncDisposable | Disposable)[] = [];

  before(async function () {
    started.push((drivers = await startDrivers(this)), (node = await leasingNode({ clock })));
    const pair = async (engine: Engine): Promise<[Server, Server]> => {
      const [first, second] = [
        await startDatabase(this, engine),
        await startDatabase(this, engine),
      ];
      started.push(first, second);
      await node.client.createSecret({ name: `admin/${engine}`, secretString: first.superuser });
      return [first, second];
    };
    servers = {
      postgres: await pair("postgres"),
      mariadb: await pair("mariadb"),
      redis: await pair("redis"),
    };
  });

  after(async () => {
    for (const each of started) {
      if (Symbol.asyncDispose in each) await each[Symbol.asyncDispose]();
      else each[Symbol.dispose]();
    }
  });

  const outcomes: (string | undefined)[] = [];
  // One engine after another, so that the node can reuse its driver process.
  for (const engine of ["postgres", "mariadb", "redis"]) {
    for (const form of usualForms.filter((each) => each.engine === engine)) {
      it(`accepts the form of ${form.name}`, async () => {
        assert.equal(await play(simpleApplication(servers, form)), undefined);
      });
    }

    for (const seed of seeds(40).filter((each) => engineOfSeed(each) === engine)) {
      it(`refuses or keeps every login working, with SEED=${seed}`, async () => {
        const app = new RandomApplication(servers, seed);
        outcomes.push(await play(app, "--engine", engine));
      });
    }
  }

  for (const form of usualForms.filter(({ name }) => /^(?:Rails|Laravel)/.test(name))) {
    it(`later waits while the database of ${form.name} has moved`, async () => {
      const app = simpleApplication(servers, form);
      const [from, to] = servers[form.engine];
      const [secretId = ""] = [...app.secrets].find(([, text]) => text.includes(from.port)) ?? [];
      const set = (text: string) =>
        node.says(
          0,
          `set -e ${app.prefix}prod/ ${secretId.split("/").at(-1)}=${text} --yes --force`,
        );
      const goOn = async (login: string, setUp: string): Promise<void> => {
        const { secretString = "" } = await node.client.getSecretValue({ secretId });
        const plan = await set(secretString.replace(from.port, to.port));

        assert.match(await survivesSchedule(app, login), /waits: .*another address/);
        assert.match(plan, /another address/);
        assert.match(await node.says(1, `rotation check ${login}`), /another address/);

        // The other tests share the superuser's secret, which would have to move too.
        if (app.alternates) {
          const { password } = await node.login(login);
          assert.doesNotMatch(await set(secretString), /another address/);
          clock.advance(60_000);
          await until("it rotates", async () => (await node.login(login)).password !== password);
        } else await node.says(0, setUp);
        assert.equal(await survivesSchedule(app, login), "rotated");
      };
      assert.equal(await play({ ...app, goOn }, "--every", "1"), undefined);
    });
  }

  for (const [listing, expected] of [
    ["the password", /failed.*does not accept the new password/],
    ["the SCRAM secret", /failed.*does not accept the new password/],
    ["only auth_user", /^rotated$/],
  ] as const) {
    it(`later keeps a PgBouncer working whose auth_file has ${listing}`, async function () {
      const [[form], [{ port }]] = [usualForms, servers.postgres];
      assert.ok(form);
      const simple = simpleApplication(servers, form);
      const [folder, secrets] = [`${simple.prefix}prod/`, new Map(simple.secrets)];
      const app: Scenario = {
        ...simple,
        secrets,
        alternates: false,
        logins: [simple.logins[0], { form, stem: "POOLED_" }],
        prepare: async () => {
          const verifier = await nodeDriver.query(
            "postgres",
            [`postgres://postgres:root@127.0.0.1:${port}/postgres`],
            "SELECT rolpassword FROM pg_authid WHERE rolname = 'shop'",
          );
          const shop = listing === "the password" ? app.password : verifier;
          const place = { host: "127.0.0.1", port: Number(port) };
          const pooler = await pgbouncerServer(
            this,
            { place, superuser: { username: "postgres", password: "root" } },
            {
              mode: "session",
              databases: "*",
              listed: listing === "only auth_user" ? {} : { shop },
            },
          );
          started.push(pooler);
          poolerPort = String(pooler.place.port);
          const direct = secrets.get(`${folder}DATABASE_URL`) ?? "";
          secrets.set(`${folder}POOLED_URL`, direct.replace(port, poolerPort));
        },
        async goOn(login) {
          assert.match(await survivesSchedule(app, login), expected);
          // An open connection would hide that the pooler can no longer log in to the server.
          await nodeDriver.query(
            "postgres",
            [`postgres://postgres:root@127.0.0.1:${port}/postgres`],
            "SELECT count(pg_terminate_backend(pid, 9000)) FROM pg_stat_activity WHERE usename = 'shop'",
          );
          assert.match(await survivesSchedule(app, login), expected);
        },
      };
      assert.equal(await play(app, "--every", "1", "--same-server", "POOLED_URL"), undefined);
    });
  }

  it("accepts at least a third of the random applications", function () {
    if (outcomes.length < 20) this.skip();
    const refusals = outcomes.filter((each) => each !== undefined);
    assert.ok(refusals.length <= (outcomes.length * 2) / 3, refusals.join("\n"));
  });
});
