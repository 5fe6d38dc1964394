import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import type { AuditGate } from "../../../src/core/api/audit-gate.ts";
import type { Caller } from "../../../src/core/services/authorization/caller.ts";
import {
  operations,
  type DraftOf,
  type PublicOperationName,
  type ResponseOf,
} from "../../../src/contract/operations.ts";
import {
  administrator,
  assertRefused,
  callerOf,
  serviceNode,
  stranger,
  token,
  type ServiceNode,
} from "../services/service-node.ts";
import { recordedCalls, RecordedTrail } from "../../node/audit/recorded-trail.ts";
import { authenticatedAs, pipelineCalls } from "../../support/test-pipeline.ts";

let node: ServiceNode;
let trail: RecordedTrail;
let calls: AuditGate;
beforeEach(async () => {
  node = await serviceNode();
  trail = new RecordedTrail();
  calls = recordedCalls(trail, node.clock);
});

function call<Name extends PublicOperationName>(
  operation: Name,
  draft: DraftOf<Name>,
  change: Partial<Caller> = {},
): Promise<ResponseOf<Name>> {
  const recorded = pipelineCalls({
    audit: calls,
    call: node.dispatcher.call.bind(node.dispatcher),
  });
  const origin = { sourceIp: "192.0.2.7", userAgent: "curl/8" };
  return recorded(operation, { ...callerOf(node.clock), ...origin, ...change }, draft);
}

async function callsOfFollower() {
  const follower = await serviceNode({ peer: node, seed: "follower" });
  follower.group.follow((request) => node.dispatcher.serveForwarded(request));
  return pipelineCalls({ audit: calls, call: follower.dispatcher.call.bind(follower.dispatcher) });
}

const db = { name: "db", clientRequestToken: token(1), secretString: "hunter2" };

describe("AuditGate", () => {
  it("records only the ID of a token that is given in place of an ID or a name", async () => {
    const principal = "user/ci";
    await call("CreatePrincipal", { principal });
    const { token: leaked = "", tokenId } = await call("CreateToken", { principal });
    const secret = leaked.split("_")[2] ?? assert.fail();
    const others = [
      `hfs_ASIAAAAAAAAAAAAAAAAA_${secret.slice(0, 40)}_${secret}`,
      ...["hfc_", "hfl_", "hfr_eyJ", "hfshare-"].map((prefix) => prefix + secret + secret),
      `hfj_${secret}@10.0.0.1:7403`,
      `eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJjaSJ9.${secret}`,
    ];

    await assert.rejects(call("DeleteToken", { principal, tokenId: leaked }));
    assert.equal(trail.events.at(-1)?.requestParameters?.["tokenId"], `hft_${tokenId}_[redacted]`);
    for (const secretId of [leaked, `Bearer ${leaked}\n`, ...others]) {
      await assert.rejects(call("GetSecretValue", { secretId }));
      await assert.rejects(call("GetSecretValue", { secretId }, { principal: stranger }));
      await call("BatchGetSecretValue", { secretIdList: [secretId] });
    }
    assert.deepEqual(
      trail.events.filter((each) => JSON.stringify(each).includes(secret.slice(0, 20))),
      [],
    );
  });

  it("lets no user or secret hide behind a name that looks like a token", async () => {
    const principal = `user/hfc_${"a".repeat(60)}`;
    await call("CreatePrincipal", { principal });
    assert.equal(trail.events.at(-1)?.requestParameters?.["principal"], principal);
    const { arn, name } = await call("CreateSecret", { ...db, name: `hfc_${"a".repeat(99)}` });
    await call("GetSecretValue", { secretId: name });
    assert.equal(trail.events.at(-1)?.resources?.[0]?.ARN, arn);
  });

  it("records a batch that changed nothing under each secret, with its outcome and no step", async () => {
    const changes = ["a", "b"].map((name) => ({ name, action: "create" as const }));
    const batch = { clientRequestToken: token(2), changes };
    await call("ChangeSecrets", batch);
    trail.events.length = 0;

    await call("ChangeSecrets", batch);
    await call("ChangeSecrets", {
      ...batch,
      dryRun: true,
      changes: [{ name: "c", action: "create" }],
    });
    await assert.rejects(call("ChangeSecrets", { ...batch, clientRequestToken: token(3) }));

    const recorded = trail.events.filter(
      ({ requestParameters }) => requestParameters?.["secretId"] !== undefined,
    );
    assert.deepEqual(
      recorded.map((each) => [
        each.eventName,
        each.requestParameters?.["secretId"],
        each.errorCode,
        each.additionalEventData?.["replayed"],
      ]),
      [
        ["ChangeSecrets", "a", undefined, true],
        ["ChangeSecrets", "b", undefined, true],
        ["ChangeSecrets", "c", undefined, undefined],
        ["ChangeSecrets", "a", "ResourceExistsException", undefined],
        ["ChangeSecrets", "b", "ResourceExistsException", undefined],
      ],
    );
  });

  it("makes a grant traceable, also when the leader decided it, and records no query of a URL", async () => {
    const follower = await serviceNode({ peer: node, seed: "follower" });
    follower.group.follow((request) => node.dispatcher.serveForwarded(request));
    const recorded = pipelineCalls({
      audit: calls,
      call: follower.dispatcher.call.bind(follower.dispatcher),
    });
    await node.call("CreatePrincipal", { principal: "user/bob" });

    const { tokenId } = await recorded("CreateToken", callerOf(node.clock), {
      principal: "user/bob",
    });
    await call("RegisterRotationFunction", {
      name: "f",
      url: "https://f.example.com/run?code=key",
    });

    const [created, registered] = trail.events;
    assert.deepEqual(
      [created?.responseElements?.["tokenId"], created?.additionalEventData?.["grantsAccessTo"]],
      [tokenId, "user/bob"],
    );
    assert.equal(registered?.requestParameters?.["url"], "https://f.example.com/run");
  });

  it("tells by which statement a change was allowed, on whichever node that was decided", async () => {
    const recorded = await callsOfFollower();

    await recorded("CreateSecret", callerOf(node.clock), db);

    const { additionalEventData } = trail.events[0] ?? assert.fail("there is no record");
    assert.deepEqual(additionalEventData, { allowedBy: "identity Administrator 1" });
  });

  it("names the key of a grant that a follower was asked to revoke", async () => {
    const { keyMetadata } = await call("CreateKey", { aliasName: "alias/app" });
    const grant = { keyId: "alias/app", holder: "user/bob" };
    await call("CreatePrincipal", { principal: grant.holder });
    await call("PutKeyGrant", { ...grant, level: "decrypt" });

    const recorded = await callsOfFollower();
    await recorded("DeleteKeyGrant", callerOf(node.clock), grant);

    assert.equal(trail.events.at(-1)?.resources?.[0]?.ARN, keyMetadata?.arn);
  });

  it("records a read as CloudTrail would: who, from where, what, and which version", async () => {
    const { arn = "" } = await call("CreateSecret", db);
    const origin = {
      sourceIp: "192.0.2.7",
      userAgent: "curl/8",
      accessKeyId: "HFKAAAAAAAAAAAAAAAAA",
    };
    const draft = { secretId: "db" };
    const record = calls.begin("GetSecretValue", { ...callerOf(node.clock), ...origin }, draft);
    await record.succeeded(await node.dispatcher.call("GetSecretValue", record.caller, draft));

    const { eventID, ...read } = trail.events[1] ?? assert.fail("there is no second record");
    assert.match(eventID, /^[0-9a-f-]{36}$/);
    assert.deepEqual(JSON.parse(JSON.stringify(read)), {
      eventTime: "2026-01-01T00:00:00.000Z",
      eventSource: "secretsmanager.amazonaws.com",
      eventName: "GetSecretValue",
      eventType: "AwsApiCall",
      awsRegion: "us-east-1",
      recipientAccountId: "000000000000",
      sourceIPAddress: "192.0.2.7",
      userAgent: "curl/8",
      userIdentity: {
        type: "IAMUser",
        person: "user/administrator",
        arn: administrator.arn,
        accountId: "000000000000",
        accessKeyId: "HFKAAAAAAAAAAAAAAAAA",
      },
      requestParameters: { secretId: "db" },
      responseElements: null,
      additionalEventData: { versionId: token(1), allowedBy: "identity reads 1" },
      requestID: "request-1",
      resources: [{ ARN: arn, accountId: "000000000000", type: "AWS::SecretsManager::Secret" }],
      readOnly: true,
    });
  });

  it("records each secret of a batch by itself, and each that was not given", async () => {
    await call("CreateSecret", db);
    await call("BatchGetSecretValue", { secretIdList: ["db", "absent"] });

    const told = trail.events.slice(1).map(({ eventName, requestParameters, errorCode }) => {
      return [eventName, Object.values(requestParameters ?? {})[0], errorCode];
    });
    assert.equal(told.length, 3);
    assert.deepEqual(told[0], ["BatchGetSecretValue", ["db", "absent"], undefined]);
    assert.match(String(told[1]?.[1]), /:secret:db-/);
    assert.deepEqual(told[2], ["GetSecretValue", "absent", "ResourceNotFoundException"]);
  });

  it("records denials and requests that are not valid, with their reason", async () => {
    await assertRefused(
      call("GetSecretValue", { secretId: "db" }, { principal: stranger }),
      "access_denied",
    );
    await assertRefused(call("GetSecretValue", { secretId: "" }), "validation_failed");

    const [denied, invalid] = trail.events;
    assert.equal(denied?.errorCode, "AccessDeniedException");
    assert.match(denied.errorMessage ?? "", /stranger is not authorized to perform/);
    assert.equal(denied.userIdentity.arn, stranger.arn);
    assert.equal(invalid?.errorCode, "ValidationException");
  });

  it("answers whoever has signed in when the record is on the disk, and not before", async () => {
    await call("CreateSecret", db);
    await call("DescribeSecret", { secretId: "db" });
    await call("ListSecrets", {});
    assert.equal(trail.synced, 3);

    const denied = call("DescribeSecret", { secretId: "db" }, { principal: stranger });
    await assertRefused(denied, "access_denied");
    await assertRefused(call("DescribeSecret", { secretId: "absent" }), "secret_not_found");
    assert.equal(trail.synced, 5);
  });

  it("tells which token somebody has signed in with, by its public id", async () => {
    const principal = { ...administrator, credential: "0123456789abcdef" };
    await call("ListSecrets", {}, { principal });

    assert.equal(trail.events[0]?.userIdentity.accessKeyId, "0123456789abcdef");
  });

  it("tells of what a part of the program reads who did, and in whose name", async () => {
    await call("CreateSecret", db);
    const caller = callerOf(node.clock);
    const draft = { secretId: "db" };

    await calls.recorded("GetSecretValue", caller, draft, (told) =>
      node.dispatcher.call("GetSecretValue", told, draft),
    );

    const [, read] = trail.events;
    const { invokedBy, arn } = read?.userIdentity ?? {};
    assert.deepEqual([invokedBy, arn], ["secretsmanager.amazonaws.com", administrator.arn]);
    assert.equal(read?.sourceIPAddress, "secretsmanager.amazonaws.com");
  });

  it("says nothing of an error that nobody foresaw but that there was one", async () => {
    const broken = pipelineCalls({
      audit: calls,
      call: () => Promise.reject(new Error("hunter2 does not fit")),
    });

    await assert.rejects(broken("GetSecretValue", callerOf(node.clock), { secretId: "db" }));

    const [event] = trail.events;
    assert.deepEqual([event?.errorCode, event?.errorMessage], ["InternalServiceError", undefined]);
  });

  it("records a refusal of an operation once, though the transport reports it again", async () => {
    const choices = { audit: calls, call: node.dispatcher.call.bind(node.dispatcher) };
    const { request, time } = await authenticatedAs(callerOf(node.clock), choices);

    await request.call("GetSecretValue", { secretId: "x" }, time).then(
      () => assert.fail("the secret does not exist"),
      (error: unknown) => request.fail(error),
    );

    assert.equal(trail.events.length, 1);
  });

  describe("while the trail cannot be written", () => {
    it("does nothing that reveals or changes a secret, and counts who was turned away", async () => {
      await call("CreateSecret", db);
      trail.isWritable = false;
      const proposed = node.group.proposed.length;

      await assertRefused(call("GetSecretValue", { secretId: "db" }), "audit_unavailable");
      await assertRefused(call("GetRandomPassword", {}), "audit_unavailable");
      await assertRefused(call("GetOrphan", { id: "db/1" }), "audit_unavailable");
      const session = { role: "role/reader", sessionName: "run" };
      await assertRefused(call("AssumeRole", session), "audit_unavailable");
      await assertRefused(call("DeleteSecret", { secretId: "db" }), "audit_unavailable");
      const { name } = await call("DescribeSecret", { secretId: "db" });

      assert.equal(name, "db");
      assert.equal(node.group.proposed.length, proposed);
      assert.equal(trail.missed, 5);
    });

    it("gives out no secret that was read when it broke, and says of a change that it may be done", async () => {
      await call("CreateSecret", db);
      trail.isBreaking = true;

      await assertRefused(call("GetSecretValue", { secretId: "db" }), "audit_unavailable");
      const deletion = call("DeleteSecret", { secretId: "db" });
      await assertRefused(deletion, "outcome_unknown", { reason: "audit_unavailable" });
    });
  });

  describe("of strangers", () => {
    const turned = { eventName: "GetSecretValue", requestId: "r", sourceIp: "192.0.2.7" };

    it("records who was not recognised, without a principal", () => {
      const accessKeyId = "HFKABBBBBBBBBBBBBBBB";
      calls.rejected(refuseCall("unrecognized_client", {}), { ...turned, accessKeyId });

      const [event] = trail.events;
      assert.deepEqual(event?.userIdentity, { type: "Unknown", accessKeyId });
      assert.equal(event.errorCode, "UnrecognizedClientException");
    });

    it("writes so many of one network, and tells later how many it left out", () => {
      for (let each = 0; each < 500; each += 1) {
        calls.rejected(refuseCall("unrecognized_client", {}), turned);
      }
      assert.equal(trail.events.length, 100);

      const other = { ...turned, sourceIp: "198.51.100.1" };
      calls.rejected(refuseCall("unrecognized_client", {}), other);

      const told = trail.events.at(-1)?.additionalEventData;
      assert.deepEqual(told, { refusalsLeftOutBefore: 400 });
    });
  });

  describe("of streams", () => {
    const caller = (): Caller => callerOf(node.clock);

    async function* messages(): AsyncGenerator<string> {
      assert.equal(trail.events.length, 0);
      yield "one";
      assert.equal(trail.events.length, 1);
      yield "two";
    }

    it("records one when its first message leaves, and only then", async () => {
      const received: string[] = [];
      for await (const each of calls.stream(caller(), "Watch", messages())) {
        received.push(each);
      }

      assert.deepEqual(received, ["one", "two"]);
      assert.equal(trail.events.length, 1);
    });

    it("records one that is refused, once", async () => {
      async function* refused(): AsyncGenerator<never> {
        yield* [];
        throw refuseCall("watch_ended", {});
      }

      const all = calls.stream(caller(), "Watch", refused());
      await assertRefused(all.next(), "watch_ended");

      assert.deepEqual(
        trail.events.map(({ errorCode }) => errorCode),
        ["ServiceUnavailableException"],
      );
    });
  });
});

describe("the audited fields", () => {
  for (const [operation, { input, audit: members }] of Object.entries(operations)) {
    it(`has no member of ${operation} that the model calls sensitive`, () => {
      for (const name of members) {
        const shape = input[name]?.shape;
        assert.ok(shape, `${operation} has no member ${name}`);
        assert.ok(!("sensitive" in shape), `${name} is sensitive`);
      }
    });
  }
});
