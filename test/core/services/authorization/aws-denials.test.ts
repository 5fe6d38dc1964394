// A Deny that AWS would apply denies here too, and a caller learns only what it may describe.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { isMet } from "../../../../src/core/services/requirements.ts";
import { resourceOfEvent } from "../../../../src/core/services/secrets/find-secret.ts";
import { toSeeEvent } from "../../../../src/core/services/secrets/requirements.ts";
import { decodeOrigin } from "../../../../src/core/services/principal-codec.ts";
import { announceAll } from "../announced-members.ts";
import { policyText } from "../../access/example-policy.ts";
import { someKeys } from "../access/known-identity.ts";
import { addUser } from "../access/known-user.ts";
import { withKey, withSealed } from "../keys/keyed-node.ts";
import {
  assertRefused,
  callerOf,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";

const all = { Effect: "Allow", Action: "*", Resource: "*" };
const deny = (Action: string, Resource = "*") => ({ Effect: "Deny", Action, Resource });
const functionArn = "arn:aws:lambda:us-east-1:000000000000:function:random-value";

let node: ServiceNode;
let arn: string;
beforeEach(async () => {
  node = await serviceNode({ peer: { group: { view: announceAll() } } as ServiceNode });

  ({ arn } = await withSecret(node));
});

const alice = async (...statements: object[]) =>
  (await addUser(node, "alice", { statements })).principal;

describe("a Deny", () => {
  it("applies to the ARN of an OIDC provider, however the request names it", async () => {
    const provider = "provider/corp";
    const put = await node.call("PutIdentityProvider", {
      provider,
      issuer: "https://corp.example.com",
      audience: "a",
      keys: someKeys(),
    });
    const caller = await alice(all, deny("holdfast:*", put.provider?.arn));

    for (const named of [provider, put.provider?.arn]) {
      await assertRefused(
        node.call("DeleteIdentityProvider", { provider: named }, caller),
        "access_denied",
      );
    }
  });

  it("applies to a function whatever its qualifier", async () => {
    const caller = await alice(all, deny("lambda:InvokeFunction", functionArn));
    const request = {
      secretId: "db",
      clientRequestToken: token(2),
      rotationLambdaArn: `${functionArn}:x`,
    };

    await assertRefused(node.call("RotateSecret", request, caller), "access_denied");
  });

  it("applies to AWS's name of a call, and to nothing else that its operation does", async () => {
    const caller = await alice(all, deny("iam:CreateUser"));

    await assertRefused(
      node.call("CreatePrincipal", { principal: "user/new" }, caller),
      "access_denied",
    );
    await node.call("CreatePrincipal", { principal: "role/new" }, caller);
  });

  it("is not needed where an Allow leaves out AWS's names", async () => {
    const caller = await alice({ Effect: "Allow", NotAction: "iam:*", Resource: "*" });

    await assertRefused(
      node.call("CreatePrincipal", { principal: "user/new" }, caller),
      "access_denied",
    );
    await node.call("GetSecretValue", { secretId: "db" }, caller);
  });

  it("in a resource policy applies to the name under any path", async () => {
    const resourcePolicy = policyText({
      ...deny("*"),
      Principal: { AWS: "arn:aws:iam::000000000000:user/old/alice" },
    });
    await node.call("PutResourcePolicy", { secretId: "db", resourcePolicy });

    await assertRefused(
      node.call("GetSecretValue", { secretId: "db" }, await alice(all)),
      "access_denied",
    );
  });

  it("by address can apply to a rotation, which keeps the address of its request", async () => {
    const request = {
      secretId: "db",
      clientRequestToken: token(2),
      rotationLambdaArn: functionArn,
    };

    await node.dispatcher.call(
      "RotateSecret",
      { ...callerOf(node.clock), sourceIp: "192.0.2.7" },
      request,
    );

    const stored = node.group.view.secret("db")?.rotation?.principal ?? new Uint8Array();
    assert.equal(decodeOrigin(stored).sourceIp, "192.0.2.7");
  });

  it("in a resource policy hides the events of its secret after the purge", async () => {
    const [denied, other] = [
      await alice(all),
      (await addUser(node, "bob", { statements: [all] })).principal,
    ];
    const resourcePolicy = policyText({ ...deny("*"), Principal: { AWS: denied.arn } });
    await node.call("PutResourcePolicy", { secretId: "db", resourcePolicy });

    await node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });

    const permission = toSeeEvent(resourceOfEvent(node.group.view, { name: "db", arn }));
    const sees = [denied, other].map((principal) =>
      isMet({ deps: node.parts, caller: { principal } }, [permission]),
    );
    assert.deepEqual(sees, [false, true]);
  });
});

describe("a caller that may not describe a secret", () => {
  it("gets neither its ARN nor its tags from TestAccess and ExplainDecision", async () => {
    await node.call("TagResource", {
      secretId: "db",
      tags: [{ key: "customer", value: "bigbank" }],
    });
    const Condition = { StringEquals: { "aws:ResourceTag/customer": "other" } };
    const caller = await alice(
      { ...all, Action: ["holdfast:TestAccess", "holdfast:ExplainDecision"] },
      { ...all, Condition },
    );
    const query = {
      principal: "user/alice",
      action: "secretsmanager:GetSecretValue",
      resource: "db",
    };
    let decisionId = "";
    const onDenied = (id: string) => void (decisionId = id);
    await assert.rejects(
      node.dispatcher.call(
        "GetSecretValue",
        { ...callerOf(node.clock, caller), onDenied },
        { secretId: "db" },
      ),
    );

    for (const [reader, isShown] of [
      [caller, false],
      [undefined, true],
    ] as const) {
      for (const { reasons = [] } of [
        await node.call("TestAccess", query, reader),
        await node.call("ExplainDecision", { decisionId }, reader),
      ]) {
        assert.deepEqual(
          [arn, "bigbank"].map((text) => reasons.join().includes(text)),
          [isShown, isShown],
        );
      }
    }
  });

  it("learns only how many secrets a key encrypts", async () => {
    const keyId = await withKey(node);
    await withSealed(node, "merger", keyId);
    const caller = await alice({ ...all, Action: "kms:*" });

    await assertRefused(node.call("ScheduleKeyDeletion", { keyId }, caller), "kms_key_in_use", {
      secrets: [],
      unnamed: 1,
    });
  });
});
