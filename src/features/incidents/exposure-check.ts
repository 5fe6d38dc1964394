// The health check of what replaced keys reveal. An evaluation examines one page of each kind, and
// the next one continues after the full pages that had nothing.
import { notChecked, warningOf, type Problem } from "../../contract/health/finding.ts";
import type { IndexPlace, QueryView } from "../../core/machine/state-view.ts";
import { revealedUntil } from "../../core/services/exposure/key-replacement.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  credentialSources,
  exposedSecrets,
  maxExamined,
  type ExposureSource,
} from "./exposures.ts";
import { pendingRecordId } from "./record-stolen-values.ts";
import type { Checks } from "../../core/services/extensions.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** By last change: unchanged secrets come first, and a rollback moves one behind the cursor. */
const secretsByChange: ExposureSource = async (deps, at, cursor) => {
  const after = cursor === undefined ? undefined : (JSON.parse(cursor) as IndexPlace);
  const range = { index: "changed", prefix: "", direction: "ascending", after } as const;
  const page = await deps.group.view.indexed({ ...range, limit: maxExamined });
  const last = page[maxExamined - 1];
  const found = await exposedSecrets(deps, at, {
    names: page,
    isReadable: () => true,
    comparison: "parts",
  });
  const exposures = found.exposures.filter(({ kind }) => kind !== "plain");
  return { exposures, next: last && JSON.stringify(last) };
};

const cursorsOf = new WeakMap<QueryView, Map<ExposureSource, string>>();

export const exposureChecks: Checks<"exposure"> = async ({ deps }) => ({
  exposure: [
    [await exposureProblem(deps)],
    revealedUntil(deps) === undefined
      ? "This region has its first keys, and knows of no theft."
      : `No stolen value was found in a current secret. Whether replaced ones still work was not checked: run ${quotedCommand("cluster exposed")}.`,
  ],
});

export async function exposureProblem(deps: ServiceDeps): Promise<Problem | undefined> {
  const { view } = deps.group;
  const at = revealedUntil(deps);
  if (at === undefined) return undefined;
  if (!view.isIndexComplete()) return notChecked("the index is being rebuilt");
  const { count, hasMore } = await examine(deps, at);
  if (count === 0) {
    if (pendingRecordId(view) !== undefined) {
      return notChecked("some stolen values are not recorded yet");
    }
    return hasMore
      ? notChecked(`the scan is incomplete; run ${quotedCommand("cluster exposed")}`)
      : undefined;
  }
  return warningOf(
    `Values and credentials that the region's former keys reveal: ${hasMore ? "at least " : ""}${count}.`,
    `Change or delete each one that ${quotedCommand("cluster exposed")} lists.`,
  );
}

async function examine(deps: ServiceDeps, at: number) {
  const cursors = cursorsOf.get(deps.group.view) ?? new Map<ExposureSource, string>();
  cursorsOf.set(deps.group.view, cursors);
  let [count, hasMore] = [0, false];
  for (const source of [...credentialSources, secretsByChange]) {
    const { exposures, next } = await source(deps, at, cursors.get(source));
    count += exposures.length;
    hasMore ||= next !== undefined;
    if (next !== undefined && exposures.length === 0) cursors.set(source, next);
  }
  return { count, hasMore };
}
