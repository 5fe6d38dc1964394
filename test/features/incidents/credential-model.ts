// A team's folders, and a model that knows which credentials each value holds. The model never
// parses a value: it remembers what it has put into it.
import { hash, randomUUID } from "node:crypto";
import type { HoldfastClient } from "../../../src/client/client.ts";

/** `at` changes everything but the credentials. */
type Shape = (credentials: readonly [string, string], at: number) => string;

const pem = (body: string, end = "\n"): string =>
  [
    "-----BEGIN PRIVATE KEY-----",
    body.slice(0, 9),
    body.slice(9),
    "-----END PRIVATE KEY-----",
  ].join(end);
const url = (password: string, at: number): string =>
  `postgres://app:${password}@db${at}.example.com:5432/shop${at % 2 ? "?sslmode=require" : ""}`;

const ofOne: readonly Shape[] = [
  ([one], at) => one + (at % 2 ? "\n" : ""),
  ([one], at) => url(one, at),
  ([one], at) => `https://api.example.com/v${at}/send?api_key=${one}&retries=${at}`,
  ([one], at) => `Server=db${at};Database=shop;User Id=app;Password=${one};`,
  ([one], at) => `host=db${at} user=app password=${one} sslmode=require`,
  ([one], at) => `Authorization: Bearer ${one}${at % 2 ? "\r\n" : ""}`,
  ([one], at) => pem(one, at % 2 ? "\r\n" : "\n"),
  ([one], at) => JSON.stringify({ username: "app", password: one, port: 5000 + at }, null, at % 3),
];
const ofTwo: readonly Shape[] = [
  ([one, other], at) => JSON.stringify({ db: { url: url(one, at) }, keys: [other] }),
  ([one, other], at) => JSON.stringify({ private_key: pem(one), client_secret: other, port: at }),
  ([one, other], at) =>
    `# Shop\nPORT=${3000 + at}\nexport DATABASE_URL="${url(one, at)}"\nKEY=${other}\n`,
  ([one, other], at) =>
    JSON.stringify({ env: `PORT=${3000 + at}\nTOKEN=${one}\nSECRET='${other}'` }),
];

interface Value {
  readonly shape: number;
  readonly credentials: readonly string[];
  /** The secret that it refers to, in place of a credential. */
  readonly target?: string;
}

interface Secret {
  /** The current one is the last. */
  readonly versions: Value[];
  isDeleted: boolean;
}

export class Team {
  readonly folder: string;
  readonly known = new Set<string>();
  readonly #secrets = new Map<string, Secret>();
  readonly #seed: number;
  #draws = 0;
  readonly steps: string[] = [];

  constructor(seed: number) {
    this.#seed = seed;
    this.folder = `team${seed}/`;
  }

  /** The secrets whose current value holds a known credential. A deleted one can be restored. */
  get exposed(): string[] {
    const holders = [...this.#secrets].filter(([, { versions }]) =>
      versions.at(-1)?.credentials.some((each) => this.known.has(each)),
    );
    return holders.map(([name]) => name).sort();
  }

  /** Every stored version. */
  steal(): void {
    this.known.clear();
    for (const { versions } of this.#secrets.values()) {
      for (const each of versions) this.#learn(each);
    }
  }

  /** One random step. Without a `leaver`, nobody learns anything. */
  async step(
    client: HoldfastClient,
    { leaver, purges }: { leaver?: HoldfastClient; purges: boolean },
  ) {
    const name = this.#pick(["dev/a", "dev/b", "dev/c", "prod/a", "prod/b", "prod/c"]);
    const secretId = this.folder + name;
    const secret = this.#secrets.get(secretId);
    const [current = this.#fresh(), earlier] = secret?.versions.toReversed() ?? [];
    const [sourceId, copied] = this.#other(secretId);
    const write = (value: Value, as = client) => this.#write(as, secretId, value);
    const steps: Record<string, false | undefined | (() => Promise<unknown>)> = secret?.isDeleted
      ? { restore: () => client.restoreSecret({ secretId }).then(() => (secret.isDeleted = false)) }
      : {
          replace: () => write(this.#fresh()),
          promote: () => write(copied ?? current),
          reuse: copied && !copied.target && (() => write(this.#fresh(copied.credentials[0]))),
          refer:
            sourceId !== undefined &&
            (() => write({ shape: 0, credentials: [], target: sourceId })),
          "edit a neighbour": secret && (() => write(current)),
          "replace one":
            secret && !current.target && (() => write(this.#fresh(current.credentials[1]))),
          undo: earlier && (() => write(earlier)),
          delete:
            secret &&
            (() => client.deleteSecret({ secretId }).then(() => (secret.isDeleted = true))),
          recreate:
            secret &&
            purges &&
            (() => this.#recreate(client, secretId, this.#pick([current, this.#fresh()]))),
          "the leaver writes": leaver && (() => write(this.#learn(this.#fresh()), leaver)),
          "the leaver reads":
            leaver &&
            secret &&
            (() => leaver.getSecretValue({ secretId }).then(() => this.#learn(current))),
        };
    const [what, step] = this.#pick(Object.entries(steps).filter(([, each]) => each));
    this.steps.push(`${what} ${name}`);
    if (step) await step();
  }

  /** Gives each secret that the model finds exposed a new credential, as a team would. */
  async replaceExposed(client: HoldfastClient): Promise<void> {
    for (const secretId of this.exposed) {
      const secret = this.#secrets.get(secretId);
      if (secret?.isDeleted) {
        await client.restoreSecret({ secretId }).then(() => (secret.isDeleted = false));
      }
      await this.#write(client, secretId, this.#fresh());
    }
  }

  /** The name and the current value of any other secret. */
  #other(name: string): [string?, (Value | undefined)?] {
    const others = [...this.#secrets].filter(([each]) => each !== name);
    if (others.length === 0) return [];
    const [other, { versions }] = this.#pick(others);
    return [other, versions.at(-1)];
  }

  #learn(value: Value): Value {
    for (const each of value.credentials) this.known.add(each);
    return value;
  }

  async #recreate(client: HoldfastClient, secretId: string, value: Value): Promise<void> {
    await client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
    this.#secrets.delete(secretId);
    await this.#write(client, secretId, value);
  }

  async #write(client: HoldfastClient, name: string, value: Value): Promise<void> {
    const [one = "", other = ""] = value.credentials;
    const secretString = value.target
      ? `{{holdfast:${value.target}}}`
      : [...ofOne, ...ofTwo][value.shape]?.([one, other], this.#below(100));
    const request = { secretString, clientRequestToken: randomUUID() };
    const secret = this.#secrets.get(name) ?? { versions: [], isDeleted: false };
    if (secret.versions.length === 0) await client.createSecret({ name, ...request });
    else await client.putSecretValue({ secretId: name, ...request });
    secret.versions.push(value);
    this.#secrets.set(name, secret);
  }

  #fresh(kept?: string): Value {
    const credential = (): string =>
      `k9${hash("sha256", this.#draw(), "base64").replaceAll(/\W/g, "").slice(0, 22)}`;
    const shape = this.#below(ofOne.length + ofTwo.length);
    const first = kept ?? credential();
    return { shape, credentials: shape < ofOne.length ? [first] : [first, credential()] };
  }

  #draw(): string {
    return hash("sha256", `${this.#seed} ${(this.#draws += 1)}`);
  }

  #below(limit: number): number {
    return Number.parseInt(this.#draw().slice(0, 8), 16) % limit;
  }

  #pick<Each>(choices: readonly Each[]): Each {
    return choices[this.#below(choices.length)] as Each;
  }
}
