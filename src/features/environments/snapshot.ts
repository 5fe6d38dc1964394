// The records of an environment's secrets, all from one state of the store. Listing is
// asynchronous, so the records are captured afterwards in one turn of the event loop, and the
// listing is repeated if it has missed a secret.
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
import { findDefinition, indexPage, readDefinition } from "./definitions.ts";

/** In all folders, deleted secrets included. Listed in docs/reference/limits.md. */
const maxListed = 5_000;

/** The folder of an environment, or a list of folders whose definitions are ignored. */
export type Target = string | readonly string[];

export interface StoredFolder {
  readonly prefix: string;
  readonly definition: Definition | undefined;
  readonly definedBy: SecretRecord | undefined;
  /** By name, with deleted ones, and without definitions. */
  readonly members: readonly SecretRecord[];
}

export interface Snapshot {
  /** In rising precedence. */
  readonly folders: readonly StoredFolder[];
  /** Each secret that one of the definitions uses; undefined if it does not exist. */
  readonly used: ReadonlyMap<string, SecretRecord | undefined>;
  /** The definitions of folders inside these, deleted ones too. They decide what is a member. */
  readonly inner: readonly SecretRecord[];
  /** Whether a secret of this name is a member, or would be. */
  readonly contains: (name: string) => boolean;
}

/**
 * Throws `ResolveError` at a limit, `secret_not_found` without a definition, and
 * `index_rebuilding`. `planned` names secrets that the call's view has and its index does not.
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
      const now = snapshot.folders.at(-1)?.definition?.include;
      if (now?.join() !== include.join()) throw refuseCall("records_changed", {});
      return snapshot;
    });
  });
}

/** What an environment would get by including the folder. */
export function snapshotOfIncluded(call: OperationCall, folder: string): Promise<Snapshot> {
  return planUntilApplied({}, () => new Listing(call, "apply").capture([folder], []));
}

export function givesVariables(secret: SecretRecord): boolean {
  return secret.deletion === undefined && secret.labels.has(currentLabel) && hasStoredValue(secret);
}

class Listing {
  readonly #call: OperationCall;
  readonly #definitions: "apply" | "ignored";
  /** For each folder inside a listed one, whether it is an environment of its own. */
  readonly #isSeparate = new Map<string, boolean>();
  readonly #names = new Set<string>();

  constructor(call: OperationCall, definitions: "apply" | "ignored") {
    this.#call = call;
    this.#definitions = definitions;
  }

  /** Throws `records_changed` if it must be repeated. */
  async capture(prefixes: readonly string[], planned: readonly string[]): Promise<Snapshot> {
    const { group, access } = this.#call.deps;
    const firstOrder = group.view.counters().nextOrder;
    await Promise.all([...new Set(prefixes)].map((prefix) => this.#list(prefix)));

    const addressed = addressedRegion(access.known, this.#call.caller.principal);
    const find = (name: string): SecretRecord | undefined => {
      const secret = group.view.secret(name);
      return secret && isVisible(secret, addressed) ? secret : undefined;
    };
    const names = [...new Set([...this.#names, ...planned])].sort();
    const folders = prefixes.map((prefix) =>
      this.#folder(
        prefix,
        names.flatMap((name) => (this.#has(prefix, name) ? (find(name) ?? []) : [])),
      ),
    );
    const uses = folders.flatMap(({ definition }) => definition?.uses ?? []);
    const used = new Map(uses.map((name) => [name, find(name)]));
    const contains = (name: string): boolean => prefixes.some((each) => this.#has(each, name));
    const inner = [...this.#isSeparate.keys()].flatMap((each) => find(definitionName(each)) ?? []);
    const isOutdated = [...this.#isSeparate].some(
      ([folder, was]) => was !== (findDefinition(this.#call, folder) !== undefined),
    );

    const limit = group.view.counters().nextOrder - firstOrder;
    const range = { direction: "ascending", after: firstOrder - 1, limit } as const;
    const created = limit > 0 ? await group.view.namesByOrder(range) : [];
    if (isOutdated || created.some(({ name }) => contains(name) && !this.#names.has(name))) {
      throw refuseCall("records_changed", {});
    }
    return { folders, used, inner, contains };
  }

  #folder(prefix: string, secrets: readonly SecretRecord[]): StoredFolder {
    const members = secrets.filter((secret) => !isDefinition(secret));
    if (members.filter(givesVariables).length > maxSecretsInFolder) {
      throw new ResolveError(`More than ${maxSecretsInFolder} secrets have the prefix "${prefix}"`);
    }
    const definedBy =
      this.#definitions === "apply" ? findDefinition(this.#call, prefix) : undefined;
    const definition = definedBy && readDefinition(this.#call, definedBy);
    return { prefix, definition, definedBy, members };
  }

  async #list(prefix: string): Promise<void> {
    for (let after: IndexPlace | undefined; ;) {
      const { entries, isLast } = await indexPage(
        this.#call.deps.group.view,
        "name",
        prefix,
        after,
      );
      for (const { name, term, order } of entries) {
        const separate = this.#separateFolder(prefix, name);
        if (separate === undefined) this.#names.add(name);
        // "~" sorts after every character of a name, so the next page skips that environment.
        after = { term: separate === undefined ? term : `${separate}~`, order };
      }
      if (Math.max(this.#names.size, this.#isSeparate.size) > maxListed) {
        throw new ResolveError(
          `Its folders have more than ${maxListed} secrets, counting deleted ones`,
        );
      }
      if (isLast) return;
    }
  }

  #has(prefix: string, name: string): boolean {
    return name.startsWith(prefix) && this.#separateFolder(prefix, name) === undefined;
  }

  /** The outermost environment inside `prefix` that the name belongs to. */
  #separateFolder(prefix: string, name: string): string | undefined {
    if (this.#definitions === "ignored") return undefined;
    for (let at = name.indexOf("/", prefix.length); at >= 0; at = name.indexOf("/", at + 1)) {
      const folder = name.slice(0, at + 1);
      const isSeparate =
        this.#isSeparate.get(folder) ?? findDefinition(this.#call, folder) !== undefined;
      this.#isSeparate.set(folder, isSeparate);
      if (isSeparate) return folder;
    }
    return undefined;
  }
}
