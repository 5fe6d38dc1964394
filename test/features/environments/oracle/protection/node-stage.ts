// A whole node, which takes concurrent writes through gRPC, AWS's APIs and the console.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import * as kms from "@aws-sdk/client-kms";
import * as secretsManager from "@aws-sdk/client-secrets-manager";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import type { DevNode } from "../../../../cli/dev-node.ts";
import { until } from "../../../../support/waiting.ts";
import { connectToKms } from "../../../encryption/kms-client.ts";
import { requestConsole } from "../../../sign-in/console-request.ts";
import { Caller } from "../clients.ts";
import { allRights } from "../model.ts";
import { writeWith, type Credentials, type Outcome, type Stage, type Write } from "./stage.ts";

export function isAwsOperation(operation: string): boolean {
  return `${operation}Command` in secretsManager || `${operation}Command` in kms;
}

/** The AWS SDK spells every field with a capital. */
function capitalized(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(capitalized);
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([key, each]) => [
    key.replace(/^./, (first) => first.toUpperCase()).replace(/LambdaArn$/, "LambdaARN"),
    capitalized(each),
  ]);
  return Object.fromEntries(entries);
}

/** AWS's errors have no code of Holdfast's, so only the advice marks a rejection. */
function failure(message: string): Outcome {
  return { kind: message.includes("--override-protection") ? "rejected" : "failed", message };
}

export class NodeStage implements Stage, Disposable {
  readonly apis = ["gRPC", "AWS", "console"] as const;
  readonly hasLeases = false;
  readonly #node: DevNode;
  readonly #callers = new Map<Credentials, Caller>();
  readonly #cookies = new Map<Credentials, string | undefined>();
  readonly #rotated = new Set<string>();

  constructor(node: DevNode) {
    this.#node = node;
  }

  get view(): Stage["view"] {
    return this.#node.services.group.view;
  }

  client(credentials?: Credentials): HoldfastClient {
    return credentials ? this.#callerWith(credentials).grpc : this.#node.client;
  }

  async write(write: Write): Promise<Outcome> {
    const { api, writer, operation, request } = write;
    if (operation === "RotateSecret") this.#rotated.add(String(request["secretId"]));
    if (api === "gRPC") return writeWith(this.client(writer), write);
    assert.ok(writer);
    if (api === "console") return this.#post(writer, write);
    return this.#sendToAws(writer, write).then(
      () => ({ kind: "accepted" }),
      (error: unknown) => failure(String(error)),
    );
  }

  finishRotations(): Promise<void> {
    return until("the rotations end", () =>
      [...this.#rotated].every((name) => {
        const run = this.view.secret(name)?.rotation?.run;
        return run?.state !== "running" || run.problem !== undefined;
      }),
    );
  }

  #callerWith(credentials: Credentials): Caller {
    const { token, accessKeyId = "", secretAccessKey = "" } = credentials;
    const variables = {
      HOLDFAST_TOKEN: token,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
    };
    const caller = this.#callers.get(credentials) ?? new Caller(this.#node, variables, allRights);
    this.#callers.set(credentials, caller);
    return caller;
  }

  async #sendToAws(writer: Credentials, { operation, request }: Write): Promise<void> {
    const input = capitalized(request) as never;
    const name = `${operation}Command`;
    if (name in secretsManager) {
      const Command = secretsManager[name as "DeleteSecretCommand"];
      await this.#callerWith(writer).sdk.send(new Command(input));
      return;
    }
    const { accessKeyId, secretAccessKey } = writer;
    assert.ok(accessKeyId && secretAccessKey);
    const Command = kms[name as "DeleteAliasCommand"];
    await connectToKms(this.#node, { accessKeyId, secretAccessKey }).send(new Command(input));
  }

  async #post(writer: Credentials, { operation, request }: Write): Promise<Outcome> {
    const { environment } = this.#node;
    const { port } = new URL(String(environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"]));
    const cert = readFileSync(String(environment["HOLDFAST_CA_FILE"]), "utf8");
    const site = { httpsPort: Number(port), tls: { cert, key: "" } };
    if (!this.#cookies.has(writer)) {
      const headers = { authorization: `Bearer ${writer.token}` };
      const response = await requestConsole(site, "/console/api/sign-in", { headers });
      this.#cookies.set(writer, response.headers["set-cookie"]?.[0]?.split(";")[0]);
    }
    const { status, text } = await requestConsole(site, `/console/api/call/${operation}`, {
      headers: { cookie: this.#cookies.get(writer) },
      body: JSON.stringify(request),
    });
    return status === 200 ? { kind: "accepted" } : failure(text);
  }

  [Symbol.dispose](): void {
    for (const caller of this.#callers.values()) caller.close();
  }
}
