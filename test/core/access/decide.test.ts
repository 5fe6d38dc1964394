import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  decide,
  type AccessPolicies,
  type AccessRequest,
} from "../../../src/core/access/decide.ts";
import { account, alice, attached, requestOf } from "./example-access.ts";

const role = `arn:aws:iam::${account}:role/reader`;
const asRole = { arn: role, account, userId: "AROAAAAAAAAAAAAAAAAA" };
const session = { arn: `arn:aws:sts::${account}:assumed-role/reader/job`, account };
const stranger = { arn: "arn:aws:iam::111122223333:user/mallory", account: "111122223333" };

const allow = { Effect: "Allow", Action: "secretsmanager:*", Resource: "*" };
const deny = { ...allow, Effect: "Deny" };
const other = { ...allow, Action: "secretsmanager:DeleteSecret" };
const own = attached("identity", allow);
const ownOther = attached("identity", other);
const ownDenial = attached("identity", deny);
const giving = (Principal: unknown, statement: object = allow) =>
  attached("resource", { ...statement, Principal });
const sparing = (NotPrincipal: unknown) => attached("resource", { ...deny, NotPrincipal });

interface Row {
  readonly says: string;
  readonly caller?: AccessRequest["caller"];
  readonly policies: AccessPolicies;
  /** The policy that decides, or would have had to. */
  readonly decision: string;
}

// AWS: IAM User Guide, "Policy evaluation logic" and "Evaluating policies within a single account".
const rows: readonly Row[] = [
  { says: "no policy at all", policies: { identity: [] }, decision: "no_allow identity" },
  { says: "an Allow of its own", policies: { identity: [own] }, decision: "allowed identity" },
  {
    says: "an Allow of another action",
    policies: { identity: [ownOther] },
    decision: "no_allow identity",
  },
  {
    says: "an Allow in the second of two policies",
    policies: { identity: [ownOther, own] },
    decision: "allowed identity",
  },
  {
    says: "a Deny beside an Allow",
    policies: { identity: [own, ownDenial] },
    decision: "explicit_deny identity",
  },
  {
    says: "a boundary that does not allow it",
    policies: { identity: [own], boundary: ownOther },
    decision: "no_allow boundary",
  },
  {
    says: "a boundary alone",
    policies: { identity: [], boundary: own },
    decision: "no_allow identity",
  },
  {
    says: "a boundary that allows it too",
    policies: { identity: [own], boundary: own },
    decision: "allowed identity",
  },
  {
    says: "a Deny in the boundary",
    policies: { identity: [own], boundary: ownDenial },
    decision: "explicit_deny boundary",
  },
  {
    says: "a session's policy that does not allow it",
    policies: { identity: [own], boundary: own, session: ownOther },
    decision: "no_allow session",
  },
  {
    says: "a Deny in the session's policy",
    policies: { identity: [own], session: ownDenial },
    decision: "explicit_deny session",
  },
  {
    says: "the secret's policy names the user",
    policies: { identity: [], resource: giving({ AWS: alice.arn }) },
    decision: "allowed resource",
  },
  {
    says: "the secret's policy names the user, whose boundary does not allow it",
    policies: { identity: [], boundary: ownOther, resource: giving({ AWS: alice.arn }) },
    decision: "allowed resource",
  },
  {
    says: "the secret's policy names the account only",
    policies: { identity: [], resource: giving({ AWS: account }) },
    decision: "no_allow identity",
  },
  {
    says: "the secret's policy names another user",
    policies: { identity: [], resource: giving({ AWS: role }) },
    decision: "no_allow identity",
  },
  {
    says: "the secret's policy denies what the user's allows",
    policies: { identity: [own], resource: giving("*", deny) },
    decision: "explicit_deny resource",
  },
  {
    says: "the secret's policy denies another user",
    policies: { identity: [own], resource: giving({ AWS: role }, deny) },
    decision: "allowed identity",
  },
  {
    says: "the secret's policy names the session's role",
    caller: session,
    policies: { identity: [], resource: giving({ AWS: role }) },
    decision: "allowed resource",
  },
  {
    says: "the secret's policy names the role, whose boundary does not allow it",
    caller: session,
    policies: { identity: [], boundary: ownOther, resource: giving({ AWS: role }) },
    decision: "no_allow boundary",
  },
  {
    says: "the secret's policy names the role that calls, whose boundary does not allow it",
    caller: asRole,
    policies: { identity: [], boundary: ownOther, resource: giving({ AWS: role }) },
    decision: "no_allow boundary",
  },
  {
    says: "the secret's policy has the id of the role that calls, whose boundary does not allow it",
    caller: asRole,
    policies: { identity: [], boundary: ownOther, resource: giving({ AWS: asRole.userId }) },
    decision: "no_allow boundary",
  },
  {
    says: "the secret's policy denies all but the role that calls",
    caller: asRole,
    policies: { identity: [own], resource: sparing({ AWS: role }) },
    decision: "allowed identity",
  },
  {
    says: "the secret's policy names the session itself",
    caller: session,
    policies: { identity: [], session: ownOther, resource: giving({ AWS: session.arn }) },
    decision: "allowed resource",
  },
  {
    says: "a stranger whose own account alone allows it",
    caller: stranger,
    policies: { identity: [own] },
    decision: "no_allow resource",
  },
  {
    says: "a stranger whom the secret's policy alone allows",
    caller: stranger,
    policies: { identity: [], resource: giving({ AWS: stranger.arn }) },
    decision: "no_allow identity",
  },
  {
    says: "a stranger whom both sides allow",
    caller: stranger,
    policies: { identity: [own], resource: giving({ AWS: stranger.account }) },
    decision: "allowed identity",
  },
];

describe("a decision", () => {
  for (const { says, caller = alice, policies, decision } of rows) {
    it(`is "${decision}" with ${says}`, () => {
      const made = decide(requestOf({ caller }), policies);

      const source = "by" in made ? made.by.source : "source" in made ? made.source : "";
      assert.equal(`${made.allowed ? "allowed" : made.reason} ${source}`, decision);
    });
  }
});
