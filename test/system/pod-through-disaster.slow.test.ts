// A boto3 program that has only a service account token, while its region is lost with its disks,
// rebuilt, and given its secrets back. Only the load balancer is repointed.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { SignJWT } from "jose";
import { after, before, describe, it } from "mocha";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { policyText } from "../core/access/example-policy.ts";
import { holdfastProgram, runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { ownHost } from "../release/initialized-node.ts";
import { requireCondaProgram } from "../support/private-server.ts";
import { Server } from "../support/server-machine.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { runbookCommands } from "./runbook-commands.ts";
import { LoadBalancer } from "./load-balancer.ts";
import { until } from "../support/waiting.ts";

const [lost, survivor] = ["us-east-1", "eu-west-1"] as const;
type Region = typeof lost | typeof survivor;
const hosts = { [lost]: ownHost(1), [survivor]: ownHost(2) };
const [issuerHost, subject] = ["cluster.example.com", "system:serviceaccount:prod:shop"];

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

describe("a boto3 program with only a service account token", function () {
  this.bail(true);

  const servers = new Map<Region, Server>();
  const cleanups: (() => unknown)[] = [];
  /** What each running program has printed. */
  const pods: string[][] = [];
  let home: string;
  let python: string;
  let balancer: LoadBalancer;
  /** The first region's administrator, whom both regions know once they share identities. */
  let sharedToken: Record<string, string> = {};

  const environmentOf = (region: Region) => readEnvFile(join(home, region, "admin.env"));

  function file(name: string, content: string): string {
    writeFileSync(join(home, name), content);
    return join(home, name);
  }

  async function start(region: Region): Promise<void> {
    const words = ["server", "init", "--region", region, "--advertise", hosts[region]];
    const more = ["--dev", "--host-name", "127.0.0.1", "--data-dir", join(home, region)];
    const server = new Server(
      spawn(process.execPath, [holdfastProgram, ...words, ...more], { env: {} }),
    );
    servers.set(region, server);
    await server.ready();
  }

  /** `own`: as the administrator of the region's own admin.env. */
  function attempt(
    region: Region,
    line: string,
    as: "shared" | "own" = "shared",
    stdin?: string,
  ): Promise<Run> {
    const environment = { ...environmentOf(region), ...(as === "shared" && sharedToken) };
    return runHoldfast(line.split(" "), { environment, stdin });
  }

  async function holdfast(...command: Parameters<typeof attempt>): Promise<string> {
    const { exitCode, stdout, stderr } = await attempt(...command);
    assert.equal(exitCode, 0, `${command[1]}: ${stderr}${stdout}`);
    return stdout;
  }

  async function link(fresh: Region, source: Region): Promise<void> {
    const invited = await holdfast(source, "region invite --standby");
    await holdfast(fresh, `region join ${invited.trim()} --yes`, "own");
  }

  function repoint(region: Region): void {
    const { AWS_ENDPOINT_URL_STS: url = "", HOLDFAST_CA_FILE: ca = "" } = environmentOf(region);
    const port = Number(new URL(url).port);
    balancer.pointTo({ host: hosts[region], port, ca: readFileSync(ca, "utf8") });
  }

  function startPod(): void {
    const env = {
      AWS_ENDPOINT_URL: balancer.url,
      AWS_CA_BUNDLE: join(home, "balancer.pem"),
      AWS_DEFAULT_REGION: lost,
      AWS_ROLE_ARN: "arn:aws:iam::000000000000:role/shop",
      AWS_WEB_IDENTITY_TOKEN_FILE: join(home, "token"),
      AWS_EC2_METADATA_DISABLED: "true",
      HOME: home,
    };
    const child = spawn(python, ["-c", program], { env, stdio: ["ignore", "pipe", "inherit"] });
    cleanups.push(() => child.kill());
    const lines: string[] = [];
    createInterface(child.stdout).on("line", (line) => lines.push(line));
    pods.push(lines);
  }

  /** Waits for reads that began after the call. */
  async function untilReading(value: string): Promise<void> {
    for (const lines of pods) {
      const from = lines.length + 1;
      await until(`it reads ${value}`, () => lines.includes(value, from)).catch(() => {
        assert.fail(`It does not read "${value}", but: ${lines.at(-1)}`);
      });
    }
  }

  async function write(region: Region, value: string): Promise<void> {
    await holdfast(region, "secret put app/db --value-stdin", "shared", value);
    await untilReading(value);
  }

  before("two regions and a load balancer", async function () {
    // Debian's boto3 is too old to read AWS_ENDPOINT_URL.
    python = requireCondaProgram(this, "boto3", "python");
    home = mkdtempSync(join(tmpdir(), "holdfast-pod-"));
    cleanups.push(() => {
      rmSync(home, { recursive: true, force: true });
    });
    cleanups.push(() => Promise.all([...servers.values()].map((server) => server.stop())));
    await Promise.all([start(lost), start(survivor)]);
    sharedToken = { HOLDFAST_TOKEN: environmentOf(lost)["HOLDFAST_TOKEN"] ?? "" };
    await link(survivor, lost);
    await holdfast(lost, "secret create app/db --value-stdin", "shared", "first");
    const certificate = await loopbackCertificate();
    file("balancer.pem", certificate.cert);
    balancer = new LoadBalancer(certificate);
    await once(balancer.server.listen(0, "127.0.0.1"), "listening");
    cleanups.push(() => balancer.server.close());
    repoint(lost);
  });

  before("a role that trusts the token, and may read only in the first region", async () => {
    const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const issuer = `https://${issuerHost}`;
    const token = new SignJWT({ iss: issuer, aud: "holdfast", sub: subject });
    file(
      "token",
      await token
        .setProtectedHeader({ alg: "ES256" })
        .setIssuedAt()
        .setExpirationTime("1h")
        .sign(privateKey),
    );
    const keys = file("keys.json", JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] }));
    const trust = policyText({
      Effect: "Allow",
      Action: "sts:AssumeRoleWithWebIdentity",
      Principal: { Federated: `arn:aws:iam::000000000000:oidc-provider/${issuerHost}` },
      Condition: { StringEquals: { [`${issuerHost}:sub`]: subject } },
    });
    const Resource = `arn:aws:secretsmanager:${lost}:000000000000:secret:app/*`;
    const policy = policyText({
      Effect: "Allow",
      Action: "secretsmanager:GetSecretValue",
      Resource,
    });
    for (const line of [
      `provider put cluster --issuer ${issuer} --audience holdfast --keys ${keys}`,
      "create role/shop",
      `update role/shop --trust ${file("trust.json", trust)}`,
      `policy put shop --file ${file("policy.json", policy)}`,
      "policy attach shop role/shop",
    ]) {
      await holdfast(lost, `access ${line}`);
    }
    await until("the other region has the role", async () =>
      (await holdfast(survivor, "access show role/shop")).includes("policy/shop"),
    );
    startPod();
    await untilReading("first");
  });

  after(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  it("reads in the other region as soon as the name points there", async () => {
    await servers.get(lost)?.stop("SIGKILL");
    repoint(survivor);

    await untilReading("first");
    // Only while the name pointed at a dead region may a read have failed, and only to connect.
    for (const line of pods[0]?.splice(0) ?? []) {
      assert.match(line, /^(first$|\w*(Connection|SSL)\w*Error )/);
    }
  });

  it("reads what is written after the failover, as does a program that starts then", async () => {
    await holdfast(survivor, "region failover --yes");
    startPod();

    await write(survivor, "second");
  });

  it("reads while its region is rebuilt without its disks", async () => {
    rmSync(join(home, lost), { recursive: true });
    await start(lost);
    await link(lost, survivor);
    const documented = [
      [survivor, "region", "invite", "--standby"],
      [lost, "region", "join", "TOKEN"],
    ];
    assert.deepEqual(runbookCommands().get("Rebuild a region"), documented);

    await write(survivor, "third");
  });

  it("reads in the rebuilt region after the failback", async () => {
    await holdfast(survivor, "region failback --yes");
    await untilReading("third");
    repoint(lost);
    await servers.get(survivor)?.stop();

    await write(lost, "fourth");
  });

  it("has had no other failed read, and never an older value", () => {
    const values = ["first", "second", "third", "fourth"];
    for (const lines of pods) {
      const changes = lines.filter((line, at) => line !== lines[at - 1]);
      assert.deepEqual(changes, values.slice(changes[0] === "first" ? 0 : 1));
    }
  });
});
