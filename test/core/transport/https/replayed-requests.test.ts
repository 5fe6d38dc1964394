// The same signed request, shown to a node twice: honest within seconds, and a replay after that.
import { createHash } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import {
  refuseCall,
  RefusedError,
  type RefusalCode,
  type ErrorDetailsByCode,
} from "../../../../src/contract/errors/errors.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import {
  administratorCredentials,
  type CredentialStore,
} from "../../../../src/core/api/auth/credentials.ts";
import {
  readSignatureClaim,
  readHeaders,
  rejectReplay,
} from "../../../../src/core/api/auth/sigv4.ts";
import { secretsManagerProtocol } from "../../../../src/core/transport/https/aws-json.ts";
import { iamProtocol } from "../../../../src/core/transport/https/iam.ts";
import { kmsProtocol } from "../../../../src/core/transport/https/kms.ts";
import { verifySignature } from "../../../support/verify-signature.ts";
import {
  callNames,
  operations,
  secretOperationNames,
} from "../../../../src/contract/operations.ts";
import {
  accessKeyId,
  administrator,
  now,
  rawHeaders,
  region,
  secretAccessKey,
  signedRequest,
  wireBytes,
  type RawRequest,
} from "./signed-request.ts";
import { openEndpoint, stoppedClock } from "./test-endpoint.ts";

let credentials: CredentialStore;
beforeEach(() => {
  credentials = administratorCredentials({
    principalArn: administrator.arn,
    account: administrator.account,
    tokenSha256: createHash("sha256").update("hft_token").digest("hex"),
    accessKeyId,
    secretAccessKey,
  });
});

/** Every operation of Secrets Manager is in one of the two. */
const takenOnce: readonly (readonly [operation: string, body: object])[] = [
  ["DeleteSecret", { SecretId: "db" }],
  ["RestoreSecret", { SecretId: "db" }],
  ["TagResource", { SecretId: "db", Tags: [] }],
  ["UntagResource", { SecretId: "db", TagKeys: ["a"] }],
  ["UpdateSecretVersionStage", { SecretId: "db", VersionStage: "A" }],
  ["UpdateSecret", { SecretId: "db", Description: "SecretString" }],
  ["CancelRotateSecret", { SecretId: "db" }],
  ["PutResourcePolicy", { SecretId: "db", ResourcePolicy: "{}" }],
  ["DeleteResourcePolicy", { SecretId: "db" }],
  ["ReplicateSecretToRegions", { SecretId: "db", AddReplicaRegions: [{ Region: "eu-west-1" }] }],
  ["RemoveRegionsFromReplication", { SecretId: "db", RemoveReplicaRegions: ["eu-west-1"] }],
  ["StopReplicationToReplica", { SecretId: "db" }],
];
const takenAgain: readonly (readonly [operation: string, body: object])[] = [
  ["BatchGetSecretValue", { SecretIdList: ["db"] }],
  ["DescribeSecret", { SecretId: "db" }],
  ["GetRandomPassword", { PasswordLength: 20 }],
  ["GetResourcePolicy", { SecretId: "db" }],
  ["GetSecretValue", { SecretId: "db" }],
  ["ListSecretVersionIds", { SecretId: "db" }],
  ["ListSecrets", { MaxResults: 1 }],
  ["ValidateResourcePolicy", { ResourcePolicy: "{}" }],
  ["RotateSecret", { SecretId: "db" }],
  ["CreateSecret", { Name: "db", SecretString: "a" }],
  ["PutSecretValue", { SecretId: "db", SecretString: "a" }],
  ["UpdateSecret", { SecretId: "db", SecretString: "a" }],
  ["UpdateSecret", { SecretId: "db", SecretBinary: "YQ==" }],
];

describe("the same signature, twice on one node", () => {
  for (const [operation, body] of takenOnce) {
    it(`is taken for ${operation} for five seconds, then refused until it has expired`, async () => {
      const request = await signedRequest({ operation, body: JSON.stringify(body) });
      verify(request, now);

      assert.deepEqual(verify(request, now + 5_000), administrator);
      for (const later of [5_001, 5 * 60_000]) {
        assert.throws(() => verify(request, now + later), /received before/);
      }
      assert.throws(() => verify(request, now + 5 * 60_000 + 1_000), refusedFor(/expired/));
    });
  }

  for (const [operation, body] of takenAgain) {
    it(`is taken for ${operation} with ${Object.keys(body).join(", ")}`, async () => {
      const request = await signedRequest({ operation, body: JSON.stringify(body) });

      assert.deepEqual(
        [verify(request, now), verify(request, now + 60_000)],
        Array(2).fill(administrator),
      );
    });
  }

  it("is refused for a late copy of an IAM write, and taken for a read", async () => {
    const verifyIam = async (Action: string, at: number) => {
      const policy = Action === "GetRole" ? "" : "&PolicyArn=arn:aws:iam::000000000000:policy/app";
      const body = `Action=${Action}&Version=2010-05-08&RoleName=app${policy}`;
      const request = await signedRequest({ service: "iam", target: "left out", body });
      // IAM accepts this scope in every region.
      return verify(request, at, iamProtocol, "eu-west-1");
    };
    await verifyIam("AttachRolePolicy", now);
    await verifyIam("GetRole", now);

    await assert.rejects(verifyIam("AttachRolePolicy", now + 5_001), /received before/);
    assert.deepEqual(await verifyIam("GetRole", now + 5_001), administrator);
  });

  it("is refused for a late copy of a KMS write, and taken for a read", async () => {
    await verifyKms("EnableKey", now);
    await verifyKms("DescribeKey", now);

    await assert.rejects(verifyKms("EnableKey", now + 5_001), /received before/);
    assert.deepEqual(await verifyKms("DescribeKey", now + 5_001), administrator);
  });

  it("is stored for exactly those calls of KMS that are writes", async () => {
    const served = callNames.filter((name) =>
      kmsProtocol.operationOf({ "x-amz-target": `TrentService.${name}` }),
    );
    assert.ok(served.includes("Decrypt") && served.includes("DisableKey"));

    for (const name of served) {
      const before = credentials.usedSignatures.size;
      await verifyKms(name, now);

      const isStored = credentials.usedSignatures.size > before;
      assert.equal(isStored, operations[name].kind === "write", name);
    }
  });

  it("is known to be one or the other for every operation", () => {
    const told = new Set([...takenOnce, ...takenAgain].map(([operation]) => operation));

    assert.deepEqual([...told].sort(), [...secretOperationNames].sort());
  });

  it("is another for the next attempt of an SDK, within the same second too", async () => {
    for (const attempt of ["attempt=1; max=3", "attempt=2; max=3"]) {
      const headers = { "amz-sdk-request": attempt };
      const request = await signedRequest({ operation: "DeleteSecret", headers });

      assert.deepEqual(verify(request, now), administrator);
    }
  });

  it("is not remembered when it was wrong", async () => {
    const wrong = await signedRequest({ operation: "DeleteSecret", secretAccessKey: "another" });

    assert.throws(() => verify(wrong, now), refusedFor(/does not match/));
    assert.equal(credentials.usedSignatures.size, 0);
  });
});

describe("the same signature, six seconds after a call for a change that", () => {
  let laterMs: number;
  const clock = { ...stoppedClock, now: () => epochMs(now + laterMs) };
  beforeEach(() => {
    laterMs = 0;
  });

  const endings: readonly (readonly [
    what: string,
    end: () => Promise<object>,
    second: "taken" | "refused",
  ])[] = [
    ["was made", () => Promise.resolve({}), "refused"],
    ["may have been made", refusing("outcome_unknown", { reason: "timed_out" }), "refused"],
    ["failed", () => Promise.reject(new Error("disk sda is on fire")), "refused"],
    ["no leader took", refusing("no_leader", {}), "taken"],
    ["came too fast", refusing("rate_exceeded", { of: "createSecret" }), "taken"],
    ["was one too many", refusing("overloaded", { full: "proposals" }), "taken"],
  ];
  for (const [what, end, second] of endings) {
    it(`${what} is ${second}`, async () => {
      await using endpoint = await openEndpoint({ call: end, clock });
      const bytes = wireBytes(await signedRequest({ operation: "DeleteSecret" }));

      await endpoint.send(bytes);
      laterMs = 6_000;
      const answer = await endpoint.send(bytes);

      assert.equal(endpoint.calls.length, second === "taken" ? 2 : 1);
      assert.equal(answer.includes("received before"), second === "refused");
    });
  }

  it("is under way is refused, and does not make it new again", async () => {
    const whenCalled = new EventEmitter();
    await using endpoint = await openEndpoint({
      clock,
      call: async () => {
        whenCalled.emit("call");
        await once(whenCalled, "end");
        return {};
      },
    });
    const bytes = wireBytes(await signedRequest({ operation: "DeleteSecret" }));
    const called = once(whenCalled, "call");
    const first = endpoint.send(bytes);
    await called;
    laterMs = 6_000;

    const copies = [await endpoint.send(bytes), await endpoint.send(bytes)];
    whenCalled.emit("end");

    for (const copy of copies) assert.match(copy, /ThrottlingException.*received before/);
    assert.match(await first, /^HTTP\/1\.1 200 /);
  });
});

function refusing<Code extends RefusalCode>(
  code: Code,
  facts: ErrorDetailsByCode[Code],
): () => Promise<object> {
  return () => Promise.reject(refuseCall(code, facts));
}

function verify(request: RawRequest, at: number, protocol = secretsManagerProtocol, own = region) {
  const headers = readHeaders(rawHeaders(request));
  const claim = readSignatureClaim(headers, own, protocol.service);
  const verification = { credentials, now: epochMs(at) };
  const principal = verifySignature(claim, request.body, verification);
  const decode = protocol.decoderFor(Object.fromEntries(headers.values));
  rejectReplay(claim, decode(request.body), verification);
  return principal;
}

async function verifyKms(action: string, at: number) {
  const headers = { "x-amz-target": `TrentService.${action}` };
  return verify(await signedRequest({ service: "kms", headers }), at, kmsProtocol);
}

function refusedFor(reason: RegExp): (error: unknown) => boolean {
  return (error) =>
    error instanceof RefusedError &&
    error.refusal.code === "invalid_signature" &&
    reason.test(error.message);
}
