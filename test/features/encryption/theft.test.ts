// What becomes of the keys of applications when a region's data and keys are stolen.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import { to, type ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { decryptIn, encryptIn, keyId, openKeyFleet, statesIn } from "./key-fleet.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;

describe("a theft", () => {
  beforeEach(async () => {
    ({ regions } = await openKeyFleet());
    ({ america } = regions);
  });

  it("rotates every key at once, keeps the old versions, and lists the used keys", async () => {
    await regions.createKey();
    const ciphertext = await encryptIn(america);
    const restored = await underNewKeys(regions.fleet, america);

    await restored.encryption.runJob();
    await restored.encryption.runJob();

    assert.equal(await statesIn(restored), "earlier encrypts");
    assert.equal(await decryptIn(restored, ciphertext), "data");
    const { exposures = [] } = await restored.call("ListExposures", {});
    const keys = exposures.filter(({ kind }) => kind === "key").map(({ name }) => name);
    assert.deepEqual(keys, [keyId]);
  });

  it("names the keys whose first use the backup may lack, and no later key", async () => {
    await america.call("CreateKey", { aliasName: "alias/idle" });
    await encryptIn(america);
    regions.fleet.clock.advance(1_000);
    const restored = await underNewKeys(regions.fleet, america);
    await restored.encryption.runJob();
    regions.fleet.clock.advance(1_000);
    await restored.call("ResumeCluster", {});
    await restored.call("CreateKey", { aliasName: "alias/later" });

    const { checklist } = await restored.call("ListExposures", { withRows: true });

    assert.deepEqual(checklist?.possiblyUsedKeys, ["alias/idle"]);
  });

  it("names no unused key in a region that was not restored", async () => {
    await america.call("ForgetRegion", { region: to, stolen: true });

    const { checklist } = await america.call("ListExposures", { withRows: true });

    assert.deepEqual(checklist?.possiblyUsedKeys, []);
  });

  it("of the standby makes the primary rotate", async () => {
    await america.call("ForgetRegion", { region: to, stolen: true });
    await america.encryption.runRound();

    assert.equal(await statesIn(america), "earlier encrypts");
  });
});
