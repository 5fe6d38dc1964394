// What a read of an environment needs, whichever principal makes it. The server inspects the values
// to follow their references. No value leaves, so no read is recorded.
import { definitionName } from "../../contract/environment-definition.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { sourcePrefix } from "../../core/access/grant-scope.ts";
import type { Environments, Needs, PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { maySeeDefinition, toReadEnvironment } from "./definitions.ts";
import { PlannedBatch } from "./planned-batch.ts";
import { Resolution, type Link } from "./resolution.ts";
import { takeSnapshot, type Snapshot } from "./snapshot.ts";
import { toRead } from "./sources.ts";
import type { ResponseOf } from "../../contract/operations.ts";

export const needsOf: Environments["needsOf"] = (call, folder) =>
  takeSnapshot(call, folder)
    .then((snapshot) => needsIn(call, snapshot, "inspect"))
    .catch(ignoreProblem);

async function needsIn(
  call: OperationCall,
  snapshot: Snapshot,
  unreadable: "inspect" | "peek",
): Promise<Needs> {
  const links = new Map<string, Link>();
  const resolution = new Resolution(call, snapshot, { unreadable, outside: "skip", links });
  for (const variable of (await resolution.variables()).values()) {
    // A broken variable does not change what the others need.
    await resolution.trace(variable).catch(ignoreProblem);
  }
  const reads = [...links.values()].flatMap(({ name, reference }) => {
    const secret = resolution.member(name) ?? snapshot.used.get(name);
    return secret ? { secret, reference } : [];
  });
  const names = new Set(reads.map(({ secret }) => secret.name));
  const folders = snapshot.folders.map(({ prefix }) => prefix);
  const uses = [...snapshot.used.keys()].filter((name) => !snapshot.contains(name));
  return {
    secrets: names,
    sources: [...folders.slice(0, -1), ...uses.filter((name) => names.has(name))],
    unused: uses.filter((name) => !names.has(name)),
    permissions: (reader) => [
      ...toReadEnvironment(reader, folders.at(-1) ?? ""),
      ...reads.flatMap(({ secret, reference }) => toRead(reader, secret, reference, secret.name)),
    ],
  };
}

/** Only the writer of a definition learns which of its `uses` the values need. */
export async function plannedSources(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  folder: string,
): Promise<ResponseOf<"ChangeSecrets">["sources"]> {
  if (!planned.has(definitionName(folder))) return undefined;
  const { after } = new PlannedBatch(call, planned);
  const finding = after.snapshot(folder).then(async (snapshot) => {
    const { sources, unused } = await needsIn(after.call, snapshot, "peek");
    const visible = visibleUses(after.call, snapshot);
    const isUnshared = (source: string): boolean =>
      (source.endsWith("/") || visible.includes(source)) && !isShared(call, folder, source);
    return { unshared: sources.filter(isUnshared), unused: unused.filter(isUnshared) };
  });
  return (await finding.catch(ignoreProblem)) ?? {};
}

/** The `uses` of the definitions that the caller may see. */
export function visibleUses(call: OperationCall, { folders }: Snapshot): readonly string[] {
  return folders.flatMap(({ prefix, definition }) =>
    definition && maySeeDefinition(call, prefix) ? definition.uses : [],
  );
}

/** Whether a grant on the environment, or on all previews, permanently opens the source. */
export function isShared({ deps }: OperationCall, folder: string, source: string): boolean {
  const readers = [folder, sharedFolderOf(folder)];
  const shares = deps.access.known
    .sharesNear(folder)
    .filter((each) => readers.includes(each.readersOf) && each.level === "read" && !each.expiresAt);
  return [...readers, ...shares.map(({ prefix }) => prefix)].some((each) =>
    sourcePrefix(source).startsWith(each),
  );
}

function ignoreProblem(error: unknown): undefined {
  if (!(error instanceof ResolveError || error instanceof RefusedError)) throw error;
}
