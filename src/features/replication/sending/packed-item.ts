// Packs one secret for another region, with the values that the region lacks. The values are in
// plaintext until the replication batch is encrypted; disposing of the item wipes them.
import { arnSuffix, regionOf } from "../../../base/arn.ts";
import { RefusedError } from "../../../contract/errors/errors.ts";
import type { Keyring, ValueHome } from "../../../core/crypto/keyring.ts";
import { OpenError } from "../../../core/crypto/open-error.ts";
import { isSameVersion, offerOf } from "../offered-secret.ts";
import { keyIdOf } from "../../../core/secrets/data-keys.ts";
import { labelledVersions } from "../../../core/secrets/labels.ts";
import {
  markOf,
  isLinkedByRule,
  replicaKeyId,
  type DocumentMark,
  type Placement,
  type RegionCopy,
  explicitCopies,
} from "../../../core/secrets/placement.ts";
import type {
  SealedValue,
  SecretRecord,
  VersionId,
  VersionRecord,
} from "../../../core/secrets/secret.ts";
import { firstWrittenAt } from "../../../core/services/exposure/exposed-values.ts";
import { decryptValue } from "../../../core/services/keys/stored-value.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { internal, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { markTo } from "../../../core/storage/codecs/placement-row.ts";
import { encodeSecret } from "../../../core/storage/codecs/row-codec.ts";
import { isFromBackup, touchedAt } from "../deleted-secrets.ts";
import { without } from "../../../base/objects.ts";
import { isDefinition } from "../../../core/secrets/commands/accept-definition.ts";
import type { StateView } from "../../../core/machine/state-view.ts";
import { identityHome } from "../identity-source.ts";
import { isExempt } from "../orphans.ts";

export interface PackedItem extends Disposable {
  readonly secret: SecretRecord;
  /** The replica's entry in the placement at the time of the offer. */
  readonly copy: RegionCopy;
  readonly mark: DocumentMark;
  /** Undefined if a labelled value cannot be decrypted, in which case nothing is sent. */
  readonly item: Fields<"ParcelItem"> | undefined;
  /** Complete except for unlabelled values that cannot be decrypted. */
  readonly lacksUnreadable: boolean;
  /** Sent without values, only to learn whether its secret was deleted after the backup. */
  readonly isInquiry?: boolean;
  readonly bytes: number;
}

export interface PackingDeps {
  readonly services: Pick<ServiceDeps, "group" | "identity">;
  readonly keyring: Keyring;
  /** The destination region. */
  readonly to: string;
  /** Whether this region has taken over from the destination, and has not failed back. */
  readonly isTakenOver?: boolean;
}

export interface PendingSecret {
  /** The secret's state at the time of the offer. */
  readonly secret: SecretRecord;
  readonly policy: string | undefined;
  readonly wanted: readonly VersionId[];
  readonly history?: Fields<"HistoryUpdate"> | undefined;
  readonly lostEnvironmentParts?: string[];
}

/**
 * Always includes the wanted labelled versions, and others up to `maxBytes`. Returns undefined if
 * the secret has no replica in the region, or a wanted version has changed since the offer.
 */
export function packedItem(
  deps: PackingDeps,
  { secret, policy, wanted, history, lostEnvironmentParts }: PendingSecret,
  maxBytes: number,
): PackedItem | undefined {
  const { placement } = secret;
  const copy = placement?.copies.find(({ region }) => region === deps.to);
  if (placement === undefined || copy === undefined) return undefined;
  const about = {
    name: secret.name,
    suffix: arnSuffix(secret.arn),
    family: placement.family,
    mark: markTo(placement),
    history,
  };
  const packed = { secret, copy, mark: markOf(placement) };
  const nothing = { lacksUnreadable: false, bytes: 100, [Symbol.dispose]: () => undefined };
  if (copy.task === "release") return { ...packed, ...nothing, item: { ...about, released: true } };
  if (copy.task === "remove") {
    const lineage = placement.lineage.map(markTo);
    const { versions } = offerOf(secret);
    return { ...packed, ...nothing, item: { ...about, removed: true, lineage, versions } };
  }
  const fromBackup = isFromBackup(deps.services.group.view, secret);
  const values = orInquiry(packedValues(deps, { secret, wanted }, maxBytes), { fromBackup });
  if (values === "changed") return undefined;
  if (values === "unreadable") return { ...packed, ...nothing, item: undefined };
  const row = sentRow(secret, sentPlacement(secret, placement, deps.to));
  return {
    item: {
      document: {
        secret: row,
        policy,
        kmsKeyId: replicaKeyId(secret, copy),
        overwrites: copy.overwrites === true,
        overwrittenBy: copy.overwrittenBy,
        takenOver: deps.isTakenOver,
        fromBackup,
        ...ifLost(deps.services.group.view, secret),
        lostEnvironmentParts,
        touchedAtMs: touchedAt(deps.services.group.view, secret),
        values: values.plain,
        valueless: values.valueless,
      },
      ...about,
    },
    lacksUnreadable: values.lacksUnreadable,
    isInquiry: values === noValues,
    bytes: row.length + (policy?.length ?? 0) + values.bytes,
    [Symbol.dispose]: () => {
      for (const { value } of values.plain) value?.fill(0);
    },
    ...packed,
  };
}

/** What the receiver needs to judge a creation that it lacks: receiving/lost-creations.ts. */
function ifLost(view: StateView, secret: SecretRecord): Fields<"RegionDocument"> {
  const { returnable, expectsReturn } = identityHome(view) ?? {};
  return {
    mayBeOrphaned: !isExempt(secret) && explicitCopies(secret).length === 0,
    hasSwitchedOver: returnable === true || expectsReturn === true,
  };
}

/** A former definition is an ordinary secret, which a region of any level must be able to store. */
function sentRow(secret: SecretRecord, placement: Placement): Uint8Array {
  const sent = isDefinition(secret) ? secret : without(secret, "definition");
  return encodeSecret({ ...sent, placement });
}

/** Lists this region and all other holders, so that the receiver knows them if it takes over. */
function sentPlacement(secret: SecretRecord, placement: Placement, to: string): Placement {
  const here = regionOf(secret.arn);
  const others = placement.copies.filter(
    ({ region, task }) =>
      region !== to && region !== here && (task === "copy" || task === "remove"),
  );
  const own = { region: here, kmsKeyId: secret.kmsKeyId, task: "copy" } as const;
  const copies = [own, ...others].map(({ region, kmsKeyId, task }): RegionCopy => ({
    region,
    kmsKeyId,
    task,
    answered: undefined,
    failure: undefined,
    behindSince: undefined,
  }));
  return { ...placement, copies };
}

interface OpenedValue extends Fields<"PlainValue"> {
  readonly value: Uint8Array;
}

interface PackedValues {
  readonly plain: Fields<"PlainValue">[];
  readonly valueless: string[];
  readonly lacksUnreadable: boolean;
  readonly bytes: number;
}

const noValues: PackedValues = { plain: [], valueless: [], lacksUnreadable: true, bytes: 0 };

function orInquiry(
  values: ReturnType<typeof packedValues>,
  { fromBackup }: { readonly fromBackup: boolean },
): typeof values {
  return values === "unreadable" && fromBackup ? noValues : values;
}

function packedValues(
  deps: PackingDeps,
  { secret, wanted }: Pick<PendingSecret, "secret" | "wanted">,
  maxBytes: number,
): PackedValues | "changed" | "unreadable" {
  const labelled = labelledVersions(secret.labels);
  const isFirst = (versionId: VersionId): number => (labelled.has(versionId) ? 0 : 1);
  const plain: Fields<"PlainValue">[] = [];
  const valueless: string[] = [];
  let [bytes, lacksUnreadable] = [0, false];
  for (const versionId of [...wanted].sort((one, other) => isFirst(one) - isFirst(other))) {
    const hasLabel = labelled.has(versionId);
    // A later batch carries the rest, and only the last batch reports unreadable values.
    if (bytes > maxBytes && !hasLabel) return { plain, valueless, bytes, lacksUnreadable: false };
    const value = packedValue(deps, secret, versionId);
    if (value === "changed" || (value === "unreadable" && hasLabel)) return value;
    if (value === "unreadable") lacksUnreadable = true;
    else if (value === "valueless") valueless.push(versionId);
    else {
      plain.push(value);
      bytes += value.value.length;
    }
  }
  return { plain, valueless, bytes, lacksUnreadable };
}

function packedValue(
  deps: PackingDeps,
  secret: SecretRecord,
  versionId: VersionId,
): OpenedValue | "changed" | "unreadable" | "valueless" {
  const { name, arn, versions } = secret;
  const { view } = deps.services.group;
  const version = versions.get(versionId);
  const now = view.secret(name)?.versions.get(versionId);
  // The version was pruned or recreated after the offer, so the secret must be offered again.
  if (version === undefined || !isSameVersion(now, version)) return "changed";
  const sealed = view.sealedValue(name, versionId, "once");
  if (sealed === undefined) return "valueless";
  const value = openedValue(deps, { arn, versionId }, sealed);
  if (value === undefined) return "unreadable";
  const kind = sealed.kind === "string" ? "VALUE_KIND_STRING" : "VALUE_KIND_BINARY";
  const keyId = isLinkedByRule(secret, deps.to) ? sharedKeyId(deps, version) : undefined;
  const writtenAtMs = firstWrittenAt(view, name, versionId);
  return { versionId, kind: internal.ValueKind[kind], value, keyId, writtenAtMs };
}

/** The ID of the version's own key, which may not be the secret's; empty for the default key. */
function sharedKeyId({ keyring }: PackingDeps, { keyRef }: VersionRecord): string {
  const keyId = keyIdOf(keyRef);
  return keyId === keyring.defaultKeyId ? "" : keyId;
}

/** Returns plaintext that the caller must wipe; undefined if it cannot be decrypted. */
function openedValue(
  { services, keyring }: Omit<PackingDeps, "to">,
  { arn, versionId }: Pick<ValueHome, "arn" | "versionId">,
  sealed: SealedValue,
): Uint8Array | undefined {
  try {
    const home = { arn, versionId, kind: sealed.kind };
    using value = decryptValue({ deps: services, keyring }, home, sealed, "once");
    return new Uint8Array(value.reveal());
  } catch (error) {
    if (error instanceof OpenError || error instanceof RefusedError) return undefined;
    throw error;
  }
}
