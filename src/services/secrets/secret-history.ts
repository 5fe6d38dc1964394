// GetSecretHistory and ListPurgedSecrets: what undoing a change needs to know. Neither reveals a
// value.
import { textOf } from "../../base/bytes.ts";
import { epochMs } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import {
  historyOf,
  purgedTable,
  type HistoryEntry,
  type PurgedSecret,
  parseAuthor,
} from "../../machine/history.ts";
import { currentLabel, pendingLabel, type SecretRecord } from "../../secrets/secret.ts";
import type { Handler } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { findSecret } from "./find-secret.ts";

type Response = ResponseOf<"GetSecretHistory">;
type History = ReturnType<typeof historyOf>;

export const getSecretHistory: Handler<"GetSecretHistory"> = async (call, { secretId, at }) => {
  const secret = findSecret(call, secretId);
  const history = historyOf(call.deps.group.view, secret);
  const entries = [...unrecordedVersions(secret, history), ...history.entries];
  return {
    arn: secret.arn,
    name: secret.name,
    entries: entries
      .sort((one, other) => one.at - other.at)
      .reverse()
      .map(shown),
    completeSince: history.since === 0 ? undefined : epochMs(history.since),
    versionIds: [...secret.versions.keys()],
    stateAt: at === undefined ? undefined : stateAt(secret, history, at),
  };
};

/** Versions from before the history began: their dates are known, but not their authors. */
function unrecordedVersions({ versions }: SecretRecord, { entries }: History): HistoryEntry[] {
  const recorded = new Set(entries.flatMap((entry) => entry.versions ?? []));
  return [...versions]
    .filter(([id]) => !recorded.has(id))
    .map(([id, { createdAt }]) => ({ at: createdAt, by: "", changes: ["value"], versions: [id] }));
}

function shown(entry: HistoryEntry): NonNullable<Response["entries"]>[number] {
  const present = (text: string): string | undefined => (text === "" ? undefined : text);
  return {
    date: epochMs(entry.at),
    ...parseAuthor(entry.by),
    changes: entry.changes,
    versionIds: entry.versions,
    labels: entry.labels?.map(([label, from, to]) => ({
      label,
      fromVersionId: present(from),
      toVersionId: present(to),
    })),
    tagKeys: entry.tagKeys,
  };
}

/** The present state with every later entry undone, newest first. */
function stateAt(
  secret: SecretRecord,
  { since, entries }: History,
  at: number,
): Response["stateAt"] {
  if (secret.createdAt > at) return { existed: false, isEstimate: false };
  // A replica's history begins when it arrived, and an imported secret's when it was imported.
  const arrival = entries.find(({ changes }) => changes.includes("created"));
  const isEstimate = at < Math.max(since, arrival?.at ?? 0);
  const later = entries.filter((entry) => entry.at > at && entry !== arrival).reverse();
  const labels = new Map(secret.labels);
  for (const [label, from] of later.flatMap((entry) => entry.labels ?? [])) {
    if (from === "") labels.delete(label);
    else labels.set(label, from);
  }
  return {
    existed: !wasDeleted(secret, later, at),
    isEstimate,
    labels: isEstimate ? estimated(secret, labels, at) : labels,
  };
}

/** `later` is newest first. The first deletion or cancellation after `at` reveals the state. */
function wasDeleted(
  { deletion }: SecretRecord,
  later: readonly HistoryEntry[],
  at: number,
): boolean {
  const next = later.findLast(
    ({ changes }) => changes.includes("deleted") || changes.includes("undeleted"),
  );
  return next?.changes.includes("undeleted") ?? (deletion?.requestedAt ?? Infinity) <= at;
}

/** Only AWSCURRENT: the earliest known holder if it is old enough, else the newest that is. */
function estimated(
  { versions }: SecretRecord,
  labels: ReadonlyMap<string, string>,
  at: number,
): ReadonlyMap<string, string> {
  const old = [...versions].filter(([, { createdAt }]) => createdAt <= at).map(([id]) => id);
  const current =
    old.find((id) => id === labels.get(currentLabel)) ??
    old.findLast((id) => id !== labels.get(pendingLabel));
  return new Map(current === undefined ? [] : [[currentLabel, current]]);
}

const pageSize = 500;

export const listPurgedSecrets: Handler<"ListPurgedSecrets"> = async (call, request) => {
  const { prefix = "", nextToken } = request;
  const listing = { operation: "ListPurgedSecrets", query: prefix } as const;
  const after = openPosition(call, listing, nextToken) as string | undefined;
  const found = await call.deps.group.view.records({
    table: purgedTable,
    prefix,
    after,
    limit: pageSize,
  });
  const last = found.length < pageSize ? undefined : found.at(-1)?.id;
  return {
    purgedSecrets: found.map(({ content }) => {
      const { name, arn, createdAt, deletedAt, by } = JSON.parse(
        textOf(content) ?? "",
      ) as PurgedSecret;

      return {
        name,
        arn,
        createdDate: epochMs(createdAt),
        deletedDate: epochMs(deletedAt),
        ...parseAuthor(by),
      };
    }),
    nextToken: last === undefined ? undefined : sealPosition(call, listing, last),
  };
};
