import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { hex, utf8 } from "../../../src/base/bytes.ts";
import { clusterId, epochMs } from "../../../src/base/ids.ts";
import { KeyringError, type KeyringFailure } from "../../../src/core/crypto/keyring-fields.ts";
import {
  createKeyring,
  openKeyring,
  openRootKey,
  resealRootKey,
} from "../../../src/core/crypto/open-keyring.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";

const home = { clusterId: clusterId("cluster-1"), region: "us-east-1" };
const entropy = numberedEntropy("root seal");
const [old, next] = [1, 2].map(keyOf) as [SecretKey, SecretKey];
const passphrase = { kind: "passphrase", salt: utf8("salt"), costLog2: 17 } as const;

describe("resealRootKey", () => {
  it("keeps the root key and everything below it, under the new unseal key only", () => {
    const record = keyring();
    const seal = resealRootKey({ ...change(), record });
    const token = openKeyring({ ...home, unsealKey: old, record, entropy }).sealPageToken(
      utf8("7"),
    );

    using opened = openKeyring({
      ...home,
      unsealKey: next,
      record: { ...record, ...seal },
      entropy,
    });

    assert.deepEqual(opened.openPageToken(token), utf8("7"));
    assert.deepEqual(seal.source, passphrase);
    assert.notEqual(seal.sealId, record.sealId);
    assert.throws(() => openRootKey(seal, { home, unsealKey: old }), failsAs("wrong_unseal_key"));
  });

  it("is of no use to who has not the key of the seal that is there", () => {
    const record = keyring();

    const without = { ...change(), record, currentKey: next };

    assert.throws(() => resealRootKey(without), failsAs("wrong_unseal_key"));
  });

  it("makes a seal that opens in its own region only", () => {
    const seal = resealRootKey({ ...change(), record: keyring() });
    const elsewhere = { home: { ...home, region: "eu-west-1" }, unsealKey: next };

    assert.throws(() => openRootKey(seal, elsewhere), failsAs("damaged_record"));
  });

  it("has neither key in what it gives", () => {
    const seal = resealRootKey({ ...change(), record: keyring() });
    const given = hex(seal.sealedRootKey) + hex(seal.unsealCommitment);

    using rootKey = openRootKey(seal, { home, unsealKey: next });

    for (const key of [rootKey, old, next]) assert.ok(!given.includes(hex(key.reveal())));
  });
});

function keyring() {
  return createKeyring({ ...home, unsealKey: old, now: epochMs(1), entropy });
}

function change() {
  return { home, currentKey: old, nextKey: next, source: passphrase, entropy };
}

function keyOf(byte: number): SecretKey {
  return SecretKey.take(new Uint8Array(32).fill(byte));
}

function failsAs(failure: KeyringFailure): (error: unknown) => boolean {
  return (error) => error instanceof KeyringError && error.failure === failure;
}
