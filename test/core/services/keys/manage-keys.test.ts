import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { RequestOf } from "../../../../src/contract/operations.ts";
import { assertRefused, serviceNode, stranger, type ServiceNode } from "../service-node.ts";
import { policyText } from "../../access/example-policy.ts";
import { addUser } from "../access/known-user.ts";
import { withKey, withSealed } from "./keyed-node.ts";

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
});

const defaultAlias = "alias/aws/secretsmanager";

async function metadata(keyId: string) {
  return (await node.call("DescribeKey", { keyId })).keyMetadata;
}

describe("CreateKey", () => {
  it("makes a key that DescribeKey tells all about", async () => {
    const tags = [{ key: "team", value: "payments" }];
    const request = { description: "cards", tags, aliasName: "alias/cards" };

    const { keyMetadata: created } = await node.call("CreateKey", request);

    const creationDate = node.clock.now();
    const keyId = created?.keyId ?? "";
    assert.deepEqual(created, {
      keyId,
      arn: `arn:aws:kms:us-east-1:000000000000:key/${keyId}`,
      aliases: ["alias/cards"],
      description: "cards",
      keyState: "Enabled",
      keyManager: "CUSTOMER",
      creationDate,
      deletionDate: undefined,
      rotationPeriodInDays: undefined,
      nextRotationDate: undefined,
      versions: [{ version: 1, creationDate }],
      tags,
      rewrapping: false,
    });
    assert.deepEqual(await metadata("alias/cards"), created);
  });

  it("refuses a policy that is none, and a name that is taken", async () => {
    await withKey(node, { aliasName: "alias/cards" });

    await assertRefused(node.call("CreateKey", { policy: "{}" }), "policy_malformed");
    await assertRefused(withKey(node, { aliasName: "alias/cards" }), "kms_alias_exists");
    await assertRefused(withKey(node, { aliasName: "cards" }), "kms_alias_invalid");
    assert.equal((await node.call("ListKeys", {})).keys?.length, 2);
  });
});

describe("ListKeys", () => {
  it("has the default key first, and each of the others on one page", async () => {
    const made = [];
    for (let count = 0; count < 5; count += 1) made.push(await withKey(node));
    await node.call("RotateKeyOnDemand", { keyId: defaultAlias });
    const defaultId = node.keys.keyring()?.defaultKeyId;

    for (const limit of [1, 2, 3, 5, 6, 7]) {
      const listed: (string | undefined)[] = [];
      let marker: string | undefined;
      do {
        const page = await node.call("ListKeys", { limit, marker });
        assert.ok((page.keys?.length ?? 0) <= limit);
        listed.push(...(page.keys ?? []).map(({ keyId }) => keyId));
        marker = page.nextMarker;
      } while (marker !== undefined);
      assert.deepEqual(listed, [defaultId, ...made.toSorted()], `pages of ${limit}`);
    }
  });
});

describe("what is known of a key", () => {
  it("can be changed: description, tags, policy", async () => {
    const keyId = await withKey(node, { tags: [{ key: "a", value: "1" }] });
    const { policy } = await node.call("GetKeyPolicy", { keyId });
    assert.match(policy ?? "", /arn:aws:iam::000000000000:root/);

    await node.call("UpdateKeyDescription", { keyId, description: "new" });
    await node.call("TagKey", { keyId, tags: [{ key: "b", value: "2" }] });
    await node.call("UntagKey", { keyId, tagKeys: ["a"] });
    const spaced = ` ${policy ?? ""} `;
    await node.call("PutKeyPolicy", { keyId, policy: spaced });

    const { description, tags } = (await metadata(keyId)) ?? {};
    assert.deepEqual([description, tags], ["new", [{ key: "b", value: "2" }]]);
    assert.equal((await node.call("GetKeyPolicy", { keyId })).policy, spaced);
    await assertRefused(node.call("PutKeyPolicy", { keyId, policy: "{" }), "policy_malformed");
  });
});

describe("aliases", () => {
  it("are one key's at a time, and can be moved and taken away", async () => {
    const [one, other] = [await withKey(node), await withKey(node)];
    const aliasName = "alias/a";

    await node.call("CreateAlias", { aliasName, targetKeyId: one });
    const again = { aliasName, targetKeyId: other };
    await assertRefused(node.call("CreateAlias", again), "kms_alias_exists");
    await node.call("UpdateAlias", again);
    await node.call("UpdateAlias", again);

    assert.deepEqual(
      [(await metadata(one))?.aliases, (await metadata(other))?.aliases],
      [[], [aliasName]],
    );
    await node.call("DeleteAlias", { aliasName });
    assert.deepEqual((await metadata(other))?.aliases, []);
    for (const call of [
      node.call("DeleteAlias", { aliasName }),
      node.call("UpdateAlias", again),
      node.call("DeleteAlias", { aliasName: one }),
    ]) {
      await assertRefused(call, "kms_alias_not_found");
    }
    await assertRefused(node.call("DescribeKey", { keyId: aliasName }), "kms_key_not_found");
  });

  it("leave a key that is to be deleted, for its successor or for good", async () => {
    const old = await withKey(node, { aliasName: "alias/a" });
    await node.call("CreateAlias", { aliasName: "alias/b", targetKeyId: old });
    const successor = await withKey(node);
    await node.call("ScheduleKeyDeletion", { keyId: old });

    await node.call("UpdateAlias", { aliasName: "alias/a", targetKeyId: successor });
    await node.call("DeleteAlias", { aliasName: "alias/b" });

    assert.deepEqual((await metadata(old))?.aliases, []);
    assert.equal((await metadata("alias/a"))?.keyId, successor);
    await assertRefused(
      node.call("UpdateAlias", { aliasName: "alias/a", targetKeyId: old }),
      "kms_key_state",
    );
  });
});

type Change =
  | "CancelKeyDeletion"
  | "DisableKey"
  | "EnableKey"
  | "ScheduleKeyDeletion"
  | "EnableKeyRotation"
  | "DisableKeyRotation";

describe("the region's default key", () => {
  const refused: readonly Change[] = [
    "CancelKeyDeletion",
    "DisableKey",
    "EnableKey",
    "ScheduleKeyDeletion",
    "EnableKeyRotation",
    "DisableKeyRotation",
  ];
  for (const operation of refused) {
    it(`does not take ${operation}`, async () => {
      const request: RequestOf<Change> = { keyId: defaultAlias };
      await assertRefused(node.call(operation, request), "kms_key_of_region");
    });
  }

  it("can be rotated, and opens what it sealed before", async () => {
    await withSealed(node, "db");

    const { version } = await node.call("RotateKeyOnDemand", { keyId: defaultAlias });
    await withSealed(node, "new");

    assert.equal(version, 2);
    for (const secretId of ["db", "new"]) {
      const { secretString } = await node.call("GetSecretValue", { secretId });
      const { versions } = await node.call("ListSecretVersionIds", { secretId });
      assert.equal(secretString, "hunter2");
      assert.deepEqual(versions?.[0]?.kmsKeyIds, ["DefaultEncryptionKey"]);
    }
    await assertRefused(
      node.call("RotateKeyOnDemand", { keyId: defaultAlias, destroyRetired: true }),
      "kms_key_of_region",
    );
  });
});

describe("who may not", () => {
  it("give a key a name does not make one with a name either", async () => {
    const { principal } = await addUser(node, "maker", {
      statements: [{ Effect: "Allow", Action: "kms:CreateKey", Resource: "*" }],
    });

    await assertRefused(
      node.call("CreateKey", { aliasName: "alias/a" }, principal),
      "access_denied",
    );
    await node.call("CreateKey", {}, principal);
  });

  it("change the policy of a key any more is not let to write that into it", async () => {
    const everything = { Effect: "Allow", Action: "*", Resource: "*" };
    const tags = [{ key: "team", value: "keys" }];
    const { principal } = await addUser(node, "owner", { statements: [everything], tags });
    const allowing = (who: string, more: readonly object[] = []): string =>
      JSON.stringify({
        Version: "2012-10-17",
        Statement: [{ ...everything, Principal: { AWS: `arn:aws:iam::${who}` } }, ...more],
      });
    const own = { ...everything, Effect: "Deny", Principal: "*", Action: "kms:Put*" };
    const keyId = await withKey(node);

    for (const policy of [
      allowing("000000000000:user/other"),
      allowing("000000000000:root", [own]),
    ]) {
      for (const call of [
        node.call("PutKeyPolicy", { keyId, policy }, principal),
        node.call("CreateKey", { policy }, principal),
      ]) {
        await assertRefused(call, "policy_malformed");
        await assert.rejects(call, /will not allow you to update the key policy in the future/);
      }
    }
    for (const who of ["000000000000:root", "000000000000:user/owner"]) {
      await node.call("PutKeyPolicy", { keyId, policy: allowing(who) }, principal);
    }
    const ofTeam = (value: string): string => {
      const Condition = { StringEquals: { "aws:PrincipalTag/team": value } };
      return policyText({ ...everything, Principal: "*", Condition });
    };
    await node.call("PutKeyPolicy", { keyId, policy: ofTeam("keys") }, principal);
    await assertRefused(
      node.call("PutKeyPolicy", { keyId, policy: ofTeam("others") }, principal),
      "policy_malformed",
    );
  });

  it("is not told whether a key is there, and is asked under the names of AWS", async () => {
    const keyId = await withKey(node);
    const tags = [{ key: "a", value: "1" }];

    for (const asked of [keyId, "nobody"]) {
      for (const [call, action] of [
        [node.call("DescribeKey", { keyId: asked }, stranger), "kms:DescribeKey"],
        [node.call("TagKey", { keyId: asked, tags }, stranger), "kms:TagResource"],
      ] as const) {
        await assertRefused(call, "access_denied");
        await assert.rejects(call, (error: Error) => {
          return error.message.includes(action) && error.message.includes(asked);
        });
      }
    }
  });
});
