// What the audit log keeps of the calls on a key, and how a search finds them.
import assert from "node:assert/strict";
import { join } from "node:path";
import type { KMS } from "@aws-sdk/client-kms";
import { after, before, describe, it } from "mocha";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { callNames, operations } from "../../../src/contract/operations.ts";
import type { AuditEvent } from "../../../src/core/audit/audit-event.ts";
import { destroyed } from "../../../src/core/keys/key-states.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { until } from "../../support/waiting.ts";
import { connectToKms, exceptionOf } from "./kms-client.ts";
import { changeStoredKey } from "./stored-key.ts";

const plaintext = () => Buffer.from("data");
const callsOnAKey = callNames.filter(
  (name) => operations[name].action.startsWith("kms:") && operations[name].on === "arn",
);

let clock: MovableClock;
let node: DevNode;
let kms: KMS;
let stranger: HoldfastClient;

async function createKey(alias: string): Promise<{ id: string; arn: string }> {
  const { keyMetadata } = await node.client.createKey({ aliasName: alias });
  return { id: keyMetadata?.keyId ?? assert.fail(), arn: keyMetadata?.arn ?? assert.fail() };
}

/** Returns the newest record first. */
async function search(filter: { action?: string; secret?: string }): Promise<AuditEvent[]> {
  const { records } = await node.client.searchAudit(filter);
  return records.map(({ json = "" }) => JSON.parse(json) as AuditEvent);
}

async function lastRecordOf(action: string): Promise<AuditEvent> {
  return (await search({ action }))[0] ?? assert.fail(`no record of ${action}`);
}

const keysIn = ({ resources = [] }: AuditEvent) =>
  resources.filter(({ type }) => type === "AWS::KMS::Key").map(({ ARN }) => ARN);

/** Makes the call with a request that names the key only by its alias, or by a ciphertext. */
async function callOnKey(
  client: HoldfastClient,
  name: (typeof callsOnAKey)[number],
  alias: string,
) {
  const { ciphertextBlob } = await node.client.encrypt({ keyId: alias, plaintext: plaintext() });
  const fields = {
    keyId: name === "Decrypt" ? undefined : alias,
    targetKeyId: alias,
    destinationKeyId: alias,
    aliasName: name === "CreateAlias" ? `${alias}-2` : alias,
    ciphertextBlob,
    plaintext: plaintext(),
    numberOfBytes: 16,
    description: "new",
    tags: [{ key: "team", value: "shop" }],
    tagKeys: ["team"],
    policy: (await node.client.getKeyPolicy({ keyId: alias })).policy,
    holder: "user/holder",
    level: "encrypt",
  };
  const request = Object.entries(fields).filter(([field]) => field in operations[name].input);
  const method = Reflect.get(client, name.charAt(0).toLowerCase() + name.slice(1)) as (
    request: object,
  ) => Promise<unknown>;
  await exceptionOf(method.call(client, Object.fromEntries(request)));
}

describe("the audit log of a key", () => {
  before(async () => {
    clock = new MovableClock();
    node = await startDevNode({ clock });
    kms = connectToKms(node);
    stranger = await node.user("stranger");
    await node.user("holder");
  });
  after(() => node[Symbol.asyncDispose]());

  for (const name of callsOnAKey) {
    it(`has the key's ARN in a record of ${name}, also if the call is denied`, async () => {
      const alias = `alias/${name}`;
      const { arn } = await createKey(alias);

      await callOnKey(stranger, name, alias);
      const denied = await lastRecordOf(name);
      await callOnKey(node.client, name, alias);
      const allowed = await lastRecordOf(name);

      assert.equal(denied.errorCode, "AccessDeniedException");
      assert.equal(keysIn(denied)[0], arn);
      assert.doesNotMatch(allowed.errorCode ?? "none", /AccessDenied|Validation/);
      assert.equal(keysIn(allowed)[0], arn);
    });
  }

  it("has the ARN and the ID of a key that was created", async () => {
    const { id, arn } = await createKey("alias/created");

    const record = await lastRecordOf("CreateKey");

    assert.deepEqual(keysIn(record), [arn]);
    assert.equal(record.responseElements?.["keyId"], id);
  });

  it("has the key whose aliases were listed", async () => {
    const { arn } = await createKey("alias/listed");
    await node.client.listAliases({ keyId: "alias/listed" });

    assert.deepEqual(keysIn(await lastRecordOf("ListAliases")), [arn]);
  });

  it("has both keys of an alias that moves, and of a ReEncrypt that is denied", async () => {
    const from = await createKey("alias/from");
    const to = await createKey("alias/to");
    const { ciphertextBlob } = await node.client.encrypt({
      keyId: from.id,
      plaintext: plaintext(),
    });
    await assert.rejects(stranger.reEncrypt({ ciphertextBlob, destinationKeyId: "alias/to" }));
    await node.client.updateAlias({ aliasName: "alias/from", targetKeyId: "alias/to" });

    assert.deepEqual(keysIn(await lastRecordOf("ReEncrypt")), [from.arn, to.arn]);
    assert.deepEqual(keysIn(await lastRecordOf("UpdateAlias")), [to.arn, from.arn]);
  });

  it("names the secret, and not its key, in the record of a read", async () => {
    await createKey("alias/secrets");
    const secret = { name: "shop/db", secretString: "value", kmsKeyId: "alias/secrets" };
    const { arn } = await node.client.createSecret(secret);
    await node.client.getSecretValue({ secretId: "shop/db" });

    assert.equal((await lastRecordOf("GetSecretValue")).resources?.[0]?.ARN, arn);
  });

  it("has the key's ARN in the events that the node records by itself", async () => {
    const { arn } = await createKey("alias/rotated");
    await node.client.rotateKeyOnDemand({ keyId: "alias/rotated" });
    // The job for keys runs once a minute.
    clock.advance(60_000);

    await until("the rewrapping is recorded", async () => {
      const records = await search({ action: "RewrapDataKeys", secret: "alias/rotated" });
      return records.flatMap(keysIn).includes(arn);
    });
  });

  it("has the exception that a client of KMS got", async () => {
    await createKey("alias/disabled");
    await kms.disableKey({ KeyId: "alias/disabled" });
    const gone = await createKey("alias/destroyed");
    await changeStoredKey(node, gone.id, destroyed);
    const encrypt = (KeyId: string) => kms.encrypt({ KeyId, Plaintext: plaintext() });
    const Tags = [{ TagKey: "aws:reserved", TagValue: "" }];
    const failures = [
      ["Encrypt", "DisabledException", () => encrypt("alias/disabled")],
      ["Encrypt", "NotFoundException", () => encrypt("alias/none")],
      ["DescribeKey", "NotFoundException", () => kms.describeKey({ KeyId: gone.id })],
      ["ListKeys", "InvalidMarkerException", () => kms.listKeys({ Marker: "none" })],
      ["TagKey", "TagException", () => kms.tagResource({ KeyId: "alias/disabled", Tags })],
    ] as const;

    for (const [action, exception, call] of failures) {
      assert.equal(await exceptionOf(call()), exception);
      assert.equal((await lastRecordOf(action)).errorCode, exception);
    }
  });

  it("is searched by a key's ID, ARN or alias with the same result", async () => {
    const alias = "alias/searched";
    const { id, arn } = await createKey(alias);
    const { ciphertextBlob } = await node.client.encrypt({ keyId: id, plaintext: plaintext() });
    await node.client.decrypt({ ciphertextBlob });
    await node.client.disableKey({ keyId: alias });

    for (const secret of [id, arn, alias, arn.replace(`key/${id}`, alias)]) {
      const names = (await search({ secret })).map(({ eventName }) => eventName).reverse();
      assert.deepEqual(names, ["CreateKey", "Encrypt", "Decrypt", "DisableKey"], secret);
    }
  });

  it("still finds a secret whose name is also an alias", async () => {
    await createKey("alias/shared");
    await node.client.createSecret({ name: "alias/shared" });

    assert.equal((await search({ secret: "alias/shared", action: "CreateSecret" })).length, 1);
  });

  it("says so if a search cannot tell which key an alias names", async () => {
    await createKey("alias/known");
    const warningOf = async (...words: string[]) =>
      (await runHoldfast(["audit", "search", ...words], { environment: node.environment })).stderr;
    const files = join(node.folder, "node", "audit");

    assert.equal(await warningOf("--secret", "alias/known"), "");
    assert.match(await warningOf("--secret", "alias/deleted"), /search for the key's ID/);
    assert.match(await warningOf(files, "--secret", "alias/known"), /search for the key's ID/);
  });
});
