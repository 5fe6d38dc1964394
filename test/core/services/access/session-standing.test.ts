// What somebody may who acts as a role: what the role may now, within the session's own policy.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { decodePrincipal, encodePrincipal } from "../../../../src/core/services/principal-codec.ts";
import { policyText } from "../../access/example-policy.ts";
import { assertRefused, serviceNode, withSecret, type ServiceNode } from "../service-node.ts";
import { actingAs, addRole } from "./known-role.ts";
import { addUser, callOn, changeUser } from "./known-user.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import type { PrincipalRecord } from "../../../../src/generated/record-types.ts";
import { needPrincipal } from "../../../../src/core/services/entity-names.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
});

const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };
const all = { ...reads, Action: "*" };

function read(principal: Principal): Promise<unknown> {
  return node.call("GetSecretValue", { secretId: "db" }, principal);
}

async function changeRole(
  name: string,
  change: (before: PrincipalRecord) => PrincipalRecord,
): Promise<void> {
  await changeRecords(callOn(node), (records) => {
    const id = `role/${name}`;
    records.put(recordTables.principal, id, change(needPrincipal(records, id)));
  });
}

describe("a session of a role", () => {
  it("may do what the role may, and nothing else", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const caller = actingAs(node, "reader");

    await read(caller);
    await assertRefused(node.call("DeleteSecret", { secretId: "db" }, caller), "access_denied");
  });

  it("may no more than its own policy allows, and no more than its role's do", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const describes = policyText({ ...reads, Action: "secretsmanager:DescribeSecret" });
    const narrowed = actingAs(node, "reader", { policy: describes });

    await assertRefused(read(narrowed), "access_denied");
    const described = node.call("DescribeSecret", { secretId: "db" }, narrowed);
    await assertRefused(described, "access_denied");
    await read(actingAs(node, "reader", { policy: policyText(reads) }));
  });

  it("is denied everything by a policy that cannot be read", async () => {
    await addRole(node, "reader", { statements: [reads] });

    await assertRefused(read(actingAs(node, "reader", { policy: "{" })), "access_denied");
  });

  it("ends with its time, to the millisecond", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const caller = actingAs(node, "reader");

    node.clock.advance(3_599_999);
    await read(caller);
    node.clock.advance(1);
    await assertRefused(read(caller), "credentials_expired");
  });

  it("ends when its role is disabled, made anew, or all its sessions are ended", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const caller = actingAs(node, "reader");

    await changeRole("reader", (role) => ({ ...role, disabled: true }));
    await assertRefused(read(caller), "unrecognized_client");
    await changeRole("reader", (role) => ({ ...role, disabled: false }));
    await read(caller);

    await changeRole("reader", (role) => ({ ...role, sessionsEnded: 1 }));
    await assertRefused(read(caller), "unrecognized_client");
    const later = actingAs(node, "reader");
    await read(later);

    await node.call("DeletePrincipal", { principal: "role/reader" });
    await assertRefused(read(later), "unrecognized_client");
    await addRole(node, "reader", { statements: [reads] });
    await assertRefused(read(later), "unrecognized_client");
  });

  it("ends when whoever began it is disabled", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const { principal } = await addUser(node, "alice");
    const alice = { id: "user/alice", uniqueId: principal.userId ?? "", sessionsEnded: 0 };
    const caller = actingAs(node, "reader", { begunBy: [alice] });

    await read(caller);
    await changeUser(node, "alice", (user) => ({ ...user, disabled: true }));
    await assertRefused(read(caller), "unrecognized_client");
  });

  it("is known to policies by its role's ARN, its own, its tags and its time", async () => {
    const of = (test: object) => ({ statements: [{ ...reads, Condition: test }] });
    const time = new Date(node.clock.now()).toISOString();
    const conditions = {
      role: { ArnEquals: { "aws:PrincipalArn": "arn:aws:iam::000000000000:role/role" } },
      id: { StringLike: { "aws:userid": "AROA*:ci" } },
      type: { StringEquals: { "aws:PrincipalType": "AssumedRole" } },
      tag: { StringEquals: { "aws:PrincipalTag/team": "red", "aws:PrincipalTag/kept": "yes" } },
      time: { DateGreaterThanEquals: { "aws:TokenIssueTime": time.replace(/\.\d+/, "") } },
      late: { DateLessThan: { "aws:TokenIssueTime": "2000-01-01T00:00:00Z" } },
    };
    const tags = [
      { key: "Team", value: "blue" },
      { key: "kept", value: "yes" },
    ];
    const may: string[] = [];
    for (const [name, condition] of Object.entries(conditions)) {
      await addRole(node, name, { ...of(condition), tags });
      const caller = actingAs(node, name, { tags: [{ key: "team", value: "red" }] });
      await read(caller).then(
        () => may.push(name),
        () => undefined,
      );
    }
    assert.deepEqual(may, ["role", "id", "type", "tag", "time"]);
  });

  it("with a policy of its own gives nobody rights, its role least of all", async () => {
    await addRole(node, "manager", { statements: [all] });
    const caller = actingAs(node, "manager", { policy: policyText(all) });

    for (const principal of ["role/manager", "user/other"]) {
      const given = node.call("CreateToken", { principal }, caller);
      await assertRefused(given, "limited_session");
    }
    await node.call("CreateToken", { principal: "role/manager" }, actingAs(node, "manager"));
  });

  it("gives others no more than its role could", async () => {
    const Action = ["holdfast:CreateToken", "holdfast:CreatePrincipal"];
    await addRole(node, "limited", { statements: [{ ...all, Action }] });
    const { principal: victim } = await addUser(node, "victim", { statements: [all] });

    const given = node.call("CreateToken", { principal: victim.arn }, actingAs(node, "limited"));
    await assertRefused(given, "access_denied");
  });

  it("is the same on the node that it is handed to", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const caller = actingAs(node, "reader", { policy: policyText(reads), tags: [{ key: "a" }] });

    assert.deepEqual(decodePrincipal(encodePrincipal(caller)), caller);
    for (const torn of [{ session: undefined }, { session: {} as never }, { kind: "user" }]) {
      const bytes = encodePrincipal({ ...caller, ...torn } as Principal);
      assert.throws(() => decodePrincipal(bytes));
    }
  });

  it("is named for later without its end, and with its policy", async () => {
    await addRole(node, "reader", { statements: [reads] });
    const later = { ...actingAs(node, "reader"), credential: undefined };

    node.clock.advance(7_200_000);
    await read(later);
    await changeRole("reader", (role) => ({ ...role, disabled: true }));
    await assertRefused(read(later), "unrecognized_client");
  });
});
