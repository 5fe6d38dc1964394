// Being a setting belongs to a version, but is stored in the secret's tag `holdfast:plain`. That
// tag always describes the current version, and this file derives the others from the history.
//
// For example, API_KEY holds a password, and is then set to "unused" and marked. The tag changed
// when the password was replaced, so the password has no mark.
import { autoMark, markIn, plainTag } from "../../../contract/sensitive.ts";
import { historyOf } from "../../machine/history-records.ts";
import type { StateView } from "../../machine/state-view.ts";
import { currentLabel, type SecretRecord } from "../../secrets/secret.ts";

/**
 * Returns the mark that the version had at the time `at`, or else when it was replaced.
 *
 * Of the tag's earlier values, the history knows only `true`. If the version certainly had another
 * mark, the result is `auto`, which covers only a value that looks like a setting. Otherwise the
 * version counts as a secret.
 */
export function findVersionMark(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
  versionId: string,
  at = Infinity,
): string | undefined {
  const mark = markIn(secret.tags);
  const isCurrent = secret.labels.get(currentLabel) === versionId;
  if (secret.tags === undefined || (isCurrent && at === Infinity)) return mark;
  const { since, entries } = historyOf(view, secret);
  const replaced = isCurrent
    ? entries.length
    : entries.findLastIndex(({ labels = [] }) =>
        labels.some(([label, from]) => label === currentLabel && from === versionId),
      );
  const createdAt = secret.versions.get(versionId)?.createdAt ?? -Infinity;
  if (replaced < 0 && createdAt < since) return undefined;
  const { earlier = [], later = [] } = Object.groupBy(entries, (entry, index) => {
    if (entry.tagKeys?.includes(plainTag) !== true) return "other";
    const isLater = replaced < 0 ? entry.at > createdAt : index >= replaced || entry.at > at;
    return isLater ? "later" : "earlier";
  });
  const [next] = later;
  if (next === undefined) return mark;
  // A version that was never current has never had the mark.
  if (replaced >= 0 && next.changes.includes("unmarked")) return "true";
  // The first change of a tag adds the tag. If the tag is missing now, the last change removed it.
  const isSingle = ([first, second]: typeof entries) =>
    first !== undefined && first.earliest === undefined && second === undefined;
  const hadMark = (since === 0 && isSingle(earlier)) || (mark === undefined && isSingle(later));
  return hadMark ? autoMark : undefined;
}
