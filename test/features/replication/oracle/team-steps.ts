// What a team does with groups, grants, approvals and leavers, also while the link is cut.
import assert from "node:assert/strict";
import { policyText } from "../../../core/access/example-policy.ts";
import { allow, deny } from "../protected-fleet.ts";
import { authenticate, clientOf } from "./clients.ts";
import { call, issueToken, type Step, type StepMaker } from "./workload.ts";

const [member, asker, leaver] = ["user/member", "user/asker", "user/leaver"];
const group = "group/ops";
const policyName = "ops";
const read = "secretsmanager:GetSecretValue";
const named = (name: string): string => `arn:aws:secretsmanager:*:*:secret:${name}*`;
const plain = { changes: [] };

export const firstTeamSteps: readonly (() => Step)[] = [
  () => call("CreateGroup", { group }, plain),
  () =>
    call(
      "PutPolicy",
      { policyName, policyDocument: policyText(allow(read, named("app/"))) },
      plain,
    ),
  () => call("AttachPolicy", { holder: group, policyName }, plain),
  ...[member, asker, leaver].flatMap((principal) => [
    () => call("CreatePrincipal", { principal }, plain),
    () => issueToken(principal, principal),
  ]),
  ...[member, leaver].map((principal) => () => call("AddToGroup", { principal, group }, plain)),
  () => call("PutGrant", { holder: asker, level: "write", prefix: "other/" }, plain),
];

const membership = { changes: [`principal ${member}`], part: "ops of member" };
const attachment = { changes: ["group ops"], part: "policy of ops" };

/** The Deny is added to what the region has, so that it only ever takes access away. */
const denyOne: StepMaker = ({ chance }) => {
  const name = chance.pick(["app/a", "app/b", "app/c"]);
  return {
    text: `Add a Deny of ${name} to the policy ${policyName}`,
    changes: [`policy ${policyName}`],
    isRevocation: true,
    run: async ({ client }) => {
      const { policyDocument = "" } = await client.describePolicy({ policyName });
      const { Statement } = JSON.parse(policyDocument) as { Statement: object[] };
      if (policyDocument.includes(named(name))) return undefined;
      const narrower = policyText(...Statement, deny(read, named(name)));
      return client.putPolicy({ policyName, policyDocument: narrower });
    },
  };
};

/** Each only takes access away, so it must survive wherever a region knew of it. */
export const takingAway: readonly StepMaker[] = [
  () =>
    call("RemoveFromGroup", { principal: member, group }, { ...membership, isRevocation: true }),
  () => call("DetachPolicy", { holder: group, policyName }, { ...attachment, isRevocation: true }),
  denyOne,
  () =>
    call(
      "PutGrant",
      { holder: asker, level: "read", prefix: "other/" },
      { changes: ["narrower grant"], isRevocation: true },
    ),
  () => call("Offboard", { who: leaver }, { changes: [`principal ${leaver}`], isRevocation: true }),
  () =>
    call(
      "PutApprovalRule",
      { prefix: "app/", level: "read", maxSeconds: 14_400, breakGlass: ["user/starter"] },
      { changes: ["stricter rule"], isRevocation: true },
    ),
];

const requestAndApprove: StepMaker = () => ({
  text: `${asker} requests app/, and the administrator approves`,
  changes: [],
  needs: "synced",
  reads: ["stricter rule", "narrower grant"],
  run: async ({ region, client, wallet }) => {
    const caller = authenticate(region, wallet.get(asker) ?? { token: "" }) ?? assert.fail();
    const wanted = {
      level: "read",
      prefix: "app/",
      durationSeconds: 14_400,
      reason: "work",
    } as const;
    const { request } = await clientOf(region, caller).requestAccess(wanted);
    return client.approveAccessRequest({ id: request?.id ?? "" });
  },
});

export const teamSteps: readonly StepMaker[] = [
  ...takingAway,
  () => call("AddToGroup", { principal: member, group }, membership),
  () => call("AttachPolicy", { holder: group, policyName }, attachment),
  () =>
    call(
      "PutGrant",
      { holder: member, level: "read", prefix: "app/" },
      { changes: [`grants of ${member}`] },
    ),
  requestAndApprove,
  () =>
    call(
      "DeleteGrant",
      { holder: asker, prefix: "app/" },
      { changes: ["approved grant"], isRevocation: true },
    ),
];
