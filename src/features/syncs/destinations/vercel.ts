// The environment variables of one target of a Vercel project. vercel-ledger.ts has the format in
// which their comments record what the sync has written.
import { z } from "zod";
import { SyncError, type KnownError, type Request } from "../requests/connection.ts";
import { listNames } from "../shared/words.ts";
import { formatLedger, isSameWriter, toStamp, type Ledger } from "./ledger.ts";
import {
  countNames,
  ledgerName,
  parseToken,
  type Copy,
  type Entry,
  type Observation,
  type DestinationKind,
  type OfVariables,
  type Target,
} from "./destination.ts";
import { formatComment, isMarked, parseComment, readLedger } from "./vercel-ledger.ts";

const usualUrl = "https://api.vercel.com";
const maxVariables = 1_000;
const maxBytes = 64 * 1024;
const maxEdgeBytes = 5 * 1024;
const reserved =
  /^(?:AWS_(?:SECRET_KEY|EXECUTION_ENV|LAMBDA_(?:LOG_(?:GROUP|STREAM)_NAME|FUNCTION_(?:NAME|MEMORY_SIZE|VERSION)))|NOW_REGION|TZ|LAMBDA_(?:TASK_ROOT|RUNTIME_DIR)|HOLDFAST_SYNC)$/;
/** A framework sends such a variable to the browser, so Vercel does not let it be sensitive. */
const publicName =
  /^(?:(?:NEXT_|NUXT_|EXPO_)?PUBLIC|(?:VUE|REACT|NG)_APP|GATSBY|GRIDSOME|STORYBOOK|VITE|REDWOOD_ENV)_/;

const id = z.string().regex(/^[\w-]{1,128}$/);
const key = z.string().regex(/^[\w.-]{1,256}$/);
const targets = z.union([z.string(), z.array(z.string())]).optional();
const writtenSchema = z.object({
  type: z.string(),
  createdAt: z.number().optional(),
  updatedAt: z.number().optional(),
});
const rowSchema = writtenSchema.extend({
  id,
  key,
  value: z.string().optional(),
  target: targets,
  gitBranch: z.string().nullish(),
  customEnvironmentIds: z.array(z.string()).optional(),
  configurationId: z.string().nullish(),
  comment: z.string().optional(),
});
const listSchema = z.object({
  envs: z.array(rowSchema),
  pagination: z.object({ next: z.unknown() }).optional(),
  hiddenProductionEnvCount: z.number().optional(),
});
// oxlint-disable-next-line id-denylist -- Vercel's name
const sharedSchema = z.object({ data: z.array(z.object({ key: z.string(), target: targets })) });
const faultSchema = z.object({
  error: z.object({ code: z.string(), invalidToken: z.boolean().optional() }),
});
const creationSchema = z.object({
  created: z.union([writtenSchema, z.array(writtenSchema)]).optional(),
  failed: z.array(z.unknown()),
});

type Row = z.infer<typeof rowSchema>;
type WrittenRow = z.infer<typeof writtenSchema>;

const knownErrors: readonly KnownError[] = [
  [/^invalid_token$/, "credential", "The credential is wrong, or has expired."],
  [/^(?:forbidden|not_authorized)$/, "credential", "The credential lacks a permission."],
  [
    /not_found$/,
    "credential",
    "The project does not exist, or the credential has no access to it.",
  ],
  [
    /^(?:env_(?:conflict|already_exists)|existing_key_and_target)$/,
    "passing",
    "Someone else has created it meanwhile.",
  ],
  [/^(?:key_reserved|reserved_env_variable)$/, "lasting", "Vercel reserves that name."],
  [/^(?:invalid_key|key_invalid_)/, "lasting", "Vercel does not accept that name."],
  [/^max_envs_exceeded$/, "lasting", "The project has too many variables."],
  [/^value_invalid_length$/, "lasting", "The value is too long."],
];

export const vercel: DestinationKind = {
  title: "Vercel",
  forms: "vercel:TEAM/PROJECT/TARGET, where the target is production, preview or development",
  pattern: /^(\w[\w-]{0,99})\/(\w[\w.-]{0,99})\/(production|preview|development)$/,
  accountPattern: /^\w[\w-]{0,99}$/,
  findAccount: ([team]) => team,
  findUsualUrl: () => usualUrl,
  findPlace: ([, , target = ""]) => target,
  ledgerPlace: "the sync's comment on each",
  isLedgerInCopies: true,
  // Each minute, Vercel allows a team 120 creations, 120 updates, 60 deletions and 500 reads.
  rateLimits: Object.entries({ POST: 115, PATCH: 115, DELETE: 58, GET: 480 }).map(
    ([method, count]) => ({ methods: [method], count, windowMs: 62_000 }),
  ),
  knownErrors,
  findErrorCode(json) {
    const { error } = faultSchema.safeParse(json).data ?? {};
    return error?.invalidToken ? "invalid_token" : error?.code.toLowerCase();
  },
  credentialForm: "one access token of Vercel",
  parseCredential: parseToken,
  toStoredName: (name) => name,
  isPublic: (name) => publicName.test(name),
  findProblem,
  warn(copies) {
    const large = copies.filter(({ value }) => Buffer.byteLength(value) > maxEdgeBytes);
    const names = listNames(large.map(({ name }) => name));
    const ofEdge = `Vercel's edge runtime allows 5 KB for a variable, and cannot use ${names}.`;
    return ["At Vercel, only new deployments get a change.", ...(names ? [ofEdge] : [])];
  },
  open: (target) => new Project(target),
};

function findProblem(copies: readonly Copy[], entries: Observation["entries"]): string | undefined {
  let bytes = 0;
  for (const { name, value } of copies) {
    if (reserved.test(name)) return `Vercel reserves the name ${name}.`;
    if (!/^[A-Za-z_]\w{0,255}$/.test(name)) {
      return `Vercel does not accept the name ${name}. A name has only letters, digits and underscores, and begins with no digit.`;
    }
    bytes += name.length + Buffer.byteLength(value);
  }
  if (bytes > maxBytes) {
    const [largest] = copies.toSorted((one, other) => other.value.length - one.value.length);
    return `The variables exceed Vercel's limit of 64 KB in all. The largest is ${largest?.name}.`;
  }
  if (countNames(copies, entries) <= maxVariables) return undefined;
  return `Vercel holds at most ${maxVariables} variables for a target.`;
}

function findStamp({ createdAt = 0, updatedAt = createdAt }: WrittenRow): string {
  return toStamp(updatedAt);
}

function findObstacle({ target = [], customEnvironmentIds = [], configurationId }: Row) {
  if (configurationId) return "belongs to an integration. Leave it out with --except";
  if ([target].flat().length + customEnvironmentIds.length <= 1) return undefined;
  return "also serves another target, which a write would change too. Give each target its own variable there";
}

class Project implements OfVariables {
  readonly #target: Target;
  /** Vercel's target for the variables: `production`, `preview` or `development`. */
  readonly #place: string;
  #rows = new Map<string, Row>();
  #ofBranches: readonly Row[] = [];
  /** The names of the team's variables that are linked to the project, once they are listed. */
  #shared: readonly string[] | "unknown" | undefined;
  #observed: Ledger | undefined;

  constructor(target: Target) {
    this.#target = target;
    this.#place = String(target.parts[2]);
  }

  async identify() {
    const { parts, ids, connection } = this.#target;
    const [team = "", project] = parts;
    const path = ids.length > 0 ? `${ids[1]}?teamId=${ids[0]}` : `${project}?slug=${team}`;
    const request = this.#toRequest("read the project", "GET", `/v9/projects/${path}`);
    const found = connection.parse(z.object({ id, accountId: id }), await connection.read(request));
    return { account: team, ids: [found.accountId, found.id] };
  }

  async observe(remembered: Ledger | undefined): Promise<Observation> {
    const { connection } = this.#target;
    this.#shared ??= await this.#listShared().catch((error: unknown) => {
      if (!(error instanceof SyncError)) throw error;
      return "unknown" as const;
    });
    const listing = this.#toRequest("list the variables", "GET", this.#findPath());
    const list = connection.parse(listSchema, await connection.read(listing));
    if (list.pagination?.next) {
      throw new SyncError("lasting", "Vercel has listed only some of the variables.");
    }
    if (list.hiddenProductionEnvCount && this.#place === "production") {
      const cause = "The credential may not read those of production.";
      throw new SyncError("credential", `Vercel has listed only some of the variables. ${cause}`);
    }
    const all = list.envs.filter(({ target }) => [target].flat().includes(this.#place));
    this.#ofBranches = all.filter(({ gitBranch }) => gitBranch);
    this.#rows = new Map(all.filter(({ gitBranch }) => !gitBranch).map((row) => [row.key, row]));
    const stamped = Array.from(this.#rows.values(), (row) => ({ ...row, stamp: findStamp(row) }));
    const { text, ledger } = readLedger(this.#target, stamped, remembered);
    this.#observed = ledger;
    const variables = stamped.filter((row) => row.key !== ledgerName);
    return {
      text,
      ledger,
      entries: new Map(variables.map((row) => [row.key, this.#toEntry(row)])),
    };
  }

  /** The result only feeds a note, so a failure must not stop the sync. */
  async #listShared(): Promise<readonly string[]> {
    const { ids, connection } = this.#target;
    const path = `/v1/env?teamId=${ids[0]}&projectId=${ids[1]}`;
    const request = this.#toRequest("list the shared variables", "GET", path);
    const linked = connection.parse(sharedSchema, await connection.read(request)).data;
    return linked.flatMap((each) => ([each.target].flat().includes(this.#place) ? each.key : []));
  }

  #toEntry(row: Row): Entry {
    const { writer, keepsLedgerVariable } = this.#target;
    const lacksRecord = !isSameWriter(writer, parseComment(row.comment));
    const isOutdated = (copy: Copy): boolean =>
      (lacksRecord && !keepsLedgerVariable) ||
      (row.type === "sensitive" ? this.#mayRecreate(row, copy) : this.#isSensitive(copy));
    return { stamp: findStamp(row), obstacle: findObstacle(row), isOutdated };
  }

  /** Vercel allows no sensitive variable in development. */
  #isSensitive({ name, isSetting }: Copy): boolean {
    return !isSetting && !publicName.test(name) && this.#place !== "development";
  }

  /**
   * A sensitive variable becomes readable only if it is deleted and created again. A deployment in
   * between would lack it, so an owner must accept that.
   */
  #mayRecreate(row: Row, copy: Copy): boolean {
    return !this.#isSensitive(copy) && this.#target.adopted.get(row.key) === findStamp(row);
  }

  listUnreadable(copies: readonly Copy[]): readonly string[] {
    const readable = copies.filter((each) => !this.#isSensitive(each)).map(({ name }) => name);
    return readable.filter((name) => this.#rows.get(name)?.type === "sensitive");
  }

  listOverrides(copies: readonly Copy[]): readonly string[] {
    const names = new Set(copies.map(({ name }) => name));
    const branches = Map.groupBy(
      this.#ofBranches.filter((row) => names.has(row.key)),
      ({ gitBranch }) => String(gitBranch).slice(0, 100),
    );
    const notes = Array.from(branches, ([branch, rows]) => {
      const overriding = listNames(rows.map((row) => row.key));
      return `The branch ${branch} has its own ${overriding}, which its deployments get instead.`;
    }).slice(0, 10);
    if (this.#shared === "unknown") {
      return [...notes, "The team's shared variables were not checked."];
    }
    const shared = listNames(this.#shared?.filter((name) => names.has(name)) ?? []);
    return shared ? [...notes, `The sync overrides the team's shared ${shared}.`] : notes;
  }

  async saveLedger(ledger: Ledger): Promise<void> {
    const { writer, adopted, keepsLedgerVariable } = this.#target;
    const variable = this.#rows.get(ledgerName);
    const own = [...this.#rows.values()].filter((it) => it !== variable && isMarked(it, writer));
    const isTakeover = !isSameWriter(ledger, this.#observed);
    for (const row of isTakeover ? [] : own.filter((each) => !ledger.names.has(each.key))) {
      await this.#change(row, { comment: "" });
    }
    const listed = own.filter((row) => ledger.names.has(row.key));
    const isMigrated = listed.every(({ comment }) => isSameWriter(ledger, parseComment(comment)));
    if (keepsLedgerVariable || (variable?.type === "plain" && !isMigrated)) {
      const fields = { value: formatLedger(ledger), comment: formatComment(this.#target) };
      if (variable) await this.#change(variable, fields);
      else await this.#create(ledgerName, { ...fields, type: "plain" });
      return;
    }
    await this.remove(ledgerName);
    // One comment suffices to stop the former writer. A new comment changes the row's stamp, so
    // prefer a row that no plan has adopted.
    const row = listed.find((each) => !adopted.has(each.key)) ?? listed[0];
    if (!isTakeover || row === undefined) return;
    await this.#change(row, { comment: formatComment(this.#target, ledger, row.key) });
  }

  async put(copy: Copy, ledger: Ledger): Promise<string> {
    const { name, value } = copy;
    const row = this.#rows.get(name);
    const type = this.#isSensitive(copy) ? "sensitive" : "encrypted";
    const fields = { value, type, comment: formatComment(this.#target, ledger, name) };
    const isHidden = row?.type === "sensitive";
    // Vercel accepts no new value for a public name that is sensitive.
    if (row && !(isHidden && (this.#mayRecreate(row, copy) || publicName.test(name)))) {
      const written = await this.#change(row, { ...fields, type: isHidden ? row.type : type });
      if (type !== "sensitive" || written.type === type) return findStamp(written);
    }
    await this.remove(name);
    const created = await this.#create(name, fields);
    if (type !== "sensitive" || created.type === type) return findStamp(created);
    throw new SyncError("lasting", `Vercel has not stored ${name} as sensitive.`);
  }

  async remove(name: string): Promise<void> {
    const row = this.#rows.get(name);
    const request = row && this.#toRequest(`delete ${name}`, "DELETE", this.#findPath(row));
    if (request) await this.#target.connection.write({ ...request, accepts: [404] });
  }

  async #change(row: Row, fields: object): Promise<WrittenRow> {
    const { connection } = this.#target;
    const request = this.#toRequest(`write ${row.key}`, "PATCH", this.#findPath(row), fields);
    return connection.parse(writtenSchema, await connection.write(request));
  }

  /** Without `upsert`, Vercel leaves a variable alone that someone has just created. */
  async #create(name: string, fields: object): Promise<WrittenRow> {
    const { connection } = this.#target;
    const json = { key: name, ...fields, target: [this.#place] };
    const request = this.#toRequest(`write ${name}`, "POST", this.#findPath(), json);
    const response = await connection.write(request);
    const { created = [], failed } = connection.parse(creationSchema, response);
    const [row] = [created].flat();
    if (row !== undefined && failed.length === 0) return row;
    throw connection.explain(request, response, failed[0]);
  }

  #findPath(row?: Row): string {
    const [teamId, projectId] = this.#target.ids;
    return row
      ? `/v9/projects/${projectId}/env/${row.id}?teamId=${teamId}`
      : `/v10/projects/${projectId}/env?teamId=${teamId}`;
  }

  #toRequest(purpose: string, method: string, path: string, json?: object): Request {
    const { url = usualUrl, credential } = this.#target;
    const type = json && { "content-type": "application/json" };
    const headers = { authorization: `Bearer ${credential}`, ...type };
    return {
      purpose,
      method,
      url: new URL(url + path),
      headers,
      body: json && JSON.stringify(json),
    };
  }
}
