// A full region whose callers and resources have random policies and tags.
import type { Principal } from "../../../../src/access/principal.ts";
import { policyText } from "../../../access/example-policy.ts";
import type { Chance } from "../../../fuzz/chance.ts";
import { administrator } from "../../service-node.ts";
import { tagSets, type RandomPolicies } from "./random-policies.ts";
import { fullRegion, type Call, type Region } from "./region.ts";

export interface Order {
  readonly seed: number;
  /** The number of generated requests. */
  readonly cases: number;
}

export interface RandomRegion {
  readonly region: Region;
  readonly caller: Principal;
  /** The caller's user or role. */
  readonly self: string;
  readonly hasBoundary: boolean;
}

export const randomTags = (chance: Chance) => () =>
  chance.once(3) ? undefined : chance.pick(tagSets);

/** The caller is a user, a role with its own token, or a session. */
export async function randomRegion(
  chance: Chance,
  policies: RandomPolicies,
): Promise<RandomRegion> {
  const tags = randomTags(chance);
  const region = await fullRegion(tags);
  const self = chance.pick(["user/caller", "role/own"]);
  const document = () => policyText(...policies.identity());
  const isSession = self === "role/own" && !chance.once(4);
  const caller = isSession
    ? await region.session({ tags: tags(), policy: chance.once(3) ? document() : undefined })
    : await region.tokenOf(self);
  await region.putPolicy(self, policies.identity());
  if (chance.once(3)) await region.putPolicy("group/team", policies.identity());
  await region.must("CreatePolicy", { policyName: "limit", policyDocument: document() });
  const hasBoundary = chance.once(4);
  for (const principal of hasBoundary ? [self, chance.pick([self, "role/ops"])] : []) {
    await region.must("UpdatePrincipal", { principal, permissionsBoundary: "limit" });
  }
  if (chance.once(2)) {
    const level = chance.pick(["list", "write", "manage", "manage"]);
    await region.must("PutGrant", {
      holder: chance.pick([self, "group/team"]),
      level,
      prefix: "team/",
    });
  }
  await attachPolicies(region, chance, policies);
  return { region, caller, self, hasBoundary };
}

/** Gives some of the secrets, keys and roles a policy. One that is rejected is left out. */
export async function attachPolicies(
  region: Region,
  chance: Chance,
  policies: Pick<RandomPolicies, "attached">,
): Promise<void> {
  const calls = [
    ...["db", "plain"].map((secretId): Call => {
      const resourcePolicy = policies.attached("secretsmanager");
      return { name: "PutResourcePolicy", request: { secretId, resourcePolicy } };
    }),
    ...(region.ids["keyId"] ?? []).map((keyId): Call => {
      return { name: "PutKeyPolicy", request: { keyId, policy: policies.attached("kms") } };
    }),
    ...["role/own", "role/ops"].map((principal): Call => {
      const trustPolicy = policies.attached("sts");
      return { name: "UpdatePrincipal", request: { principal, trustPolicy } };
    }),
  ];
  for (const call of calls) if (chance.once(2)) await region.call(administrator, call);
}
