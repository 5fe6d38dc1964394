// A region of three nodes and its standby behind real HAProxy, configured as
// docs/operate/proxies.md says. It prints the times that docs/performance.md reports.
import assert from "node:assert/strict";
import { fork, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  SecretsManager,
  type SecretsManagerServiceException,
} from "@aws-sdk/client-secrets-manager";
import { after, before, describe, it } from "mocha";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { readRecipe } from "../../scripts/docs/recipes.ts";
import { ownHost } from "../release/initialized-node.ts";
import { baseEnvironment, holdfastProgram, runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { python, shell } from "../docs/grpc-programs.ts";
import { haproxyProgram } from "../support/haproxy-server.ts";
import { requireCondaProgram, requireProgram } from "../support/private-server.ts";
import { audience, ScriptedProvider } from "../support/scripted-provider.ts";
import { Server } from "../support/server-machine.ts";
import { eventually, until } from "../support/waiting.ts";
import { startMoveWriters, writeDuring } from "./move-writers.ts";
import { projectFolder } from "./plain-client.ts";
import type { SdkAnswer } from "./sdk-program.ts";

/** Each machine is the last number of its address in the manual. */
const [balancer, us, eu] = [5, 11, 21];
const america = [us, 12, 13];
/** Set the variable to a multiple of 50 to measure the pause of a larger move. */
const movedSecrets = Number(process.env["MOVED_SECRETS"] ?? 200);
/** Set the variable to repeat the switchover and the failback. */
const moveRounds = Number(process.env["MOVE_ROUNDS"] ?? 1);
const doubt = /has had no contact with its standby/;

describe("a region and its standby behind HAProxy", function () {
  this.bail(true);

  const nodes = new Map<number, Server>();
  const cleanups: (() => unknown)[] = [];
  let home: string;
  let joinTokens: readonly string[];
  let sdkProgram: ChildProcess;
  let proxy: Server;
  let watcher: Server;
  let provider: ScriptedProvider;

  const url = `https://${ownHost(balancer)}:7401`;
  const fileOf = (node: number, name: string): string => join(home, String(node), name);
  const bothCas = (): string => join(home, "holdfast-cas.pem");
  const laptop = () => ({ XDG_CONFIG_HOME: join(home, "laptop") });
  const ssoLaptop = () => ({ XDG_CONFIG_HOME: join(home, "sso-laptop") });

  async function start(...machines: readonly number[]): Promise<void> {
    const started = machines.map((node) => {
      const region = { [us]: "us-east-1", [eu]: "eu-west-1" }[node];
      const words = [
        ...(region ? ["init", "--region", region] : ["join", joinTokens[node - 12] ?? ""]),
        ...["--advertise", ownHost(node), "--host-name", ownHost(balancer)],
      ];
      const env = { HOLDFAST_DATA_DIR: fileOf(node, ""), HOLDFAST_DEV: "1" };
      const options = { env, detached: true };
      const child = spawn(process.execPath, [holdfastProgram, "server", ...words], options);
      const server = new Server(child);
      nodes.set(node, server);
      return server.ready();
    });
    await Promise.all(started);
  }

  /** Kills the process group, because the node is a child of `holdfast server`. */
  async function kill(...machines: readonly number[]): Promise<void> {
    const ended = machines.map((node) => {
      const { child, exited } = nodes.get(node) ?? assert.fail(`${node} is not running`);
      nodes.delete(node);
      if (child.exitCode === null) process.kill(-Number(child.pid), "SIGKILL");
      return exited;
    });
    await Promise.all(ended);
  }

  function operator(node: number, line: string, credentialsOf = us): Promise<Run> {
    const environment = {
      ...readEnvFile(fileOf(credentialsOf, "admin.env")),
      HOLDFAST_ENDPOINT: `${ownHost(node)}:7400`,
      HOLDFAST_CA_FILE: bothCas(),
    };
    return runHoldfast(line.split(" "), { environment });
  }

  const developer = (line: string, stdin?: string): Promise<Run> =>
    runHoldfast(line.split(" "), { environment: laptop(), stdin });

  const ssoUser = (line: string): Promise<Run> =>
    runHoldfast(line.split(" "), { environment: ssoLaptop() });

  /** Always the same command, which names only the first region's CA. */
  async function signInWithSso(): Promise<void> {
    const words = ["login", url, "--no-browser", "--ca-file", fileOf(us, "tls/ca.pem")];
    const env = { ...baseEnvironment, ...ssoLaptop() };
    const login = new Server(spawn(process.execPath, [holdfastProgram, ...words], { env }));
    cleanups.push(() => login.stop("SIGKILL"));
    const link = /(\S+)\/console\/#cli=(\S+)\n/;
    const [, origin, cli] = link.exec((await login.printed(link)).output) ?? [];
    assert.equal(origin, url);
    const browser = { AWS_ENDPOINT_URL_SECRETS_MANAGER: url, HOLDFAST_CA_FILE: bothCas() };
    const account = { token: { sub: "00u1", email: "sam@example.com", email_verified: true } };
    login.child.stdin?.end(`${await provider.showCode(browser, account, cli)}\n`);
    await login.exited;
    assert.equal(login.child.exitCode, 0, login.output);
  }

  async function output(running: Promise<Run>): Promise<string> {
    const { exitCode, stdout, stderr } = await running;
    assert.equal(exitCode, 0, `${stderr}${stdout}`);
    return stdout.trim();
  }

  async function untilProbe(status: number, ...machines: readonly number[]): Promise<void> {
    for (const node of machines) {
      await until(`${node} returns ${status}`, async () => (await probe(node)) === status);
    }
  }

  async function probe(node: number): Promise<number | undefined> {
    const options = { ca: readFileSync(bothCas()), agent: false };
    const request = get(`https://${ownHost(node)}:7401/readyz/active`, options);
    const [response] = (await once(request, "response").catch(() => [])) as IncomingMessage[];
    return response?.resume().statusCode;
  }

  async function sdkOnce(operation: string, request: object): Promise<SdkAnswer> {
    sdkProgram.send({ operation, request });
    return ((await once(sdkProgram, "message")) as [SdkAnswer])[0];
  }

  /** Has the SDK program repeat a call until it succeeds. */
  async function sdk(operation: string, request: object): Promise<unknown> {
    let answer = { exception: "" } as SdkAnswer;
    await eventually(
      async () => {
        answer = await sdkOnce(operation, request);
        return "reply" in answer;
      },
      () => JSON.stringify(answer),
    );
    return "reply" in answer && answer.reply["SecretString"];
  }

  const read = (name: string) => sdk("GetSecretValue", { SecretId: `shop/${name}` });
  const write = () => sdk("PutSecretValue", { SecretId: "jobs/CURSOR", SecretString: "next" });

  async function printTime(what: string, step: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    await step();
    console.log(`      ${what}: ${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
  }

  async function startPythonExample(): Promise<Server> {
    const env = {
      ...readEnvFile(fileOf(us, "admin.env")),
      HOLDFAST: projectFolder(),
      HOLDFAST_ENDPOINT: `${ownHost(balancer)}:7400`,
      HOLDFAST_CA_FILE: bothCas(),
    };
    await shell(
      { cwd: home, env },
      `${python}/python -m grpc_tools.protoc -I "$HOLDFAST/proto" --python_out=. --grpc_python_out=. "$HOLDFAST"/proto/holdfast/v1/*.proto
      cp "$HOLDFAST"/{proto/service-config.json,docs/examples/grpc/example.py} .`,
    );
    const child = spawn(`${python}/python`, ["example.py", "example/"], { cwd: home, env });
    child.stdin.on("error", () => undefined);
    cleanups.push(() => child.kill());
    return new Server(child).printed(/^read /m);
  }

  async function warningAt(node: number): Promise<string> {
    const run = operator(node, "get PORT -e shop/");
    assert.equal(await output(run), "3000");
    return (await run).stderr;
  }

  before(async function () {
    const haproxy = haproxyProgram(this);
    home = mkdtempSync(join(tmpdir(), "holdfast-haproxy-"));
    cleanups.push(async () => {
      await kill(...nodes.keys());
      rmSync(home, { recursive: true, force: true });
    });
    await start(us, eu);
    joinTokens = readFileSync(fileOf(us, "join-tokens"), "utf8").split("\n");
    await start(12, 13);
    await kill(...america, eu);
    for (const node of [...america, eu]) {
      const file = fileOf(node, "config.json");
      const stored = JSON.parse(readFileSync(file, "utf8")) as object;
      // The scripted provider serves plain HTTP on loopback.
      const settings = { console: { url }, rotation: { plainOnLoopback: true } };
      writeFileSync(file, JSON.stringify({ ...stored, ...settings }));
    }
    await start(...america, eu);
    const cas = [us, eu].map((node) => readFileSync(fileOf(node, "tls/ca.pem"), "utf8"));
    writeFileSync(bothCas(), cas.join(""));
    await untilProbe(200, us, eu);
    await output(operator(us, "set -e shop/ PORT=3000"));
    await output(operator(us, "set -e jobs/ CURSOR=first"));
    const invitation = await output(operator(us, "region invite --standby"));
    await output(operator(eu, `region join ${invitation} --yes`, eu));

    const configuration = readRecipe("cluster/proxies/haproxy-standby.cfg")
      .replace(/10\.0\.0\.(\d+)/g, (_, node: string) => ownHost(Number(node)))
      .replace("nbsrv(standby) eq 3", "nbsrv(standby) eq 1")
      .replace("/etc/haproxy", home);
    writeFileSync(join(home, "haproxy.cfg"), configuration);
    proxy = new Server(spawn(haproxy, ["-db", "-f", join(home, "haproxy.cfg")]));
    cleanups.push(() => proxy.stop("SIGKILL"));
    await proxy.printed(/holdfast\/eu1 is DOWN/);
  });

  before("clients that know only the balancer's address", async () => {
    const created = async (kind: string) => {
      const printed = await output(operator(us, `access ${kind} create user/dev -o json`));
      return JSON.parse(printed) as Record<string, string>;
    };
    await output(operator(us, "access create user/dev"));
    await output(operator(us, "access grant user/dev write shop/"));
    await output(operator(us, "access grant user/dev write jobs/"));
    const [{ Token }, key] = [await created("token"), await created("key")];
    await output(
      developer(`login ${url} --token-stdin --ca-file ${fileOf(us, "tls/ca.pem")}`, Token),
    );

    sdkProgram = fork(join(import.meta.dirname, "sdk-program.ts"), {
      execArgv: [],
      stdio: "ignore",
      env: {
        AWS_ENDPOINT_URL: url,
        AWS_REGION: "us-east-1",
        AWS_ACCESS_KEY_ID: key["AccessKeyId"],
        AWS_SECRET_ACCESS_KEY: key["SecretAccessKey"],
        AWS_EC2_METADATA_DISABLED: "true",
        NODE_EXTRA_CA_CERTS: bothCas(),
      },
    });
    cleanups.push(() => sdkProgram.kill());
    const script = 'echo "started with $PORT/$ADDED."; exec sleep 86400';
    const words = ["run", "-e", "shop/", "--watch", "--no-mask", "--", "sh", "-c", script];
    const env = { ...baseEnvironment, ...laptop() };
    watcher = new Server(spawn(process.execPath, [holdfastProgram, ...words], { env }));
    cleanups.push(() => watcher.stop());
    await watcher.printed(/started with 3000\/\./);
  });

  before("a person who uses single sign-on at that address", async () => {
    provider = await ScriptedProvider.start();
    cleanups.push(() => provider[Symbol.asyncDispose]());
    const flags = `--issuer ${provider.issuer} --audience ${audience} --sso`;
    await output(operator(us, `access provider put company ${flags}`));
    await output(operator(us, "access grant company:person/sam@example.com read shop/"));
    await signInWithSso();
    assert.equal(await output(ssoUser("get PORT -e shop/")), "3000");
  });

  after(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  it("sends clients to the active region", async () => {
    await untilProbe(200, ...america, balancer);
    assert.equal(await probe(eu), 503);
    await write();
    await until("the standby has the write, and so the credentials", async () => {
      return (await operator(eu, "get CURSOR -e jobs/")).stdout === "next";
    });
  });

  it(`fails no write during a switchover and a failback of ${movedSecrets} secrets`, async function () {
    requireProgram(this, { places: [`${python}/python`], install: ".ci/run installs it" });
    const boto3Python = requireCondaProgram(this, "boto3", "python");
    await output(operator(us, "access grant user/dev write bulk/"));
    await output(operator(us, "env create example/"));
    const nameOf = (at: number): string => `bulk/${Math.floor(at / 50)}/KEY_${at % 50}`;
    const variables = Array.from({ length: 50 }, (_, at) => `KEY_${at}=first`).join(" ");
    for (let at = 0; at < movedSecrets; at += 50) {
      await output(operator(us, `env create bulk/${at / 50}/`));
      await output(operator(us, `set -e bulk/${at / 50}/ ${variables}`));
    }
    const example = await startPythonExample();
    await until("the standby has the secrets", async () => {
      return (await operator(eu, `get KEY_49 -e bulk/${movedSecrets / 50 - 1}/`)).exitCode === 0;
    });
    using others = await startMoveWriters({
      admin: readEnvFile(fileOf(us, "admin.env")),
      caFile: bothCas(),
      balancer: ownHost(balancer),
      primaryHosts: america.map((node) => ownHost(node)),
      standbyHost: ownHost(eu),
      python: boto3Python,
    });
    let [puts, lines] = [0, 0];
    // The stride reaches secrets that move early and secrets that move late.
    const nextName = (): string => nameOf(((puts += 1) * 7_919) % movedSecrets);
    const bySdk = async (SecretId: string): Promise<void> => {
      const answer = await sdkOnce("PutSecretValue", { SecretId, SecretString: "next" });
      assert.ok("reply" in answer, JSON.stringify(answer));
    };
    const byExample = async (): Promise<void> => {
      // The example stops writing at its first error.
      if (example.output.includes("Traceback")) return;
      example.output = "";
      // Every tenth line creates a secret.
      example.child.stdin?.write(`KEY_${Math.floor((lines += 1) / 10)}=next\n`);
      await example.printed(/wrote |Traceback/);
      assert.ok(!example.output.includes("Traceback"), example.output);
    };

    const writes = { "AWS SDK": bySdk, Python: byExample, ...others.writes };
    const round = [
      [us, "switchover"],
      [eu, "failback"],
    ] as const;

    const errors: (readonly string[])[] = [];
    for (const [node, command] of Array.from({ length: moveRounds }, () => round).flat()) {
      proxy.output = "";
      const move = printTime(`The ${command}`, () =>
        output(operator(balancer, `region ${command} --yes`)),
      ).then(() =>
        proxy.printed(node === us ? /(holdfast\/us\d is DOWN[^]*){3}/ : /holdfast\/eu1 is DOWN/),
      );
      const writers = Object.entries(writes).map(([what, put]) =>
        writeDuring(move, what, () => put(nextName())),
      );
      errors.push(...(await Promise.all(writers)));
    }

    await example.stop();
    assert.deepEqual([...new Set(errors.flat())], []);
  });

  it("serves reads from the standby when that region is killed", async () => {
    await printTime("From the kill to a read", () => kill(...america).then(() => read("PORT")));

    assert.equal(await output(developer("get PORT -e shop/")), "3000");
    assert.equal(await probe(balancer), 503);
  });

  it("accepts writes after a failover, and every client gets a new variable", async () => {
    await printTime("The failover", () => output(operator(eu, "region failover --yes")));
    await printTime("From its end to a write", write);

    await output(developer("set -e shop/ ADDED=during"));

    await watcher.printed(/started with 3000\/during\./);
    assert.equal(await read("ADDED"), "during");
    assert.equal(await warningAt(eu), "");
  });

  it("asks a user of single sign-on only to sign in again after the failover", async () => {
    const { stderr } = await ssoUser("get ADDED -e shop/");
    assert.match(stderr, /not valid in eu-west-1[^]*holdfast login/);

    await printTime("Signing in again", signInWithSso);

    assert.equal(await output(ssoUser("get ADDED -e shop/")), "during");
  });

  it("stays with the standby when the replaced region returns", async () => {
    await start(...america);

    await untilProbe(503, ...america);
    await untilProbe(200, balancer);
    await write();
  });

  it("moves open connections back at a failback", async () => {
    await printTime("The failback", () => output(operator(eu, "region failback --yes")));
    await printTime("From its end to a write", write);

    await output(developer("set -e shop/ ADDED=after"));

    await watcher.printed(/started with 3000\/after\./);
    assert.equal(await read("ADDED"), "after");
    assert.equal(await probe(eu), 503);
    assert.equal(watcher.output.match(/started with/g)?.length, 3, watcher.output);
  });

  it("asks a user of single sign-on only to sign in again after the failback", async () => {
    const { stderr } = await ssoUser("get ADDED -e shop/");
    assert.match(stderr, /not valid in us-east-1[^]*holdfast login/);

    await printTime("Signing in again", signInWithSso);

    assert.equal(await output(ssoUser("get ADDED -e shop/")), "after");
  });

  it("gives our own client in the old region the error on which it reroutes", async () => {
    const { stderr } = await operator(eu, "secret delete jobs/CURSOR --yes");
    assert.match(stderr, /not permitted on a replica secret/);
  });

  it("closes the connection of an SDK that writes in the old region", async () => {
    const admin = readEnvFile(fileOf(us, "admin.env"));
    const client = new SecretsManager({
      endpoint: `https://${ownHost(eu)}:7401`,
      region: "us-east-1",
      credentials: {
        accessKeyId: admin["AWS_ACCESS_KEY_ID"] ?? "",
        secretAccessKey: admin["AWS_SECRET_ACCESS_KEY"] ?? "",
      },
      requestHandler: { httpsAgent: { ca: readFileSync(bothCas()), keepAlive: true } },
      maxAttempts: 1,
    });
    await assert.rejects(
      client.createSecret({ Name: "jobs/NEW", SecretString: "new" }),
      ({ $response }: SecretsManagerServiceException) =>
        $response?.headers["connection"] === "close",
    );
  });

  it("does not warn after a rolling restart, even while the standby is down", async () => {
    await kill(eu);

    for (const node of america) {
      await kill(node);
      for (const other of nodes.keys()) assert.equal(await probe(other), 200);
      await start(node);
      await untilProbe(200, node);
      assert.equal(await warningAt(node), "");
    }
  });

  it("is not active without a quorum, and then warns until the standby responds", async () => {
    await kill(12, 13);
    await untilProbe(503, us);

    await start(12, 13);
    await untilProbe(200, ...america);
    for (const node of america) assert.match(await warningAt(node), doubt);

    await start(eu);
    for (const node of america) await until("no warning", async () => !(await warningAt(node)));
    await untilProbe(200, ...america);
  });

  it("warns after a start without contact, until it learns that it was replaced", async () => {
    await kill(...america);
    await output(operator(eu, "region failover --yes"));
    await kill(eu);

    await start(...america);
    await untilProbe(200, ...america);
    for (const node of america) assert.match(await warningAt(node), doubt);

    await start(eu);
    await untilProbe(503, ...america);
    await untilProbe(200, eu);
    assert.equal(await warningAt(us), "");
  });
});
