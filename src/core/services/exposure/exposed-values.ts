// Keyed digests of the values that former keys reveal. They recognize such a value in a later
// version: adopted from an orphan, written again after its version is gone, or under another name.
import { hex, utf8 } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { digestOf } from "../../crypto/digest.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { supports } from "../../machine/feature-level.ts";
import type { QueryView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { changeRecords } from "../change-records.ts";
import { requireKeyring } from "../deps.ts";
import type { ProposingCall } from "../operation-call.ts";
import { revealedUntil } from "./key-replacement.ts";
import { sensitiveFields } from "./version-state.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const { exposedValue: table } = recordTables;
/** Two secrets may have the same shorter value by chance. */
const minSharedBytes = 16;
const maxFields = 16;

type Named = Pick<SecretRecord, "name" | "tags">;

/** Of the whole value, and then of each of its sensitive fields. */
export function valueDigests(keyring: Keyring, secret: Named, value: Plaintext): readonly string[] {
  const digest = (name: string, part: Plaintext): string =>
    hex(keyring.fingerprint({ name, versionId: "", kind: "string" }, part)).slice(0, 32);
  const fields = sensitiveFields(secret, value.reveal()).slice(0, maxFields);
  return [
    digest(value.reveal().length < minSharedBytes ? secret.name : "", value),
    ...fields.map((text) => {
      using field = Plaintext.take(utf8(text));
      return digest(secret.name, field);
    }),
  ];
}

/** A value may occur in many versions, and a restore must not write one key twice. */
export function exposedValueIds(
  digests: readonly string[],
  name: string,
  versionId: string,
): readonly string[] {
  const version = digestOf(`${name} ${versionId}`).slice(0, 16);
  return [...new Set(digests)].map((digest) => `${digest} ${version}`);
}

export async function isExposedValue(
  view: QueryView,
  digests: readonly string[],
): Promise<boolean> {
  for (const digest of digests) {
    const range = { table: table.name, prefix: `${digest} `, after: undefined, limit: 1 };
    if ((await view.records(range)).length > 0) return true;
  }
  return false;
}

/** Call it before a value from `writtenAt` gets a new version, which has a later date. */
export async function keepExposed(
  call: ProposingCall,
  { name, versionId }: Readonly<Record<"name" | "versionId", string>>,
  { plaintext, writtenAt }: { readonly plaintext: Plaintext; readonly writtenAt: number },
): Promise<void> {
  const { group, keys } = call.deps;
  if (writtenAt > (revealedUntil(call.deps) ?? -1) || !supports(group.view, "followUps")) return;
  const digests = valueDigests(
    requireKeyring(keys),
    group.view.secret(name) ?? { name, tags: undefined },
    plaintext,
  );
  await changeRecords(call, (records) => {
    for (const id of exposedValueIds(digests, name, versionId)) records.put(table, id, {});
  });
}
