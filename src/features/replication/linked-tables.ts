// The record tables that regions with shared identities replicate, and how each is encoded for
// another region and applied there.
import { Plaintext } from "../../base/plaintext.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Keyring } from "../../core/crypto/keyring.ts";
import { keyBytes, SecretKey } from "../../core/crypto/secret-key.ts";
import type { Key, SignOnClients } from "../../generated/record-types.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { defaultKeyAlias } from "../../core/keys/keyring-record.ts";
import { isDisabledEverywhere, mayDo, withStateCount } from "../../core/keys/key-states.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { putKey } from "../../core/services/keys/change-key.ts";
import { disabledKeyKind, enforceKeyRevocation } from "../../core/services/keys/shared-state.ts";
import { isSameRecord, mergePerson } from "../people/api.ts";
import { distrustStolen } from "../../core/services/regions/distrust.ts";
import { MalformedBytesError } from "../../core/storage/codecs/internal-codec.ts";
import type { RecordTable } from "../../core/storage/codecs/record-table.ts";
import {
  recordTables,
  sharedTableNames,
  type SharedTableName,
} from "../../core/storage/codecs/record-tables.ts";
import { dropLink } from "./retire-regions.ts";
import { linkedWebhooks } from "./shared-webhooks.ts";
import * as encryption from "../encryption/api.ts";

export interface RecordTarget {
  readonly view: QueryView;
  readonly records: PlannedRecords;
  readonly keyring: Keyring;
  readonly now: EpochMs;
}

export interface LinkedTable {
  readonly name: string;
  /** Followers return it to a source whose data, from 0.1.0, lacks it. It has no credentials. */
  readonly isRetained?: true;
  /** Returns a copy that the caller wipes, or undefined for a record that is not replicated. */
  readonly pack: (content: Uint8Array, keyring: Keyring, id: string) => Uint8Array | undefined;
  /** Stores a record that another region packed. Throws `MalformedBytesError`. */
  readonly take: (target: RecordTarget, id: string, packed: Uint8Array) => void;
  /** Called in place of `take` if the record here equals the packed one. */
  readonly confirm?: LinkedTable["take"];
  /** Whether a follower deletes its record when the source region has none. */
  readonly isRemovable: (target: RecordTarget, content: Uint8Array) => boolean;
  /** Deletes a record that other records of this region refer to, and updates those. */
  readonly remove?: (records: PlannedRecords, id: string) => void;
  /** How a deleted record is listed, if its ID says nothing. */
  readonly textOf?: (content: Uint8Array) => string;
  /** Called for a record that a follower keeps although the source region has none. */
  readonly onKept?: (target: RecordTarget, id: string) => void;
}

const { accessKey, accessToken, firstStart, key, keyAlias, rotationFunction, sessionKey, signOn } =
  recordTables;
/** Each region tracks last use separately. */
const unused = { lastUsedDay: undefined };

const accessTokens: LinkedTable = {
  ...identical(accessToken),
  pack: (content) => accessToken.encode({ ...accessToken.decode(content), ...unused }),
  take: ({ records }, id, packed) => {
    const { lastUsedDay } = records.get(accessToken, id) ?? unused;
    records.put(accessToken, id, { ...accessToken.decode(packed), lastUsedDay });
  },
};

/** A trust never changes, so one that differs is new, and has no last use to keep. */
const trusts: LinkedTable = {
  ...identical(recordTables.trust),
  pack: (content) =>
    recordTables.trust.encode({ ...recordTables.trust.decode(content), ...unused }),
  textOf: (content) => `trust of ${recordTables.trust.decode(content).principal}`,
};

/** Each region encrypts the secret access key with its own keys, as it does values. */
const accessKeys: LinkedTable = {
  ...identical(accessKey),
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

/** Each region wraps the session key with its own keys, as it does access keys. */
const sessionKeys: LinkedTable = {
  ...identical(sessionKey),
  pack: (content, keyring) => {
    const record = sessionKey.decode(content);
    using secret = keyring.openSessionKey(record.id, record.sealedKey);
    return sessionKey.encode({ ...record, sealedKey: secret.reveal(), recoveries: 0 });
  },
  take: ({ view, records, keyring }, id, packed) => {
    const record = sessionKey.decode(packed);
    if (record.sealedKey.length !== keyBytes) throw new MalformedBytesError("a session key");
    using secret = SecretKey.take(record.sealedKey);
    const sealedKey = keyring.sealSessionKey(record.id, secret);
    records.put(sessionKey, id, { ...record, sealedKey, recoveries: view.forgottenTimes().length });
  },
};

/**
 * A key has one ID, policy and set of aliases. Each region has its own material for secrets, so one
 * region's disk decrypts no secret of another's.
 */
export const linkedKeys: LinkedTable = {
  name: key.name,
  pack: (content) => {
    const known = key.decode(content);
    // Send a key that is pending deletion if it is disabled everywhere, so that this replicates.
    const isSent = mayDo(known, "cancel_deletion")
      ? isDisabledEverywhere(known)
      : mayDo(known, "change");
    if (known.aliases.includes(defaultKeyAlias) || !isSent) return undefined;
    const bare: Key = { ...known, state: "Enabled", versions: [], linked: undefined };
    return key.encode({ ...bare, deletion: undefined });
  },
  take: ({ records, keyring, now }, id, packed) => {
    const received = key.decode(packed);
    const { state, stateCount, versions, deletion } = records.get(key, id) ?? {
      ...received,
      stateCount: undefined,
      versions: [{ ...keyring.drawMaterial(id, 1), createdAt: now }],
    };
    const linked = { ...received, state, stateCount, versions, deletion, linked: true };
    putKey(records, withStateCount(linked, received.stateCount), now);
  },
  // This region created the key but now follows another. Mark the key as linked, because a local
  // change to it would not replicate.
  confirm: ({ records }, id) => {
    const own = records.get(key, id);
    if (own !== undefined && own.linked !== true) records.put(key, id, { ...own, linked: true });
  },
  // Never delete a key: values in this region may be encrypted under it.
  isRemovable: () => false,
};

const keyAliases: LinkedTable = {
  ...identical(keyAlias),
  take: ({ records, now }, alias, packed) => {
    const { keyId } = keyAlias.decode(packed);
    const before = records.get(keyAlias, alias)?.keyId;
    const holder = before === undefined ? undefined : records.get(key, before);
    // The alias belonged to a key that only this region has.
    if (holder !== undefined && holder.id !== keyId && holder.linked !== true) {
      const aliases = holder.aliases.filter((each) => each !== alias);
      putKey(records, { ...holder, aliases }, now);
      encryption.noteLostAlias(records, alias, holder.id);
    }
    records.put(keyAlias, alias, { keyId });
  },
  isRemovable: ({ records }, content) => {
    const { keyId } = keyAlias.decode(content);
    return records.get(key, keyId)?.linked === true;
  },
};

/** A follower keeps every version, and returns those that the source lacks (returned-keys.ts). */
const applicationKeys: LinkedTable = {
  name: recordTables.applicationKey.name,
  pack: encryption.packMaterial,
  take: encryption.takeFromSource,
  confirm: encryption.markSent,
  isRemovable: () => false,
  onKept: encryption.markUnsent,
};

/** Each region encrypts the client secrets with its own keys. */
const signOnClients: LinkedTable = {
  ...identical(signOn),
  pack: (content, keyring) =>
    signOn.encode(
      withSecrets(content, (provider, sealed) => {
        using secret = keyring.openField("signOn", provider, sealed);
        return Uint8Array.from(secret.reveal());
      }),
    ),
  take: ({ records, keyring }, id, packed) => {
    const sealed = withSecrets(packed, (provider, bytes) => {
      using secret = Plaintext.take(bytes);
      return keyring.sealField("signOn", provider, secret);
    });
    records.put(signOn, id, sealed);
  },
};

/** Each region encrypts a destination's credential with its own keys. */
const syncs: LinkedTable = {
  ...identical(recordTables.sync),
  pack: (content, keyring) => {
    const sync = recordTables.sync.decode(content);
    using secret =
      sync.sealedCredential && keyring.openField("sync", sync.id, sync.sealedCredential);
    return recordTables.sync.encode({ ...sync, sealedCredential: secret?.reveal() });
  },
  take: ({ records, keyring }, id, packed) => {
    const sync = recordTables.sync.decode(packed);
    using secret = sync.sealedCredential && Plaintext.take(sync.sealedCredential);
    const sealedCredential = secret && keyring.sealField("sync", sync.id, secret);
    records.put(recordTables.sync, id, { ...sync, sealedCredential });
  },
};

function withSecrets(
  content: Uint8Array,
  convert: (provider: string, secret: Uint8Array) => Uint8Array,
): SignOnClients {
  const clients = signOn.decode(content).clients.map((each) => ({
    ...each,
    sealedSecret: each.sealedSecret && convert(each.provider, each.sealedSecret),
  }));
  return { clients };
}

/** A provider that 0.3.0 stored lacks `trustsAddresses`, which means that it trusts all. */
const identityProviders: LinkedTable = {
  ...identical(recordTables.identityProvider),
  take: ({ records }, name, packed) => {
    const received = recordTables.identityProvider.decode(packed);
    const own = records.get(recordTables.identityProvider, name);
    const kept = own?.createdAt === received.createdAt ? own.trustsAddresses : undefined;
    const { trustsAddresses = kept } = received;
    records.put(recordTables.identityProvider, name, { ...received, trustsAddresses });
  },
};

/** A follower keeps what it knows of a person, and sends that to the source. */
const people: LinkedTable = {
  ...identical(recordTables.person),
  take: (target, id, packed) => {
    const received = recordTables.person.decode(packed);
    const isAhead = !isSameRecord(mergePerson(target.records, received), received);
    (isAhead ? markUnsent : markSent)(target, id);
  },
  confirm: markSent,
  isRemovable: () => false,
  onKept: markUnsent,
};

function markUnsent({ records }: RecordTarget, id: string): void {
  records.put(recordTables.personUnsent, id, {});
}

function markSent({ records }: RecordTarget, id: string): void {
  if (records.get(recordTables.personUnsent, id)) records.remove(recordTables.personUnsent, id);
}

/**
 * The source has applied each to the shared records. A theft also concerns this region's links, and
 * a disabled key may be one that the source has destroyed, and no longer sends.
 */
const revocations: LinkedTable = {
  ...identical(recordTables.revocation),
  take: ({ records }, id, packed) => {
    const received = recordTables.revocation.decode(packed);
    records.put(recordTables.revocation, id, received);
    if (received.kind === "region-stolen") distrustStolen(records, received);
    if (received.kind === disabledKeyKind) enforceKeyRevocation(records, received.subject);
  },
};

/** A region that was still linked with a retired one needs no command of its own. */
const retiredRegions: LinkedTable = {
  ...identical(recordTables.retiredRegions),
  take: ({ records }, id, packed) => {
    const received = recordTables.retiredRegions.decode(packed);
    records.put(recordTables.retiredRegions, id, received);
    for (const { region } of received.regions) dropLink(records, region);
  },
};

/** Once the bootstrap administrator is retired in any region, it stays retired in all. */
const firstStarts: LinkedTable = { ...identical(firstStart), isRemovable: () => false };

/** A local registration wins over a shared one: a function's address may differ by region. */
const rotationFunctions: LinkedTable = {
  name: rotationFunction.name,
  isRetained: true,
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
  isRemovable: (_taking, content) => rotationFunction.decode(content).scope === "shared",
};

/** The compiler requires an entry for every table that stored-state.ts marks as shared. */
const replicated: Readonly<Record<SharedTableName, LinkedTable>> = {
  policy: identical(recordTables.policy),
  group: identical(recordTables.group),
  principal: identical(recordTables.principal),
  identityProvider: identityProviders,
  identityIssuer: identical(recordTables.identityIssuer),
  accessToken: accessTokens,
  accessKey: accessKeys,
  firstStart: firstStarts,
  key: linkedKeys,
  keyAlias: keyAliases,
  applicationKey: applicationKeys,
  rotationFunction: rotationFunctions,
  managingService: { ...identical(recordTables.managingService), isRetained: true },
  revocation: revocations,
  sessionKey: sessionKeys,
  grants: {
    ...identical(recordTables.grants),
    textOf: (content) => `grants of ${recordTables.grants.decode(content).holder}`,
  },
  trust: trusts,
  approvalRules: identical(recordTables.approvalRules),
  accessRequest: identical(recordTables.accessRequest),
  signOn: signOnClients,
  syncDestinations: identical(recordTables.syncDestinations),
  sync: syncs,
  person: people,
  retiredRegions,
  webhook: linkedWebhooks,
};

export const linkedTables: readonly LinkedTable[] = sharedTableNames.map(
  (name) => replicated[name],
);

/** A table whose records are identical in every region. */
function identical<Content>(table: RecordTable<Content>): LinkedTable {
  return {
    name: table.name,
    pack: (content) => Uint8Array.from(content),
    take: ({ records }, id, packed) => {
      records.put(table, id, table.decode(packed));
    },
    isRemovable: () => true,
  };
}
