// What every region of a fleet is to have alike, so that whoever may sign in and open something in
// one of them may in all. A table with a row here is followed; no other place has to know of it.
import { Plaintext } from "../base/plaintext.ts";
import type { EpochMs } from "../base/ids.ts";
import type { Keyring } from "../crypto/keyring.ts";
import type { Key } from "../generated/record-types.ts";
import type { StateView } from "../machine/state-view.ts";
import { defaultKeyAlias } from "../keys/keyring-record.ts";
import { mayDo } from "../keys/key-states.ts";
import type { PlannedRecords } from "../services/change-records.ts";
import { putKey } from "../services/keys/change-key.ts";
import { recordTables, type RecordTable } from "../storage/codecs/record-table.ts";

/**
 * When it rises, a follower receives every record again. It rises when a table is linked, and is 2
 * because a sender of format 1 could skip a change.
 */
export const identityFormat = 2;

export interface TakingRecords {
  readonly view: StateView;
  readonly records: PlannedRecords;
  readonly keyring: Keyring;
  readonly now: EpochMs;
}

export interface LinkedTable {
  readonly name: string;
  /** The first `identityFormat` that has the table; absent: all do. */
  readonly since?: number;
  /** Fresh bytes, which the caller wipes; nothing for what is this region's alone. */
  readonly pack: (content: Uint8Array, keyring: Keyring) => Uint8Array | undefined;
  /** Writes down what another region has packed. Throws `MalformedBytesError`. */
  readonly take: (taking: TakingRecords, id: string, packed: Uint8Array) => void;
  /** Whether a record that the deciding region does not have goes here too. */
  readonly goes: (taking: TakingRecords, content: Uint8Array) => boolean;
}

const { accessKey, accessToken, firstStart, key, keyAlias, rotationFunction } = recordTables;
/** When something was last used is each region's own to know. */
const unused = { lastUsedDay: undefined };

const accessTokens: LinkedTable = {
  ...alike(accessToken),
  pack: (content) => accessToken.encode({ ...accessToken.decode(content), ...unused }),
  take: ({ records }, id, packed) => {
    const { lastUsedDay } = records.get(accessToken, id) ?? unused;
    records.put(accessToken, id, { ...accessToken.decode(packed), lastUsedDay });
  },
};

/** Each region seals them with its own keys, as it does with values. */
const accessKeys: LinkedTable = {
  ...alike(accessKey),
  pack: (content, keyring) => {
    const record = accessKey.decode(content);
    using secret = keyring.openAccessKey(record, record.sealedSecret);
    return accessKey.encode({ ...record, ...unused, sealedSecret: secret.reveal() });
  },
  take: ({ records, keyring }, id, packed) => {
    const record = accessKey.decode(packed);
    using secret = Plaintext.take(record.sealedSecret);
    const { lastUsedDay } = records.get(accessKey, id) ?? unused;
    const sealedSecret = keyring.sealAccessKey(record, secret);
    records.put(accessKey, id, { ...record, sealedSecret, lastUsedDay });
  },
};

/**
 * AWS's multi-Region keys share their material. Here no disk opens what is another region's: a key
 * has one id, policy and names everywhere, and in each region material and state of its own.
 */
const keys: LinkedTable = {
  name: key.name,
  pack: (content) => {
    const known = key.decode(content);
    if (known.aliases.includes(defaultKeyAlias) || !mayDo(known, "change")) return undefined;
    const bare: Key = { ...known, state: "Enabled", versions: [], linked: undefined };
    return key.encode({ ...bare, deletion: undefined });
  },
  take: ({ records, keyring, now }, id, packed) => {
    const told = key.decode(packed);
    const { state, versions, deletion } = records.get(key, id) ?? {
      ...told,
      versions: [{ ...keyring.drawMaterial(id, 1), createdAt: now }],
    };
    putKey(records, { ...told, state, versions, deletion, linked: true }, now);
  },
  // Something may be sealed under it.
  goes: () => false,
};

const keyAliases: LinkedTable = {
  ...alike(keyAlias),
  take: ({ records, now }, alias, packed) => {
    const { keyId } = keyAlias.decode(packed);
    const before = records.get(keyAlias, alias)?.keyId;
    const holder = before === undefined ? undefined : records.get(key, before);
    // A key of this region alone had the name.
    if (holder !== undefined && holder.id !== keyId && holder.linked !== true) {
      const aliases = holder.aliases.filter((each) => each !== alias);
      putKey(records, { ...holder, aliases }, now);
    }
    records.put(keyAlias, alias, { keyId });
  },
  goes: ({ records }, content) => {
    const { keyId } = keyAlias.decode(content);
    return records.get(key, keyId)?.linked === true;
  },
};

/** Who was good for the start only is so no more once somebody has taken over anywhere. */
const firstStarts: LinkedTable = { ...alike(firstStart), goes: () => false };

/** A region's own registration wins there: a function may have an address in each region. */
const rotationFunctions: LinkedTable = {
  name: rotationFunction.name,
  since: 1,
  pack: (content) => {
    const known = rotationFunction.decode(content);
    if (known.scope === "local") return undefined;
    return rotationFunction.encode({ ...known, scope: "shared" });
  },
  take: ({ records }, name, packed) => {
    const own = records.get(rotationFunction, name);
    if (own !== undefined && own.scope !== "shared") return;
    records.put(rotationFunction, name, rotationFunction.decode(packed));
  },
  goes: (_taking, content) => rotationFunction.decode(content).scope === "shared",
};

export const linkedTables: readonly LinkedTable[] = [
  alike(recordTables.policy),
  alike(recordTables.group),
  alike(recordTables.principal),
  alike(recordTables.identityProvider),
  alike(recordTables.identityIssuer),
  accessTokens,
  accessKeys,
  firstStarts,
  keys,
  keyAliases,
  rotationFunctions,
  { ...alike(recordTables.managingService), since: 1 },
  { ...alike(recordTables.revocation), since: 1 },
];

/** Records that are the same, byte for byte, wherever they are. */
function alike<Content>(table: RecordTable<Content>): LinkedTable {
  return {
    name: table.name,
    pack: (content) => Uint8Array.from(content),
    take: ({ records }, id, packed) => {
      records.put(table, id, table.decode(packed));
    },
    goes: () => true,
  };
}
