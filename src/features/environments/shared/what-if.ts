// Resolves an environment's variables in memory, as they are now or as they would be after some
// changes. A rotation set-up compares such evaluations to learn what its changes would do.
//
// An evaluation never calls the server. If DB_URL refers to `billing/KEY`, which the client has not
// read, then DB_URL gets a placeholder for that part, and `billing/KEY` is listed as unknown.
import type { SecretChange } from "../../../generated/public-contract.ts";
import { createRenderer } from "./links.ts";
import { variablesOf, type Folder, type FolderSecret } from "./variables.ts";
import { ResolveError, type Reference } from "../../../contract/references.ts";

/** An environment whose values have been read. */
export interface Sources {
  /** The included folders come first, and the environment's own folder is last. */
  readonly folders: readonly Folder[];
  /** The secrets outside these folders that the environment's definition lists under `uses`. */
  readonly used: readonly FolderSecret[];
}

/**
 * The placeholder for a value that was not read. A real environment variable cannot contain NUL,
 * and the parsers of connection strings reject it, so it never passes for a host or a port.
 */
export const unknownText = "\0";

export class Evaluation {
  readonly variables: ReturnType<typeof variablesOf>;
  /** The resolved value of each variable. A variable is absent if it is binary or unresolvable. */
  readonly values = new Map<string, string>();
  /** The variables that do not resolve, and the secrets that were needed but had not been read. */
  readonly unknown = new Set<string>();
  readonly #newRenderer: () => ReturnType<typeof createRenderer>;

  /** If two of `changes` write the same secret, the later one wins. */
  constructor({ folders, used }: Sources, changes: readonly SecretChange[] = []) {
    const changed = new Map(changes.map((change) => [change.name, secretAfter(change)]));
    const foldersAfter = folders.map((folder) => withChangedSecrets(folder, changed));
    // The renderer calls this function for each reference that the folders cannot supply.
    const lookUp = ({ secretId: name, key, versionId, versionStage }: Reference): FolderSecret => {
      const known = changed.get(name) ?? used.find((each) => each.name === name);
      const namesVersion = versionId !== undefined || versionStage !== undefined;
      if (known !== undefined && !namesVersion) return known;
      this.unknown.add(name);
      return {
        name,
        mark: undefined,
        value: key ? JSON.stringify({ [key]: unknownText }) : unknownText,
      };
    };
    this.variables = variablesOf(foldersAfter);
    this.#newRenderer = () => createRenderer(foldersAfter, lookUp);
    const render = this.#newRenderer();
    for (const [name, { secret, key }] of this.variables) {
      const value = render({ secretId: secret.name, key });
      if (typeof value === "string") this.values.set(name, value);
      else if (value instanceof ResolveError) this.unknown.add(name);
    }
  }

  /** Resolves a reference, and names every secret that its value is built from. */
  trace(reference: Reference): { readonly value: string; readonly sources: readonly string[] } {
    // A renderer does not report the sources of a value that it has cached, so use a new one.
    const render = this.#newRenderer();
    const sources = new Set<string>();
    const value = String(render(reference, (name) => sources.add(name)));
    return { value, sources: [...sources] };
  }
}

function secretAfter({ name, versions }: SecretChange): FolderSecret {
  // A secret supplies variables only if it has a version ID. Any ID will do, even an empty one.
  return { name, versionId: "", mark: undefined, value: versions?.[0]?.secretString };
}

function withChangedSecrets(folder: Folder, changed: ReadonlyMap<string, FolderSecret>): Folder {
  const kept = folder.secrets.filter(({ name }) => !changed.has(name));
  const written = [...changed.values()].filter(({ name }) => name.startsWith(folder.prefix));
  return { ...folder, secrets: [...kept, ...written] };
}
