import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { refuse } from "../../../../src/contract/errors/errors.ts";
import { assertRefused, serviceNode, type ServiceNode } from "../service-node.ts";
import { addUser } from "../access/known-user.ts";
import { freshToken, sealersOf, storedKey, valueOf, withKey, withSealed } from "./keyed-node.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
});

const arnOf = (keyId: string): string => `arn:aws:kms:us-east-1:000000000000:key/${keyId}`;
const aliasArn = "arn:aws:kms:us-east-1:000000000000:alias/mine";

describe("a secret under a key that was chosen for it", () => {
  it("takes every name of the key, shows it as it was given, and opens", async () => {
    const id = await withKey(node, { aliasName: "alias/mine" });

    for (const [at, kmsKeyId] of [id, arnOf(id), "alias/mine", aliasArn].entries()) {
      await withSealed(node, `db-${at}`, kmsKeyId);
      const described = await node.call("DescribeSecret", { secretId: `db-${at}` });
      const { versions } = await node.call("ListSecretVersionIds", { secretId: `db-${at}` });
      const { secretList } = await node.call("ListSecrets", {
        filters: [{ key: "name", values: [`db-${at}`] }],
      });

      assert.equal(described.kmsKeyId, kmsKeyId);
      assert.equal(secretList?.[0]?.kmsKeyId, kmsKeyId);
      assert.deepEqual(versions?.[0]?.kmsKeyIds, [arnOf(id)]);
      assert.deepEqual(sealersOf(node, `db-${at}`), [`${id}#1`]);
      assert.equal(await valueOf(node, `db-${at}`), "hunter2");
    }
  });

  it("keeps the key for its next values, and follows the alias it was chosen by", async () => {
    const [one, other] = [await withKey(node, { aliasName: "alias/mine" }), await withKey(node)];
    await withSealed(node, "db", "alias/mine");
    const put = () =>
      node.call("PutSecretValue", {
        secretId: "db",
        clientRequestToken: freshToken(),
        secretString: "next",
      });

    await put();
    await node.call("UpdateAlias", { aliasName: "alias/mine", targetKeyId: other });
    await put();

    assert.deepEqual(sealersOf(node, "db"), [`${one}#1`, `${one}#1`, `${other}#1`]);
    await node.call("DeleteAlias", { aliasName: "alias/mine" });
    await assertRefused(put(), "encryption_failed");
  });
});

describe("UpdateSecret with another key", () => {
  const put = (secretString: string, versionStages?: readonly string[]) =>
    node.call("PutSecretValue", {
      secretId: "db",
      clientRequestToken: freshToken(),
      secretString,
      versionStages,
    });
  const moveTo = (kmsKeyId: string, secretString?: string) =>
    node.call("UpdateSecret", {
      secretId: "db",
      clientRequestToken: freshToken(),
      kmsKeyId,
      secretString,
    });
  const stages = ["AWSCURRENT", "AWSPREVIOUS", "AWSPENDING", "mine"] as const;

  beforeEach(async () => {
    await withSealed(node, "db");
    await put("labelled", ["mine"]);
    await put("current");
    await put("pending", ["AWSPENDING"]);
  });

  it("seals what is in use under it in one command, leaves the rest, and goes back", async () => {
    const id = await withKey(node);
    const first = `${node.keys.keyring()?.defaultKeyId ?? ""}#1`;
    const { view, proposed } = node.group;
    const sealed = () =>
      [...(view.secret("db")?.versions.keys() ?? [])].map(
        (versionId) => view.sealedValue("db", versionId)?.sealedValue,
      );
    const before = sealed();
    const commands = proposed.length;

    await moveTo(id);

    assert.equal(proposed.length, commands + 1);
    assert.deepEqual(sealersOf(node, "db"), [`${id}#1`, first, `${id}#1`, `${id}#1`]);
    assert.deepEqual(sealed(), before, "no value is sealed anew");
    const values = async () =>
      Promise.all(
        stages.map(async (versionStage) => {
          const read = await node.call("GetSecretValue", { secretId: "db", versionStage });
          return read.secretString;
        }),
      );
    assert.deepEqual(await values(), ["current", "hunter2", "pending", "labelled"]);

    await moveTo("");
    assert.deepEqual(sealersOf(node, "db"), [first, first, first, first]);
    assert.deepEqual(await values(), ["current", "hunter2", "pending", "labelled"]);
    assert.equal((await node.call("DescribeSecret", { secretId: "db" })).kmsKeyId, undefined);
  });

  it("seals a value that comes with it under the new key too", async () => {
    const id = await withKey(node);

    await moveTo(id, "newest");

    assert.equal(sealersOf(node, "db").at(-1), `${id}#1`);
    assert.equal(await valueOf(node, "db"), "newest");
  });

  it("changes nothing while the old key may not open", async () => {
    const [old, next] = [await withKey(node), await withKey(node)];
    await moveTo(old);
    await node.call("DisableKey", { keyId: old });

    await assertRefused(moveTo(next), "decryption_failed");

    assert.equal((await node.call("DescribeSecret", { secretId: "db" })).kmsKeyId, old);
  });
});

type Use = (key: string) => Promise<unknown>;

describe("a key that is not enabled", () => {
  const states = {
    Disabled: (keyId: string) => node.call("DisableKey", { keyId }),
    PendingDeletion: (keyId: string) => node.call("ScheduleKeyDeletion", { keyId, force: true }),
    spared: async (keyId: string) => {
      await node.call("ScheduleKeyDeletion", { keyId, force: true });
      await node.call("CancelKeyDeletion", { keyId });
    },
  };
  const reads: Readonly<Record<string, Use>> = {
    GetSecretValue: () => valueOf(node, "db"),
    "GetSecretValue on another node": async () => {
      const peer = await serviceNode({ peer: node });
      return valueOf(peer, "db");
    },
  };
  const writes: Readonly<Record<string, Use>> = {
    CreateSecret: (key) => withSealed(node, "new", key),
    "CreateSecret without a value": (kmsKeyId) =>
      node.call("CreateSecret", { name: "empty", clientRequestToken: freshToken(), kmsKeyId }),
    PutSecretValue: () =>
      node.call("PutSecretValue", {
        secretId: "db",
        clientRequestToken: freshToken(),
        secretString: "x",
      }),
    "UpdateSecret with a value": () =>
      node.call("UpdateSecret", {
        secretId: "db",
        clientRequestToken: freshToken(),
        secretString: "x",
      }),
    "UpdateSecret with the key": (kmsKeyId) =>
      node.call("UpdateSecret", { secretId: "usual", clientRequestToken: freshToken(), kmsKeyId }),
  };

  for (const [state, reach] of Object.entries(states)) {
    it(`seals nothing and opens nothing (${state})`, async () => {
      const key = await withKey(node);
      await withSealed(node, "db", key);
      await withSealed(node, "usual");
      await reach(key);

      for (const use of Object.values(reads)) await assertRefused(use(key), "decryption_failed");
      for (const use of Object.values(writes)) await assertRefused(use(key), "encryption_failed");

      const { secretValues, errors } = await node.call("BatchGetSecretValue", {
        secretIdList: ["db", "usual"],
      });
      assert.deepEqual(
        [secretValues?.map(({ name }) => name), errors?.map(({ errorCode }) => errorCode)],
        [["usual"], ["DecryptionFailure"]],
      );
      if (state === "PendingDeletion") await node.call("CancelKeyDeletion", { keyId: key });
      await node.call("EnableKey", { keyId: key });
      for (const use of Object.values({ ...reads, ...writes })) await use(key);
    });
  }

  it("takes no value that was sealed before it was stopped, and applied after", async () => {
    const key = await withKey(node);
    await withSealed(node, "db", key);
    beforeNextProposal(node, () => node.call("DisableKey", { keyId: key }));

    await assertRefused(writes["PutSecretValue"]?.(key) ?? Promise.resolve(), "encryption_failed");
    assert.equal(sealersOf(node, "db").length, 1);
  });

  it("sends a value on to the new version when it was rotated meanwhile", async () => {
    const key = await withKey(node);
    await withSealed(node, "db", key);
    beforeNextProposal(node, () => node.call("RotateKeyOnDemand", { keyId: key }));

    await writes["PutSecretValue"]?.(key);

    assert.deepEqual(sealersOf(node, "db"), [`${key}#1`, `${key}#2`]);
    assert.equal(await valueOf(node, "db"), "x");
  });
});

/** Something else is decided between the plan of a command and its place in the log. */
function beforeNextProposal({ group }: ServiceNode, happening: () => Promise<unknown>): void {
  const propose = group.propose.bind(group);
  group.propose = async (command) => {
    group.propose = propose;
    await happening();
    return propose(command);
  };
}

describe("what is moved about in the store", () => {
  it("does not open: values between the versions of a secret", async () => {
    await withSealed(node, "db");
    const clientRequestToken = freshToken();
    await node.call("PutSecretValue", { secretId: "db", clientRequestToken, secretString: "new" });
    const { view } = node.group;
    const [before = "", after = ""] = [...(view.secret("db")?.versions.keys() ?? [])];
    const value = view.sealedValue("db", before);
    assert.ok(value);

    view.absorb([{ row: "value", name: "db", versionId: after, value }]);

    await assertRefused(valueOf(node, "db"), "decryption_failed");
    const versionStage = "AWSPREVIOUS";
    const { secretString } = await node.call("GetSecretValue", { secretId: "db", versionStage });
    assert.equal(secretString, "hunter2");
  });

  it("does not open: data keys between secrets, material between keys", async () => {
    const [one, other] = [await withKey(node), await withKey(node)];
    await withSealed(node, "a", one);
    await withSealed(node, "b", one);
    await withSealed(node, "c", other);
    const { view } = node.group;
    const stored = (name: string) => {
      const versionId = [...(view.secret(name)?.versions.keys() ?? [])][0] ?? "";
      const value = view.sealedValue(name, versionId);
      assert.ok(value);
      return { name, versionId, value };
    };
    const [a, b] = [stored("a"), stored("b")];
    view.absorb([{ row: "value", ...a, value: b.value }]);
    await assertRefused(valueOf(node, "a"), "decryption_failed");
    const { sealedDataKey } = b.value;
    view.absorb([{ row: "value", ...a, value: { ...a.value, sealedDataKey } }]);
    await assertRefused(valueOf(node, "a"), "decryption_failed");

    const [key, foreign] = [storedKey(node, one), storedKey(node, other)];
    assert.ok(key && foreign);
    const content = recordTables.key.encode({ ...key, versions: foreign.versions });
    const place = { table: "key", id: one };
    view.absorb([{ row: "record", place, record: { revision: 99, content } }]);
    await assertRefused(valueOf(node, "b"), "decryption_failed");
    assert.equal(await valueOf(node, "c"), "hunter2");
  });
});

describe("who may use a key", () => {
  const asked: unknown[] = [];
  let denied: string | undefined;

  beforeEach(async () => {
    asked.length = 0;
    denied = undefined;
    node = await serviceNode({
      authorize: (asker, action, resource) => {
        if (action.startsWith("kms:")) {
          asked.push([action, resource, asker.context?.keyUse]);
        }
        if (action !== denied) return undefined;
        return refuse("access_denied", { principal: "p", action, resource: "r" }).refusal;
      },
    });
  });

  it("is asked of its policy, with what AWS tells of the secret", async () => {
    const id = await withKey(node);
    await withSealed(node, "db", id);
    asked.length = 0;

    const { arn, versionId } = await node.call("GetSecretValue", { secretId: "db" });

    assert.deepEqual(asked, [
      [
        "kms:Decrypt",
        { named: id, arn: arnOf(id), arnIfAbsent: arnOf(id), key: storedKey(node, id) },
        {
          viaService: "secretsmanager.us-east-1.amazonaws.com",
          secretArn: arn,
          secretVersionId: versionId,
        },
      ],
    ]);
  });

  it("decides on reading, on writing, and on choosing the key", async () => {
    const id = await withKey(node);
    await withSealed(node, "db", id);

    denied = "kms:Decrypt";
    await assertRefused(valueOf(node, "db"), "kms_access_denied");
    denied = "kms:GenerateDataKey";
    await assertRefused(withSealed(node, "new", id), "kms_access_denied");
    assert.equal(await valueOf(node, "db"), "hunter2");
  });

  it("is decided by the policy of the key, whatever else allows it", async () => {
    node = await serviceNode();
    const id = await withKey(node);
    await withSealed(node, "db", id);
    const policyFor = (user: string): string =>
      JSON.stringify({
        Version: "2012-10-17",
        Statement: {
          Effect: "Allow",
          Principal: { AWS: `arn:aws:iam::000000000000:user/${user}` },
          Action: "kms:*",
          Resource: "*",
        },
      });

    await node.call("PutKeyPolicy", { keyId: id, policy: policyFor("somebody") });

    await assertRefused(valueOf(node, "db"), "kms_access_denied");
    await assertRefused(node.call("DescribeKey", { keyId: id }), "access_denied");
    // The administrator of the configuration file can still put it right.
    await node.call("PutKeyPolicy", { keyId: id, policy: policyFor("administrator") });
    assert.equal(await valueOf(node, "db"), "hunter2");
  });

  it("can be told by the key that a request chooses, whatever it calls it", async () => {
    node = await serviceNode();
    const [one, other] = [await withKey(node, { aliasName: "alias/mine" }), await withKey(node)];
    const { principal } = await addUser(node, "chooser", {
      statements: [
        { Effect: "Allow", Action: "*", Resource: "*" },
        {
          Effect: "Deny",
          Action: "secretsmanager:CreateSecret",
          Resource: "*",
          Condition: { ArnEquals: { "secretsmanager:KmsKeyArn": arnOf(one) } },
        },
      ],
    });
    const create = (name: string, kmsKeyId?: string) =>
      node.call("CreateSecret", { name, kmsKeyId, clientRequestToken: freshToken() }, principal);

    for (const kmsKeyId of [one, arnOf(one), "alias/mine", aliasArn]) {
      await assertRefused(create("db", kmsKeyId), "access_denied");
    }
    await create("db", other);
    await create("plain");
  });

  it("does not matter for the default key", async () => {
    await withSealed(node, "db");
    denied = "kms:Decrypt";

    assert.equal(await valueOf(node, "db"), "hunter2");
    assert.deepEqual(asked, []);
  });

  it("leaves existing versions alone for who may not open them", async () => {
    const [old, next] = [await withKey(node), await withKey(node)];
    await withSealed(node, "db", old);
    denied = "kms:Encrypt";

    await node.call("UpdateSecret", {
      secretId: "db",
      clientRequestToken: freshToken(),
      kmsKeyId: next,
    });

    assert.deepEqual(sealersOf(node, "db"), [`${old}#1`]);
    assert.equal((await node.call("DescribeSecret", { secretId: "db" })).kmsKeyId, next);
  });
});
