// Key aliases. An alias points to one key at a time, and can be moved to another. A secret whose
// key was chosen by alias uses the alias's new key from its next value on.
import { changeNoted } from "../regions/access-changes.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { Key } from "../../../generated/record-types.ts";
import { aliasArn, checkNewAlias, keyArn } from "../../keys/key-name.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import { type PlannedRecords } from "../change-records.ts";
import type { AuthorizedCall, Handler } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import type { ServiceDeps } from "../deps.ts";
import {
  changeKey,
  noSuchKey,
  putKey,
  requireChangeable,
  requireOwn,
  requireUnlinked,
} from "./change-key.ts";
import { defaultKey, findKey, keySearch } from "./find-key.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const aliasesMax = 50;
const { keyAlias } = recordTables;

/** AWS: CreateAlias. Throws `kms_alias_invalid`, `kms_alias_exists` and `too_many_of_keys`. */
export const createAlias: Handler<"CreateAlias"> = async (call, { aliasName, targetKeyId }) => {
  const wanted = { action: "CreateAlias", keyId: targetKeyId } as const;
  await changeKey(call, wanted, ({ key, records }) => {
    requireChangeable(key, "change");
    return giveAlias(records, key, aliasName);
  });
  return {};
};

/** AWS: UpdateAlias. Throws `kms_alias_not_found`. The caller needs permission on both keys. */
export const updateAlias: Handler<"UpdateAlias"> = async (call, { aliasName, targetKeyId }) => {
  const wanted = { action: "UpdateAlias", keyId: targetKeyId } as const;
  await changeKey(call, wanted, ({ key, records, now }) => {
    const before = holderOf({ ...keySearch(call.deps), records }, aliasName);
    if (before === undefined) throw refuseCall("kms_alias_not_found", { alias: aliasName });
    // The old key may be pending deletion, a usual reason to move an alias (AWS: "Key states").
    requireOwn(before);
    requireChangeable(key, "change");
    if (before.id === key.id) return key;
    putKey(records, withoutAlias(before, aliasName), now);
    records.remove(keyAlias, aliasName);
    return giveAlias(records, key, aliasName);
  });
  return {};
};

/** AWS: DeleteAlias. Throws `kms_alias_not_found`. */
export const deleteAlias: Handler<"DeleteAlias"> = async (call, { aliasName }) => {
  await changeNoted(call, (records) => {
    const key = holderOf({ ...keySearch(call.deps), records }, aliasName);
    if (key === undefined) throw refuseCall("kms_alias_not_found", { alias: aliasName });
    requireOwn(key);
    requireUnlinked(call, records, key);
    putKey(records, withoutAlias(key, aliasName), call.deps.group.stateTime());
    records.remove(keyAlias, aliasName);
  });
  return {};
};

/** AWS: ListAliases. */
export const listAliases: Handler<"ListAliases"> = async (call, request) => {
  const { keyId, marker, limit = 100 } = request;
  const { deps } = call;
  const listing = { operation: "ListAliases", query: [keyId] } as const;
  // The token was encrypted by this function.
  const after = openPosition(call, listing, marker) as string | undefined;
  const found =
    keyId === undefined
      ? await allAliases(deps, after, limit + 1)
      : aliasesOfKey(call, keyId).filter(({ aliasName }) => aliasName > (after ?? ""));
  const aliases = found
    .slice(0, limit)
    .map((entry) => ({ ...entry, aliasArn: aliasArn(deps.identity, entry.aliasName) }));
  const last = found.length > limit ? aliases.at(-1)?.aliasName : undefined;
  return { aliases, nextMarker: last && sealPosition(call, listing, last) };
};

interface AliasEntry {
  readonly aliasName: string;
  readonly targetKeyId: string;
}

/** The default key's alias has no record, and comes first. */
async function allAliases(
  deps: ServiceDeps,
  after: string | undefined,
  limit: number,
): Promise<readonly AliasEntry[]> {
  const from = after === defaultKeyAlias ? undefined : after;
  const range = { table: keyAlias.name, prefix: "", after: from, limit };
  const others = (await deps.group.view.records(range)).map(({ id, content }) => {
    return { aliasName: id, targetKeyId: keyAlias.decode(content).keyId };
  });
  if (after !== undefined) return others;
  return [{ aliasName: defaultKeyAlias, targetKeyId: defaultKey(keySearch(deps)).id }, ...others];
}

/** The call is authorized on no resource, so its key is noted for the audit record here. */
function aliasesOfKey({ deps, subject }: AuthorizedCall, keyId: string): readonly AliasEntry[] {
  const key = findKey(keySearch(deps), keyId);
  if (key === undefined) throw noSuchKey(deps, keyId);
  subject.key = { arn: keyArn(deps.identity, key.id) };
  return key.aliases.map((aliasName) => ({ aliasName, targetKeyId: key.id }));
}

/** Returns the key with the alias added. Throws what `createAlias` throws. */
export function giveAlias(records: PlannedRecords, key: Key, alias: string): Key {
  const checked = checkNewAlias(alias);
  if (!checked.ok) throw new RefusedError(checked.refusal);
  if (records.get(keyAlias, alias) !== undefined) throw refuseCall("kms_alias_exists", { alias });
  if (key.aliases.length >= aliasesMax) {
    throw refuseCall("too_many_of_keys", { limit: aliasesMax, of: "aliases of a key" });
  }
  records.put(keyAlias, alias, { keyId: key.id });
  return { ...key, aliases: [...key.aliases, alias].sort() };
}

function withoutAlias(key: Key, alias: string): Key {
  return { ...key, aliases: key.aliases.filter((each) => each !== alias) };
}

/** The key that has the alias. The prefix is checked because `findKey` also accepts a key ID. */
export function holderOf(search: Parameters<typeof findKey>[0], alias: string): Key | undefined {
  return alias.startsWith("alias/") ? findKey(search, alias) : undefined;
}
