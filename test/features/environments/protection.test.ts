// What the server rejects in a protected environment, what it never holds up, and what it audits.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";

import type { SecretChange } from "../../../src/generated/public-contract.ts";
import {
  define,
  denyOn,
  duringListing,
  openShop,
  put,
  times,
  unreadable,
  type Shop,
} from "./shop.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused, callerOf } from "../../core/services/service-node.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { deny } from "../replication/protected-fleet.ts";
import { leaseService } from "../../../src/contract/leases.ts";
import { owningServiceTag } from "../../../src/core/secrets/owning-service.ts";
import { AuditGate } from "../../../src/core/api/audit-gate.ts";
import { RecordedTrail } from "../../node/audit/recorded-trail.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";
import { isChecked } from "../../../src/features/environments/write-steps.ts";
import { eventLine } from "../../../src/contract/audit-search.ts";

const remove = (name: string): SecretChange => ({ name, action: "delete" });
const usual = { include: ["shared/"], uses: ["keys/MAIL"] };
const toMail = put("dev/MAIL", "{{holdfast:keys/MAIL}}");

let shop: Shop;

const protect = (name = "dev/", isProtected = true, by?: Principal) =>
  shop.call("SetEnvironmentProtection", { name, isProtected }, by);
const share = (prefix: string) =>
  shop.call("PutGrant", { holder: "readers/dev/", level: "read", prefix });
const force = (...changes: SecretChange[]) => shop.batch({ changes, overrideProtection: true });
const assertStopped = (write: Promise<unknown>) => assertRefused(write, "environment_protected");

async function auditOf(request: DraftOf<"ChangeSecrets">): Promise<RequestSubject> {
  const subject: RequestSubject = {};
  await shop.dispatcher.call(
    "ChangeSecrets",
    { ...callerOf(shop.clock), subject },
    { clientRequestToken: randomUUID(), ...request },
  );
  return subject;
}

/** Adds a reader whom only shares let read the sources. */
async function addGrantHolder(): Promise<void> {
  await addUser(shop, "reader");
  await shop.call("PutGrant", { holder: "user/reader", level: "read", prefix: "dev/" });
  await share("shared/");
}

async function addLeasedVariable(): Promise<void> {
  await shop.store(put("root", '{"host":"127.0.0.1"}'));
  const masterarn = shop.group.view.secret("root")?.arn;
  await shop.store(put("dev/leased", JSON.stringify({ masterarn })));
  // The tag makes it a leased secret, without a database.
  const record = {
    ...(shop.group.view.secret("dev/leased") ?? assert.fail()),
    tags: [{ key: owningServiceTag, value: leaseService }],
  };
  shop.group.view.absorb([{ row: "secret", name: record.name, record }]);
  await force(put("dev/LOGIN", "{{holdfast:./leased#password}}"));
}

describe("a protected environment", () => {
  beforeEach(async () => {
    shop = await openShop();
    await shop.store(put("shared/DB", '{"user":"app"}'), put("dev/URL", "{{holdfast:./DB#user}}"));
    await protect();
  });

  for (const [what, change] of Object.entries({
    "a value without the key that a reference needs": put("shared/DB", "{}"),
    "the removal of a variable": remove("shared/HOST"),
    "a binary value": put("dev/FILE", "", { versions: [{ secretBinary: Uint8Array.of(255) }] }),
    "an include that is not shared": define("dev/", { ...usual, include: ["shared/", "keys/"] }),
    "a reference to a used secret that is not shared": toMail,
    "the deletion of its definition": remove("dev/.environment"),
    "the removal of its definition's tag": {
      name: "dev/.environment",
      action: "update",
      removeTagKeys: ["holdfast:environment"],
    },
  })) {
    it(`rejects ${what}, unless the write overrides that`, async () => {
      await addGrantHolder();
      await assertStopped(shop.store(structuredClone(change)));
      const { protection } = await auditOf({ changes: [change], overrideProtection: true });
      assert.deepEqual(protection?.overriddenEnvironments, ["dev/"]);
    });
  }

  it("rejects a forced DeleteSecret, and names the reason and the remedy", async () => {
    const deletion = shop.call("DeleteSecret", {
      secretId: "shared/DB",
      forceDeleteWithoutRecovery: true,
    });
    await assert.rejects(
      deletion,
      /dev\/ is protected, and this would stop it: URL: it refers to .*DB.*--override-protection/,
    );
  });

  it("rejects a label move by a caller who may read neither version", async () => {
    const secretId = "shared/DB";
    const { versionId: removeFromVersionId } = await shop.call("GetSecretValue", { secretId });
    const moveToVersionId = randomUUID();
    await shop.call("PutSecretValue", {
      secretId,
      secretString: "{}",
      versionStages: ["next"],
      clientRequestToken: moveToVersionId,
    });
    const move = { secretId, versionStage: "AWSCURRENT", moveToVersionId, removeFromVersionId };
    await assertStopped(
      shop.call("UpdateSecretVersionStage", move, await shop.user(unreadable(""))),
    );
  });

  it("rejects a mistyped key of a secret that the writer may not read", async () => {
    const writer = await shop.user(unreadable("shared/"));
    await assertStopped(shop.batch({ changes: [put("dev/NEW", "{{holdfast:./DB#usr}}")] }, writer));
    await shop.batch({ changes: [put("dev/NEW", "{{holdfast:./DB#user}}")] }, writer);
  });

  it("does not reveal the length of a value that the writer may not read", async () => {
    await shop.store(put("dev/LONG", "x".repeat(65_532)));
    const changes = [put("dev/NEW", "{{holdfast:./LONG}}{{holdfast:./LONG}}{{holdfast:./KEY}}")];
    await assertStopped(shop.batch({ changes, dryRun: true }));
    await shop.batch({ changes, dryRun: true }, await shop.user(unreadable("dev/KEY")));
  });

  it("rejects a guarded name that only its definition allows, because run would stop", async () => {
    await shop.store(define("dev/", { ...usual, allow: ["NODE_OPTIONS"] }));
    await assertStopped(shop.store(put("dev/NODE_OPTIONS")));
  });

  it("rejects a break of a guarded name's reference, which a project file may allow", async () => {
    await shop.store(put("shared/NODE", '{"options":"--no-warnings"}'));
    await force(put("dev/NODE_OPTIONS", "{{holdfast:shared/NODE#options}}"));
    await assertStopped(shop.batch({ changes: [put("shared/NODE", "{}")] }));
  });

  it("tells a writer who may not see it whether it would only lose a variable", async () => {
    const writer = await shop.user(denyOn("dev/"));
    await shop.store(put("shared/UNUSED"));
    await assert.rejects(
      shop.batch({ changes: [remove("shared/UNUSED")] }, writer),
      /may not see would lose a variable/,
    );
  });

  it("rejects the deletion of a leased login, which only run reads", async () => {
    await addLeasedVariable();
    await assertStopped(shop.call("DeleteSecret", { secretId: "dev/leased" }));
  });

  it("rejects an undeclared reference in a variable that only run reads", async () => {
    await addLeasedVariable();
    const change = put("dev/LOGIN", "{{holdfast:./leased#password}}{{holdfast:root#host}}");
    await assert.rejects(shop.store(change), /that its definition does not list/);
  });

  it("rejects the deletion of a secret that only an included environment uses", async () => {
    await shop.store(put("keys/SMS"));
    await force(
      define("shared/", { uses: ["keys/SMS"] }),
      put("shared/SMS", "{{holdfast:keys/SMS}}"),
    );
    await assertStopped(shop.store(remove("keys/SMS")));
  });

  it("rejects a shared source that a reader by policy lacks, even if the writer cannot see them", async () => {
    await share("keys/");
    await shop.batch({ changes: [toMail], dryRun: true });
    await shop.user(unreadable("keys/"));
    const writer = await shop.user(deny("holdfast:ListSecretAccess"));
    await assert.rejects(
      shop.batch({ changes: [toMail] }, writer),
      /1 of its readers could not read keys\/MAIL/,
    );
  });

  it("finds such a reader even if the machine stalls during the search", async () => {
    await share("keys/");
    await shop.user(unreadable("keys/"));
    shop.stallReaderSearch();
    await assert.rejects(shop.batch({ changes: [toMail] }), /user\/\S+ could not read/);
  });

  it("rejects a key that a reader may not use", async () => {
    const kmsKeyId = (await shop.call("CreateKey", {})).keyMetadata?.keyId;
    await shop.user(deny("kms:Decrypt", `arn:aws:kms:*:*:key/${kmsKeyId}`));
    await assertStopped(
      shop.call("UpdateSecret", {
        secretId: "dev/KEY",
        kmsKeyId,
        clientRequestToken: randomUUID(),
      }),
    );
  });

  it("treats an untagged secret with a definition's name as any other that a reader lacks", async () => {
    await shop.user(unreadable("shared/.environment"));
    await assertStopped(shop.store(put("shared/.environment")));
  });

  it("rejects an approval, unless the approver overrides that", async () => {
    const request = {
      clientRequestToken: randomUUID(),
      folder: "shared/",
      reason: "Why",
      changes: [remove("shared/DB")],
    };
    const { proposal } = await shop.call(
      "CreateProposal",
      request,
      await shop.user(denyOn("dev/")),
    );
    await assertStopped(shop.call("ApproveProposal", { proposalId: proposal?.proposalId }));
    await shop.call("ApproveProposal", {
      proposalId: proposal?.proposalId,
      overrideProtection: true,
    });
  });

  it("audits the value that its error quotes, and an override", async () => {
    const { clock, entropy, identity } = shop.parts;
    const trail = new RecordedTrail();
    const audit = new AuditGate({ ...identity, clock, entropy, trail });
    const call = pipelineCalls({ audit, call: shop.dispatcher.call.bind(shop.dispatcher) });
    await assertStopped(call("DeleteSecret", callerOf(shop.clock), { secretId: "shared/DB" }));
    assert.match(JSON.stringify(trail.events.at(-1)), /GetSecretValue.*dev\/URL/);
    await call("DeleteSecret", callerOf(shop.clock), {
      secretId: "shared/DB",
      overrideProtection: true,
    });
    assert.deepEqual(trail.events.at(-1)?.additionalEventData?.["overriddenEnvironments"], [
      "dev/",
    ]);
    const event = trail.events.at(-1) ?? assert.fail();
    assert.match(eventLine(event), /overrode the protection of dev\//);
  });

  it("is only counted for a writer who may not see it", async () => {
    await assert.rejects(
      shop.batch({ changes: [remove("shared/DB")] }, await shop.user(denyOn("dev/"))),
      (error: Error) => {
        assert.doesNotMatch(JSON.stringify(error) + error.message, /dev\/|URL/);
        return error.message.includes("1 protected environment that you may not see");
      },
    );
  });

  it("does not name the keys of a removed secret that the writer may not read", async () => {
    await shop.store(put("dev/mail", '{"token":"t"}'));
    const removal = shop.batch(
      { changes: [remove("dev/mail")] },
      await shop.user(unreadable("dev/mail")),
    );
    await assert.rejects(removal, /stop it: a variable of dev\/mail would be removed\./);
  });

  it("accepts the removal of a variable that stops every reader", async () => {
    await force(put("dev/BAD", "{{holdfast:./NONE}}"));
    assert.equal((await auditOf({ changes: [remove("dev/BAD")] })).protection, undefined);
  });

  it("accepts a rotation's step that removes a key", async () => {
    const request = { secretId: "shared/DB", clientRequestToken: randomUUID() };
    const { versionId: removeFromVersionId } = await shop.call("GetSecretValue", {
      secretId: "shared/DB",
    });
    await shop.call("RotateSecret", {
      ...request,
      rotationLambdaArn: "random-value",
      overrideProtection: true,
    });
    await shop.call("PutSecretValue", {
      ...request,
      secretString: "{}",
      versionStages: ["AWSPENDING"],
    });
    await assertStopped(shop.store(put("shared/DB", "{}")));
    const move = {
      versionStage: "AWSCURRENT",
      moveToVersionId: request.clientRequestToken,
      removeFromVersionId,
    };
    await shop.call("UpdateSecretVersionStage", { secretId: "shared/DB", ...move });
  });

  it("lets a change of access pass a write that has its turn", async () => {
    const { arn } = await shop.user();
    const resourcePolicy = policyText({
      ...deny("secretsmanager:GetSecretValue"),
      Principal: { AWS: arn },
    });
    shop.beforeCommit(() =>
      shop.call("PutResourcePolicy", { secretId: "dev/URL", resourcePolicy }),
    );
    await assert.doesNotReject(shop.store(put("dev/KEY")));
  });

  it("audits a write as not checked while the index is being rebuilt", async () => {
    shop.group.view.isIndexComplete = () => false;
    assert.deepEqual((await auditOf({ changes: [remove("dev/KEY")] })).protection, {
      isProtectionUnchecked: true,
    });
  });

  for (const [what, first, other] of [
    ["an environment that is not protected", "dev/prod/", "a/"],
    ["a protected preview", "dev/", "a/previews/1/"],
  ] as const) {
    it(`is checked before ${what} can use up the time`, async () => {
      await shop.store(
        define(other, { include: ["shared/"] }),
        define(first, usual),
        put(`${first}PORT`),
      );
      await protect(first === "dev/" ? other : first);
      const { view } = shop.group;
      const indexed = view.indexed.bind(view);
      view.indexed = (range) => {
        if (range.prefix === other) shop.clock.advance(3_000);
        return indexed(range);
      };
      const request = {
        changes: [put(`${other}PORT`), remove("shared/HOST")],
        rejectBreaks: first !== "dev/",
      };
      await assert.rejects(shop.batch(request), new RegExp(`${first} is protected`));
    });
  }

  it("audits a write as not checked if not every reader was tried", async () => {
    await shop.users(1_001);
    shop.stallReaderSearch();
    assert.ok((await auditOf({ changes: [put("dev/NEW")] })).protection?.isProtectionUnchecked);
  });

  it("audits a write as not checked while a disabled key hides its variables", async () => {
    const keyId = (await shop.call("CreateKey", {})).keyMetadata?.keyId;
    await shop.store(put("dev/mail", "{}", { kmsKeyId: String(keyId) }));
    await shop.call("DisableKey", { keyId });
    assert.ok((await auditOf({ changes: [put("dev/KEY")] })).protection?.isProtectionUnchecked);
  });

  it("rejects the removal of a guarded name, which a project file may allow", async () => {
    await force(put("dev/NODE_OPTIONS"));
    await assertStopped(shop.store(remove("dev/NODE_OPTIONS")));
  });

  it("does not name a removed variable that the writer may not see", async () => {
    const change = shop.batch(
      { changes: [define("dev/"), put("dev/URL")] },
      await shop.user(denyOn("shared/")),
    );
    await assert.rejects(change, /stop it: a variable that you may not see would be removed\./);
  });

  it("does not name a source that only a hidden definition lists", async () => {
    await shop.store(put("keys/SMS"), put("dev/SMS"));
    await shop.store(
      define("shared/", { uses: ["keys/SMS"] }),
      put("shared/SMS", "{{holdfast:keys/SMS}}"),
    );
    await addGrantHolder();
    const change = shop.batch({ changes: [remove("dev/SMS")] }, await shop.user(denyOn("shared/")));
    await assert.rejects(change, /; it would need a secret that is not shared/);
  });

  it("does not hold up the write in which a leased secret stores a revocation", async () => {
    await addLeasedVariable();
    const step = { kind: "put_secret_value", name: "dev/leased", version: { versionId: "new" } };
    assert.equal(isChecked(shop.group.view, step as never), false);
  });

  it("rejects a write for which the time did not suffice to check it", async () => {
    await shop.store(define("qa/", { include: ["shared/"] }));
    await protect("qa/");
    await shop.store(put("shared/HOST"));
    duringListing(shop.group.view, async () => {
      shop.clock.advance(3_000);
    });
    await assert.rejects(
      shop.store(put("shared/HOST")),
      /1 protected environment could not be checked/,
    );
  });

  it("costs a write elsewhere no listing", async () => {
    await shop.store(put("other/A"));
    shop.group.view.indexed = () => assert.fail("listed");
    await assert.doesNotReject(shop.store(put("other/A")));
  });

  it("stays protected after its definition is replaced, deleted and restored", async () => {
    await shop.store(define("dev/", { include: ["shared/"] }));
    await force(remove("dev/.environment"));
    await shop.call("RestoreSecret", { secretId: "dev/.environment" });
    await assertStopped(shop.store(remove("dev/KEY")));
  });

  it("stays protected after its definition is rolled back to a version from before", async () => {
    const secretId = "dev/.environment";
    const { versionId: moveToVersionId } = await shop.call("GetSecretValue", { secretId });
    const { results } = await shop.store(define("dev/", { include: ["shared/"] }));
    await shop.call("UpdateSecretVersionStage", {
      secretId,
      versionStage: "AWSCURRENT",
      moveToVersionId,
      removeFromVersionId: results?.[0]?.versionId,
    });
    await assertStopped(shop.store(remove("dev/KEY")));
  });

  it("is checked for a write of plain text even beyond 200 others", async () => {
    const folders = times(201, (at) => `app${at}/`);
    await shop.store(...folders.map((each) => define(each, { include: ["shared/"] })));
    for (const folder of folders) await protect(folder);
    const { protection } = await auditOf({ changes: [put("shared/HOST", "new")] });
    assert.equal(protection, undefined);
  });

  it("loses its protection only by a manager", async () => {
    const { principal } = await addUser(shop, "ann");
    await shop.call("PutGrant", { holder: "user/ann", level: "write", prefix: "dev/" });
    await assertRefused(protect("dev/", false, principal), "access_denied");
    await shop.call("PutGrant", { holder: "user/ann", level: "manage", prefix: "dev/" });
    await protect("dev/", false, principal);
    await shop.store(remove("dev/KEY"));
  });
});
