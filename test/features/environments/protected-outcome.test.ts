// Protection judges what readers would get after a write, whichever operation makes it.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { operations, type OperationName } from "../../../src/contract/operations.ts";
import { exemptOperations } from "../../../src/contract/protection-exemptions.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { define, definitionTags, denyOn, openShop, put, times, type Shop } from "./shop.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { checkPlannedWrite } from "../../../src/features/environments/check-batch.ts";
import { isChecked } from "../../../src/features/environments/write-steps.ts";

let shop: Shop;

const remove = (name: string): SecretChange => ({ name, action: "delete" });
const protect = (name = "dev/") =>
  shop.call("SetEnvironmentProtection", { name, isProtected: true });
const force = (...changes: SecretChange[]) => shop.batch({ changes, overrideProtection: true });
const secretsIn = (prefix: string) => `arn:aws:secretsmanager:*:*:secret:${prefix}*`;
const addReader = async (name: string, ...statements: object[]) =>
  (await addUser(shop, name, { statements })).principal;
const read = (by: Principal) => shop.call("GetSecretValue", { secretId: "dev/" }, by);
const mayRead = allow("secretsmanager:GetSecretValue");

async function assertStopped(write: Promise<unknown>, says: RegExp): Promise<void> {
  await assertRefused(write, "environment_protected");
  await assert.rejects(write, says);
}

async function createKey(aliasName?: string): Promise<string> {
  return String((await shop.call("CreateKey", { aliasName })).keyMetadata?.keyId);
}

const rotate = (secretId: string, more?: object) =>
  shop.call("RotateSecret", {
    secretId,
    rotationLambdaArn: "random-value",
    clientRequestToken: randomUUID(),
    ...more,
  });

describe("the exemptions from protection", () => {
  it("list every write operation that has no override, and no other", () => {
    const writes = (Object.keys(operations) as OperationName[]).filter(
      (name) => operations[name].kind === "write",
    );
    const misplaced = writes.filter(
      (name) =>
        exemptOperations.has(name) === Object.hasOwn(operations[name].input, "overrideProtection"),
    );
    assert.deepEqual(misplaced, []);
  });
});

describe("the outcome of a write to a protected environment", () => {
  beforeEach(async () => {
    shop = await openShop();
    await protect();
  });

  it("may not lock out a reader who is no reader of another environment with its sources", async () => {
    for (const folder of ["one/", "two/"]) {
      await shop.store(put(`${folder}KEY`), define(folder, { include: ["shared/", "vault/"] }));
      await protect(folder);
    }
    await addUser(shop, "ann");
    for (const prefix of ["two/", "shared/"]) {
      await shop.call("PutGrant", { holder: "user/ann", level: "read", prefix });
    }

    await assertStopped(
      shop.store(put("vault/NEW")),
      /two\/ is protected.* user\/ann could not read/,
    );
  });

  describe("for an overridden variable", () => {
    beforeEach(() => shop.store(put("dev/HOST", "own")));

    it("may not be the inherited value", async () => {
      await assertStopped(shop.store(remove("dev/HOST")), /HOST would fall back/);
      await force(remove("dev/HOST"));
    });

    it("may not be a value that the same batch moves to an included folder", async () => {
      await assertStopped(shop.store(remove("dev/KEY"), put("shared/KEY")), /KEY would fall back/);
    });

    it("may not be an earlier include's value", async () => {
      await shop.store(put("shared/ZONE"), put("late/ZONE"), put("late/OTHER"));
      await force(define("dev/", { include: ["shared/", "late/"] }));
      await assertStopped(shop.store(remove("late/ZONE")), /ZONE would fall back/);
      const swapped = define("dev/", { include: ["late/", "shared/"] });
      await assertStopped(shop.store(swapped), /ZONE would fall back/);
    });

    it("is unchanged if the overridden default goes", async () => {
      await shop.store(put("shared/OTHER"), remove("shared/HOST"));
    });
  });

  describe("with a key of its own", () => {
    let keyId: string;
    let otherKey: string;

    beforeEach(async () => {
      keyId = await createKey("alias/dev");
      otherKey = await createKey();
      await shop.store(put("dev/TOKEN", "text", { kmsKeyId: "alias/dev" }));
      const onOther = deny("kms:Decrypt", `arn:aws:kms:*:*:key/${otherKey}`);
      await addReader("api", mayRead, allow("kms:Decrypt"), onOther);
    });

    it("is a loss if the key is deleted, even after it was disabled", async () => {
      const request = { keyId, force: true };
      await assertStopped(shop.call("ScheduleKeyDeletion", request), /TOKEN would lose its key/);
      await shop.call("DisableKey", { keyId });
      await assertStopped(shop.call("ScheduleKeyDeletion", request), /would lose its key/);
      await shop.call("ScheduleKeyDeletion", { ...request, overrideProtection: true });
    });

    it("is a loss for every environment that has a value under the deleted key", async () => {
      await shop.store(put("shared/TOKEN2", "text", { kmsKeyId: "alias/dev" }));
      await shop.store(define("other/", { include: ["shared/"] }));
      await protect("other/");
      await shop.call("UpdateAlias", { aliasName: "alias/dev", targetKeyId: await createKey() });

      const deletion = shop.call("ScheduleKeyDeletion", { keyId, force: true });
      await assertStopped(deletion, /is protected.*is protected/);
    });

    it("is no loss if another key or alias is deleted", async () => {
      await shop.call("CreateAlias", { aliasName: "alias/spare", targetKeyId: keyId });
      await shop.call("DeleteAlias", { aliasName: "alias/spare" });
      await shop.call("ScheduleKeyDeletion", { keyId: otherKey });
    });

    it("is a loss if the alias that a secret has chosen is deleted", async () => {
      await assertStopped(shop.call("DeleteAlias", { aliasName: "alias/dev" }), /lose its key/);
    });

    it("is a loss if the key of the next value is deleted after it was disabled", async () => {
      const targetKeyId = await createKey();
      await shop.call("UpdateAlias", { aliasName: "alias/dev", targetKeyId });
      await shop.call("DisableKey", { keyId: targetKeyId });
      const deletion = shop.call("ScheduleKeyDeletion", { keyId: targetKeyId, force: true });
      await assertStopped(deletion, /would lose its key/);
    });

    it("is a lock-out if the alias moves to a key that a reader may not use", async () => {
      const move = (targetKeyId: string) =>
        shop.call("UpdateAlias", { aliasName: "alias/dev", targetKeyId });
      await assertStopped(move(otherKey), /user\/api could not read dev\/TOKEN/);
      await move(await createKey());
    });

    it("is a lock-out if a reader's policy names the alias that is deleted", async () => {
      await shop.call("CreateAlias", { aliasName: "alias/spare", targetKeyId: keyId });
      const byAlias = { "ForAnyValue:StringEquals": { "kms:ResourceAliases": "alias/spare" } };
      await read(await addReader("job", mayRead, { ...allow("kms:Decrypt"), Condition: byAlias }));
      await assertStopped(shop.call("DeleteAlias", { aliasName: "alias/spare" }), /user\/job/);
    });

    it("is a lock-out if only a secret's next value would be under such a key", async () => {
      // This writer cannot move the present value, and may not see who reads.
      const writer = await addReader(
        "writer",
        allow("secretsmanager:*"),
        allow("kms:GenerateDataKey"),
        allow("kms:Decrypt"),
      );
      const request = { secretId: "dev/KEY", kmsKeyId: otherKey, clientRequestToken: randomUUID() };
      await assertStopped(
        shop.call("UpdateSecret", request, writer),
        /: 1 of its readers could not/,
      );

      await shop.call("UpdateSecret", { ...request, overrideProtection: true }, writer);
      await shop.store(put("dev/NEW"));
      await assertStopped(rotate("dev/KEY"), /user\/api could not read dev\/KEY/);
    });

    it("is reported on request if a key's tag would lock a reader out", async () => {
      await shop.call("TagKey", { keyId, tags: [{ key: "use", value: "dev" }] });
      const byTag = { StringEquals: { "aws:ResourceTag/use": "dev" } };
      await addReader("job", mayRead, { ...allow("kms:Decrypt"), Condition: byTag });
      const request = { keyId, tagKeys: ["use"] };
      await assert.rejects(shop.call("UntagKey", { ...request, rejectBreaks: true }), /user\/job/);
      await shop.call("UntagKey", request);
    });
  });

  describe("with a rotation that generates a random value", () => {
    const lost = /next rotation of dev\/db would replace its whole JSON value/;

    it("is a loss if a JSON value has no password to replace", async () => {
      await shop.store(put("dev/db", '{"user":"app"}'));
      await assertStopped(rotate("dev/db"), lost);

      await shop.store(put("dev/db", '{"user":"app","password":"p"}'));
      await rotate("dev/db");
    });

    it("is a loss if a rotated secret gets such a value later", async () => {
      await shop.store(put("keys/MAIL", '{"user":"app"}'));
      await rotate("keys/MAIL", { rotateImmediately: false });
      const reference = put("dev/USER", "{{holdfast:keys/MAIL#user}}");
      await assertStopped(shop.store(reference), /next rotation of keys\/MAIL/);
    });

    it("is not judged again when the chosen rotation runs", async () => {
      await shop.store(put("dev/db", '{"user":"app"}'));
      await rotate("dev/db", { overrideProtection: true, rotateImmediately: false });
      await shop.store(put("dev/NEW"));

      const { view } = shop.group;
      const rotation = view.secret("dev/db")?.rotation ?? assert.fail();
      const step = { kind: "change_rotation", name: "dev/db", rotation };
      assert.equal(isChecked(view, step as never), false);
    });
  });

  describe("for a reader by tag", () => {
    const tags = [{ key: "stage", value: "dev" }];
    const untag = { secretId: "dev/KEY", tagKeys: ["stage"] };

    beforeEach(async () => {
      for (const secretId of ["dev/KEY", "dev/.environment", "shared/HOST"]) {
        await shop.call("TagResource", { secretId, tags });
      }
      const Condition = { StringEquals: { "secretsmanager:ResourceTag/stage": "dev" } };
      await read(await addReader("api", { ...mayRead, Condition }));
    });

    it("is reported on request, and never rejected, if only a tag changes", async () => {
      const asking = shop.call("UntagResource", { ...untag, rejectBreaks: true });
      await assertRefused(asking, "environments_broken");
      await assert.rejects(asking, /lock readers out. In dev\/: user\/api could not read dev\/KEY/);
      await shop.call("TagResource", {
        secretId: "dev/KEY",
        tags: [{ key: "team", value: "web" }],
        rejectBreaks: true,
      });

      const changes = [{ name: "dev/KEY", action: "update", removeTagKeys: ["stage"] }];
      const { effect } = await shop.batch({ changes, dryRun: true, withEffect: true });
      assert.deepEqual(
        effect?.environments?.flatMap((each) => each.protectionProblems ?? []),
        [],
      );
      await shop.call("UntagResource", untag);
    });

    it("is a lock-out if the tag changes together with a value", async () => {
      await assertStopped(
        shop.store(put("dev/KEY", "new", { removeTagKeys: ["stage"] })),
        /user\/api/,
      );
    });
  });

  describe("while a key is disabled", () => {
    let keyId: string;

    // The variables of `db` are unknown, whereas TOKEN hides only its references.
    for (const name of ["dev/db", "dev/TOKEN"]) {
      describe(`for ${name}`, () => {
        beforeEach(async () => {
          keyId = await createKey("alias/dev");
          await shop.store(put(name, '{"user":"app"}', { kmsKeyId: "alias/dev" }));
          await shop.store(put("shared/UNUSED", "text", { kmsKeyId: keyId }), put("dev/UNUSED"));
          await shop.store(put("dev/FLAGS", '{"beta":true}'), put("keys/MAIL"), put("dev/OLD"));
          await force(remove("dev/OLD"));
          await shop.call("DisableKey", { keyId });
        });

        it("is unknown for a deletion, a definition, a reference or a lost JSON key", async () => {
          for (const change of [
            remove("keys/MAIL"),
            define("dev/", { include: ["shared/"] }),
            put("dev/KEY", "{{ holdfast:./HOST }}"),
            put("dev/FLAGS", "{}"),
            put("dev/KEY", '{"now":"json"}'),
            put("dev/NEW"),
          ]) {
            await assertStopped(
              shop.store(change),
              /could stop it: a key that it needs is disabled/,
            );
          }
          await assertStopped(rotate("dev/FLAGS"), /write cannot be checked/);
          await force(remove("keys/MAIL"));
        });

        it("is unknown for a tag, which is said on request", async () => {
          const request = { secretId: "dev/KEY", tags: [{ key: "team", value: "web" }] };
          const asking = shop.call("TagResource", { ...request, rejectBreaks: true });
          await assertRefused(asking, "environments_broken");
          await shop.call("TagResource", request);
        });

        it("is unknown for the deletion of the key that only the present value is under", async () => {
          await shop.call("UpdateAlias", {
            aliasName: "alias/dev",
            targetKeyId: await createKey(),
          });
          await force(remove("shared/UNUSED"));
          const deletion = shop.call("ScheduleKeyDeletion", { keyId, force: true });
          await assertStopped(deletion, /write cannot be checked/);
        });

        it("is a repair for a plain value, a restore and a move to a working key", async () => {
          await shop.store(put("dev/KEY", "new"), put("dev/FLAGS", '{"beta":false}'));
          await shop.call("RestoreSecret", { secretId: "dev/OLD" });
          await shop.call("UpdateAlias", {
            aliasName: "alias/dev",
            targetKeyId: await createKey(),
          });
          await shop.store(put(name, '{"user":"app"}'));
          await shop.call("GetSecretValue", { secretId: "dev/" });
        });
      });
    }
  });

  it("is not checked beyond 1,000 protected environments, and then needs the override", async () => {
    const call = { ...callOn(shop), keyring: requireKeyring(shop.parts.keys) };
    const overriding = {
      ...call,
      deps: { ...call.deps, writeOptions: { overrideProtection: true } },
    };
    const write = { secrets: new Map() };
    const folders = times(1_001, (at) => `app${at}/`);

    await assertStopped(checkPlannedWrite(call, write, folders), /reaches 1001 protected/);
    assert.ok((await checkPlannedWrite(overriding, write, folders))?.isProtectionUnchecked);
    await checkPlannedWrite(call, write, folders.slice(1));
  });
});

describe("a reader of a protected environment", () => {
  const secretId = "solo/";
  const onlyKey = allow("secretsmanager:GetSecretValue", secretsIn("solo/KEY"));

  async function listReaders(folder = secretId): Promise<string[]> {
    const { entries = [] } = await shop.call("ListSecretAccess", { secretId: folder });
    return entries.flatMap(({ principal }) => principal ?? []);
  }

  beforeEach(async () => {
    shop = await openShop();
    await shop.store(put("solo/KEY"), define("solo/"));
    await protect(secretId);
    await protect();
  });

  it("is not someone who fetches only its one secret", async () => {
    await addReader("task", onlyKey);
    assert.deepEqual(await listReaders(), []);
    await shop.store(put("solo/NEW"));
  });

  it("is someone whose run lists the plain folder", async () => {
    await addReader(
      "task",
      onlyKey,
      allow("secretsmanager:ListSecrets"),
      allow("secretsmanager:DescribeSecret", secretsIn("solo/NEW")),
    );
    assert.deepEqual(await listReaders(), ["user/task"]);
    await assertStopped(shop.store(put("solo/NEW")), /user\/task could not read solo\/NEW/);
    await assertStopped(shop.store(define("solo/", { uses: ["keys/MAIL"] })), /user\/task/);
  });

  it("is not someone who may only list the folder while all variables are inherited", async () => {
    await force(remove("dev/KEY"));
    await addReader(
      "lister",
      allow("secretsmanager:DescribeSecret"),
      allow("secretsmanager:GetSecretValue", secretsIn("shared/")),
    );
    assert.deepEqual(await listReaders("dev/"), []);
    await shop.store(put("dev/FIRST"));
  });

  it("is not a service token that only a policy allows", async () => {
    await shop.call("CreateServiceToken", { prefix: "other/", name: "deploy" });
    const statement = {
      Effect: "Allow",
      Principal: { AWS: "*" },
      Action: "secretsmanager:GetSecretValue",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement: statement });
    await shop.call("PutResourcePolicy", { secretId: "solo/KEY", resourcePolicy });
    await addReader("anyone");
    assert.deepEqual(await listReaders("solo/KEY"), ["user/anyone"]);
  });

  it("may be a service token that a share would let in again", async () => {
    await shop.call("CreateServiceToken", { prefix: secretId, name: "deploy" });
    const including = shop.store(define(secretId, { include: ["shared/"] }));
    await assertStopped(including, /not shared with its readers .*shares it/);
  });

  it("does not need a share for a source that every reader may read", async () => {
    await addReader("api", mayRead);
    await shop.store(put("more/.environment", "{}", { tags: definitionTags }));
    await shop.store(define("dev/", { include: ["shared/", "more/"] }));
    await shop.store(put("more/FIRST"));

    await addReader("job", mayRead, denyOn("more/SECOND"));
    await assertStopped(shop.store(put("more/SECOND")), /user\/job could not read more\/SECOND/);
  });
});
