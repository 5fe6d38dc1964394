// What a proposal may hold, and how it is read back. The review shows every allowed field.
import { assert } from "../../base/assert.ts";
import { decodeRequest } from "../../contract/codec.ts";
import {
  concernsDefinition,
  definitionName,
  definitionTag,
} from "../../contract/environment-definition.ts";
import { aboutSecret, refuse, RefusedError } from "../../contract/errors/errors.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { folderOf } from "../../contract/references.ts";
import { plainTag } from "../../contract/sensitive.ts";
import { hasDefinitionTag } from "../../core/secrets/commands/accept-definition.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { wipeBinary } from "../../core/services/dispatch/dispatcher.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import { lookUpSecret } from "../../core/services/secrets/find-secret.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import type { ProposalTarget } from "../../generated/record-types.ts";
import { findDefinition } from "../environments/api.ts";
import { pinOf } from "./records.ts";
import { proposalTables } from "./tables.ts";

export interface Batch extends Pick<RequestOf<"ChangeSecrets">, "plainEnvironments"> {
  readonly changes: readonly Change[];
}

/** Call it in the turn of the event loop that found the proposal pending. */
export function openBatch({ deps, keyring }: OperationCall, id: string): Batch & Disposable {
  const stored = readRecord(deps.group.view, proposalTables.proposalBatch, id);
  assert(stored !== undefined, "a pending proposal has its batch");
  using json = keyring.openField("proposal", id, stored.sealed);
  // The cast is safe: the batch was validated before it was sealed.
  const batch = decodeRequest("ChangeSecrets", json.reveal()) as Batch;
  return { ...batch, [Symbol.dispose]: wipeBinary.bind(undefined, batch) };
}

export function invalidChange(name: string, reason: string): RefusedError {
  return new RefusedError(aboutSecret(refuse("invalid_change", { reason }).refusal, name));
}

/** The innermost environment that contains a secret or folder. */
export function environmentAround(call: OperationCall, name: string): string | undefined {
  for (let folder = folderOf(name); folder !== ""; folder = folderOf(folder.slice(0, -1))) {
    if (findDefinition(call, folder) !== undefined) return folder;
  }
  return undefined;
}

/** Throws `invalid_change`. It looks at no stored value. */
export function requireProposable(call: OperationCall, folder: string, change: Change): void {
  const { name } = change;
  const { secret } = lookUpSecret(call, name);
  const problem =
    problemOfName(call, folder, name) ??
    problemOfFields(change) ??
    (secret && problemOfSecret(change, secret)) ??
    (change.action === "delete" ? undefined : problemOfWrite(change, secret));
  if (problem !== undefined) throw invalidChange(name, problem);
}

export function targetOf(
  call: CallerInState,
  { versions = [], ...change }: Change,
): ProposalTarget {
  const { name } = change;
  const { secret } = lookUpSecret(call, name);
  const written = secret === undefined ? "create" : secret.deletion ? "restore" : "update";
  return {
    name,
    action: change.action === "delete" ? "delete" : written,
    pin: pinOf(secret),
    hasValue: versions.length > 0,
    outline: JSON.stringify(change),
  };
}

function problemOfName(call: OperationCall, folder: string, name: string): string | undefined {
  if (!name.startsWith(folder)) return `It is outside the proposal's folder ${folder}.`;
  const isInner =
    (environmentAround(call, name) ?? "").length > folder.length ||
    (concernsDefinition(name) && name !== definitionName(folder));
  return isInner ? `It belongs to an environment inside ${folder}. Propose it there.` : undefined;
}

const allowedFields: ReadonlySet<string> = new Set([
  ...["name", "action", "expectedVersionId", "expectedLastChangedDate", "recoveryWindowInDays"],
  ...["versions", "secretString", "secretBinary", "restore", "tags", "removeTagKeys", "kmsKeyId"],
]);

function problemOfFields(change: Change): string | undefined {
  const { name, versions = [], tags = [], removeTagKeys = [] } = change;
  const [field] =
    Object.entries<unknown>({ ...change, ...versions[0] }).find(
      ([key, value]) => value !== undefined && !allowedFields.has(key),
    ) ?? [];
  if (field !== undefined) return `A proposal cannot set ${field}.`;
  if (versions.length > 1) return "A proposal sets one value for each secret.";
  const keys = [...tags.map(({ key }) => key), ...removeTagKeys];
  const isAllowed = (key: string | undefined): boolean =>
    key === plainTag ||
    (key === definitionTag && concernsDefinition(name) && !removeTagKeys.includes(key));
  return keys.every(isAllowed) && new Set(keys).size === keys.length
    ? undefined
    : `A proposal can either set or remove the tag ${plainTag}, and no other.`;
}

function problemOfSecret({ action, kmsKeyId }: Change, secret: SecretRecord): string | undefined {
  if (secret.rotation?.isEnabled === true) return "It is rotated, so a proposal cannot change it.";
  if (kmsKeyId === undefined || action === "create") return undefined;
  return "A proposal chooses a key only for a new secret.";
}

/** A change of a definition needs a value, or it could activate one that no reviewer has seen. */
function problemOfWrite(change: Change, secret: SecretRecord | undefined): string | undefined {
  const { name, versions = [], tags = [], removeTagKeys = [], restore } = change;
  const isMark = secret !== undefined && tags.length + removeTagKeys.length > 0;
  const keepsValue = restore ? secret?.deletion !== undefined : isMark;
  if (versions.length === 0 && (!keepsValue || concernsDefinition(name))) {
    return "The change needs a value.";
  }
  const isTagged =
    tags.some(({ key }) => key === definitionTag) || (secret && hasDefinitionTag(secret));
  return concernsDefinition(name) && !isTagged
    ? `A definition needs the tag ${definitionTag}.`
    : undefined;
}
