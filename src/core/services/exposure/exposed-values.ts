// Keyed digests of the values that former keys reveal. They recognize such a value in a later
// version: adopted from an orphan, written again after its version is gone, or under another name.
import { hex } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { digestOf } from "../../crypto/digest.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { recordsOf } from "../all-records.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { RecordWrite } from "../../machine/change-records.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { propose, type ProposingCall } from "../operation-call.ts";
import type { StateView } from "../../machine/state-view.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { keyReplacement, revealedUntil } from "./key-replacement.ts";
import { fieldOrVariable, partsIn, type StoredPart } from "./stored-parts.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { isMarkedAsDefinition } from "../../../contract/environment-definition.ts";
import { minSharedBytes } from "../../../contract/value-parts.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";

const { exposedValue: table } = recordTables;
/** Release 0.4.0 recorded a shorter value for its own secret only. */
const formerSharedBytes = 16;

type Named = Pick<SecretRecord, "name" | "tags">;

export interface WrittenValue {
  readonly secret: Named;
  readonly versionId: string;
  readonly plaintext: Plaintext;
  readonly writtenAt: number;
}

/** The first is that of the whole value, unless it has references. */
export function valueDigests(keyring: Keyring, secret: Named, value: Plaintext): readonly string[] {
  return partsIn(secret, value.reveal()).map((part) => partDigest(keyring, part));
}

export function partDigest(keyring: Keyring, { bytes, scope }: StoredPart): string {
  using part = Plaintext.take(Uint8Array.from(bytes));
  return hex(keyring.fingerprint({ name: scope, versionId: "", kind: "string" }, part)).slice(
    0,
    32,
  );
}

/**
 * Of the record that says that the parts of all values which were stolen at `at` are recorded.
 * Its number rises when the parts or their scopes change, so that the values are recorded again.
 */
export function recordedId(at: number): string {
  return `parts-4 ${at}`;
}

/** The record with this ID says that the stolen names are recorded too. Release 0.6.0 kept none. */
export function namesRecordedId(at: number): string {
  return `names ${at}`;
}

/** The records with this prefix keep a secret's row after its stolen versions are gone. */
export const namePrefix = "name ";

export function stolenNameId(name: string, versionId: string): string {
  return `${namePrefix}${name} ${versionDigest(name, versionId)}`;
}

export function proposedNameId(name: string): string {
  return `${namePrefix}${name} proposed`;
}

function versionDigest(name: string, versionId: string): string {
  return digestOf(`${name} ${versionId}`).slice(0, 16);
}

/** A value may occur in many versions, and a restore must not write one key twice. */
export function exposedValueIds(
  digests: readonly string[],
  secret: Named,
  versionId: string,
): readonly string[] {
  const { name } = secret;
  const ids = [...new Set(digests)].map((digest) => `${digest} ${versionDigest(name, versionId)}`);
  const hasRow = hasStoredValue(secret) && !isMarkedAsDefinition(secret);
  return hasRow ? [...ids, stolenNameId(name, versionId)] : ids;
}

/** When the value of a version was first written, if it was recorded as exposed. */
export function firstWrittenAt(
  view: StateView,
  name: string,
  versionId: string,
): number | undefined {
  if (keyReplacement(view) === undefined) return undefined;
  return readRecord(view, table, `version ${versionDigest(name, versionId)}`)?.writtenAt;
}

export async function isExposedPart(
  deps: ServiceDeps,
  { name }: Named,
  part: StoredPart,
): Promise<boolean> {
  const until = revealedUntil(deps) ?? -1;
  for (const scope of new Set([
    part.scope,
    part.bytes.length < formerSharedBytes ? name : part.scope,
    // Releases up to 0.7.0 recorded a short credential under its field or variable.
    part.bytes.length < minSharedBytes ? fieldOrVariable(name, part) : part.scope,
  ])) {
    const digest = partDigest(requireKeyring(deps.keys), { ...part, scope });
    for await (const { content } of recordsOf(deps.group.view, table.name, `${digest} `)) {
      if ((table.decode(content).writtenAt ?? 0) <= until) return true;
    }
  }
  return false;
}

/** Empty if no former key reveals the value. Store them before it gets a later version. */
export function exposedValueWrites(
  deps: ServiceDeps,
  { secret, versionId, plaintext, writtenAt }: WrittenValue,
): readonly RecordWrite[] {
  if (writtenAt > (revealedUntil(deps) ?? -1)) return [];
  const digests = valueDigests(requireKeyring(deps.keys), secret, plaintext);
  return exposedValueIds([...digests, "version"], secret, versionId).map((id) => ({
    table: table.name,
    id,
    content: table.encode({ writtenAt }),
  }));
}

export async function recordExposed(
  call: ProposingCall,
  writes: readonly RecordWrite[],
): Promise<void> {
  if (writes.length > 0) await propose(call, { kind: "change_records", expected: [], writes });
}
