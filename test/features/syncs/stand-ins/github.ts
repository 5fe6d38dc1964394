// GitHub's API for the Actions secrets and variables of acme's repositories. It enforces GitHub's
// limits, and opens the sealed boxes with another build of libsodium than the product's.
//
// A secondary rate limit can be a 403 with only a message, and an environment's name may contain
// any character, which is URL-encoded (github/docs, "Troubleshooting the REST API").
import { createRequire } from "node:module";
import nacl from "tweetnacl";
import { Allowance, type Request, type Response, type StandIn } from "./stand-in.ts";

const sodium = createRequire(import.meta.url)("sodium-native") as {
  crypto_box_SEALBYTES: number;
  crypto_box_seal_open(into: Buffer, box: Buffer, ...keyPair: Uint8Array[]): boolean;
};
const { publicKey, secretKey } = nacl.box.keyPair.fromSecretKey(Buffer.alloc(32, 1));
const route =
  /^(?:\/api\/v3)?\/repos\/acme\/([^/]+)(?:\/(?:actions|environments\/([^/]+))\/(secrets|variables)(?:\/([^/]+))?)?$/;

interface Item {
  readonly name: string;
  readonly value: string;
  readonly created_at: string;
  readonly updated_at: string;
}

type Store = Map<string, Item>;

function failure(status: number, message: string): Response {
  return { status, json: { message } };
}

export const secondaryLimit = failure(403, "You have exceeded a secondary rate limit.");
export const lackOfPermission = failure(403, "Resource not accessible by personal access token");

export class GitHubStandIn implements StandIn {
  readonly destination = "github:acme/shop/production";
  credential = "github_pat_of_the_test";
  /** The value of the header that reports the token's expiry. */
  expiry: string | undefined;
  repositoryId = 34;
  /** The other fields that GitHub's description requires of a repository. */
  repository: { owner?: object; [field: string]: unknown } = {};
  readonly #stores = new Map<string, Store>();
  readonly #now: () => number;
  readonly #points = new Allowance(900);
  readonly #writes = new Allowance(80);
  readonly #hourly = new Allowance(5_000, 3_600_000);

  constructor(now = Date.now) {
    this.#now = now;
  }

  /** `place` is a repository, or a repository and an environment. */
  values(place = "shop/production"): ReadonlyMap<string, string> {
    const secrets = this.#store(place, "secrets").values();
    return new Map(Array.from(secrets, ({ name, value }) => [name, value]));
  }

  edit(name: string, value: string | undefined, place = "shop/production"): void {
    const secrets = this.#store(place, "secrets");
    if (value === undefined) secrets.delete(name);
    else this.#put(secrets, name, value);
  }

  ledger(place = "shop/production"): string | undefined {
    return this.#store(place, "variables").get("HOLDFAST_SYNC")?.value;
  }

  respond(request: Request): Response {
    const { method, headers } = request;
    if (String(headers["authorization"]).replace(/^(?:Bearer|token) /, "") !== this.credential) {
      return failure(401, "Bad credentials");
    }
    const now = this.#now();
    const isWrite = method !== "GET";
    const isAllowed =
      this.#hourly.take(now) &&
      this.#points.take(now, isWrite ? 5 : 1) &&
      (!isWrite || this.#writes.take(now));
    if (!isAllowed) {
      return secondaryLimit;
    }
    const expiry = this.expiry && { "github-authentication-token-expiration": this.expiry };
    return { ...this.#route(request), headers: { ...expiry } };
  }

  #route(request: Request): Response {
    const [, repository, environment, kind, name] = route.exec(request.url.pathname) ?? [];
    if (repository === undefined || [repository, environment].includes("absent")) {
      return failure(404, "Not Found");
    }
    if (kind === undefined) {
      const owner = { ...this.repository.owner, login: "acme", id: 12 };
      const names = { name: repository, full_name: `acme/${repository}` };
      return { status: 200, json: { ...this.repository, ...names, id: this.repositoryId, owner } };
    }
    const place = environment ? `${repository}/${decodeURIComponent(environment)}` : repository;
    const store = this.#store(place, kind);
    if (name === undefined && request.method === "GET") return this.#list(request, store, kind);
    if (name !== undefined && request.method === "DELETE") {
      return store.delete(name.toUpperCase()) ? { status: 204 } : failure(404, "Not Found");
    }
    return kind === "secrets"
      ? this.#secret(request, store, name ?? "")
      : this.#variable(request, store, name);
  }

  #list({ url: { searchParams } }: Request, store: Store, kind: string): Response {
    const size = Math.min(Number(searchParams.get("per_page") ?? 30), 100);
    const start = (Number(searchParams.get("page") ?? 1) - 1) * size;
    const items = [...store.values()]
      .slice(start, start + size)
      .map((each) => (kind === "secrets" ? { ...each, value: undefined } : each));
    return { status: 200, json: { total_count: store.size, [kind]: items } };
  }

  #secret({ method, body }: Request, store: Store, name: string): Response {
    if (name === "public-key") {
      return { status: 200, json: { key_id: "1", key: Buffer.from(publicKey).toString("base64") } };
    }
    if (method !== "PUT") return failure(404, "Not Found");
    const sent = JSON.parse(body) as { encrypted_value: string; key_id: string };
    const box = Buffer.from(sent.encrypted_value, "base64");
    const value = Buffer.alloc(Math.max(0, box.length - sodium.crypto_box_SEALBYTES));
    const isNew = !store.has(name.toUpperCase());
    const isValid =
      sent.key_id === "1" &&
      sodium.crypto_box_seal_open(value, box, publicKey, secretKey) &&
      /^(?!github_)[a-z_]\w*$/i.test(name) &&
      value.length <= 48 * 1024 &&
      store.size + Number(isNew) <= 100;
    if (!isValid) return failure(422, "Validation Failed");
    this.#put(store, name.toUpperCase(), value.toString());
    return isNew ? { status: 201, json: {} } : { status: 204 };
  }

  #variable({ method, body }: Request, store: Store, named: string | undefined): Response {
    const found = store.get(named ?? "");
    if (named !== undefined && found === undefined) return failure(404, "Not Found");
    if (method === "GET") return { status: 200, json: found };
    const { name = String(named), value } = JSON.parse(body) as { name?: string; value: string };
    if (method === "POST" && store.has(name)) return failure(409, "Already exists");
    if (Buffer.byteLength(value) > 48 * 1024) return failure(422, "Validation Failed");
    this.#put(store, name, value);
    return method === "POST" ? { status: 201, json: {} } : { status: 204 };
  }

  /** GitHub's dates have whole seconds. */
  #put(store: Store, name: string, value: string): void {
    const updated_at = new Date(this.#now()).toISOString().replace(/\.\d+/, "");
    const created_at = store.get(name)?.created_at ?? updated_at;
    store.set(name, { name, value, created_at, updated_at });
  }

  #store(place: string, kind: string): Store {
    const key = `${place.toLowerCase()} ${kind}`;
    const store = this.#stores.get(key) ?? new Map<string, Item>();
    this.#stores.set(key, store);
    return store;
  }
}
