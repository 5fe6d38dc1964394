// Whose key a key is: the secrets that are lost with it.
import type { RegionIdentity } from "../../base/arn.ts";
import type { Key } from "../../generated/record-types.ts";
import { aliasArn, keyArn } from "../../keys/key-name.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { keyIdOf } from "../../secrets/data-keys.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { ServiceParts } from "../parts.ts";
import type { WorkSlices } from "../search/work-slices.ts";
import { orphansUnder } from "./orphans-of-key.ts";

const pageSize = 200;

/**
 * The names of the first `most` secrets whose key it is: it was chosen for them, or seals one of
 * their labelled versions or a value of theirs that was kept aside. Versions without a label may be
 * gone any day, and do not count.
 *
 * Throws `timed_out` where there is no index, and more to look through than there is time.
 */
export async function secretsUnder(
  { group, identity }: Pick<ServiceParts, "group" | "identity">,
  key: Key,
  { slices, most }: { readonly slices: WorkSlices; readonly most: number },
): Promise<readonly string[]> {
  const { view } = group;
  const names = new Set<string>();
  const choices = waysToChoose(identity, key);
  const pages = view.isIndexComplete() ? indexedUnder(view, choices) : allSecrets(view);
  for await (const page of pages) {
    for (const { name } of page) {
      const secret = view.secret(name, "once");
      if (secret !== undefined && isUnder(secret, key.id, choices)) names.add(name);
      if (names.size >= most) return [...names];
      if (slices.isOver()) await slices.rest();
    }
  }
  for await (const { name } of orphansUnder(view, key)) {
    names.add(name);
    if (names.size >= most) break;
  }
  return [...names];
}

/** Everything that means the key as `KmsKeyId`. */
function waysToChoose(identity: RegionIdentity, { id, aliases }: Key): readonly string[] {
  return [
    id,
    keyArn(identity, id),
    ...aliases.flatMap((alias) => [alias, aliasArn(identity, alias)]),
  ];
}

function isUnder(secret: SecretRecord, keyId: string, choices: readonly string[]): boolean {
  const { kmsKeyId, labels, versions } = secret;
  if (kmsKeyId !== undefined && choices.includes(kmsKeyId)) return true;
  return [...new Set(labels.values())].some((versionId) => {
    const version = versions.get(versionId);
    return version !== undefined && keyIdOf(version.keyRef) === keyId;
  });
}

type Page = readonly { readonly name: string }[];

async function* indexedUnder(view: QueryView, choices: readonly string[]): AsyncGenerator<Page> {
  for (const prefix of choices) {
    const range = { index: "key", prefix, direction: "ascending", limit: pageSize } as const;
    let page = await view.indexed({ ...range, after: undefined });
    while (page.length > 0) {
      yield page;
      page = await view.indexed({ ...range, after: page.at(-1) });
    }
  }
}

async function* allSecrets(view: QueryView): AsyncGenerator<Page> {
  const range = { direction: "ascending", limit: pageSize } as const;
  let page = await view.namesByOrder({ ...range, after: undefined });
  while (page.length > 0) {
    yield page;
    page = await view.namesByOrder({ ...range, after: page.at(-1)?.order });
  }
}
