// Who may use a key directly. The search of authorizations combines these cases at random.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { regionOfKeyIn } from "../../../src/core/services/regions/stand-in.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { allow, outcomeOf, type ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { decryptIn, encryptIn, keyId, openKeyFleet } from "./key-fleet.ts";

const holder = "user/dana";
const everythingBut = (NotAction: string) => ({ Effect: "Allow", NotAction, Resource: "*" });

let regions: ProtectedFleet;
let america: RegionInProcess;
let dana: Principal;
let ciphertext: Uint8Array;
let secretArn: string;

async function open(): Promise<void> {
  ({ regions } = await openKeyFleet());
  ({ america } = regions);
  dana = await regions.user("dana");
  ciphertext = await encryptIn(america);
  secretArn = await regions.create("shop/db", { kmsKeyId: keyId });
}

const grant = (level: "encrypt" | "decrypt", by?: Principal) =>
  america.call("PutKeyGrant", { keyId, holder, level }, by);
const decrypts = (caller: Principal) => outcomeOf(decryptIn(america, ciphertext, caller));
const reads = (caller: Principal) =>
  outcomeOf(america.call("GetSecretValue", { secretId: "shop/db" }, caller));

describe("a grant on a folder", () => {
  beforeEach(open);

  it("opens its secrets' key, but not for a direct call with a secret's context", async () => {
    await america.call("PutGrant", { holder, level: "write", prefix: "shop/" });
    const encryptionContext = new Map([["SecretARN", secretArn]]);
    const request = { keyId, numberOfBytes: 32, encryptionContext };
    const { ciphertextBlob } = await america.call("GenerateDataKey", request);

    assert.equal(await reads(dana), "ok");
    const decryption = america.call("Decrypt", { ciphertextBlob, encryptionContext }, dana);
    await assertRefused(decryption, "access_denied");
    await assertRefused(america.call("GenerateDataKey", request, dana), "access_denied");
  });

  it("does not show the grants on keys, not even to an owner of everything", async () => {
    const lead = await regions.user("lead");
    await america.call("PutGrant", { holder: "user/lead", level: "own", prefix: "*" });
    await grant("decrypt");
    const holdersFor = async (caller?: Principal) =>
      (await america.call("ListGrants", {}, caller)).grants?.map((each) => each.holder).sort();

    assert.deepEqual(await holdersFor(lead), ["user/lead"]);
    assert.deepEqual(await holdersFor(), [holder, "user/lead"]);
  });
});

describe("a policy with a condition on the encryption context", () => {
  beforeEach(open);

  it("judges each side of a ReEncrypt by that side's context", async () => {
    const allowFor = (Action: string, app: string) => ({
      Effect: "Allow",
      Action,
      Resource: "*",
      Condition: { StringEquals: { "kms:EncryptionContext:app": app } },
    });
    const mover = await regions.user(
      "mover",
      allowFor("kms:ReEncryptFrom", "shop"),
      allowFor("kms:ReEncryptTo", "archive"),
    );
    const destinationKeyId = await regions.createKey();
    const move = async (from: string, to: string) => {
      const sourceEncryptionContext = new Map([["app", from]]);
      const { ciphertextBlob = assert.fail() } = await america.call("Encrypt", {
        keyId,
        plaintext: Buffer.from("data"),
        encryptionContext: sourceEncryptionContext,
      });
      const destination = {
        destinationKeyId,
        destinationEncryptionContext: new Map([["app", to]]),
      };
      const request = { ciphertextBlob, sourceEncryptionContext, ...destination };
      return outcomeOf(america.call("ReEncrypt", request, mover));
    };

    assert.equal(await move("shop", "archive"), "ok");
    assert.equal(await move("shop", "shop"), "access_denied");
    assert.equal(await move("archive", "archive"), "access_denied");
  });
});

describe("an administrator who may not read values", () => {
  let administrator: Principal;
  beforeEach(async () => {
    await open();
    administrator = await regions.user("admin", everythingBut("secretsmanager:GetSecretValue"));
  });

  it("may not decrypt", async () => {
    assert.equal(await decrypts(administrator), "access_denied");
  });

  it("may not move a ciphertext under another key", async () => {
    const request = { ciphertextBlob: ciphertext, destinationKeyId: await regions.createKey() };
    await assertRefused(america.call("ReEncrypt", request, administrator), "access_denied");
  });

  it("may encrypt, and may still write a secret under the key", async () => {
    const version = { secretString: "new", clientRequestToken: "0".repeat(32) };
    await america.call("PutSecretValue", { secretId: "shop/db", ...version }, administrator);

    assert.equal(await decryptIn(america, await encryptIn(america, keyId, administrator)), "data");
  });

  it("differs from one whose NotAction leaves reading allowed", async () => {
    assert.equal(await decrypts(await regions.user("reader", everythingBut("iam:*"))), "ok");
  });

  it("is still stopped by a Deny with such a NotAction", async () => {
    const deny = { ...everythingBut("secretsmanager:GetSecretValue"), Effect: "Deny" };
    assert.equal(await decrypts(await regions.user("limited", allow("*"), deny)), "access_denied");
  });
});

describe("a grant on a key", () => {
  beforeEach(open);

  it("at the level encrypt does not decrypt", async () => {
    await grant("encrypt");

    await encryptIn(america, keyId, dana);
    assert.equal(await decrypts(dana), "access_denied");
  });

  it("moves no ciphertext under a key that the holder may not use", async () => {
    await grant("decrypt");
    const moveTo = (destinationKeyId: string) =>
      outcomeOf(america.call("ReEncrypt", { ciphertextBlob: ciphertext, destinationKeyId }, dana));

    assert.equal(await moveTo(keyId), "ok");
    assert.equal(await moveTo(await regions.createKey()), "access_denied");
  });

  it("replaces the holder's earlier one, also with a lower level", async () => {
    await grant("decrypt");
    assert.equal(await decrypts(dana), "ok");

    await grant("encrypt");
    assert.equal(await decrypts(dana), "access_denied");
  });

  it("opens no secret under that key", async () => {
    const reader = await regions.user("reader", allow("secretsmanager:GetSecretValue"));
    await america.call("PutKeyGrant", { keyId, holder: "user/reader", level: "decrypt" });

    assert.equal(await reads(reader), "kms_access_denied");
  });

  it("stays with the key when the alias moves", async () => {
    await grant("decrypt");
    await america.call("UpdateAlias", { aliasName: keyId, targetKeyId: await regions.createKey() });

    assert.equal(await decrypts(dana), "ok");
    await assertRefused(encryptIn(america, keyId, dana), "access_denied");
  });

  it("works in the standby, and is revoked there too", async () => {
    const inEurope = async () => {
      await regions.settle();
      return outcomeOf(decryptIn(regions.europe, ciphertext, dana));
    };
    await grant("decrypt");
    assert.equal(await inEurope(), "ok");

    await america.call("DeleteKeyGrant", { keyId, holder });
    assert.equal(await inEurope(), "access_denied");
  });

  it("stays revoked after a failover that had not received the revocation", async () => {
    await grant("decrypt");
    await regions.settle();
    await america.call("DeleteKeyGrant", { keyId, holder });

    await regions.europe.call("FailOver", { from: america.name });
    await regions.settle();

    assert.equal(await outcomeOf(decryptIn(regions.europe, ciphertext, dana)), "access_denied");
  });

  it("cannot be revoked twice", async () => {
    await assertRefused(america.call("DeleteKeyGrant", { keyId, holder }), "kms_grant_not_found");
  });

  it("is not given by a manager of every folder, nor by its own holder", async () => {
    await america.call("PutGrant", { holder, level: "manage", prefix: "*" });
    await grant("decrypt");

    await assertRefused(grant("decrypt", dana), "access_denied");
  });

  it("is not given to a service token", async () => {
    await america.call("CreateServiceToken", { prefix: "shop/", name: "ci", level: "read" });
    const { principals = [] } = await america.call("ListPrincipals", {});
    const token = principals.find(({ principal }) => principal !== holder)?.principal;

    const call = america.call("PutKeyGrant", { keyId, holder: token, level: "decrypt" });

    await assertRefused(call, "validation_failed");
  });

  it("reports a key policy that excludes its holder", async () => {
    const Principal = { AWS: "arn:aws:iam::000000000000:user/administrator" };
    await america.call("PutKeyPolicy", {
      keyId,
      policy: policyText({ ...allow("kms:*"), Principal }),
    });

    assert.equal((await grant("decrypt")).isBlocked, true);
    assert.equal(await decrypts(dana), "access_denied");
  });

  it("is revoked with a warning if its holder can still decrypt", async () => {
    const policyDocument = policyText(allow("kms:Decrypt"));
    await america.call("PutPolicy", { holder, policyName: "own", policyDocument });
    await grant("decrypt");

    const { warnings = [] } = await america.call("DeleteKeyGrant", { keyId, holder });

    assert.match(warnings.join(), /^user\/dana can still decrypt/);
  });

  it("is shown only to those who may see the key's policy", async () => {
    await grant("decrypt");
    const shownTo = async (caller?: Principal) =>
      (await america.call("DescribeKeyUse", { keyId }, caller)).grants?.length;

    assert.deepEqual([await shownTo(), await shownTo(dana)], [1, 0]);
  });

  it("is in no folder's list of grants", async () => {
    await grant("decrypt");
    assert.deepEqual((await america.call("ListGrants", { prefix: "*" })).grants, []);
  });

  it("is found by who-can, and ended by an offboarding", async () => {
    const whoCan = async () => {
      const { entries = [] } = await america.call("ListSecretAccess", { secretId: keyId });
      return entries.map(({ principal }) => principal);
    };
    await grant("decrypt");
    assert.ok((await whoCan()).includes(holder));

    await america.call("Offboard", { who: holder });
    assert.ok(!(await whoCan()).includes(holder));
  });
});

describe("a key's ARN in the region that a standby stands in for", () => {
  beforeEach(open);

  it("addresses a call that uses the key, but a change only after a takeover", async () => {
    const { europe } = regions;
    await europe.call("SetStandIn", { region: america.name, enabled: true });
    const request = { keyId: `arn:aws:kms:${america.name}:000000000000:${keyId}` };
    const addressedBy = (operation: "Encrypt" | "ScheduleKeyDeletion") =>
      regionOfKeyIn(europe.parts.access.known, operation, request, europe.name);

    assert.equal(addressedBy("Encrypt"), america.name);
    assert.equal(addressedBy("ScheduleKeyDeletion"), undefined);
    await europe.call("FailOver", { from: america.name });
    assert.equal(addressedBy("ScheduleKeyDeletion"), america.name);
  });
});
