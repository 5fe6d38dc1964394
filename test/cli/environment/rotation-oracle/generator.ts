// Random applications whose logins all have the same password.
import assert from "node:assert/strict";
import { Random } from "../../../nemesis/random.ts";
import type { Engine, Fields, Part } from "./drivers.ts";
import { forms, literalVariables, variablesIn, type Form, type Variables } from "./forms.ts";
import type { Servers } from "./servers.ts";

export interface Login {
  readonly form: Form;
  readonly stem: string;
}

export interface Application {
  /** The set-up runs in its environment `prod/`. */
  readonly prefix: string;
  readonly password: string;
  readonly secrets: ReadonlyMap<string, string>;
  /** The set-up is given the first. Each is tried in every environment that has its variables. */
  readonly logins: readonly [Login, ...Login[]];
  readonly alternates: boolean;
}

const ordinaryPassword = "Tr0ub4dor-and-3-horses";

/** Only a loopback address follows an `@`, in case a parser takes it for the host. */
export const awkwardPasswords = [
  "shop",
  "s3cret",
  "two words and more",
  "semi;colon=equals",
  'it\'s "quoted" twice',
  "back\\slash$&-$1-long",
  "percent%41%zz+plus",
  "plus+and%2Fslash",
  "amp&user=reports",
  "colon:at@127.0.0.1",
  "slash/query?hash#",
  "(brackets)[and]{braces}",
  "dollar$star*comma,!",
];

function fieldsAt(servers: Servers, form: Form, password: string): Fields {
  const { engine, templates } = form;
  return {
    host: "127.0.0.1",
    port: servers[engine][0].port,
    user: Object.values(templates).join().includes("<user>") ? "shop" : "default",
    password,
    database: engine === "redis" ? "1" : "shop",
  };
}

/** One login, as a quick start writes it. */
export function simpleApplication(servers: Servers, form: Form): Application {
  const at = forms.indexOf(form);
  const [prefix, password] = [`simple${at}/`, ordinaryPassword];
  const fields = fieldsAt(servers, form, password);
  const variables = { ...literalVariables(form, form.stem, fields), ".environment": "{}" };
  return {
    prefix,
    password,
    secrets: new Map(
      Object.entries(variables).map(([name, text]) => [`${prefix}prod/${name}`, text]),
    ),
    logins: [{ form, stem: form.stem }],
    alternates: fields.user !== "default" && at % 2 === 0,
  };
}

export function engineOfSeed(seed: number): Engine {
  if (seed % 6 === 0) return "redis";
  return seed % 2 === 0 ? "mariadb" : "postgres";
}

export class RandomApplication extends Random implements Application {
  readonly prefix: string;
  readonly password = this.isTrue(0.4) ? ordinaryPassword : this.#pick(awkwardPasswords);
  readonly secrets = new Map<string, string>();
  readonly logins: [Login, ...Login[]];
  readonly alternates = this.isTrue(0.5);
  readonly #engine: Engine;
  readonly #fields: Fields;
  readonly #secondPort: string;
  /** The variables of `prod/` that hold one part of the first login. */
  readonly #holders = new Map<Part, string>();

  constructor(servers: Servers, seed: number) {
    super(seed);
    const form = this.#pick(this.#formsOf(engineOfSeed(seed)));
    this.prefix = `app${seed}/`;
    this.logins = [{ form, stem: form.stem }];
    this.#engine = form.engine;
    this.#fields = fieldsAt(servers, form, this.password);
    this.#secondPort = servers[form.engine][1].port;
    this.#put("shared/", { APP_NAME: "shop" });
    this.#put("prod/", { APP_URL: "https://127.0.0.1/shop?user=shop" });
    this.#write("prod/", this.logins[0], this.#fields);
    for (const stem of ["ANALYTICS_", "WORKER_"]) if (this.isTrue(0.5)) this.#add("prod/", stem);
    if (this.isTrue(0.08)) this.#add("shared/", "COMMON_");
    this.#define("prod/", ["shared/"]);
    if (this.isTrue(0.4)) this.#addPreview();
    if (this.isTrue(0.3)) this.#addJobs();
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] ?? assert.fail("nothing to pick");
  }

  /** MariaDB's JDBC URL has no way to write an `&`. */
  #formsOf(engine: Engine): Form[] {
    return forms
      .filter((form) => form.engine === engine)
      .filter(({ name }) => name !== "JDBC (mariadb)" || !this.password.includes("&"));
  }

  #put(folder: string, variables: Variables): void {
    for (const [name, value] of Object.entries(variables)) {
      this.secrets.set(this.prefix + folder + name, value);
    }
  }

  /** The definition names each outside secret that the references reach. */
  #define(folder: string, included: readonly string[]): void {
    const include = included.map((each) => this.prefix + each);
    const isInside = (name: string): boolean =>
      [...include, this.prefix + folder].some((each) => name.startsWith(each));
    const uses = new Set([...this.secrets.keys()].filter(isInside));
    for (const name of uses) {
      for (const [, target = ""] of this.secrets.get(name)?.matchAll(/holdfast:([^#|}]+)/g) ?? []) {
        const used = target.replace("./", name.replace(/[^/]+$/, ""));
        if (this.secrets.has(used)) uses.add(used);
      }
    }
    const definition = { include, uses: [...uses].filter((name) => !isInside(name)) };
    this.#put(folder, { ".environment": JSON.stringify(definition) });
  }

  /** An environment that includes `prod/`, and may override a part of its login. */
  #addPreview(): void {
    const others = { port: this.#secondPort, user: "reports", password: this.password };
    const part = this.one(["port", "port", "user", "password"] as const);
    const holder = this.#holders.get(part);
    if (holder !== undefined && this.isTrue(0.6)) this.#put("preview/", { [holder]: others[part] });
    if (this.isTrue(0.4)) this.#add("preview/", "PREVIEW_");
    this.#define("preview/", ["shared/", "prod/"]);
  }

  /** An environment that uses the login's variables, or has a login of its own. */
  #addJobs(): void {
    const [{ form, stem }] = this.logins;
    if (this.isTrue(0.6)) this.#add("jobs/", "JOB_");
    else {
      for (const name of Object.keys(form.templates).map((ending) => stem + ending)) {
        this.#put("jobs/", { [name]: `{{holdfast:${this.prefix}prod/${name}}}` });
      }
    }
    this.#define("jobs/", []);
  }

  #add(folder: string, stem: string): void {
    const login = { form: this.#pick(this.#formsOf(this.#engine)), stem };
    const difference = this.one<Partial<Fields>>([
      {},
      {},
      { database: this.#engine === "redis" ? "2" : "reports" },
      { port: this.#secondPort },
      { port: this.#secondPort },
      { user: "reports" },
      { host: "localhost" },
    ]);
    this.logins.push(login);
    this.#write(folder, login, { ...this.#fields, ...difference });
  }

  #write(folder: string, login: Login, fields: Fields): void {
    const { form, stem } = login;
    const share = this.one([0, 0, 0.3, 0.8]);
    const variables = variablesIn(form, stem, (part, encode, variable) => {
      const value = fields[part];
      if (login === this.logins[0] && form.templates[variable.slice(stem.length)] === `<${part}>`) {
        this.#holders.set(part, variable);
        if (this.isTrue(0.7)) return value;
      }
      const needsFilter = encode(value) !== value;
      const isUrl = encode === encodeURIComponent;
      if (!this.isTrue(share) || (needsFilter && !isUrl)) return encode(value);
      const filter = needsFilter || (isUrl && this.isTrue(0.5)) ? "|url" : "";
      return `{{holdfast:${this.#target(folder, login, part, value)}${filter}}}`;
    });
    this.#put(folder, variables);
  }

  /** Finds or creates something with this value to refer to. */
  #target(folder: string, login: Login, part: Part, value: string): string {
    const isFirst = login === this.logins[0];
    const holder = this.#holders.get(part);
    if (!isFirst && holder !== undefined && value === this.#fields[part]) {
      return (folder === "jobs/" ? `${this.prefix}prod/` : "./") + holder;
    }
    const word = part.toUpperCase();
    const isSibling = !(word in login.form.templates) && this.isTrue(0.5);
    const name = isSibling ? login.stem + word : `${word}_OF_${login.stem}APP`;
    if (this.isTrue(0.1)) {
      this.#put("vendor/", { [name]: JSON.stringify({ [part]: value }) });
      return `${this.prefix}vendor/${name}#${part}`;
    }
    const home = folder === "prod/" && this.isTrue(0.1) ? "shared/" : folder;
    this.#put(home, { [name]: value });
    if (isFirst && home === folder) this.#holders.set(part, name);
    return `./${name}`;
  }
}
