// What depends on a key, as the reports see it: its secrets, and the people who know its data.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";

const plaintext = () => Buffer.from("data");

let node: DevNode;

async function userWith(name: string, Action: string): Promise<HoldfastClient> {
  const client = await node.user(name);
  const policyDocument = policyText({ Effect: "Allow", Action, Resource: "*" });
  await node.client.putPolicy({ policyName: name, policyDocument });
  await node.client.attachPolicy({ holder: `user/${name}`, policyName: name });
  return client;
}

/** Creates a key with one secret, and schedules the key's deletion. */
async function doomKey(name: string): Promise<string> {
  const keyId = `alias/${name}`;
  await node.client.createKey({ aliasName: keyId });
  await node.client.createSecret({ name: `${name}/db`, secretString: "value", kmsKeyId: keyId });
  await node.client.scheduleKeyDeletion({ keyId, force: true });
  return keyId;
}

async function warningsAbout(alias: string, client = node.client): Promise<string[]> {
  const { findings } = await client.checkHealth({});
  return findings.flatMap(({ check, status, message = "" }) =>
    check === "keys" && status === "warning" && message.startsWith(`${alias} `) ? message : [],
  );
}

describe("what depends on a key", () => {
  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  describe("doctor", () => {
    it("names the secrets that a key's destruction would take, until it is restored", async () => {
      const keyId = await doomKey("archive");
      assert.match(String(await warningsAbout(keyId)), /will be destroyed on .* archive\/db /);

      await node.client.cancelKeyDeletion({ keyId });

      assert.deepEqual(await warningsAbout(keyId), []);
    });

    it("gives one warning for a key that has both secrets and data", async () => {
      const keyId = "alias/both";
      await node.client.createKey({ aliasName: keyId });
      await node.client.createSecret({ name: "both/db", secretString: "value", kmsKeyId: keyId });
      await node.client.encrypt({ keyId, plaintext: plaintext() });
      await node.client.scheduleKeyDeletion({ keyId, force: true });

      const warnings = await warningsAbout(keyId);

      assert.equal(warnings.length, 1);
      assert.match(String(warnings), /both\/db and the data that applications/);
    });

    it("only counts the secrets that the caller may not see", async () => {
      const keyId = await doomKey("hidden");

      const warnings = String(await warningsAbout(keyId, await userWith("lister", "kms:ListKeys")));

      assert.match(warnings, / 1 secret /);
      assert.doesNotMatch(warnings, /hidden\/db/);
    });

    it("does not warn of a key whose secrets are deleted too", async () => {
      const keyId = await doomKey("retired");
      await node.client.deleteSecret({ secretId: "retired/db" });

      assert.deepEqual(await warningsAbout(keyId), []);
    });
  });

  describe("a leaver's checklist", () => {
    const uses = [
      [
        "Encrypt",
        true,
        (by: HoldfastClient, keyId: string) => by.encrypt({ keyId, plaintext: plaintext() }),
      ],
      [
        "GenerateDataKey",
        true,
        (by: HoldfastClient, keyId: string) => by.generateDataKey({ keyId, numberOfBytes: 32 }),
      ],
      [
        "GenerateDataKeyWithoutPlaintext",
        false,
        (by: HoldfastClient, keyId: string) =>
          by.generateDataKeyWithoutPlaintext({ keyId, numberOfBytes: 32 }),
      ],
    ] as const;

    for (const [name, isListed, use] of uses) {
      it(`${isListed ? "has" : "lacks"} a key with which they called ${name}`, async () => {
        const keyId = `alias/${name}`;
        await node.client.createKey({ aliasName: keyId });
        await use(await userWith(name, `kms:${name}`), keyId);

        const words = ["access", "offboard", `user/${name}`];
        const { stdout } = await runHoldfast(words, { environment: node.environment });

        assert.equal(stdout.includes(`key:${keyId}`), isListed, stdout);
        assert.equal(stdout.includes("they last encrypted with it"), isListed, stdout);
        assert.doesNotMatch(stdout, /access change/);
      });
    }
  });

  describe("someone who may only move a key's ciphertexts to another key", () => {
    const keyId = "alias/moved";
    before(async () => {
      await node.client.createKey({ aliasName: keyId });
      await userWith("mover", "kms:ReEncryptFrom");
      await userWith("reader", "kms:*");
    });

    it("is listed by who-can, with that condition", async () => {
      const { entries } = await node.client.listSecretAccess({ secretId: keyId });
      const conditionsOf = (name: string) =>
        entries.filter(({ principal }) => principal === name).map(({ conditions }) => conditions);

      assert.match(String(conditionsOf("user/mover")), /kms:ReEncryptFrom/);
      assert.deepEqual(conditionsOf("user/reader"), [[]]);
    });

    it("is named when their grant is revoked", async () => {
      await node.client.putKeyGrant({ keyId, holder: "user/mover", level: "decrypt" });

      const { warnings } = await node.client.deleteKeyGrant({ keyId, holder: "user/mover" });

      assert.match(String(warnings), /user\/mover can still decrypt/);
    });
  });
});
