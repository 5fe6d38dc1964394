// The copies of a credential that its rotation would leave behind: in another field of the secret,
// and in the other secrets of its folder.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { maxSecretsInFolder } from "../../contract/environment/variables.ts";
import { folderOf } from "../../contract/references.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { mayRead, valueOf } from "../../core/services/exposure/stored-parts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { Finding } from "./functions/rotation-function.ts";

export interface CopyFinding extends Finding {
  /** The secret that has the copy. */
  readonly copy?: string;
}

/** The fields that the built-in functions change. */
const rotatedFields = ["password", "refresh_token", "access_token"];
/** A password such as `postgres` is also the name of a user or a database. */
const harmlessName = /(?:^|[/_])(?:USER|USERNAME|NAME|HOST|DB|DATABASE|ENGINE|DRIVER|TYPE)$/i;
const maxNamed = 50;

function credentialsIn(text: string | undefined): readonly string[] {
  const fields = jsonFields(text ?? "");
  if (fields === undefined) return text ? [text.replace(/[\r\n]+$/, "")] : [];
  return rotatedFields.map((key) => plainValue(fields.get(key) ?? '""')).filter(Boolean);
}

export async function remainingCopies(
  call: OperationCall,
  secret: SecretRecord,
): Promise<readonly CopyFinding[]> {
  const { clock, group } = call.deps;
  const [current = [], previous = []] = [currentLabel, previousLabel].map((label) =>
    credentialsIn(valueOf(call.deps, secret, secret.labels.get(label))?.text),
  );
  if (current.length === 0) return [];
  if (!mayRead(call, secret)) return [notSearched("you may not read the secret")];
  const prefix = folderOf(secret.name);
  const range = { index: "name", prefix, direction: "ascending", after: undefined } as const;
  const listed = await group.view.indexed({ ...range, limit: 10 * maxSecretsInFolder });
  const names = listed.map(({ name }) => name).filter((name) => folderOf(name) === prefix);
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const findings = new Map<string, CopyFinding>();
  let gap = listed.length === 10 * maxSecretsInFolder ? "the folder is too large" : undefined;
  for (const name of new Set([secret.name, ...names])) {
    if (slices.isOver()) await slices.rest();
    const other = group.view.secret(name, "once");
    if (other === undefined || other.deletion !== undefined || !hasStoredValue(other)) continue;
    const value = mayRead(call, other) && valueOf(call.deps, other, other.labels.get(currentLabel));
    if (!value) gap = "you may not read every secret of the folder";
    for (const { value: part, field } of value ? value.parts : []) {
      if (!mayBeCopy(secret, name, field)) continue;
      const place = field === undefined ? name : `${name}#${field}`;
      if (current.includes(part)) findings.set(place, copyOf(place, name, "current"));
      else if (previous.includes(part)) findings.set(place, copyOf(place, name, "previous"));
    }
  }
  return [...[...findings.values()].slice(0, maxNamed), ...(gap ? [notSearched(gap)] : [])];
}

function mayBeCopy(rotated: SecretRecord, name: string, field: string | undefined): boolean {
  const isOwn = name === rotated.name && (field === undefined || rotatedFields.includes(field));
  return !isOwn && !harmlessName.test(field ?? name);
}

function copyOf(place: string, copy: string, which: "current" | "previous"): CopyFinding {
  const what =
    which === "current"
      ? "a copy of the credential, which stops working after a rotation"
      : "the credential from before the last rotation";
  return {
    verdict: "fails",
    copy,
    sentence: `${place} holds ${what}. Replace it with a reference.`,
  };
}

function notSearched(why: string): CopyFinding {
  return { verdict: "untried", sentence: `Copies of the credential may be missed: ${why}.` };
}
