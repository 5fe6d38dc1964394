// The definitions that this region created, and that no other region had when it was replaced. The
// active region does not know their environments, so this region helps it to keep them whole.
import { definedFolder } from "../../contract/environment-definition.ts";
import { reachedFolders, findReachedDefinitions } from "../environments/api.ts";
import { folderOf } from "../../contract/references.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { isReplica, type RegionCopy } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { decodeSecret } from "../../core/storage/codecs/row-codec.ts";

/** Whether the replica's region may lack the secret altogether. */
export function isUnreceived({ answered, failure }: RegionCopy): boolean {
  return answered === undefined || failure !== undefined;
}

/** Caches the orphans, so create one for each batch. */
export class LostDefinitions {
  readonly #view: QueryView;
  #orphaned: Promise<readonly SecretRecord[]> | undefined;

  constructor(view: QueryView) {
    this.#view = view;
  }

  /**
   * A lost definition still counts once it is an orphan. It is usually the first secret to be
   * offered and rejected, and the variables that follow in a later batch must be rejected too.
   */
  async findReachedBy(name: string): Promise<readonly SecretRecord[]> {
    const live = await findReachedDefinitions(this.#view, [name]);
    const unsent = live.filter(
      (each) => !isReplica(each) && each.placement?.copies.some(isUnreceived),
    );
    this.#orphaned ??= this.#readOrphaned();
    const orphaned = await this.#orphaned;
    const folders = await reachedFolders([name], async (sources) =>
      orphaned
        .filter(({ definition }) => definition?.sources.some((each) => sources.has(each)))
        .map((each) => folderOf(each.name)),
    );
    return [...unsent, ...orphaned.filter((each) => folders.has(folderOf(each.name)))];
  }

  async #readOrphaned(): Promise<readonly SecretRecord[]> {
    const found: SecretRecord[] = [];
    for await (const [{ name, settings }] of contentsOf(this.#view, recordTables.orphan)) {
      if (settings === undefined || definedFolder(name) === undefined) continue;
      if (this.#view.secret(name, "once") === undefined) found.push(decodeSecret(settings));
    }
    return found.filter(definesEnvironment);
  }
}

/** The folders of the definitions' environments, and the folders and secrets that they draw on. */
export function listFoldersAndSources(definitions: readonly SecretRecord[]): string[] {
  const parts = definitions.flatMap(({ name, definition }) => [
    folderOf(name),
    ...(definition?.sources ?? []),
  ]);
  return [...new Set(parts)];
}
