// Describes an environment's variables to a sync, with the stored values that each is built from.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { markIn, sensitivityOf } from "../../contract/sensitive.ts";
import { markFor } from "../../contract/value-marks.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { SyncedVariable } from "../../core/services/extensions.ts";
import { traceChain, type Graph } from "./graph.ts";
import type { Link } from "./resolution.ts";
import type { Content } from "./shared/variables.ts";

export interface Values {
  /** Returns a variable's resolved value, if that is known. */
  readonly textOf: (name: string) => string | undefined;
  /** Returns a secret's current value, if that was decrypted. */
  readonly storedValue: (secret: SecretRecord) => Content | undefined;
}

export function listSyncedVariables(graph: Omit<Graph, "state">, values: Values): SyncedVariable[] {
  const { folders, used } = graph.snapshot;
  const members = folders.flatMap((folder) => folder.members);
  const secrets = new Map([...used, ...members.map((each) => [each.name, each] as const)]);
  return Array.from(graph.variables.values(), ({ name, covered }) => ({
    name,
    value: values.textOf(name),
    overridden: covered.map(({ secret, key }) => ({ name: secret.name, key })),
    parts: [...traceChain(graph, name)].flatMap(([id, link]) => {
      const { reference, versionId, refersTo } = link;
      const secret = secrets.get(link.name);
      if (secret === undefined || versionId === undefined) return [];
      const isSetting = isSettingLink(link, secret, values.storedValue(secret));
      return { id, secret, versionId, key: reference.key, isSetting, refers: refersTo.size > 0 };
    }),
  }));
}

/** A reference to an earlier version counts as one to a secret. */
function isSettingLink(
  { name, reference: { key }, versionId }: Link,
  { labels, tags }: SecretRecord,
  value: Content | undefined,
): boolean {
  if (typeof value !== "string" || versionId !== labels.get(currentLabel)) return false;
  const text = key === undefined ? value : plainValue(jsonFields(value)?.get(key) ?? '""');
  return sensitivityOf(markFor({ name, mark: markIn(tags), value }))(key, text) !== "sensitive";
}
