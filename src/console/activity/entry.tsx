// One entry of a secret's history: what changed, who changed it, and on request how.
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import { useState, type ReactNode } from "react";
import type { History } from "../../features/undo/shared/values.ts";
import type { HistoryEntry as Entry } from "../../generated/public-contract.ts";
import { useCanAll } from "../ui/can.ts";
import { ErrorAlert } from "../ui/states.tsx";
import { changedKeys, fieldsOf } from "../values/draft.ts";
import { currentLabel, readValue, useAutoHide, useTask } from "../values/reveal.ts";
import { ValueDiff } from "../values/view.tsx";

/** Generated IDs differ in their first characters. One that a caller chose may not. */
export function shortId(versionId: string): string {
  return /^(?!0{8})[\da-f]{8}-/.test(versionId) ? versionId.slice(0, 8) : versionId;
}

const changeNames: Readonly<Record<string, string>> = {
  created: "Created",
  value: "New value",
  labels: "Labels moved",
  tags: "Tags changed",
  policy: "Policy changed",
  description: "Description changed",
  type: "Type changed",
  key: "Key changed",
  rotation: "Rotation configured",
  rotated: "Rotated",
  deleted: "Deleted",
  undeleted: "Restored",
  protected: "Protection turned on",
  unprotected: "Protection turned off",
  reviewed: "Review required",
  unreviewed: "Review ended or shortened",
  unmarked: "Setting mark removed",
};

export function changeOf({ changes, labels, tagKeys, versionIds }: Entry): ReactNode {
  const implied = changes.includes("created") ? changes.filter((each) => each !== "created") : [];
  const names = changes.filter(
    (each) => !implied.includes(each) && (each !== "labels" || !changes.includes("value")),
  );
  const moves = (versionIds.length > 0 ? [] : labels).map(
    ({ label = "", toVersionId: to }) => `${label} ${to ? `→ ${shortId(to)}` : "removed"}`,
  );
  return (
    <>
      {names.map((each) => changeNames[each] ?? each).join(", ")}
      <Box variant="small" display="block">
        {[...moves, ...tagKeys.map((key) => `tag ${key}`)].join(", ")}
      </Box>
    </>
  );
}

/** Of a JSON object only the names of keys, and of any other value the lines. */
async function changeBetween(
  name: string,
  from: string | undefined,
  to: string,
): Promise<ReactNode> {
  const [old, next] = await Promise.all([
    from === undefined ? undefined : readValue(name, from),
    readValue(name, to),
  ]);
  const [before, after] = [old ? old.secretString : "{}", next.secretString].map((each) =>
    fieldsOf(each),
  );
  if (before === undefined || after === undefined) {
    return <ValueDiff before={old ?? {}} after={next} />;
  }
  const verbOf = (key: string): string =>
    before.has(key) ? (after.has(key) ? "changed" : "removed") : "added";
  return (
    changedKeys(before, after)
      .map((key) => `${key} ${verbOf(key)}`)
      .join(", ") || "No key changed."
  );
}

interface ChangedKeysProps {
  readonly history: History;
  readonly entry: Entry;
}

/** Reads the two versions only on request, because each read is audited. */
export function ChangedKeys({ history, entry }: ChangedKeysProps): ReactNode {
  const { name = "", versionIds } = history;
  const { fromVersionId: from, toVersionId: to } =
    entry.labels.find(({ label }) => label === currentLabel) ?? {};
  const ids = [from, to].filter((id) => id !== undefined);
  const mayRead = useCanAll(ids.map((versionId) => ["GetSecretValue", name, { versionId }]));
  const [keys, setKeys] = useState<ReactNode>();
  const task = useTask();
  useAutoHide(typeof keys === "string" ? undefined : keys, () => {
    setKeys(undefined);
  });
  if (to === undefined || !mayRead || !ids.every((id) => versionIds.includes(id))) return null;
  if (keys !== undefined) return <div className="mono wrap">{keys}</div>;
  return (
    <>
      <Button
        variant="inline-link"
        wrapText={false}
        ariaLabel={`Show the change of ${name}, version ${shortId(to)}`}
        loading={task.pending !== undefined}
        onClick={() => {
          task.start("keys", () => changeBetween(name, from, to).then(setKeys));
        }}
      >
        Show the change
      </Button>
      <ErrorAlert error={task.error} />
    </>
  );
}
