// Vercel's API for the environment variables of the team acme's projects. It follows these rules,
// which the SDK's schemas do not show:
//
// - A name that a framework sends to the browser cannot be sensitive (Vercel's CLI 59.25.4). The
//   status 400 is an assumption.
// - A sensitive variable never becomes readable (vercel/vercel#17514). Whether PATCH can make one
//   sensitive is unknown, so `patchesType` chooses.
// - A team's policy can store each new variable as sensitive (terraform-provider-vercel#185).
// - A branch's variable overrides the project's, which overrides a linked shared one (Vercel's
//   docs).
// - The codes of errors are those in Vercel's OpenAPI description.
import { Allowance, type Request, type Response, type StandIn } from "./stand-in.ts";

export interface Row {
  readonly id: string;
  readonly key: string;
  readonly value: string;
  readonly type: string;
  readonly target: readonly string[];
  readonly gitBranch?: string;
  readonly comment?: string;
  readonly configurationId?: string;
  readonly createdAt: number;
  readonly updatedAt: number;
}

type NewRow = Omit<Row, "id" | "createdAt" | "updatedAt">;

const route = /^\/(v9|v10)\/projects\/(?:prj_)?([^/]+)(\/env)?(?:\/([^/]+))?$/;
const ledgerName = "HOLDFAST_SYNC";
const publicName =
  /^(?:(?:NEXT_|NUXT_|EXPO_)?PUBLIC|(?:VUE|REACT|NG)_APP|GATSBY|GRIDSOME|STORYBOOK|VITE|REDWOOD_ENV)_/;

function failure(status: number, code: string): Response {
  return { status, json: { error: { code, message: code } } };
}

/** Only a plain value is returned as it is. */
function toShown(row: Row): Row {
  const hidden = row.type === "sensitive" ? "" : "ciphertext";
  return row.type === "plain" ? row : { ...row, value: hidden };
}

export class VercelStandIn implements StandIn {
  readonly destination = "vercel:acme/shop/production";
  credential = "vcp_of_the_test";
  /** What a list has beside `envs`. */
  listEnd: object = { hiddenProductionEnvCount: 0 };
  /** The other fields that the SDK requires of a project. */
  project: object = {};
  storesAllAsSensitive = false;
  patchesType = true;
  /** The names of the team's shared variables, which are linked to every project and target. */
  readonly shared: string[] = [];
  readonly #projects = new Map<string, Row[]>();
  readonly #now: () => number;
  readonly #allowances = new Map(
    Object.entries({ POST: 120, PATCH: 120, DELETE: 60, GET: 500 }).map(([method, limit]) => [
      method,
      new Allowance(limit),
    ]),
  );
  #serial = 0;

  constructor(now = Date.now) {
    this.#now = now;
  }

  rows(project = "shop"): Row[] {
    const rows = this.#projects.get(project) ?? [];
    this.#projects.set(project, rows);
    return rows;
  }

  add(row: NewRow, project = "shop"): Row {
    const times = { createdAt: this.#now(), updatedAt: this.#now() };
    const added = { ...row, ...times, id: `env${(this.#serial += 1)}` };
    this.rows(project).push(added);
    return added;
  }

  values(project = "shop", target = "production"): ReadonlyMap<string, string> {
    const rows = this.rows(project).filter((it) => it.target.includes(target) && !it.gitBranch);
    return new Map(rows.filter(({ key }) => key !== ledgerName).map((r) => [r.key, r.value]));
  }

  edit(key: string, value: string | undefined): void {
    const rows = this.rows();
    const row = rows.find((each) => each.key === key && each.target.includes("production"));
    const edited = row && value !== undefined ? [{ ...row, value, updatedAt: this.#now() }] : [];
    if (row !== undefined) rows.splice(rows.indexOf(row), 1, ...edited);
    else if (value !== undefined) this.add({ key, value, type: "plain", target: ["production"] });
  }

  row(name: string): Row | undefined {
    return this.rows().find(({ key }) => key === name);
  }

  /** Only a region below feature level 20 writes this variable. */
  ledger(): string | undefined {
    return this.row(ledgerName)?.value;
  }

  respond({ method, url, headers, body }: Request): Response {
    if (headers["authorization"] !== `Bearer ${this.credential}`) {
      return {
        status: 403,
        json: { error: { code: "forbidden", message: "", invalidToken: true } },
      };
    }
    if (this.#allowances.get(method)?.take(this.#now()) !== true) {
      const limit = { reset: Math.ceil(this.#now() / 1_000) + 60 };
      return { status: 429, json: { error: { code: "rate_limited", message: "", limit } } };
    }
    return url.pathname === "/v1/env" ? this.#listShared() : this.#route({ method, url, body });
  }

  #listShared(): Response {
    const linked = this.shared.map((key) => ({
      id: `env_${key}`,
      key,
      target: ["production", "preview", "development"],
      projectId: ["prj_shop"],
      created: new Date(0).toISOString(),
      decrypted: false,
      securityIssues: [],
    }));
    const pagination = { count: linked.length, next: null, prev: null };
    // oxlint-disable-next-line id-denylist -- Vercel's name
    return { status: 200, json: { data: linked, pagination } };
  }

  #route({ method, url, body }: Omit<Request, "headers">): Response {
    const [, version, project, env, id] = route.exec(url.pathname) ?? [];
    const isOfTeam = ["?teamId=team_acme", "?slug=acme"].includes(url.search);
    if (project === undefined || project === "absent" || !isOfTeam) {
      return failure(404, "not_found");
    }
    if (version !== (env && !id ? "v10" : "v9")) return failure(404, "not_found");
    const rows = this.rows(project);
    if (env === undefined) {
      const ids = { id: `prj_${project}`, accountId: "team_acme" };
      return { status: 200, json: { ...this.project, ...ids, name: project } };
    }
    if (method === "GET") {
      const envs = rows.map((each) => ({ ...toShown(each), securityIssues: [] }));
      return { status: 200, json: { envs, ...this.listEnd } };
    }
    if (method === "POST") return this.#create(project, JSON.parse(body) as NewRow);
    const row = rows.find((each) => each.id === id);
    if (row === undefined) return failure(404, "not_found");
    if (method === "DELETE") {
      rows.splice(rows.indexOf(row), 1);
      return { status: 200, json: toShown(row) };
    }
    return this.#edit(rows, row, JSON.parse(body) as NewRow);
  }

  #edit(rows: Row[], row: Row, fields: NewRow): Response {
    const wanted = { ...row, ...fields, updatedAt: this.#now() };
    const isRevealed = row.type === "sensitive" && wanted.type !== "sensitive";
    const fault = isRevealed ? "BAD_REQUEST" : findFault(rows, wanted, row);
    if (fault !== undefined) return failure(400, fault);
    const edited = this.patchesType ? wanted : { ...wanted, type: row.type };
    rows[rows.indexOf(row)] = edited;
    return { status: 200, json: toShown(edited) };
  }

  /** Vercel reports a conflict in a successful response. */
  #create(project: string, row: NewRow): Response {
    const rows = this.rows(project);
    const fault = findFault(rows, row);
    if (fault !== undefined) return failure(400, fault);
    const isTaken = rows.some(
      ({ key, target, gitBranch }) =>
        key === row.key && !gitBranch && target.some((each) => row.target.includes(each)),
    );
    const failed = [{ error: { code: "ENV_CONFLICT", message: "It exists", value: row.value } }];
    if (isTaken) return { status: 201, json: { failed } };
    const isHidden = this.storesAllAsSensitive && !publicName.test(row.key);
    const added = this.add(isHidden ? { ...row, type: "sensitive" } : row, project);
    return { status: 201, json: { created: toShown(added), failed: [] } };
  }
}

function findFault(rows: readonly Row[], row: NewRow, replaced?: Row): string | undefined {
  const all = rows.filter((each) => each !== replaced && each.target[0] === row.target[0]);
  const text = [...all, row].map(({ key, value }) => key + value).join("");
  const mustBeReadable = row.target.includes("development") || publicName.test(row.key);
  const faults = {
    KEY_RESERVED: ["TZ", "NOW_REGION"].includes(row.key),
    KEY_INVALID_CHARACTERS: !/^[a-z_]\w{0,255}$/i.test(row.key),
    BAD_REQUEST: (row.comment?.length ?? 0) > 500 || (row.type === "sensitive" && mustBeReadable),
    MAX_ENVS_EXCEEDED: all.length >= 1_000,
    VALUE_INVALID_LENGTH: Buffer.byteLength(text) > 64 * 1024,
  };
  return Object.entries(faults).find(([, applies]) => applies)?.[0];
}
