import assert from "node:assert/strict";
import { inspect } from "node:util";
import { describe, it } from "mocha";
import { storedSecretArn } from "../../../src/base/arn.ts";
import { hasSameBytes, hex, textOf, utf8 } from "../../../src/base/bytes.ts";
import { clusterId, epochMs } from "../../../src/base/ids.ts";
import { Plaintext } from "../../../src/base/plaintext.ts";
import type { Keyring, ValueHome } from "../../../src/core/crypto/keyring.ts";
import { createKeyring, openKeyring } from "../../../src/core/crypto/open-keyring.ts";
import { OpenError } from "../../../src/core/crypto/open-error.ts";
import { keyRefOf } from "../../../src/core/crypto/sealed-blob.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { goldenAccessKey, goldenKeyring, goldenValue } from "./fixtures/hfv1-keyring.ts";
import { creation, flipped, home, keyring, opening, unseal } from "./made-keyring.ts";

const db: ValueHome = {
  arn: storedSecretArn("arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf"),
  versionId: "11111111-2222-4333-8444-555555555555",
  kind: "string",
};
const changedHomes: Record<string, ValueHome> = {
  "another secret": { ...db, arn: storedSecretArn(`${db.arn.slice(0, -1)}g`) },
  "another version": { ...db, versionId: db.versionId.replace("1", "2") },
  "the other kind": { ...db, kind: "binary" },
};

describe("Keyring.sealValue and openValue", () => {
  it("give back the value", () => {
    const ring = keyring();

    for (const text of ["hunter2", "", "x".repeat(65_536)]) {
      using opened = ring.openValue(db, ring.sealValue(db, plaintext(text)));
      assert.equal(textOf(opened.reveal()), text);
    }
  });

  it("open a value again and again, and never one that was changed or sealed anew since", () => {
    const ring = keyring();
    const sealed = ring.sealValue(db, plaintext("hunter2"));
    const shown = (version: typeof sealed): string | undefined => {
      using opened = ring.openValue(db, version);
      return textOf(opened.reveal());
    };

    assert.deepEqual([shown(sealed), shown(sealed)], ["hunter2", "hunter2"]);
    for (const part of ["sealedValue", "sealedDataKey"] as const) {
      for (const at of sealed[part].keys()) {
        const changed = Uint8Array.from(sealed[part]);
        changed[at] = (changed[at] ?? 0) ^ 1;
        assert.throws(() => shown({ ...sealed, [part]: changed }), OpenError, `${part} ${at}`);
      }
    }
    const anew = ring.sealValue(db, plaintext("hunter3"));
    assert.deepEqual([shown(anew), shown(sealed)], ["hunter3", "hunter2"]);
    assert.throws(() => shown({ ...sealed, sealedDataKey: anew.sealedDataKey }), OpenError);
  });

  it("give back the value of the version with the longest names that are legal", () => {
    const identifier = "r".repeat(64);
    const region = { clusterId: clusterId(identifier), region: identifier };
    const record = createKeyring({ ...region, ...creation() });
    const ring = openKeyring({
      ...region,
      unsealKey: unseal(),
      record,
      entropy: opening().entropy,
    });
    const prefix = `arn:aws:secretsmanager:${identifier}:000000000000:secret:`;
    const longest: ValueHome = {
      arn: storedSecretArn(`${prefix}${"n".repeat(512)}-AbCdEf`),
      versionId: "😀".repeat(64),
      kind: "binary",
    };

    using opened = ring.openValue(longest, ring.sealValue(longest, plaintext("hunter2")));

    assert.equal(textOf(opened.reveal()), "hunter2");
    const other = { ...longest, versionId: `${"😀".repeat(63)}😁` };
    assert.throws(() => ring.openValue(other, ring.sealValue(longest, plaintext("x"))), OpenError);
  });

  it("name the version of the default key in the value, in its data key and beside them", () => {
    const ring = keyring();

    const { keyRef, sealedValue, sealedDataKey } = ring.sealValue(db, plaintext("hunter2"));

    assert.equal(keyRef, `${ring.defaultKeyId}#1`);
    assert.equal(keyRefOf(sealedValue), keyRef);
    assert.equal(keyRefOf(sealedDataKey), keyRef);
  });

  it("hide the length of short values", () => {
    const ring = keyring();

    const lengths = ["", "a", "x".repeat(60)].map(
      (text) => ring.sealValue(db, plaintext(text)).sealedValue.length,
    );

    assert.equal(new Set(lengths).size, 1);
  });

  it("use a fresh data key each time", () => {
    const ring = keyring();
    const one = ring.sealValue(db, plaintext("hunter2"));
    const other = ring.sealValue(db, plaintext("hunter2"));

    const mixed = { sealedValue: one.sealedValue, sealedDataKey: other.sealedDataKey };

    assert.throws(() => ring.openValue(db, mixed), OpenError);
  });

  for (const [name, elsewhere] of Object.entries(changedHomes)) {
    it(`refuse a value that was sealed for ${name}`, () => {
      const ring = keyring();
      const sealed = ring.sealValue(elsewhere, plaintext("hunter2"));

      assert.throws(() => ring.openValue(db, sealed), OpenError);
    });
  }

  for (const [name, other] of Object.entries(changedHomes)) {
    it(`open nothing for ${name} with what they remember of a value`, () => {
      const ring = keyring();
      const sealed = ring.sealValue(db, plaintext("hunter2"));
      ring.openValue(db, sealed);

      assert.throws(() => ring.openValue(other, sealed), OpenError);
    });
  }

  it("refuse a value of another version together with its own data key", () => {
    const ring = keyring();
    const ours = ring.sealValue(db, plaintext("hunter2"));
    const theirs = ring.sealValue({ ...db, versionId: "v2".repeat(16) }, plaintext("swordfish"));

    const values = { sealedValue: theirs.sealedValue, sealedDataKey: ours.sealedDataKey };
    const dataKeys = { sealedValue: ours.sealedValue, sealedDataKey: theirs.sealedDataKey };

    assert.throws(() => ring.openValue(db, values), OpenError);
    assert.throws(() => ring.openValue(db, dataKeys), OpenError);
  });

  it("refuse what another cluster or another region sealed with the same keys", () => {
    const sealed = keyring().sealValue(db, plaintext("hunter2"));
    const others = [
      { ...home, clusterId: clusterId("cluster-2") },
      { ...home, region: "eu-west-1" },
    ];

    for (const other of others) {
      const record = createKeyring({ ...other, ...creation() });
      const theirs = openKeyring({ ...other, ...opening(), record });
      assert.throws(() => theirs.openValue(db, sealed), OpenError);
    }
  });

  it("refuse bytes that are no blob, and name an unknown key", () => {
    const ring = keyring();
    const sealed = ring.sealValue(db, plaintext("hunter2"));
    const unknownKey = Uint8Array.from(sealed.sealedDataKey);
    unknownKey[6] = "z".charCodeAt(0);

    for (const sealedDataKey of [unknownKey, new Uint8Array(0), utf8("HFV1")]) {
      assert.throws(() => ring.openValue(db, { ...sealed, sealedDataKey }), OpenError);
    }
    const noValue = { ...sealed, sealedValue: new Uint8Array(0) };
    assert.throws(() => ring.openValue(db, noValue), OpenError);
  });

  it("take the longest names that there are", () => {
    const ring = keyring();
    const arn = storedSecretArn(
      `arn:aws:secretsmanager:us-east-1:000000000000:secret:${"n".repeat(512)}-AbCdEf`,
    );
    // A token has up to 64 characters of up to three bytes.
    const long: ValueHome = { arn, versionId: "語".repeat(64), kind: "binary" };

    using opened = ring.openValue(long, ring.sealValue(long, plaintext("hunter2")));

    assert.equal(textOf(opened.reveal()), "hunter2");
  });

  it("leave the plaintext to the caller", () => {
    const value = plaintext("hunter2");

    keyring().sealValue(db, value);

    assert.equal(textOf(value.reveal()), "hunter2");
  });
});

describe("Keyring.fingerprint", () => {
  const retry = { name: "db", versionId: db.versionId, kind: "string" } as const;

  it("is the same for a retry, on every node that opened the keyring", () => {
    const one = keyring().fingerprint(retry, plaintext("hunter2"));
    const other = keyring().fingerprint(retry, plaintext("hunter2"));

    assert.equal(one.length, 32);
    assert.ok(hasSameBytes(one, other));
  });

  it("differs in value, name, version and kind", () => {
    const ring = keyring();
    const digests = [
      ring.fingerprint(retry, plaintext("hunter2")),
      ring.fingerprint(retry, plaintext("hunter3")),
      ring.fingerprint({ ...retry, name: "other" }, plaintext("hunter2")),
      ring.fingerprint({ ...retry, versionId: "other" }, plaintext("hunter2")),
      ring.fingerprint({ ...retry, kind: "binary" }, plaintext("hunter2")),
    ].map(hex);

    assert.equal(new Set(digests).size, digests.length);
  });

  it("differs between regions, because each has a key of its own", () => {
    const other = openKeyring({
      ...home,
      ...opening(),
      record: createKeyring({ ...home, ...creation("another draw") }),
    });

    const here = keyring().fingerprint(retry, plaintext("hunter2"));
    const there = other.fingerprint(retry, plaintext("hunter2"));

    assert.ok(!hasSameBytes(here, there));
  });
});

describe("Keyring.sealAccessKey and openAccessKey", () => {
  const alices = { id: "HFKAONE", principal: "user/alice" };

  it("give back the secret of an access key, for that key, that principal and that region", () => {
    const sealed = keyring().sealAccessKey(alices, plaintext("secret"));
    const other = { ...home, region: "eu-west-1" };
    const theirs = createKeyring({ ...other, ...creation() });
    const elsewhere = openKeyring({ ...other, ...opening(), record: theirs });

    assert.equal(textOf(keyring().openAccessKey(alices, sealed).reveal()), "secret");
    for (const change of [{ id: "HFKATWO" }, { principal: "user/bob" }, { principal: undefined }]) {
      const moved = { ...alices, ...change };
      assert.throws(() => keyring().openAccessKey(moved, sealed), OpenError);
    }
    assert.throws(() => elsewhere.openAccessKey(alices, sealed), OpenError);
  });

  it("open what an earlier release sealed for anybody, until it is bound to its principal", () => {
    using ring = golden();
    const { id, secretAccessKey, sealedSecret } = goldenAccessKey;
    const shown = (principal: string, sealed: Uint8Array) =>
      textOf(ring.openAccessKey({ id, principal }, sealed).reveal());
    assert.equal(shown("user/alice", sealedSecret), secretAccessKey);

    const bound = ring.bindAccessKey({ id, principal: "user/alice" }, sealedSecret);

    assert.ok(bound !== undefined);
    assert.equal(shown("user/alice", bound), secretAccessKey);
    assert.throws(() => shown("user/bob", bound), OpenError);
    assert.equal(ring.bindAccessKey({ id, principal: "user/alice" }, bound), undefined);
    assert.equal(ring.bindAccessKey({ id, principal: "user/bob" }, bound), undefined);
  });
});

describe("Keyring.sealPageToken and openPageToken", () => {
  it("give back the content in characters that survive a URL", () => {
    const ring = keyring();

    const token = ring.sealPageToken(utf8("go on at 17"));

    assert.match(token, /^[A-Za-z0-9_-]+$/);
    assert.equal(textOf(ring.openPageToken(token)), "go on at 17");
  });

  it("refuse a token with any character changed, added or taken away", () => {
    const ring = keyring();
    const token = ring.sealPageToken(utf8("go on at 17"));

    for (let at = 0; at < token.length; at += 1) {
      const changed = token[at] === "A" ? "B" : "A";
      const altered = token.slice(0, at) + changed + token.slice(at + 1);
      assert.throws(() => ring.openPageToken(altered), OpenError, `character ${at}`);
    }
    for (const altered of [`${token}A`, token.slice(0, -1), `${token}=`, ` ${token}`, "", "é"]) {
      assert.throws(() => ring.openPageToken(altered), OpenError);
    }
  });
});

describe("the formats of the keyring", () => {
  it("still open, value and fingerprint too, what was sealed when they were made", () => {
    const { arn, name, versionId, kind } = goldenValue;

    using ring = golden();
    using opened = ring.openValue({ arn: storedSecretArn(arn), versionId, kind }, goldenValue);
    const fingerprint = ring.fingerprint({ name, versionId, kind }, opened);

    assert.equal(textOf(opened.reveal()), goldenValue.plaintext);
    assert.equal(hex(fingerprint), hex(goldenValue.fingerprint));
  });
});

describe("an open Keyring", () => {
  it("cannot be printed", () => {
    const ring = keyring();

    const printed = inspect(ring, { depth: Infinity, showHidden: true }) + JSON.stringify({ ring });

    assert.equal(printed, `[keyring]{"ring":"[keyring]"}`);
  });

  it("does nothing more once it was disposed of", () => {
    const ring = keyring();
    const sealed = ring.sealValue(db, plaintext("hunter2"));
    const token = ring.sealPageToken(utf8("x"));

    ring[Symbol.dispose]();

    assert.throws(() => ring.sealValue(db, plaintext("hunter2")), /a wiped key is not used/);
    assert.throws(() => ring.openValue(db, sealed), /a wiped key is not used/);
    assert.throws(() => ring.openPageToken(token), /a wiped key is not used/);
  });

  it("prints nothing of a value or a key in its errors", () => {
    const ring = keyring();
    const sealed = ring.sealValue(db, plaintext("hunter2"));
    const damaged = { ...sealed, sealedValue: flipped(sealed.sealedValue) };

    assert.throws(
      () => ring.openValue(db, damaged),
      (error) => {
        const printed = inspect(error, { depth: Infinity, showHidden: true });
        return error instanceof OpenError && !printed.includes("hunter2");
      },
    );
  });
});

function golden(): Keyring {
  const { createdAt, keyId, sealedMaterial, unsealKeyHex, ...fields } = goldenKeyring;
  const at = epochMs(createdAt);
  const versions = [{ version: 1, createdAt: at, sealedMaterial }];
  return openKeyring({
    ...opening(),
    clusterId: clusterId(fields.clusterId),
    region: fields.region,
    unsealKey: SecretKey.take(Uint8Array.from(Buffer.from(unsealKeyHex, "hex"))),
    record: { ...fields, defaultKey: { keyId, createdAt: at, versions } },
  });
}

function plaintext(text: string): Plaintext {
  return Plaintext.take(utf8(text));
}
