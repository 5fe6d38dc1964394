// The health check of what a disaster has left to do. It reads a bounded number of records.
import { errorOf, warningOf, type Problem } from "../../contract/health/finding.ts";
import type { QueryView } from "../machine/state-view.ts";
import { dismissCommand } from "../services/follow-ups.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const { followUp: table } = recordTables;
/** Of each kind. The rest share one finding. */
const maxNamed = 5;
const maxExamined = 1_000;

export async function followUpProblems(view: QueryView): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (let after: string | undefined; ;) {
    const [first] = await view.records({
      table: table.name,
      prefix: "",
      after,
      limit: 1,
    });
    if (first === undefined) break;
    const [kind = ""] = first.id.split(":");
    const range = { table: table.name, prefix: `${kind}:`, after: undefined, limit: maxExamined };
    const found = kind === first.id ? [first] : await view.records(range);
    problems.push(...problemsOf(kind, found));
    // The semicolon follows the colon.
    after = kind === first.id ? kind : `${kind};`;
  }
  return problems;
}

function problemsOf(
  kind: string,
  found: readonly { readonly id: string; readonly content: Uint8Array }[],
): Problem[] {
  const all = found
    .map(({ id, content }) => ({ id, ...table.decode(content) }))
    .sort((one, other) => Number(other.isError) - Number(one.isError));
  if (kind === "undone") {
    const remedy = `${quotedCommand("region identities show")} lists the commands that repeat them. Then run "${dismissCommand(kind)}".`;
    return [
      warningOf(
        `Changes of identities that a failover or a restore has undone: ${all.length}.`,
        remedy,
      ),
    ];
  }
  const named = all.slice(0, maxNamed).map(({ id, message, remedy, isError, secret }): Problem => {
    const dismissal = `To close this yourself, run "${dismissCommand(id)}".`;
    return {
      ...(isError ? errorOf : warningOf)(message, `${remedy} ${dismissal}`),
      ...(secret && { secret }),
    };
  });
  if (all.length === named.length) return named;
  const more = `At least ${all.length - named.length} more follow-ups are of the kind ${kind}.`;
  return [...named, warningOf(more, "They are shown as these are closed.")];
}
