// One JSON secret in AWS Secrets Manager. A tag holds the ledger's header. The ledger's names are
// the keys of the sync's own last version, which has a label of its own and the sync's ID in
// its ID.
//
// A new version becomes current only if the observed one still is. So neither a late request nor a
// concurrent edit loses anything.
import { z } from "zod";
import { jsonFields, jsonObject, plainValue } from "../../../base/json-object.ts";
import { signedHeaders } from "../../../core/aws/sign.ts";
import { SyncError, type Request } from "../requests/connection.ts";
import { parseLedger } from "./ledger.ts";
import { parseAccessKey } from "./aws-access-key.ts";
import {
  ledgerName,
  type Copy,
  type DestinationKind,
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

/** Only these names of errors are repeated, because anything else in a response may be a value. */
const causes = new Map<string, readonly [SyncError["kind"], string]>([
  ["AccessDeniedException", ["credential", "The credential lacks a permission."]],
  ["UnrecognizedClientException", ["credential", "The access key is unknown, or was deactivated."]],
  ["InvalidSignatureException", ["credential", "The secret of the access key is wrong."]],
  [
    "InvalidRequestException",
    ["lasting", "The secret may be scheduled for deletion, or be a replica."],
  ],
  ["LimitExceededException", ["passing", "The secret may have too many recent versions."]],
  ["InvalidParameterException", ["passing", "Someone else may have changed it meanwhile."]],
  ["ResourceExistsException", ["passing", "Someone else has created it meanwhile."]],
]);

export const aws: DestinationKind = {
  title: "AWS",
  forms: "aws:REGION/SECRET",
  pattern: /^([a-z]{2}(?:-[a-z]{1,16}){1,2}-\d{1,2})\/([\w/+=.@-]{0,511}[\w+=.@-])$/,
  accountPattern: /^\d{12}$/,
  findAccount: () => undefined,
  findUsualUrl: ([region]) => `https://secretsmanager.${region}.amazonaws.com`,
  findPlace: (parts) => parts.join("/"),
  ledgerPlace: `the tag ${tagKey}`,
  // AWS allows 50 writes a second.
  rateLimits: [{ methods: ["POST"], count: 40, windowMs: 1_000 }],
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
    const address = new URL(url ?? `https://${service}.${region}.amazonaws.com`);
    const request = { ...unsigned, body: unsigned.body, method: "POST", url: address };
    const keys = { accessKeyId, secretAccessKey };
    return { ...request, headers: await signedHeaders(request, keys, { service, region }) };
  }

  /** Returns undefined if a read finds no such secret or version. */
  async call<Shape>(operation: string, fields: object, schema: z.ZodType<Shape>) {
    const { connection } = this.#target;
    const purpose = `call ${operation}`;
    const request = await this.sign("secretsmanager", {
      purpose,
      body: JSON.stringify(fields),
      accepts: [400, 404],
      headers: {
        "content-type": "application/x-amz-json-1.1",
        "x-amz-target": `secretsmanager.${operation}`,
      },
    });
    const isRead = /^(?:Get|Describe)/.test(operation);
    const response = await (isRead ? connection.read(request) : connection.write(request));
    if (response.status < 400) return connection.parse(schema, response);
    const type = connection
      .parse(z.object({ __type: z.string() }), response)
      .__type.replace(/.*#/, "");
    if (type === "ResourceNotFoundException" && isRead) return undefined;
    if (type === "ThrottlingException") throw connection.throttled(5_000);
    const [kind, cause] = causes.get(type) ?? ["passing", undefined];
    const said = cause === undefined ? `HTTP ${response.status}.` : `${type}. ${cause}`;
    throw new SyncError(kind, `The sync could not ${purpose}: AWS responded with ${said}`);
  }
}

function parseValues(version: z.infer<typeof versionSchema> | undefined): Map<string, string> {
  const fields = version === undefined ? [] : jsonFields(version.SecretString ?? "");
  if (fields === undefined) throw new SyncError("lasting", "The secret at AWS is no JSON object.");
  return new Map([...fields].map(([name, literal]) => [name, plainValue(literal)]));
}

function open(target: Target): Store {
  const { parts, ids, connection, sync, uuid } = target;
  const [, SecretId] = parts;
  const client = new Client(target);
  const read = (VersionStage: string) =>
    client.call("GetSecretValue", { SecretId, VersionStage }, versionSchema);
  const isOwn = (version?: { VersionId: string }): boolean =>
    version?.VersionId.startsWith(sync.id) === true;
  let observed: { exists: boolean; versionId?: string | undefined } = { exists: false };
  return {
    async identify() {
      const request = await client.sign("sts", {
        purpose: "find the account",
        body: "Action=GetCallerIdentity&Version=2011-06-15",
        headers: { "content-type": "application/x-www-form-urlencoded" },
      });
      const [, account] = /<Account>(\d{12})</.exec((await connection.read(request)).body) ?? [];
      if (account === undefined) throw new SyncError("passing", "AWS has not named the account.");
      return { account, ids: [account] };
    },
    async observe() {
      const version = await read(current);
      const last = version === undefined || isOwn(version) ? version : await read(ledgerName);
      const secret = await client.call("DescribeSecret", { SecretId }, secretSchema);
      if (secret !== undefined && secret.ARN.split(":")[4] !== ids[0]) {
        throw new SyncError("credential", "The credential now leads to another account.");
      }
      if (secret?.RotationEnabled) throw new SyncError("lasting", "AWS rotates that secret.");
      observed = { exists: secret !== undefined, versionId: version?.VersionId };
      const values = parseValues(version);
      const stamp = version?.VersionId ?? noStamp;
      // The values can be read back, so they serve as digests. They never enter the tag.
      const names = Array.from(
        parseValues(isOwn(last) ? last : undefined),
        ([name, digest]) =>
          [name, { digest, stamp: values.get(name) === digest ? stamp : noStamp }] as const,
      );
      const text = secret?.Tags?.find(({ Key }) => Key === tagKey)?.Value;
      const ledger = parseLedger(text);
      const entries = new Map(Array.from(values.keys(), (name) => [name, { stamp }]));
      return { text, ledger: ledger && { ...ledger, names: new Map(names) }, entries };
    },
    async saveLedger(Value) {
      const Tags = [{ Key: tagKey, Value }];
      const Description = `Written by the Holdfast ${sync.title}`;
      const creation = { Name: SecretId, Tags, Description, ClientRequestToken: uuid() };
      if (observed.exists) await client.call("TagResource", { SecretId, Tags }, z.unknown());
      else await client.call("CreateSecret", creation, z.unknown());
    },
    async replace(copies) {
      // A repeated token would do nothing, so each write has a fresh one.
      const token = `${sync.id}-${uuid()}`;
      const version = { SecretId, ClientRequestToken: token, SecretString: toJson(copies) };
      const labelled = { ...version, VersionStages: [ledgerName] };
      const stored = await client.call("PutSecretValue", labelled, versionSchema);
      if (stored?.VersionStages?.includes(current)) return;
      const move = { MoveToVersionId: token, RemoveFromVersionId: observed.versionId };
      const request = { SecretId, VersionStage: current, ...move };
      await client.call("UpdateSecretVersionStage", request, z.unknown());
    },
  };
}
