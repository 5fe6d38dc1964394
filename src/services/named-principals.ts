// Whom a policy names, for as long as it stands. Names are given away and given to others: whoever
// may make users, and could make one of an old name, would else have what policies grant to it.
import { parsePolicy } from "../access/policy-parse.ts";
import { recordNamed } from "../access/policy-principal.ts";
import type { NamedPrincipals } from "../generated/record-types.ts";
import { recordTables } from "../storage/codecs/record-table.ts";
import type { PlannedRecords } from "./change-records.ts";

/**
 * As the records are now. Who is in none is left out: a policy may name the administrator of the
 * configuration file, and people of other accounts. Whoever gets such a name later is not meant.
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
