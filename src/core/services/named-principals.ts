// Binds the principals that a policy names to their unique IDs. Names can be reused: otherwise a
// caller who may create users could recreate a deleted name and gain what policies grant to it.
import { parsePolicy } from "../access/policy-parse.ts";
import { recordNamed } from "../access/policy-principal.ts";
import type { NamedPrincipals } from "../../generated/record-types.ts";
import type { PlannedRecords } from "./change-records.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";

/**
 * Resolves names against the current records. A principal without a record is omitted: a policy may
 * name the configuration file's administrator, or principals of other accounts. A principal that is
 * created later under such a name does not match.
 */
export function principalsNamedIn(
  records: Pick<PlannedRecords, "get">,
  policy: string,
  kind: "resource" | "trust",
): NamedPrincipals {
  const parsing = parsePolicy(policy, kind);
  const statements = parsing.ok ? parsing.policy.statements : [];
  const ids = statements
    .flatMap(({ principals }) => principals.items)
    .flatMap((principal) => {
      if (principal.kind !== "arn") return [];
      return records.get(recordTables.principal, recordNamed(principal.arn))?.uniqueId ?? [];
    });
  return { uniqueIds: [...new Set(ids)].sort() };
}
