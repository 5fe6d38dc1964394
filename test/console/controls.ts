// The controls that a grant decides, each with a call such as it makes.
import type { Locator, Page } from "playwright-core";
import type { HoldfastClient } from "../../src/client/client.ts";
import type { CallName } from "../../src/contract/operations.ts";
import { policyText } from "../core/access/example-policy.ts";
import type { GrantLevel } from "../../src/contract/action-sets.ts";

/** With the lowest level that allows it. `policy`: no grant does. */
export type Call = readonly [needs: GrantLevel | "policy", operation: CallName, request: object];

export type Control = readonly [
  role: Parameters<Page["getByRole"]>[0],
  name: string | RegExp,
  call: Call,
];

export interface Screen {
  readonly path: string;
  /** A text that every user sees once it has loaded. */
  readonly text: string | RegExp;
  readonly controls: readonly Control[];
}

export function locate(page: Page, [role, name]: Control): Locator {
  return page.getByRole(role, { name, exact: true }).first();
}

/** A batch's token must be unique in the region. */
function tokenIn(folder: string, number: number): string {
  return `${folder.replace("/", "-")}${number}`.padStart(32, "0");
}

/** The screens show `shown` and `gone`, and the calls change the others. */
export async function fillFolder(client: HoldfastClient, folder: string): Promise<void> {
  const names = ["shown", "gone", "changed", "rolled-back", "rotated", "deleted", "restored"];
  for (const version of [1, 2]) {
    const versions = [{ secretString: `value ${version}` }];
    const changes = names.map((name) => ({
      name: folder + name,
      action: "put" as const,
      versions,
    }));
    await client.changeSecrets({ changes, clientRequestToken: tokenIn(folder, version) });
  }
  for (const name of ["gone", "restored"]) await client.deleteSecret({ secretId: folder + name });
  await client.putGrant({ holder: "group/others", level: "list", prefix: `${folder}inner/` });
}

// prettier-ignore
export function screensOf(folder: string, otherRegion: string): readonly Screen[] {
  const [secret, secretId] = [`/secret/${folder}shown`, `${folder}changed`];
  const token = (number: number) => tokenIn(folder, number);
  const batch = (name: string, version: number): Call => ["write", "ChangeSecrets", { clientRequestToken: token(version), changes: [{ name, action: "put", versions: [{ secretString: "x" }] }] }];
  const [importing, undo] = [batch(`${folder}imported`, 3), batch(secretId, 4)];
  const create: Call = ["write", "CreateSecret", { name: `${folder}created`, secretString: "x", clientRequestToken: token(5) }];
  const rotate: Call = ["manage", "RotateSecret", { secretId: `${folder}rotated`, rotationLambdaArn: "random-value", clientRequestToken: token(6) }];
  const read: Call = ["read", "GetSecretValue", { secretId }];
  const history: Call = ["list", "GetSecretHistory", { secretId }];
  const tag: Call = ["write", "TagResource", { secretId, tags: [{ key: "team", value: "shop" }] }];
  // No rule names these users and no secret rotates, so only a manager has those screens.
  const people: Call = ["manage", "ListPeople", {}];
  const audit: Call = ["own", "SearchAudit", {}];
  const resourcePolicy = policyText({ Effect: "Allow", Principal: { AWS: "000000000000" }, Action: "secretsmanager:DescribeSecret", Resource: "*" });
  return [
    { path: "/secrets", text: folder, controls: [
      ["link", "Create secret", create],
      ["link", "Proposals", ["list", "ListProposals", {}]],
      ["link", "People and access", people],
      ["link", "Rotation", rotate],
      ["link", "Scan", read],
      ["link", "Overview", ["policy", "ListMembers", {}]],
      ["link", "Regions and cluster", ["policy", "ListRegions", {}]],
      ["link", "Keys", ["policy", "ListKeys", {}]],
      ["link", "Audit", audit],
    ] },
    { path: "/access", text: /a grant that expires|Nothing to show/, controls: [
      ["tab", "Requests", people],
      ["tab", "People", people],
      ["tab", "Advanced", ["policy", "ListPrincipals", {}]],
    ] },
    { path: `/secrets?folder=${folder}`, text: "rolled-back", controls: [
      ["textbox", "New variable", ["list", "CreateProposal", { folder, dryRun: true, clientRequestToken: token(9), changes: [{ name: `${folder}PROPOSED`, action: "create", versions: [{ secretString: "x" }] }] }]],
      ["button", "Review changes", importing],
      ["button", /^Read (?!and)/, read],
    ] },
    { path: `/secrets?folder=${folder}&tab=secrets`, text: "rolled-back", controls: [
      ["link", "Create secret", create],
      ["link", "Deleted", ["list", "ListDeletedSecrets", { prefix: folder }]],
      ["checkbox", /^Select all/, tag],
      ["tab", "Activity", history],
      ["tab", "Access", ["list", "ListGrants", { prefix: folder }]],
    ] },
    { path: `/secrets?folder=${folder}&tab=activity`, text: "Showing a change reads", controls: [
      ["button", /^Show the change/, read],
      ["button", /^Undo/, undo],
      ["button", "Restore to a time", undo],
    ] },
    { path: `/secrets?folder=${folder}&tab=access`, text: "Granted by", controls: [
      ["button", "Grant access", ["manage", "PutGrant", { holder: "group/others", level: "read", prefix: folder }]],
      ["button", /^Revoke/, ["manage", "DeleteGrant", { holder: "group/others", prefix: `${folder}inner/` }]],
      ["button", "Add rule", ["manage", "PutApprovalRule", { prefix: folder, level: "read", approvers: ["group/others"], requesters: ["group/others"] }]],
    ] },
    { path: `/secrets/create?folder=${folder}`, text: /Database credentials|may not create/, controls: [["button", "Create secret", create]] },
    { path: `/secrets/deleted?folder=${folder}`, text: `${folder}gone`, controls: [
      ["button", `Restore ${folder}gone`, ["write", "RestoreSecret", { secretId: `${folder}restored` }]],
    ] },
    { path: `/compare?prefix=${folder}&prefix=${folder}inner/`, text: "rolled-back", controls: [["button", "Reveal values", read]] },
    { path: "/rotation", text: /^Next/, controls: [["button", "Set up rotation", rotate]] },
    { path: secret, text: "Each read is audited", controls: [
      ["button", "Reveal", read],
      ["button", /^(Reveal and edit|Set a new value)$/, ["write", "PutSecretValue", { secretId, secretString: "x", clientRequestToken: token(7) }]],
      ["button", "Edit details", ["write", "UpdateSecret", { secretId, description: "x", clientRequestToken: token(8) }]],
      ["button", "Delete", ["write", "DeleteSecret", { secretId: `${folder}deleted`, recoveryWindowInDays: 30 }]],
      ["heading", "History", history],
    ] },
    { path: `${secret}?tab=history`, text: /^When$/, controls: [
      ["button", /^Roll back/, ["write", "PutSecretValue", { secretId: `${folder}rolled-back`, secretString: "earlier", clientRequestToken: crypto.randomUUID() }]],
    ] },
    { path: `${secret}?tab=tags`, text: "No tags", controls: [
      ["button", "Edit tags", tag],
      ["tab", "Versions", ["list", "ListSecretVersionIds", { secretId }]],
      ["tab", "Policy", ["read", "GetResourcePolicy", { secretId }]],
      ["tab", "Reads", audit],
    ] },
    { path: `${secret}?tab=rotation`, text: "is not rotated", controls: [["link", "Configure rotation", rotate]] },
    { path: `${secret}?tab=replicas`, text: "No replicas", controls: [
      ["button", "Add a replica", ["manage", "ReplicateSecretToRegions", { secretId, addReplicaRegions: [{ region: otherRegion }] }]],
    ] },
    { path: `${secret}?tab=policy`, text: /No resource policy|may not read/, controls: [
      ["button", "Edit policy", ["policy", "PutResourcePolicy", { secretId, resourcePolicy }]],
    ] },
  ];
}
