// After `rotation setup`, people copy the login, override its address and put poolers in front of
// its database. After each such step the rotation becomes due. It must wait exactly if the owner's
// `rotation check` objects, and must lock out no program that the owner can see and has not given
// up with `--accept`. SEEDS=100 runs more seeds, and SEED=7 runs one.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, afterEach, before, describe, it, type Context } from "mocha";
import { variablesIn } from "../../../../src/base/env-file.ts";
import { startNode } from "../../../../src/node/assembly.ts";
import { loadConfiguration } from "../../../../src/node/config/config.ts";
import { nodeDirectory } from "../../../../src/node/config/node-directory.ts";
import { seeds } from "../../../features/environments/oracle/generator.ts";
import { usualFiles } from "../../../features/rotation/usual-files.ts";
import { hasReleasedCommit, releasedBuild } from "../../../release/released-build.ts";
import { MovableClock } from "../../../support/movable-clock.ts";
import { quietHost } from "../../../support/node-host.ts";
import { pgbouncerServer } from "../../../support/pgbouncer-server.ts";
import { startServer } from "../../../support/private-server.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { until } from "../../../support/waiting.ts";
import { fourFreePorts, startDevNode } from "../../dev-node.ts";
import { defaultPgbouncer } from "./default-pgbouncer.ts";
import { kinds, objectionTo, planSteps, prod, type Hazard, type Step } from "./later-steps.ts";
import { startDatabase, type Server } from "./servers.ts";
import { firstPassword, login, mainProgram, minuteMs, Shop } from "./shop.ts";

/** The set-ups make hazards on purpose, as any AWS client could. */
const anyway = "--yes --force --override-protection";

/** This many seeds and steps reach every case that the last test asks for. */
const seedCount = 5;
const stepsPerSeed = 12;
const strategies = {
  "a single user": "--no-tls --every 2",
  "alternating users": "--no-tls --every 2 --superuser admin/postgres",
};
const waits = new RegExp(`The rotation of ${login} waits: `);

let database: Server;
const poolers: AsyncDisposable[] = [];

function referringUrl(port: string | number): string {
  const user = "{{holdfast:./DATABASE_LOGIN#username|url}}";
  const password = "{{holdfast:./DATABASE_LOGIN#password|url}}";
  return `postgres://${user}:${password}@127.0.0.1:${port}/shop`;
}

async function add(test: Context, shop: Shop, hazard: Hazard): Promise<void> {
  const { kind, folder, variable } = hazard;
  const url = await shop.urlOf(mainProgram);
  if (kind !== "copy") {
    const pooler = await defaultPgbouncer(test, url);
    poolers.push(pooler);
    url.port = pooler.port;
  }
  if (kind === "override") {
    await shop.administer(`env create ${folder} --include ${prod} --yes`);
    await shop.administer(`set -e ${folder} SERVER_PORT=${url.port} ${anyway}`);
  } else {
    const value = kind === "pooler" ? referringUrl(url.port) : url.href;
    await shop.administer(`set -e ${folder} ${variable}=${value} ${anyway}`);
  }
  await shop.assertLogsIn(hazard);
  // Holdfast sends no password as MD5 without TLS, so it cannot take this address as an alias.
  if (kind === "pooler") await shop.setUp(1, `--same-server ${variable}`);
}

/** Adds a pooler that knows only the first password, and lists it as an address of the login. */
async function setUpWithPooler(test: Context, shop: Shop): Promise<void> {
  const place = { host: "127.0.0.1", port: Number(database.port) };
  const pooler = await pgbouncerServer(
    test,
    { place, superuser: { username: "postgres", password: "root" } },
    { mode: "session", databases: "*", listed: { shop: firstPassword } },
  );
  poolers.push(pooler);
  await shop.administer(`set -e ${prod} POOL_URL=${referringUrl(pooler.place.port)} ${anyway}`);
  await shop.setUp(0, "--same-server POOL_URL");
}

async function perform(test: Context, shop: Shop, { action, hazards }: Step): Promise<void> {
  if (action === "accept") {
    await shop.setUp(0, hazards.map((each) => `--accept ${objectionTo(each).name}`).join(" "));
    return;
  }
  for (const hazard of hazards) {
    const variable = hazard.kind === "override" ? "SERVER_PORT" : hazard.variable;
    if (action === "add") await add(test, shop, hazard);
    else await shop.administer(`unset -e ${hazard.folder} ${variable} ${anyway}`);
  }
}

/** Lets the rotation become due, and judges what it does. `password` is from before the step. */
async function judge(shop: Shop, { open }: Step, password: string): Promise<"waited" | "rotated"> {
  // A rotation that already waits may begin at any moment, so it is checked only afterwards.
  const isStillAhead = (await shop.dueInMs()) > 0 && (await shop.password()) === password;
  const checks = isStillAhead ? [await shop.check()] : [];
  await shop.passDueTime(password, open.length > 0 ? waits : undefined);
  for (const program of [mainProgram, ...open]) await shop.assertLogsIn(program);
  checks.push(await shop.check());

  const outcome = (await shop.password()) === password ? "waited" : "rotated";
  const expected = open.map(objectionTo).map(({ code, name }) => `${code} ${name}`);
  for (const { exitCode, objections } of checks) {
    const disagreement = `The scheduler ${outcome}, but the check found: ${objections.join()}`;
    assert.equal(objections.length > 0, outcome === "waited", disagreement);
    // A check without an objection fails too, if the owner may not read every secret.
    if (outcome === "waited") assert.equal(exitCode, 1);
    assert.deepEqual(objections, [...new Set(expected)].sort());
  }
  return outcome;
}

function describeStep({ action, hazards }: Step): string {
  const names = hazards.map(({ kind, folder, variable }) => `${kind} ${folder}${variable}`);
  return `${action} ${names.join(", ")}`;
}

/** Returns an entry such as "undo visible copy: rotated" for each hazard of each step. */
async function play(test: Context, seed: number, flags: string): Promise<string[]> {
  const clock = new MovableClock();
  await using node = await startDevNode({ clock });
  using shop = new Shop(database, clock, node.environment);
  await shop.create();
  await shop.setUp(0, flags);
  const history: string[] = [];
  const seen: string[] = [];
  let password = firstPassword;
  try {
    for (const step of planSteps(seed, stepsPerSeed)) {
      history.push(describeStep(step));
      if (step.isLate) clock.advance(Math.max(0, (await shop.dueInMs()) - 20 * minuteMs));
      await perform(test, shop, step);
      const outcome = await judge(shop, step, password);
      if (outcome === "rotated") password = await shop.password();
      for (const { kind, isVisible } of step.hazards) {
        seen.push(`${step.action} ${isVisible ? "visible" : "hidden"} ${kind}: ${outcome}`);
      }
    }
  } catch (error) {
    throw new Error([String(error), "The steps were:", ...history].join("\n"), { cause: error });
  }
  return seen;
}

/** Has the server and the command line of 0.7.0 set the login up in `dataDir`, and stops them. */
async function setUpWithRelease(dataDir: string, clock: MovableClock, flags: string) {
  const release = await releasedBuild("0.7.0");
  const { cli } = release;
  const address = `127.0.0.1:${await fourFreePorts()}`;
  const words = [cli, "server", "dev", "--data-dir", dataDir, "--advertise", address];
  await using _ = await startServer(process.execPath, words, { ready: /is ready/, end: "SIGTERM" });
  const administrator = variablesIn(readFileSync(join(dataDir, "admin.env"), "utf8"));
  const shop = new Shop(database, clock, administrator);
  await shop.create(release);
  const setUp = `rotation setup DATABASE_URL -e ${prod} --yes ${flags}`.split(" ");
  await promisify(execFile)(process.execPath, [cli, ...setUp], { env: shop.ownersEnvironment });
  return shop;
}

describe("scheduled rotations after the set-up", () => {
  before(async function () {
    database = await startDatabase(this, "postgres");
  });

  afterEach(async () => {
    for (const pooler of poolers.splice(0)) await pooler[Symbol.asyncDispose]();
  });

  after(async () => {
    // There is no database if the suite was skipped.
    await (database as Server | undefined)?.[Symbol.asyncDispose]();
  });

  const seen = new Set<string>();
  for (const seed of seeds(seedCount)) {
    const strategy = seed % 2 === 0 ? "alternating users" : "a single user";
    it(`wait exactly while there is an objection, for ${strategy} and SEED=${seed}`, async function () {
      for (const entry of await play(this, seed, strategies[strategy])) seen.add(entry);
    });
  }

  it("are taken back if a pooler rejects the new password, and the check then objects", async function () {
    const clock = new MovableClock();
    await using node = await startDevNode({ clock });
    using shop = new Shop(database, clock, node.environment);
    await shop.create();
    await shop.setUp(0, strategies["a single user"]);
    await setUpWithPooler(this, shop);

    await shop.passDueTime(firstPassword, /taken back/);

    await shop.assertLogsIn({ folder: prod, variable: "POOL_URL" });
    assert.deepEqual(await shop.check(), { exitCode: 1, objections: ["taken_back"] });
  });

  it("stay due when the set-up is repeated without a retired pooler", async function () {
    const clock = new MovableClock();
    await using node = await startDevNode({ clock });
    using shop = new Shop(database, clock, node.environment);
    await shop.create();
    await shop.setUp(0, strategies["a single user"]);
    await setUpWithPooler(this, shop);
    await poolers.pop()?.[Symbol.asyncDispose]();
    await shop.administer(`unset -e ${prod} POOL_URL ${anyway}`);
    await shop.passDueTime(firstPassword, waits);
    assert.deepEqual(await shop.check(), { exitCode: 1, objections: ["unusable_address"] });

    await shop.setUp(0, "--no-tls");

    await until("the login rotates", async () => (await shop.password()) !== firstPassword);
    await shop.assertLogsIn(mainProgram);
  });

  it("wait for a copy of a generated password in a file of each usual form", async () => {
    const clock = new MovableClock();
    await using node = await startDevNode({ clock });
    using shop = new Shop(database, clock, node.environment);
    await shop.create();
    await shop.setUp(0, strategies["a single user"]);
    await shop.passDueTime(firstPassword);

    for (const [form, write] of Object.entries(usualFiles)) {
      const password = await shop.password();
      const name = `jobs/${form.toLowerCase()}/${form}`;
      const account = { host: "127.0.0.1", port: database.port, user: "shop", password };
      await node.client.createSecret({ name, secretString: write(account) });

      await shop.passDueTime(password, waits);

      assert.equal(await shop.password(), password, `The rotation has locked ${form} out.`);
      assert.deepEqual(await shop.check(), { exitCode: 1, objections: [`copy ${name}`] });
      await node.client.deleteSecret({ secretId: name, forceDeleteWithoutRecovery: true });
      await shop.passDueTime(password);
    }
  });

  for (const [strategy, flags] of Object.entries(strategies)) {
    it(`go on despite a copy, with a warning, if 0.7.0 has set up ${strategy}`, async function () {
      if (!hasReleasedCommit("0.7.0")) this.skip();
      const clock = new MovableClock();
      await using folder = await temporaryFolder();
      const dataDir = join(folder.path, "node");
      using shop = await setUpWithRelease(dataDir, clock, flags);
      const configuration = loadConfiguration(nodeDirectory(dataDir).config);
      const node = await startNode(configuration, { ...quietHost, clock, later: clock.later });
      await using _ = { [Symbol.asyncDispose]: () => node.close(0) };

      for (const folder of ["jobs/first/", "jobs/second/"]) {
        const password = await shop.password();
        await add(this, shop, { kind: "copy", folder, variable: "DATABASE_URL", isVisible: true });
        // A search that was already running may have missed the copy, and counts for an hour.
        const isWarned = async () => /^warning/m.test(await shop.doctor());
        for (let hours = 0; hours < 10 && !(await isWarned()); hours += 1) {
          clock.advance(61 * minuteMs);
        }
        await until("doctor warns of the copy", isWarned);
        assert.doesNotMatch(await shop.doctor(), waits);

        await shop.passDueTime(password);
        await shop.assertLogsIn(mainProgram);
      }
    });
  }

  it("have both waited and gone ahead for each kind of step", function () {
    if (seeds(seedCount).length < seedCount) this.skip();
    const wanted = kinds.flatMap((kind) => [
      `add visible ${kind}: waited`,
      `undo visible ${kind}: rotated`,
      `accept visible ${kind}: rotated`,
      ...(kind === "pooler" ? [] : [`add hidden ${kind}: rotated`]),
    ]);
    const missing = wanted.filter((entry) => !seen.has(entry));
    assert.deepEqual(missing, []);
    assert.match([...seen].join("\n"), /^undo .*: waited$/m);
  });
});
