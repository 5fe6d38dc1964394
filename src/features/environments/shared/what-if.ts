// Evaluates an environment as it is, or as it would be after some changes.
import type { SecretChange } from "../../../generated/public-contract.ts";
import { rendererOf } from "./links.ts";
import { variablesOf, type Folder, type FolderSecret } from "./variables.ts";
import { ResolveError, type Reference } from "../../../contract/references.ts";

/** An environment whose values have been read. */
export interface Sources {
  readonly folders: readonly Folder[];
  /** Secrets outside the folders. */
  readonly used: readonly FolderSecret[];
}

/** Stands for a secret that was not read. No variable can have it, and no login that parses. */
export const unknownText = "\0";

export class Evaluation {
  readonly variables: ReturnType<typeof variablesOf>;
  /** Without those that are binary or do not resolve. */
  readonly values = new Map<string, string>();
  /** The variables that do not resolve, and the secrets that were needed and not read. */
  readonly unknown = new Set<string>();
  readonly #newRenderer: () => ReturnType<typeof rendererOf>;

  /** Of two changes to one secret, the later wins. */
  constructor({ folders, used }: Sources, changes: readonly SecretChange[] = []) {
    const changed = new Map(
      changes.map(({ name, versions }) => [
        name,
        { name, versionId: "", value: versions?.[0]?.secretString },
      ]),
    );
    const after = folders.map((folder) => ({
      ...folder,
      secrets: [
        ...folder.secrets.filter(({ name }) => !changed.has(name)),
        ...[...changed.values()].filter(({ name }) => name.startsWith(folder.prefix)),
      ],
    }));
    const outside = ({ secretId: name, key, versionId, versionStage }: Reference): FolderSecret => {
      const known = changed.get(name) ?? used.find((each) => each.name === name);
      if (known !== undefined && (versionId ?? versionStage) === undefined) return known;
      this.unknown.add(name);
      return { name, value: key ? JSON.stringify({ [key]: unknownText }) : unknownText };
    };
    this.variables = variablesOf(after);
    this.#newRenderer = () => rendererOf(after, outside);
    const render = this.#newRenderer();
    for (const [name, { secret, key }] of this.variables) {
      const value = render({ secretId: secret.name, key });
      if (typeof value === "string") this.values.set(name, value);
      else if (value instanceof ResolveError) this.unknown.add(name);
    }
  }

  /** With a new evaluator, because one that knows a value does not need its sources again. */
  trace(reference: Reference): { readonly value: string; readonly sources: readonly string[] } {
    const sources = new Set<string>();
    const value = String(this.#newRenderer()(reference, (name) => sources.add(name)));
    return { value, sources: [...sources] };
  }
}
