import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import * as aws from "@aws-sdk/client-secrets-manager";
import { after, before, describe, it } from "mocha";
import { giveAmpleLimits } from "../../cluster/local/ample-limits.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { regionPlaces } from "../../cluster/local/places.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { loopbackCertificate, type TestCertificate } from "../support/test-certificates.ts";
import { runbookCommands } from "./runbook-commands.ts";
import { LoadBalancer } from "./load-balancer.ts";
import type { Round } from "./login-program.ts";
import { clientOfRegion, isHeard } from "./region-recorder.ts";
import { postgresDatabase, type RotatedDatabase } from "./rotated-database.ts";
import { hangMs, until } from "../support/waiting.ts";

const [lost, survivor] = ["us-east-1", "eu-west-1"] as const;

describe("the multi-region runbook, under an unchanged AWS SDK application", function () {
  this.bail(true);

  const home = mkdtempSync(join(tmpdir(), "holdfast-runbook-"));
  const commands = runbookCommands();
  // pod-through-disaster.slow.test.ts runs it.
  commands.delete("Rebuild a region");
  // lost-region.slow.test.ts runs it.
  commands.delete("Replace a lost region");
  const rounds: Round[] = [];
  const cleanups: (() => unknown)[] = [];
  let database: RotatedDatabase;
  let fleet: LocalFleet;
  let america: HoldfastClient;
  let europe: HoldfastClient;
  let balancer: LoadBalancer;
  let certificate: TestCertificate;
  let credentials: { accessKeyId: string; secretAccessKey: string };
  let program: ChildProcess;
  let arn: string;

  const holdfast = (region: string, ...words: readonly string[]): Promise<Run> =>
    runHoldfast(words, { environment: fleet.environment(region) });

  /** Runs the next commands of a section, up to the one named `last`. Returns what they printed. */
  async function follow(section: string, last?: string): Promise<string> {
    const left = commands.get(section) ?? [];
    const count = last === undefined ? left.length : left.findIndex((each) => each[2] === last) + 1;
    const steps = left.splice(0, count);
    assert.ok(steps.length > 0, `"${section}" has commands left`);
    let printed = "";
    for (const [region = "", ...words] of steps) {
      const { exitCode, stdout, stderr } = await runHoldfast(
        words.map((word) => (word === "TOKEN" ? (/hfr_\S+/.exec(printed)?.[0] ?? "") : word)),
        { environment: fleet.environment(region), stdin: "yes\n" },
      );
      assert.equal(exitCode, 0, `${words.join(" ")}: ${stderr}${stdout}`);
      printed += `${stderr}${stdout}`;
    }
    return printed;
  }

  function repoint(region: string): void {
    const port = Number(new URL(fleet.environment(region)["AWS_ENDPOINT_URL_STS"] ?? "").port);
    balancer.pointTo({ port, ca: readFileSync(regionPlaces(home, region).clientCa.cert, "utf8") });
  }

  /** What the application's credentials can do through the load balancer. */
  function sdkFor(region: string): aws.SecretsManager {
    const requestHandler = { httpsAgent: { ca: certificate.cert } };
    const sdk = new aws.SecretsManager({
      endpoint: balancer.url,
      region,
      credentials,
      requestHandler,
    });
    cleanups.push(sdk.destroy.bind(sdk));
    return sdk;
  }

  async function untilRounds(what: string, holds: (round: Round) => boolean): Promise<void> {
    const from = rounds.length + 1;
    await until(what, () => rounds.slice(from).filter(holds).length >= 2);
  }

  const untilReading = () => untilRounds("the application reads", ({ read }) => read === "ok");

  async function rotate(): Promise<void> {
    const { VersionId } = await sdkFor(lost).rotateSecret({
      SecretId: arn,
      RotationLambdaARN: `arn:aws:lambda:${lost}:000000000000:function:postgres-alternating-users`,
    });
    await untilRounds("it has the new password", ({ versionId }) => versionId === VersionId);
  }

  before(async function () {
    cleanups.push(() => {
      rmSync(home, { recursive: true, force: true });
    });
    database = await postgresDatabase(this);
    cleanups.push(() => database[Symbol.asyncDispose]());
    giveAmpleLimits(home);
    fleet = await LocalFleet.launch({
      home,
      shape: { regions: [lost, survivor], nodesPerRegion: 1 },
    });
    cleanups.push(() => fleet[Symbol.asyncDispose]());
    await fleet.waitReady({ withinMs: hangMs });
    await fleet.introduce();
    [america, europe] = [await clientOfRegion(fleet, lost), await clientOfRegion(fleet, survivor)];
    cleanups.push(america.close.bind(america), europe.close.bind(europe));
    certificate = await loopbackCertificate();
    balancer = new LoadBalancer(certificate);
    await once(balancer.server.listen(0, "127.0.0.1"), "listening");
    cleanups.push(() => balancer.server.close());
    repoint(lost);
  });

  before("an application whose policy names only its own region", async () => {
    const user = { username: "app", password: "first-password" };
    await database.addUser(user);
    const create = async (name: string, members: object): Promise<string> => {
      const secretString = JSON.stringify({ ...database.place, ...members });
      return (await america.createSecret({ name, secretString })).arn ?? "";
    };
    arn = await create("app/db", { ...user, masterarn: await create("root", database.superuser) });
    const Resource = ["secretsmanager", "lambda"].map((name) => `arn:aws:${name}:${lost}:*`);
    const policyDocument = JSON.stringify({
      Statement: { Effect: "Allow", Action: "*", Resource },
    });
    const principal = "user/app";
    await america.createPrincipal({ principal });
    await america.putPolicy({ holder: principal, policyName: "own", policyDocument });
    const key = await america.createAccessKey({ principal });
    credentials = {
      accessKeyId: key.accessKeyId ?? "",
      secretAccessKey: key.secretAccessKey ?? "",
    };

    writeFileSync(join(home, "balancer.pem"), certificate.cert);
    const child = spawn(process.execPath, [join(import.meta.dirname, "login-program.ts"), arn], {
      stdio: ["pipe", "pipe", "ignore"],
      env: {
        AWS_ENDPOINT_URL: balancer.url,
        AWS_REGION: lost,
        AWS_ACCESS_KEY_ID: credentials.accessKeyId,
        AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
        AWS_EC2_METADATA_DISABLED: "true",
        NODE_EXTRA_CA_CERTS: join(home, "balancer.pem"),
      },
    });
    program = child;
    cleanups.push(() => child.kill());
    createInterface(child.stdout).on("line", (line) => rounds.push(JSON.parse(line) as Round));
    await untilReading();
    await rotate();
  });

  after(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  it("is not ready before the setup, and says what to run", async () => {
    const { exitCode, stdout } = await holdfast(lost, "region", "readiness", "--to", survivor);

    assert.equal(exitCode, 1);
    assert.match(stdout, /Secrets with no replica in eu-west-1: 2\n {2}root\n {2}app\/db\n/);
    assert.match(stdout, /Fix, in eu-west-1: holdfast region join TOKEN/);
    assert.match(stdout, /user\/app policy own\n.*holdfast region stand-in enable us-east-1/);
  });

  it("is ready after the setup, and a client sees no replica", async () => {
    await europe.createSecret({ name: "taken", secretString: "theirs" });
    const printed = await follow("Set up");

    assert.match(printed, /Secrets in sync: 2 of 2/);
    assert.match(printed, /eu-west-1 is ready to take over from us-east-1/);
    const { PrimaryRegion, ReplicationStatus } = await sdkFor(lost).describeSecret({
      SecretId: arn,
    });
    assert.deepEqual([PrimaryRegion, ReplicationStatus], [undefined, undefined]);
  });

  it("protects a new secret in the background, and exports readiness as a metric", async () => {
    await america.createSecret({ name: "app/new", secretString: "new" });
    await until("it is replicated", () =>
      europe.describeSecret({ secretId: "app/new" }).then(Boolean, () => false),
    );

    // The name is taken there, so this one fails.
    await america.createSecret({ name: "taken", secretString: "ours" });
    const finding =
      'holdfast_region_readiness_findings{region="eu-west-1",kind="failed_replica"} 1';
    await until("the metric shows it", async () => (await metricsOf(lost)).includes(finding));
    assert.match(await metricsOf(lost), /^holdfast_region_ready\{region="eu-west-1"\} 0$/m);
    await until("the other region knows", async () => {
      const { findings } = await europe.failOver({ dryRun: true });
      return findings.some(({ kind }) => kind === "failed_replica");
    });
  });

  async function metricsOf(region: string): Promise<string> {
    const environment = fleet.environment(region);
    const ca = readFileSync(regionPlaces(home, region).clientCa.cert, "utf8");
    const request = get(`${environment["AWS_ENDPOINT_URL_STS"]}/metrics`, { ca });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return text(response);
  }

  it("fails over when the region is killed, and names what was known to be missing", async () => {
    await fleet.stop({ kind: "region", region: lost }, "at_once");
    await untilRounds("its reads fail", ({ read }) => read !== "ok");

    const printed = await follow("Fail over");
    repoint(survivor);

    assert.match(printed, /replication to eu-west-1 failed.*: 1\n {2}taken: /);
    await untilReading();
  });

  it("rotates in the new region, and serves the lost region's view of it", async () => {
    await rotate();

    const sdk = sdkFor(lost);
    const { ARN: created } = await sdk.createSecret({ Name: "app/during", SecretString: "x" });
    assert.match(created ?? "", /^arn:aws:secretsmanager:us-east-1:/);
    const { RotationLambdaARN, ReplicationStatus } = await sdk.describeSecret({ SecretId: arn });
    assert.match(RotationLambdaARN ?? "", /^arn:aws:lambda:us-east-1:/);
    assert.equal(ReplicationStatus, undefined);
    await assert.rejects(sdk.getSecretValue({ SecretId: "taken" }), aws.ResourceNotFoundException);
    await assert.rejects(sdkFor("ap-south-1").getSecretValue({ SecretId: arn }), /valid region/);
  });

  it("fails back, with what was created meanwhile, and is ready again", async () => {
    await europe.deleteSecret({ secretId: "taken", forceDeleteWithoutRecovery: true });
    await fleet.start({ kind: "region", region: lost });
    await fleet.waitReady({ part: { kind: "region", region: lost } });
    await until("the region has caught up", () => isHeard(europe));
    await america.compareRegion({ region: survivor });

    await follow("Fail back", "failback");
    await untilReading();
    repoint(lost);
    await follow("Fail back");

    const { stdout } = await holdfast(lost, "region", "readiness", "--to", survivor);
    assert.match(stdout, /eu-west-1 is ready to take over from us-east-1/);
    await america.putSecretValue({ secretId: "app/during", secretString: "back" });
    await rotate();
  });

  it("switches over and back for a drill", async () => {
    await follow("Switch over", "switchover");
    repoint(survivor);
    await untilReading();
    await follow("Switch over");
    repoint(lost);
    await untilReading();
  });

  it("has run every command, and the application never lost its database", () => {
    assert.deepEqual([...commands.values()].flat(), []);
    assert.equal(program.exitCode, null);
    assert.deepEqual(new Set(rounds.map(({ login }) => login)), new Set(["ok"]));
    assert.deepEqual(new Set(rounds.map((round) => round.arn)), new Set([arn]));
    // A dead backend is a network error; the service itself never rejected a read.
    assert.deepEqual(
      rounds.filter(({ read }) => read.endsWith("Exception")),
      [],
    );
  });
});
