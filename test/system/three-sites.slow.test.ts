// A region on three continents, set up as docs/operate/sites.md says, loses each site in turn. The
// clients and HAProxy are outside the sites.
import assert from "node:assert/strict";
import { fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import pg from "pg";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { readRecipe } from "../../scripts/docs/recipes.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { baseEnvironment, runHoldfast } from "../cli/run-holdfast.ts";
import { buildProject, Example, requireTools } from "../docs/grpc-programs.ts";
import { ownHost } from "../release/initialized-node.ts";
import { haproxyProgram } from "../support/haproxy-server.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { Server } from "../support/server-machine.ts";
import { distances } from "../support/site-distances.ts";
import { SiteNetwork } from "../support/site-network.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { eventually, hangMs, until } from "../support/waiting.ts";
import { projectFolder } from "./plain-client.ts";
import { postgresDatabase, type Credential, type RotatedDatabase } from "./rotated-database.ts";
import type { SdkAnswer } from "./sdk-program.ts";

const sites = ["virginia", "ohio", "oregon"];
const balancer = ownHost(5);
const withOwnHosts = (text: string): string =>
  text.replaceAll(/10\.\d\.0\.(\d+)/g, (_, last: string) => ownHost(Number(last)));
const guide = withOwnHosts(readFileSync(join(projectFolder(), "docs/operate/sites.md"), "utf8"))
  .replaceAll("secrets.example.com", balancer)
  .replaceAll(/\\\n +/g, "");

/** The guide's command for that site which starts with these words, without `holdfast`. */
const typedAt = (site: string, words: string): string =>
  new RegExp(`^${site}\\$ holdfast (${words}.*)`, "m").exec(guide)?.[1] ?? assert.fail(words);

describe("a region over three sites", function () {
  this.bail(true);
  const cleanUp: (() => unknown)[] = [];
  const nodes: Server[] = [];
  const network = new SiteNetwork();
  /** The secrets that the AWS SDK has created, and the errors that it has seen. */
  const [written, errors] = [[] as string[], [] as string[]];
  let [home, command] = ["", ""];
  let environment: Record<string, string>;
  let admin: HoldfastClient;
  let database: RotatedDatabase;
  let proxy: Server;
  let watcher: Server;
  let python: Example;

  function running<Started extends Server>(server: Started): Started {
    cleanUp.push(() => server.stop());
    return server;
  }

  async function start(site: string, token = ""): Promise<void> {
    const at = sites.indexOf(site);
    const words = typedAt(site, "server")
      .replace(/"\$TOKEN\w*"/, token)
      .replace("/var/lib/holdfast", join(home, site))
      .replace("/etc/holdfast/keys", join(home, `${site}-keys`))
      .replaceAll(/s3:\S+/g, join(home, "archive"))
      .split(" ");
    if (at >= 0) {
      words.push("--listen", ownHost(21 + at));
      for (const port of [7400, 7401, 7402, 7403]) {
        await network.expose(
          at,
          { host: ownHost(11 + at), port },
          { host: ownHost(21 + at), port },
        );
      }
    }
    // A flag overrides its variable.
    const env = { HOLDFAST_PREFER_LEADER: "false" };
    const node = running(new Server(spawn(process.execPath, [command, ...words], { env })));
    nodes.push(node);
    await node.ready();
  }

  async function holdfast(line: string): Promise<string> {
    const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), { environment });
    assert.equal(exitCode, 0, stdout + stderr);
    return stdout + stderr;
  }

  async function untilWhole(): Promise<void> {
    await until("Virginia leads three voters", async () => {
      const { leader, members } = await admin.listMembers();
      const voters = members.filter(({ standing, active }) => standing === "voter" && active);
      return leader === "us-east-1-n1" && voters.length === 3;
    });
  }

  /** Every client must get a change, and none may have seen an error. */
  async function assertServed(value: string): Promise<void> {
    const goal = written.length + 3;
    await until("the SDK writes", () => written.length >= goal || errors.length > 0);
    assert.deepEqual(errors, []);
    await admin.putSecretValue({ secretId: "shop/STATE", secretString: value });
    await watcher.printed(new RegExp(`started with ${value}\\.`));
    assert.doesNotMatch(watcher.output, /warning|error|cannot|fail/i);
  }

  before(async function () {
    requireTools(this);
    const haproxy = haproxyProgram(this);
    database = await postgresDatabase(this);
    const folder = await temporaryFolder();
    cleanUp.push(async () => {
      network[Symbol.dispose]();
      for (const each of [database, folder]) await each[Symbol.asyncDispose]();
    });
    [home, { command }] = [folder.path, await installedFromTarball()];
    network.pids = () => nodes.slice(0, 3).map(({ child }) => child.pid);
    network.place(distances.global);
    mkdirSync(join(home, "archive"));
    await start("virginia");
    const tokens = readFileSync(join(home, "virginia-keys/join-tokens"), "utf8").split("\n");
    await start("ohio", tokens[0]);
    await start("oregon", tokens[1]);
    const HOLDFAST_ENDPOINT = [11, 12, 13].map((last) => `${ownHost(last)}:7400`).join();
    environment = { ...readEnvFile(join(home, "virginia-keys/admin.env")), HOLDFAST_ENDPOINT };
    admin = new HoldfastClient({ ...optionsFromEnvironment(environment), deadlineMs: hangMs });
    cleanUp.push(() => {
      admin.close();
    });
    await untilWhole();

    const recipe = withOwnHosts(readRecipe("cluster/proxies/haproxy-sites.cfg"));
    const file = join(home, "haproxy.cfg");
    writeFileSync(file, recipe.replace(/\/etc\S+/, join(home, "virginia/tls/ca.pem")));
    proxy = running(new Server(spawn(haproxy, ["-db", "-f", file])));
  });

  before("clients that know only HAProxy", async () => {
    await holdfast("set -e shop/ STATE=first");
    await holdfast("env create Python/");
    await holdfast("set -e Python/ KEY=first");
    const env = {
      ...baseEnvironment,
      ...environment,
      HOLDFAST_ENDPOINT: `${balancer}:7400`,
      AWS_ENDPOINT_URL_SECRETS_MANAGER: `https://${balancer}:7401`,
      AWS_EC2_METADATA_DISABLED: "true",
    };
    const script = 'echo "started with $STATE."; exec sleep 86400';
    const words = ["run", "-e", "shop/", "--watch", "--no-mask", "--", "sh", "-c", script];
    watcher = running(new Server(spawn(process.execPath, [command, ...words], { env })));
    python = running(new Example(await buildProject("Python", home), [balancer], env));
    await python.printed(/read 1 variables\nread 1 variables/);

    const sdk = fork(join(import.meta.dirname, "sdk-program.ts"), {
      execArgv: [],
      stdio: "ignore",
      env,
    });
    cleanUp.push(() => sdk.kill());
    const call = async (operation: string, request: object) => {
      sdk.send({ operation, request });
      const [answer] = (await once(sdk, "message")) as [SdkAnswer];
      return "reply" in answer ? answer.reply : assert.fail(answer.exception);
    };
    const writeAndRead = async (): Promise<void> => {
      for (;;) {
        const Name = `jobs/${written.length}`;
        await call("CreateSecret", { Name, SecretString: Name });
        assert.equal((await call("GetSecretValue", { SecretId: Name }))["SecretString"], Name);
        written.push(Name);
      }
    };
    writeAndRead().catch((error: unknown) => errors.push(String(error)));
  });

  after(async () => {
    network.silence();
    for (const step of cleanUp.toReversed()) await step();
  });

  it("shows each site with its round trip, and keeps the distant nodes in service", async () => {
    await untilWhole();
    const { members } = await admin.listMembers();
    const least = [0, ...distances.global];

    assert.ok(
      members.every(({ roundTripMs = 0 }, at) => roundTripMs >= (least[at] ?? 0) - 2),
      JSON.stringify(members),
    );
    assert.match(await holdfast("cluster members"), /virginia[^]*ohio +│ \d+[^]*oregon +│ \d+/);
    assert.doesNotMatch(await holdfast("doctor"), /^warning +(quorum|audit|connection)/m);
    assert.match(await holdfast(`doctor --endpoint ${ownHost(11)}:7400`), /knows only one node/);
    assert.doesNotMatch(proxy.output, /DOWN/);
  });

  /** Calls `interrupt` while the rotation's ALTER ROLE waits for a lock. */
  async function duringRotation(interrupt: () => void): Promise<void> {
    const [secretId, first] = ["db", { username: "app", password: "first-password" }];
    await database.addUser(first);
    await admin.createSecret({
      name: secretId,
      secretString: JSON.stringify({ ...database.place, ...first }),
    });
    const { host, port, sslrootcert } = database.place;
    const { username: user, password } = database.superuser;
    const ssl = { ca: String(sslrootcert) };
    const blocker = new pg.Client({
      host: String(host),
      port: Number(port),
      user,
      password,
      database: "postgres",
      ssl,
    });
    await blocker.connect();
    await blocker.query("BEGIN; ALTER ROLE app CONNECTION LIMIT -1");
    await admin.rotateSecret({ secretId, rotationLambdaArn: "postgres-single-user" });
    const waiting = () => blocker.query("SELECT 1 FROM pg_locks WHERE NOT granted");
    await until("the rotation waits", async () => (await waiting()).rowCount === 1);
    interrupt();
    await blocker.end();
  }

  const login = async () =>
    JSON.parse((await admin.getSecretValue({ secretId: "db" })).secretString ?? "") as Credential;

  for (const [at, site] of sites.entries()) {
    it(`serves every client while ${site} is silent, and after its return`, async () => {
      const lose = (): void => {
        network.silence(at);
      };
      if (at === 0) await duringRotation(lose);
      else lose();

      // Python's stream may still be at the silent site.
      await holdfast(`set -e Python/ ${site}=lost`);
      await proxy.printed(new RegExp(`holdfast/${site} is DOWN`));
      await assertServed(`${site}-lost`);
      await until(
        "the rotation has ended",
        async () => (await login()).password !== "first-password",
      );
      assert.match(await holdfast("cluster members"), new RegExp(`false.*${site}`));

      network.silence();
      await proxy.printed(new RegExp(`holdfast/${site} is UP`));
      await untilWhole();
      await assertServed(`${site}-back`);
      assert.equal(await database.logIn(await login()), "in");
    });
  }

  it("has lost no write, and Python has resumed its Watch and missed no event", async () => {
    const changed = () => python.lines("changed").map((line) => line.split(" ")[0]);
    await eventually(
      () => changed().length >= sites.length,
      () => python.output,
    );

    assert.deepEqual(
      changed(),
      sites.map((site) => `Python/${site}`),
    );
    assert.match(python.output, /resuming after/);
    // The fallback servers, such as ohio-ready, may also be down during an election.
    assert.equal(proxy.output.match(/holdfast\/\w+ is DOWN/g)?.length, sites.length, proxy.output);
    const names = [...written];
    const values = await Promise.all(names.map((secretId) => admin.getSecretValue({ secretId })));
    assert.deepEqual(
      values.map(({ secretString }) => secretString),
      names,
    );
  });

  it("replaces a silent site, and then warns that a search lacks its records", async () => {
    network.silence(2);

    const [token] = /hfj_[^\s'"]+/.exec(await holdfast(typedAt("virginia", "cluster add"))) ?? [];
    await start("texas", token);
    await holdfast(typedAt("virginia", "cluster replace"));

    await assertServed("replaced");
    assert.match(await holdfast("cluster members"), /n4 +│ voter.*texas/);
    assert.match(
      await holdfast("audit search --secret db"),
      /Warning: Node us-east-1-n3 .* replaced/,
    );
    const readers = ["secret", "readers", "db", "--archive", join(home, "oregon/audit")];
    const { exitCode, stdout, stderr } = await runHoldfast(readers, { environment });
    assert.match(stdout + stderr, /n3 of us-east-1 ended without a clean stop/);
    assert.equal(exitCode, 1);
  });
});
