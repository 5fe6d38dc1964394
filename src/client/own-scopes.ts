// Finds the scope of a secret that the caller has named by itself, as `inject` and `--from` do. Its
// references reach as far as in the server's read of the environment that the secret is a member
// of. If there is none, they stay in its own folder, because a subfolder may be an environment.
//
// Most references stay in their folder, as `./db#password` does. Every environment allows those, so
// they need no call and no right on a definition.
import { secretNameIn } from "../base/arn.ts";
import { jsonFields, plainValue } from "../base/json-object.ts";
import { definitionName } from "../contract/environment-definition.ts";
import { absoluteId, folderOf, mayRefer, type Reference } from "../contract/references.ts";
import { describeOutside, isPinned, scopeOf } from "../features/environments/shared/binding.ts";
import type { Scope, Stored } from "../features/environments/shared/evaluator.ts";
import { referencesIn } from "../features/environments/shared/links.ts";
import { foldersIn } from "../features/environments/shared/load.ts";
import { enclosingFolders } from "../features/environments/shared/reach.ts";
import { folderNamed, originsIn, variablesOf } from "../features/environments/shared/variables.ts";
import { HoldfastError } from "./call-errors.ts";
import type { ReferenceSource, Resolver } from "./resolver.ts";

/** No environment has a secret without a folder, so nobody can declare anything for it. */
const itself: Scope = {
  findObjection: (secretId, from) =>
    secretNameIn(secretId) === from
      ? undefined
      : `${from} is in no folder, so it can refer only to its own keys. Store the value in an environment`,
};

/** This scope applies if the secret needs no definition, or the caller sees none. */
const siblings: Scope = {
  findObjection: (secretId, from) =>
    folderOf(secretNameIn(secretId)) === folderOf(from)
      ? undefined
      : describeOutside([{ prefix: folderOf(from) }], secretId),
};

export class OwnScopes {
  readonly #resolver: Pick<Resolver, "read" | "sources" | "secretIds">;
  readonly #source: ReferenceSource;
  readonly #loaded = new Map<string, Promise<Scope | "absent" | "hidden">>();

  constructor(resolver: Pick<Resolver, "read" | "sources" | "secretIds">, source: ReferenceSource) {
    this.#resolver = resolver;
    this.#source = source;
  }

  /** `inherited` is the scope of the value whose reference has led to this one. */
  async find(
    secret: Stored,
    key: string | undefined,
    inherited: Scope | undefined,
  ): Promise<Scope> {
    if (inherited !== undefined && inherited !== siblings) return inherited;
    const folder = folderOf(secret.name);
    if (folderNamed(folder) === undefined) return itself;
    const text = String(secret.value);
    const field = key === undefined ? undefined : jsonFields(text)?.get(key);
    const references = referencesIn(field === undefined ? text : plainValue(field));
    const areSiblings = await Promise.all(references.map((each) => this.#isSibling(each, folder)));
    if (areSiblings.every(Boolean)) return siblings;

    const homes = enclosingFolders(secret.name).filter((each) => folderNamed(each) !== undefined);
    for (const home of homes.reverse()) {
      const only = findVariable(home, secret, key);
      const found = await this.#loaded.getOrInsertComputed(`${home} ${only}`, () =>
        this.#load(home, only),
      );
      if (typeof found === "object") return found;
      if (found === "hidden") break;
    }
    return siblings;
  }

  /** `./HOST` may mean an inherited variable or a JSON key, unless the folder has that secret. */
  async #isSibling(reference: Reference, folder: string): Promise<boolean> {
    const secretId = absoluteId(reference.secretId, folder);
    if (folderOf(secretNameIn(secretId)) !== folder) return false;
    if (secretId === reference.secretId || isPinned(reference)) return true;
    return this.#resolver.read({ secretId }).then(Boolean, () => false);
  }

  async #load(name: string, only: string | undefined): Promise<Scope | "absent" | "hidden"> {
    const { secretIds, sources } = this.#resolver;
    secretIds.add(definitionName(name));
    try {
      const response = await this.#source.getEnvironment({ name, view: "sources", only });
      for (const each of response.watchPrefixes) sources.add(each);
      const folders = foldersIn(response);
      return scopeOf(folders, variablesOf(folders));
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      if (error.code === "secret_not_found") return "absent";
      if (error.denial?.resource?.includes(definitionName(name)) === true) return "hidden";
      throw error;
    }
  }
}

/** Returns the variable that has the references, if only one has, so that no other is read. */
function findVariable(home: string, secret: Stored, key: string | undefined): string | undefined {
  const [origin, ...others] = originsIn(home, { mark: undefined, ...secret })
    .filter((each) => key === undefined || (each.key ?? key) === key)
    .filter(({ value }) => mayRefer(String(value)));
  return others.length === 0 ? origin?.name.slice(0, 1_024) : undefined;
}
