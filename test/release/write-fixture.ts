// Has a released build write test/release/fixtures/<version>, with what it observed there.
//
// - 0.1.0: two linked regions of one node with their configuration, data and audit files; a backup.
// - 0.2.0: the directory of `holdfast server init` with its audit files; a backup; a profile.
// - 0.2.0-lagging: the data directories of three nodes, of which one is a few entries behind.
// - 0.3.0: the directory of a node with a team; a backup; an audit archive; a project file.
// - 0.4.0: all of that after a failover and a theft, with a leased secret; its command lines.
// - 0.5.0: a node with variables; a project of version 2; a backup; a profile; its command lines.
// - 0.6.0: all of that with definitions, proposals, a standby and an offline copy.
// - 0.7.0: two regions with sites, shares, both forms of audit record and an open takeover.
// - 0.8.0: two regions with protection, an owner, a service token and keys that applications use.
// - 0.9.0: two regions that answer for a lost one, with a trusted workload and a sync.
//
// A version whose commit is not yet listed is written by this checkout's build.
//
//   node dist/test/release/write-fixture.js test/release/fixtures/0.2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { nodePlaces } from "../../cluster/local/places.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import type { buildProgram } from "../../src/cli/program.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import type { loadConfiguration } from "../../src/node/config/config.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { writeAccessContents } from "./access-contents.ts";
import { commandLinesOf, readManual, rejectedBy } from "./command-lines.ts";
import { saveFile, saveFixture } from "./copy-fixture.ts";
import { startNode, startNodeForProvider } from "./initialized-node.ts";
import { writeLaggingFollower } from "./lagging-follower-contents.ts";
import {
  earlierPostgres,
  observeDisasters,
  observeLevel15,
  writeDisasters,
  writeLevel15,
} from "./level-15-contents.ts";
import { Site, writeLevel16 } from "./level-16-contents.ts";
import { writeLevel17 } from "./level-17-contents.ts";
import { writeLevel18 } from "./level-18-contents.ts";
import { writeLevel19 } from "./level-19-contents.ts";
import {
  observeFiles,
  observeNode,
  observeNodeFiles,
  observeRegion,
  primaryRegion,
  replicaRegion,
  runCli,
  scheduledSecret,
  type Credentials,
} from "./observations.ts";
import { observeProject, writeProject } from "./project-contents.ts";
import { buildIn, releasedBuild, releases, type Version } from "./released-build.ts";
import {
  EarlierClock,
  observeTeam,
  observeTeamFiles,
  startProvider,
  writeTeam,
} from "./team-contents.ts";
import { until } from "../support/waiting.ts";

const [target = ""] = process.argv.slice(2);
const fixture = basename(target);
const version = fixture.replace(/-.*/, "");
const released = await (version in releases
  ? releasedBuild(version as Version)
  : buildIn(packageFolder()));
await using folder = await temporaryFolder();
const home = folder.path;
const guestArn = "arn:aws:iam::000000000000:user/guest";
/** How `cli` reaches the primary region as its administrator. */
let environment: Readonly<Record<string, string>>;

const writers = {
  "0.1.0": writeLinkedRegions,
  "0.2.0": writeInitializedNode,
  "0.2.0-lagging": () => writeLaggingFollower(released, home).finally(copyToTarget),
  "0.3.0": writeNodeWithTeam,
  "0.4.0": writeNodeAfterDisasters,
  "0.5.0": writeNodeWithProject,
  "0.6.0": () => writeNodeWithStandby(writeLevel16),
  "0.7.0": () => writeNodeWithStandby(writeLevel17),
  "0.8.0": () => writeNodeWithStandby(writeLevel18),
  "0.9.0": () => writeNodeWithStandby(writeLevel19),
};
keep("observed.json", JSON.stringify(await writers[fixture as keyof typeof writers]()));

async function writeLinkedRegions(): Promise<object> {
  const regions = [primaryRegion, replicaRegion];
  await using fleet = await released.LocalFleet.launch({
    home,
    shape: { regions, nodesPerRegion: 1 },
  });
  const restart = async (): Promise<void> => {
    for (const region of regions) {
      await fleet.stop({ kind: "region", region });
      await fleet.start({ kind: "region", region });
    }
    await fleet.waitReady();
  };
  await fleet.waitReady();
  // The data remembers the other region's address, so it gets one that no other test listens on.
  for (const [index, region] of regions.entries()) {
    const { listen, ...configuration } = readNodeConfig(configOf(region));
    const moved = {
      ...listen,
      region: listen.region?.replace("127.0.0.1", `127.0.210.${index + 1}`),
    };
    writeNodeConfig(configOf(region), { ...configuration, listen: moved });
  }
  await restart();
  await fleet.introduce();
  environment = fleet.environment(primaryRegion);
  using primary = clientOf(environment);
  using replica = clientOf(fleet.environment(replicaRegion));

  await writeIdentities();
  // LevelDB turns its write-ahead log into a table when it opens: the fixture has both.
  await restart();
  await writeSecrets(primary);
  await writeReplica(primary, replica);
  await cli("backup create", join(home, "backup.hfb"));
  const observed = {
    [primaryRegion]: await observeRegion(primary),
    [replicaRegion]: await observeRegion(replica),
  };
  await fleet.stop();
  await fleet.ended();
  const configuration = await writeFullConfiguration();
  copyToTarget();
  return { ...observed, configuration, files: await observeFiles(released.cli, home, "--root-key-file") };
}

async function writeInitializedNode(): Promise<object> {
  const directory = join(home, "node");
  const init = ["init", "--region", primaryRegion, "--advertise", "127.0.210.1"];
  // Three days ago: the join tokens have expired and a rotation is due, whenever the tests run.
  const earlier = "const{now}=Date;Date.now=()=>now()-3*864e5";
  let credentials: Credentials;
  {
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${earlier}` };
    await using node = await startNode(released.cli, directory, init, env);
    environment = { ...node.environment(), XDG_CONFIG_HOME: join(home, "config") };
    using admin = clientOf(environment);
    await cli("access user create guest");
    await writeIdentities();
    await writeSecrets(admin);
    const clientWith = (token: string): HoldfastClient =>
      clientOf({ ...environment, HOLDFAST_TOKEN: token });
    credentials = await writeAccessContents({ admin, clientWith, cli });
    await cli(
      "login --profile alice --token-file",
      inputFile(credentials.tokens["user/alice"] ?? ""),
    );
    await cli("backup create", join(home, "backup.hfb"));
  }
  // First, because observing compacts the database and adds audit records.
  copyToTarget();
  const files = await observeNodeFiles(released.cli, home);
  await using node = await startNode(released.cli, directory, init);
  return {
    credentials,
    files,
    served: await observeNode(node.environment(), credentials, clientOf),
  };
}

async function writeNodeWithTeam(): Promise<object> {
  const directory = join(home, "node");
  const init = ["init", "--region", primaryRegion, "--advertise", "127.0.210.1"];
  const archive = ["--audit-archive", join(home, "archive")];
  // Longer ago than requests are kept, so that the tests do not change as the fixture ages.
  const clock = new EarlierClock(home, Date.now() - 40 * 86_400_000);
  clock.setBack();
  await using provider = Object.assign(await startProvider(), { now: clock.now });
  {
    await using node = await startNodeForProvider(
      released.cli,
      directory,
      [...init, ...archive],
      clock.environment,
    );
    environment = node.environment();
    await writeTeam({ environment, provider, clientOf }, cli);
    await writeBackupAndProject();
  }
  copyToTarget();
  const [writtenAt, files] = [clock.now(), await observeTeamFiles(released.cli, home)];
  await using node = await startNode(released.cli, directory, init, clock.environment);
  const served = await observeTeam({ environment: node.environment(), provider, clientOf });
  return { writtenAt, files, served };
}

async function writeNodeAfterDisasters(): Promise<object> {
  const days = 40;
  const clock = new EarlierClock(home, Date.now() - days * 86_400_000);
  clock.setBack();
  await using provider = Object.assign(await startProvider(), { now: clock.now });
  await using standby = await temporaryFolder();
  const start = (region: string) => {
    const [directory, ...flags] =
      region === primaryRegion
        ? [join(home, "node"), "--advertise=127.0.210.1", `--audit-archive=${home}/archive`]
        : [join(standby.path, "node"), "--advertise=127.0.210.2"];
    const init = ["init", "--region", region, ...flags];
    return startNodeForProvider(released.cli, directory, init, clock.environment);
  };
  {
    await using node = await start(primaryRegion);
    environment = node.environment();
    await writeTeam({ environment, provider, clientOf }, cli, "--sso --trust-addresses");
  }
  const token = await writeDisasters(released.cli, start, inputFile);
  environment = { ...environment, HOLDFAST_TOKEN: token };
  const team = { environment, provider, clientOf };
  {
    await using database = await earlierPostgres(days);
    await using _node = await start(primaryRegion);
    await writeLevel15(team, cli, database);
    await writeBackupAndProject();
  }
  copyToTarget();
  const [writtenAt, files] = [clock.now(), await observeTeamFiles(released.cli, home)];
  await using _restarted = await start(primaryRegion);
  const [level15, disasters] = [await observeLevel15(team), await observeDisasters(team)];
  return { writtenAt, token, files, level15, disasters, served: await observeTeam(team) };
}

async function writeNodeWithProject(): Promise<object> {
  const init = ["init", "--region", primaryRegion, "--advertise", "127.0.210.1"];
  // The join tokens have expired whenever the tests run.
  const clock = new EarlierClock(home, Date.now() - 3 * 86_400_000);
  clock.setBack();
  let served: unknown;
  {
    await using node = await startNode(released.cli, join(home, "node"), init, clock.environment);
    environment = node.environment();
    const project = { cli: released.cli, folder: home, environment };
    await writeProject(project);
    await runCli(released.cli, ["login"], {
      ...environment,
      XDG_CONFIG_HOME: join(home, "config"),
    });
    await cli("backup create", join(home, "backup.hfb"));
    served = await observeProject(project);
  }
  copyToTarget();
  return { served, files: await observeNodeFiles(released.cli, home) };
}

async function writeNodeWithStandby(
  write: (site: Site, ageDays: number) => Promise<object>,
): Promise<object> {
  await writeCommandLines();
  // So long ago that the tests do not change as the fixture ages.
  const ageDays = 400;
  const ageMs = ageDays * 86_400_000;
  const observed = await write(new Site(released.cli, home, Date.now() - ageMs), ageDays);
  copyToTarget();
  const files = await observeNodeFiles(released.cli, home);
  return { ...observed, files, writtenAt: Date.now() - ageMs };
}

async function writeBackupAndProject(): Promise<void> {
  await cli("backup create", join(home, "backup.hfb"));
  const project = [released.cli, "project", "init", "shop/dev/", "own=own/"];
  execFileSync(process.execPath, project, { cwd: home, env: environment });
}

async function writeCommandLines(): Promise<void> {
  const module = pathToFileURL(join(released.folder, "dist/src/cli/program.js")).href;
  const own = (await import(module)) as { readonly buildProgram: typeof buildProgram };
  const program = await own.buildProgram(() => true);
  const lines = commandLinesOf(program, readManual(released.folder));
  assert.deepEqual(await rejectedBy(program, lines), []);
  keep("command-lines.txt", `${lines.join("\n")}\n`);
}

function clientOf(variables: Readonly<Record<string, string>>): HoldfastClient {
  return new released.HoldfastClient(optionsFromEnvironment(variables));
}

function configOf(region: string): string {
  return nodePlaces(home, region, `${region}-n1`).config;
}

function cli(words: string, ...more: readonly string[]): Promise<unknown> {
  // The command takes values only from files.
  const args = [...words.split(" "), ...more].map((word) =>
    word.replace(/^--value=(.*)/, (_, value: string) => `--value-file=${inputFile(value)}`),
  );
  return runCli(released.cli, args, environment);
}

function inputFile(contents: object | string): string {
  const path = join(home, "input");
  writeFileSync(path, typeof contents === "string" ? contents : JSON.stringify(contents), {
    mode: 0o600,
  });
  return path;
}

function policy(statement: object): string {
  return inputFile({ Version: "2012-10-17", Statement: [{ Effect: "Allow", ...statement }] });
}

async function writeIdentities(): Promise<void> {
  const read = {
    Action: "secretsmanager:GetSecretValue",
    Resource: "arn:aws:secretsmanager:*:*:secret:app/*",
  };
  await cli("access policy put read-app --file", policy(read));
  await cli("access group create readers");
  await cli("access policy attach read-app group/readers");
  await cli("access group add readers user/guest");
  await cli("access user create retired --tag team=payments");
  await cli("access key create user/retired");
  await cli("access user disable retired");
  await cli("access role create deployer --boundary read-app");
  await cli(
    "access role trust deployer --file",
    policy({ Action: "sts:AssumeRole", Principal: { AWS: guestArn } }),
  );
  await cli("access policy attach read-app role/deployer");
  const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({
    format: "jwk",
  });
  const keys = inputFile({ keys: [{ ...key, kid: "one", alg: "ES256" }] });
  await cli(
    "access provider put ci --issuer https://ci.example.com --audience holdfast --keys",
    keys,
  );
  await cli("access provider bind ci role/deployer --claim sub=main");
  await cli("key create --alias alias/payments --description payments --tag team=payments");
}

async function writeSecrets(primary: HoldfastClient): Promise<void> {
  await primary.createSecret({
    name: "app/text",
    secretString: "one",
    description: "Größe ✓",
    tags: [{ key: "team", value: "payments" }],
    addReplicaRegions: [],
  });
  for (const secretString of ["two", "three ✓"]) {
    await primary.putSecretValue({ secretId: "app/text", secretString, versionStages: [] });
  }
  await primary.putSecretValue({
    secretId: "app/text",
    secretString: "next",
    versionStages: ["STAGING"],
  });
  await primary.createSecret({
    name: "app/binary",
    secretBinary: Uint8Array.of(0, 255, 1, 254),
    tags: [],
    addReplicaRegions: [],
  });
  await cli("secret create app/empty");
  await cli("secret create app/keyed --kms-key alias/payments --value=before");
  await cli("key rotate alias/payments");
  await cli("secret put app/keyed --value=after");
  await cli("secret create shared/by-policy --value=shared");
  const shared = {
    Action: "secretsmanager:GetSecretValue",
    Resource: "*",
    Principal: { AWS: guestArn },
  };
  await cli("secret policy put shared/by-policy --policy-file", policy(shared));
  await cli("secret create private/denied --value=private");

  await cli("rotation function register random --builtin random-value");
  const [{ arn = "" } = {}] = (await primary.listRotationFunctions()).functions.filter(
    ({ name }) => name === "random",
  );
  for (const secretId of ["app/rotated", scheduledSecret]) {
    await cli(`secret create ${secretId} --value=first`);
    await cli(`secret rotate ${secretId} --every 1000 --function`, arn);
    await until(
      "it has rotated",
      async () => (await primary.describeSecret({ secretId })).lastRotatedDate !== undefined,
    );
  }
  await cli("secret cancel-rotation app/rotated");
}

async function writeReplica(primary: HoldfastClient, replica: HoldfastClient): Promise<void> {
  await cli(`secret create app/replicated --value=old --replica ${replicaRegion}`);
  await cli("secret put app/replicated --value=new");
  await until("it has replicated", async () => {
    const { replicationStatus } = await primary.describeSecret({ secretId: "app/replicated" });
    const copy = await replica
      .getSecretValue({ secretId: "app/replicated" })
      .catch(() => undefined);
    return copy?.secretString === "new" && /in.?sync/i.test(replicationStatus[0]?.status ?? "");
  });
}

/** A configuration with the optional keys too. Returns it as the released build loads it. */
async function writeFullConfiguration(): Promise<unknown> {
  const { rootKeyFile = "", tls, listen, ...base } = readNodeConfig(configOf(primaryRegion));
  const path = join(home, "full-config.json");
  writeNodeConfig(path, {
    ...base,
    listen,
    advertise: {
      grpc: "a.example.com:1",
      https: "a.example.com:2",
      peer: "a.example.com:3",
      region: "a.example.com:4",
    },
    start: { kind: "join", token: "token", through: ["b.example.com:3"] },
    lastSeen: [{ id: "n2", peer: "b.example.com:3" }],
    tls: { ...tls, server: { ...tls.server, oldest: "TLSv1.2" }, extraAuthorities: "trusted" },
    unseal: [
      { kind: "key_file", file: rootKeyFile },
      { kind: "command", program: ["/bin/false", "x"], timeoutMs: 500 },
      { kind: "by_hand" },
    ],
    operatorSocket: "operator.sock",
    audit: {
      directory: "audit",
      stdout: true,
      https: { url: "https://audit.example.com/", caFile: tls.peer.ca, tokenFile: rootKeyFile },
    },
    rotation: { functionHosts: ["*.example.com"] },
  });
  const module = pathToFileURL(join(released.folder, "dist/src/server/config.js")).href;
  const config = (await import(module)) as { readonly loadConfiguration: typeof loadConfiguration };
  const loaded = config.loadConfiguration(path);
  // With the defaults spelled out, the file has every key.
  writeFileSync(path, JSON.stringify(loaded));
  return loaded;
}

function copyToTarget(): void {
  saveFixture(home, target);
}

function keep(name: string, contents: string): void {
  saveFile({ home, target }, name, contents);
}
