// Converts a received document into this region's replica: under its own ARN, encrypted with its
// own keys, from the versions that it had and those that arrived.
import { isDeepStrictEqual } from "node:util";
import { inRegion } from "../../../base/arn.ts";
import { hasSameBytes } from "../../../base/bytes.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { without } from "../../../base/objects.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Keyring } from "../../../core/crypto/keyring.ts";
import type { StateView } from "../../../core/machine/state-view.ts";
import { isSameVersion } from "../offered-secret.ts";
import { admittedPlacement } from "../rules/target-status.ts";
import type { PlacementChange } from "../../../core/secrets/commands/place-secret.ts";
import { owedByNewHome, type Placement } from "../../../core/secrets/placement.ts";
import type { SecretRotation } from "../../../core/secrets/rotation.ts";
import type {
  NewVersion,
  SecretRecord,
  ValueKind,
  VersionId,
  VersionRecord,
} from "../../../core/secrets/secret.ts";
import { PlannedRecords } from "../../../core/services/change-records.ts";
import type { KeySearch } from "../../../core/services/keys/find-key.ts";
import { materialThatSeals } from "../../../core/services/keys/key-material-of.ts";
import { principalsNamedIn } from "../../../core/services/named-principals.ts";
import { principalIn } from "../../../core/services/principal-codec.ts";
import { sealVersion, type VersionHome } from "../../../core/services/secrets/request-value.ts";
import {
  internal,
  MalformedBytesError,
  present,
  type Fields,
} from "../../../core/storage/codecs/internal-codec.ts";
import { decodeSecret } from "../../../core/storage/codecs/row-codec.ts";
import { isParticipant, isSharedWith } from "../peer-gaps.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { definesEnvironment } from "../../../core/secrets/commands/accept-definition.ts";

/** A document as received, with its values in plaintext. */
export interface IncomingDocument {
  /** The secret as the sending region stores it. */
  readonly secret: SecretRecord;
  readonly placement: Placement;
  readonly message: Fields<"RegionDocument">;
}

export interface Receiver {
  readonly view: StateView;
  readonly region: string;
  /** The sending region. */
  readonly from: string;
  readonly keyring: Keyring;
  /** This region's keys: a replica is encrypted under the one chosen for it here. */
  readonly keys: KeySearch;
  readonly now: EpochMs;
}

export interface TakenDocument {
  readonly change: PlacementChange;
  /** Whether every version is present. Unlabelled ones may arrive later. */
  readonly isWhole: boolean;
}

/** Throws `MalformedBytesError`. */
export function incomingDocument(message: Fields<"RegionDocument">): IncomingDocument {
  // Decoded bytes are views, and the batch is wiped before the secret is written.
  const row = new Uint8Array(present(message.secret, "the secret of a document"));
  const secret = decodeSecret(row);
  return { secret, placement: present(secret.placement, "the placement of a document"), message };
}

/**
 * Whether a received value matches a local version's fingerprint. That proves that the sender held
 * a replica, even if this region has no record of it.
 */
export function bringsKnownValue(
  { keyring }: Pick<Receiver, "keyring">,
  { name, versions }: SecretRecord,
  { message }: IncomingDocument,
): boolean {
  return (message.values ?? []).some(({ versionId, kind, value }) => {
    const known = versions.get(versionId ?? "");
    if (known === undefined) return false;
    using plaintext = Plaintext.take(Uint8Array.from(value ?? []));
    const home = { name, versionId: versionId ?? "", kind: kindFrom(kind) };
    return hasSameBytes(known.fingerprint, keyring.fingerprint(home, plaintext));
  });
}

/**
 * Undefined if a labelled version is missing and must be sent. Throws `kms_key_not_found`,
 * `kms_key_elsewhere`, `definition_invalid` and `encryption_failed`.
 */
export function takeDocument(
  receiver: Receiver,
  local: SecretRecord | undefined,
  { secret, placement, message }: IncomingDocument,
): TakenDocument | undefined {
  requireChecked(receiver, local, { secret, message });
  const { region, keyring, keys } = receiver;
  const kmsKeyId = message.kmsKeyId ?? undefined;
  const arn = inRegion(secret.arn, region);
  const under = needsKey(local, message) ? materialThatSeals(keys, keyring, kmsKeyId) : undefined;
  const values = (message.values ?? []).filter((value) =>
    secret.versions.has(value.versionId ?? ""),
  );
  const home = { name: secret.name, arn, under };
  const arrived = reencrypt(receiver, home, values);
  const known = local?.arn === arn ? local.versions : new Map<VersionId, VersionRecord>();
  const versions = versionsHere(secret, { known, arrived, valueless: message.valueless ?? [] });
  if ([...secret.labels.values()].some((versionId) => !versions.has(versionId))) return undefined;
  return {
    isWhole: versions.size === secret.versions.size,
    change: {
      kind: "document",
      secret: {
        ...without(secret, "policyPrincipals"),
        ...namedHere(receiver, local, { secret, message }),
        arn,
        kmsKeyId,
        versions,
        ...rotationHere(secret, local, receiver),
        placement: placementHere(admittedPlacement(receiver, placement), receiver),
      },
      values: [...arrived.values()].map(({ versionId, value }) => ({ versionId, value })),
      policy: message.policy ?? undefined,
    },
  };
}

/**
 * The sender checked a definition against its own policies, which say nothing about this region's
 * secrets unless the two share identities. One that is already in effect here may stay.
 */
function requireChecked(
  { view, from, region }: Receiver,
  local: SecretRecord | undefined,
  { secret, message }: Pick<IncomingDocument, "secret" | "message">,
): void {
  if (!definesEnvironment(secret) || isSharedWith(view, from)) return;
  const known = local && definesEnvironment(local) ? local.definition : undefined;
  if (isDeepStrictEqual(known, secret.definition) && !message.values?.length) return;
  const reason = `${from} and ${region} do not share identities, so each must define its own environments`;
  throw refuseCall("definition_invalid", { reason });
}

function namedHere(
  { view, from }: Receiver,
  local: SecretRecord | undefined,
  { secret, message }: Pick<IncomingDocument, "secret" | "message">,
): Pick<SecretRecord, "policyPrincipals"> {
  const policy = message.policy ?? undefined;
  if (policy === undefined) return {};
  const principals = secret.policyPrincipals;
  const policyPrincipals = principalsHere(view, local, { from, principals, policy });
  return policyPrincipals === undefined ? {} : { policyPrincipals };
}

/** The key is needed only for new values or a change of key, so otherwise it may be disabled. */
function needsKey(
  local: SecretRecord | undefined,
  { values, kmsKeyId }: IncomingDocument["message"],
): boolean {
  return (values?.length ?? 0) > 0 || (kmsKeyId ?? undefined) !== local?.kmsKeyId;
}

interface AvailableVersions {
  readonly known: SecretRecord["versions"];
  readonly arrived: ReadonlyMap<VersionId, NewVersion>;
  readonly valueless: readonly VersionId[];
}

/** Returns the document's versions in order, omitting any whose value has yet to arrive. */
function versionsHere(
  { versions }: SecretRecord,
  { known, arrived, valueless }: AvailableVersions,
): Map<VersionId, VersionRecord> {
  const here = new Map<VersionId, VersionRecord>();
  for (const [versionId, version] of versions) {
    const fresh = arrived.get(versionId);
    const own = known.get(versionId);
    const copied = version.accessedDay === undefined ? version : without(version, "accessedDay");
    if (fresh !== undefined) {
      const { keyRef, fingerprint } = fresh;
      here.set(versionId, { ...copied, keyRef, fingerprint });
    } else if (valueless.includes(versionId)) here.set(versionId, copied);
    else if (isSameVersion(own, version)) here.set(versionId, own);
  }
  return here;
}

/** The function's ARN is translated to this region; only the primary calls it. */
function rotationHere(
  { arn, rotation }: SecretRecord,
  local: SecretRecord | undefined,
  { region }: Receiver,
): Pick<SecretRecord, "rotation"> {
  if (rotation === undefined) return {};
  const functionArn = rotation.functionArn.replace(/^(arn:[^:]*:[^:]*):[^:]*:/, `$1:${region}:`);
  const isSame =
    local?.arn === inRegion(arn, region) && local.rotation?.functionArn === functionArn;
  const principal = principalHere(rotation, isSame ? local.rotation : undefined);
  return { rotation: { ...rotation, functionArn, principal } };
}

/**
 * Chooses the principal that a replicated rotation runs as. Users and roles are kept, since local
 * policies decide their permissions. Administrators and nodes are privileged only in their own
 * region, so a peer cannot name one. A rotation that the local administrator configured keeps that
 * principal while another region is the primary, unless a user reconfigures it or its function
 * changes.
 */
function principalHere(
  { principal }: SecretRotation,
  known: SecretRotation | undefined,
): Uint8Array {
  const kind = principalIn(principal)?.kind;
  if (kind === "user" || kind === "session") return principal;
  const isOwn = known !== undefined && principalIn(known.principal)?.kind === "administrator";
  return isOwn ? known.principal : new Uint8Array();
}

/** A new primary must send the document to every other holder. */
function placementHere(placement: Placement, { region, now }: Receiver): Placement {
  if (placement.home !== region) return placement;
  return { ...placement, copies: owedByNewHome(placement.copies, now) };
}

function reencrypt(
  { keyring, keys }: Receiver,
  home: Omit<VersionHome, "versionId">,
  values: readonly Fields<"PlainValue">[],
): ReadonlyMap<VersionId, NewVersion> {
  return new Map(
    values.map((field) => {
      const versionId = field.versionId ?? "";
      const kind = kindFrom(field.kind);
      using plaintext = Plaintext.take(field.value ?? new Uint8Array());
      const { keyId } = field;
      const under =
        typeof keyId === "string" ? materialThatSeals(keys, keyring, keyId) : home.under;
      return [versionId, sealVersion(keyring, { ...home, versionId, under }, { kind, plaintext })];
    }),
  );
}

/** Throws `MalformedBytesError`. */
export function kindFrom(code: Fields<"PlainValue">["kind"]): ValueKind {
  if (code === internal.ValueKind.VALUE_KIND_STRING) return "string";
  if (code === internal.ValueKind.VALUE_KIND_BINARY) return "binary";
  throw new MalformedBytesError("Invalid replicated secret: a value has an unknown type");
}

// Regions that share identities use the same unique IDs. In any other region, the names in a
// replicated policy mean that region's own principals.

export interface IncomingPolicy {
  /** The sending region. */
  readonly from: string;
  /** The sender's unique IDs for the named principals; if undefined, names match as they are. */
  readonly principals: readonly string[] | undefined;
  readonly policy: string;
}

/**
 * The unique IDs to store with the policy. Names are resolved when the policy first arrives, not on
 * every change, so a principal that gets such a name later does not match.
 */
function principalsHere(
  view: StateView,
  local: SecretRecord | undefined,
  { from, principals, policy }: IncomingPolicy,
): readonly string[] | undefined {
  if (isParticipant(view, from)) return principals;
  const isKnown = local !== undefined && view.resourcePolicy(local.name) === policy;
  const own =
    (isKnown ? local.policyPrincipals : undefined) ??
    principalsNamedIn(new PlannedRecords(view), policy, "resource").uniqueIds;
  // The other region's IDs match no principal here until the two share identities.
  return [...new Set([...(principals ?? []), ...own])].sort();
}
