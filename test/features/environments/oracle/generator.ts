// Random applications. They have few names, so that variables often hide and refer to each other.
import assert from "node:assert/strict";
import { Random } from "../../../nemesis/random.ts";
import { definedFolders, definitionOf, Reading, type Rights, type Store } from "./model.ts";

export const variableNames = ["HOST", "URL", "DB_HOST", "DB_PASSWORD", "API_KEY", "TOKEN"];
const secretNames = [...variableNames, "db", "db", "api-key", "FLAGS", "log_level"];
const targets = [...variableNames, "db#host", "db#password", "db#TOKEN", "api-key"];

export function brokenIn(store: Store): string[] {
  return definedFolders(store).filter((folder) => new Reading(store, folder).causes.size > 0);
}

export class Generator extends Random {
  readonly app: string;
  /** The first never has a definition, and the last lies inside the second. */
  readonly folders: readonly string[];
  readonly outside: readonly string[];
  #count = 0;

  constructor(seed: number, app = `app${seed}/`) {
    super(seed);
    this.app = app;
    this.folders = ["shared/", "dev/", "prod/", "preview/", "dev/PR/"].map((f) => this.app + f);
    this.outside = ["vendor/mail", "vendor/KEY"].map((name) => this.app + name);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] ?? assert.fail("nothing to pick");
  }

  /** In random order. */
  some<Item>(items: readonly Item[], share: number): Item[] {
    const chosen: Item[] = [];
    for (const item of items) {
      if (this.isTrue(share)) chosen.splice(this.below(chosen.length + 1), 0, item);
    }
    return chosen;
  }

  /** No two are equal, so a wrong value shows where it came from. */
  word(): string {
    return `v${++this.#count}${this.pick(["", "", "/é", " $x"])}`;
  }

  value(): string {
    if (this.isTrue(0.5)) return this.isTrue(0.1) ? "" : this.word();
    const target = this.isTrue(0.7)
      ? `./${this.pick(targets)}`
      : this.pick([...this.outside, this.pick(this.folders) + this.pick(targets)]);
    const reference = `{{holdfast:${target}${this.isTrue(0.15) ? " | url" : ""}}}`;
    return this.isTrue(0.2) ? reference : `${this.word()}<${reference}>`;
  }

  secret(): [name: string, value: string] {
    const folder = this.pick(this.folders);
    const name = this.pick(folder.endsWith("/PR/") ? variableNames : secretNames);
    if (this.isTrue(0.03)) return [`${folder}NODE_OPTIONS`, "--no-warnings"];
    if (name === "api-key") return [folder + name, this.value() || this.word()];
    if (name === "db" || name === "FLAGS") {
      const keys = ["host", ...this.some(["password", "TOKEN"], 0.7)];
      const fields = keys.map((key) => [key, this.isTrue(0.5) ? this.word() : this.value()]);
      return [folder + name, JSON.stringify(Object.fromEntries(fields))];
    }
    const value = this.value();
    const isWrapped = value === "" || name === "log_level";
    return [folder + name, isWrapped ? JSON.stringify({ [name]: value }) : value];
  }

  definition(folder: string): [name: string, value: string] {
    const include = this.some(this.folders.slice(0, this.folders.indexOf(folder)), 0.7);
    const [uses, allow] = [this.some(this.outside, 0.5), this.some(["NODE_OPTIONS"], 0.5)];
    return [`${folder}.environment`, JSON.stringify({ include, uses, allow })];
  }

  /** Every environment in it resolves. In a project of version 2, `./` needs the same folder. */
  store(reach: "any folder" | "same folder" = "any folder"): Store {
    let store: Store = new Map([
      ...[...this.outside, `${this.app}shared/HOST`].map((name) => [name, this.word()] as const),
      ...this.folders.slice(1, this.between(4, 5)).map((folder) => this.definition(folder)),
    ]);
    for (let attempt = 0; attempt < 40; attempt++) {
      const [name, value] = this.secret();
      const larger = new Map(store).set(name, value);
      const isBeside = [...value.matchAll(/:\.\/([\w-]+)/g)].every(([, target = ""]) =>
        larger.has(name.replace(/[^/]+$/, target)),
      );
      if (reach === "same folder" && !isBeside) continue;
      if (brokenIn(larger).length === 0) store = larger;
    }
    return store;
  }

  /** Another value for an existing secret, which may have other keys and references. */
  otherValue(name: string): string {
    const value = this.value() || this.word();
    const key = this.pick(["host", "password", "TOKEN"]);
    return name.endsWith("/db") ? JSON.stringify({ [key]: value }) : value;
  }

  /** These rights just suffice to read `folder`, so a new source locks their holder out. */
  leastRights(store: Store, folder: string): Rights {
    const { sources } = new Reading(store, folder);
    const others = [...store.keys()].filter(
      (name) => !sources.has(name) && !name.endsWith(".environment"),
    );
    return {
      granted: [
        folder,
        ...definitionOf(store, folder).include,
        ...this.outside.filter((name) => sources.has(name)),
      ],
      denied: this.some(others, 0.1),
    };
  }

  rights(store: Store): Rights {
    const secrets = [...store.keys()].filter((name) => !name.endsWith(".environment"));
    return {
      granted: this.some([...this.folders, ...this.outside], 0.88),
      denied: this.some(secrets, 0.05),
    };
  }
}

/** `SEED=n` runs one seed, and `SEEDS=n` the first n. */
export function seeds(count: number): number[] {
  const { SEED, SEEDS = count } = process.env;
  return SEED === undefined
    ? Array.from({ length: Number(SEEDS) }, (_, at) => at + 1)
    : [Number(SEED)];
}
