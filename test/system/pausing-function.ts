// The functions that holdfast brings along, run outside the region as a team's own would be. They
// stand still where a test says, so that it can end whatever it likes at that very point.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { HoldfastError } from "../../src/client/call-errors.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import type {
  RotationFunction,
  SecretsPort,
} from "../../src/features/rotation/functions/rotation-function.ts";
import type { RotationStep } from "../../src/core/secrets/rotation.ts";
import type { Point } from "../features/rotation/scripted-rotation.ts";

interface StepEvent {
  readonly Step: `${RotationStep}Secret`;
  readonly SecretId: string;
  readonly ClientRequestToken: string;
  readonly RotationToken: string;
}

/** What becomes of a call that stood still: its process died, or it never noticed anything. */
export type Fate = "dies" | "goes on";

interface Pause {
  readonly point: Point;
  readonly fate: Promise<Fate>;
}

class DiedError extends Error {}

export class PausingFunctions implements AsyncDisposable {
  readonly #client: HoldfastClient;
  readonly #function: RotationFunction;
  readonly #servers: Server[] = [];
  /** By the ARN of the secret. */
  readonly #pauses = new Map<string, Pause>();
  #decide: (fate: Fate) => void = () => undefined;

  constructor(client: HoldfastClient, run: RotationFunction) {
    this.#client = client;
    this.#function = run;
  }

  /** Gives its ARN. Each is at an address of its own: a leader gives no host all its turns. */
  async register(name: string): Promise<string> {
    const server = createServer((request, response) => void this.#serve(request, response));
    this.#servers.push(server);
    const host = `127.0.0.${this.#servers.length}`;
    await once(server.listen(0, host), "listening");
    const { port } = server.address() as AddressInfo;
    const url = `http://${host}:${port}/2015-03-31/functions/function/invocations`;
    const { arn } = await this.#client.registerRotationFunction({ name, url });
    assert.ok(arn !== undefined);
    return arn;
  }

  /** Each secret's next rotation stands still at its point. */
  standAt(points: ReadonlyMap<string, Point>): void {
    const fate = new Promise<Fate>((resolve) => (this.#decide = resolve));
    for (const [arn, point] of points) this.#pauses.set(arn, { point, fate });
  }

  get areAllStanding(): boolean {
    return this.#pauses.size === 0;
  }

  /** Of all that stand still. */
  decide(fate: Fate): void {
    this.#decide(fate);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers) {
      server.closeAllConnections();
      await once(server.close(), "close");
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const event = JSON.parse(await text(request)) as StepEvent;
    try {
      await this.#run(event);
      response.end("null");
    } catch (error) {
      if (error instanceof DiedError) {
        response.destroy();
        return;
      }
      const errorMessage = error instanceof Error ? error.message : "";
      response.setHeader("x-amz-function-error", "Unhandled");
      response.end(JSON.stringify({ errorType: errorMessage || "Error", errorMessage }));
    }
  }

  async #run(event: StepEvent): Promise<void> {
    const step = event.Step.replace("Secret", "") as RotationStep;
    await this.#pass(event.SecretId, `before ${step}`);
    await this.#function[event.Step]({
      secretArn: event.SecretId,
      clientRequestToken: event.ClientRequestToken,
      signal: new AbortController().signal,
      secrets: secretsOver(this.#client, event),
    });
    await this.#pass(event.SecretId, `after ${step}`);
  }

  async #pass(arn: string, point: Point): Promise<void> {
    const pause = this.#pauses.get(arn);
    if (pause?.point !== point) return;
    this.#pauses.delete(arn);
    if ((await pause.fate) === "dies") throw new DiedError();
  }
}

/** What AWS's functions ask of Secrets Manager, asked of a region. */
function secretsOver(client: HoldfastClient, event: StepEvent): SecretsPort {
  const { SecretId: secretId, RotationToken: rotationToken } = event;
  return {
    async getSecretValue(whose, selection = {}) {
      try {
        return (await client.getSecretValue({ secretId: whose, ...selection })).secretString;
      } catch (error) {
        const isAbsent = error instanceof HoldfastError && error.awsType.startsWith("ResourceNot");
        if (isAbsent) return undefined;
        throw error;
      }
    },
    async putSecretValue(clientRequestToken, secretString, versionStages) {
      const version = { clientRequestToken, secretString, versionStages, rotationToken };
      await client.putSecretValue({ secretId, ...version });
    },
    async describeVersions() {
      const { versionIdsToStages } = await client.describeSecret({ secretId });
      return new Map(Object.entries(versionIdsToStages));
    },
    async updateVersionStage(change) {
      await client.updateSecretVersionStage({ secretId, ...change });
    },
    async getRandomPassword(wish) {
      return (await client.getRandomPassword(wish)).randomPassword ?? "";
    },
  };
}
