// Sends any number of changes: in one atomic batch if they fit, otherwise in several.
import { randomUUID } from "node:crypto";
import { printErr } from "../../base/terminal.ts";
import type { ReplyFrom, RequestTo } from "../../client/client.ts";
import { batchLimits } from "../../contract/batch-limits.ts";
import { changeBytes } from "../../contract/batch.ts";
import { definedFolder } from "../../contract/environment-definition.ts";

export type Change = NonNullable<RequestTo<"ChangeSecrets">["changes"]>[number];
export type ChangeResult = ReplyFrom<"ChangeSecrets">["results"][number];

/** Is called after each batch, with numbers of secrets. */
export type OnProgress = (done: number, total: number) => void;

interface SendOptions {
  readonly dryRun?: boolean;
  readonly onProgress?: OnProgress | undefined;
}

/**
 * Returns one result for each change. If there are several batches, it says so on standard error,
 * and after a failure says how many secrets were already changed.
 */
export async function sendInBatches(
  send: (request: RequestTo<"ChangeSecrets">) => Promise<ReplyFrom<"ChangeSecrets">>,
  changes: readonly Change[],
  { dryRun = false, onProgress }: SendOptions = {},
): Promise<readonly ChangeResult[]> {
  const inOrder = splitIntoBatches(changes);
  const batches =
    inOrder.length > 1
      ? splitIntoBatches(changes.toSorted((one, other) => rankOf(one) - rankOf(other)))
      : inOrder;
  const note = dryRun || batches.length === 1 ? () => undefined : printErr;
  if (changes.length === 0) return [];
  note(
    `The changes do not fit into one batch and are applied in ${batches.length}. Each batch is atomic; the whole is not.\n`,
  );
  const results = new Map<string | undefined, ChangeResult>();
  let earlierCreations = 0;
  for (const [at, batch] of batches.entries()) {
    // A dry run cannot check the further versions of a secret that it did not create.
    const sent = dryRun ? batch.filter(({ name }) => !results.has(name)) : batch;
    const response = await send({ changes: sent, earlierCreations }).catch((error: unknown) => {
      note(
        `Batch ${at + 1} of ${batches.length} failed. The batches before it changed ${results.size} of ${changes.length} secrets, and stay applied.\n`,
      );
      throw error;
    });
    response.results.forEach((result) => {
      const steps = [...(results.get(result.name)?.steps ?? []), ...result.steps];
      results.set(result.name, { ...result, steps });
    });
    earlierCreations += creationsIn(response.results);
    onProgress?.(results.size, changes.length);
  }
  return [...results.values()];
}

/**
 * Orders the changes of several batches, so that the environments resolve after each batch. For
 * example, DB_HOST is written before a DB_URL that refers to it, and is deleted after it.
 */
function rankOf({ name, action, versions = [] }: Change): number {
  if (action === "delete") return 4;
  if (definedFolder(name) !== undefined) return action === "create" ? 3 : 0;
  return versions.some(({ secretString }) => secretString?.includes("holdfast:")) ? 2 : 1;
}

export function creationsIn(results: readonly ChangeResult[]): number {
  return results.filter(({ steps }) => steps.some(({ operation }) => operation === "CreateSecret"))
    .length;
}

/** In order. A change with more versions than fit into a batch continues in the next ones. */
export function splitIntoBatches(changes: readonly Change[]): Change[][] {
  const batches: Change[][] = [];
  let bytes = Infinity;
  for (const change of changes) {
    const wholeSize = changeBytes(change);
    const parts = wholeSize <= batchLimits.bytes ? [change] : partsOf(change);
    for (const [at, part] of parts.entries()) {
      const size = part === change ? wholeSize : changeBytes(part);
      const isFull =
        bytes + size > batchLimits.bytes || batches.at(-1)?.length === batchLimits.changes;
      if (isFull || at > 0) {
        batches.push([]);
        bytes = 0;
      }
      batches.at(-1)?.push(part);
      bytes += size;
    }
  }
  return batches;
}

/**
 * Labelled versions go first, so that the secret has its right value from the first batch on. The
 * policy goes last, because it may forbid the caller to add the rest.
 */
function partsOf(change: Change): readonly Change[] {
  const { versions = [], labels, resourcePolicy, blockPublicPolicy, ...head } = change;
  const { name, lastChangedDate } = change;
  const room = batchLimits.bytes - changeBytes({ ...change, versions: [] });
  const groups: (typeof versions)[number][][] = [];
  let bytes = Infinity;
  for (const version of versions.toSorted(
    (one, other) =>
      Number(one.versionStages?.length === 0) - Number(other.versionStages?.length === 0),
  )) {
    const identified = { ...version, versionId: version.versionId ?? randomUUID() };
    const size = changeBytes({ name, action: "update", versions: [identified] });
    if (bytes + size > room) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)?.push(identified);
    bytes += size;
  }
  // Too large for another reason: the server rejects it.
  if (groups.length < 2) return [change];
  return groups.map((group, at) => ({
    ...(at === 0 ? head : { name, action: "update", lastChangedDate }),
    ...(at === groups.length - 1 && { labels, resourcePolicy, blockPublicPolicy }),
    versions: group,
  }));
}
