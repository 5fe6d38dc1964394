// The members of the search of shares. No two have the same limit, because a giver may pass on a
// folder to someone who is limited in the same way.
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { addProvider, signOn, verified } from "../../../../features/people/company.ts";
import type { Chance } from "../../../../fuzz/chance.ts";
import { policyText } from "../../../access/example-policy.ts";
import { announceOn } from "../../announced-members.ts";
import { token } from "../../service-node.ts";
import { allowAll, iam } from "./random-policies.ts";
import { emptyRegion, type Region } from "./region.ts";
import { contains, folders, secrets, type Member } from "./share-model.ts";
import { arnsIn } from "./team-world.ts";

export type Actor = Member & { readonly caller: Principal };

export interface ShareWorld {
  readonly region: Region;
  /** It may change every policy, and is never a holder. */
  readonly admin: Actor;
  readonly members: readonly Actor[];
  /** The secrets' ARNs by name. To a caller whom a Deny keeps from it, a name means a folder. */
  readonly arns: ReadonlyMap<string, unknown>;
}

const read = "secretsmanager:GetSecretValue";
const secretsIn = (folder: string) => secrets.filter((each) => contains(folder, each));

type SetUp = (region: Region, who: string, chance: Chance) => Promise<Partial<Member>>;

const users: Readonly<Record<string, SetUp>> = {
  "user/denied": async (region, who, chance) => {
    const giving = ["PutGrant", "PutApprovalRule", "ApproveAccessRequest"];
    const [of, Action] = chance.pick([
      ["values", read],
      ["giving", giving.map((each) => `holdfast:${each}`)],
      ["everything", "secretsmanager:*"],
    ] as const);
    const folder = chance.pick(folders);
    await region.putPolicy(who, [{ Effect: "Deny", Action, Resource: arnsIn(folder) }]);
    return { limit: { secrets: secretsIn(folder), of } };
  },
  "user/denied-by-secret": async (region, who, chance) => {
    const secretId = chance.pick(secrets);
    const deny = { Effect: "Deny", Action: read, Resource: "*", Principal: { AWS: iam(who) } };
    await region.must("PutResourcePolicy", { secretId, resourcePolicy: policyText(deny) });
    return { limit: { secrets: [secretId], of: "values" } };
  },
  "user/bounded": async (region, principal, chance) => {
    const inside = ["shop/", chance.pick(folders)];
    const policyDocument = policyText(
      { ...allowAll, Action: ["holdfast:*", "secretsmanager:ListSecrets"] },
      { ...allowAll, Resource: inside.map(arnsIn) },
    );
    await region.must("CreatePolicy", { policyName: "limit", policyDocument });
    await region.must("UpdatePrincipal", { principal, permissionsBoundary: "limit" });
    const outside = secrets.filter((each) => !inside.flatMap(secretsIn).includes(each));
    return { hasBoundary: true, limit: { secrets: outside, of: "everything" } };
  },
  "user/by-policy": async (region, who, chance) => {
    const folder = chance.pick(folders);
    const Action = [read, "holdfast:PutGrant", "holdfast:PutApprovalRule"];
    await region.putPolicy(who, [{ Effect: "Allow", Action, Resource: arnsIn(folder) }]);
    return { readsByPolicy: folder };
  },
};

export async function drawShareWorld(chance: Chance): Promise<ShareWorld> {
  const region = await emptyRegion(() => undefined);
  await announceOn(region.node);
  await addProvider(region.node);
  const arns = new Map<string, unknown>();
  for (const name of secrets) {
    const secret = { name, secretString: name, clientRequestToken: token(1) };
    arns.set(name, (await region.must("CreateSecret", secret))["arn"]);
  }
  await region.must("CreateGroup", { group: "group/leads" });
  const members: Actor[] = [];
  for (const [who, setUp] of Object.entries(users)) {
    await region.must("CreatePrincipal", { principal: who });
    const groups = chance.once(2) ? ["group/leads"] : [];
    for (const group of groups) await region.must("AddToGroup", { principal: who, group });
    const caller = await region.tokenOf(who);
    members.push({ who, groups, caller, ...(await setUp(region, who, chance)) });
  }
  // A person can sign in only if a grant or a rule names them.
  await region.must("PutGrant", { holder: "company:group/staff", level: "list", prefix: "none/" });
  members.push({
    who: "company:person/pat@example.com",
    groups: ["company:group/staff"],
    caller: await signOn(region.node, verified("s-pat", "pat@example.com", "staff")),
  });
  const who = "user/caller";
  await region.putPolicy(who, [allowAll]);
  const admin = { who, groups: [], isAdministrator: true, caller: await region.tokenOf(who) };
  return { region, admin, members, arns };
}
