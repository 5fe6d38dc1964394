// One entry of a secret's history: what changed, who changed it, and on request which keys.
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import { useState, type ReactNode } from "react";
import type { History } from "../../contract/undo/values.ts";
import type { HistoryEntry as Entry } from "../../generated/public-contract.ts";
import { useCanAll } from "../ui/can.ts";
import { ErrorAlert } from "../ui/states.tsx";
import { changedKeys, fieldsOf } from "../values/draft.ts";
import { currentLabel, readValue, useTask } from "../values/reveal.ts";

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
};

export function changeOf({ changes, labels, tagKeys }: Entry): ReactNode {
  const implied = changes.includes("created") ? changes.filter((each) => each !== "created") : [];
  const names = changes.filter(
    (each) => !implied.includes(each) && (each !== "labels" || !changes.includes("value")),
  );
  const moves = labels.map(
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

/** Such as user/alice. */
export function principalOf({
  principal = "Unknown",
  person: id,
  personName: person = id,
}: {
  readonly principal?: string;
  readonly person?: string;
  readonly personName?: string;
}): ReactNode {
  const name = principal.slice(principal.lastIndexOf(":") + 1);
  return <span title={principal}>{person === undefined ? name : `${person} as ${name}`}</span>;
}

/** Only the names of keys leave this function. */
async function keysBetween(name: string, from: string | undefined, to: string): Promise<string> {
  const values = await Promise.all([
    from === undefined ? { secretString: "{}" } : readValue(name, from),
    readValue(name, to),
  ]);
  const [before, after] = values.map(({ secretString }) => fieldsOf(secretString));
  if (before === undefined || after === undefined) return "The value has no keys to compare.";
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
  const [keys, setKeys] = useState<string>();
  const task = useTask();
  if (to === undefined || !mayRead || !ids.every((id) => versionIds.includes(id))) return null;
  if (keys !== undefined) return <div className="mono wrap">{keys}</div>;
  return (
    <>
      <Button
        variant="inline-link"
        wrapText={false}
        ariaLabel={`Show changed keys of ${name}, version ${shortId(to)}`}
        loading={task.pending !== undefined}
        onClick={() => {
          task.start("keys", () => keysBetween(name, from, to).then(setKeys));
        }}
      >
        Show changed keys
      </Button>
      <ErrorAlert error={task.error} />
    </>
  );
}
