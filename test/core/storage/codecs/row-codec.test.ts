import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { SecretRecord } from "../../../../src/core/secrets/secret.ts";
import { decodeSecret, encodeSecret } from "../../../../src/core/storage/codecs/row-codec.ts";
import { fullSecret } from "../example-records.ts";
import { rotation as example } from "../example-rotations.ts";

describe("encodeSecret", () => {
  it("writes versions down as they are now, whatever they were encoded as before", () => {
    encodeSecret(fullSecret);
    const [version] = fullSecret.versions.values();
    assert.ok(version !== undefined);
    const changed = { ...version, accessedDay: 20_000 };
    const versions = new Map([...fullSecret.versions, ["other", version], ["read", changed]]);

    const secret = { ...fullSecret, versions };

    assert.deepEqual(encodeSecret(secret), encodeSecret(withFreshVersions(secret)));
  });
});

describe("decodeSecret", () => {
  it("gives a record that holds on to none of the bytes that it was read from", () => {
    const read = Buffer.from(encodeSecret({ ...fullSecret, rotation: example }));

    const { versions, rotation } = decodeSecret(read);

    const kept = [...versions.values()].map(({ fingerprint }) => fingerprint);
    for (const bytes of [...kept, rotation?.principal]) {
      assert.ok(bytes !== undefined && bytes.length > 0);
      assert.notEqual(bytes.buffer, read.buffer);
    }
  });
});

function withFreshVersions(secret: SecretRecord): SecretRecord {
  const versions = [...secret.versions].map(([id, version]) => [id, { ...version }] as const);
  return { ...secret, versions: new Map(versions) };
}
