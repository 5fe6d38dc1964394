// A full region whose callers and resources have random policies and tags.
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { policyText } from "../../../access/example-policy.ts";
import type { Chance } from "../../../../fuzz/chance.ts";
import { administrator } from "../../service-node.ts";
import type { CredentialKind, Holder } from "./credentials.ts";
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

type Credential = Omit<CredentialKind, "signIn"> & { signIn(holder: Holder): Promise<Principal> };

/** A user's token, a role's own token, or a role session. */
function tokenOrSession(chance: Chance): Credential {
  return {
    principals: ["user/caller", "role/own"],
    signIn: ({ region, self, session }) =>
      self === "role/own" && !chance.once(4) ? region.session(session()) : region.tokenOf(self),
  };
}

export async function randomRegion(
  chance: Chance,
  policies: RandomPolicies,
  credential = tokenOrSession(chance),
): Promise<RandomRegion> {
  const tags = randomTags(chance);
  const region = await fullRegion(tags);
  const self = chance.pick(credential.principals);
  const document = () => policyText(...policies.identity());
  const session = () => ({ tags: tags(), policy: chance.once(3) ? document() : undefined });
  const caller = await credential.signIn({ region, self, session });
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
      holder: chance.pick([self, credential.grantee ?? "group/team"]),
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
