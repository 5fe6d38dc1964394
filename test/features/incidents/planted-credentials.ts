// Variables of usual forms with planted credentials. The oracle parses nothing: a value is exposed
// if it contains a planted credential that was in a value which someone has read.
import { hash } from "node:crypto";
import type { DevNode } from "../../cli/dev-node.ts";

type Form = (password: string, host: string) => string;

/** Replacing the credential in one of these makes it clear. */
const parsed: Readonly<Record<string, Form>> = {
  BARE: (password) => password,
  URL: (password, host) =>
    `postgres://app:${password}@${host}/shop?sslkey=/run/tls/client.key&sslrootcert=authority.pem`,
  CELERY: (password, host) => `rediss://:${password}@${host}/1?ssl_cert_reqs=CERT_REQUIRED`,
  JDBC: (password, host) =>
    `jdbc:mysql://${host}/shop?useLegacyDatetimeCode=false&password=${password}&trustCertificateKeyStoreType=PKCS12`,
  NET: (password, host) =>
    `Server=${host};Database=orders2024main;Password=${password};MultipleActiveResultSets=true;Authentication=ActiveDirectoryPassword`,
  ODBC: (password, host) => `PWD=${password};UID=application;SERVER=${host}`,
  BUS: (password, host) =>
    `Endpoint=sb://${host}/;SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=${password}`,
  KEYWORDS: (password, host) => `host=${host} password=${password} passfile=/home/app/.pgpass`,
  GO: (password, host) => `app:${password}@tcp(${host})/shop?allowCleartextPasswords=1`,
  COMMAS: (password, host) => `${host}:6380,password=${password},abortConnect=False`,
  KAFKA: (password, host) => `a.ScramLoginModule required user="${host}" password="${password}";`,
  THIN: (password, host) => `jdbc:oracle:thin:orders/${password}@//${host}:1521/main`,
  ACCOUNT: (password, host) =>
    JSON.stringify({
      type: "authorized_user",
      tenantId: "0f8fad5b-d9cb-469f-a165-70867728950e",
      clientSecret: password,
      tokenUrl: "https://localhost/oauth/token",
      host,
    }),
  FILE: (password, host) => `DB_HOST=${host}\nTLS_KEY=/run/tls/server.key\nDB_PASS=${password}\n`,
  LINKED: (password, host) => `{{holdfast:./APP_NAME}}:${password}@tcp(${host})/shop`,
  JOINED: (password) => `{{holdfast:./APP_NAME}}+${password}`,
};
const unparsed: Readonly<Record<string, Form>> = {
  PAIR: (password, host) => `${host}:${password}`,
  PGPASS: (password, host) => `${host}:5432:shop:application:${password}`,
  NETRC: (password, host) => `machine ${host} login application password ${password}`,
  NESTED: (password, host) => JSON.stringify({ upstream: `${host}|application|${password}` }),
};
const forms = Object.entries({ ...parsed, ...unparsed });

interface Planted {
  readonly form: Form;
  readonly password: string;
}

export class Plantation {
  readonly #current = new Map<string, Planted>();
  readonly #known = new Set<string>();
  readonly #read = new Set<string>();
  #draws = 0;
  node: DevNode;

  constructor(node: DevNode) {
    this.node = node;
  }

  async plant(folder: string): Promise<void> {
    await this.node.holdfast(`set --plain APP_NAME=shop -e ${folder}`);
    for (const [name, form] of forms) {
      for (const copy of [1, 2]) await this.#put(`${folder}${name}_${copy}`, this.#fresh(form));
    }
  }

  async promote(from: string, to: string): Promise<void> {
    await this.node.holdfast(`promote ${from} ${to} --yes`);
    for (const [name, each] of this.#under(from)) this.#current.set(name.replace(from, to), each);
  }

  noteRead(folder: string): void {
    for (const [name, { password }] of this.#under(folder)) {
      this.#known.add(password);
      this.#read.add(name);
    }
  }

  /** Edits the host of each variable, and gives some another's credential or a new one. */
  async change(folder: string): Promise<void> {
    for (const [name, own] of this.#under(folder)) {
      const { password } = this.#pick([...this.#current.values()]);
      await this.#put(name, this.#pick([own, own, { ...own, password }, this.#fresh(own.form)]));
    }
  }

  async rotate(): Promise<void> {
    for (const [name, { form, password }] of this.#under("")) {
      if (this.#known.has(password)) await this.#put(name, this.#fresh(form));
    }
  }

  /** What is wrong with a report that lists these secrets. */
  faultsIn(listed: readonly string[]): string[] {
    return this.#under("").flatMap(([name, { form, password }]) => {
      if (this.#known.has(password)) return listed.includes(name) ? [] : [`${name} is clear`];
      const mayBeDoubted = this.#read.has(name) && Object.values(unparsed).includes(form);
      return listed.includes(name) && !mayBeDoubted ? [`${name} is listed`] : [];
    });
  }

  #under(folder: string): [string, Planted][] {
    return [...this.#current].filter(([name]) => name.startsWith(folder));
  }

  async #put(name: string, planted: Planted): Promise<void> {
    const secretString = planted.form(planted.password, `127.0.0.${this.#draw().readUInt8()}`);
    const { client } = this.node;
    if (this.#current.has(name)) await client.putSecretValue({ secretId: name, secretString });
    else await client.createSecret({ name, secretString });
    this.#current.set(name, planted);
  }

  #fresh(form: Form): Planted {
    const half = (): string => this.#draw().toString("base64").replaceAll(/\W/g, "").slice(0, 5);
    return { form, password: `${half()}4k${this.#pick(["", "!", "*"])}${half()}7q` };
  }

  #draw(): Buffer {
    return hash("sha256", `${process.env["SEED"] ?? 1} ${(this.#draws += 1)}`, "buffer");
  }

  #pick<Each>(choices: readonly Each[]): Each {
    return choices[this.#draw().readUInt32BE() % choices.length] as Each;
  }
}
