// The three disaster runbooks, each run as written on the installed package, while an unchanged
// boto3 program reads a PostgreSQL password through a load balancer.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { after, afterEach, before, describe, it } from "mocha";
import { requireCondaProgram } from "../support/private-server.ts";
import type { Machine, Server } from "../support/server-machine.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { eventually } from "../support/waiting.ts";
import { LoadBalancer } from "./load-balancer.ts";
import { postgresDatabase, type Credential, type RotatedDatabase } from "./rotated-database.ts";
import { commandsOf } from "./runbook-commands.ts";
import { clientOf, useMachines } from "./server-machines.ts";

/** Prints each value that it reads, or the error. */
const program = `
import boto3, time
secrets = boto3.client("secretsmanager")
while True:
    try:
        print(secrets.get_secret_value(SecretId="app/db")["SecretString"], flush=True)
    except Exception as error:
        print(type(error).__name__, error, flush=True)
    time.sleep(0.1)
`;

describe("the disaster runbooks, under an unchanged boto3 program", () => {
  const { machine, pathOf } = useMachines();
  let python: string;
  let database: RotatedDatabase;
  let balancer: LoadBalancer;
  let stopProgram = (): unknown => undefined;
  let reads: string[];
  let users = 0;

  before(async function () {
    python = requireCondaProgram(this, "boto3", "python");
    database = await postgresDatabase(this);
    const certificate = await loopbackCertificate();
    writeFileSync(pathOf("balancer.pem"), certificate.cert);
    balancer = new LoadBalancer(certificate);
    await once(balancer.server.listen(0, "127.0.0.1"), "listening");
  });

  afterEach(() => {
    stopProgram();
  });

  after(async () => {
    balancer.server.close();
    await database[Symbol.asyncDispose]();
  });

  function repoint(to: Machine): void {
    const host = to.environment["HOLDFAST_ADVERTISE"] ?? "";
    balancer.pointTo({ host, port: 7401, ca: to.read("tls/ca.pem") });
  }

  const init = (region: string) => `holdfast server init --region ${region} --host-name 127.0.0.1`;

  async function startRegion(region: string): Promise<[Machine, Server]> {
    const first = machine();
    const server = await first.start(init(region)).ready();
    first.loadAdminEnv();
    return [first, server];
  }

  /** A rotated secret, and the program that reads it with an access key of its own. */
  async function startApplication(first: Machine, strategy: string): Promise<void> {
    using admin = clientOf(first);
    const user = { username: `app${(users += 1)}`, password: "first-password" };
    await database.addUser(user);
    const create = async (name: string, members: object) =>
      await admin.createSecret({
        name,
        secretString: JSON.stringify({ ...database.place, ...members }),
      });
    const { arn: masterarn } = await create("root", database.superuser);
    await create("app/db", { ...user, masterarn });
    await admin.createPrincipal({ principal: "user/app" });
    await admin.putGrant({ holder: "user/app", level: "read", prefix: "app/" });
    const key = await admin.createAccessKey({ principal: "user/app" });
    repoint(first);
    const env = {
      AWS_ENDPOINT_URL: balancer.url,
      AWS_CA_BUNDLE: pathOf("balancer.pem"),
      AWS_DEFAULT_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: key.accessKeyId,
      AWS_SECRET_ACCESS_KEY: key.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: "true",
      HOME: first.home,
    };
    const child = spawn(python, ["-c", program], { env, stdio: ["ignore", "pipe", "inherit"] });
    stopProgram = () => child.kill();
    const lines: string[] = (reads = []);
    createInterface(child.stdout).on("line", (line) => lines.push(line));
    await untilLoggedIn();
    await rotate(first, `--function postgres-${strategy}`);
  }

  /** Waits for a read that began after the call, and whose password the database accepts. */
  async function untilLoggedIn(otherThan?: string): Promise<string> {
    const from = reads.length + 1;
    let value = "";
    await eventually(
      async () => {
        value = reads.slice(from).at(-1) ?? "";
        if (!value.startsWith("{") || value === otherThan) return false;
        return (await database.logIn(JSON.parse(value) as Credential)) === "in";
      },
      () => `the program logs in, but it last read: ${reads.at(-1)}`,
    );
    return value;
  }

  async function rotate(on: Machine, flags = ""): Promise<void> {
    const old = await untilLoggedIn();
    await on.output(`holdfast secret rotate app/db ${flags}`);
    await untilLoggedIn(old);
  }

  /** A dead backend is a network error; no region may have rejected a read. */
  function assertNeverLockedOut(): void {
    for (const line of reads) assert.match(line, /^(\{|\w*(Connection|SSL)\w*Error )/);
  }

  async function linkedRegions() {
    const [[america, server], [europe]] = await Promise.all([
      startRegion("us-east-1"),
      startRegion("eu-west-1"),
    ]);
    await startApplication(america, "alternating-users");
    const invitation = (await america.output("holdfast region invite")).trim();
    await europe.output(`holdfast region join ${invitation}`);
    await america.output("holdfast region identities share eu-west-1");
    await europe.output("holdfast region identities follow us-east-1 --yes");
    europe.environment["HOLDFAST_TOKEN"] = america.environment["HOLDFAST_TOKEN"] ?? "";
    await america.output("holdfast region protect --to eu-west-1");
    const succeeds = async (on: Machine, line: string) => (await on.run(line)).code === 0;
    await eventually(() => succeeds(europe, "holdfast region stand-in enable us-east-1"));
    await eventually(() => succeeds(america, "holdfast region readiness --to eu-west-1"));
    return { america, server, europe };
  }

  /** Runs commands of a runbook in order. */
  function reader(commands: [string, string][], machines: Record<string, Machine>) {
    return async (expected: RegExp, exitCode = 0): Promise<string> => {
      const [prompt = "", written = ""] = commands.shift() ?? [];
      assert.match(written, expected);
      const on = machines[prompt] ?? assert.fail(prompt);
      const line = written
        .replaceAll("/var/lib/holdfast", on.dataDir)
        .replace("--unseal-file /etc/holdfast/keys/", "--unseal-file ")
        .replace(`--advertise ${prompt}`, "")
        .replace("s3://backups/eu-west-1/", "region.hfb");
      if (line.startsWith("holdfast server ")) return (await on.start(line).ready()).output;
      if (line.startsWith(". ")) on.loadAdminEnv();
      const { code, stdout, stderr } = await on.run(line);
      assert.equal(code, exitCode, `${line}: ${stdout}${stderr}`);
      return stdout + stderr;
    };
  }

  /** The first five commands of a restore, on three new machines. */
  async function restore(next: ReturnType<typeof reader>, ...nodes: readonly Machine[]) {
    const [first = assert.fail(), ...others] = nodes;
    await next(/server restore/);
    const tokens = first.read("join-tokens").split("\n");
    for (const [index, other] of others.entries()) {
      other.environment["JOIN_TOKEN"] = tokens[index] ?? "";
      await next(/server join/);
    }
    await next(/admin\.env/);
    using client = clientOf(first);
    await eventually(async () => {
      const { members } = await client.listMembers();
      return members.filter(({ standing }) => standing === "voter").length === 3;
    });
    return await next(/cluster resume/);
  }

  async function untilFollowUps(on: Machine, ...ids: readonly string[]): Promise<void> {
    let report = "";
    await eventually(
      async () => {
        ({ stdout: report } = await on.run("holdfast doctor"));
        const open = [...report.matchAll(/--dismiss '?([\w:/-]+)/g)].map(([, id]) => id);
        return open.join() === ids.join() && report.includes("follow-ups");
      },
      () => report,
    );
  }

  it("take four commands when the primary region is lost and returns", async () => {
    const { america, server, europe } = await linkedRegions();
    const commands = ["Fail over", "Fail back"].flatMap((each) => commandsOf("failover.md", each));
    assert.equal(commands.length, 4);
    const next = reader(commands, { "us-east-1": america, "eu-west-1": europe });
    await server.stop("SIGKILL");

    await next(/failover --dry-run/);
    await next(/failover --yes/);
    repoint(europe);
    await rotate(europe);
    await america.start(init("us-east-1")).ready();
    await next(/failback/);
    repoint(america);

    await rotate(america);
    assert.match(await next(/doctor/), /^ok +follow-ups[^]*^ok +orphans.*\nok +failover/m);
    assertNeverLockedOut();
  });

  for (const strategy of ["single-user", "alternating-users"]) {
    it(`take five when all nodes are lost, and repair a login with ${strategy}`, async () => {
      const [old, server] = await startRegion("us-east-1");
      await startApplication(old, strategy);
      await old.output("holdfast backup create region.hfb && chmod a+r region.hfb");
      const backedUp = await untilLoggedIn();
      await rotate(old);
      await rotate(old);
      await server.stop("SIGKILL");
      assert.equal(await database.logIn(JSON.parse(backedUp) as Credential), "refused");
      const [first, second, third] = [machine(), machine(), machine()];
      await first.output(`cp ${old.home}/region.hfb ${old.dataDir}/unseal.key .`);
      const commands = commandsOf("recovery.md", "Restore the region");
      assert.equal(commands.length, 5);
      const machines = { "10.0.0.21": first, "10.0.0.22": second, "10.0.0.23": third };

      await restore(reader(commands, machines), first, second, third);
      repoint(second);

      await untilLoggedIn();
      await untilFollowUps(first, "restore");
      await first.output("holdfast doctor --dismiss restore");
      await untilFollowUps(first);
      assertNeverLockedOut();
    });
  }

  it("take ten when a node is stolen, and keep a removed suspect out", async () => {
    const { america, server, europe } = await linkedRegions();
    const [first, second, third] = [machine(), machine(), machine()];
    const tokenOf = async (principal: string) => {
      using admin = clientOf(america);
      await admin.createPrincipal({ principal });
      await america.output(`holdfast access group add team ${principal}`);
      return (await admin.createToken({ principal })).token ?? "";
    };
    await america.output("holdfast access create group/team");
    await america.output("holdfast access grant group/team read app/");
    const [suspect, colleague] = [await tokenOf("user/suspect"), await tokenOf("user/colleague")];
    const mayRead = async (on: Machine, token = "") =>
      (await on.run(`HOLDFAST_TOKEN=${token} holdfast secret get app/db`)).code === 0;
    await eventually(() => mayRead(europe, colleague));
    await america.output("holdfast backup create region.hfb");
    await first.output(
      `cp ${america.home}/region.hfb . && cp ${america.dataDir}/unseal.key old.key`,
    );
    const commands = commandsOf("incidents.md", "With a linked region");
    assert.equal(commands.length, 10);
    const machines = { "eu-west-1": europe, "new-1": first, "new-2": second, "new-3": third };
    const next = reader(commands, machines);
    repoint(europe);
    await server.stop("SIGKILL");

    const [NEW_TOKEN = ""] = /\bhft_\S+/.exec(await next(/forget .* --stolen/)) ?? [];
    europe.environment["HOLDFAST_TOKEN"] = NEW_TOKEN;
    await europe.output("holdfast access group remove team user/suspect");
    await rotate(europe);
    await restore(next, first, second, third);
    const [INVITATION = ""] = (await next(/region invite/)).split("\n");
    Object.assign(first.environment, { INVITATION, NEW_TOKEN });
    await next(/region join/);
    await next(/region failback/);
    repoint(first);
    await untilLoggedIn();

    assert.match(await next(/cluster exposed/, 1), /access-key .*user\/app[^]*secret\W+root/);
    for (const on of [first, europe]) {
      const tokens = [colleague, suspect, america.environment["HOLDFAST_TOKEN"]];
      const allowed = await Promise.all(tokens.map((token) => mayRead(on, token)));
      assert.deepEqual(allowed, [true, false, false]);
    }
    first.environment["HOLDFAST_TOKEN"] = NEW_TOKEN;
    await rotate(first);
    assertNeverLockedOut();
  });
});
