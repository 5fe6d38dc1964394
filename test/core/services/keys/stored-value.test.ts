// What happens when a value is opened with a record that was read before another write.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { InvariantViolation } from "../../../../src/base/assert.ts";
import { OpenError } from "../../../../src/core/crypto/open-error.ts";
import type { SecretRecord } from "../../../../src/core/secrets/secret.ts";
import { requireKeyring } from "../../../../src/core/services/deps.ts";
import { valueOf } from "../../../../src/core/services/exposure/stored-parts.ts";
import { decryptVersion } from "../../../../src/features/environments/definitions.ts";
import { callOn } from "../access/known-user.ts";
import { refusalOf, serviceNode, token, withSecret, type ServiceNode } from "../service-node.ts";
import { rewrapAll } from "./key-churn.ts";

describe("a record from before another write", () => {
  let node: ServiceNode;
  let held: SecretRecord;

  beforeEach(async () => {
    node = await serviceNode();
    await withSecret(node);
    held = node.group.view.secret("db") ?? assert.fail();
  });

  const search = () => valueOf(node.parts, held, token(1));
  const read = () =>
    decryptVersion({ ...callOn(node), keyring: requireKeyring(node.parts.keys) }, held, token(1));
  const purge = () =>
    node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });

  it("opens a value that a key's rotation has rewrapped", async () => {
    await node.call("RotateKeyOnDemand", { keyId: "alias/aws/secretsmanager" });
    await rewrapAll(node);

    assert.equal(search()?.text, "hunter2");
    assert.equal(read(), "hunter2");
  });

  it("opens a value that has moved to another key, unless that key is disabled", async () => {
    const keyId = (await node.call("CreateKey", {})).keyMetadata?.keyId;
    const clientRequestToken = token(2);
    await node.call("UpdateSecret", { secretId: "db", kmsKeyId: keyId, clientRequestToken });
    assert.equal(search()?.text, "hunter2");

    await node.call("DisableKey", { keyId });

    assert.equal(search(), undefined);
    assert.throws(read, refusalOf("decryption_failed"));
  });

  it("leaves a purged value unchecked, and does not take it for an empty one", async () => {
    await purge();

    assert.equal(search(), undefined);
    assert.throws(read, refusalOf("records_changed"));
  });

  it("leaves the value unchecked if a new secret has the same name and version ID", async () => {
    await purge();
    await withSecret(node);

    assert.equal(search(), undefined);
  });

  it("does not hide a damaged value", () => {
    const { view } = node.group;
    const stored = view.sealedValue("db", token(1)) ?? assert.fail();
    const sealedValue = stored.sealedValue.map((byte, at, { length }) =>
      at === length - 1 ? byte ^ 1 : byte,
    );
    const value = { ...stored, sealedValue };
    view.absorb([{ row: "value", name: "db", versionId: token(1), value }]);

    assert.throws(search, OpenError);
  });

  it("does not hide a version that has lost its value", () => {
    node.group.view.absorb([{ row: "value", name: "db", versionId: token(1), value: undefined }]);

    assert.throws(read, InvariantViolation);
  });
});
