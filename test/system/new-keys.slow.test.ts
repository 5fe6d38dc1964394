// `holdfast server restore --new-keys`, with real processes and the files of a removed node.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { describe, it } from "mocha";
import { storedSecretArn } from "../../src/base/arn.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { OpenError } from "../../src/core/crypto/open-error.ts";
import { readWholeBackup } from "../../src/node/offline/backup-details.ts";
import { systemEntropy as entropy } from "../../src/base/entropy.ts";
import { openKeyring } from "../../src/core/crypto/open-keyring.ts";
import { SecretKey } from "../../src/core/crypto/secret-key.ts";
import { keyText, rowKindOf } from "../../src/core/storage/codecs/keys.ts";
import { decodeValue } from "../../src/core/storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../src/core/storage/snapshots/snapshot-rows.ts";
import { policyText } from "../core/access/example-policy.ts";
import { leaseOf, leasingPostgres } from "../support/leasing-postgres.ts";
import { sharedPostgres } from "../support/postgres-server.ts";
import { type Machine } from "../support/server-machine.ts";
import { clientOf, fails, useMachines } from "./server-machines.ts";
import { eventually } from "../support/waiting.ts";

/** The first bytes that a port sends to a caller with the node's peer certificate, if any. */
function responseTo(caller: Machine, server: Machine, port: number, request = ""): Promise<string> {
  const [pem, host] = [caller.read("tls/peer.pem"), server.environment["HOLDFAST_ADVERTISE"]];
  const trust = { ca: server.read("tls/ca.pem"), checkServerIdentity: () => undefined };
  const socket = connect({
    host,
    port,
    cert: pem,
    key: pem,
    ...trust,
    ALPNProtocols: ["h2", "http/1.1"],
  });
  socket.write(request);
  return new Promise((resolve) => {
    const end = (received: unknown): void => {
      resolve(Buffer.isBuffer(received) ? received.toString() : "");
      socket.destroy();
    };
    socket.on("data", end).on("error", end).on("close", end);
  });
}

async function link(source: Machine, follower: Machine): Promise<void> {
  using inviting = clientOf(source);
  using joining = clientOf(follower);
  const { ticket = "" } = await inviting.inviteRegion({});
  await joining.joinRegion({ ticket });
  await inviting.shareIdentities({ region: "us-east-1" });
  await joining.followIdentities({ region: "eu-west-1" });
  follower.environment["HOLDFAST_TOKEN"] = source.environment["HOLDFAST_TOKEN"] ?? "";
}

async function contentsOf(machine: Machine) {
  using client = clientOf(machine);
  const secretId = "kept";
  const { versions } = await client.listSecretVersionIds({ secretId, includeDeprecated: true });
  const values = await Promise.all(
    versions.map(({ versionId }) => client.getSecretValue({ secretId, versionId })),
  );
  return { values, history: await machine.output("holdfast secret history kept -o json") };
}

async function backupOf(machine: Machine) {
  await machine.output("holdfast backup create region.hfb");
  const values: SnapshotRow[] = [];
  const onRow = (row: SnapshotRow) => rowKindOf(row.key) === "value" && values.push(row);
  return { ...(await readWholeBackup(join(machine.home, "region.hfb"), { onRow })), values };
}

async function sessionOf(machine: Machine): Promise<string> {
  using admin = clientOf(machine);
  const { arn } = await admin.whoAmI();
  const trustPolicy = policyText({
    Effect: "Allow",
    Principal: { AWS: arn },
    Action: "sts:AssumeRole",
  });
  await admin.createPrincipal({ principal: "role/app", trustPolicy });
  return (await admin.assumeRole({ role: "role/app", sessionName: "old" })).token ?? "";
}

async function accepts({ environment }: Machine, token = ""): Promise<boolean> {
  using client = new HoldfastClient(
    optionsFromEnvironment({ ...environment, HOLDFAST_TOKEN: token }),
  );
  return await client.whoAmI().then(
    () => true,
    () => false,
  );
}

async function hasValue(machine: Machine, value: string): Promise<void> {
  const isRead = async () =>
    (await machine.run("holdfast secret get kept --value-only")).stdout.trim() === value;
  await eventually(isRead);
}

describe("server restore --new-keys", () => {
  const { machine, region } = useMachines();

  it("makes every file of a removed node useless, and changes no secret", async () => {
    const [removed, other, restored] = [machine(), machine(), machine()];
    const [{ first, server }] = await Promise.all([
      region(),
      other.start("holdfast server init --region us-east-1").ready(),
    ]);
    other.loadAdminEnv();
    const [joinToken] = first.read("join-tokens").split("\n");
    const member = await removed.start(`holdfast server join ${joinToken}`).ready();
    await link(first, other);
    await first.output("holdfast region protect --to us-east-1");
    await first.output("printf second | holdfast secret put kept --value-stdin");
    await hasValue(other, "second");
    const session = await sessionOf(first);
    await eventually(() => accepts(other, session));
    const call = "POST /reads HTTP/1.1\r\nHost: region\r\nContent-Length: 0\r\n\r\n";
    const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    assert.match(await responseTo(removed, other, 7403, call), /^HTTP\/1.1 200/);
    assert.notEqual(await responseTo(removed, first, 7402, preface), "");
    await eventually(
      async () =>
        (await first.run("holdfast cluster remove eu-west-1-n2 --yes --force")).code === 0,
    );
    await member.stop();
    const before = await contentsOf(first);
    await eventually(async () => (await first.output("holdfast audit heads")).includes("-n1"));
    const old = await backupOf(first);
    await server.stop();
    await other.output("holdfast region forget eu-west-1 --yes");

    const oldKey = `--unseal-file ${removed.dataDir}/unseal.key`;
    await restored.start(`holdfast server restore ${old.location} ${oldKey} --new-keys`).ready();
    restored.loadAdminEnv();

    assert.deepEqual(await contentsOf(restored), before);
    assert.equal(await accepts(restored, session), false);
    const fresh = await backupOf(restored);
    await fails(restored, `holdfast backup verify region.hfb ${oldKey}`, /not the root key/, 1);
    await restored.output("holdfast backup verify region.hfb --unseal-file holdfast/unseal.key");
    const unsealKey = SecretKey.take(
      Uint8Array.from(Buffer.from(removed.read("unseal.key").trim(), "hex")),
    );
    using keys = openKeyring({
      ...old.header,
      unsealKey,
      record: old.keyring ?? assert.fail(),
      entropy,
    });
    const arn = storedSecretArn(before.values[0]?.arn ?? "");
    const open = ({ key, payload }: SnapshotRow) =>
      keys.openValueOnce(
        { arn, versionId: keyText(key).split("\0")[1] ?? "", kind: "string" },
        decodeValue(payload),
      );
    assert.deepEqual([old.values.map(open).length, fresh.values.length], [2, 2]);
    for (const row of fresh.values) assert.throws(() => open(row), OpenError);

    await restored.output("holdfast cluster resume --yes");
    const audit = await restored.run(`holdfast audit verify ${first.dataDir}/audit holdfast/audit`);
    assert.match(audit.stdout, /Verdict: incomplete\n/);
    assert.equal(audit.stderr.match(/signed by the replaced key/g)?.length, 1);
    const exposed = await restored.run("holdfast cluster exposed");
    assert.match(exposed.stdout, /access-key .*user\/admin .*token .*secret\W+kept/s);
    assert.equal(exposed.code, 1);

    await link(restored, other);
    await restored.output("printf third | holdfast secret put kept --value-stdin");
    await hasValue(other, "third");
    assert.doesNotMatch((await restored.run("holdfast cluster exposed -o text")).stdout, /kept/);
    assert.match(
      (await restored.run("holdfast cluster exposed")).stdout,
      /# Replaced here.*\nkept@/,
    );
    assert.notEqual(restored.read("tls/ca.pem"), removed.read("tls/ca.pem"));
    assert.equal(await responseTo(removed, restored, 7402, preface), "");
    for (const each of [restored, other]) {
      assert.match(await responseTo(removed, each, 7403, call), /^HTTP\/1.1 409/);
      assert.equal(await accepts(each, session), false);
      assert.equal(await accepts(each, first.environment["HOLDFAST_TOKEN"]), false);
    }
  });

  it("drops every leased user from before, also one that is newer than the backup", async function () {
    const { first, server } = await region();
    using client = clientOf(first);
    await using postgres = await leasingPostgres(await sharedPostgres(this), client, "root");
    for (const name of ["old", "new"]) {
      await first.output(`holdfast lease create ${name} --superuser root --role orders`);
    }
    await leaseOf(client, "old");
    const { location } = await backupOf(first);
    await leaseOf(client, "new");
    await server.stop();
    const restored = machine();
    const oldKey = `--unseal-file ${first.dataDir}/unseal.key`;
    await restored.start(`holdfast server restore ${location} ${oldKey} --new-keys`).ready();
    restored.loadAdminEnv();
    const exposed = async () => (await restored.run("holdfast cluster exposed -o text")).stdout;
    assert.match(await exposed(), /^lease\told.*^lease\tnew/ms);
    assert.equal((await postgres.users()).length, 2);

    await restored.output("holdfast cluster resume --yes");

    await eventually(async () => !/^lease/m.test(await exposed()));
    assert.deepEqual(await postgres.users(), []);
  });

  it("leaves no region when it is interrupted, and starts over", async () => {
    const { first, server } = await region();
    await first.output(
      "head -c 45000 /dev/urandom | base64 | holdfast secret create large --value-stdin",
    );
    const { location } = await backupOf(first);
    await server.stop();
    const restored = machine();
    const restore = "holdfast server restore copy.hfb --unseal-file old.key --new-keys";
    const hasData = () => existsSync(join(restored.dataDir, "data", "db"));

    // The key is read after the backup is verified. The conversion then blocks on a pipe.
    await restored.output(`cp ${location} copy.hfb && mkfifo old.key`);
    const killed = restored.start(`${restore} --shares 3`);
    await restored.output(
      `{ rm copy.hfb; mkfifo copy.hfb; cat ${first.dataDir}/unseal.key; } > old.key`,
    );
    await eventually(() => existsSync(join(restored.dataDir, "config.json")));
    await killed.stop("SIGKILL");
    assert.equal(hasData(), false);
    await restored.output(
      `rm copy.hfb old.key; cp ${location} copy.hfb; cp ${first.dataDir}/unseal.key old.key`,
    );
    // This attempt fails part of the way through writing the converted rows.
    assert.match((await restored.run(`ulimit -f 40; ${restore}`)).stderr, /too large/i);
    assert.equal(hasData(), false);
    await fails(restored, `${restore} --key-file old.key`, /is the backup's own/);

    await (await restored.start(restore).ready()).stop();
    assert.equal(existsSync(join(restored.dataDir, "unseal-shares")), false);
    await restored.start(restore).ready();
    restored.loadAdminEnv();
    await hasValue(restored, "s3cret");
    await fails(restored, restore.replace(" --new-keys", ""), /never overwrites data/);
  });

  it("creates the folder for the new shares", async () => {
    const { first, server } = await region();
    const { location } = await backupOf(first);
    await server.stop();
    const restored = machine();
    const restore = `holdfast server restore ${location} --unseal-file ${first.dataDir}/unseal.key`;

    await restored.start(`${restore} --new-keys --shares 3 --admin-dir new/admin`).ready();

    assert.match(await restored.output("ls new/admin"), /^unseal-shares$/m);
  });

  it("goes from each kind of seal to another", async () => {
    let { first: source, server } = await region();
    const { home, dataDir } = source;
    await source.output("echo a long enough passphrase > phrase");
    const program = "'sh -c cat'";
    for (const [oldKey, seal, rejected] of [
      [`--unseal-file ${dataDir}/unseal.key`, `--passphrase-file ${home}/phrase`],
      [
        `--unseal-file ${home}/phrase`,
        `--key-program ${program}`,
        `--passphrase-file ${home}/phrase`,
      ],
      [`--unseal-program ${program}`, "--shares 3", ""],
    ]) {
      const restore = `holdfast server restore ${(await backupOf(source)).location} --new-keys ${oldKey}`;
      await server.stop();
      source = machine();
      if (rejected !== undefined) {
        await fails(source, `${restore} ${rejected}`, /backup's own|Choose the new seal/);
      }
      server = await source.start(`${restore} ${seal}`).ready();
      source.loadAdminEnv();
    }
    await hasValue(source, "s3cret");
    assert.match(server.output, /The new shares are in/);
    assert.equal(
      (await source.output("holdfast audit heads -o json")).match(/"PublicKey"/g)?.length,
      4,
    );
  });
});
