// Draws random writes to an application.
import { randomUUID } from "node:crypto";
import { operations, publicOperationNames } from "../../../../../src/contract/operations.ts";
import { messageShapes } from "../../../../../src/generated/public-contract.ts";
import { drafts } from "../../../../core/services/access/asked-operations.ts";
import type { Random } from "../../../../nemesis/random.ts";
import { definitionTags, put } from "../../shop.ts";
import { randomValueArn, teamTag, type Application, type WriterName } from "./application.ts";
import { isAwsOperation } from "./node-stage.ts";
import { unlessRefused } from "./reads.ts";
import type { Request, Stage, Write } from "./stage.ts";

/**
 * Every write that names a secret or can override protection, so a new operation joins by itself.
 */
const writeOperations = publicOperationNames.filter((name) => {
  const fields = JSON.stringify(Reflect.get(messageShapes, `${name}Request`));
  return operations[name].kind === "write" && /"(secretId|overrideProtection)"/.test(fields);
});

const keyOperations = ["ScheduleKeyDeletion", "CreateAlias", "UpdateAlias", "DeleteAlias"];

export const commonOperations = [
  "CreateSecret",
  "PutSecretValue",
  "UpdateSecret",
  "UpdateSecretVersionStage",
  "DeleteSecret",
  "ChangeSecrets",
  "ApproveProposal",
  "RotateSecret",
];

const operationGroups: readonly (readonly string[])[] = [
  commonOperations,
  commonOperations,
  commonOperations,
  commonOperations,
  keyOperations,
  ["RecreateSecret", "RestoreSecret", "UntagResource", "RotateSecret", "ScheduleKeyDeletion"],
  writeOperations,
];

const variableNames = ["HOST", "db", "JSON", "URL", "NEW", "SESSION", "sub/X"];
const inFolders = ["shared/", "prod/"].flatMap((each) => variableNames.map((name) => each + name));
const outside = ["keys/A", "keys/B", "more/PORT", "more/HOST"];
const special = [
  "prod/.environment",
  "prod/.environment",
  "shared/.environment",
  "prod/sub/.environment",
  "shared/NODE_OPTIONS",
  "shared/orders",
  "prod/LOGIN",
];

/** Every secret that an application can have, without its prefix. */
export const secretNames = [
  ...new Set([...inFolders, ...outside, ...special, "keys/CLOSED", "eu/USER", "eu/.environment"]),
];

export interface DrawnWrite extends Write {
  readonly writerName: WriterName;
}

export class Writes {
  readonly #stage: Stage;
  readonly #random: Random;
  readonly #app: Application;
  #values = 0;

  constructor(stage: Stage, random: Random, app: Application) {
    this.#stage = stage;
    this.#random = random;
    this.#app = app;
  }

  /** All random choices are made before the first `await`, so that a seed gives the same writes. */
  async draw(): Promise<DrawnWrite> {
    const operation = this.#pick(this.#pick(operationGroups));
    const api = this.#pick(
      this.#stage.apis.filter((each) => each !== "AWS" || isAwsOperation(operation)),
    );
    const writerName = this.#pick(writersOf(operation));
    const request = await this.#request(operation);
    // A change of tags is checked only on request, which an AWS client cannot make.
    const isChecked = operation === "UntagResource" && request["rejectBreaks"] === true;
    const writer = this.#app.writers[writerName];
    return { operation, request, api: isChecked ? "gRPC" : api, writer, writerName };
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item;
  }

  #name(): string {
    const names = this.#pick([inFolders, inFolders, inFolders, outside, special]);
    return this.#app.prefix + this.#pick(names);
  }

  #key(): string {
    return this.#pick([...this.#app.keys, ...this.#app.aliases]);
  }

  /** No two values are equal, so a variable that changes its origin also changes its value. */
  #value(name: string): string {
    const { prefix } = this.#app;
    const some = (names: string[], share: number) =>
      names.filter(() => this.#random.isTrue(share)).map((each) => prefix + each);
    if (name.endsWith(".environment")) {
      const include = name.includes("shared")
        ? []
        : [...some(["shared/"], 0.8), ...some(["more/"], 0.4)];
      return JSON.stringify({ include, uses: some(["keys/A", "keys/B", "keys/CLOSED"], 0.7) });
    }
    const far = prefix + this.#pick(["keys/A", "keys/A", "keys/B", "keys/CLOSED", "shared/HOST"]);
    const leased = this.#pick(["./orders#username", "./orders#host", "./orders#user"]);
    const near = ["./HOST", "./URL", "./NEW", "./db#password", "./JSON#password"];
    const target = name.endsWith("LOGIN") ? leased : this.#pick([...near, far, far, leased]);
    this.#values += 1;
    const text = `value ${this.#values}`;
    const user = `user of ${text}`;
    const json = JSON.stringify(this.#pick([{ user }, { user, password: `password of ${text}` }]));
    const composed = `${text} {{holdfast:${target}}}`;
    return this.#pick([text, json, json, composed, composed, this.#pick(["nul\0", text])]);
  }

  #newSecret(name: string) {
    const tags = [
      ...(name.endsWith(".environment") ? definitionTags : []),
      ...(this.#random.isTrue(0.7) ? [teamTag] : []),
    ];
    return { tags, ...(this.#random.isTrue(0.25) && { kmsKeyId: this.#key() }) };
  }

  #change(name: string) {
    if (this.#random.isTrue(0.3)) return { name, action: "delete" };
    return put(name, this.#value(name), this.#newSecret(name));
  }

  #keyRequest(operation: string): Request {
    const { keys, aliases } = this.#app;
    if (operation === "ScheduleKeyDeletion") return { keyId: this.#pick(keys), force: true };
    const aliasName = this.#pick(aliases);
    if (operation === "DeleteAlias") return { aliasName };
    return { aliasName, targetKeyId: this.#pick(keys) };
  }

  async #request(operation: string): Promise<Request> {
    const client = this.#stage.client();
    const { prefix } = this.#app;
    const secretId = this.#name();
    const clientRequestToken = randomUUID();
    const value = { secretString: this.#value(secretId), clientRequestToken };
    const isVariant = this.#random.isTrue(0.5);
    if (keyOperations.includes(operation)) return this.#keyRequest(operation);
    switch (operation) {
      case "CreateSecret":
        return { name: secretId, ...value, ...this.#newSecret(secretId) };
      case "RecreateSecret": {
        const arn = `arn:aws:secretsmanager:us-east-1:000000000000:secret:${secretId}-AbCdEf`;
        return { name: secretId, arn, clientRequestToken, ...this.#newSecret(secretId) };
      }
      case "PutSecretValue": {
        const versionStages = [this.#pick(["AWSCURRENT", "AWSCURRENT", "next"])];
        return { secretId, ...value, versionStages };
      }
      case "UpdateSecret":
        return { secretId, ...(isVariant ? { clientRequestToken, kmsKeyId: this.#key() } : value) };
      case "UpdateSecretVersionStage": {
        const current = this.#stage.view.secret(secretId)?.labels.get("AWSCURRENT");
        const next = { secretId, ...value, versionStages: ["next"] };
        if (current) await client.putSecretValue(next).catch(unlessRefused);
        return {
          secretId,
          versionStage: "AWSCURRENT",
          moveToVersionId: clientRequestToken,
          removeFromVersionId: current,
        };
      }
      case "DeleteSecret":
        return { secretId, forceDeleteWithoutRecovery: isVariant };
      case "TagResource":
        return { secretId, tags: definitionTags };
      case "UntagResource":
        return isVariant
          ? { secretId, tagKeys: [teamTag.key], rejectBreaks: true }
          : { secretId, tagKeys: ["holdfast:environment"] };
      case "ChangeSecrets":
        return {
          clientRequestToken,
          changes: [this.#change(secretId), this.#change(this.#name())],
        };
      case "ApproveProposal": {
        const change = isVariant
          ? { action: "delete" }
          : { action: "update", versions: [{ secretString: value.secretString }] };
        const proposal = {
          folder: secretId.replace(/[^/]*$/, ""),
          reason: "Why",
          changes: [{ name: secretId, ...change }],
        };
        const created = await client.createProposal(proposal).catch(unlessRefused);
        return { proposalId: created?.proposal?.proposalId };
      }
      case "RotateSecret":
        return {
          secretId: this.#pick([secretId, `${prefix}shared/db`, `${prefix}shared/JSON`]),
          clientRequestToken,
          rotationLambdaArn: randomValueArn,
          rotationRules: { automaticallyAfterDays: 30 },
          rotateImmediately: isVariant,
        };
      default:
        return { ...(Reflect.get(drafts, operation) as Request), secretId };
    }
  }
}

function writersOf(operation: string): readonly WriterName[] {
  if (keyOperations.includes(operation)) return ["blind", "platform"];
  if (operation === "RecreateSecret") return ["blind"];
  // A rotation runs as the caller who configured it, and has to read the value.
  if (operation === "RotateSecret") return ["manager", "sources"];
  return ["manager", "manager", "developer", "sources", "blind"];
}
