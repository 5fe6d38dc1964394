// Finds the secrets and sources that any reader of an environment needs. Predictions of access and
// the advice on shares are built on this.
//
// The definition alone cannot tell. If `shop/prod/` uses `keys/MAIL`, a reader needs that secret
// only if some value refers to it. The server therefore decrypts the values and follows their
// references. It returns no value, and so audits no read.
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
import { ownFolder, takeSnapshot, type Snapshot } from "./snapshot.ts";
import { toRead } from "./sources.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { toBeReader } from "./readers.ts";

export const findNeeds: Environments["needsOf"] = (call, folder) =>
  takeSnapshot(call, folder)
    .then((snapshot) => traceNeeds(call, snapshot, "inspect"))
    .catch(ignoreProblem);

/** resolution.ts describes the modes of `unreadable`. */
async function traceNeeds(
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
  const included = snapshot.folders.slice(0, -1).map(({ prefix }) => prefix);
  const uses = [...snapshot.used.keys()].filter((name) => !snapshot.contains(name));
  return {
    secrets: names,
    sources: [...included, ...uses.filter((name) => names.has(name))],
    unused: uses.filter((name) => !names.has(name)),
    permissions: (reader) => [
      ...toReadEnvironment(reader, ownFolder(snapshot).prefix),
      ...reads.flatMap(({ secret, reference }) => toRead(reader, secret, reference, secret.name)),
    ],
    toBeReader: (caller) => toBeReader(caller, { snapshot, links }),
  };
}

/**
 * Returns the sources that the environment would have after a batch, and that are not shared with
 * its readers. Such a source is in `unshared` if a read needs it, and otherwise in `unused`.
 *
 * The result reveals which `uses` the values refer to. Only the writer of the definition may learn
 * that, so this function returns undefined unless the batch changes the definition.
 */
export async function findUnsharedSources(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  folder: string,
): Promise<ResponseOf<"ChangeSecrets">["sources"]> {
  if (!planned.has(definitionName(folder))) return undefined;
  const { after } = new PlannedBatch(call, planned);
  const finding = after.snapshot(folder).then(async (snapshot) => {
    const { sources, unused } = await traceNeeds(after.call, snapshot, "peek");
    const visible = visibleUses(after.call, snapshot);
    const isUnshared = (source: string): boolean =>
      (source.endsWith("/") || visible.includes(source)) && !isShared(call, folder, source);
    return { unshared: sources.filter(isUnshared), unused: unused.filter(isUnshared) };
  });
  return (await finding.catch(ignoreProblem)) ?? {};
}

/** Returns the names under `uses` in each definition that the caller may see. */
export function visibleUses(call: OperationCall, { folders }: Snapshot): readonly string[] {
  return folders.flatMap(({ prefix, definition }) =>
    definition && maySeeDefinition(call, prefix) ? definition.uses : [],
  );
}

/**
 * Returns whether a grant to read `folder` is enough to read the source, with no end date. That is
 * so if the source lies inside the folder, or if a permanent share covers it. For a preview such as
 * `shop/previews/12/`, the folder of all previews, `shop/previews/`, counts as well.
 */
export function isShared({ deps }: OperationCall, folder: string, source: string): boolean {
  const granted = [folder, sharedFolderOf(folder)];
  const shares = deps.access.known
    .sharesNear(folder)
    .filter((each) => granted.includes(each.readersOf) && each.level === "read" && !each.expiresAt);
  const readablePrefixes = [...granted, ...shares.map(({ prefix }) => prefix)];
  return readablePrefixes.some((each) => sourcePrefix(source).startsWith(each));
}

function ignoreProblem(error: unknown): undefined {
  if (!(error instanceof ResolveError || error instanceof RefusedError)) throw error;
}
