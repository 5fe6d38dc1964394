// Somebody becomes a role for a while: who may, for how long, and how it is ended.
import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { KnownPrincipals } from "../../../../src/core/services/authorization/known-principals.ts";
import {
  openSession,
  sessionPrincipal,
} from "../../../../src/core/services/access/session-credentials.ts";
import type { DraftOf, ResponseOf } from "../../../../src/contract/operations.ts";
import { requireKeyring } from "../../../../src/core/services/deps.ts";
import { policyText } from "../../access/example-policy.ts";
import {
  administrator,
  assertRefused,
  serviceNode,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";
import { addRole } from "./known-role.ts";
import { addUser } from "./known-user.ts";

let node: ServiceNode;
let alice: Principal;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
  await addRole(node, "reader", { statements: [reads] });
  ({ principal: alice } = await addUser(node, "alice"));
});

const account = "000000000000";
const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };
const assumes = { Effect: "Allow", Action: "sts:AssumeRole" };
const byAlice = { Principal: { AWS: `arn:aws:iam::${account}:user/alice` } };
const byAll = { Principal: { AWS: account } };

async function trust(role: string, ...statements: readonly object[]): Promise<void> {
  const trustPolicy = policyText(...statements);
  await node.call("UpdatePrincipal", { principal: `role/${role}`, trustPolicy });
}

type Wish = Partial<DraftOf<"AssumeRole">>;

function assume(by: Principal, wish: Wish = {}): Promise<ResponseOf<"AssumeRole">> {
  return node.call("AssumeRole", { role: "role/reader", sessionName: "run-1", ...wish }, by);
}

/** Whom the region takes the answer for. */
function callerWith({ accessKeyId = "", sessionToken = "" }: ResponseOf<"AssumeRole">): Principal {
  const opened = openSession(requireKeyring(node.keys), { accessKeyId, sessionToken });
  assert.ok(opened?.session !== undefined);
  return sessionPrincipal(account, opened.session, accessKeyId);
}

function read(by: Principal): Promise<unknown> {
  return node.call("GetSecretValue", { secretId: "db" }, by);
}

describe("AssumeRole", () => {
  it("lets in whom the trust policy names, and says nothing more of who is not", async () => {
    await assertRefused(assume(alice), "access_denied");
    await trust("reader", { ...assumes, ...byAlice });
    const { principal: bob } = await addUser(node, "bob", {
      statements: [{ ...assumes, Resource: "*" }],
    });

    const given = await assume(alice);
    assert.equal(given.assumedRoleArn, `arn:aws:sts::${account}:assumed-role/reader/run-1`);
    assert.match(given.assumedRoleId ?? "", /^AROA[A-Z2-7]{16}:run-1$/);
    await read(callerWith(given));
    await assertRefused(assume(bob), "access_denied");
    await assertRefused(assume(bob, { role: "role/none" }), "access_denied");
  });

  it("leaves it to the caller's policies when the trust policy names the account", async () => {
    await trust("reader", { ...assumes, ...byAll });
    await assertRefused(assume(alice), "access_denied");

    const Resource = `arn:aws:iam::${account}:role/reader`;
    const { principal: bob } = await addUser(node, "bob", {
      statements: [{ ...assumes, Resource }],
    });
    await assume(bob);
  });

  it("compares the external id, the name of the session and its tags", async () => {
    const StringEquals = { "sts:ExternalId": "x-1", "sts:RoleSessionName": "run-1" };
    await trust("reader", { ...assumes, ...byAlice, Condition: { StringEquals } });

    await assertRefused(assume(alice), "access_denied");
    await assertRefused(assume(alice, { externalId: "x-2" }), "access_denied");
    await assertRefused(
      assume(alice, { externalId: "x-1", sessionName: "x" }),
      "validation_failed",
    );
    await assertRefused(assume(alice, { externalId: "x-1", sessionName: "xx" }), "access_denied");
    await assume(alice, { externalId: "x-1" });

    const tags = [{ key: "team", value: "red" }];
    await assertRefused(assume(alice, { externalId: "x-1", tags }), "access_denied");
    const Condition = { StringEquals: { "aws:RequestTag/team": "red" } };
    const tagged = { ...assumes, ...byAlice, Action: ["sts:AssumeRole", "sts:TagSession"] };
    await trust("reader", { ...tagged, Condition });
    const { session } = callerWith(await assume(alice, { tags }));
    assert.deepEqual(session?.tags, tags);
  });

  it("never lets in the administrator of the configuration file, nor a disabled role", async () => {
    await trust("reader", { ...assumes, Principal: "*" });
    await assertRefused(assume(administrator), "access_denied");
    await assume(alice);
    await node.call("UpdatePrincipal", { principal: "role/reader", disabled: true });
    await assertRefused(assume(alice), "access_denied");
  });

  it("lasts an hour unless asked otherwise, a quarter of one at least and twelve at most", async () => {
    await trust("reader", { ...assumes, ...byAlice });
    const now = node.clock.now();

    for (const [durationSeconds, seconds] of [
      [undefined, 3_600],
      [900, 900],
      [43_200, 43_200],
    ] as const) {
      const { expiresDate } = await assume(alice, { durationSeconds });
      assert.equal(expiresDate, now + seconds * 1_000);
    }
    for (const durationSeconds of [899, 43_201]) {
      await assertRefused(assume(alice, { durationSeconds }), "validation_failed");
    }
  });

  it("refuses a policy that is none, and more than a header takes", async () => {
    await trust("reader", { ...assumes, ...byAlice, Action: "sts:*" });

    await assertRefused(assume(alice, { policy: "{}" }), "policy_malformed");
    const tags = Array.from({ length: 20 }, (_, at) => ({ key: `${at}`, value: "x".repeat(250) }));
    await assertRefused(assume(alice, { tags }), "access_limit");
    const narrowed = await assume(alice, { policy: policyText({ ...reads, Effect: "Deny" }) });
    await assertRefused(read(callerWith(narrowed)), "access_denied");
  });

  it("is chained for an hour at most, through five roles at most", async () => {
    await trust("reader", { ...assumes, Principal: "*" });
    let caller = callerWith(await assume(alice, { durationSeconds: 43_200 }));

    await assertRefused(assume(caller, { durationSeconds: 3_601 }), "validation_failed");
    for (let length = 2; length <= 5; length += 1) caller = callerWith(await assume(caller));
    await read(caller);
    await assertRefused(assume(caller), "access_limit");
    await node.call("EndSessions", { principal: "user/alice" });
    await assertRefused(read(caller), "unrecognized_client");
  });

  it("writes nothing to the log", async () => {
    await trust("reader", { ...assumes, ...byAlice });
    const before = node.group.proposed.length;

    await read(callerWith(await assume(alice)));
    assert.equal(node.group.proposed.length, before);
  });
});

describe("EndSessions", () => {
  it("ends the sessions of a role that there are, and none that begin later", async () => {
    await trust("reader", { ...assumes, ...byAlice });
    const earlier = callerWith(await assume(alice));
    await node.call("EndSessions", { principal: "role/reader" });
    const later = callerWith(await assume(alice));

    await assertRefused(read(earlier), "unrecognized_client");
    await read(later);
  });

  it("ends what a user has begun, wherever the clocks stand", async () => {
    await trust("reader", { ...assumes, ...byAlice });
    node.clock.advance(60_000);
    const caller = callerWith(await assume(alice));
    node.clock.advance(-60_000);
    await node.call("EndSessions", { principal: "user/alice" });

    await assertRefused(read(caller), "unrecognized_client");
  });

  it("may be allowed to somebody who may give no rights", async () => {
    const takes = { Effect: "Allow", Action: "holdfast:EndSessions", Resource: "*" };
    const { principal: warden } = await addUser(node, "warden", { statements: [takes] });

    await node.call("EndSessions", { principal: "role/reader" }, warden);
  });
});

describe("a trust policy", () => {
  it("belongs to a role, is checked, and may be taken away", async () => {
    const trustPolicy = policyText({ ...assumes, ...byAlice });
    const created = await node.call("CreatePrincipal", { principal: "role/new", trustPolicy });
    assert.equal(created.principal?.trustPolicy, trustPolicy);
    await assume(alice, { role: `arn:aws:iam::${account}:role/new` });

    await node.call("UpdatePrincipal", { principal: "role/new", trustPolicy: "" });
    await assertRefused(assume(alice, { role: "role/new" }), "access_denied");
    const ofUser = node.call("UpdatePrincipal", { principal: "user/alice", trustPolicy });
    await assertRefused(ofUser, "validation_failed");
    for (const wrong of [assumes, { ...assumes, ...byAlice, Resource: "*" }]) {
      const put = node.call("UpdatePrincipal", {
        principal: "role/new",
        trustPolicy: policyText(wrong),
      });
      await assertRefused(put, "policy_malformed");
    }
  });

  it("that this release cannot read lets nobody in", () => {
    const known = new KnownPrincipals(() => node.group.view);
    const { policy } = known.compiled("trust policy", "{", "trust");

    assert.deepEqual(
      policy.statements.map(({ statement }) => statement.effect),
      ["deny"],
    );
  });
});
