// The records of table `revocation`. access/revocations.ts says what each kind means.
import { digestOf } from "../../crypto/digest.ts";
import type { Revocation } from "../../../generated/record-types.ts";
import type { PlannedRecords } from "../change-records.ts";
import { recordTables, identityHomeId } from "../../storage/codecs/record-tables.ts";

const { identityHome, revocation: table } = recordTables;

/** The ID of the only record of the table `key-replacement`. */
export const keyReplacementId = "latest";

type RevocationName = Pick<Revocation, "kind" | "subject">;

export function revocationId({ kind, subject }: RevocationName): string {
  return `${kind} ${subject}`;
}

export function revocationCount(records: PlannedRecords, name: RevocationName): number {
  return records.get(table, revocationId(name))?.count ?? 0;
}

/** Records a revocation that is made in this region. */
export function putRevocation(records: PlannedRecords, revocation: Revocation): void {
  if (revocation.count > revocationCount(records, revocation)) {
    records.put(table, revocationId(revocation), revocation);
  }
  // Rewriting this record is a fence: a transfer prepared without this revocation is rejected.
  const home = records.get(identityHome, identityHomeId);
  if (home !== undefined) records.put(identityHome, identityHomeId, home);
}

export const narrowedKind = "narrowed";

/** A part of a record, such as `group ops`, with what it was if that is a policy. */
export type Part = readonly [name: string, before?: string | undefined];

export const shortDigest = (text = ""): string => digestOf(text).slice(0, 12);

/** `holder` is the record's table and ID. access/narrowings.ts applies it. */
export function narrowingOf(holder: string, [part, was]: Part, at: number): Revocation {
  const subject = `${at}-${shortDigest(holder)} ${shortDigest(was)} ${part}`;
  return { kind: narrowedKind, subject, holder, count: 1, at };
}

/** Reads the subject that `narrowingOf` writes: the part's former digest, its kind and its name. */
export function parseNarrowing(subject: string): Record<"digestBefore" | "kind" | "name", string> {
  const [, digestBefore = "", kind = "", name = ""] = subject.split(" ");
  return { digestBefore, kind, name };
}
