// A failover or a restore may undo a change that took access to a secret away. Its orphaned
// settings show that, until the change is repeated or the orphan is discarded.
import { isDeepStrictEqual } from "node:util";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { shellWord } from "../../base/env-file.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { homeRegionOf } from "../../core/secrets/placement.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { decodeSecret } from "../../core/storage/codecs/row-codec.ts";
import type { Orphan } from "../../generated/record-types.ts";

const { orphan: table } = recordTables;
const maxNamed = 20;
/** Later orphans are examined as earlier ones are adopted or discarded. */
const maxExamined = 1_000;

export async function undoneSettings(view: QueryView, prefix = ""): Promise<Problem[]> {
  const range = { table: table.name, prefix, after: undefined, limit: maxExamined };
  return (await view.records(range))
    .flatMap(({ id, content }) => problemsOf(view, table.decode(content), shellWord(id.trimEnd())))
    .slice(0, maxNamed);
}

function problemsOf(
  view: QueryView,
  { name, arn, settings, policy }: Orphan,
  id: string,
): Problem[] {
  const secret = settings && view.secret(name, "once");
  if (!settings || !secret || secret.deletion !== undefined) return [];
  const undone = (change: string, command: string): Problem => ({
    secret: name,
    ...warningOf(
      `A failover or a restore may have undone ${change} of ${name}.`,
      `To repeat it in ${homeRegionOf(secret)}, run ${command}. Otherwise run "holdfast region orphans discard ${id}" here.`,
    ),
  });
  const [kept, word] = [decodeSecret(settings), shellWord(name)];
  // A secret that was created over the tombstone of another has its family.
  const isSuccessor =
    kept.createdAt > secret.createdAt && kept.placement?.family === secret.placement?.family;
  if (secret.arn === arn ? kept.deletion !== undefined : isSuccessor) {
    return [undone("the deletion", `"holdfast secret delete ${word}"`)];
  }
  if (secret.arn !== arn) return [];
  const shown = `that "holdfast region orphans show ${id}" prints here`;
  const problems: Problem[] = [];
  if (policy !== view.resourcePolicy(name)) {
    const command =
      policy === undefined
        ? `"holdfast secret policy delete ${word}"`
        : `"holdfast secret policy put ${word}" with the policy ${shown}`;
    problems.push(undone("a change of the resource policy", command));
  }
  if (!isDeepStrictEqual(tagsOf(kept), tagsOf(secret))) {
    const command = `"holdfast secret untag ${word}" or "holdfast secret tag ${word}" until it has only the tags ${shown}`;
    problems.push(undone("a change of the tags", command));
  }
  return problems;
}

function tagsOf({ tags = [] }: SecretRecord): ReadonlyMap<string, string> {
  return new Map(tags.map(({ key, value }) => [key, value]));
}
