// The installed package on what earlier releases left behind (see write-fixture.ts).
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { GetSecretValueCommand, SecretsManagerClient } from "@aws-sdk/client-secrets-manager";
import { afterEach, before, beforeEach, describe, it, type Context } from "mocha";
import { createAuthority } from "../../cluster/local/certificates.ts";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { nodePlaces, regionPlaces } from "../../cluster/local/places.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { loadConfiguration } from "../../src/node/config/config.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { redisServer } from "../support/redis-server.ts";
import type { ScriptedProvider } from "../support/scripted-provider.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { copyFixture, write } from "./copy-fixture.ts";
import {
  ownHost,
  startNode,
  startNodeForProvider,
  type InitializedNode,
} from "./initialized-node.ts";
import { observeDisasters, observeLevel15 } from "./level-15-contents.ts";
import {
  assertIncludes,
  dueSecret,
  observeFiles,
  observeNode,
  observeNodeFiles,
  observeRegion,
  primaryRegion,
  replicaRegion,
  runCli,
  type Credentials,
  verifyOffline,
} from "./observations.ts";
import { declareReferences, observeProject } from "./project-contents.ts";
import type { Version } from "./released-build.ts";
import {
  EarlierClock,
  observeTeam,
  observeTeamFiles,
  readableBy,
  signIn,
  startProvider,
} from "./team-contents.ts";
import { until } from "../support/waiting.ts";

interface Trail {
  readonly chainId: string;
  readonly records: number;
}

const regions = [primaryRegion, replicaRegion];

let cli: string;
/** Where the systemd unit of 0.1.0 expects it. */
let program: string;

async function install(this: Context): Promise<void> {
  process.env["AWS_EC2_METADATA_DISABLED"] = "true";
  const { command, folder } = await installedFromTarball();
  [cli, program] = [command, join(folder, "dist/src/server/main.js")];
}

describe("what release 0.1.0 stored", () => {
  before(install);

  it("is reported the same by the offline commands: data, audit files and backup", async () => {
    await using home = await temporaryFolder();
    const observed = await layOut(home.path);

    assertIncludes(await observeFiles(cli, home.path), observed["files"]);
  });

  it("is served unchanged with its configuration files, and replication goes on", async () => {
    await using home = await temporaryFolder();
    const observed = await layOut(home.path);
    const { config, dataDir } = nodePlaces(home.path, primaryRegion, `${primaryRegion}-n1`);
    const configuration = readFileSync(config, "utf8");
    await using fleet = await LocalFleet.launch({ home: home.path, program });
    await fleet.waitReady();
    using primary = clientOf(fleet.environment(primaryRegion));
    using replica = clientOf(fleet.environment(replicaRegion));

    assert.equal(readFileSync(config, "utf8"), configuration);
    assertIncludes(
      loadConfiguration(join(home.path, "full-config.json")),
      observed["configuration"],
    );
    assertIncludes(await observeRegion(primary), observed[primaryRegion]);
    assertIncludes(await observeRegion(replica), observed[replicaRegion]);
    await assertGuestAccess(home.path);

    // The regions have new addresses and CAs here, which takes a new introduction.
    const { ticket = "" } = await primary.inviteRegion({});
    await replica.joinRegion({ ticket });
    const secretId = "app/replicated";
    await primary.putSecretValue({ secretId, secretString: "newer", versionStages: [] });
    await until(
      "the replica has the new value",
      async () => (await replica.getSecretValue({ secretId })).secretString === "newer",
    );

    await fleet.stop();
    const files = observed["files"] as Readonly<Record<string, unknown>>;
    await assertTrailContinues(`${dataDir}-audit`, files[primaryRegion]);
  });

  it("is restored from its backup", async () => {
    await using home = await temporaryFolder();
    const observed = await layOut(home.path);
    const { config, dataDir } = nodePlaces(home.path, primaryRegion, `${primaryRegion}-n1`);
    for (const path of [dataDir, `${dataDir}-audit`]) rmSync(path, { recursive: true });
    const clusterId = randomUUID();
    writeNodeConfig(config, { ...readNodeConfig(config), clusterId });

    const place = [
      "--data-dir",
      dataDir,
      "--node-id",
      `${primaryRegion}-n1`,
      "--cluster-id",
      clusterId,
    ];
    await runCli(cli, ["backup", "restore", join(home.path, "backup.hfb"), ...place]);

    const part = { kind: "region", region: primaryRegion } as const;
    await using fleet = await LocalFleet.launch({ home: home.path, program, part });
    await fleet.waitReady({ part });
    using client = clientOf(fleet.environment(primaryRegion));
    assertIncludes(await observeRegion(client), observed[primaryRegion]);
    await assertGuestAccess(home.path);
  });
});

describe("what release 0.2.0 stored", () => {
  const host = ownHost();
  let home: TemporaryFolder;
  let observed: Readonly<{ credentials: Credentials; files: unknown; served: unknown }>;
  const inHome = (path: string): string => join(home.path, path);
  const start = (): Promise<InitializedNode> =>
    startNode(cli, inHome("node"), ["init", "--region", primaryRegion, "--advertise", host]);

  before(install);

  beforeEach(async () => {
    home = await temporaryFolder();
    const moved = (address: string): string => address.replace(/[^:]+/, host);
    observed = copyFixture("0.2.0", home.path, moved) as typeof observed;
  });

  afterEach(() => home[Symbol.asyncDispose]());

  async function assertServed(node: InitializedNode): Promise<void> {
    const environment = node.environment();
    assertIncludes(await observeNode(environment, observed.credentials, clientOf), observed.served);
    assert.equal(await readWithSdk(environment, observed.credentials.accessKey), "three ✓");
  }

  it("is reported the same by the offline commands: data, audit files and backup", async () => {
    assertIncludes(await observeNodeFiles(cli, home.path), observed.files);
  });

  it("is served unchanged, and each credential may read what it could", async () => {
    {
      await using node = await start();
      await assertServed(node);
    }
    await assertTrailContinues(inHome("node/audit"), observed.files);
  });

  it("is restored from its backup", async () => {
    const source = [inHome("backup.hfb"), "--unseal-file", inHome("node/unseal.key")];
    await using node = await startNode(cli, inHome("restored"), [
      "restore",
      ...source,
      "--advertise",
      host,
    ]);
    await assertServed(node);
  });

  it("has a profile that the command uses", async () => {
    await using _node = await start();
    const env = { XDG_CONFIG_HOME: inHome("config") };

    assertIncludes(await runCli(cli, ["secret", "get", "team/a"], env), { SecretString: "two" });
    await assert.rejects(
      runCli(cli, ["secret", "get", "team/guarded"], env),
      /user\/people\/alice/,
    );
  });

  it("rotates with the permissions of the role session that configured the rotation", async function () {
    await using redis = await redisServer(this);
    await using node = await start();
    using admin = clientOf(node.environment());
    const login = { ...redis.place, ...redis.superuser };
    const put = (secretId: string, value: object): Promise<unknown> =>
      admin.putSecretValue({ secretId, secretString: JSON.stringify(value) });
    const checkWith = async (masterarn: string): Promise<string> => {
      await put(masterarn, login);
      await put("db/app", { ...login, masterarn });
      return JSON.stringify(await admin.checkRotation({ secretId: "db/app" }));
    };

    const { findings } = JSON.parse(await checkWith("db/admin")) as {
      findings: { verdict: string; copy?: string }[];
    };
    // Both secrets hold the same login here, so the check also names the copy.
    assert.deepEqual(
      findings.map(({ verdict, copy }) => copy ?? verdict),
      ["works", "works", "works", "db/admin"],
    );
    assert.match(await checkWith("db/root"), /masterarn cannot be used/);
    await until(
      "the rotation that was due has run",
      async () =>
        (await admin.describeSecret({ secretId: dueSecret })).lastRotatedDate !== undefined,
    );
  });

  it("rejects its expired join token, and admits a node with a new one", async () => {
    await using node = await start();
    const join = (token: string): Promise<InitializedNode> =>
      startNode(cli, inHome("second"), ["join", token, "--advertise", ownHost(2)]);
    const [expired = ""] = readFileSync(inHome("node/join-tokens"), "utf8").split("\n");

    await assert.rejects(join(expired), /expired/);
    const { Token } = await runCli(cli, ["cluster", "add"], node.environment());
    await using _second = await join(String(Token));
  });
});

for (const version of ["0.3.0", "0.4.0"] as const) {
  describe(`what release ${version} stored`, () => {
    storedWithTeam(version);
  });
}

function storedWithTeam(version: Version): void {
  const host = ownHost();
  let home: TemporaryFolder;
  let observed: Readonly<Record<string, unknown> & { writtenAt: number; token?: string }>;
  let provider: ScriptedProvider;
  const inHome = (path: string): string => join(home.path, path);

  async function start(directory = "node", args = ["init", "--region", primaryRegion]) {
    const clock = new EarlierClock(home.path, observed.writtenAt);
    const all = [...args, "--advertise", host];
    const node = await startNodeForProvider(cli, inHome(directory), all, clock.environment);
    // Only now, so that the node has renewed its certificates for the real time.
    clock.setBack();
    provider.now = clock.now;
    // After a theft, the token in admin.env is revoked.
    const { token } = observed;
    const environment = { ...node.environment(), ...(token && { HOLDFAST_TOKEN: token }) };
    const holdfast = (line: string) => runCli(cli, line.split(" "), environment);
    return { ...node, environment, provider, clientOf, holdfast };
  }

  function restore() {
    const key = ["--unseal-file", inHome("node/unseal.key")];
    return start("restored", ["restore", inHome("backup.hfb"), ...key]);
  }

  before(install);

  beforeEach(async () => {
    [home, provider] = [await temporaryFolder(), await startProvider()];
    const moved = (address: string): string => address.replace(/[^:]+/, host);
    observed = copyFixture(version, home.path, moved) as typeof observed;
  });

  afterEach(async () => {
    await provider[Symbol.asyncDispose]();
    await home[Symbol.asyncDispose]();
  });

  it("is reported the same by the offline commands: data, audit files, archive and backup", async () => {
    assertIncludes(await observeTeamFiles(cli, home.path), observed["files"]);
  });

  it("is served unchanged, and each person may read what they could", async () => {
    await using team = await start();
    assertIncludes(await observeTeam(team), observed["served"]);
  });

  it("is restored from its backup", async () => {
    await using team = await restore();
    const served = observed["served"] as { readonly reads: object };
    // A restore ends break-glass access, which may have been ended since the backup.
    assertIncludes(await observeTeam(team), { ...served, reads: { ...served.reads, breaker: [] } });
  });

  it("has requests, grants and offboardings that today's commands act on", async () => {
    await using team = await start();
    await observeTeam(team);
    using lead = await signIn(team, "lead");
    const { requests } = await lead.listAccessRequests({ state: "pending" });

    await lead.approveAccessRequest({ id: requests[0]?.id ?? "" });
    await team.holdfast("access revoke company:person/00u-addressed own/");
    await team.holdfast("access revoke company:person/subject@example.com own/");
    const offboarding = team.holdfast("access offboard company:person/approved@example.com");
    // The report of 0.4.0's data is incomplete, because its standby and its database are gone.
    if (version === "0.3.0") await assert.rejects(offboarding, { code: 4 });
    else await assert.rejects(offboarding, /Incomplete.*eu-west-1 is no longer linked/);
    await team.holdfast("access reinstate company:person/left-by-address@example.com");

    assert.deepEqual(await readableBy(team, "pending"), ["shop/dev/db", "shop/prod/db"]);
    for (const name of ["addressed", "subject", "approved"] as const) {
      assert.deepEqual(await readableBy(team, name), [], name);
    }
    assert.deepEqual(await readableBy(team, "left-by-address"), ["shop/dev/db"]);
  });

  it("has a project file that the command uses", async () => {
    await using team = await start();
    const program = [process.execPath, "-p", "process.env.KEY"];
    const args = [cli, "run", "--environment", "own", "--no-mask", "--", ...program];
    const options = { cwd: home.path, env: team.environment };

    const { stdout } = await promisify(execFile)(process.execPath, args, options);

    assert.equal(stdout, "own/key\n");
  });

  if (version === "0.3.0") return;
  it("has its people, narrow grants, key schedule and leases, and what its disasters left", async () => {
    await using team = await start();
    assertIncludes(await observeLevel15(team), observed["level15"]);
    assertIncludes(await observeDisasters(team), observed["disasters"]);
  });

  it("has its people, narrow grants, key schedule and leases in its backup", async () => {
    await using team = await restore();
    assertIncludes(await observeLevel15(team), observed["level15"]);
  });
}

describe("what release 0.5.0 stored", () => {
  const host = ownHost();
  let home: TemporaryFolder;
  let observed: Readonly<Record<string, unknown>>;
  const inHome = (path: string): string => join(home.path, path);

  before(install);

  beforeEach(async () => {
    home = await temporaryFolder();
    observed = copyFixture("0.5.0", home.path, (address) => address.replace(/[^:]+/, host));
  });

  afterEach(() => home[Symbol.asyncDispose]());

  async function assertServed(directory: string, args: readonly string[]): Promise<void> {
    await using _node = await startNode(cli, inHome(directory), [...args, "--advertise", host]);
    const project = { cli, folder: home.path, environment: { XDG_CONFIG_HOME: inHome("config") } };
    await declareReferences(project);
    assertIncludes(await observeProject(project), observed["served"]);
  }

  it("is reported the same by the offline commands: data, audit files and backup", async () => {
    assertIncludes(await observeNodeFiles(cli, home.path), observed["files"]);
  });

  it("gives each environment of its project the same variables, through its profile", async () => {
    await assertServed("node", ["init", "--region", primaryRegion]);
    await assertTrailContinues(inHome("node/audit"), observed["files"]);
  });

  it("is restored from its backup", async () => {
    const key = ["--unseal-file", inHome("node/unseal.key")];
    await assertServed("restored", ["restore", inHome("backup.hfb"), ...key]);
  });
});

/** New records continue the hash chain that the release verified. */
async function assertTrailContinues(directory: string, observed: unknown): Promise<void> {
  const trailOf = (report: unknown): Trail =>
    (report as { readonly trails: readonly [Trail] }).trails[0];
  const old = trailOf((observed as { readonly audit: unknown }).audit);
  const grown = trailOf(await verifyOffline(cli, directory));
  assert.equal(grown.chainId, old.chainId);
  assert.ok(grown.records > old.records);
}

function clientOf(environment: Readonly<Record<string, string>>): HoldfastClient {
  return new HoldfastClient(
    optionsFromEnvironment({ ...environment, HOLDFAST_OTHER_REGIONS: undefined }),
  );
}

/** The stored token and access key authenticate, and the stored policies decide. */
async function assertGuestAccess(home: string): Promise<void> {
  const { guestEnvFile } = regionPlaces(home, primaryRegion);
  const environment = readEnvFile(guestEnvFile);
  using guest = clientOf(environment);
  await assert.rejects(guest.getSecretValue({ secretId: "app/keyed" }), /KMS is not allowed/);
  assert.equal(
    (await guest.getSecretValue({ secretId: "shared/by-policy" })).secretString,
    "shared",
  );
  await assert.rejects(guest.getSecretValue({ secretId: "private/denied" }), /not authorized/);
  const { AWS_ACCESS_KEY_ID: accessKeyId = "", AWS_SECRET_ACCESS_KEY: secretAccessKey = "" } =
    environment;
  assert.equal(await readWithSdk(environment, { accessKeyId, secretAccessKey }), "three ✓");
}

async function readWithSdk(
  environment: Readonly<Record<string, string>>,
  credentials: Credentials["accessKey"],
): Promise<string | undefined> {
  const sdk = new SecretsManagerClient({
    endpoint: environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? assert.fail("no endpoint"),
    region: primaryRegion,
    credentials: { ...credentials },
    requestHandler: {
      httpsAgent: { ca: readFileSync(environment["HOLDFAST_CA_FILE"] ?? "", "utf8") },
    },
  });
  const { SecretString } = await sdk
    .send(new GetSecretValueCommand({ SecretId: "app/text" }))
    .finally(() => {
      sdk.destroy();
    });
  return SecretString;
}

/** Copies the fixture, with free ports and new CAs. Returns what the release observed in it. */
async function layOut(home: string): Promise<Readonly<Record<string, unknown>>> {
  const free = [...(await findFreePorts(8))];
  const addresses = new Map<string, string>();
  const moved = (address: string): string => {
    if (!addresses.has(address)) addresses.set(address, `127.0.0.1:${String(free.pop())}`);
    return addresses.get(address) ?? "";
  };
  const observed = copyFixture("0.1.0", home, moved);
  for (const { clientCa, clusterCa } of regions.map((region) => regionPlaces(home, region))) {
    for (const paths of [clientCa, clusterCa]) {
      const { cert, key } = await createAuthority(randomUUID());
      write(paths.cert, cert);
      write(paths.key, key);
    }
  }
  return observed;
}
