import assert from "node:assert/strict";
import { inspect } from "node:util";
import { describe, it } from "mocha";
import { storedSecretArn } from "../../../src/base/arn.ts";
import { textOf, utf8 } from "../../../src/base/bytes.ts";
import { clusterId, epochMs } from "../../../src/base/ids.ts";
import { Plaintext } from "../../../src/base/plaintext.ts";
import type { SealedMaterial } from "../../../src/core/crypto/key-material.ts";
import type { Keyring, ValueHome } from "../../../src/core/crypto/keyring.ts";
import { createKeyring, openKeyring } from "../../../src/core/crypto/open-keyring.ts";
import { OpenError } from "../../../src/core/crypto/open-error.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";

const home = { clusterId: clusterId("cluster-1"), region: "us-east-1" };
const db: ValueHome = {
  arn: storedSecretArn("arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf"),
  versionId: "11111111-2222-4333-8444-555555555555",
  kind: "string",
};
const other = { ...db, versionId: db.versionId.replace("1", "2") };

function keyring(seed = "a", region = home.region): Keyring {
  const entropy = numberedEntropy(seed);
  const unsealKey = SecretKey.take(new Uint8Array(32).fill(1));
  const place = { ...home, region };
  const record = createKeyring({ ...place, unsealKey, now: epochMs(1), entropy });
  return openKeyring({ ...place, unsealKey, record, entropy });
}

const hunter2 = (): Plaintext => Plaintext.take(utf8("hunter2"));

function opens(ring: Keyring, sealed: ReturnType<Keyring["sealValue"]>, under?: SealedMaterial) {
  using opened = ring.openValue(db, sealed, under);
  return textOf(opened.reveal());
}

describe("key material", () => {
  it("seals values that it opens, and names itself in them", () => {
    const ring = keyring();
    const key = ring.drawMaterial("k1", 3);

    const sealed = ring.sealValue(db, hunter2(), key);

    assert.equal(sealed.keyRef, "k1#3");
    assert.equal(opens(ring, sealed, key), "hunter2");
    assert.equal(ring.isFirst("k1#3"), false);
  });

  it("opens nothing that another key or another version sealed, whatever it is called", () => {
    const ring = keyring();
    const [one, next, stranger] = [
      ring.drawMaterial("k1", 1),
      ring.drawMaterial("k1", 2),
      ring.drawMaterial("k2", 1),
    ];
    const sealed = ring.sealValue(db, hunter2(), one);
    const inThePlaceOfOne = (others: SealedMaterial): SealedMaterial => ({
      ...one,
      sealedMaterial: others.sealedMaterial,
    });

    for (const key of [
      undefined,
      next,
      stranger,
      inThePlaceOfOne(next),
      inThePlaceOfOne(stranger),
    ]) {
      assert.throws(() => opens(ring, sealed, key), OpenError);
    }
  });

  it("does not open in another region", () => {
    const key = keyring().drawMaterial("k1", 1);
    // The same root key, drawn from the same chance.
    const elsewhere = keyring("a", "eu-west-1");

    assert.throws(() => elsewhere.sealValue(db, hunter2(), key), OpenError);
  });

  it("is never printed", () => {
    const ring = keyring();

    assert.equal(inspect(ring), "[keyring]");
  });
});

describe("Keyring.rewrapDataKey", () => {
  it("puts a data key under another key, and the value stays as it is", () => {
    const ring = keyring();
    const [from, to] = [ring.drawMaterial("k1", 1), ring.drawMaterial("k2", 1)];
    const before = ring.sealValue(db, hunter2(), from);

    const { keyRef, sealedDataKey } = ring.rewrapDataKey(db, before.sealedDataKey, { from, to });
    const after = { ...before, keyRef, sealedDataKey };

    assert.equal(keyRef, "k2#1");
    assert.equal(opens(ring, after, to), "hunter2");
    assert.throws(() => opens(ring, after, from), OpenError);
  });

  it("takes a data key from the default key and gives it back", () => {
    const ring = keyring();
    const to = ring.drawMaterial("k1", 1);
    const before = ring.sealValue(db, hunter2());
    const first = { keyId: ring.defaultKeyId, version: 1, sealedMaterial: new Uint8Array() };

    const away = ring.rewrapDataKey(db, before.sealedDataKey, { from: undefined, to });
    const back = ring.rewrapDataKey(db, away.sealedDataKey, { from: to, to: first });

    assert.equal(back.keyRef, before.keyRef);
    assert.equal(opens(ring, { ...before, ...back }), "hunter2");
  });

  it("refuses the data key of another version", () => {
    const ring = keyring();
    const key = ring.drawMaterial("k1", 1);
    const { sealedDataKey } = ring.sealValue(other, hunter2(), key);

    assert.throws(() => ring.rewrapDataKey(db, sealedDataKey, { from: key, to: key }), OpenError);
  });
});
