// Keeps a value protected when it moves to another secret.
//
// Renaming the variable API_KEY to STRIPE_KEY creates one secret and deletes another. The old
// secret's encryption key and tags may restrict who can read the value, so the new secret gets
// both, along with the description. A resource policy is not carried over, so a secret that has one
// cannot be renamed.
import { canonicalJson } from "../../../base/json-object.ts";
import type { DescribeSecretResponse, Tag } from "../../../generated/public-contract.ts";
import { plainTag } from "../../../contract/sensitive.ts";
import type { Protection, Wanted } from "./changes.ts";
import { isSetting, type FolderSecret, type VariableOrigin } from "./variables.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

/**
 * Combines the encryption key, tags and description of several secrets, for a new secret that takes
 * over their value. Returns a message instead if their keys or the values of a tag conflict.
 */
export async function commonProtection(
  client: ApiClient,
  secretNames: readonly string[],
): Promise<Protection | string> {
  const secrets: DescribeSecretResponse[] = [];
  for (const secretId of secretNames) secrets.push(await client.describeSecret({ secretId }));
  const kmsKeyIds = new Set(secrets.map((each) => each.kmsKeyId).filter(Boolean));
  const tags = secrets.flatMap(tagsToCarry);
  const tagsByKey = new Map(tags.map((tag) => [tag.key, tag]));
  const hasTagConflict = tags.some(({ key, value }) => tagsByKey.get(key)?.value !== value);
  if (kmsKeyIds.size > 1 || hasTagConflict) {
    return `${secretNames.join(" and ")} differ in their keys or in the value of a tag`;
  }
  const [kmsKeyId] = kmsKeyIds;
  const description = secrets.map((each) => each.description).find(Boolean);
  return { kmsKeyId, tags: [...tagsByKey.values()], description };
}

/**
 * Returns all tags except `plainTag`, which marks a value as a setting, and so as not sensitive.
 * That tag is not copied, because planned-folder.ts decides on it for each new value.
 */
function tagsToCarry({ tags }: DescribeSecretResponse): Tag[] {
  return tags?.filter(({ key }) => key !== plainTag) ?? [];
}

/**
 * Returns what a renamed variable takes over from its old secret, or why it cannot be renamed.
 * `former` is a list because `holdfast edit` recognizes a rename by the value, which several of the
 * old variables may have had.
 */
export async function prepareRename(
  client: ApiClient,
  former: readonly VariableOrigin[],
): Promise<Omit<Wanted, "value"> | { readonly reason: string }> {
  const rotated = former.find(({ secret }) => secret.isRotated)?.secret.name;
  if (rotated !== undefined) {
    return {
      reason: `${rotated} is rotated, and keeps its name; add a variable that refers to it`,
    };
  }
  const secretNames = [...new Set(former.map(({ secret }) => secret.name))];
  for (const secretId of secretNames) {
    const { resourcePolicy } = await client.getResourcePolicy({ secretId });
    if (!resourcePolicy) continue;
    return {
      reason: `${secretId} has a resource policy, which would not follow a rename; remove the policy first, and attach it again afterwards`,
    };
  }
  const protection = await commonProtection(client, secretNames);
  if (typeof protection === "string") return { reason: `${protection}; rename one at a time` };
  return {
    protection,
    isSetting: former.every(({ secret, key }) => secret.mark === "true" && key === undefined),
    wasSetting: former.every(isSetting),
    notes: [
      `was ${former.map(({ name }) => name).join(" or ")}`,
      "grants and policies that name the old secret do not apply to the new name, and those that name the new one do",
    ],
  };
}

/** A deleted secret that has the new name is restored, and must lose its own note and tags. */
export async function protectRestored(
  client: ApiClient,
  { name: secretId }: FolderSecret,
  wish: Omit<Wanted, "value">,
): Promise<typeof wish> {
  if (wish.protection === undefined) return wish;
  const { tags = [], description = "" } = wish.protection;
  const removeTagKeys = tagsToCarry(await client.describeSecret({ secretId }))
    .flatMap(({ key }) => key ?? [])
    .filter((key) => !tags.some((each) => each.key === key));
  // The policy of a deleted secret cannot be read.
  const note = "it restores the deleted secret of that name, with any resource policy that it had";
  const notes = [...(wish.notes ?? []), note];
  return { ...wish, notes, protection: { ...wish.protection, description, removeTagKeys } };
}

/**
 * Checks a value that moves from the variables `former` into an existing variable. Returns a
 * message if the target's secret lacks a resource policy, encryption key or tag that protects the
 * value now. Settings are not checked, because they are not sensitive.
 */
export async function findLostProtection(
  client: ApiClient,
  { secret: target }: VariableOrigin,
  former: readonly VariableOrigin[],
): Promise<string | undefined> {
  const readPolicy = async (secretId: string): Promise<string | undefined> => {
    const { resourcePolicy } = await client.getResourcePolicy({ secretId });
    return canonicalJson(resourcePolicy);
  };
  const readTags = async (secretId: string): Promise<string[]> => {
    const described = await client.describeSecret({ secretId });
    return tagsToCarry(described).map(({ key, value }) => JSON.stringify([key, value]));
  };
  for (const { secret } of former.filter((each) => !isSetting(each))) {
    const policy = await readPolicy(secret.name);
    if (policy && policy !== (await readPolicy(target.name))) {
      return `${secret.name} has a resource policy that ${target.name} lacks`;
    }
    const formerTags = await readTags(secret.name);
    const targetTags = await readTags(target.name);
    const losesKey = Boolean(secret.kmsKeyId) && secret.kmsKeyId !== target.kmsKeyId;
    const losesTag = formerTags.some((tag) => !targetTags.includes(tag));
    if (losesKey || losesTag) {
      return `the value of ${secret.name} would lose its key or tags there`;
    }
  }
  return undefined;
}
