// Which state an adoption by prefix restores. The tests of a group share one failover, and each
// changes only its own secret.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { before, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { without } from "../../../src/base/objects.ts";
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import { plainTag } from "../../../src/contract/sensitive.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { decodeSecret, encodeSecret } from "../../../src/core/storage/codecs/row-codec.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { storeOrphans } from "../../../src/features/replication/orphans.ts";
import type { Orphan } from "../../../src/generated/record-types.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import {
  failOverAndBack,
  findOrphans,
  listOrphanedNames,
  openWithStandby,
  purge,
  putPolicy,
  save,
} from "./orphan-steps.ts";
import { allow, deny, type ProtectedFleet } from "./protected-fleet.ts";

let regions: ProtectedFleet;

function adopt(name: string) {
  return regions.america.call("AdoptOrphan", { prefixes: [name] });
}

function adoptByForce(name: string) {
  return regions.america.call("AdoptOrphan", { prefixes: [name], forced: [name] });
}

function describeSecret(secretId: string) {
  return regions.america.call("DescribeSecret", { secretId });
}

describe("adopting a lost value", () => {
  const names = [
    "newer",
    "purged",
    "policy",
    "rotated",
    "no-settings",
    "no-value",
    "earlier",
    "twice",
  ];
  const allWith = (value: string) => Object.fromEntries(names.map((name) => [name, value]));

  before(async () => {
    regions = await openWithStandby(allWith("old"));
    await save(regions, { earlier: "lost earlier" });
    await save(regions, allWith("lost"));
    await failOverAndBack(regions);
  });

  it("replaces a newer value only if the caller forces that very secret", async () => {
    await save(regions, { newer: "new" });
    const forcingAnother = { prefixes: ["newer"], forced: ["another"] };
    await assertRefused(
      regions.america.call("AdoptOrphan", forcingAnother),
      "orphans_changed_since",
    );
    await adoptByForce("newer");
    assert.equal(await regions.america.value("newer"), "lost");
  });

  it("brings back a permanently deleted secret only by force", async () => {
    await purge(regions, "purged");
    await assertRefused(adopt("purged"), "orphans_changed_since");
    await adoptByForce("purged");
    assert.equal(await regions.america.value("purged"), "lost");
  });

  it("keeps a later Deny even by force, and says so", async () => {
    const leaver = await regions.user("leaver", allow("*"));
    await putPolicy(regions, "policy", leaver, deny("secretsmanager:GetSecretValue"));
    const { warnings } = await adoptByForce("policy");
    assert.match(String(warnings), /keeps its present key, tags, policy/);
    assert.equal(await regions.america.value("policy"), "lost");
    await assertRefused(
      regions.america.call("GetSecretValue", { secretId: "policy" }, leaver),
      "access_denied",
    );
  });

  it("leaves out a secret that is now rotated, and keeps its orphans", async () => {
    await regions.rotate("rotated", "random-value");
    assert.deepEqual((await adoptByForce("rotated")).left, ["rotated"]);
    assert.equal(await regions.america.value("rotated"), "old");
    assert.deepEqual(await listOrphanedNames(regions.america, "rotated"), ["rotated"]);
  });

  for (const part of ["settings", "value"] as const) {
    it(`leaves out a secret after the orphan with its ${part} was deleted`, async () => {
      const name = `no-${part}`;
      const ids = await findOrphans(regions.america, name);
      await regions.america.call("DiscardOrphan", { id: ids[part] });
      assert.deepEqual((await adopt(name)).left, [name]);
    });
  }

  it("warns that it deletes an earlier lost value", async () => {
    const { warnings } = await adopt("earlier");
    assert.match(String(warnings), /permanently deletes earlier lost values of earlier: 1\./);
  });

  it("is rejected if a second failover lost a state without that value", async () => {
    await regions.settle();
    await regions.america.call("UpdateSecret", {
      secretId: "twice",
      description: "lost",
      clientRequestToken: randomUUID(),
    });
    await failOverAndBack(regions);
    await assert.rejects(adoptByForce("twice"), /lost changes on two occasions/);
  });
});

describe("adopting lost settings", () => {
  const tags = [{ key: "team", value: "red" }];
  const blue = { secretId: "label", versionStage: "blue" };

  before(async () => {
    regions = await openWithStandby({ tagged: "old", sensitive: "old", label: "old" });
    const { america } = regions;
    const { versionId } = await america.call("GetSecretValue", { secretId: "label" });
    await america.call("UpdateSecretVersionStage", { ...blue, moveToVersionId: versionId });
    await america.call("TagResource", {
      secretId: "sensitive",
      tags: [{ key: plainTag, value: "" }],
    });
    await regions.settle();

    await america.call("UpdateSecretVersionStage", { ...blue, removeFromVersionId: versionId });
    await america.call("TagResource", { secretId: "tagged", tags });
    await america.call("UntagResource", { secretId: "sensitive", tagKeys: [plainTag] });
    await save(regions, { sensitive: "password" });
    await failOverAndBack(regions);
    await save(regions, { tagged: "new", sensitive: "new", label: "new" });
  });

  it("adds no tag to a secret that has changed since", async () => {
    await adoptByForce("tagged");
    assert.deepEqual((await describeSecret("tagged")).tags ?? [], []);
  });

  it("does not leave a sensitive value marked as plain", async () => {
    await regions.america.call("TagResource", {
      secretId: "sensitive",
      tags: [{ key: plainTag, value: "" }],
    });
    await adoptByForce("sensitive");
    assert.equal(await regions.america.value("sensitive"), "password");
    assert.deepEqual((await describeSecret("sensitive")).tags ?? [], []);
  });

  it("changes only the label that the lost write changed", async () => {
    await adoptByForce("label");
    await assertRefused(regions.america.call("GetSecretValue", blue), "label_not_found");
    assert.equal(await regions.america.value("label"), "new");
  });
});

describe("adopting a lost creation", () => {
  const tags = [{ key: "team", value: "red" }];
  let kmsKeyId: string;
  let reader: Principal;

  before(async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    kmsKeyId = await regions.createKey();
    reader = await regions.user("reader", allow("sts:*"));
    const leaver = await regions.user("leaver", allow("sts:*"));
    await regions.settle();

    await regions.create("app/KEY", { kmsKeyId });
    await regions.create("app/TAGS", { tags });
    await save(regions, { "app/POLICY": "lost", "app/LEAVER": "lost", "app/TAKEN": "lost" });
    await putPolicy(regions, "app/POLICY", reader, allow("secretsmanager:GetSecretValue"));
    await putPolicy(regions, "app/LEAVER", leaver, allow("secretsmanager:GetSecretValue"));
    await failOverAndBack(regions);
  });

  it("restores its KMS key", async () => {
    await adopt("app/KEY");
    assert.ok((await describeSecret("app/KEY")).kmsKeyId?.endsWith(kmsKeyId));
  });

  it("restores its tags", async () => {
    await adopt("app/TAGS");
    assert.deepEqual((await describeSecret("app/TAGS")).tags, tags);
  });

  it("restores its policy", async () => {
    await adopt("app/POLICY");
    const read = await regions.america.call("GetSecretValue", { secretId: "app/POLICY" }, reader);
    assert.equal(read.secretString, "lost");
  });

  it("is rejected if a name in its policy now belongs to another user", async () => {
    await regions.america.call("DeletePrincipal", { principal: "user/leaver" });
    await regions.user("leaver", allow("sts:*"));
    await assert.rejects(adopt("app/LEAVER"), /a principal that has been replaced since/);
  });

  it("overwrites a later secret of the same name only by force", async () => {
    await save(regions, { "app/TAKEN": "new" });
    await assertRefused(adopt("app/TAKEN"), "orphans_changed_since");
    await adoptByForce("app/TAKEN");
    assert.equal(await regions.america.value("app/TAKEN"), "lost");
  });
});

describe("adopting a lost deletion", () => {
  before(async () => {
    regions = await openWithStandby({
      "app/.environment": "{}",
      "app/PURGED": "old",
      "app/NEWER": "old",
      "app/WRITTEN": "old",
      "app/AUDITED": "old",
    });
    await purge(regions, "app/PURGED");
    await save(regions, { "app/WRITTEN": "lost", "app/TAKEN": "lost" });
    await save(regions, {
      "app/NEWER": undefined,
      "app/WRITTEN": undefined,
      "app/TAKEN": undefined,
      "app/AUDITED": undefined,
    });
    await failOverAndBack(regions);
  });

  it("gives a permanent deletion a recovery window", async () => {
    await adopt("app/PURGED");
    assert.ok((await describeSecret("app/PURGED")).deletedDate);
    await regions.america.call("RestoreSecret", { secretId: "app/PURGED" });
    assert.equal(await regions.america.value("app/PURGED"), "old");
  });

  it("deletes a secret with a newer value only by force", async () => {
    await save(regions, { "app/NEWER": "new" });
    await assertRefused(adopt("app/NEWER"), "orphans_changed_since");
    await adoptByForce("app/NEWER");
    assert.ok((await describeSecret("app/NEWER")).deletedDate);
  });

  it("does not delete a later secret of the same name, even by force", async () => {
    await save(regions, { "app/TAKEN": "new" });
    await adoptByForce("app/TAKEN");
    assert.equal(await regions.america.value("app/TAKEN"), "new");
  });

  it("warns that it deletes the secret's lost values", async () => {
    assert.match(String((await adopt("app/WRITTEN")).warnings), /deletes them permanently/);
  });

  it("audits the deletion of the secret's version", async () => {
    const { arn } = await describeSecret("app/AUDITED");
    const { trail } = regions.america.parts;
    const earlier = trail.of("StartSecretVersionDelete").length;
    await adopt("app/AUDITED");
    const events = trail.of("StartSecretVersionDelete").slice(earlier);
    assert.deepEqual(
      events.map(([, fields]) => fields?.["SecretId"]),
      [arn],
    );
  });
});

describe("adopting a lost definition", () => {
  it("restores the definition's tag together with its value", async () => {
    const secretId = "app/.environment";
    regions = await openWithStandby({ [secretId]: "{}" });
    await save(regions, { [secretId]: '{"include":[]}' });
    await failOverAndBack(regions);
    await regions.america.call("UntagResource", { secretId, tagKeys: [definitionTag] });
    await adoptByForce(secretId);
    assert.deepEqual((await describeSecret(secretId)).tags, [{ key: definitionTag, value: "" }]);
  });
});

describe("adopting a name with several settings orphans", () => {
  const table = recordTables.orphan;

  async function readSettings(name: string) {
    const { settings: id } = await findOrphans(regions.america, name);
    const orphan = readRecord(regions.america.group.view, table, `${id} `);
    assert.ok(orphan?.settings);
    return { orphan, record: decodeSecret(orphan.settings) };
  }

  /** Stores the orphan under an ID that sorts after the other IDs of its name. */
  async function addOrphan(orphan: Orphan): Promise<void> {
    const { call } = await regions.america.pushParts();
    const write = { table: table.name, id: `${orphan.name} last`, content: table.encode(orphan) };
    await storeOrphans(call, [write]);
  }

  before(async () => {
    regions = await openWithStandby({ writtenAt: "old", generation: "old", reused: "old" });
    await save(regions, { writtenAt: "lost", generation: "lost", reused: "lost" });
    await failOverAndBack(regions);
  });

  for (const field of ["writtenAt", "generation"] as const) {
    it(`ignores the settings with the lower ${field}`, async () => {
      const { orphan, record } = await readSettings(field);
      const settings = encodeSecret({ ...record, description: "earlier" });
      await addOrphan({ ...orphan, settings, [field]: orphan[field] - 1 });
      await adopt(field);
      assert.equal((await describeSecret(field)).description, undefined);
    });
  }

  it("ignores the tombstone of another secret of that name", async () => {
    const { orphan, record } = await readSettings("reused");
    const writtenAt = epochMs(orphan.writtenAt + 1);
    const deletion = { requestedAt: writtenAt, scheduledFor: writtenAt };
    const settings = encodeSecret({ ...without(record, "placement"), deletion });
    await addOrphan({ ...orphan, settings, writtenAt });
    await adopt("reused");
    assert.equal(await regions.america.value("reused"), "lost");
  });
});
