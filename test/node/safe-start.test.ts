// What a node without data requires before it creates a region, and where a region keeps its key.
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";
import { clusterId, epochMs } from "../../src/base/ids.ts";
import type { InitOrder, ManagedOrder } from "../../src/contract/local/launch-order.ts";
import { createKeyring } from "../../src/core/crypto/open-keyring.ts";
import { newPassphraseSource, passphraseKey } from "../../src/core/crypto/passphrase-key.ts";
import { loadUnsealKeyFile } from "../../src/core/crypto/unseal-key-file.ts";
import { backupName } from "../../src/features/backups/backup-store.ts";
import type { Enrolled } from "../../src/node/certificates/enrollment.ts";
import { readConfiguration } from "../../src/node/config/config.ts";
import { nodeDirectory } from "../../src/node/config/node-directory.ts";
import { listKeyFiles } from "../../src/node/config/named-files.ts";
import { checkKeyStorage } from "../../src/node/key-storage.ts";
import { prepareDirectory, requireUnsealSource } from "../../src/node/launch/prepare.ts";
import { moveKeys } from "../../src/node/offline/move-keys.ts";
import { PassphraseCheck } from "../../src/node/passphrase-check.ts";
import { sourcesOf } from "../../src/node/unseal-sources.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";

let folder: TemporaryFolder;
const at = (path: string): string => join(folder.path, path);
const read = (path: string): string => readFileSync(at(path), "utf8");
const configuration = () => readConfiguration(at("node/config.json"));

beforeEach(async () => {
  folder = await temporaryFolder();
  mkdirSync(at("backups"));
});
afterEach(() => folder[Symbol.asyncDispose]());

function write(path: string, content = ""): void {
  mkdirSync(join(at(path), ".."), { recursive: true });
  writeFileSync(at(path), content, { mode: 0o600 });
}

/** `server dev` skips only the second in which `server init` listens for the peers of a region. */
async function prepare(flags: Partial<ManagedOrder> = {}): Promise<void> {
  const advertise = { host: "127.0.0.1", port: await fourFreePorts() };
  const order = { kind: "dev", region: "eu", dataDir: at("node"), advertise, ...flags };
  await prepareDirectory(order as ManagedOrder, nodeDirectory(at("node")), () => undefined);
}

const safeFlags = (): Partial<InitOrder> => ({
  keyFile: at("keys/unseal.key"),
  backupTo: at("backups"),
});

describe("a new region", () => {
  it("is refused without flags, with a complete command", async () => {
    await assert.rejects(
      prepare({ kind: "init", site: "a" }),
      /an unseal key.*backups.*"holdfast server init --region eu --data-dir \S+ --advertise \S+ --site a --key-file \/etc\/holdfast\/keys\/unseal.key --backup-to \/mnt\/backups"/,
    );

    assert.deepEqual(readdirSync(at("node")), []);
  });

  const unsafe: Record<string, [() => Partial<InitOrder>, RegExp]> = {
    "its key in the data directory": [() => ({ keyFile: at("node/key") }), /an unseal key/],
    "its key among the backups": [() => ({ keyFile: at("backups/key") }), /an unseal key/],
    "its key behind a link to the data": [() => ({ keyFile: at("link/key") }), /an unseal key/],
    "its passphrase in the data directory": [
      () => ({ keyFile: undefined, passphraseFile: at("node/phrase") }),
      /an unseal key/,
    ],
    "shares and no folder for them": [
      () => ({ keyFile: undefined, shares: 3 }),
      /credentials.*--admin-dir \/etc\/holdfast\/keys .*--shares 3/,
    ],
    "no backups": [() => ({ backupTo: undefined }), /needs a destination for backups/],
    "its backups in the data directory": [() => ({ backupTo: at("node/b") }), /for backups/],
  };
  for (const [what, [flags, message]] of Object.entries(unsafe)) {
    it(`is refused with ${what}`, async () => {
      symlinkSync(at("node"), at("link"));

      await assert.rejects(prepare({ ...safeFlags(), ...flags() }), message);
    });
  }

  it("creates its key, and writes its credentials beside that", async () => {
    await prepare({ ...safeFlags(), backupTo: undefined, noBackups: true });

    assert.deepEqual(readdirSync(at("keys")), ["admin.env.pending", "unseal.key"]);
    assert.deepEqual(readdirSync(at("node")), ["bootstrapping", "config.json", "tls"]);
    assert.deepEqual(checkKeyStorage({ configuration: configuration() }), []);
    assert.equal(configuration().noBackups, true);
  });

  it("creates the folder of --admin-dir", async () => {
    await prepare({ ...safeFlags(), adminDir: at("new/admin") });

    assert.deepEqual(readdirSync(at("new/admin")), ["admin.env.pending"]);
  });

  it("ignores HOLDFAST_KEY_FILE if a flag chooses another seal", async () => {
    write("keys/phrase", "a rather long passphrase\n");
    const flags = `--data-dir ${at("node")} --advertise 127.0.0.1:${await fourFreePorts()}`;
    const line = `server init --region eu ${flags} --passphrase-file ${at("keys/phrase")}`;
    const environment = { HOLDFAST_KEY_FILE: at("keys/unused.key"), HOLDFAST_DEV: "0" };

    // The error for the missing --backup-to repeats the flags that are in force.
    const { stderr } = await runHoldfast(line.split(" "), { environment });

    assert.match(stderr, /server init .*--passphrase-file \S+ --backup-to/);
    assert.doesNotMatch(stderr, /unused/);
  });

  it("keeps a key file that exists", async () => {
    write("keys/unseal.key", "ab".repeat(32));

    await prepare(safeFlags());

    assert.equal(read("keys/unseal.key"), "ab".repeat(32));
  });

  describe("whose backup destination has backups", () => {
    const nameAt = (time: number, region: string, id: string): string =>
      backupName(time, { region, clusterId: id, sequence: 1 });

    it("is refused with the command that restores the region's newest", async () => {
      const names = [nameAt(1_000, "eu", "a"), nameAt(2_000, "eu", "b"), nameAt(3_000, "us", "c")];
      for (const name of names) write(`backups/${name}`);

      await assert.rejects(
        prepare({ ...safeFlags(), replaces: "a" }),
        new RegExp(`"holdfast server restore \\S+/${names[1]} .*--key-file .*--replaces b$`),
      );

      assert.ok(!existsSync(at("keys")));
    });

    it("is created if it replaces their cluster, or if they are another region's", async () => {
      write(`backups/${nameAt(1_000, "eu", "a")}`);

      await prepare({ ...safeFlags(), replaces: "a" });
      await prepare({ ...safeFlags(), region: "us" });

      assert.equal(configuration().region, "us");
    });
  });

  it("is refused if its backup destination is missing or cannot be read", async () => {
    write("file");

    for (const backupTo of [at("unmounted"), at("file")]) {
      const order = { ...safeFlags(), backupTo };
      await assert.rejects(prepare(order), /Cannot use the backup destination.*server restore/);
    }
  });

  it("leaves no credentials if its key file is a folder", async () => {
    mkdirSync(at("keys/unseal.key"), { recursive: true });

    await assert.rejects(prepare(safeFlags()), /not a regular file/);

    assert.deepEqual(readdirSync(at("keys")), ["unseal.key"]);
  });

  it("is refused beside the admin.env of an earlier one", async () => {
    write("keys/admin.env", "kept");

    await assert.rejects(prepare(safeFlags()), /admin\.env belongs to an earlier region/);
  });

  it("is not restored beside the admin.env of a node at another address", async () => {
    write("keys/admin.env", "HOLDFAST_ENDPOINT=127.0.0.1:1\n");
    const order = { ...safeFlags(), kind: "restore", file: at("b.hfb") } as const;

    await assert.rejects(prepare(order), /admin\.env is for a node at another address/);
  });

  it("does not replace the shares of an earlier one", async () => {
    write("keys/unseal-shares", "kept");
    const order = { ...safeFlags(), keyFile: undefined, shares: 3, adminDir: at("keys") };

    await assert.rejects(prepare(order), /unseal-shares may open earlier backups/);
  });
});

describe("a node with its key in the data directory", () => {
  beforeEach(async () => {
    await prepare({ dev: true });
    mkdirSync(at("node/data/db"), { recursive: true });
    write("node/admin.env", "credentials");
  });
  const move = (to = "keys") => moveKeys({ kind: "move_keys", dataDir: at("node"), to: at(to) });

  it("restarts without the flags of a new region", async () => {
    await prepare({ kind: "init" });

    assert.deepEqual(listKeyFiles(configuration()), [at("node/unseal.key")]);
  });

  it("keeps its seal, and creates no key, if --key-file names a missing file", async () => {
    await prepare(safeFlags());

    assert.deepEqual(listKeyFiles(configuration()), [at("node/unseal.key")]);
    assert.ok(!existsSync(at("keys")));
  });

  it("fails doctor's check, unless it runs with --dev", () => {
    const [found] = checkKeyStorage({ configuration: configuration() });
    const [stated] = checkKeyStorage({
      configuration: configuration(),
      env: { HOLDFAST_DEV: "1" },
    });

    assert.match(`${found?.status} ${found?.remedy}`, /^error .*holdfast cluster move-keys/);
    assert.match(`${stated?.status} ${stated?.message}`, /^ok .*unseal\.key.*--dev/);
  });

  it("finds the key after move-keys, without a restart", async () => {
    const key = read("node/unseal.key");
    const [running] = sourcesOf(configuration());

    await move();
    await move();

    using fetched = await running?.fetch(undefined);
    assert.equal(fetched?.reveal().toHex(), key.trim());
    assert.deepEqual(listKeyFiles(configuration()), [at("keys/unseal.key")]);
    assert.equal(read("keys/admin.env"), "credentials");
    assert.deepEqual(checkKeyStorage({ configuration: configuration() }), []);
  });

  it("moves both keys of the same name after a rekey", async () => {
    const old = read("node/unseal.key");
    write("node/new/unseal.key", "ab".repeat(32));
    await prepare({ keyFile: at("node/new/unseal.key") });

    await move();

    const [current = ""] = listKeyFiles(configuration());
    assert.equal(readFileSync(current, "utf8"), "ab".repeat(32));
    assert.equal(read("keys/unseal.key"), old);
  });

  it("moves nothing over another key, or within the data directory", async () => {
    write("keys/unseal.key", "another");

    await assert.rejects(move(), /exists, and differs/);
    await assert.rejects(move("node/keys"), /outside/);

    assert.equal(read("keys/unseal.key"), "another");
    assert.deepEqual(listKeyFiles(configuration()), [at("node/unseal.key")]);
  });
});

describe("a joining node that has a key file", () => {
  function joinWith(key: string): void {
    write("keys/region.key", `${"1a".repeat(32)}\n`);
    write("keys/own.key", `${key.repeat(32)}\n`);
    using unsealKey = loadUnsealKeyFile(at("keys/region.key"));
    const home = { clusterId: clusterId("c"), region: "eu" };
    const record = createKeyring({ ...home, unsealKey, now: epochMs(0), entropy: systemEntropy });
    const keyCheck = { sealId: record.sealId, commitment: record.unsealCommitment.toHex() };
    const order = { kind: "join", dataDir: at("node"), keyFile: at("keys/own.key") } as const;
    requireUnsealSource({ ...order, token: undefined }, { seal: "key_file", keyCheck } as Enrolled);
  }

  it("goes on if that is the region's key", () => {
    assert.doesNotThrow(joinWith.bind(undefined, "1a"));
  });

  it("is refused if that is another key", () => {
    assert.throws(joinWith.bind(undefined, "2b"), /own.key is not the region's unseal key/);
  });
});

describe("the check of a passphrase file", () => {
  it("fails once the file no longer unseals, and passes without the file", async () => {
    const source = newPassphraseSource(systemEntropy);
    using unsealKey = await passphraseKey("the second passphrase", source);
    const home = { clusterId: clusterId("c"), region: "eu" };
    const made = { ...home, unsealKey, source, now: epochMs(0), entropy: systemEntropy };
    const record = createKeyring(made);
    const check = new PassphraseCheck(at("phrase"));

    assert.equal(await check.findProblem(record), undefined);
    write("phrase", "the first passphrase\n");
    assert.match(String((await check.findProblem(record))?.message), /would stay sealed/);
    write("phrase", "the second passphrase\n");
    assert.equal(await check.findProblem(record), undefined);
  });
});
