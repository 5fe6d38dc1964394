import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { utf8 } from "../../../src/base/bytes.ts";
import { OpenError } from "../../../src/core/crypto/open-error.ts";
import { LinkKeys } from "../../../src/core/crypto/curve-keys.ts";
import {
  decryptRegionBatch,
  regionBatchDigest,
  encryptRegionBatch,
  type BatchAddress,
} from "../../../src/core/crypto/region-batch.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";

const keysOf = (byte: number): LinkKeys => {
  using seed = SecretKey.take(new Uint8Array(32).fill(byte));
  return new LinkKeys(seed);
};
const [here, there, stranger] = [keysOf(1), keysOf(2), keysOf(3)];
const place: BatchAddress = {
  from: { clusterId: "one", region: "us-east-1" },
  to: { clusterId: "two", region: "eu-west-1" },
  sequence: 7,
  previous: Uint8Array.of(1, 2, 3),
};
const content = utf8("hunter2, and more");
const parcel = encryptRegionBatch(
  place,
  { own: here, receiver: there.publicKeys },
  content,
  numberedEntropy("parcel"),
);
const receiving = { own: there, sender: here.publicKeys };

const notOpened = (open: () => unknown): void => {
  assert.throws(open, OpenError);
};

describe("a parcel between regions", () => {
  it("opens for the region it was sealed for, in its place", () => {
    assert.deepEqual(decryptRegionBatch(place, receiving, parcel), content);
    assert.ok(!Buffer.from(parcel.box).includes("hunter2"));
  });

  it("opens in no other place: not again, not out of order, not on the way back", () => {
    const others: readonly BatchAddress[] = [
      { ...place, sequence: 8 },
      { ...place, previous: new Uint8Array() },
      { ...place, from: place.to, to: place.from },
      { ...place, to: { ...place.to, clusterId: "three" } },
      { ...place, from: { ...place.from, region: "us-east-2" } },
    ];
    for (const other of others) notOpened(() => decryptRegionBatch(other, receiving, parcel));
  });

  it("opens for nobody else, and from nobody else", () => {
    notOpened(() => decryptRegionBatch(place, { ...receiving, own: stranger }, parcel));
    notOpened(() =>
      decryptRegionBatch(place, { ...receiving, sender: stranger.publicKeys }, parcel),
    );
    // Its own sender cannot open it either.
    notOpened(() => decryptRegionBatch(place, { own: here, sender: here.publicKeys }, parcel));
  });

  it("opens with no bit of it changed", () => {
    for (const part of ["freshKey", "box", "signature"] as const) {
      for (const at of [0, parcel[part].length >> 1, parcel[part].length - 1]) {
        const changed = Uint8Array.from(parcel[part]);
        changed[at] = (changed[at] ?? 0) ^ 1;
        notOpened(() => decryptRegionBatch(place, receiving, { ...parcel, [part]: changed }));
      }
      notOpened(() =>
        decryptRegionBatch(place, receiving, { ...parcel, [part]: new Uint8Array() }),
      );
    }
  });

  it("is sealed for no key that would give everybody the same secret", () => {
    const receiver = { ...there.publicKeys, agreement: new Uint8Array(32) };
    const entropy = numberedEntropy("small order");
    notOpened(() => encryptRegionBatch(place, { own: here, receiver }, content, entropy));
  });

  it("has a digest of its own, whatever its signature", () => {
    const resigned = { ...parcel, signature: new Uint8Array(64) };
    const next = { ...place, sequence: 8 };

    assert.deepEqual(regionBatchDigest(place, resigned), regionBatchDigest(place, parcel));
    assert.notDeepEqual(regionBatchDigest(next, parcel), regionBatchDigest(place, parcel));
  });

  it("is made with keys that cannot be printed", () => {
    assert.equal(JSON.stringify({ here }), '{"here":"[region keys]"}');
  });
});
