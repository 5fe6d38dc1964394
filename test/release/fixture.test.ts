// The installed package on what release 0.1.0 left behind (see write-fixture.ts).
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { GetSecretValueCommand, SecretsManagerClient } from "@aws-sdk/client-secrets-manager";
import { before, describe, it } from "mocha";
import { createAuthority } from "../../cluster/local/certificates.ts";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { nodePlaces, regionPlaces } from "../../cluster/local/places.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { loadConfiguration } from "../../src/node/config/config.ts";
import { installedFromTarball, installTimeoutMs } from "../support/installed-package.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../system/test-region.ts";
import {
  assertIncludes,
  observeFiles,
  observeRegion,
  primaryRegion,
  replicaRegion,
  runCli,
} from "./observations.ts";

interface Trail {
  readonly chainId: string;
  readonly records: number;
}

const fixture = join(packageFolder(), "test/release/fixtures/0.1.0");
const regions = [primaryRegion, replicaRegion];

describe("what release 0.1.0 stored", function () {
  this.timeout(120_000);

  let cli: string;
  /** Where the systemd unit of 0.1.0 expects it. */
  let program: string;

  before(async function () {
    this.timeout(installTimeoutMs);
    process.env["AWS_EC2_METADATA_DISABLED"] = "true";
    const { command, folder } = await installedFromTarball();
    [cli, program] = [command, join(folder, "dist/src/server/main.js")];
  });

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
    const { ticket = "" } = await primary.regions("InviteRegion", {});
    await replica.regions("JoinRegion", { ticket });
    const secretId = "app/replicated";
    await primary.putSecretValue({ secretId, secretString: "newer", versionStages: [] });
    await until(
      "the replica has the new value",
      async () => (await replica.getSecretValue({ secretId })).secretString === "newer",
      60_000,
    );

    await fleet.stop();
    // New records continue the old hash chain.
    const trailOf = (report: unknown): Trail =>
      (report as { readonly trails: readonly [Trail] }).trails[0];
    const files = observed["files"] as Readonly<Record<string, { readonly audit: unknown }>>;
    const old = trailOf(files[primaryRegion]?.audit);
    const grown = trailOf(await runCli(cli, ["audit", "verify", `${dataDir}-audit`]));
    assert.equal(grown.chainId, old.chainId);
    assert.ok(grown.records > old.records);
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

function clientOf(environment: Readonly<Record<string, string>>): HoldfastClient {
  return new HoldfastClient(
    optionsFromEnvironment({ ...environment, HOLDFAST_OTHER_REGIONS: undefined }),
  );
}

/** The stored token and access key authenticate, and the stored policies decide. */
async function assertGuestAccess(home: string): Promise<void> {
  const { guestEnvFile, clientCa } = regionPlaces(home, primaryRegion);
  const environment = readEnvFile(guestEnvFile);
  using guest = clientOf(environment);
  await assert.rejects(guest.getSecretValue({ secretId: "app/keyed" }), /KMS is not allowed/);
  assert.equal(
    (await guest.getSecretValue({ secretId: "shared/by-policy" })).secretString,
    "shared",
  );
  await assert.rejects(guest.getSecretValue({ secretId: "private/denied" }), /not authorized/);
  const sdk = new SecretsManagerClient({
    endpoint: environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? assert.fail("no endpoint"),
    region: primaryRegion,
    credentials: {
      accessKeyId: environment["AWS_ACCESS_KEY_ID"] ?? "",
      secretAccessKey: environment["AWS_SECRET_ACCESS_KEY"] ?? "",
    },
    requestHandler: { httpsAgent: { ca: readFileSync(clientCa.cert, "utf8") } },
  });
  const { SecretString } = await sdk
    .send(new GetSecretValueCommand({ SecretId: "app/text" }))
    .finally(() => {
      sdk.destroy();
    });
  assert.equal(SecretString, "three ✓");
}

/** Copies the fixture, with free ports and new CAs. Returns what the release observed in it. */
async function layOut(home: string): Promise<Readonly<Record<string, unknown>>> {
  const free = [...(await findFreePorts(8))];
  const addresses = new Map<string, string>();
  const moved = (address: string): string => {
    if (!addresses.has(address)) addresses.set(address, `127.0.0.1:${String(free.pop())}`);
    return addresses.get(address) ?? "";
  };
  const write = (path: string, contents: string | Buffer): void => {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, contents, { mode: 0o600 });
  };
  for (const entry of readdirSync(fixture, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    let contents: string | Buffer = readFileSync(path);
    if (/\.(json|env)$/.test(path)) contents = contents.toString().replaceAll("@HOME@", home);
    if (/\/(config\.json|cluster\.json|[^/]+\.env)$/.test(path)) {
      contents = contents.toString().replaceAll(/127\.0\.\d+\.\d+:\d+/g, moved);
    }
    write(path.replace(fixture, home).replace(/\.wal$/, ".log"), contents);
  }
  for (const { clientCa, clusterCa } of regions.map((region) => regionPlaces(home, region))) {
    for (const paths of [clientCa, clusterCa]) {
      const { cert, key } = await createAuthority(randomUUID());
      write(paths.cert, cert);
      write(paths.key, key);
    }
  }
  return JSON.parse(readFileSync(join(home, "observed.json"), "utf8")) as Record<string, unknown>;
}
