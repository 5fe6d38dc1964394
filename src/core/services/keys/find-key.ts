// Resolves a `KmsKeyId` to its key. The default key has a record only once it has been changed;
// until then it is derived from the region's keyring.
import { assert } from "../../../base/assert.ts";
import type { RequestContext } from "../../access/access-attributes.ts";
import type { RegionIdentity } from "../../../base/arn.ts";
import type { Key } from "../../../generated/record-types.ts";
import { defaultKeyOf } from "../../keys/default-key.ts";
import { keyArn, parseKeyId } from "../../keys/key-name.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import type { StateView } from "../../machine/state-view.ts";
import { recordsIn } from "../../storage/codecs/record-table.ts";
import type { Resource } from "../authorization/resource.ts";
import type { PlannedRecords } from "../change-records.ts";
import type { ServiceDeps } from "../deps.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/**
 * Where keys are looked up: the current state, or a plan, whose commit then depends on the reads.
 */
export interface KeySearch {
  readonly view: Pick<StateView, "keyring" | "record">;
  readonly identity: RegionIdentity;
  readonly records: Pick<PlannedRecords, "get">;
}

export function keySearch({ group, identity }: Pick<ServiceDeps, "group" | "identity">): KeySearch {
  const { view } = group;
  return { view, identity, records: recordsIn(view) };
}

/** Undefined if `keyId` names no key of this region and account. */
export function findKey(search: KeySearch, keyId: string): Key | undefined {
  const reference = parseKeyId(search.identity, keyId);
  switch (reference.kind) {
    case "elsewhere":
      return undefined;
    case "id":
      return keyWithId(search, reference.id);
    case "alias": {
      if (reference.alias === defaultKeyAlias) return defaultKey(search);
      const alias = search.records.get(recordTables.keyAlias, reference.alias);
      return alias && keyWithId(search, alias.keyId);
    }
  }
}

export function keyWithId(search: KeySearch, id: string): Key | undefined {
  const recorded = search.records.get(recordTables.key, id);
  if (recorded !== undefined) return recorded;
  return search.view.keyring()?.defaultKey.keyId === id ? defaultKey(search) : undefined;
}

export function defaultKey({ view, identity, records }: KeySearch): Key {
  const keyring = view.keyring();
  assert(keyring !== undefined, "a region that is asked for its keys has some");
  return records.get(recordTables.key, keyring.defaultKey.keyId) ?? defaultKeyOf(keyring, identity);
}

/**
 * Adds the ARN of the key that a request chooses to its context. Policies may test the ARN (AWS:
 * `secretsmanager:KmsKeyArn`), whichever way the caller names the key.
 */
export function withKeyArn(
  deps: Pick<ServiceDeps, "group" | "identity">,
  request: RequestContext,
): RequestContext {
  const { kmsKeyId } = request;
  if (kmsKeyId === undefined || kmsKeyId === "") return request;
  return {
    ...request,
    // Resolved only when a policy reads it, which is after the read barrier.
    get kmsKeyArn() {
      const key = findKey(keySearch(deps), kmsKeyId);
      if (key !== undefined) return keyArn(deps.identity, key.id);
      return kmsKeyId.startsWith("arn:") ? kmsKeyId : undefined;
    },
  };
}

/** The resource to authorize for a key. A denial repeats the name that the caller gave. */
export function keyResource(
  identity: RegionIdentity,
  named: string,
  key: Key | undefined,
): Resource {
  return {
    named,
    arn: key === undefined && named.startsWith("arn:") ? named : keyArn(identity, key?.id ?? named),
    arnIfAbsent: named.startsWith("arn:") ? named : keyArn(identity, named),
    key,
  };
}
