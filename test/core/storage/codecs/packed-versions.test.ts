import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { storedSecretArn } from "../../../../src/base/arn.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import type { SecretRecord, VersionRecord, Versions } from "../../../../src/core/secrets/secret.ts";
import { addedVersions, keyRefsOf, withVersion } from "../../../../src/core/secrets/versions.ts";
import { packed, PackedVersions } from "../../../../src/core/storage/codecs/packed-versions.ts";
import { decodeStoredSecret, encodeSecret } from "../../../../src/core/storage/codecs/row-codec.ts";

// They stand within each other, in key references, in fingerprints and in the tags of fields.
const ids = ["a", "aa", "ab", "ba", "key", "#1", "Z", "ä", "x".repeat(200)];
const anyVersion = fc.tuple(
  fc.constantFrom(...ids),
  fc.record(
    {
      createdAt: fc.nat().map(epochMs),
      keyRef: fc.constantFrom("key#1", "key#1", "key#1", "key#1", "key#2"),
      fingerprint: fc.constantFrom(...ids).map((id) => new TextEncoder().encode(id)),
      accessedDay: fc.nat(),
    },
    { requiredKeys: ["createdAt", "keyRef", "fingerprint"], noNullPrototype: true },
  ),
);
const enough = fc.uniqueArray(anyVersion, { minLength: 4, selector: ([id]) => id });

function secretWith(versions: Versions): SecretRecord {
  return {
    name: "db",
    arn: storedSecretArn("arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf"),
    order: 1,
    createdAt: epochMs(1),
    changedAt: epochMs(2),
    description: "ZZZ",
    type: undefined,
    kmsKeyId: undefined,
    tags: [{ key: "team", value: "a" }],
    deletion: undefined,
    versions,
    labels: new Map([["AWSCURRENT", "a"]]),
    accessedDay: 3,
  };
}

function assertAlike(versions: Versions, map: ReadonlyMap<string, VersionRecord>): void {
  assert.ok(versions instanceof PackedVersions);
  assert.equal(versions.size, map.size);
  assert.deepEqual([...versions], [...map]);
  assert.deepEqual([...versions.keys(), ...versions.values()], [...map.keys(), ...map.values()]);
  assert.deepEqual(keyRefsOf(versions), keyRefsOf(map));
  for (const id of [...ids, "", "b"]) {
    assert.deepEqual([versions.get(id), versions.has(id)], [map.get(id), map.has(id)], id);
  }
  // Each as the first that is asked for.
  for (const id of ids) assert.deepEqual(packed(map).get(id), map.get(id), id);
  assert.deepEqual(encodeSecret(secretWith(versions)), encodeSecret(secretWith(map)));
}

describe("packed versions", () => {
  it("are what a map is after the same changes, and leave their forerunners alone", async () => {
    await fc.assert(
      fc.property(enough, fc.array(anyVersion), (first, changes) => {
        const map = new Map(first);
        const original = packed(map);
        let versions = original;
        for (const [id, version] of changes) {
          versions = withVersion(versions, id, version);
          assertAlike(versions, map.set(id, version));
        }
        assertAlike(original, new Map(first));
      }),
      { seed: 1, numRuns: 500 },
    );
  });

  it("come out of a stored row, with all that stands before and behind them", async () => {
    await fc.assert(
      fc.property(enough, (all) => {
        const versions = new Map(all);
        const found = decodeStoredSecret(encodeSecret(secretWith(versions)));
        assertAlike(found.versions, versions);
        assert.deepEqual({ ...found, versions }, secretWith(versions));
      }),
      { seed: 1 },
    );
  });
});

describe("addedVersions", () => {
  it("finds the same IDs among packed versions as in a map", async () => {
    await fc.assert(
      fc.property(enough, fc.array(anyVersion, { maxLength: 3 }), (versions, changes) => {
        const former = packed(new Map(versions));
        const changed = changes.reduce((all, [id, each]) => withVersion(all, id, each), former);
        const expected = [...new Set(changes.map(([id]) => id))].filter((id) => !former.has(id));

        assert.deepEqual(addedVersions(former, changed), expected);
      }),
      { seed: 1 },
    );
  });
});
