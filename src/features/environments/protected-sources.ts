// Knows which protected environments a write reaches, without any I/O. A write that reaches none
// then costs only a few lookups in a map.
//
// The map is derived in two steps. The list of protected definitions comes from the index, and is
// read again only after such a definition was written. The sources come from the records of those
// definitions, and are collected again after any definition was written.
//
// A leased login is made with its superuser's secret, which may be in any folder. So a write to
// `admin/postgres` reaches `shop/prod/` if the leased secret `shop/prod/db` names it.
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import type { QueryView, StateView } from "../../core/machine/state-view.ts";
import { concernsDefinition, definitionName } from "../../contract/environment-definition.ts";
import { enclosingFolders } from "./shared/reach.ts";
import { folderOf } from "../../contract/references.ts";
import { indexedDefinitions } from "./definitions.ts";
import { protectedTerm } from "../../core/secrets/queries/index-entries.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { secretNameIn } from "../../base/arn.ts";
import { listSuperuserNeeds } from "../../core/services/secrets/superusers.ts";

/**
 * Returns the folders and secrets whose changes reach the environment: its own folder, its sources,
 * and the secrets that its included folders use.
 */
export function listSources(view: Pick<StateView, "secret">, folder: string): readonly string[] {
  const declaredBy = (each: string): readonly string[] =>
    view.secret(definitionName(each))?.definition?.sources ?? [];
  const own = declaredBy(folder);
  const isFolder = (source: string): boolean => source.endsWith("/");
  const inherited = own
    .filter(isFolder)
    .flatMap(declaredBy)
    .filter((each) => !isFolder(each));
  return [folder, ...own, ...inherited];
}

export class ProtectedSources {
  /**
   * Maps a protected environment to the sources that it is about to get, by a write that may not
   * have been applied yet. Writes to those sources already count as reaching it.
   */
  readonly pendingSources = new Map<string, ReadonlySet<string>>();
  #definitionNames: readonly string[] = [];
  #foldersBySource = new Map<string, string[]>();
  #leasedBySuperuser = new Map<string, string[]>();
  /** These are the store's counters at the time when each of the two steps began. */
  readonly #seen = { protections: -1, definitions: -1 };
  #scan: { readonly protections: number; readonly folders: Promise<string[]> } | undefined;

  isLoaded(view: QueryView): boolean {
    return this.#seen.protections === view.changes.protections;
  }

  /** Throws `index_rebuilding`. The list can be out of date again when this method returns. */
  async load(deps: ServiceDeps): Promise<void> {
    const { view } = deps.group;
    const { protections } = view.changes;
    const names: string[] = [];
    for await (const { name } of indexedDefinitions(view, protectedTerm)) names.push(name);
    const leasedBySuperuser = new Map<string, string[]>();
    for await (const { user, secretId } of names.length > 0
      ? listSuperuserNeeds(deps, "lease")
      : []) {
      leasedBySuperuser.getOrInsert(secretNameIn(secretId), []).push(user.name);
    }
    if (protections <= this.#seen.protections) return;
    this.#leasedBySuperuser = leasedBySuperuser;
    this.#definitionNames = names;
    this.#seen.protections = protections;
    this.#seen.definitions = -1;
  }

  /** Returns the folders of the protected environments that a change of these secrets may reach. */
  findReached(view: QueryView, names: readonly string[]): readonly string[] {
    if (this.#seen.definitions !== view.changes.definitions) this.#collectSources(view);
    if (this.#foldersBySource.size + this.pendingSources.size === 0) return [];
    const reached = new Set<string>();
    const affected = names.flatMap((name) => [name, ...(this.#leasedBySuperuser.get(name) ?? [])]);
    for (const source of affected.flatMap((name) => [name, ...enclosingFolders(name)])) {
      for (const folder of this.#foldersBySource.get(source) ?? []) reached.add(folder);
      for (const [folder, sources] of this.pendingSources) {
        if (sources.has(source)) reached.add(folder);
      }
    }
    return [...reached];
  }

  /** Returns the folders of all protected environments, and of those about to be protected. */
  listAll(): readonly string[] {
    return [...new Set([...this.#definitionNames.map(folderOf), ...this.pendingSources.keys()])];
  }

  /** Finds the protected environments without the index, in one walk for all waiting writes. */
  scanAll(view: QueryView): Promise<readonly string[]> {
    const { protections } = view.changes;
    if (this.#scan?.protections !== protections) {
      const walk = sharedSecrets(view, ({ definition }) => definition?.isProtected === true, {
        isNamed: concernsDefinition,
      });
      const folders = Array.fromAsync(walk, ({ name }) => folderOf(name));
      // A failed walk must not fail the later writes too.
      folders.catch(() => {
        this.#scan = undefined;
      });
      this.#scan = { protections, folders };
    }
    return this.#scan.folders;
  }

  #collectSources(view: QueryView): void {
    this.#seen.definitions = view.changes.definitions;
    this.#foldersBySource = new Map();
    for (const name of this.#definitionNames) {
      if (view.secret(name)?.definition?.isProtected !== true) continue;
      for (const source of listSources(view, folderOf(name))) {
        const folders = this.#foldersBySource.get(source) ?? [];
        folders.push(folderOf(name));
        this.#foldersBySource.set(source, folders);
      }
    }
  }
}
