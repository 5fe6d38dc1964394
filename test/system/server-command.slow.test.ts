// `holdfast server` beyond the manual's main path: mistakes, seals, renewal, moves and restores.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe } from "mocha";
import { type Machine, type Server } from "../support/server-machine.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { sdkFor } from "./sdk-client.ts";
import { clientOf, fails, init, store, useMachines } from "./server-machines.ts";
import { eventually } from "../support/waiting.ts";

describe("holdfast server", () => {
  const { machine, newHost, region, pathOf } = useMachines();
  const it = sideBySide(3);
  const read = (on: Machine) =>
    on.output(`holdfast --endpoint "$HOLDFAST_ADVERTISE:7400" secret get kept --value-only`);
  const tokensOf = (first: Machine) => first.read("join-tokens").trim().split("\n");

  async function joined(first: Machine, flags = ""): Promise<{ second: Machine; server: Server }> {
    const second = machine();
    const server = await second
      .start(`holdfast server join ${tokensOf(first)[0] ?? ""} ${flags}`)
      .ready();
    second.loadAdminEnv(first);
    return { second, server };
  }

  async function untilTwoVoters(first: Machine): Promise<void> {
    using client = clientOf(first);
    await eventually(async () => {
      const { members, changing } = await client.listMembers();
      return (
        changing !== true && members.filter(({ standing }) => standing === "voter").length === 2
      );
    });
  }

  function edit(on: Machine, change: (file: { tls: Record<string, unknown> }) => void): void {
    const file = JSON.parse(on.read("config.json")) as { tls: Record<string, unknown> };
    change(file);
    writeFileSync(join(on.dataDir, "config.json"), JSON.stringify(file));
  }

  it("dev prints things to try that work, and keeps its data", async () => {
    const dev = machine();
    const server = await dev.start("holdfast server dev").ready();
    const source = /^ {2}(\. \S+admin\.env)$/m.exec(server.output)?.[1] ?? "";
    const things = [...server.output.matchAll(/^ {2}\d\. (.*)$/gm)].map(([, line]) => line ?? "");
    const hasAws = existsSync("/usr/bin/aws");
    assert.equal(things.length, 3);
    assert.match(server.output, /\/console\/#link=hfl_[^]*trust the CA:\n.*ca\.pem/);
    if (!hasAws) console.warn("      not run: the AWS CLI is missing (apt-get install awscli)");

    for (const [at, thing] of things.slice(0, hasAws ? 3 : 2).entries()) {
      // Debian's AWS CLI is older than 2.13, and ignores the endpoint variables.
      const endpoint = at === 2 ? '--endpoint-url "$AWS_ENDPOINT_URL_SECRETS_MANAGER"' : "";
      const printed = await dev.output(`${source} && ${thing} ${endpoint}`);
      assert.match(printed, at === 0 ? /demo\/password/ : /s3cret/);
    }
    assert.equal(await server.stop("SIGINT"), 0);
    // From a shell that has loaded admin.env, whose NODE_EXTRA_CA_CERTS a node rejects.
    dev.loadAdminEnv();
    await dev.start("holdfast server dev").ready();

    assert.equal(await dev.output("holdfast secret get demo/password --value-only"), "s3cret");
  });

  it("explains each mistake in one sentence, and damages nothing", async () => {
    const { first, server } = await region();
    const [token = "", spare = ""] = tokensOf(first);
    const other = machine();
    const changed = (at: number) =>
      `${spare.slice(0, at)}${spare[at] === "A" ? "B" : "A"}${spare.slice(at + 1)}`;
    const joinWith = (text: string) => `holdfast server join ${text}`;

    await fails(other, joinWith(spare.slice(0, 60)), /incomplete or mistyped: copy a whole line/);
    await fails(other, joinWith(changed(10)), /does not know this join token.*cluster add/);
    await fails(other, joinWith(changed(60)), /not the one that issued this join token/);
    await fails(other, `${joinWith(spare)} --data-dir /usr/holdfast`, /Cannot write.*--data-dir/);
    await fails(other, `${joinWith(spare)} --trusted-proxy nowhere`, /trustedProxies/);
    const taken = createServer().listen(7402, other.environment["HOLDFAST_ADVERTISE"]);
    await once(taken, "listening");
    await fails(other, joinWith(spare), /:7402: the port is in use.*--listen/, 75).finally(() =>
      taken.close(),
    );
    await fails(first, init, /already running/, 75);
    const { second, server: joiner } = await joined(first);
    await fails(other, joinWith(token), /already been used.*cluster add/);
    await other.start(joinWith(spare)).ready();

    await joiner.stop();
    await server.stop();
    const before = first.read("config.json");
    await fails(
      first,
      `${init}-b`,
      /holds node eu-west-1-n1 of region eu-west-1, not of eu-west-1-b/,
    );
    await fails(second, joinWith(changed(60)), /the join token is of another region/);
    await fails(first, "holdfast server restore any.hfb", /never overwrites data/);
    await first.output("mv holdfast/data unmounted");
    await fails(first, init, /has lost its data.*mount its disk/);
    assert.equal(first.read("config.json"), before);

    await first.output("mv unmounted holdfast/data");
    await Promise.all([first.start(init).ready(), second.start("holdfast server join").ready()]);
    assert.equal(await read(second), "s3cret");
  });

  it("prints both join commands on a terminal", async () => {
    const first = machine();

    const server = await first.start(`script -qefc '${init}' /dev/null`).printed(/without it/);

    for (const token of tokensOf(first)) {
      assert.ok(
        server.output.includes(`holdfast server join ${token} --data-dir /`),
        server.output,
      );
    }
  });

  it("asks on a terminal where the key and the backups go, and remembers that", async () => {
    const first = machine();
    delete first.environment["HOLDFAST_DEV"];
    await fails(first, init, /needs an unseal key.*"holdfast server init --region eu-west-1 /);

    const server = await first.start(`script -qefc '${init}' /dev/null`).printed(/unseal key \[/);
    server.child.stdin?.write("~/keys/unseal.key\n");
    await server.printed(/for backups/);
    server.child.stdin?.write("none\n");
    await server.printed(/without it/);

    first.loadAdminEnv();
    assert.match(await first.output("holdfast doctor"), /^ok +backups +No backups are scheduled/m);
    const second = machine();
    delete second.environment["HOLDFAST_DEV"];
    const line = `holdfast server join ${tokensOf(first)[0] ?? ""}`;
    await fails(second, line, /outside its data directory.*--key-file/);
    await fails(second, `${line} --key-file holdfast/key`, /outside its data directory/);
    assert.ok(
      server.output.includes(`${line} --data-dir ${first.dataDir} --key-file ${first.keyFolder}/`),
    );
    await second.output(`umask 077; echo ${"ab".repeat(32)} > stale.key`);
    await fails(second, `${line} --key-file stale.key`, /not the region's unseal key/);
    await second.start(`${line} --key-file keys/unseal.key`).ready();
    assert.equal(second.read("unseal.key"), first.read("unseal.key"));
    assert.match(second.read("config.json"), /"noBackups": true/);
  });

  it("prefers another seal to the key file that a variable names", async () => {
    const first = machine();
    first.environment["HOLDFAST_KEY_FILE"] = "unused.key";
    await first.output("umask 077; echo a rather long passphrase > phrase");

    await first.start(`${init} --passphrase-file phrase`).ready();

    assert.doesNotMatch(await first.output("ls"), /unused/);
  });

  it("moves its key out of the data directory while it serves", async () => {
    const { first, server } = await region("--no-backups");
    await server.stop();
    delete first.environment["HOLDFAST_DEV"];
    const running = await first.start(init).ready();
    const before = await first.run("holdfast doctor");
    const [remedy = ""] = /holdfast cluster move-keys .*/.exec(before.stdout) ?? [];

    await first.output(remedy);

    assert.equal(before.code, 1);
    assert.match(await first.output("holdfast doctor"), /^ok +key-storage/m);
    assert.equal(await first.output("ls holdfast"), "audit\nconfig.json\ndata\ntls\n");
    await first.output("holdfast seal --data-dir holdfast && holdfast unseal --data-dir holdfast");
    const { second } = await joined(first);
    assert.equal(await read(second), "s3cret");
    await running.stop();
    await first.start(init).ready();
    assert.equal(await read(first), "s3cret");
  });

  it("renews certificates under load, and after they expired while the region was down", async () => {
    const { first, server } = await region();
    const { second, server: joiner } = await joined(first);
    await untilTwoVoters(first);
    await Promise.all([server.stop(), joiner.stop()]);
    const both = [first, second];
    const files = ["tls/peer.pem", "tls/server.pem"];
    const certificates = () =>
      both.flatMap((on) => files.map((file) => new X509Certificate(on.read(file))));
    const startBoth = () => Promise.all(both.map((on) => on.start("holdfast server join").ready()));
    for (const on of both) {
      edit(on, ({ tls }) => (tls["managedLifetimeSeconds"] = 6));
      await on.output("rm holdfast/tls/*r.pem");
    }
    const servers = await startBoth();

    const end = Math.max(...certificates().map(({ validTo }) => Date.parse(validTo)));
    assert.ok(end < Date.now() + 7_000);
    while (Date.now() < end + 1_000) {
      for (const { environment } of both) {
        // A new connection each time, and no second attempt.
        const endpoint = `https://${environment["HOLDFAST_ADVERTISE"] ?? ""}:7401`;
        const sdk = sdkFor(
          { environment: first.environment, ca: first.read("tls/ca.pem") },
          endpoint,
        );
        await sdk.call("DescribeSecret", { SecretId: "kept" });
        sdk.destroy();
      }
    }
    assert.ok(certificates().every(({ validTo }) => Date.parse(validTo) > end));
    // Until it is ready, a node may report the certificate that it has yet to replace.
    for (const { output } of servers) assert.doesNotMatch(output, /is ready[^]*"level":50/);

    await Promise.all(servers.map((each) => each.stop("SIGKILL")));
    await eventually(() =>
      certificates().every(({ validTo }) => Date.parse(validTo) + 1_000 < Date.now()),
    );
    await startBoth();
    assert.equal(await read(second), "s3cret");
  });

  it("serves again after all nodes moved to new addresses", async () => {
    const { first, server } = await region();
    const { second, server: joiner } = await joined(first);
    await untilTwoVoters(first);
    await Promise.all([server.stop("SIGKILL"), joiner.stop("SIGKILL")]);
    const [one, two] = [newHost(), newHost()];
    first.environment["HOLDFAST_ADVERTISE"] = one;
    second.environment["HOLDFAST_ADVERTISE"] = two;

    await Promise.all([
      first.start(`${init} --peer eu-west-1-n2=${two}`).ready(),
      second.start("holdfast server join").ready(),
    ]);

    assert.equal(await read(second), "s3cret");
    assert.ok(first.read("admin.env").includes(`HOLDFAST_ENDPOINT='${one}:7400'`));
  });

  it("catches up after a join with a wrong address, once that is corrected", async () => {
    const { first } = await region();
    const second = machine();
    const line = `holdfast server join ${tokensOf(first)[0] ?? ""} --listen "$HOLDFAST_ADVERTISE"`;
    const unreachable = second.start(`${line} --advertise ${newHost()}`);
    await eventually(() => unreachable.output.includes("is listening"));
    await unreachable.stop();

    await second.start(line).ready();

    await untilTwoVoters(first);
    second.loadAdminEnv(first);
    assert.equal(await read(second), "s3cret");
  });

  it("restarts after its volume was opened to its group, and closes its own files again", async () => {
    const { first, server } = await region();
    await server.stop("SIGKILL");
    // As a kubelet does for fsGroup.
    await first.output("chmod -R g+rwX holdfast && find holdfast -type d -exec chmod g+s {} +");

    const restarted = await first.start(init).ready();

    assert.match(restarted.output, /Removed the group's access to .*unseal\.key/);
    const modes = "stat -c %a unseal.key admin.env config.json tls/peer.pem data/operator";
    assert.equal(await first.output(`cd holdfast && ${modes}`), "600\n600\n600\n600\n700\n");
    await first.output("holdfast seal --data-dir holdfast");
    await restarted.stop();
    await first.output("chmod 666 holdfast/unseal.key");
    await fails(first, init, /its mode is 666/);
  });

  it("seals with Shamir shares, which no log and no joining node receives", async () => {
    const { first, server } = await region("--shares 3 --threshold 2");
    const shares = first.read("unseal-shares").trim().split("\n");
    const second = machine();

    const joiner = await second
      .start(`holdfast server join ${tokensOf(first)[0] ?? ""}`)
      .printed(/is sealed/);
    await second.output(
      `printf '%s\\n' ${shares.slice(1).join(" ")} | holdfast unseal --data-dir holdfast --file -`,
    );

    await joiner.ready();
    second.loadAdminEnv(first);
    assert.equal(await read(second), "s3cret");
    assert.equal(shares.length, 3);
    assert.ok(shares.every((share) => !server.output.includes(share)));
    assert.ok([first, second].every(({ dataDir }) => !existsSync(join(dataDir, "unseal.key"))));
  });

  it("restores with --unseal-file, which holds a key or a passphrase", async () => {
    const passphrase = pathOf("restore-passphrase");
    writeFileSync(passphrase, "correct horse battery\n");
    for (const flags of ["", `--passphrase-file ${passphrase}`]) {
      const { first, server } = await region(flags);
      await first.output("holdfast backup create region.hfb");
      await server.stop("SIGKILL");
      const restored = machine();
      const file = flags === "" ? `${first.dataDir}/unseal.key` : passphrase;

      await restored
        .start(`holdfast server restore ${first.home}/region.hfb --unseal-file ${file}`)
        .ready();

      restored.loadAdminEnv();
      assert.equal(await read(restored), "s3cret");
    }
  });

  it("seals with a passphrase, and unseals from its file while that exists", async () => {
    const file = pathOf("passphrase");
    writeFileSync(file, "correct horse battery\n");
    const { first, server } = await region(`--passphrase-file ${file}`);
    await server.stop("SIGKILL");

    const restarted = await first.start(`${init} --passphrase-file ${file}`).ready();

    assert.equal(await read(first), "s3cret");
    await first.output(
      `echo 'another long passphrase' > next && holdfast rekey --data-dir holdfast --file ${file} --passphrase-file next --yes`,
    );
    const { code, stdout } = await first.run("holdfast doctor");
    assert.match(`${code}\n${stdout}`, /^1$[^]*^error +node .* the current passphrase/m);
    await restarted.stop();
    await first.start(`${init} --passphrase-file removed`).printed(/holdfast unseal --data-dir/);
  });

  it("seals with a key program, which a joining node and a restore must name themselves", async () => {
    // Binds the key to the cluster's ID, and otherwise leaves it as it is.
    const program = pathOf("key program.sh");
    const id = '"$HOLDFAST_CLUSTER_ID"';
    writeFileSync(
      program,
      `if [ $1 = wrap ]; then echo ${id}; else read id; [ $id = ${id} ] || exit 1; fi; cat`,
    );
    const flag = `--key-program 'sh "${program}"'`;
    const { first } = await region(flag);
    const second = machine();
    const line = `holdfast server join ${tokensOf(first)[0] ?? ""}`;

    await fails(second, line, /sealed by a key program.*--key-program/);
    // The token was used, but by this node's keys.
    await fails(machine(), `${line} ${flag}`, /already been used/);
    await second.start(`${line} ${flag}`).ready();

    second.loadAdminEnv(first);
    assert.equal(await read(second), "s3cret");
    await first.output("holdfast backup create region.hfb");
    const restored = machine();
    await restored.start(`holdfast server restore ${first.home}/region.hfb ${flag}`).ready();
    restored.loadAdminEnv();
    assert.equal(await read(restored), "s3cret");
  });

  it("gives clients the operator's certificate, and joining nodes the region's settings", async () => {
    const { cert, key } = await loopbackCertificate();
    const [certFile, keyFile] = [pathOf("own.crt"), pathOf("own.key")];
    writeFileSync(certFile, cert);
    writeFileSync(keyFile, key);
    const first = machine();
    const shared = "--host-name secrets.example.com --trusted-proxy 10.1.0.0/16";
    await first.start(`${init} --tls-cert ${certFile} --tls-key ${keyFile} ${shared}`).ready();

    const { second } = await joined(first);

    const presented = await first.output(
      'openssl s_client -tls1_2 -connect "$HOLDFAST_ADVERTISE:7401" </dev/null',
    );
    assert.equal(
      new X509Certificate(presented).fingerprint,
      new X509Certificate(readFileSync(certFile)).fingerprint,
    );
    assert.doesNotMatch(first.read("admin.env"), /CA_/);
    const issued = new X509Certificate(second.read("tls/server.pem"));
    assert.equal(
      issued.subjectAltName,
      `IP Address:${second.environment["HOLDFAST_ADVERTISE"] ?? ""}, DNS:secrets.example.com`,
    );
    assert.match(second.read("config.json"), /10\.1\.0\.0\/16/);
    assert.doesNotMatch(second.read("config.json"), /"limits"/);
  });

  it("restores a backup onto a new machine, which others join and old clients trust", async () => {
    const { first, server } = await region("--account 123456789012");
    await first.output("holdfast backup create region.hfb");
    await server.stop("SIGKILL");
    const restored = machine();
    const line = `holdfast server restore ${first.home}/region.hfb`;
    await fails(restored, line, /run this again with --key-file/);
    await restored.output("umask 077; openssl rand -hex 32 > wrong.key");
    await fails(restored, `${line} --key-file wrong.key`, /not the .* key/);
    const withKey = `${line} --key-file ${first.dataDir}/unseal.key`;

    const running = await restored.start(withKey).ready();
    restored.loadAdminEnv();
    assert.match(await restored.output("holdfast secret show kept"), /:123456789012:secret:kept/);
    await restored.output(store.replace("kept", "since"));
    await running.stop();
    await restored.start(withKey).ready();

    const { second } = await joined(restored);
    assert.equal(await second.output("holdfast secret get since --value-only"), "s3cret");
    second.loadAdminEnv(first);
    assert.equal(await read(second), "s3cret");
  });

  it("run starts a configuration file, and reports a bad one in one sentence", async () => {
    const { first, server } = await region();
    const line = "holdfast server run --config holdfast/config.json";
    await fails(first, line, /the port is in use.*"listen" in /, 75);
    await fails(first, `${line}.missing`, /cannot be read|ENOENT/i);
    await server.stop();

    const running = await first.start(line).printed(/The node is listening|serving/);

    assert.equal(await read(first), "s3cret");
    assert.equal(await running.stop(), 0);
  });
});
