// Every command of the pages on backups and recovery, run from the installed package by an ordinary
// user, with a real S3 server. Loopback addresses stand in for the machines.
import assert from "node:assert/strict";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { parseBackupName } from "../../src/features/backups/backup-store.ts";
import { S3Store } from "../../src/features/backups/s3-store.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { bucket, startS3Server, type S3Server } from "../support/s3-server.ts";
import { Machine, type Server } from "../support/server-machine.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { eventually } from "../support/waiting.ts";

const network = "127.0.9.";
const randomValue = "arn:aws:lambda:eu-west-1:000000000000:function:random-value";

describe("the runbooks for backups and recovery", function () {
  this.bail(true);

  let s3: S3Server;
  let commands: { readonly host: string; readonly line: string }[];
  let arn: string | undefined;
  const machines = new Map<string, Machine>();
  const running = new Map<string, { readonly line: string; readonly server: Server }>();
  const disposables: AsyncDisposable[] = [];

  before(async function () {
    s3 = await startS3Server(this);
    const folder = await temporaryFolder();
    disposables.push(s3, folder);
    chmodSync(folder.path, 0o755);
    const installed = await installedFromTarball();
    const page = ["docs/operate/backup-restore.md", "docs/operate/recovery.md"]
      .map((path) => readFileSync(join(installed.folder, path), "utf8"))
      .join("");
    commands = [...page.matchAll(/^ *10\.0\.0\.(\d+)\$ (.*)$/gm)].map(
      ([, host = "", line = ""]) => ({
        host,
        line: line.replaceAll("10.0.0.", network),
      }),
    );
    for (const host of ["11", "12", "13", "21", "22", "23"]) {
      const made = new Machine(join(folder.path, host), installed.bin);
      Object.assign(made.environment, s3.environment);
      const { accessKeyId, secretAccessKey } = s3.access;
      const profile = `[default]\naws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}`;
      await made.output(`mkdir .aws && echo '${profile}' > .aws/credentials`);
      machines.set(host, made);
      disposables.push(made);
    }
  });

  after(async () => {
    for (const each of disposables.reverse()) await each[Symbol.asyncDispose]();
  });

  const machine = (host: string): Machine => machines.get(host) ?? assert.fail(host);

  /** Runs the first command of the page that matches and has not run yet; returns its output. */
  async function run(pattern: RegExp, edit = (line: string) => line): Promise<string> {
    const command = commands.find(({ line }) => pattern.test(line));
    assert.ok(command !== undefined, String(pattern));
    commands = commands.filter((each) => each !== command);
    const at = machine(command.host);
    const line = edit(command.line)
      .replaceAll("/var/lib/holdfast", at.dataDir)
      .replace("--unseal-file /etc/holdfast/keys/", "--unseal-file ");
    if (line.startsWith("holdfast server ")) return serve(command.host, line);
    if (line.startsWith(". ")) at.loadAdminEnv();
    return at.output(line);
  }

  async function serve(host: string, line: string): Promise<string> {
    const server = await machine(host).start(line).ready();
    running.set(host, { line, server });
    return server.output;
  }

  async function kill(...hosts: readonly string[]): Promise<void> {
    for (const host of hosts) await running.get(host)?.server.stop("SIGKILL");
  }

  function clientOf(host: string, credentialsOf = "11"): HoldfastClient {
    const options = optionsFromEnvironment(machine(credentialsOf).environment);
    return new HoldfastClient({ ...options, endpoints: [`${network}${host}:7400`] });
  }

  async function statusOf(host: string) {
    using client = clientOf(host);
    return await client.clusterStatus();
  }

  async function metric(host: string, name: string): Promise<string | undefined> {
    const options = { ca: machine("11").read("tls/ca.pem"), agent: false };
    const page = await new Promise<string>((resolve, reject) => {
      get(`https://${network}${host}:7401/metrics`, options, (response) => {
        resolve(text(response));
      }).on("error", reject);
    });
    return new RegExp(`^${name} (.*)$`, "m").exec(page)?.[1];
  }

  async function untilBackedUp(host: string): Promise<void> {
    const since = Date.now();
    let last = "";
    const isNewer = async (): Promise<boolean> => {
      const { backup } = await statusOf(host);
      last = JSON.stringify(backup);
      return (backup?.lastVerifiedAt ?? 0) > since;
    };
    await eventually(isNewer, () => last);
  }

  const stored = () => new S3Store({ bucket, key: "eu-west-1" }, s3.access).list();

  it("schedules backups to a bucket, one in each interval across the death of the leader", async () => {
    await run(/server init/, (line) => line.replace("6h", "2s").replace("keep 28", "keep 3"));
    const tokens = machine("11").read("join-tokens").split("\n");
    await Promise.all(
      ["12", "13"].map((host, index) => {
        const flags = `--data-dir ${machine(host).dataDir} --advertise ${network}${host}`;
        return serve(host, `holdfast server join ${tokens[index] ?? ""} ${flags}`);
      }),
    );
    machine("11").loadAdminEnv();
    for (const { home } of machines.values()) {
      writeFileSync(join(home, "key"), machine("11").read("unseal.key"));
    }
    for (const host of ["11", "21"]) await machine(host).output("install -m 600 key unseal.key");
    using client = clientOf("11");
    ({ arn } = await client.createSecret({ name: "app/password", secretString: "s3cret" }));
    await client.createSecret({ name: "rotating", secretString: "first" });
    const rotation = {
      rotationLambdaArn: randomValue,
      rotationRules: { automaticallyAfterDays: 1 },
    };
    await client.rotateSecret({ secretId: "rotating", ...rotation });
    await eventually(async () => {
      const { members } = await client.listMembers();
      return members.filter(({ standing }) => standing === "voter").length === 3;
    });
    await untilBackedUp("12");
    assert.match((await metric("13", "holdfast_backup_age_seconds")) ?? "", /^\d+$/);

    const [leader = "", other = ""] = await leaderFirst();
    await kill(leader);
    for (let count = 0; count < 3; count += 1) await untilBackedUp(other);
    await kill("11", "12", "13");

    const names = await stored();
    const intervals = names.map((name) => {
      const time = parseBackupName(name)?.time ?? "";
      return `${time.slice(0, -3)} ${Math.floor(Number(time.slice(-3, -1)) / 2)}`;
    });
    // The last leader may have been killed before it applied retention.
    assert.ok(names.length === 3 || names.length === 4, names.join());
    assert.equal(new Set(intervals).size, names.length, names.join());
  });

  async function leaderFirst(): Promise<readonly string[]> {
    const hosts = ["11", "12", "13"];
    const roles = await Promise.all(hosts.map(async (host) => (await statusOf(host)).role));
    const leader = hosts[roles.indexOf("leader")] ?? "11";
    return [leader, ...hosts.filter((host) => host !== leader)];
  }

  it("restores one purged secret", async () => {
    // From here on the newest backup stays what it is.
    const lineOf = (host: string) => `${running.get(host)?.line ?? ""} --backup-every 31d`;
    await Promise.all(["11", "12"].map((host) => serve(host, lineOf(host))));
    using client = clientOf("11");
    await client.deleteSecret({ secretId: "app/password", forceDeleteWithoutRecovery: true });

    assert.match(await run(/backup list/), /active +app\/password\n$/);
    assert.equal(await run(/backup extract/), "s3cret");
    assert.match(await run(/restore-secret .* --dry-run/), /1\. Create it under its old ARN/);
    await assert.rejects(client.describeSecret({ secretId: "app/password" }));
    await run(/restore-secret .* --yes/);

    assert.equal((await client.getSecretValue({ secretId: arn ?? "" })).secretString, "s3cret");
  });

  it("takes and tests a backup manually", async () => {
    assert.match(await run(/backup create manual/), /SecretCount\W+2/);
    await run(/backup create - /);

    assert.match(await run(/backup verify - /), /Root key +opens every key/);
  });

  it("continues from a survivor, on hold", async () => {
    using client = clientOf("12");
    await client.createSecret({ name: "after-the-backup", secretString: "kept" });
    await kill("11", "12");

    const [, CLUSTER_ID = ""] = /^Cluster +(\S+)$/m.exec(await run(/cluster inspect/)) ?? [];
    Object.assign(machine("12").environment, { CLUSTER_ID });
    await run(/force-new-cluster/);
    await serve("12", running.get("12")?.line ?? "");

    using again = clientOf("12");
    assert.equal(
      (await again.getSecretValue({ secretId: "after-the-backup" })).secretString,
      "kept",
    );
    const { hold } = await statusOf("12");
    assert.deepEqual([hold?.reason, hold?.formerClusterId], ["forced", CLUSTER_ID]);
    await kill("12");
  });

  it("restores the region on a new machine, where other nodes join it", async () => {
    await run(
      /server restore/,
      (line) => `${line} --backup-to s3://backups/eu-west-1 --backup-keep 1`,
    );
    const [second, third] = machine("21").read("join-tokens").split("\n");
    Object.assign(machine("22").environment, { JOIN_TOKEN: second });
    Object.assign(machine("23").environment, { JOIN_TOKEN: third });
    await run(/server join/);
    await run(/server join/);
    await run(/admin\.env/);

    assert.match(await machine("21").output("holdfast status"), /Hold.*Reason: restored/);
    assert.match(await machine("21").output("holdfast secret get app/password"), /s3cret/);
    using withOldCredentials = clientOf("22");
    assert.equal((await withOldCredentials.describeSecret({ secretId: "app/password" })).arn, arn);
    assert.equal(await metric("22", "holdfast_on_hold"), "1");
  });

  it("keeps it on hold until it is resumed, and leaves the old cluster's backups alone", async () => {
    using client = clientOf("21", "21");
    const old = await stored();
    await assert.rejects(client.rotateSecret({ secretId: "rotating" }), {
      code: "cluster_on_hold",
    });
    assert.equal((await statusOf("21")).backup?.lastVerifiedAt, undefined);

    assert.match(await run(/resume --dry-run/), /Rotations: .*\n.* rotating\n[^]*s3:\/\/backups/);
    assert.notEqual((await statusOf("21")).hold, undefined);
    await run(/resume --yes/);

    await eventually(async () => (await statusOf("22")).backup?.lastVerifiedAt !== undefined);
    assert.equal(await metric("22", "holdfast_on_hold"), "0");
    const now = await stored();
    assert.deepEqual([now.length, now.slice(0, -1)], [old.length + 1, old]);
    assert.deepEqual(commands, []);
  });
});
