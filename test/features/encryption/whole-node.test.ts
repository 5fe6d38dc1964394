// Encryption through the KMS API and the command line, and what the audit log keeps of it.
import assert from "node:assert/strict";
import type { KMS } from "@aws-sdk/client-kms";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { connectToKms } from "./kms-client.ts";

const KeyId = "alias/app";
const Plaintext = Buffer.from("the canary of this test");

let node: DevNode;
let kms: KMS;

function run(line: string, stdin?: string, token = node.environment["HOLDFAST_TOKEN"] ?? "") {
  const environment = { ...node.environment, HOLDFAST_TOKEN: token };
  return runHoldfast(line.split(" "), { environment, stdin });
}

async function tokenOf(name: string): Promise<string> {
  await node.user(name);
  return (await node.client.createToken({ principal: `user/${name}` })).token ?? "";
}

async function open(): Promise<void> {
  node = await startDevNode();
  kms = connectToKms(node);
  await node.holdfast(`key create --alias ${KeyId}`);
}

describe("a node that encrypts for applications", () => {
  before(open);
  after(() => node[Symbol.asyncDispose]());

  describe("through the KMS API", () => {
    it("returns AWS's fields", async () => {
      const { KeyMetadata: key } = await kms.describeKey({ KeyId });
      const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext, GrantTokens: [] });
      const { $metadata: _, ...decrypted } = await kms.decrypt({ CiphertextBlob });

      assert.deepEqual(decrypted, {
        KeyId: key?.Arn,
        Plaintext: Uint8Array.from(Plaintext),
        EncryptionAlgorithm: "SYMMETRIC_DEFAULT",
        KeyMaterialId: key?.CurrentKeyMaterialId,
      });
      const moved = await kms.reEncrypt({ CiphertextBlob, DestinationKeyId: KeyId });
      assert.equal(moved.DestinationEncryptionAlgorithm, "SYMMETRIC_DEFAULT");
      assert.equal((await kms.generateRandom({ NumberOfBytes: 7 })).Plaintext?.length, 7);
    });

    const encrypt = (more: object) => kms.encrypt({ KeyId, Plaintext, ...more });
    const decrypt = async (more: object) =>
      kms.decrypt({ CiphertextBlob: (await encrypt({})).CiphertextBlob, ...more });
    const otherKey = async () => (await kms.createKey({})).KeyMetadata?.KeyId;
    const ignoring = { DryRunModifiers: ["IGNORE_CIPHERTEXT"], CiphertextBlob: Plaintext, KeyId };
    const failures: readonly (readonly [when: string, error: string, () => Promise<unknown>])[] = [
      ["4,097 bytes", "Validation", () => encrypt({ Plaintext: new Uint8Array(4_097) })],
      ["an unknown key", "NotFound", () => encrypt({ KeyId: "alias/none" })],
      ["the default key", "AccessDenied", () => encrypt({ KeyId: "alias/aws/secretsmanager" })],
      [
        "a multi-Region key",
        "UnsupportedOperation",
        () => encrypt({ KeyId: `mrk-${"0".repeat(32)}` }),
      ],
      ["another algorithm", "InvalidKeyUsage", () => encrypt({ EncryptionAlgorithm: "SM2PKE" })],
      ["a grant token", "InvalidGrantToken", () => encrypt({ GrantTokens: ["token"] })],
      ["a dry run", "DryRunOperation", () => encrypt({ DryRun: true })],
      [
        "a dry run that ignores the ciphertext",
        "DryRunOperation",
        () => decrypt({ ...ignoring, DryRun: true }),
      ],
      ["that modifier without a dry run", "InvalidCiphertext", () => decrypt(ignoring)],
      ["another context", "InvalidCiphertext", () => decrypt({ EncryptionContext: { a: "b" } })],
      ["another key", "IncorrectKey", async () => decrypt({ KeyId: await otherKey() })],
      [
        "an enclave",
        "UnsupportedOperation",
        () => decrypt({ Recipient: { AttestationDocument: Plaintext } }),
      ],
      [
        "a key store",
        "UnsupportedOperation",
        () => kms.generateRandom({ NumberOfBytes: 1, CustomKeyStoreId: "a" }),
      ],
    ];
    for (const [when, error, call] of failures) {
      it(`answers ${when} with ${error}Exception, and repeats no data`, async () => {
        await assert.rejects(call, ({ name, message }: Error) => {
          assert.equal(name, `${error}Exception`, message);
          assert.doesNotMatch(message, /canary|HFV1|SEZW|dGhlIGNhbmFy/);
          return true;
        });
      });
    }

    it("says which of AWS's calls it lacks", async () => {
      const signing = kms.sign({ KeyId, Message: Plaintext, SigningAlgorithm: "ECDSA_SHA_256" });
      await assert.rejects(signing, /kms:Sign is not supported/);
    });
  });

  describe("on the command line", () => {
    it("decrypts byte for byte what it has encrypted, given the same context", async () => {
      const { stdout } = await run(`key encrypt ${KeyId} --context app=shop`, "two\r\nlines\n");
      const saved = `\ufeff${stdout.replace(/.{60}/g, "$&\r\n")}`;

      assert.equal((await run("key decrypt --context app=shop", saved)).stdout, "two\r\nlines\n");
      assert.match((await run("key decrypt", stdout)).stderr, /encryption context is not the one/);
    });

    const mistakes = [
      [`key encrypt ${KeyId}`, "x".repeat(4_097), /longer than 4096 bytes.*use sops/],
      [`key encrypt ${KeyId}`, "", /Standard input is empty/],
      [`key encrypt ${KeyId} --context a=1 --context a=2`, "x", /given twice/],
      ["key decrypt", "not: base64", /Expected a ciphertext in base64/],
    ] as const;
    for (const [line, stdin, message] of mistakes) {
      it(`says ${message.source}`, async () => {
        const { exitCode, stderr } = await run(line, stdin);
        assert.equal(exitCode, 2);
        assert.match(stderr, message);
      });
    }

    it("suggests the key whose alias was mistyped", async () => {
      const { stdout } = await run(`key encrypt ${KeyId}`, "x");
      for (const command of ["encrypt", "decrypt"]) {
        const { stderr } = await run(`key ${command} alias/appp`, stdout);
        assert.match(stderr, /Did you mean alias\/app\?/);
      }
    });

    it("says who can decrypt with a new key", async () => {
      assert.match(await node.holdfast("key create"), /These can decrypt with it: user\/admin\./);
    });

    it("tells someone without a grant which command gives one", async () => {
      const token = await tokenOf("dana");
      const denied = await run(`key encrypt ${KeyId}`, "x", token);
      assert.match(
        denied.stderr,
        /You may not encrypt .*holdfast key grant alias\/app WHO encrypt/,
      );

      await node.holdfast(`key grant ${KeyId} user/dana encrypt`);
      assert.equal((await run(`key encrypt ${KeyId}`, "x", token)).exitCode, 0);
      assert.match(await node.holdfast(`key show ${KeyId}`), /user\/dana +│ encrypt/);
    });

    it("points from the grants on folders to those on keys", async () => {
      await node.user("mixed-up");
      const granted = await run(`access grant user/mixed-up read ${KeyId}`);
      const revoked = await run("access revoke user/mixed-up key:1234");

      assert.match(granted.stderr, /run: holdfast key grant alias\/app user\/mixed-up decrypt/);
      assert.match(revoked.stderr, /run: holdfast key revoke 1234 user\/mixed-up/);
    });

    it("says that a grant on a disabled key has no use yet, and audits it with the key", async () => {
      const { keyMetadata: { keyId = "" } = {} } = await node.client.createKey({});
      await node.client.disableKey({ keyId });
      await node.client.createAlias({ aliasName: "alias/off", targetKeyId: keyId });

      assert.match((await run("key grant alias/off user/admin encrypt")).stderr, /is disabled/);
      const records = await node.holdfast(`audit search --secret ${keyId} -o json`);
      assert.match(records, /PutKeyGrant[^]*"grantsAccessTo": "user\/admin"/);
    });

    it("refuses to delete or move the alias of a used key, and only then", async () => {
      await node.holdfast("key create --alias alias/unused");
      await run(`key encrypt ${KeyId}`, "x");

      for (const line of [`delete ${KeyId}`, `move ${KeyId} alias/unused`]) {
        const { exitCode, stderr } = await run(`key alias ${line} --yes`);
        assert.equal(exitCode, 1);
        assert.match(stderr, /Applications use the key of alias\/app[^]*--force/);
      }
      await node.holdfast("key alias delete alias/unused");
    });

    it("refuses to hand a used key to another region's identities", async () => {
      await run(`key encrypt ${KeyId}`, "x");

      for (const line of ["identities follow eu-west-1", "join hfr_token --follow"]) {
        const { exitCode, stderr } = await run(`region ${line} --yes`);

        assert.equal(exitCode, 1);
        assert.match(stderr, /alias\/app\. The policies, grants and aliases of[^]*--force/);
      }
    });

    it("lists the keys with which a leaver has decrypted", async () => {
      const token = await tokenOf("leaver");
      await node.holdfast(`key grant ${KeyId} user/leaver decrypt`);
      await run("key decrypt", (await run(`key encrypt ${KeyId}`, "x")).stdout, token);

      const { stdout } = await run("access offboard user/leaver");

      assert.match(stdout, /key:alias\/app/);
      assert.match(stdout, /they last decrypted with it on/);
    });
  });

  describe("in the audit log", () => {
    it("records the key, its version and the context, but no data", async () => {
      const EncryptionContext = { marker: "audited" };
      const { CiphertextBlob = Plaintext } = await kms.encrypt({
        KeyId,
        Plaintext,
        EncryptionContext,
      });
      await kms.decrypt({ CiphertextBlob, EncryptionContext });
      const dataKey = await kms.generateDataKey({ KeyId, KeySpec: "AES_256", EncryptionContext });
      const { versions } = await node.client.describeKeyUse({ keyId: KeyId });
      const { KeyMetadata: key } = await kms.describeKey({ KeyId });

      const log = await node.holdfast("audit search --limit 1000 -o json");

      const { records } = JSON.parse(log) as { records: object[] };
      const marked = records
        .map((each) => JSON.stringify(each))
        .filter((each) => each.includes("audited"));
      assert.equal(marked.length, 3);
      for (const record of marked) {
        assert.ok(record.includes(key?.Arn ?? assert.fail()), record);
        assert.ok(record.includes(versions[0]?.versionId ?? assert.fail()), record);
      }
      for (const bytes of [Plaintext, CiphertextBlob, dataKey.Plaintext, dataKey.CiphertextBlob]) {
        for (const encoding of ["base64", "hex", "utf8"] as const) {
          assert.ok(!log.includes(Buffer.from(bytes ?? assert.fail()).toString(encoding)));
        }
      }
    });
  });
});
