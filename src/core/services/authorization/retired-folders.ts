// What a retirement has left behind belongs to those who have permissions above the retired folder.
// After `holdfast retire shop`, no permission on `shop/` reaches the deleted secrets or the earlier
// audit records, so the owner of a later application of that name gets neither. After the
// retirement of `shop/staging/`, a permission on `shop/` still does.
//
// A retirement is stored as a revocation whose count is its time. Any region can therefore record
// it, and neither a failover nor a restore undoes it.
import type { Revocation } from "../../../generated/record-types.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import type { Resource } from "./resource.ts";

const kind = "folder-retired";

export interface RetiredFolder {
  readonly folder: string;
  /** The folder around it. For `shop/`, that is the empty prefix. */
  readonly parent: string;
  readonly at: number;
}

export function toRetirementRecord(folder: string, at: number): Revocation {
  return { kind, subject: folder, holder: "", count: at, at };
}

/** Returns the retired folders that contain the secret or folder `name`, the outermost first. */
export function listRetiredFolders(records: RecordReader, name: string): RetiredFolder[] {
  const retired: RetiredFolder[] = [];
  let parent = "";
  for (const part of name.split("/").slice(0, -1)) {
    const folder = `${parent}${part}/`;
    const at = records.get(recordTables.revocation, `${kind} ${folder}`)?.count;
    if (at !== undefined) retired.push({ folder, parent, at });
    parent = folder;
  }
  return retired;
}

/** Returns the outermost folder around `name` that was retired at `time` or later. */
export function findRetiredSince(
  records: RecordReader,
  name: string,
  time: number,
): RetiredFolder | undefined {
  return listRetiredFolders(records, name).find(({ at }) => at >= time);
}

/** A secret that an administrator has restored is an ordinary one again. */
export function findRetirement(
  records: RecordReader,
  { name, deletion }: SecretRecord,
): RetiredFolder | undefined {
  return deletion && findRetiredSince(records, name, deletion.requestedAt);
}

export function findRetirementOf(
  records: RecordReader,
  { named, secret, asOf }: Resource,
): RetiredFolder | undefined {
  const time = secret?.deletion?.requestedAt ?? asOf;
  return time === undefined ? undefined : findRetiredSince(records, secret?.name ?? named, time);
}
