// What an environment is, computed naively from the stored values. It imports nothing, so that it
// cannot share a mistake with the product.

/** The current value of each live secret, definitions included. */
export type Store = ReadonlyMap<string, string>;
export type Variables = Readonly<Record<string, string>>;
export type Definition = Readonly<Record<"include" | "uses" | "allow", readonly string[]>>;
export type Cause = "undefined" | "denied" | "unresolved" | "outside" | "guarded";

export interface Rights {
  /** Folders and single secrets. */
  readonly granted: readonly string[];
  readonly denied: readonly string[];
}

export const allRights: Rights = { granted: ["*"], denied: [] };

interface Place {
  readonly secret: string;
  readonly key?: string | undefined;
}

interface Variable extends Place {
  readonly name: string;
  readonly folder: string;
}

const references = /\{\{holdfast:([^#} ]+)(?:#(\w+))?( \| url)?\}\}/g;
const hasCapital = (name: string): boolean => /[A-Z]/.test(name);
const capitalized = (name: string): string => name.toUpperCase().replaceAll(/\W/g, "_");
const folderOf = (name: string): string => name.slice(0, name.lastIndexOf("/") + 1);
const originOf = ({ secret, key }: Place): string =>
  key === undefined ? secret : `${secret}#${key}`;
const fieldsOf = (value = ""): Variables | undefined =>
  /^\{["}]/.test(value) ? (JSON.parse(value) as Variables) : undefined;

export function definedFolders(store: Store): string[] {
  return [...store.keys()].filter((name) => name.endsWith("/.environment")).map(folderOf);
}

export function definitionOf(store: Store, folder: string): Definition {
  const stored = JSON.parse(store.get(`${folder}.environment`) ?? "{}") as Partial<Definition>;
  return { include: [], uses: [], allow: [], ...stored };
}

function membersOf(store: Store, folder: string): string[] {
  const nested = definedFolders(store).filter((each) => each.length > folder.length);
  return [...store.keys()]
    .filter((name) => name.startsWith(folder) && name !== `${folder}.environment`)
    .filter((name) => !nested.some((each) => name.startsWith(each)));
}

function variableName(path: string, key: string | undefined): string {
  if (key !== undefined) return hasCapital(key) ? key : capitalized(`${path}_${key}`);
  return hasCapital(path) ? path.replaceAll("/", "_") : capitalized(path);
}

function unwrapped(store: Store, secret: string): string | undefined {
  const fields = fieldsOf(store.get(secret)) ?? {};
  return Object.keys(fields).length === 1 ? fields[secret.split("/").at(-1) ?? ""] : undefined;
}

function storedAt(store: Store, { secret, key }: Place): string | undefined {
  if (key !== undefined) return fieldsOf(store.get(secret))?.[key];
  return unwrapped(store, secret) ?? store.get(secret);
}

/** In rising precedence. */
function candidatesIn(store: Store, folder: string): Variable[] {
  const all = membersOf(store, folder).flatMap((secret): Variable[] => {
    const path = secret.slice(folder.length);
    const fields = hasCapital(path) ? undefined : fieldsOf(store.get(secret));
    if (unwrapped(store, secret) !== undefined) {
      return [{ name: path.replaceAll("/", "_"), secret, folder }];
    }
    const keys = fields === undefined ? [undefined] : Object.keys(fields);
    return keys.map((key) => ({ name: variableName(path, key), secret, key, folder }));
  });
  const rank = ({ name, secret }: Variable): number => Number(secret === folder + name);
  return all.toSorted((one, other) => rank(one) - rank(other));
}

/** Without inheritance, and with references as they are stored. */
export function ownVariables(store: Store, folder: string): Variables {
  return Object.fromEntries(
    candidatesIn(store, folder).map((each) => [each.name, storedAt(store, each) ?? ""]),
  );
}

/** One read. It goes on after a problem, because a client may report any one of several. */
export class Reading {
  readonly variables: Record<string, string> = {};
  readonly origins: Record<string, string> = {};
  readonly causes = new Set<Cause>();
  /** The secrets whose values it needed. */
  readonly sources = new Set<string>();
  /** The secrets from which the value of each origin was built. */
  readonly follows: Record<string, Set<string>> = {};
  readonly seesDefinition: boolean;
  readonly #store: Store;
  readonly #rights: Rights;
  readonly #definition: Definition;
  readonly #folders: readonly string[];
  readonly #candidates: readonly Variable[];

  constructor(store: Store, environment: string, rights: Rights = allRights, only?: string) {
    this.#store = store;
    this.#rights = rights;
    this.#definition = definitionOf(store, environment);
    this.#folders = [...this.#definition.include, environment];
    this.#candidates = this.#folders.flatMap((folder) => candidatesIn(store, folder));
    if (!store.has(`${environment}.environment`)) this.causes.add("undefined");
    this.#read(`${environment}.environment`);
    this.seesDefinition = this.causes.size === 0;
    for (const folder of this.#folders) {
      const members = membersOf(store, folder);
      if (members.length === 0 && !store.has(`${folder}.environment`)) this.#fail();
      if (only !== undefined && store.has(environment + only)) continue;
      // Only the value of such a secret says which variables it holds.
      for (const name of members) if (!hasCapital(name.slice(folder.length))) this.#read(name);
    }
    for (const name of only === undefined ? this.#candidates.map((each) => each.name) : [only]) {
      const winner = this.#winner(name);
      this.variables[name] = winner === undefined ? this.#fail() : this.#value(winner, []);
      if (winner !== undefined) this.origins[name] = originOf(winner);
      const isGuarded = name === "NODE_OPTIONS" && !this.#definition.allow.includes(name);
      if (isGuarded) this.causes.add("guarded");
    }
  }

  #fail(): string {
    this.causes.add("unresolved");
    return "";
  }

  #winner(name: string): Variable | undefined {
    return this.#candidates.findLast((each) => each.name === name);
  }

  #layerOf(secret: string): string | undefined {
    return this.#folders.findLast((folder) => membersOf(this.#store, folder).includes(secret));
  }

  #read(secret: string): void {
    const { granted, denied } = this.#rights;
    const isGranted = granted.some(
      (each) => ["*", secret].includes(each) || (each.endsWith("/") && secret.startsWith(each)),
    );
    if (!isGranted || denied.includes(secret)) this.causes.add("denied");
    this.sources.add(secret);
  }

  #value(place: Place, outer: readonly Place[]): string {
    this.#read(place.secret);
    (this.follows[originOf(outer[0] ?? place)] ??= new Set()).add(place.secret);
    const stored = storedAt(this.#store, place);
    if (stored === undefined || outer.map(originOf).includes(originOf(place))) return this.#fail();
    const chain = [...outer, place];
    const layer = chain.map(({ secret }) => this.#layerOf(secret)).findLast(Boolean) ?? "";
    const uses = [...this.#definition.uses, ...definitionOf(this.#store, layer).uses];
    return stored.replaceAll(references, (_, name: string, key?: string, filter?: string) => {
      const target = name.startsWith("./")
        ? this.#relative(place.secret, name.slice(2), key)
        : { secret: name, key };
      if (this.#layerOf(target.secret) === undefined && !uses.includes(target.secret)) {
        this.causes.add("outside");
      }
      const value = this.#value(target, chain);
      return filter === undefined ? value : encodeURIComponent(value);
    });
  }

  #relative(from: string, name: string, key: string | undefined): Place {
    const beside = folderOf(from) + name;
    if (this.causes.has("undefined") || this.#layerOf(from) === undefined) {
      return { secret: beside, key };
    }
    const variable = this.#store.has(beside) ? undefined : this.#winner(name);
    if (variable !== undefined) return variable;
    const others = this.#folders.map((folder) => folder + name);
    const secret = [...others, beside].findLast((each) => this.#store.has(each)) ?? beside;
    if (storedAt(this.#store, { secret, key }) === undefined) return { secret, key };
    const layer = this.#layerOf(secret) ?? "";
    const winner = this.#winner(variableName(secret.slice(layer.length), key));
    return winner === undefined || winner.folder === layer ? { secret, key } : winner;
  }
}
