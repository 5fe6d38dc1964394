// Finds what would be lost with a key: its secrets, and the data of applications. Everything that
// guards or warns of the loss of a key asks here, so that no two of them can disagree.
import type { RegionIdentity } from "../../../base/arn.ts";
import type { Key } from "../../../generated/record-types.ts";
import { aliasArn, keyArn } from "../../keys/key-name.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { keyIdOf } from "../../secrets/data-keys.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { ServiceDeps } from "../deps.ts";
import type { WorkSlices } from "../work-slices.ts";
import { orphansUnder } from "./key-material-of.ts";

export interface DependentSecret {
  readonly name: string;
  /**
   * - `value`: the key encrypts a labelled version. A version without a label does not count,
   *   because it may be pruned at any time.
   * - `next_value`: the secret has only chosen the key, which would encrypt its next version.
   * - `orphan`: the key encrypts only an unreplicated write, which was retained after a failover.
   */
  readonly needs: "value" | "next_value" | "orphan";
  /** Whether the secret is scheduled for deletion. It can be restored only while the key exists. */
  readonly isDeleted: boolean;
}

export interface KeyDependents {
  readonly secrets: readonly DependentSecret[];
  /** Whether this region has a record that an application has used the key for its own data. */
  readonly hasData: boolean;
}

interface Search {
  readonly slices: WorkSlices;
  /** The search ends once it has found this many wanted secrets. */
  readonly most: number;
  /** Default: every secret is wanted. */
  readonly isWanted?: (secret: DependentSecret) => boolean;
}

/** Throws `timed_out` if the search passes the deadline. */
export async function findDependents(
  deps: Pick<ServiceDeps, "group" | "identity" | "extensions">,
  key: Key,
  { slices, most, isWanted = () => true }: Search,
): Promise<KeyDependents> {
  const byName = new Map<string, DependentSecret>();
  for await (const secret of dependentSecrets(deps, key, slices)) {
    if (!byName.has(secret.name) && isWanted(secret)) byName.set(secret.name, secret);
    if (byName.size >= most) break;
  }
  const hasData = deps.extensions.applicationKeys?.describe(key.id).lastUsedDate !== undefined;
  return { secrets: [...byName.values()], hasData };
}

/** A secret may come more than once. */
async function* dependentSecrets(
  { group: { view }, identity }: Pick<ServiceDeps, "group" | "identity">,
  key: Key,
  slices: WorkSlices,
): AsyncGenerator<DependentSecret> {
  const choices = waysToChoose(identity, key);
  const pages = view.isIndexComplete() ? indexedUnder(view, choices) : allSecrets(view);
  for await (const page of pages) {
    for (const { name } of page) {
      const secret = view.secret(name, "once");
      const needs = secret && findNeed(secret, key.id, choices);
      if (secret && needs) yield { name, needs, isDeleted: secret.deletion !== undefined };
      if (slices.isOver()) await slices.rest();
    }
  }
  for await (const { name } of orphansUnder(view, key)) {
    yield { name, needs: "orphan", isDeleted: false };
  }
}

/** Every `KmsKeyId` string that refers to the key. */
function waysToChoose(identity: RegionIdentity, { id, aliases }: Key): readonly string[] {
  return [
    id,
    keyArn(identity, id),
    ...aliases.flatMap((alias) => [alias, aliasArn(identity, alias)]),
  ];
}

function findNeed(
  { kmsKeyId, labels, versions }: SecretRecord,
  keyId: string,
  choices: readonly string[],
): DependentSecret["needs"] | undefined {
  const encryptsValue = [...labels.values()].some((versionId) => {
    const version = versions.get(versionId);
    return version !== undefined && keyIdOf(version.keyRef) === keyId;
  });
  if (encryptsValue) return "value";
  return kmsKeyId !== undefined && choices.includes(kmsKeyId) ? "next_value" : undefined;
}

const pageSize = 200;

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
