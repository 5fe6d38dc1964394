import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { changesFor, resolvedIn, type Values } from "./play-environments.ts";
import { allow, deny, from, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { undoneSettings } from "../../../src/features/replication/undone-settings.ts";

const prefixes = ["shop/prod/"];
const [old, fresh] = ["shop/prod/OLD", "shop/prod/NEW"];
let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;

function save(edit: Values, region = america) {
  regions.fleet.clock.advance(10);
  const changes = changesFor(region, edit);
  return region.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
}

function policyFor(arn: string, Effect = "Allow"): string {
  const statement = { ...allow("secretsmanager:GetSecretValue"), Effect, Principal: { AWS: arn } };
  return JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
}

/** Fails over without what was written since the last round, and lets the old primary return. */
async function lose(): Promise<void> {
  const { network } = regions.fleet;
  regions.fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
  await europe.call("FailOver", {});
  regions.fleet.network = network;
  await regions.settle();
}

async function loseAndFailBack(): Promise<void> {
  await lose();
  assert.equal((await regions.failBack()).complete, true);
}

async function orphaned(): Promise<string[]> {
  const { orphans = [] } = await america.call("ListOrphans", {});
  return [...new Set(orphans.map(({ name = "" }) => name))];
}

describe("the lost changes of an environment", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    ({ america, europe } = regions);
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect({ standby: true });
    await save({
      "shared/S": "s",
      [old]: "1",
      "shop/prod/.environment": '{"include":["shared/"]}',
    });
    await regions.settle();
  });

  it("are adopted only after the failback, and with the other folders that they need", async () => {
    await save({ "shared/T": "t", [old]: "{{holdfast:./T}}" });
    await lose();
    await assertRefused(america.call("AdoptOrphan", { prefixes }), "orphans_of_replica");
    await regions.failBack();
    const { related = [] } = await america.call("AdoptOrphan", { prefixes, dryRun: true });
    assert.deepEqual(related, ["shared/"]);
    await assertRefused(america.call("AdoptOrphan", { prefixes }), "environments_broken");
    await america.call("AdoptOrphan", { prefixes: [...prefixes, ...related] });
    await regions.settle();
    assert.equal(await resolvedIn(europe, "shop/prod/"), "OLD=t S=s T=t");
    assert.deepEqual(await orphaned(), []);
  });

  it("keep a new secret's key, tags and policy, and need the right to read it", async () => {
    const shutOut = await regions.user("shut-out", allow("*"));
    const keyless = await regions.user("keyless", allow("*"), deny("kms:Decrypt"));
    const unlisted = await regions.user("unlisted", allow("*"), deny("holdfast:ListOrphans"));
    const operator = await regions.user("operator", allow("*"));
    const [kmsKeyId, tags] = [await regions.createKey(), [{ key: "team", value: "red" }]];
    await regions.settle();
    await regions.create(fresh, { kmsKeyId, tags });
    const resourcePolicy = policyFor(shutOut.arn, "Deny");
    await america.call("PutResourcePolicy", { secretId: fresh, resourcePolicy });
    const before = await america.call("DescribeSecret", { secretId: fresh });
    await loseAndFailBack();
    for (const caller of [shutOut, keyless, unlisted]) {
      await assert.rejects(america.call("AdoptOrphan", { prefixes }, caller), /authorized|KMS/);
    }
    await america.call("AdoptOrphan", { prefixes }, operator);
    const after = await america.call("DescribeSecret", { secretId: fresh });
    assert.deepEqual([after.kmsKeyId, after.tags], [before.kmsKeyId, tags]);
    assert.equal(america.group.view.resourcePolicy(fresh), resourcePolicy);
  });

  it("give nothing to a later holder of a name in a lost policy", async () => {
    const { arn } = await regions.user("reader", allow("sts:*"));
    await regions.settle();
    await regions.create(fresh);
    await america.call("PutResourcePolicy", { secretId: fresh, resourcePolicy: policyFor(arn) });
    await loseAndFailBack();
    await america.call("DeletePrincipal", { principal: "user/reader" });
    await regions.user("reader", allow("sts:*"));
    await assert.rejects(america.call("AdoptOrphan", { prefixes }), /replaced since/);
  });

  it("leave a later policy in place, even by force", async () => {
    const resourcePolicy = policyFor((await regions.user("leaver", allow("*"))).arn, "Deny");
    await regions.settle();
    await save({ [old]: "2" });
    await loseAndFailBack();
    await america.call("PutResourcePolicy", { secretId: old, resourcePolicy });
    await assertRefused(america.call("AdoptOrphan", { prefixes }), "orphans_changed_since");
    const { warnings } = await america.call("AdoptOrphan", { prefixes, forced: [old] });
    assert.match(String(warnings), /keeps its present key, tags, policy/);
    assert.equal(america.group.view.resourcePolicy(old), resourcePolicy);
    assert.equal(await america.value(old), "2");
  });

  it("replace only the later changes that the caller names", async () => {
    await save({ [old]: "2", [fresh]: "lost" });
    await loseAndFailBack();
    await save({ [old]: "3", [fresh]: "later" });
    const adoption = america.call("AdoptOrphan", { prefixes, forced: [old] });
    await assertRefused(adoption, "orphans_changed_since");
    assert.equal(await resolvedIn(america, "shop/prod/"), "NEW=later OLD=3 S=s");
  });

  it("leave the version that running clients compare unchanged", async () => {
    const versionIn = async (region: RegionInProcess) =>
      (await region.call("GetSecretValue", { secretId: "shop/prod/" })).versionId;
    const before = await versionIn(europe);
    await save({ [old]: "2", [fresh]: "n" });
    await america.call("DeleteSecret", { secretId: "shared/S", forceDeleteWithoutRecovery: true });
    await loseAndFailBack();
    await regions.settle();
    assert.deepEqual([await versionIn(europe), await versionIn(america)], [before, before]);
  });

  it("warn of the earlier lost values that an adoption deletes", async () => {
    for (const value of ["2", "3"]) await save({ [old]: value });
    await save({ [fresh]: "n" });
    await loseAndFailBack();
    const { warnings = [] } = await america.call("AdoptOrphan", { prefixes, dryRun: true });
    assert.match(warnings.join("\n"), /^.*earlier lost values of shop\/prod\/OLD: 1\..*$/);
  });

  it("of an inner environment stay when those of its parent folder are discarded", async () => {
    await save({ "shop/TOP": "1" });
    await regions.settle();
    await save({ "shop/TOP": "2", [old]: "2" });
    await lose();
    const { names, related } = await america.call("DiscardOrphan", { prefixes: ["shop/"] });
    assert.deepEqual([names, related, await orphaned()], [["shop/TOP"], prefixes, [old]]);
    await assertRefused(america.call("DiscardOrphan", { prefixes: ["shop/"] }), "orphan_not_found");
  });

  it("name the rest of a batch of which only one secret is selected", async () => {
    await save({ [old]: "2", [fresh]: "n", "shared/S": "t" });
    await save({ "shop/prod/OTHER": "o" });
    await loseAndFailBack();
    for (const operation of ["AdoptOrphan", "DiscardOrphan"] as const) {
      const { related } = await america.call(operation, { prefixes: [old], dryRun: true });
      assert.deepEqual(related, ["shared/", fresh]);
    }
  });

  it("bring back a secret that was since deleted permanently only by force", async () => {
    await save({ [old]: "2" });
    await loseAndFailBack();
    await america.call("DeleteSecret", { secretId: old, forceDeleteWithoutRecovery: true });
    await assertRefused(america.call("AdoptOrphan", { prefixes }), "orphans_changed_since");
    await america.call("AdoptOrphan", { prefixes, forced: [old] });
    assert.equal(await america.value(old), "2");
  });

  it("repeat a permanent deletion with a recovery window", async () => {
    await america.call("DeleteSecret", { secretId: old, forceDeleteWithoutRecovery: true });
    await loseAndFailBack();
    assert.equal(await resolvedIn(america, "shop/prod/"), "OLD=1 S=s");
    const [{ remedy = "" } = {}] = await undoneSettings(america.group.view);
    assert.match(remedy, /orphans adopt --prefix shop\/prod\//);
    await america.call("AdoptOrphan", { prefixes });
    assert.equal(await resolvedIn(america, "shop/prod/"), "S=s");
    await america.call("RestoreSecret", { secretId: old });
  });

  it("exempt and name rotated secrets", async () => {
    await regions.rotate(old, "random-value");
    await regions.settle();
    await regions.create(fresh);
    await regions.rotate(fresh, "random-value");
    await save({ [old]: undefined });
    await lose();
    assert.equal(await resolvedIn(europe, "shop/prod/"), `NEW=${fresh} S=s`);
    assert.ok(
      europe.group.view.record({ table: recordTables.followUp.name, id: `created:${fresh}` }),
    );
    await regions.failBack();
    assert.deepEqual((await america.call("AdoptOrphan", { prefixes })).left, [old]);
    assert.deepEqual(await orphaned(), [old]);
  });

  it("do not include a creation elsewhere, or one by the region that is still active", async () => {
    await europe.call("FailOver", { prefix: "shop/" });
    await save({ [fresh]: "n" });
    await regions.settle();
    await save({ "other/X": "x" });
    await lose();
    assert.deepEqual([await europe.value(fresh), await europe.value("other/X")], ["n", "x"]);
  });

  it("do not include a creation that a switchover has yet to deliver", async () => {
    const kmsKeyId = await regions.createKey();
    await regions.create("late/X", { kmsKeyId });
    await regions.create(fresh, { kmsKeyId });
    await america.call("DisableKey", { keyId: kmsKeyId });
    await america.call("SwitchOver", { to });
    await regions.settle();
    await save({ "late/.environment": "{}" }, europe);
    await europe.call("EnableKey", { keyId: kmsKeyId });
    await regions.settle();
    await regions.compare();
    assert.deepEqual(await orphaned(), []);
  });

  it("are orphaned before a switchover makes their region active again", async () => {
    await save({ [fresh]: "n" });
    await europe.call("FailOver", {});
    await europe.push(from);
    const { complete, waiting } = await europe.call("SwitchOver", { to: from });
    assert.deepEqual([complete, waiting], [false, [fresh]]);
  });

  it("are not adopted if two failovers have lost different states", async () => {
    await save({ [old]: "2" });
    await loseAndFailBack();
    await america.call("TagResource", { secretId: old, tags: [{ key: "team", value: "red" }] });
    await loseAndFailBack();
    await assert.rejects(america.call("AdoptOrphan", { prefixes, forced: [old] }), /two occasions/);
  });

  it("move only the labels that a lost write moved", async () => {
    const { versionId } = await america.call("GetSecretValue", { secretId: old });
    const blue = { secretId: old, versionStage: "blue" };
    await america.call("UpdateSecretVersionStage", { ...blue, moveToVersionId: versionId });
    await regions.settle();
    await america.call("UpdateSecretVersionStage", { ...blue, removeFromVersionId: versionId });
    await loseAndFailBack();
    await save({ [old]: "newer" });
    await america.call("AdoptOrphan", { prefixes, forced: [old] });
    assert.equal(await america.value(old), "newer");
    await assertRefused(america.call("GetSecretValue", blue), "label_not_found");
  });

  it("warn of a deleted secret's values, and do not delete its namesake", async () => {
    await save({ [fresh]: "lost" });
    await save({ [fresh]: undefined });
    await lose();
    await assertRefused(america.call("AdoptOrphan", { prefixes }), "orphans_of_replica");
    await save({ [fresh]: "other" }, europe);
    await regions.failBack();
    const { warnings } = await america.call("AdoptOrphan", { prefixes });
    assert.match(String(warnings), /deletes them permanently/);
    assert.equal(await america.value(fresh), "other");
  });

  it("hold a failback while a disabled key keeps a creation from being offered", async () => {
    const kmsKeyId = await regions.createKey();
    await regions.settle();
    await regions.create(fresh, { kmsKeyId });
    await america.call("DisableKey", { keyId: kmsKeyId });
    await lose();
    assert.deepEqual((await regions.failBack()).waiting, [fresh]);
  });

  it("change nothing if they exceed one batch", async () => {
    const large = "x".repeat(65_000);
    for (let at = 0; at < 41; at += 1) await save({ [`shop/prod/V${at}`]: large });
    await loseAndFailBack();
    await assertRefused(america.call("AdoptOrphan", { prefixes }), "batch_too_large");
    assert.equal((await orphaned()).length, 41);
  });

  it("are discarded by folder, not by a longer name, and only with the right to", async () => {
    const limited = await regions.user(
      "limited",
      allow("*"),
      deny("*", `arn:aws:*:*:*:secret:${old}-*`),
    );
    await save({ "shop/production/A": "1" });
    await regions.settle();
    await save({ [old]: "2", [fresh]: "n", "shop/production/A": "2" });
    await lose();
    const request = { prefixes: ["shop/prod"] };
    await assertRefused(america.call("DiscardOrphan", request, limited), "access_denied");
    await assertRefused(america.call("DiscardOrphan", {}), "orphans_ambiguous");
    await america.call("DiscardOrphan", { ...request, dryRun: true });
    assert.deepEqual((await america.call("DiscardOrphan", request)).names, [fresh, old]);
    assert.deepEqual(await orphaned(), ["shop/production/A"]);
  });
});
