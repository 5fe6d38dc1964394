import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { hex } from "../../../src/base/bytes.ts";
import {
  joinShares,
  proveShare,
  ShareError,
  splitKey,
  type ShareFailure,
} from "../../../src/core/crypto/key-shares.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";

const entropy = numberedEntropy("shares");
const key = SecretKey.take(new Uint8Array(32).fill(9));
const split = () => splitKey(key, { count: 5, threshold: 3 }, entropy);

describe("shares of a key", () => {
  it("give the key back, whichever three of five come together", () => {
    const { source, shares } = split();

    for (const places of [
      [0, 1, 2],
      [4, 2, 0],
      [1, 3, 4],
    ]) {
      const proved = places.map((place) => proveShare(shares[place] ?? "", source));
      using joined = joinShares(proved);
      assert.ok(joined.isSameAs(key));
      assert.deepEqual(
        proved.map(({ place }) => place - 1),
        places,
      );
    }
  });

  it("open a seal of a release that drew its places by lot", () => {
    const source = {
      kind: "shares" as const,
      setId: "842eb615a9ae8838",
      threshold: 2,
      checks: [
        [155, "2a9209bb83cd2ef919345759891fd7ef86b2570e9cc0721d770c179958e398aa"] as const,
        [180, "e4296b12b6f8ff875f083c8fd5664ae34188114b74773184ff0e45c26f5e77bc"] as const,
        [149, "942f6a788ee09a547ec842332e49ec999b6452c52df9fecd61b3b54211dc9768"] as const,
      ].map(([x, digest]) => ({ x, digest: Uint8Array.from(Buffer.from(digest, "hex")) })),
    };
    const shares = [
      "hfshare-AYQuthWprog4AZsAFRY27y1s7PMQevrB22vFoQ1rIhC8aOVmtEyK01nTvEYSXtPI",
      "hfshare-AYQuthWprog4ArQAqI_VhI9tQHtjIdFBQMAtc7WXqEEXCk_DSPZN4EALj027bst_",
      "hfshare-AYQuthWprog4A5UA3RriXlucTZb5exllLCzbNdgBvCv76FL23mKaaPF9B4yOgjUi",
    ].map((text) => proveShare(text, source));
    using sealed = SecretKey.take(Uint8Array.from({ length: 32 }, (_, at) => at * 7));

    for (const missing of shares) {
      using joined = joinShares(shares.filter((share) => share !== missing));
      assert.ok(joined.isSameAs(sealed));
    }
  });

  it("give another key when one is missing", () => {
    const { source, shares } = split();

    using joined = joinShares(shares.slice(0, 2).map((text) => proveShare(text, source)));

    assert.ok(!joined.isSameAs(key));
  });

  it("are told from those of another set, which is named", () => {
    const [one, other] = [split(), split()];

    assert.throws(
      () => proveShare(other.shares[1] ?? "", one.source),
      (error) =>
        failsAs("of_another_set")(error) &&
        error instanceof ShareError &&
        error.message.includes(`Share 2 belongs to set ${other.source.setId}`) &&
        error.message.includes(one.source.setId),
    );
  });

  it("are refused with any character changed, and whatever else is no share", () => {
    const { source, shares } = split();
    const [text = ""] = shares;

    for (let at = 0; at < text.length; at += 1) {
      const changed = text.slice(0, at) + (text[at] === "A" ? "B" : "A") + text.slice(at + 1);
      assert.throws(() => proveShare(changed, source), failsAs("malformed"), `character ${at}`);
    }
    for (const garbage of [
      "",
      "hfshare-",
      `${text}A`,
      text.slice(0, -4),
      "😀",
      hex(key.reveal()),
    ]) {
      assert.throws(() => proveShare(garbage, source), failsAs("malformed"));
    }
  });

  it("are refused by their place when the seal knows another digest of them", () => {
    const { source, shares } = split();
    const checks = source.checks.map((check, place) =>
      place === 3 ? { ...check, digest: new Uint8Array(32) } : check,
    );

    proveShare(shares[2] ?? "", { ...source, checks });

    assert.throws(
      () => proveShare(shares[3] ?? "", { ...source, checks }),
      /^ShareError: Share 4 was altered/,
    );
  });

  it("tell nothing of themselves or of the key in what the seal keeps", () => {
    const { source, shares } = split();
    const kept = source.checks.map(({ digest }) => hex(digest)).join();

    for (const text of shares) {
      const { point } = proveShare(text, source);
      assert.ok(!kept.includes(hex(point.y)));
    }
    assert.ok(!kept.includes(hex(key.reveal())));
  });
});

function failsAs(failure: ShareFailure): (error: unknown) => boolean {
  return (error) => error instanceof ShareError && error.failure === failure;
}
