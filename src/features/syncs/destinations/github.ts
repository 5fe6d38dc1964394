// The Actions secrets of a GitHub repository, or of one of its environments. A secret can neither
// be read back nor carry a comment, so the ledger is an Actions variable beside the secrets.
import { z } from "zod";
import { loadSealedBox, publicKeyBytes } from "../../../core/crypto/sealed-box.ts";
import { quietMs, SyncError, type KnownError, type Request } from "../requests/connection.ts";
import { listNames } from "../shared/words.ts";
import { formatLedger, parseLedger, toStamp } from "./ledger.ts";
import {
  countNames,
  ledgerName,
  parseToken,
  type Copy,
  type Observation,
  type DestinationKind,
  type Store,
  type Target,
} from "./destination.ts";

const usualUrl = "https://api.github.com";
const maxSecrets = 100;
const maxValueBytes = 48 * 1024;
const writes = ["POST", "PUT", "PATCH", "DELETE"];

const repositorySchema = z.object({ id: z.number(), owner: z.object({ id: z.number() }) });
const dateSchema = z.iso.datetime({ offset: true }).transform(Date.parse);
const secretSchema = z.object({
  name: z.string().regex(/^\w+$/),
  created_at: dateSchema,
  updated_at: dateSchema,
});
const variableSchema = z.object({ value: z.string(), updated_at: dateSchema });
const listSchema = z.object({ total_count: z.number(), secrets: z.array(secretSchema) });
const keySchema = z.object({
  key_id: z.string(),
  key: z.string().refine((key) => Buffer.from(key, "base64").length === publicKeyBytes),
});

/** GitHub's errors have no codes, so these patterns match their messages. */
const knownErrors: readonly KnownError[] = [
  [/rate limit/i, "throttled"],
  [/^Bad credentials/, "credential", "The credential is wrong, or has expired."],
  [
    /^Resource not accessible|^Must have admin rights/,
    "credential",
    "The credential lacks a permission.",
  ],
  [/SAML enforcement/, "credential", "The credential is not authorized for the organization."],
  [
    /^Not Found$/,
    "credential",
    "It does not exist, or the credential has no access to it. A private repository has environments only on a paid plan.",
  ],
  [/^Already exists/, "passing", "Someone else has created it meanwhile."],
];

export const github: DestinationKind = {
  title: "GitHub",
  forms: "github:OWNER/REPOSITORY or github:OWNER/REPOSITORY/ENVIRONMENT",
  pattern:
    /^(\w[\w-]{0,38})\/(?!\.+(?:\/|$))([\w.-]{1,100})(?:\/(?!(?:.*\/)?\.+(?:\/|$))(\P{Cc}{1,255}))?$/u,
  accountPattern: /^\w[\w-]{0,38}$/,
  findAccount: ([owner]) => owner,
  findUsualUrl: () => usualUrl,
  findPlace: ([, , environment = ""]) => environment.toLowerCase(),
  ledgerPlace: `the Actions variable ${ledgerName}`,
  // GitHub allows 80 writes and 900 points a minute, where a write costs 5, and 5,000 requests
  // an hour.
  rateLimits: [
    { methods: writes, count: 78, windowMs: 62_000 },
    { methods: ["GET"], count: 480, windowMs: 62_000 },
    { methods: ["GET", ...writes], count: 4_800, windowMs: 3_600_000 },
  ],
  knownErrors,
  findErrorCode: (json) => z.object({ message: z.string() }).safeParse(json).data?.message,
  credentialForm: "one token of GitHub, such as github_pat_…",
  parseCredential: parseToken,
  toStoredName: (name) => name.toUpperCase(),
  findProblem,
  warn(copies, [, , environment]) {
    const settings = copies.filter(({ isSetting }) => isSetting).map(({ name }) => name);
    const ofRepository =
      "A workflow on any branch can read a repository's secrets. To restrict that, name a GitHub environment, as in github:OWNER/REPOSITORY/production.";
    const ofSettings = `GitHub masks the values of the settings ${listNames(settings)} wherever they occur in a log. To avoid that, leave them out with --except.`;
    return [...(environment ? [] : [ofRepository]), ...(settings.length > 0 ? [ofSettings] : [])];
  },
  open,
};

function findProblem(copies: readonly Copy[], entries: Observation["entries"]): string | undefined {
  for (const { name, value } of copies) {
    if (!/^(?!GITHUB_)[A-Z_]\w{0,254}$/.test(name)) {
      return `GitHub does not accept the name ${name}. A name has only letters, digits and underscores, and begins with neither a digit nor GITHUB_.`;
    }
    if (Buffer.byteLength(value) > maxValueBytes) return `${name} exceeds GitHub's limit of 48 KB.`;
  }
  const count = countNames(copies, entries);
  if (count <= maxSecrets) return undefined;
  return `GitHub holds at most ${maxSecrets} secrets there, and there would be ${count} before the sync deletes any.`;
}

/** `takeoverAt` is the date of the ledger, if a takeover was its last change. */
function toEntries(
  { secrets, total_count }: z.infer<typeof listSchema>,
  takeoverAt = -Infinity,
): Observation["entries"] {
  if (total_count > secrets.length) {
    throw new SyncError("lasting", "GitHub has listed only some of the secrets there.");
  }
  return new Map(
    secrets.map(({ name, created_at, updated_at }) => [
      name.toUpperCase(),
      { stamp: toStamp(updated_at), isInDoubt: Math.abs(created_at - takeoverAt) <= quietMs },
    ]),
  );
}

function open({ parts, url = usualUrl, ids, credential, connection }: Target): Store {
  const [owner = "", name = "", environment] = parts;
  // GitHub Enterprise Server has its API under a path, and GitHub's own hosts under a subdomain.
  const api = new URL(url).hostname.startsWith("api.") ? url : `${url}/api/v3`;
  const repository = `${api}/repos/${owner}/${name}`;
  const scope = `${repository}/${environment ? `environments/${encodeURIComponent(environment)}` : "actions"}`;
  const toRequest = (purpose: string, method: string, address: string, json?: object): Request => ({
    purpose,
    method,
    url: new URL(address),
    body: json && JSON.stringify(json),
    headers: {
      accept: "application/vnd.github+json",
      authorization: `Bearer ${credential}`,
      ...(json && { "content-type": "application/json" }),
    },
  });
  let hasLedger = false;
  let publicKey: z.infer<typeof keySchema> | undefined;

  const identify: Store["identify"] = async () => {
    const response = await connection.read(toRequest("read the repository", "GET", repository));
    const expiry = String(response.headers["github-authentication-token-expiration"]);
    connection.credentialExpiresAt = Date.parse(expiry) || undefined;
    const found = connection.parse(repositorySchema, response);
    return { account: owner, ids: [String(found.owner.id), String(found.id)] };
  };
  return {
    identify,
    async observe() {
      // The API takes only names, and another repository can get the name of a deleted one.
      if ((await identify()).ids.join() !== ids.join()) {
        const advice = "To write there, delete this sync and create another.";
        throw new SyncError("lasting", `${owner}/${name} is now another repository. ${advice}`);
      }
      const listing = toRequest(
        "list the secrets",
        "GET",
        `${scope}/secrets?per_page=${maxSecrets}`,
      );
      const list = connection.parse(listSchema, await connection.read(listing));
      const reading = toRequest("read the variables", "GET", `${scope}/variables/${ledgerName}`);
      const response = await connection.read({ ...reading, accepts: [404] });
      hasLedger = response.status !== 404;
      const variable = hasLedger ? connection.parse(variableSchema, response) : undefined;
      const ledger = parseLedger(variable?.value);
      const entries = toEntries(list, ledger?.isNew ? variable?.updated_at : undefined);
      return { text: variable?.value, ledger, entries };
    },
    async saveLedger(ledger) {
      const [method, path] = hasLedger
        ? ["PATCH", `variables/${ledgerName}`]
        : ["POST", "variables"];
      const json = { name: ledgerName, value: formatLedger(ledger) };
      await connection.write(toRequest("write a variable", method, `${scope}/${path}`, json));
    },
    async put(copy) {
      const asking = toRequest("get the public key", "GET", `${scope}/secrets/public-key`);
      publicKey ??= connection.parse(keySchema, await connection.read(asking));
      const json = {
        key_id: publicKey.key_id,
        encrypted_value: await encrypt(copy, publicKey.key),
      };
      const address = `${scope}/secrets/${copy.name}`;
      await connection.write(toRequest(`write ${copy.name}`, "PUT", address, json));
      return undefined;
    },
    async remove(secret) {
      const request = toRequest(`delete ${secret}`, "DELETE", `${scope}/secrets/${secret}`);
      await connection.write({ ...request, accepts: [404] });
    },
  };
}

/** The key and the result are in base64. */
async function encrypt({ value }: Copy, publicKey: string): Promise<string> {
  const box = (await loadSealedBox())(value, Buffer.from(publicKey, "base64"));
  if (box !== undefined) return Buffer.from(box).toString("base64");
  throw new SyncError("lasting", "GitHub's public key for the secrets is one that cannot encrypt.");
}
