// Every operation that callers have, asked by every kind of caller, with the decision that is
// expected. Who does not come this far is asked in api/callers.slow.test.ts.
import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import {
  operationKind,
  operations as rows,
  publicOperationNames,
  type PublicOperationName,
  listPermitted,
} from "../../../../src/contract/operations.ts";
import { policyText } from "../../access/example-policy.ts";
import { administrator, serviceNode, stranger, token, type ServiceNode } from "../service-node.ts";
import { askedActions, furtherActions } from "../access/asked-actions.ts";
import { drafts } from "../access/asked-operations.ts";
import { addBoundCaller, type BoundCaller } from "../access/known-identity.ts";
import { actingAs, addRole } from "../access/known-role.ts";
import { addUser, callOn, changeUser } from "../access/known-user.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

const givingRights = "holdfast:PutPolicy";
/** For the holder of an OIDC token alone: see transport/https/web-identity.slow.test.ts. */
const exchange = "AssumeRoleWithWebIdentity";

// The tests of replication/ and api/callers.slow.test.ts cover the others.
const operations = publicOperationNames.filter(
  (name) => rows[name].service !== "Regions" && name !== "RecreateSecret" && name !== exchange,
);

const refusals = ["access_denied", "unrecognized_client", "credentials_expired"] as const;
type Expected = "allowed" | (typeof refusals)[number];

/** What needs a policy that says so, whoever asks. */
const neverImplied: ReadonlySet<PublicOperationName> = new Set<PublicOperationName>([
  ...(["GetSecretValue", "BatchGetSecretValue", "CreateLeasedSecret"] as const),
  ...(["AssumeRole", "Decrypt", "ReEncrypt"] as const),
]);

interface Kind {
  readonly says: string;
  readonly principal: (node: ServiceNode, action: string) => Promise<Principal>;
  readonly expected: (operation: PublicOperationName) => Expected;
  /** It is denied even what needs no Allow. */
  readonly isBarred?: true;
}

const always = (expected: Expected) => () => expected;

function statementOn(action: string, more: object = {}): object {
  const toLease = ["secretsmanager:CreateSecret", "secretsmanager:GetSecretValue"];
  return {
    Effect: "Allow",
    Action: [action, ...Object.values(furtherActions), givingRights].concat(
      action === "holdfast:CreateLeasedSecret" ? toLease : [],
    ),
    Resource: "*",
    ...more,
  };
}

let count = 0;
async function userWith(node: ServiceNode, ...statements: readonly object[]): Promise<Principal> {
  count += 1;
  return (await addUser(node, `user-${count}`, { statements })).principal;
}

async function sessionWith(
  node: ServiceNode,
  ...statements: readonly object[]
): Promise<Principal> {
  count += 1;
  await addRole(node, `role-${count}`, { statements });
  return actingAs(node, `role-${count}`);
}

async function workloadWith(
  node: ServiceNode,
  by: "token" | "certificate",
  ...statements: readonly object[]
): Promise<BoundCaller> {
  count += 1;
  return addBoundCaller(node, `workload-${count}`, { by, statements });
}

function nameOf({ arn }: Principal): string {
  return arn.slice(arn.lastIndexOf("/") + 1);
}

function isOnSecret(operation: PublicOperationName): boolean {
  return askedActions[operation][1] === "secret";
}

const kinds: readonly Kind[] = [
  {
    says: "the administrator, who reads no value",
    principal: () => Promise.resolve(administrator),
    expected: (operation) => (neverImplied.has(operation) ? "access_denied" : "allowed"),
  },
  {
    says: "a principal of a kind that is not known",
    isBarred: true,
    principal: () => Promise.resolve(stranger),
    expected: always("access_denied"),
  },
  {
    says: "a node, which has its own operations",
    isBarred: true,
    principal: () => Promise.resolve({ ...administrator, kind: "node" }),
    expected: always("access_denied"),
  },
  {
    says: "a user without a policy",
    principal: (node) => userWith(node),
    expected: always("access_denied"),
  },
  {
    says: "a user with a policy on the action",
    principal: (node, action) => userWith(node, statementOn(action)),
    expected: always("allowed"),
  },
  {
    says: "a user with a policy on every other action",
    principal: (node, action) =>
      userWith(node, { Effect: "Allow", NotAction: [action, listPermitted], Resource: "*" }),
    expected: always("access_denied"),
  },
  {
    says: "a user with a Deny beside the Allow",
    isBarred: true,
    principal: (node, action) =>
      userWith(node, statementOn(action), { Effect: "Deny", Action: action, Resource: "*" }),
    expected: always("access_denied"),
  },
  {
    says: "a disabled user",
    principal: async (node, action) => {
      const principal = await userWith(node, statementOn(action));
      await changeUser(node, nameOf(principal), (record) => ({ ...record, disabled: true }));
      return principal;
    },
    expected: always("unrecognized_client"),
  },
  {
    says: "a user whose token was removed",
    principal: async (node, action) => {
      const principal = await userWith(node, statementOn(action));
      await changeRecords(callOn(node), (records) => {
        records.remove(recordTables.accessToken, principal.credential ?? "");
      });
      return principal;
    },
    expected: always("unrecognized_client"),
  },
  {
    says: "a user whose token has expired",
    principal: async (node, action) => {
      const principal = await userWith(node, statementOn(action));
      await changeRecords(callOn(node), (records) => {
        const { accessToken } = recordTables;
        const found = records.get(accessToken, principal.credential ?? "");
        assert.ok(found);
        records.put(accessToken, found.id, { ...found, expiresAt: node.clock.now() });
      });
      return principal;
    },
    expected: always("unrecognized_client"),
  },
  {
    says: "a session of a role with a policy on the action",
    principal: (node, action) => sessionWith(node, statementOn(action)),
    expected: always("allowed"),
  },
  {
    says: "a session whose own policy leaves the action out",
    principal: async (node, action) => {
      const limits = { Effect: "Allow", NotAction: action, Resource: "*" };
      const caller = await sessionWith(node, statementOn(action));
      assert.ok(caller.session !== undefined);
      return { ...caller, session: { ...caller.session, policy: policyText(limits) } };
    },
    expected: always("access_denied"),
  },
  {
    says: "a session that is over",
    principal: async (node, action) => {
      const caller = await sessionWith(node, statementOn(action));
      assert.ok(caller.session !== undefined);
      return { ...caller, session: { ...caller.session, expiresAt: node.clock.now() } };
    },
    expected: always("credentials_expired"),
  },
  {
    says: "a session that was ended",
    principal: async (node, action) => {
      const caller = await sessionWith(node, statementOn(action));
      await node.call("EndSessions", { principal: caller.session?.role.id ?? "" });
      return caller;
    },
    expected: always("unrecognized_client"),
  },
  ...(["token", "certificate"] as const).flatMap((by): Kind[] => [
    {
      says: `a workload with a ${by} that is bound, and a policy on the action`,
      principal: async (node, action) => (await workloadWith(node, by, statementOn(action))).caller,
      expected: always("allowed"),
    },
    {
      says: `a workload with a ${by} that is bound, without a policy`,
      principal: async (node) => (await workloadWith(node, by)).caller,
      expected: always("access_denied"),
    },
    {
      says: `a workload with a ${by} that was unbound`,
      principal: async (node, action) => {
        const { caller, unbind } = await workloadWith(node, by, statementOn(action));
        await unbind();
        return caller;
      },
      expected: always("unrecognized_client"),
    },
  ]),
  {
    says: "a user whom only the secret's policy allows",
    principal: async (node) => {
      const principal = await userWith(node);
      const Principal = { AWS: principal.arn };
      const resourcePolicy = policyText({ Effect: "Allow", Principal, Action: "*", Resource: "*" });
      for (const secretId of ["db", "other"]) {
        await node.call("PutResourcePolicy", { secretId, resourcePolicy });
      }
      return principal;
    },
    expected: (operation) => (isOnSecret(operation) ? "allowed" : "access_denied"),
  },
  {
    says: "a user of the secret's team",
    principal: (node, action) => userWith(node, statementOn(action, ofTeam("blue"))),
    expected: (operation) => (isOnSecret(operation) ? "allowed" : "access_denied"),
  },
  {
    says: "a user with a Deny on the secret's team",
    principal: (node, action) =>
      userWith(node, statementOn(action), { ...ofTeam("blue"), ...denyingAll }),
    expected: (operation) => (isOnSecret(operation) ? "access_denied" : "allowed"),
  },
  {
    says: "a user of another team",
    principal: (node, action) => userWith(node, statementOn(action, ofTeam("red"))),
    expected: always("access_denied"),
  },
];

const denyingAll = { Effect: "Deny", Action: "*", Resource: "*" };

function ofTeam(team: string): object {
  return { Condition: { StringEquals: { "aws:ResourceTag/team": team } } };
}

const ruleDenials = ["access_request_denied", "limited_session"];

/** The region has no approval rule, so what needs one is denied to every authenticated caller. */
function withoutRule(operation: PublicOperationName, expected: Expected): Expected {
  return expected === "allowed" && askedActions[operation][1] === "rule"
    ? "access_denied"
    : expected;
}

async function decisionOn(
  node: ServiceNode,
  operation: PublicOperationName,
  principal: Principal,
): Promise<Expected> {
  try {
    const answer = await node.call(operation, drafts[operation], principal);
    // Of a batch, each item is decided for itself; what is asked here is the batch.
    assert.ok(typeof answer === "object");
    return "allowed";
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    const { code } = error.refusal;
    const isByRule = askedActions[operation][1] === "rule" && ruleDenials.includes(code);
    return isByRule ? "access_denied" : (refusals.find((each) => each === code) ?? "allowed");
  }
}

describe("the decision on every operation", () => {
  let node: ServiceNode;
  before(async () => {
    node = await serviceNode({ administrator: "as_made" });
    const tags = [{ key: "team", value: "blue" }];
    for (const [at, name] of ["db", "other"].entries()) {
      const clientRequestToken = token(at + 1);
      const value = { secretString: "hunter2", clientRequestToken };
      await node.call("CreateSecret", { name, tags, ...value });
    }
    await addUser(node, "target");
    const Principal = { AWS: administrator.account };
    const trustPolicy = policyText({ Effect: "Allow", Principal, Action: "sts:AssumeRole*" });
    await node.call("CreatePrincipal", { principal: "role/target", trustPolicy });
    await node.call("CreateGroup", { group: "group/there" });
  });

  for (const { says, principal, expected, isBarred } of kinds) {
    it(`is as expected for ${says}`, async () => {
      for (const operation of operations) {
        const asking = await principal(node, askedActions[operation][0]);
        const [, about] = askedActions[operation];
        const lacksOnlyAllow = expected(operation) === "access_denied" && !isBarred;
        const isForAnybody = about === "anybody" || (about === "unless denied" && lacksOnlyAllow);
        const wanted = isForAnybody ? "allowed" : withoutRule(operation, expected(operation));
        assert.equal(await decisionOn(node, operation, asking), wanted, operation);
      }
      const asking = await principal(node, askedActions[exchange][0]);
      assert.equal(await decisionOn(node, exchange, asking), "access_denied", exchange);
    });
  }

  it("is made on the resource that the operation's row names", async () => {
    const asking = await userWith(node, { ...statementOn("*"), Resource: "arn:aws:*:*:*:*" });
    for (const operation of operations) {
      const needsAllow = askedActions[operation][1] !== "unless denied";
      // These rows describe the request for a definition. This one is for a list of folders.
      const isOnAll = rows[operation].on === "*" || /^Get(?:Past)?Environment/.test(operation);
      const wanted = isOnAll && needsAllow ? "access_denied" : "allowed";
      assert.equal(
        await decisionOn(node, operation, asking),
        withoutRule(operation, wanted),
        operation,
      );
    }
  });

  it("rests on what the region knows, and not on what this node has heard of it", async () => {
    for (const operation of operations) {
      const asking = await userWith(node, statementOn(askedActions[operation][0]));
      node.group.atNextBarrier(() =>
        changeUser(node, nameOf(asking), (record) => ({ ...record, disabled: true })),
      );
      const looks =
        askedActions[operation][1] !== "anybody" && operationKind(operation) !== "local";
      const wanted = looks ? "unrecognized_client" : "allowed";
      assert.equal(await decisionOn(node, operation, asking), wanted, operation);
    }
  });
});
