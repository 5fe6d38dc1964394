// What a caller needs to read, adopt or delete an orphan. Dry runs let the tests share the orphans.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { before, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import {
  failOverAndBack,
  findOrphans,
  openWithStandby,
  purge,
  putPolicy,
  save,
} from "./orphan-steps.ts";
import { allow, deny, type ProtectedFleet } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const dryRun = true;
let regions: ProtectedFleet;
let america: RegionInProcess;
let operator: Principal;

/** Creates a user who may do everything else. */
function userWithout(action: string, resource?: string): Promise<Principal> {
  return regions.user(randomUUID(), allow("*"), deny(action, resource));
}

async function adoptValue(name: string, caller: Principal) {
  const { value: id } = await findOrphans(america, name);
  return america.call("AdoptOrphan", { id, dryRun }, caller);
}

describe("the orphans of a lost creation", () => {
  const request = { prefixes: ["app/"], dryRun };

  before(async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    ({ america } = regions);
    operator = await regions.user("operator", allow("*"));
    await regions.settle();
    await save(regions, { "app/A": "lost", "app/B": "lost" });
    await failOverAndBack(regions);
  });

  for (const operation of ["AdoptOrphan", "DiscardOrphan"] as const) {
    it(`need holdfast:ListOrphans for ${operation} by prefix`, async () => {
      const caller = await userWithout("holdfast:ListOrphans");
      await assertRefused(america.call(operation, request, caller), "access_denied");
      await america.call(operation, request, operator);
    });

    it(`need holdfast:${operation} on each secret of the prefix`, async () => {
      const caller = await userWithout(`holdfast:${operation}`, "arn:aws:*:*:*:secret:app/B-*");
      await assertRefused(america.call(operation, request, caller), "access_denied");
      await america.call(operation, { prefixes: ["app/A"], dryRun }, caller);
    });
  }

  it("are adopted only by a caller who may read them", async () => {
    const caller = await userWithout("secretsmanager:GetSecretValue");
    await assertRefused(america.call("AdoptOrphan", request, caller), "access_denied");
    await america.call("AdoptOrphan", request, operator);
  });

  it("show their settings only to a caller who may describe the secret", async () => {
    const { settings: id } = await findOrphans(america, "app/A");
    const caller = await userWithout("secretsmanager:DescribeSecret");
    await assertRefused(america.call("GetOrphan", { id }, caller), "access_denied");
    await america.call("GetOrphan", { id }, operator);
  });

  for (const action of ["DeleteResourcePolicy", "UntagResource"]) {
    it(`need ${action} for the deletion of their settings`, async () => {
      const caller = await userWithout(`secretsmanager:${action}`);
      await assertRefused(america.call("DiscardOrphan", request, caller), "access_denied");
      await america.call("DiscardOrphan", request, operator);
    });
  }
});

describe("the orphan of a lost update", () => {
  let denied: Principal;
  let lostKey: string;
  let presentKey: string;
  let purgedArn: string;

  before(async () => {
    regions = await openWithStandby({
      denied: "old",
      keyed: "old",
      recreated: "old",
      "pg!db": "old",
    });
    ({ america } = regions);
    operator = await regions.user("operator", allow("*"));
    denied = await regions.user("denied", allow("*"));
    lostKey = await regions.createKey();
    presentKey = await regions.createKey();
    purgedArn = await regions.create("purged");
    await regions.settle();

    await putPolicy(regions, "denied", denied, deny("secretsmanager:GetSecretValue"));
    for (const secretId of ["keyed", "purged"]) {
      await america.call("UpdateSecret", {
        secretId,
        kmsKeyId: lostKey,
        clientRequestToken: randomUUID(),
      });
    }
    await save(regions, {
      denied: "lost",
      keyed: "lost",
      purged: "lost",
      recreated: "lost",
      "pg!db": "lost",
    });
    await failOverAndBack(regions);

    await america.call("DeleteResourcePolicy", { secretId: "denied" });
    await america.call("UpdateSecret", {
      secretId: "keyed",
      kmsKeyId: presentKey,
      clientRequestToken: randomUUID(),
    });
    for (const name of ["purged", "recreated", "pg!db"]) await purge(regions, name);
    await regions.settle();
    await regions.create("recreated");
  });

  it("is not adopted by a reader whom only the lost policy denies", async () => {
    await america.call("GetSecretValue", { secretId: "denied" }, denied);
    await assertRefused(adoptValue("denied", denied), "access_denied");
    await adoptValue("denied", operator);
  });

  it("is adopted only by a caller who may write the secret", async () => {
    const caller = await userWithout("secretsmanager:PutSecretValue");
    await assertRefused(adoptValue("keyed", caller), "access_denied");
    await adoptValue("keyed", operator);
  });

  it("is adopted only by a caller who may decrypt it", async () => {
    const caller = await userWithout("kms:Decrypt", `arn:aws:kms:*:*:key/${lostKey}`);
    await assertRefused(adoptValue("keyed", caller), "kms_access_denied");
    await adoptValue("keyed", operator);
  });

  it("is adopted only by a caller who may use the secret's present key", async () => {
    const caller = await userWithout("kms:GenerateDataKey", `arn:aws:kms:*:*:key/${presentKey}`);
    await assertRefused(adoptValue("keyed", caller), "kms_access_denied");
    await adoptValue("keyed", operator);
  });

  it("recreates its secret only for a caller who may decrypt it under the former ARN", async () => {
    const ofFormerArn = { StringEquals: { "kms:EncryptionContext:SecretARN": purgedArn } };
    const caller = await regions.user("keyless", allow("*"), deny("kms:Decrypt", "*", ofFormerArn));
    const request = { prefixes: ["purged"], dryRun };
    await assertRefused(america.call("AdoptOrphan", request, caller), "kms_access_denied");
    await america.call("AdoptOrphan", request, operator);
  });

  it("moves to a later secret of its name only for a caller who may read it", async () => {
    const caller = await userWithout("secretsmanager:GetSecretValue");
    await assertRefused(adoptValue("recreated", caller), "access_denied");
    await adoptValue("keyed", caller);
  });

  it("moves to a later secret of its name only for a caller who may write that one", async () => {
    const { arn } = await america.call("DescribeSecret", { secretId: "recreated" });
    const caller = await userWithout("secretsmanager:PutSecretValue", arn);
    await assertRefused(adoptValue("recreated", caller), "access_denied");
    await adoptValue("recreated", operator);
  });

  it("moves to a later managed secret of its name only for the managing service", async () => {
    const service = await regions.user("service", allow("*"));
    await america.call("RegisterManagingService", { name: "pg", principal: "user/service" });
    await america.call(
      "CreateSecret",
      { name: "pg!db", clientRequestToken: randomUUID() },
      service,
    );
    await assertRefused(adoptValue("pg!db", operator), "secret_managed");
    await adoptValue("pg!db", service);
  });

  it("comes with a warning if it would replace a newer value", async () => {
    const { warnings } = await adoptValue("recreated", operator);
    assert.match(String(warnings), /replaces a newer value of recreated/);
  });
});

describe("an orphan that is selected by its ID", () => {
  before(async () => {
    regions = await openWithStandby({ locked: "old", leased: "old" });
    ({ america } = regions);
    operator = await regions.user("operator", allow("*"));
    await regions.settle();
    await putPolicy(regions, "locked", operator, deny("secretsmanager:*"));
    await save(regions, { locked: "lost", leased: "lost" });
    await failOverAndBack(regions);
  });

  it("can be deleted although the policy that it holds denies that", async () => {
    await america.call("DeleteResourcePolicy", { secretId: "locked" });
    const { value, settings } = await findOrphans(america, "locked");
    await assertRefused(america.call("DiscardOrphan", { id: value }, operator), "access_denied");
    await america.call("DiscardOrphan", { id: settings }, operator);
  });

  it("is not adopted into a later leased secret of its name", async () => {
    await purge(regions, "leased");
    await regions.settle();
    const login = { engine: "postgres", host: "127.0.0.1", username: "root", password: "root" };
    const superuser = await regions.create("root", { secretString: JSON.stringify(login) });
    await america.call("CreateLeasedSecret", { name: "leased", superuser, databaseRole: "app" });
    await assertRefused(adoptValue("leased", operator), "secret_leased");
  });
});
