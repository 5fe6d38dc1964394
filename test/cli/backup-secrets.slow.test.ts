// The backup commands against a whole node: every kind of path, every kind of seal, single secrets.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";
import { clusterId, epochMs, logIndex, term } from "../../src/base/ids.ts";
import type { BackedUpSecret, UnsealChoice } from "../../src/contract/local/offline-order.ts";
import type { SealSource } from "../../src/contract/seal-source.ts";
import { planRestore, type RestoreChoices } from "../../src/cli/commands/backup-restore-plan.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { splitKey } from "../../src/core/crypto/key-shares.ts";
import { createKeyring } from "../../src/core/crypto/open-keyring.ts";
import { newPassphraseSource, passphraseKey } from "../../src/core/crypto/passphrase-key.ts";
import type { SecretKey } from "../../src/core/crypto/secret-key.ts";
import { backupName } from "../../src/features/backups/backup-store.ts";
import { readWholeBackup } from "../../src/node/offline/backup-details.ts";
import { proveUnsealKey } from "../../src/node/offline/backup-keys.ts";
import { extractSecret } from "../../src/node/offline/read-secrets.ts";
import { restoreBackup } from "../../src/node/offline/restore-backup.ts";
import { keyBytes, keyringRowKey, lineageRowKey } from "../../src/core/storage/codecs/keys.ts";
import { encodeLineage } from "../../src/core/storage/codecs/lineage-row.ts";
import { encodeKeyring } from "../../src/core/storage/codecs/row-codec.ts";
import { summarizeData } from "../../src/core/storage/data-at-rest.ts";
import { policyText } from "../core/access/example-policy.ts";
import { grpcFace } from "../conformance/grpc-face.ts";
import { startWholeNode, untilServing, type WholeNode } from "../conformance/one-node-region.ts";
import { unsealKeyOf } from "../core/services/service-node.ts";
import { backupIdentity, bytesOfBackup, sourceOf } from "../core/storage/backups/backup-bytes.ts";
import { holdfastProgram } from "./run-holdfast.ts";
import { Command } from "commander";
import { Writer } from "../../src/cli/changes/writer.ts";

const alice = "arn:aws:iam::000000000000:user/alice";
const denyAlice = policyText({
  Effect: "Deny",
  Principal: { AWS: alice },
  Action: "secretsmanager:GetSecretValue",
  Resource: "*",
});
const binary = Uint8Array.of(0, 255, 10);

describe("the backup commands", () => {
  let whole: WholeNode;
  let admin: HoldfastClient;
  let aliceClient: HoldfastClient;
  let keyId: string;
  const path = (name: string): string => join(whole.folder, name);

  /** Runs in the node's folder, which has `root.key` and the backup `b`. */
  async function shell(script: string): Promise<{ stdout: string; stderr: string }> {
    const env = {
      PATH: process.env["PATH"],
      HOLDFAST_ENDPOINT: whole.grpc,
      HOLDFAST_TOKEN: whole.credentials.token,
      HOLDFAST_CA_FILE: path("server.crt"),
    };
    const prelude = `set -eo pipefail; holdfast() { "${process.execPath}" "${holdfastProgram}" "$@"; }`;
    return promisify(execFile)("bash", ["--norc", "-c", `${prelude}\n${script}`], {
      env,
      cwd: whole.folder,
    });
  }

  before(async () => {
    whole = await startWholeNode();
    const reach = { endpoints: [whole.grpc], ca: whole.tls.cert };
    const { token } = whole.credentials;
    await using face = grpcFace(whole.grpc, { ...reach, token });
    await untilServing(face);
    admin = new HoldfastClient({ ...reach, token });
    await admin.createPrincipal({ principal: "user/alice" });
    const made = await admin.createToken({ principal: "user/alice" });
    aliceClient = new HoldfastClient({ ...reach, token: made.token ?? "" });
    keyId = (await admin.createKey({ aliasName: "alias/pay" })).keyMetadata?.keyId ?? "";
    for (const name of ["db", "db2", "changed", "guarded"]) {
      const tags = [{ key: "team", value: "pay" }];
      await admin.createSecret({ name, kmsKeyId: keyId, tags, secretString: `old ${name}` });
      await admin.putSecretValue({ secretId: name, secretString: `new ${name}` });
      await admin.putResourcePolicy({ secretId: name, resourcePolicy: denyAlice });
    }
    await admin.createSecret({ name: "bytes", secretBinary: binary });
    await shell("holdfast backup create - > b");
  });

  after(async () => {
    admin.close();
    aliceClient.close();
    await whole[Symbol.asyncDispose]();
  });

  describe("on paths that are no ordinary file or folder", () => {
    it("stream a backup through a pipe, with the key from a process substitution", async () => {
      const { stdout, stderr } = await shell(
        "holdfast backup create - | holdfast backup verify - --unseal-file <(cat root.key)",
      );

      assert.match(stdout, /^Root key +opens every key$/m);
      assert.ok(stderr.includes(/^SHA-256 +(\w+)$/m.exec(stdout)?.[1] ?? "none"));
    });

    it("write into a named pipe and through a link, and replace neither", async () => {
      await shell(`mkfifo fifo; mkdir real; ln -s real/target link
        holdfast backup restore fifo --data-dir from-fifo --node-id n9 & reader=$!
        holdfast backup create fifo --force; wait $reader
        holdfast backup create link`);

      assert.ok(lstatSync(path("fifo")).isFIFO() && lstatSync(path("link")).isSymbolicLink());
      assert.equal((await readWholeBackup(path("real/target"))).secretCount, 5);
      assert.deepEqual(readdirSync(path("from-fifo")).sort(), ["db", "floor"]);
      await assert.rejects(shell("holdfast backup create real --force"), /not a file or a pipe/);
    });

    it("restore onto a new volume, through a link, and after a killed restore", async () => {
      mkdirSync(path("volume/lost+found"), { recursive: true });
      mkdirSync(path("behind/.holdfast-restoring-abc/data"), { recursive: true });
      symlinkSync("behind", path("linked"));
      symlinkSync("nowhere", path("dangling"));
      const restore = (name: string) =>
        restoreBackup({
          kind: "restore_backup",
          file: path("b"),
          dataDir: path(name),
          nodeId: "n9",
        });

      await restore("volume");
      await restore("linked");

      assert.deepEqual(readdirSync(path("volume")).sort(), ["db", "floor", "lost+found"]);
      assert.deepEqual(readdirSync(path("behind")).sort(), ["db", "floor"]);
      assert.equal((await summarizeData(path("linked"))).identity.nodeId, "n9");
      await assert.rejects(restore("dangling"), /is not a readable directory/);
    });

    it("restore onto a mount point", async function () {
      mkdirSync(path("mounted"));
      const mount = 'unshare --mount sh -c \'mount -t tmpfs none "$0" && exec "$@"\'';
      if (spawnSync("sh", ["-c", `${mount} ${path("mounted")} true`]).status !== 0) {
        console.warn("      not run: this user cannot make a mount namespace");
        this.skip();
      }

      const { stdout } = await shell(
        `${mount} mounted ${process.execPath} ${holdfastProgram} backup restore b --data-dir mounted --node-id n9`,
      );

      assert.match(stdout, /^Only node +n9$/m);
    });

    it("take a directory for its newest scheduled backup, unless unrelated clusters wrote to it", async () => {
      mkdirSync(path("kept"));
      const put = (cluster: string, sequence: number): string => {
        const name = backupName(0, { clusterId: cluster, region: "us-east-1", sequence });
        copyFileSync(path("b"), path(`kept/${name}`));
        return path(`kept/${name}`);
      };
      const [, newest] = [put("one", 9), put("one", 10)];

      assert.equal((await readWholeBackup(path("kept"))).location, newest);
      put("other", 1);
      await assert.rejects(
        readWholeBackup(path("kept")),
        /several clusters.*\n.*_one_10.*\n.*_other_1/,
      );
    });

    it("take the newest backup of a cluster that was recovered from the others there", async () => {
      mkdirSync(path("recovered"));
      const [position, at] = [{ index: logIndex(1), term: term(1) }, epochMs(60_000)];
      const step = { kind: "restored", position, at, backupAt: undefined } as const;
      const payload = encodeLineage([{ ...step, clusterId: clusterId("lost") }]);
      const bytes = await bytesOfBackup(sourceOf([{ key: keyBytes(lineageRowKey), payload }]));
      const put = (cluster: string, createdAt: number, sequence: number): string => {
        const name = backupName(createdAt, { clusterId: cluster, region: "us-east-1", sequence });
        writeFileSync(path(`recovered/${name}`), bytes);
        return path(`recovered/${name}`);
      };
      const [, newest] = [put("lost", 30_000, 9), put("successor", 120_000, 1)];

      assert.equal((await readWholeBackup(path("recovered"))).location, newest);
      // The original went on after the restore, so the newest backup may be that of a drill.
      put("lost", 90_000, 10);
      await assert.rejects(readWholeBackup(path("recovered")), /several clusters/);
    });

    it("stop at the first bytes of an endless stream that is no backup, and leave nothing", async () => {
      const order = { file: "/dev/zero", dataDir: path("deep/down"), nodeId: "n9" };

      await assert.rejects(
        restoreBackup({ kind: "restore_backup", ...order }),
        /not a Holdfast backup/,
      );

      assert.ok(!existsSync(path("deep")));
    });
  });

  describe("with each kind of seal", () => {
    async function sealedWith(unsealKey: SecretKey, source: SealSource) {
      const options = { unsealKey, source, now: epochMs(1), entropy: systemEntropy };
      const payload = encodeKeyring(createKeyring({ ...backupIdentity, ...options }));
      const rows = [{ key: keyBytes(keyringRowKey), payload }];
      writeFileSync(path("sealed"), await bytesOfBackup(sourceOf(rows)));
      const backup = await readWholeBackup(path("sealed"));
      return (choice: UnsealChoice | string) => {
        if (typeof choice !== "string") return proveUnsealKey(backup, choice);
        writeFileSync(path("given"), choice);
        return proveUnsealKey(backup, { rootKeyFile: path("given") });
      };
    }

    it("open a backup with its passphrase", async () => {
      const source = newPassphraseSource(systemEntropy);
      const prove = await sealedWith(await passphraseKey("correct horse", source), source);

      assert.equal(await prove("correct horse\r\n"), "opens every key");
      await assert.rejects(prove("wrong horse"), /it is not the root key/);
      assert.match(await prove({}), /^not checked: it is sealed with a passphrase/);
    });

    it("open a backup with enough shares, from a file or typed", async () => {
      const { source, shares } = splitKey(
        unsealKeyOf(3),
        { count: 3, threshold: 2 },
        systemEntropy,
      );
      const prove = await sealedWith(unsealKeyOf(3), source);

      await assert.rejects(prove(`${shares[0]}\n${shares[0]}`), /needs 2 shares, and 1 were given/);
      await assert.rejects(prove("hfshare-nonsense"), /Cannot open the backup's keys with/);
      assert.equal(await prove(shares.slice(1).join("\n")), "opens every key");
      const { stderr } = await shell("holdfast backup list sealed --unseal < given");
      assert.equal(stderr, "Share: Share: ");
    });

    it("open a backup with its key program, named directly or by a configuration", async () => {
      const wrappedKey = Buffer.from("03".repeat(32));
      const prove = await sealedWith(unsealKeyOf(3), { kind: "command", wrappedKey });
      const config = JSON.parse(readFileSync(path("config.json"), "utf8")) as Record<
        string,
        unknown
      >;
      const unseal = [["false"], ["sh", "-c", "cat"]].map((program) => ({
        kind: "command",
        program,
      }));
      writeFileSync(
        path("program.json"),
        JSON.stringify({ ...config, rootKeyFile: undefined, unseal }),
      );

      assert.equal(await prove({ keyProgram: ["sh", "-c", "cat"] }), "opens every key");
      assert.equal(await prove({ config: path("program.json") }), "opens every key");
      const bound = ["sh", "-c", '[ "$HOLDFAST_CLUSTER_ID" = c0ffee ] && cat'] as const;
      const backup = await readWholeBackup(path("sealed"));
      const ofRestoredRegion = {
        ...backup,
        header: { ...backup.header, clusterId: clusterId("restored") },
        keyring: backup.keyring && { ...backup.keyring, sealedIn: backupIdentity.clusterId },
      };
      assert.equal(
        await proveUnsealKey(ofRestoredRegion, { keyProgram: bound }),
        "opens every key",
      );
      await assert.rejects(prove({ keyProgram: ["false"] }), /failed with exit code 1/);
      await assert.rejects(prove("a passphrase"), /sealed with a key program: give --key-program/);
    });
  });

  describe("on single secrets", () => {
    const order = () =>
      ({ kind: "extract_secret", file: path("b"), rootKeyFile: path("root.key") }) as const;
    const backedUp = (secretId: string) =>
      extractSecret({ ...order(), secretId, version: "labelled" });
    const purge = (secretId: string) =>
      admin.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
    const valueOf = async (secretId: string, versionStage?: string) =>
      (await admin.getSecretValue({ secretId, versionStage })).secretString;

    async function restore(secret: BackedUpSecret, client = admin, choices: RestoreChoices = {}) {
      const { steps } = await planRestore(client, secret, choices);
      for (const { run } of steps) await run(new Writer(client, new Command()));
      return steps.map(({ description }) => description.split(" ")[0]);
    }

    it("list names without a key, and extract values to the byte with one", async () => {
      const listed = await shell("holdfast backup list b --prefix db");
      await shell("holdfast backup extract b bytes --config config.json --value-only > bytes.bin");
      const { arn } = await backedUp("db");
      const version = { stage: "AWSPREVIOUS" };
      const previous = await extractSecret({ ...order(), secretId: arn, version });

      assert.deepEqual(listed.stdout.match(/(?<=2 {2}active +)\S+/g), ["db", "db2"]);
      assert.deepEqual(new Uint8Array(readFileSync(path("bytes.bin"))), binary);
      assert.deepEqual(previous.versions[0]?.value, { text: "old db" });
      await assert.rejects(backedUp("d"), /has no such secret/);
      await assert.rejects(backedUp(`${arn.slice(0, -6)}000000`), /has no such secret/);
      const keyless = { ...order(), rootKeyFile: undefined, secretId: "db", version };
      await assert.rejects(extractSecret(keyless), /sealed with a key file: give --unseal-file/);
      const absent = { ...order(), secretId: "db", version: { stage: "NONE" } };
      await assert.rejects(extractSecret(absent), /no such version.*AWSPREVIOUS/);
    });

    it("bring a purged secret back under its old ARN, and only after a yes", async () => {
      const was = await admin.describeSecret({ secretId: "db" });
      await purge("db");
      const command = "holdfast backup restore-secret b db --unseal-file root.key";

      await assert.rejects(
        shell(`echo no | ${command}`),
        /1\. Create it under .* with key alias\/pay .*Nothing was changed/s,
      );
      await assert.rejects(valueOf("db"), { code: "secret_not_found" });
      const { stdout, stderr } = await shell(`echo yes | ${command}`);

      const now = await admin.describeSecret({ secretId: was.arn ?? "" });
      for (const field of ["arn", "tags", "kmsKeyId", "versionIdsToStages"] as const) {
        assert.deepEqual(now[field], was[field]);
      }
      assert.deepEqual(
        [await valueOf("db"), await valueOf("db", "AWSPREVIOUS")],
        ["new db", "old db"],
      );
      assert.equal((await admin.getResourcePolicy({ secretId: "db" })).resourcePolicy, denyAlice);
      assert.ok(!(stdout + stderr).includes("new db"));
      assert.deepEqual(await restore(await backedUp("db")), []);
    });

    it("roll back only the value of a secret that exists, also one marked for deletion", async () => {
      await admin.putSecretValue({ secretId: "changed", secretString: "mistake" });
      await admin.deleteResourcePolicy({ secretId: "changed" });
      await admin.deleteSecret({ secretId: "changed" });
      const secret = await backedUp("changed");

      assert.deepEqual(await restore(secret), ["Cancel", "Move"]);

      assert.equal(await valueOf("changed"), "new changed");
      assert.equal(await valueOf("changed", "AWSPREVIOUS"), "mistake");
      assert.equal(
        (await admin.getResourcePolicy({ secretId: "changed" })).resourcePolicy,
        undefined,
      );
      const pruned = secret.versions.map((each) => ({ ...each, versionId: `0${each.versionId}` }));
      assert.deepEqual(await restore({ ...secret, versions: pruned }), ["Store"]);
    });

    it("give no value to another secret of the name, to a replica, or to another region", async () => {
      const secret = await backedUp("db2");
      await purge("db2");

      await assert.rejects(restore({ ...secret, primaryRegion: "eu-west-1" }), /it is a replica/);
      const backup = { ...secret.backup, region: "eu-west-1" };
      await assert.rejects(restore({ ...secret, backup }), /the backup is of eu-west-1/);
      await admin.createSecret({ name: "db2" });
      await assert.rejects(restore(secret), /another secret, .* has its name/);
    });

    it("give the caller nothing that it could not have done directly", async () => {
      const secret = await backedUp("guarded");
      await purge("guarded");
      const deniedWith = async (Action: string, Resource = "*"): Promise<void> => {
        const document = policyText(
          { Effect: "Allow", Action: "*", Resource: "*" },
          { Effect: "Deny", Action, Resource },
        );
        await admin.putPolicy({
          policyName: "own",
          holder: "user/alice",
          policyDocument: document,
        });
      };
      const denied = { code: /access_denied$/ };
      const stored = () => admin.describeSecret({ secretId: "guarded" });

      for (const [action, resource] of [
        ["holdfast:RecreateSecret", "*"],
        ["secretsmanager:CreateSecret", "*"],
        ["secretsmanager:CreateSecret", secret.arn],
        ["secretsmanager:TagResource", secret.arn],
        ["kms:*", "*"],
      ] as const) {
        await deniedWith(action, resource);
        await assert.rejects(restore(secret, aliceClient), denied, action);
        await assert.rejects(stored(), { code: "secret_not_found" });
      }
      for (const action of ["secretsmanager:PutResourcePolicy", "secretsmanager:PutSecretValue"]) {
        await deniedWith(action);
        await assert.rejects(restore(secret, aliceClient), denied, action);
        assert.deepEqual((await stored()).versionIdsToStages, {});
      }
      await deniedWith("secretsmanager:DeleteSecret");
      const misnamed = aliceClient.recreateSecret({ name: "mine", arn: secret.arn });
      await assert.rejects(misnamed, { code: "secret_arn_mismatch" });

      assert.deepEqual(await restore(secret, aliceClient), ["Store", "Store"]);
      await assert.rejects(aliceClient.getSecretValue({ secretId: "guarded" }), denied);
      assert.equal(await valueOf("guarded"), "new guarded");
    });
  });
});
