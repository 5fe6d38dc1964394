// A value that moves to another secret takes its key, tags and description with it.
import { canonicalJson } from "../../../base/json-object.ts";
import type {
  DescribeSecretResponse,
  GetResourcePolicyResponse,
} from "../../../generated/public-contract.ts";
import { plainTag } from "../../../contract/sensitive.ts";
import type { Protection, Wanted } from "./changes.ts";
import { foldersWith, unless, type EnvironmentClient } from "./read-definitions.ts";
import { foldersIn } from "./load.ts";
import { isSetting, variablesOf, type Source } from "./variables.ts";

export interface Describer {
  describeSecret(request: { secretId: string }): Promise<DescribeSecretResponse>;
  getResourcePolicy(request: { secretId: string }): Promise<GetResourcePolicyResponse>;
}

/** Otherwise, why the secrets have none in common. */
export async function commonProtection(
  reader: Describer,
  holders: readonly string[],
): Promise<Protection | string> {
  const all: DescribeSecretResponse[] = [];
  for (const secretId of holders) all.push(await reader.describeSecret({ secretId }));
  const keys = new Set(all.map(({ kmsKeyId }) => kmsKeyId).filter(Boolean));
  const tags = all.flatMap((each) => each.tags ?? []).filter(({ key }) => key !== plainTag);
  const byKey = new Map(tags.map((tag) => [tag.key, tag]));
  if (keys.size > 1 || tags.some(({ key, value }) => byKey.get(key)?.value !== value)) {
    return `${holders.join(" and ")} differ in their keys or in the value of a tag`;
  }
  const description = all.map((each) => each.description).find(Boolean);
  return { kmsKeyId: [...keys][0], tags: [...byKey.values()], description };
}

/** What the new name of a variable needs. `former` has each variable that it may have been. */
export async function renamedFrom(
  reader: Describer,
  former: readonly Source[],
): Promise<Omit<Wanted, "value"> | { readonly reason: string }> {
  const rotated = former.find(({ secret }) => secret.isRotated)?.secret.name;
  if (rotated !== undefined) {
    return {
      reason: `${rotated} is rotated, and keeps its name; add a variable that refers to it`,
    };
  }
  const holders = [...new Set(former.map(({ secret }) => secret.name))];
  for (const secretId of holders) {
    if (!(await reader.getResourcePolicy({ secretId })).resourcePolicy) continue;
    return {
      reason: `${secretId} has a resource policy, which would not follow a rename; remove the policy first, and attach it again afterwards`,
    };
  }
  const protection = await commonProtection(reader, holders);
  if (typeof protection === "string") return { reason: `${protection}; rename one at a time` };
  return {
    protection,
    isSetting: former.every(({ secret, key }) => secret.mark === "true" && key === undefined),
    wasSetting: former.every(isSetting),
    notes: [
      `was ${former.map(({ name }) => name).join(" or ")}`,
      "access that was given or denied by name does not follow",
    ],
  };
}

/** Names the protection that the secret value of `former` would lose in an existing variable. */
export async function lossIn(
  reader: Describer,
  { secret: target }: Source,
  former: readonly Source[],
): Promise<string | undefined> {
  const policyOf = async (secretId: string): Promise<string | undefined> =>
    canonicalJson((await reader.getResourcePolicy({ secretId })).resourcePolicy);
  const tagsOf = async (secretId: string): Promise<string[]> =>
    ((await reader.describeSecret({ secretId })).tags ?? [])
      .filter(({ key }) => key !== plainTag)
      .map(({ key, value }) => JSON.stringify([key, value]));
  for (const { secret } of former.filter((each) => !isSetting(each))) {
    const policy = await policyOf(secret.name);
    if (policy && policy !== (await policyOf(target.name))) {
      return `${secret.name} has a resource policy that ${target.name} lacks`;
    }
    const [had, has] = [await tagsOf(secret.name), await tagsOf(target.name)];
    if (
      (secret.kmsKeyId && secret.kmsKeyId !== target.kmsKeyId) ||
      had.some((tag) => !has.includes(tag))
    ) {
      return `the value of ${secret.name} would lose its key or tags there`;
    }
  }
  return undefined;
}

/** A note on the environments that include `folder`, and keep an override under the old name. */
export async function strandedOverrides(
  reader: EnvironmentClient,
  folder: string,
  name: string,
  renamedIn: readonly string[] = [],
): Promise<string[]> {
  const stranded: string[] = [];
  const heirs = await unless(["unknown_operation"], foldersWith(reader, { source: folder }));
  for (const heir of heirs?.filter((each) => !renamedIn.includes(each)) ?? []) {
    const own = foldersIn(await reader.getEnvironment({ name: heir, view: "secrets" })).slice(-1);
    if (variablesOf(own).has(name)) stranded.push(heir);
  }
  if (stranded.length === 0) return [];
  return [
    `${name} is not renamed in ${stranded.join(", ")}, so the new name has no override there`,
  ];
}
