// One secret of AWS Secrets Manager, for the simulation, which cannot wait for a real server. Other
// tests use moto and a second Holdfast region.
//
// AWS's API reference gives these rules. TagResource has an empty response. PutSecretValue ignores
// a repeated token with the same value. A secret has at most 100 versions that are younger than a
// day.
import type { Request, Response, StandIn } from "./stand-in.ts";

interface Fields {
  readonly VersionStage?: string;
  readonly VersionStages?: readonly string[];
  readonly ClientRequestToken?: string;
  readonly SecretString?: string;
  readonly MoveToVersionId?: string;
  readonly RemoveFromVersionId?: string;
  readonly Tags?: readonly { Key: string; Value: string }[];
}

const account = "123456789012";
const ARN = `arn:aws:secretsmanager:us-east-1:${account}:secret:shop/prod-AbCdEf`;

function failure(type: string): Response {
  return { status: 400, json: { __type: type } };
}

export class AwsStandIn implements StandIn {
  readonly destination = "aws:us-east-1/shop/prod";
  readonly credential = "AKIAOFTHETEST0000000 secret-of-the-test";
  /** The credential lacks the permission for these operations. */
  readonly denied = new Set<string>();
  readonly #versions = new Map<string, string>();
  readonly #labels = new Map<string, string>();
  #tags: Fields["Tags"];

  values(): ReadonlyMap<string, string> {
    const text = this.#versions.get(this.#labels.get("AWSCURRENT") ?? "") ?? "{}";
    return new Map(Object.entries(JSON.parse(text) as Record<string, string>));
  }

  edit(name: string, value: string | undefined): void {
    const id = `edit-${this.#versions.size}`;
    this.#versions.set(id, JSON.stringify({ ...Object.fromEntries(this.values()), [name]: value }));
    this.#labels.set("AWSCURRENT", id);
    this.#tags ??= [];
  }

  get versionCount(): number {
    return this.#versions.size;
  }

  /** Terraform does this for each tag that its file does not list. */
  removeTags(): void {
    this.#tags &&= [];
  }

  ledger(): string | undefined {
    return this.#tags?.[0]?.Value;
  }

  respond({ headers, body }: Request): Response {
    if (body.includes("GetCallerIdentity")) {
      return { status: 200, json: `<Account>${account}</Account>` };
    }
    const operation = String(headers["x-amz-target"]).replace("secretsmanager.", "");
    const fields = JSON.parse(body) as Fields;
    if (this.denied.has(operation)) return failure("AccessDeniedException");
    if ((operation === "CreateSecret") === (this.#tags !== undefined)) {
      return failure(this.#tags ? "ResourceExistsException" : "ResourceNotFoundException");
    }
    if (operation === "DescribeSecret") return { status: 200, json: { ARN, Tags: this.#tags } };
    if (operation === "GetSecretValue") {
      const VersionId = this.#labels.get(fields.VersionStage ?? "AWSCURRENT");
      if (VersionId === undefined) return failure("ResourceNotFoundException");
      return { status: 200, json: { ARN, VersionId, SecretString: this.#versions.get(VersionId) } };
    }
    if (operation === "PutSecretValue") return this.#put(fields);
    if (operation === "UpdateSecretVersionStage") return this.#move(fields);
    if (fields.Tags?.length !== 0) this.#tags = fields.Tags;
    return operation === "TagResource" ? { status: 200 } : { status: 200, json: { ARN } };
  }

  #move({ VersionStage = "", RemoveFromVersionId, MoveToVersionId = "" }: Fields): Response {
    const holder = this.#labels.get(VersionStage);
    if (holder !== RemoveFromVersionId || !this.#versions.has(MoveToVersionId)) {
      return failure("InvalidParameterException");
    }
    this.#labels.set(VersionStage, MoveToVersionId);
    return { status: 200, json: { ARN } };
  }

  #put({ ClientRequestToken: id = "", SecretString, VersionStages = [] }: Fields): Response {
    if (SecretString === undefined) return failure("InvalidRequestException");
    if (!/^[\w-]{32,64}$/.test(id)) return failure("ValidationException");
    if (!this.#versions.has(id)) {
      if (this.#versions.size >= 100) return failure("LimitExceededException");
      const first = this.#versions.size === 0 ? ["AWSCURRENT"] : [];
      for (const label of [...VersionStages, ...first]) this.#labels.set(label, id);
      this.#versions.set(id, SecretString);
    }
    if (this.#versions.get(id) !== SecretString) return failure("ResourceExistsException");
    const labels = [...this.#labels].flatMap(([label, holder]) => (holder === id ? label : []));
    return { status: 200, json: { ARN, VersionId: id, VersionStages: labels } };
  }
}
