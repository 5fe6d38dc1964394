// A snapshot holds the records of all secrets of an environment, but not their values. All records
// come from one state of the store, so a read never sees half of a batch.
//
// Listing a folder is asynchronous, and writes are applied meanwhile. A snapshot therefore takes
// three steps:
//
// 1. List the names in each folder from the name index.
// 2. Look up the record of every name in one turn of the event loop, where no write can intervene.
// 3. Start again if step 1 has missed a secret, or relied on a definition that has changed.
//
// For example, a batch creates `shop/prod/API_KEY` and makes `shop/prod/URL` refer to it, just
// after step 1 has passed the letter A. Step 2 gets the new URL without API_KEY. Step 3 finds
// API_KEY among the secrets that were created since step 1 began, and discards the attempt.
import { assert } from "../../base/assert.ts";
import { definitionName, type Definition } from "../../contract/environment-definition.ts";
import { maxSecretsInFolder } from "./shared/variables.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { isDefinition } from "../../core/secrets/commands/accept-definition.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { addressedRegion } from "../../core/services/authorization/evaluation.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isVisible } from "../../core/services/regions/stand-in.ts";
import { findDefinition, readIndexPage, readDefinition } from "./definitions.ts";

/**
 * One snapshot lists at most this many secrets in all of its folders, counting deleted ones. See
 * docs/reference/limits.md.
 */
const maxListed = 5_000;

/**
 * A target says what to read. A string, such as "shop/prod/", names a folder with a definition. An
 * array, such as ["shared/", "shop/prod/"], is a plain list: its folders are read in that order,
 * and of their definitions only `uses` counts. A plain list has at least one folder.
 */
export type Target = string | readonly string[];

export interface StoredFolder {
  readonly prefix: string;
  readonly definition: Definition | undefined;
  /** The outside secrets that the folder has declared. A plain list has them too. */
  readonly uses: readonly string[];
  /** This is the secret whose value is `definition`. */
  readonly definedBy: SecretRecord | undefined;
  /**
   * The members are the folder's secrets, sorted by name. They include secrets that are scheduled
   * for deletion, but neither definitions nor the secrets of a nested environment.
   */
  readonly members: readonly SecretRecord[];
}

export interface Snapshot {
  /** A later folder overrides an earlier one, and the environment's own folder is the last. */
  readonly folders: readonly StoredFolder[];
  /** Maps each name in the `uses` of any folder to its secret, or to undefined if none exists. */
  readonly used: ReadonlyMap<string, SecretRecord | undefined>;
  /**
   * Holds the definitions of subfolders, including definitions that are scheduled for deletion.
   * Creating or deleting one changes the outer environment. For example, `shop/prod/KEY` belongs to
   * the environment `shop/` only while `shop/prod/` has no definition of its own.
   */
  readonly nestedDefinitions: readonly SecretRecord[];
  /** Returns whether the name lies in one of the folders, and outside any nested environment. */
  readonly contains: (name: string) => boolean;
}

/** Returns the environment's own folder, or the last folder of a plain list. */
export function ownFolder({ folders }: Snapshot): StoredFolder {
  const own = folders.at(-1);
  assert(own !== undefined, "a snapshot has a folder");
  return own;
}

export function hasDefinition(snapshot: Snapshot): boolean {
  return ownFolder(snapshot).definition !== undefined;
}

/** Returns the folders that the target itself names, without those that a definition includes. */
export function foldersNamedBy(target: Target): readonly string[] {
  return typeof target === "string" ? [target] : [...target];
}

/**
 * Takes a snapshot without checking permissions. If the call sees the state after a planned batch,
 * pass the names of the batch's secrets as `planned`, because the index lacks the new ones.
 *
 * Throws `ResolveError` at a limit, `secret_not_found` if the target should have a definition and
 * has none, and `index_rebuilding`.
 */
export function takeSnapshot(
  call: OperationCall,
  target: Target,
  planned: readonly string[] = [],
): Promise<Snapshot> {
  return planUntilApplied({}, () => {
    if (typeof target !== "string") return new Listing(call, "ignored").capture(target, planned);
    const own = findDefinition(call, target);
    if (own === undefined) throw refuseCall("secret_not_found", {});
    const { include } = readDefinition(call, own);
    return new Listing(call, "apply").capture([...include, target], planned).then((snapshot) => {
      const includedNow = ownFolder(snapshot).definition?.include;
      if (includedNow?.join() !== include.join()) throw refuseCall("records_changed", {});
      return snapshot;
    });
  });
}

/** Takes a snapshot of the secrets that an environment would get by including the folder. */
export function takeSnapshotOfIncluded(call: OperationCall, folder: string): Promise<Snapshot> {
  return planUntilApplied({}, () => new Listing(call, "apply").capture([folder], []));
}

/** A secret gives no variables if it is deleted, is leased, or has no current version. */
export function givesVariables(secret: SecretRecord): boolean {
  return secret.deletion === undefined && secret.labels.has(currentLabel) && hasStoredValue(secret);
}

/** A listing is one attempt to take a snapshot. */
class Listing {
  readonly #call: OperationCall;
  readonly #definitions: "apply" | "ignored";
  /** Records whether each subfolder had its own definition when the listing first met it. */
  readonly #isEnvironment = new Map<string, boolean>();
  readonly #names = new Set<string>();

  constructor(call: OperationCall, definitions: "apply" | "ignored") {
    this.#call = call;
    this.#definitions = definitions;
  }

  /** Throws `records_changed` if a concurrent write has spoiled this attempt. */
  async capture(prefixes: readonly string[], planned: readonly string[]): Promise<Snapshot> {
    const { group } = this.#call.deps;
    // The store numbers secrets in the order of their creation.
    const firstNewOrder = group.view.counters().nextOrder;
    await Promise.all([...new Set(prefixes)].map((prefix) => this.#list(prefix)));
    for (const name of planned) {
      if (prefixes.some((each) => this.#folderContains(each, name))) this.#names.add(name);
    }
    this.#requireWithinLimit();

    const snapshot = this.#lookUpRecords(prefixes);
    const hasNestingChanged = [...this.#isEnvironment].some(
      ([folder, wasDefined]) => wasDefined !== (findDefinition(this.#call, folder) !== undefined),
    );

    const createdCount = group.view.counters().nextOrder - firstNewOrder;
    const range = {
      direction: "ascending",
      after: firstNewOrder - 1,
      limit: createdCount,
    } as const;
    const created = createdCount > 0 ? await group.view.namesByOrder(range) : [];
    const wasMissed = (name: string): boolean => snapshot.contains(name) && !this.#names.has(name);
    if (hasNestingChanged || created.some(({ name }) => wasMissed(name))) {
      throw refuseCall("records_changed", {});
    }
    return snapshot;
  }

  /** This method must stay synchronous, so that all records come from one state. */
  #lookUpRecords(prefixes: readonly string[]): Snapshot {
    const { group, access } = this.#call.deps;
    const addressed = addressedRegion(access.known, this.#call.caller.principal);
    const find = (name: string): SecretRecord | undefined => {
      const secret = group.view.secret(name);
      return secret && isVisible(secret, addressed) ? secret : undefined;
    };
    const names = [...this.#names].sort();
    const folders = prefixes.map((prefix) => {
      const secrets = names.flatMap((name) =>
        this.#folderContains(prefix, name) ? (find(name) ?? []) : [],
      );
      return this.#buildFolder(prefix, secrets);
    });
    const uses = folders.flatMap((folder) => folder.uses);
    const used = new Map(uses.map((name) => [name, find(name)]));
    const subfolders = [...this.#isEnvironment.keys()];
    const nestedDefinitions = subfolders.flatMap((each) => find(definitionName(each)) ?? []);
    const contains = (name: string): boolean =>
      prefixes.some((each) => this.#folderContains(each, name));
    return { folders, used, nestedDefinitions, contains };
  }

  #buildFolder(prefix: string, secrets: readonly SecretRecord[]): StoredFolder {
    const members = secrets.filter((secret) => !isDefinition(secret));
    if (members.filter(givesVariables).length > maxSecretsInFolder) {
      throw new ResolveError(`More than ${maxSecretsInFolder} secrets have the prefix "${prefix}"`);
    }
    const stored = findDefinition(this.#call, prefix);
    const definedBy = this.#definitions === "apply" ? stored : undefined;
    const definition = definedBy && readDefinition(this.#call, definedBy);
    const uses =
      definition?.uses ?? stored?.definition?.sources.filter((each) => !each.endsWith("/")) ?? [];
    return { prefix, definition, uses, definedBy, members };
  }

  async #list(prefix: string): Promise<void> {
    for (let after: IndexPlace | undefined; ;) {
      const { view } = this.#call.deps.group;
      const { entries, isLast } = await readIndexPage(view, "name", prefix, after);
      for (const { name, term, order } of entries) {
        const nested = this.#findNestedEnvironment(prefix, name);
        if (nested === undefined) this.#names.add(name);
        // "~" sorts after every character of a name, so the next page skips a nested environment.
        after = { term: nested === undefined ? term : `${nested}~`, order };
      }
      this.#requireWithinLimit();
      if (isLast) return;
    }
  }

  #requireWithinLimit(): void {
    if (Math.max(this.#names.size, this.#isEnvironment.size) <= maxListed) return;
    throw new ResolveError(
      `Its folders have more than ${maxListed} secrets, counting deleted ones`,
    );
  }

  #folderContains(prefix: string, name: string): boolean {
    return name.startsWith(prefix) && this.#findNestedEnvironment(prefix, name) === undefined;
  }

  /**
   * Returns the outermost environment below `prefix` that contains the name. For the prefix `shop/`
   * and the name `shop/prod/KEY`, that is `shop/prod/` if this subfolder has a definition.
   */
  #findNestedEnvironment(prefix: string, name: string): string | undefined {
    if (this.#definitions === "ignored") return undefined;
    for (let at = name.indexOf("/", prefix.length); at >= 0; at = name.indexOf("/", at + 1)) {
      const folder = name.slice(0, at + 1);
      const isEnvironment =
        this.#isEnvironment.get(folder) ?? findDefinition(this.#call, folder) !== undefined;
      this.#isEnvironment.set(folder, isEnvironment);
      if (isEnvironment) return folder;
    }
    return undefined;
  }
}
