import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { hex } from "../../../src/base/bytes.ts";
import { clusterId } from "../../../src/base/ids.ts";
import {
  KeyringError,
  type KeyringFailure,
  type KeyringFields,
} from "../../../src/core/crypto/keyring-fields.ts";
import type { Keyring } from "../../../src/core/crypto/keyring.ts";
import { createKeyring, openKeyring } from "../../../src/core/crypto/open-keyring.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import type { KeyringRecord } from "../../../src/core/keys/keyring-record.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";
import { creation, flipped, home, opening, unseal } from "./made-keyring.ts";

describe("createKeyring and openKeyring", () => {
  it("make a record of the shape that the replicated state holds", () => {
    const record: KeyringRecord = createKeyring({ ...home, ...creation() });

    assert.equal(record.defaultKey.createdAt, 1_000);
    assert.deepEqual(
      record.defaultKey.versions.map(({ version }) => version),
      [1],
    );
  });

  it("leave the unseal key to the caller", () => {
    const unsealKey = unseal();

    const record = createKeyring({ ...home, ...creation(), unsealKey });
    using ring = openKeyring({ ...home, ...opening(), unsealKey, record });

    assert.ok(ring.defaultKeyId.length > 0);
    assert.ok(unsealKey.reveal().every((byte) => byte === 9));
  });

  it("tell a wrong unseal key from a damaged record", () => {
    const record = createKeyring({ ...home, ...creation() });
    const wrong = SecretKey.take(new Uint8Array(32).fill(8));

    const open = (): Keyring => openKeyring({ ...home, ...opening(), unsealKey: wrong, record });

    assert.throws(open, failsAs("wrong_unseal_key"));
  });

  const record = createKeyring({ ...home, ...creation() });
  const damage: Record<string, KeyringFields> = {
    "a root key": { ...record, sealedRootKey: flipped(record.sealedRootKey) },
    "a fingerprint key": { ...record, sealedFingerprintKey: flipped(record.sealedFingerprintKey) },
    "a page token key": { ...record, sealedPageTokenKey: flipped(record.sealedPageTokenKey) },
    "keys that changed places": {
      ...record,
      sealedFingerprintKey: record.sealedPageTokenKey,
      sealedPageTokenKey: record.sealedFingerprintKey,
    },
    "key material": withVersions(
      record.defaultKey.versions.map((version) => ({
        ...version,
        sealedMaterial: flipped(version.sealedMaterial),
      })),
    ),
    "a renumbered key version": withVersions(
      record.defaultKey.versions.map((version) => ({ ...version, version: 2 })),
    ),
    "no key version": withVersions([]),
    "a renamed key": { ...record, defaultKey: { ...record.defaultKey, keyId: "other" } },
    "a commitment cut short": { ...record, unsealCommitment: record.unsealCommitment.slice(1) },
  };
  for (const [name, damaged] of Object.entries(damage)) {
    it(`call ${name} a damaged record`, () => {
      const open = (): Keyring => openKeyring({ ...home, ...opening(), record: damaged });

      assert.throws(open, failsAs("damaged_record"));
    });
  }

  it("open a record only in the cluster and the region it was made for", () => {
    const others = [
      { ...home, clusterId: clusterId("cluster-2") },
      { ...home, region: "eu-west-1" },
    ];

    for (const other of others) {
      const open = (): Keyring => openKeyring({ ...other, ...opening(), record });
      assert.throws(open, failsAs("damaged_record"));
    }
  });

  it("hold no key in the clear", () => {
    const entropy = numberedEntropy("keys");
    const drawn: string[] = [];
    const watched = {
      ...entropy,
      bytes: (count: number) => {
        const bytes = entropy.bytes(count);
        if (count === 32) drawn.push(hex(bytes));
        return bytes;
      },
    };

    const made = createKeyring({ ...home, ...creation(), entropy: watched });

    // Salts are 32 bytes too, and are in the record; the keys are the draws that are not.
    const written = [
      made.sealedRootKey,
      made.sealedFingerprintKey,
      made.sealedPageTokenKey,
      ...made.defaultKey.versions.map(({ sealedMaterial }) => sealedMaterial),
    ].map(hex);
    const inTheClear = drawn.filter((bytes) => written.some((blob) => blob.includes(bytes)));
    assert.equal(drawn.length, 8);
    assert.equal(inTheClear.length, 4);
  });
});

function withVersions(versions: KeyringFields["defaultKey"]["versions"]): KeyringFields {
  const record = createKeyring({ ...home, ...creation() });
  return { ...record, defaultKey: { ...record.defaultKey, versions } };
}

function failsAs(failure: KeyringFailure): (error: unknown) => boolean {
  return (error) => error instanceof KeyringError && error.failure === failure;
}
