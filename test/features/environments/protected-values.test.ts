// Which changes of includes a protected environment rejects, and which additions can be taken back.
import assert from "node:assert/strict";

import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { define, openShop, put, times, type Shop } from "./shop.ts";

const remove = (name: string): SecretChange => ({ name, action: "delete" });
const include = (...folders: string[]) => define("dev/", { include: folders });
const minute = 60_000;

describe("the values of a protected environment", () => {
  let shop: Shop;

  /** Each write has a time of its own. */
  function write(...changes: SecretChange[]) {
    shop.clock.advance(1);
    return shop.store(...changes);
  }
  function override(...changes: SecretChange[]) {
    shop.clock.advance(1);
    return shop.batch({ changes, overrideProtection: true });
  }
  const assertStopped = (...changes: SecretChange[]) =>
    assertRefused(write(...changes), "environment_protected");

  beforeEach(async () => {
    shop = await openShop();
    await write(put("qa/HOST"), put("lib/TZ"), include("shared/"));
    await write(put("dev/EARLY"));
    shop.clock.advance(1);
    await shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: true });
  });

  describe("under a change of includes", () => {
    it("are not replaced by those of a further include", async () => {
      await assert.rejects(write(include("shared/", "qa/")), /HOST would get another folder's/);
    });

    it("are not replaced by those of another include", () => assertStopped(include("qa/")));

    it("are not replaced by a secret that the same batch writes there", () =>
      assertStopped(include("shared/", "lib/"), put("lib/HOST")));

    it("are not replaced by the secrets of a nested environment that ends", async () => {
      await write(define("dev/EU/"), put("dev/EU/HOST"), put("shared/EU_HOST"));
      await assertStopped(remove("dev/EU/.environment"));
    });

    it("may get further variables, and an include that they override", async () => {
      await assert.doesNotReject(write(include("qa/", "shared/", "lib/")));
    });

    it("may be set by the same batch", async () => {
      await assert.doesNotReject(write(include("shared/", "qa/"), put("dev/HOST")));
    });
  });

  describe("that were added", () => {
    for (const [what, addition, undoing] of [
      ["a variable", put("dev/NEW"), remove("dev/NEW")],
      ["an inherited variable", put("shared/NEW"), remove("shared/NEW")],
      ["an include", include("shared/", "lib/"), include("shared/")],
    ] as const) {
      it(`lose ${what} without an override for an hour`, async () => {
        await write(structuredClone(addition));
        await write(put("dev/OTHER"));
        shop.clock.advance(59 * minute);
        await assert.doesNotReject(write(structuredClone(undoing)));
      });

      it(`keep ${what} after an hour`, async () => {
        await write(structuredClone(addition));
        shop.clock.advance(60 * minute);
        await assertStopped(structuredClone(undoing));
      });
    }

    it("lose a variable that was added a second time", async () => {
      await write(put("dev/NEW"));
      await write(remove("dev/NEW"));
      await write(put("dev/NEW", "again", { restore: true }));
      await assert.doesNotReject(write(remove("dev/NEW")));
    });

    it("keep a variable that is older than the protection", () =>
      assertStopped(remove("dev/EARLY")));

    it("keep a variable that has changed since", async () => {
      await write(put("dev/NEW"));
      await write(put("dev/NEW", "corrected"));
      await assertStopped(remove("dev/NEW"));
    });

    it("keep a part of an import", async () => {
      await write(put("dev/A"), put("dev/B"));
      await assertStopped(remove("dev/A"));
      await write(remove("dev/A"), remove("dev/B"));
    });

    it("keep the new name of a renamed variable", async () => {
      await override(put("dev/API_KEY"), remove("dev/KEY"));
      await assertStopped(remove("dev/API_KEY"));
    });

    it("keep an include for which a variable of their own was given up", async () => {
      await write(put("lib/KEY"));
      await write(include("shared/", "lib/"));
      await override(remove("dev/KEY"));
      await assertStopped(include("shared/"));
    });

    it("keep an older include", async () => {
      await write(include("shared/", "lib/"));
      await assertStopped(include("lib/"));
    });

    it("keep a variable to which another has come to refer", async () => {
      await write(put("dev/NEW"));
      await write(put("dev/KEY", "{{holdfast:./NEW}}"));
      await assertStopped(remove("dev/NEW"));
    });
  });

  it("stay within the limit of listed secrets, which is a break without protection", async () => {
    const create = (count: number, batch: number) =>
      times(count, (at) => ({ name: `dev/OLD_${batch}_${at}`, action: "create" }));
    await shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: false });
    for (let batch = 0; batch < 10; batch += 1) await write(...create(499, batch));
    const changes = create(20, 10);
    await assertRefused(shop.batch({ changes, rejectBreaks: true }), "environments_broken");
    await shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: true });
    await assert.rejects(write(...changes), /more than 5000 secrets/);
  });
});
