// One JSON secret in AWS Secrets Manager. A tag holds the ledger's header. The ledger's names are
// the keys of the sync's own last version, which has a label of its own. That version's ID
// begins with the sync's ID, and repeats the header because Terraform removes unknown tags.
//
// A new version becomes current only if the observed one still is. So neither a late request nor a
// concurrent edit loses anything.
import { z } from "zod";
import { jsonFields, jsonIfAny, jsonObject, plainValue } from "../../../base/json-object.ts";
import type { OutboundResponse } from "../../../base/outbound-http.ts";
import { digestOf } from "../../../core/crypto/digest.ts";
import { signedHeaders } from "../../../core/aws/sign.ts";
import { SyncError, type KnownError, type Request } from "../requests/connection.ts";
import { formatLedger, isSameWriter, parseLedger, type Ledger, type Writer } from "./ledger.ts";
import { parseAccessKey } from "./aws-access-key.ts";
import {
  ledgerName,
  type Copy,
  type DestinationKind,
  type Identity,
  type Store,
  type Target,
} from "./destination.ts";

const tagKey = "holdfast-sync";
const current = "AWSCURRENT";
const maxBytes = 65_536;
/** No version has this ID, so a name with this stamp counts as edited. */
const noStamp = "";

const versionSchema = z.object({
  VersionId: z.string().regex(/^[\w-]{1,64}$/),
  SecretString: z.string().optional(),
  VersionStages: z.array(z.string()).optional(),
});
const secretSchema = z.object({
  ARN: z.string(),
  Tags: z.array(z.object({ Key: z.string(), Value: z.string().optional() })).nullish(),
  RotationEnabled: z.boolean().nullish(),
});

type Version = z.infer<typeof versionSchema>;

const knownErrors: readonly KnownError[] = [
  [/^Throttling/, "throttled"],
  [
    /^AccessDenied/,
    "credential",
    "The credential lacks that permission, or one for the secret's KMS key.",
  ],
  [
    /^(?:UnrecognizedClient|InvalidClientTokenId)/,
    "credential",
    "The access key is unknown, or was deactivated.",
  ],
  [
    /^(?:InvalidSignature|SignatureDoesNotMatch)/,
    "credential",
    "The secret of the access key is wrong.",
  ],
  [/^(?:En|De)cryptionFailure/, "lasting", "AWS cannot use the secret's KMS key."],
  [/^InvalidRequest/, "lasting", "The secret may be scheduled for deletion, or be a replica."],
  [/^LimitExceeded/, "passing", "The secret may have 100 versions that are younger than a day."],
  [/^InvalidParameter/, "passing", "Someone else may have changed it meanwhile."],
  [/^ResourceExists/, "passing", "Someone else has created it meanwhile."],
];

/**
 * Maps the first part of a region's name to its partition's domain, unless that is the usual one.
 */
const domains = new Map([
  ["cn", "amazonaws.com.cn"],
  ["eusc", "amazonaws.eu"],
]);

function toUrl(service: string, region = ""): string {
  const domain = domains.get(region.replace(/-.*/, "")) ?? "amazonaws.com";
  return `https://${service}.${region}.${domain}`;
}

/** Secrets Manager responds in JSON, and STS in XML. */
function findErrorCode(json: unknown, body: string): string | undefined {
  const type = z.object({ __type: z.string() }).safeParse(json).data?.__type;
  return type?.replace(/.*#/, "") ?? /<Code>(\w+)</.exec(body)?.[1];
}

export const aws: DestinationKind = {
  title: "AWS",
  forms: "aws:REGION/SECRET",
  pattern: /^([a-z]{2,4}(?:-[a-z]{1,16}){1,2}-\d{1,2})\/([\w/+=.@-]{0,511}[\w+=.@-])$/,
  accountPattern: /^\d{12}$/,
  findAccount: () => undefined,
  findUsualUrl: ([region]) => toUrl("secretsmanager", region),
  findPlace: (parts) => parts.join("/"),
  ledgerPlace: `the tag ${tagKey}`,
  // AWS allows 50 writes a second.
  rateLimits: [{ methods: ["POST"], count: 40, windowMs: 1_000 }],
  knownErrors,
  findErrorCode,
  credentialForm: "the ID and the secret of a lasting access key, with a space between them",
  parseCredential: parseAccessKey,
  toStoredName: (name) => name,
  findProblem(copies) {
    if (Buffer.byteLength(toJson(copies)) <= maxBytes) return undefined;
    const [largest] = copies.toSorted((one, other) => other.value.length - one.value.length);
    return `The variables exceed AWS's limit of 65,536 bytes in all. The largest is ${largest?.name}.`;
  },
  warn: () => [],
  open,
};

function toJson(copies: readonly Copy[]): string {
  return jsonObject(copies.map(({ name, value }) => [name, JSON.stringify(value)]));
}

class Client {
  readonly #target: Target;

  constructor(target: Target) {
    this.#target = target;
  }

  async sign(service: string, unsigned: Omit<Request, "url" | "method">): Promise<Request> {
    const { parts, url, credential } = this.#target;
    const [region = ""] = parts;
    const [accessKeyId = "", secretAccessKey = ""] = credential.split(" ");
    const address = new URL(url ?? toUrl(service, region));
    const request = { ...unsigned, body: unsigned.body, method: "POST", url: address };
    const keys = { accessKeyId, secretAccessKey };
    return { ...request, headers: await signedHeaders(request, keys, { service, region }) };
  }

  #toRequest(operation: string, fields: object): Promise<Request> {
    return this.sign("secretsmanager", {
      purpose: `call ${operation}`,
      body: JSON.stringify({ SecretId: this.#target.parts[1], ...fields }),
      headers: {
        "content-type": "application/x-amz-json-1.1",
        "x-amz-target": `secretsmanager.${operation}`,
      },
    });
  }

  /** Returns undefined if the response is an error whose code matches `expected`. */
  async ask(operation: string, fields: object, expected: RegExp) {
    const { connection } = this.#target;
    const request = await this.#toRequest(operation, fields);
    const response = await connection.read({ ...request, accepts: [400, 404] });
    if (response.status < 400) return response;
    if (expected.test(String(findErrorCode(jsonIfAny(response.body), "")))) return undefined;
    throw connection.explain(request, response);
  }

  /** Returns undefined if there is no such secret or version. */
  async read<Shape>(operation: string, fields: object, schema: z.ZodType<Shape>) {
    const response = await this.ask(operation, fields, /^ResourceNotFound/);
    return response && this.#target.connection.parse(schema, response);
  }

  async write(operation: string, fields: object): Promise<OutboundResponse> {
    return this.#target.connection.write(await this.#toRequest(operation, fields));
  }
}

function parseValues(version: Version | undefined): Map<string, string> {
  const fields = version === undefined ? [] : jsonFields(version.SecretString ?? "");
  if (fields === undefined) throw new SyncError("lasting", "The secret at AWS is no JSON object.");
  return new Map([...fields].map(([name, literal]) => [name, plainValue(literal)]));
}

/** A region's name may be too long for a version's ID. */
function digestRegion(region: string): string {
  return digestOf(region).slice(0, 6);
}

/**
 * The ID has the ledger's header, and is the same when a write is retried. It differs once another
 * version is current, because AWS would ignore a repeated ID after an undo.
 */
function toVersionId(header: Omit<Ledger, "names">, content: readonly unknown[]): string {
  const { sync, epoch, region, date, isNew } = header;
  const digest = digestOf(content.join()).slice(0, 16);
  return [
    sync,
    isNew ? "n" : "h",
    epoch.toString(36),
    digestRegion(region),
    date.toString(36),
    digest,
  ].join("-");
}

/** A version from before this format names no writer, so the region must remember or take over. */
function toHeader(versionId: string, writer: Writer, remembered: Ledger | undefined): Ledger {
  const [, state, epoch = "0", digest, date = "0"] =
    /^\w+-([hn])-(\w+)-(\w+)-(\w+)-/.exec(versionId) ?? [];
  if (state === undefined && remembered !== undefined) return remembered;
  const isOwnRegion = digest === digestRegion(writer.region);
  return {
    sync: writer.sync,
    region: isOwnRegion ? writer.region : "Another region",
    epoch: Number.parseInt(epoch, 36),
    date: Number.parseInt(date, 36),
    isNew: state === "n",
    names: new Map(),
  };
}

async function identify(client: Client, { connection }: Target): Promise<Identity> {
  const request = await client.sign("sts", {
    purpose: "read the account",
    body: "Action=GetCallerIdentity&Version=2011-06-15",
    headers: { "content-type": "application/x-www-form-urlencoded" },
  });
  const [, account] = /<Account>(\d{12})</.exec((await connection.read(request)).body) ?? [];
  if (account === undefined) throw new SyncError("passing", "AWS has not named the account.");
  return { account, ids: [account] };
}

/** Throws unless the sync may write the secret at AWS. Returns undefined if it is missing. */
async function describeSecret(client: Client, account: string | undefined) {
  const secret = await client.read("DescribeSecret", {}, secretSchema);
  if (secret !== undefined && secret.ARN.split(":")[4] !== account) {
    throw new SyncError("credential", "The credential now leads to another account.");
  }
  if (secret?.RotationEnabled) throw new SyncError("lasting", "AWS rotates that secret.");
  return secret;
}

interface Observed {
  readonly exists: boolean;
  readonly versionId?: string | undefined;
  readonly last?: Version | undefined;
  readonly header?: Ledger | undefined;
}

function open(target: Target): Store {
  const { parts, ids, connection, writer, title, uuid } = target;
  const client = new Client(target);
  const read = (VersionStage: string) =>
    client.read("GetSecretValue", { VersionStage }, versionSchema);
  const ifOwn = (version: Version | undefined): Version | undefined =>
    version?.VersionId.startsWith(writer.sync) ? version : undefined;
  let observed: Observed = { exists: false };
  return {
    identify: () => identify(client, target),
    // AWS authorizes each of these calls before it finds that the call changes nothing.
    async tryPermissions() {
      const invalid = /^(?:ResourceNotFound|InvalidParameter|InvalidRequest|Validation)/;
      const move = { VersionStage: ledgerName, RemoveFromVersionId: uuid() };
      await client.ask("TagResource", { Tags: [] }, invalid);
      await client.ask("PutSecretValue", { ClientRequestToken: uuid() }, invalid);
      await client.ask("UpdateSecretVersionStage", move, invalid);
    },
    async observe(remembered) {
      const version = await read(current);
      const last = version && (ifOwn(version) ?? ifOwn(await read(ledgerName)));
      const secret = await describeSecret(client, ids[0]);
      const values = parseValues(version);
      const stamp = version?.VersionId ?? noStamp;
      // The values can be read back, so they serve as digests. They never enter the tag.
      const names = Array.from(
        parseValues(last),
        ([name, digest]) =>
          [name, { digest, stamp: values.get(name) === digest ? stamp : noStamp }] as const,
      );
      const tag = secret?.Tags?.find(({ Key }) => Key === tagKey)?.Value;
      const labelled = last && tag === undefined ? ifOwn(await read(ledgerName)) : undefined;
      const id = (labelled ?? last)?.VersionId;
      const ledger = tag === undefined && id ? toHeader(id, writer, remembered) : parseLedger(tag);
      observed = {
        exists: secret !== undefined,
        versionId: version?.VersionId,
        last,
        header: ledger,
      };
      const entries = new Map(Array.from(values.keys(), (name) => [name, { stamp }]));
      const text = tag ?? id;
      return { text, ledger: ledger && { ...ledger, names: new Map(names) }, entries };
    },
    async saveLedger(ledger) {
      const { last, header } = observed;
      // A takeover must outlast the tag too, so a version that is not current records it.
      if (last && !(isSameWriter(ledger, header) && ledger.isNew === header?.isNew)) {
        const ClientRequestToken = toVersionId(ledger, [last.VersionId]);
        const version = { ClientRequestToken, SecretString: last.SecretString };
        await client.write("PutSecretValue", { ...version, VersionStages: [ledgerName] });
      }
      const Tags = [{ Key: tagKey, Value: formatLedger(ledger) }];
      const Description = `Written by the Holdfast ${title}`;
      const creation = { Name: parts[1], Tags, Description, ClientRequestToken: uuid() };
      if (observed.exists) await client.write("TagResource", { Tags });
      else await client.write("CreateSecret", { ...creation, SecretId: undefined });
    },
    async replace(copies, date) {
      const digests = copies.map(({ name, digest }) => name + digest);
      const id = toVersionId({ ...writer, date, isNew: false }, [observed.versionId, ...digests]);
      const version = { ClientRequestToken: id, SecretString: toJson(copies) };
      const put = await client.write("PutSecretValue", { ...version, VersionStages: [ledgerName] });
      if (connection.parse(versionSchema, put).VersionStages?.includes(current)) return;
      const move = { MoveToVersionId: id, RemoveFromVersionId: observed.versionId };
      await client.write("UpdateSecretVersionStage", { VersionStage: current, ...move });
    },
  };
}
