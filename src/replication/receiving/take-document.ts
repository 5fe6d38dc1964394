// Writes a document down as this region keeps it: under its own ARN, sealed with its own keys, with
// what it had already and what came along.
import { inRegion } from "../../base/arn.ts";
import { hasSameBytes } from "../../base/bytes.ts";
import type { EpochMs } from "../../base/ids.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { without } from "../../base/objects.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { featureLevel, returnFeatureLevel } from "../../machine/feature-level.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { PlacementChange } from "../../secrets/commands/place-secret.ts";
import { owedByNewHome, type Placement } from "../../secrets/placement.ts";
import type { SecretRotation } from "../../secrets/rotation.ts";
import type {
  NewVersion,
  SecretRecord,
  ValueKind,
  VersionId,
  VersionRecord,
} from "../../secrets/secret.ts";
import type { KeySearch } from "../../services/keys/find-key.ts";
import { materialThatSeals } from "../../services/keys/key-material-of.ts";
import { principalIn } from "../../services/principal-codec.ts";
import { sealVersion, type VersionHome } from "../../services/secrets/request-value.ts";
import {
  internal,
  MalformedBytesError,
  present,
  type Fields,
} from "../../storage/codecs/internal-codec.ts";
import { decodeSecret } from "../../storage/codecs/row-codec.ts";
import { isSameVersion } from "../offered-secret.ts";
import { principalsHere } from "./principals-here.ts";
import { admittedPlacement } from "../protection/target-status.ts";

/** A document as it came, with its values still in the clear. */
export interface HeardDocument {
  /** As its home has it. */
  readonly secret: SecretRecord;
  readonly placement: Placement;
  readonly message: Fields<"RegionDocument">;
}

export interface Receiver {
  readonly view: StateView;
  readonly region: string;
  /** Whose word it is. */
  readonly from: string;
  readonly keyring: Keyring;
  /** Of this region: a copy is sealed under the one that was chosen for it here. */
  readonly keys: KeySearch;
  readonly now: EpochMs;
}

export interface TakenDocument {
  readonly change: PlacementChange;
  /** Whether every version is there. One without a label may come later. */
  readonly isWhole: boolean;
}

/** Throws `MalformedBytesError`. */
export function heardDocument(message: Fields<"RegionDocument">): HeardDocument {
  // What is decoded are views, and the parcel is wiped before the secret is written down.
  const row = new Uint8Array(present(message.secret, "the secret of a document"));
  const secret = decodeSecret(row);
  return { secret, placement: present(secret.placement, "the placement of a document"), message };
}

/**
 * Whether a value came along that is here as well. Its region has had a copy then, although this
 * one was away when it was made, and does not know of it.
 */
export function bringsKnownValue(
  { keyring }: Pick<Receiver, "keyring">,
  { name, versions }: SecretRecord,
  { message }: HeardDocument,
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
 * Nothing, when a version with a label is missing: it is to be sent along. Throws
 * `kms_key_not_found`, `kms_key_elsewhere` and `encryption_failed`.
 */
export function takeDocument(
  receiver: Receiver,
  local: SecretRecord | undefined,
  { secret, placement, message }: HeardDocument,
): TakenDocument | undefined {
  const { region, keyring, keys } = receiver;
  const kmsKeyId = message.kmsKeyId ?? undefined;
  const arn = inRegion(secret.arn, region);
  const under = needsKey(local, message) ? materialThatSeals(keys, keyring, kmsKeyId) : undefined;
  const values = (message.values ?? []).filter((value) =>
    secret.versions.has(value.versionId ?? ""),
  );
  const home = { name: secret.name, arn, under };
  const brought = sealedAgain(receiver, home, values);
  const known = local?.arn === arn ? local.versions : new Map<VersionId, VersionRecord>();
  const versions = versionsHere(secret, { known, brought, valueless: message.valueless ?? [] });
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
        ...rotationHere(secret, local, region),
        placement: placementHere(admittedPlacement(receiver, placement), receiver),
      },
      values: [...brought.values()].map(({ versionId, value }) => ({ versionId, value })),
      policy: message.policy ?? undefined,
    },
  };
}

function namedHere(
  { view, from }: Receiver,
  local: SecretRecord | undefined,
  { secret, message }: Pick<HeardDocument, "secret" | "message">,
): Pick<SecretRecord, "policyPrincipals"> {
  const policy = message.policy ?? undefined;
  if (policy === undefined) return {};
  const principals = secret.policyPrincipals;
  const policyPrincipals = principalsHere(view, local, { from, principals, policy });
  return policyPrincipals === undefined ? {} : { policyPrincipals };
}

/** What is here already stays under its key, even while that is disabled. */
function needsKey(
  local: SecretRecord | undefined,
  { values, kmsKeyId }: HeardDocument["message"],
): boolean {
  return (values?.length ?? 0) > 0 || (kmsKeyId ?? undefined) !== local?.kmsKeyId;
}

interface AvailableVersions {
  readonly known: SecretRecord["versions"];
  readonly brought: ReadonlyMap<VersionId, NewVersion>;
  readonly valueless: readonly VersionId[];
}

/** In the order of the document; those whose value is neither here nor came along are left out. */
function versionsHere(
  { versions }: SecretRecord,
  { known, brought, valueless }: AvailableVersions,
): Map<VersionId, VersionRecord> {
  const here = new Map<VersionId, VersionRecord>();
  for (const [versionId, version] of versions) {
    const fresh = brought.get(versionId);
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

/** A function is that of the region a secret is rotated in: it is called only by the home. */
function rotationHere(
  { arn, rotation }: SecretRecord,
  local: SecretRecord | undefined,
  region: string,
): Pick<SecretRecord, "rotation"> {
  if (rotation === undefined) return {};
  const functionArn = rotation.functionArn.replace(/^(arn:[^:]*:[^:]*):[^:]*:/, `$1:${region}:`);
  const isSame =
    local?.arn === inRegion(arn, region) && local.rotation?.functionArn === functionArn;
  const principal = principalHere(rotation, isSame ? local.rotation : undefined);
  return { rotation: { ...rotation, functionArn, principal } };
}

/**
 * Whoever is in records may do here what the records of this region say. An administrator or a node
 * may do everything, but in its own region: nobody is that by another region's word. What this
 * region's administrator set up stays in its name while the secret is away, unless a user sets it
 * up again or the function changes.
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

/** Whoever is made the home owes every other region the document from now on. */
function placementHere(told: Placement, { view, region, now }: Receiver): Placement {
  const placement = featureLevel(view) < returnFeatureLevel ? without(told, "returned") : told;
  if (placement.home !== region) return placement;
  return { ...placement, copies: owedByNewHome(placement.copies, now) };
}

function sealedAgain(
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
