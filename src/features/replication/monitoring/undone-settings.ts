// A failover or a restore may undo a change that took access to a secret away. The secret's orphaned
// settings show that, until the change is repeated or the orphan is discarded.
import { shellWord } from "../../../base/env-file.ts";
import { warningOf, type Problem } from "../../../contract/health/finding.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { homeRegionOf } from "../../../core/secrets/placement.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { decodeSecret } from "../../../core/storage/codecs/row-codec.ts";
import type { Orphan } from "../../../generated/record-types.ts";

const { orphan: table } = recordTables;
const maxNamed = 20;
/** The check of retained orphans warns as long as any is left. */
const maxExamined = 1_000;

export async function undoneSettings(view: QueryView): Promise<Problem[]> {
  const problems: Problem[] = [];
  const range = { table: table.name, prefix: "", after: undefined, limit: maxExamined };
  for (const { id, content } of await view.records(range)) {
    const orphan = table.decode(content);
    const problem = problemOf(view, orphan, shellWord(id.trimEnd()));
    if (problem && problems.push({ ...problem, secret: orphan.name }) === maxNamed) break;
  }
  return problems;
}

function problemOf(
  view: QueryView,
  { name, arn, settings, policy }: Orphan,
  id: string,
): Problem | undefined {
  const secret = settings && view.secret(name, "once");
  if (!settings || secret?.arn !== arn || secret.deletion !== undefined) return undefined;
  const remedy = (command: string): string =>
    `To repeat it, run ${command} in ${homeRegionOf(secret)}. Otherwise run "holdfast region orphans discard ${id}".`;
  if (decodeSecret(settings).deletion !== undefined) {
    return warningOf(
      `A failover or a restore has undone the deletion of ${name}.`,
      remedy(`"holdfast secret delete ${shellWord(name)}"`),
    );
  }
  if (policy === view.resourcePolicy(name)) return undefined;
  return warningOf(
    `A failover or a restore may have undone a change of the resource policy of ${name}.`,
    remedy(
      policy === undefined
        ? `"holdfast secret policy delete ${shellWord(name)}"`
        : `"holdfast secret policy put" with the policy that "holdfast region orphans show ${id}" prints`,
    ),
  );
}
