// The parts of stored values (contract/value-parts.ts), as the comparisons of exposure need them.
import { textOf, utf8 } from "../../../base/bytes.ts";
import type { Plaintext } from "../../../base/plaintext.ts";
import { markFor } from "../../../contract/value-marks.ts";
import { RefusedError } from "../../../contract/errors/errors.ts";
import { isDescription, suggestsCredential } from "../../../contract/obvious-settings.ts";
import { markIn, sensitivityOf } from "../../../contract/sensitive.ts";
import { minSharedBytes, partsOf, type Part } from "../../../contract/value-parts.ts";
import { OpenError } from "../../crypto/open-error.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { decryptValue, requireStillStored } from "../keys/stored-value.ts";
import type { OperationCall } from "../operation-call.ts";
import { isMet, required } from "../requirements.ts";
import { secretRequirements } from "../secrets/requirements.ts";
import {
  isMarkedAsDefinition,
  definitionSources,
} from "../../../contract/environment-definition.ts";

export interface StoredPart extends Part {
  readonly bytes: Uint8Array;
  /** Parts are the same credential only if this is equal too. Empty: anywhere. */
  readonly scope: string;
}

type Named = Pick<SecretRecord, "name" | "tags">;

/** Without the fields that describe a connection. */
export function partsIn({ name, tags }: Named, content: Uint8Array): StoredPart[] {
  // A final newline is an accident of how the value was stored.
  const whole = content.subarray(0, content.findLastIndex((at) => at !== 0x0a && at !== 0x0d) + 1);
  const text = textOf(whole);
  // A definition holds only names.
  if (isMarkedAsDefinition({ name, tags }) && definitionSources(name, text) !== undefined) {
    return [];
  }
  const variable = name.slice(name.lastIndexOf("/") + 1);
  // An empty variable is stored as JSON, and gives away no more than a setting.
  const isEmpty = text === JSON.stringify({ [variable]: "" });
  const mark = isEmpty ? "true" : markFor({ name, mark: markIn(tags), value: text });
  const sensitivity = sensitivityOf(mark);
  const scoped = (part: Part, bytes: Uint8Array): StoredPart => ({
    ...part,
    bytes,
    scope: chooseScope(name, part, bytes),
  });
  if (text === undefined) {
    const value = Buffer.from(whole).toString("base64");
    const part = { value, field: undefined, kind: sensitivity(undefined), hasParts: false };
    return [scoped({ ...part, isCredential: false, isOpaque: true }, Uint8Array.from(whole))];
  }
  const parts = partsOf(text, undefined, sensitivity).filter(
    ({ kind, value }) => kind !== "connection" && value !== "",
  );
  const hasCredential = parts.some(({ isCredential }) => isCredential);
  const describesIt = ({ field, value, kind, isCredential }: Part): boolean =>
    kind === "sensitive" && !isCredential && field !== undefined && isDescription(field, value);
  return parts
    .filter((part) => !(hasCredential && describesIt(part)))
    .map((part) => scoped(part, utf8(part.value)));
}

/**
 * A description, such as a host, matches only within its secret. Any other long part matches
 * anywhere.
 *
 * Two short parts may be equal by chance, so they match only under the same field or variable.
 * Short credentials are the exception, because a password changes its name when it is copied. For
 * example, rotation set-up moves `x7Kp2mQ` from inside `DB_URL` to `DB_LOGIN#password`. They all
 * have the scope `password`, so those two match each other, but neither matches `TENANT=x7Kp2mQ`.
 */
function chooseScope(name: string, part: Part, bytes: Uint8Array): string {
  const word = fieldOrVariable(name, part);
  if (!part.isCredential && isDescription(word, part.value)) return name;
  if (bytes.length >= minSharedBytes) return "";
  return part.isCredential || suggestsCredential(word) ? "password" : word;
}

export function fieldOrVariable(secretName: string, { field }: Part): string {
  return field ?? secretName.slice(secretName.lastIndexOf("/") + 1);
}

/**
 * The record may have been read before an `await`. Throws `records_changed` if the version has been
 * removed since, and `decryption_failed` if its key is disabled or destroyed. Any other failure to
 * decrypt is corruption.
 */
export function openVersion(
  deps: ServiceDeps,
  secret: SecretRecord,
  versionId: string,
): Plaintext | undefined {
  if (!secret.versions.has(versionId)) return undefined;
  const { view } = deps.group;
  const stored = view.sealedValue(secret.name, versionId, "once");
  if (stored === undefined) {
    requireStillStored(view, secret, versionId);
    return undefined;
  }
  const home = { arn: secret.arn, versionId, kind: stored.kind };
  try {
    return decryptValue({ deps, keyring: requireKeyring(deps.keys) }, home, stored, "once");
  } catch (error) {
    if (error instanceof OpenError) requireStillStored(view, secret, versionId);
    throw error;
  }
}

export interface OpenedValue {
  /** Undefined for a binary value. */
  readonly text: string | undefined;
  readonly parts: readonly StoredPart[];
}

/**
 * A version that the record does not list has no parts. Returns undefined if the value could not be
 * examined, because its key is unusable or the version has just been removed.
 */
export function valueOf(
  deps: ServiceDeps,
  secret: SecretRecord,
  versionId = "",
): OpenedValue | undefined {
  try {
    using opened = openVersion(deps, secret, versionId);
    if (opened === undefined) return { text: undefined, parts: [] };
    return { text: textOf(opened.reveal()), parts: partsIn(secret, opened.reveal()) };
  } catch (error) {
    const code = error instanceof RefusedError ? error.refusal.code : undefined;
    if (code === "decryption_failed" || code === "records_changed") return undefined;
    throw error;
  }
}

/** A comparison with a value that the caller may not read would confirm their guesses. */
export function mayRead(call: OperationCall, { arn }: SecretRecord, versionId?: string): boolean {
  const request = { secretId: arn, versionId };
  try {
    return isMet(call, required(secretRequirements, call, "GetSecretValue", request));
  } catch (error) {
    // Its key is unusable.
    if (error instanceof RefusedError) return false;
    throw error;
  }
}
