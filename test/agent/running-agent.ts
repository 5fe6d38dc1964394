// `holdfast agent` as a real process, on a free port.
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { request, type IncomingMessage, type RequestOptions } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { Background, holdfast } from "../cli/background.ts";

export const ssrfHeader = { "X-Aws-Parameters-Secrets-Token": "local-token" };

export interface Answer {
  readonly status: number | undefined;
  readonly body: string;
  readonly headers: IncomingMessage["headers"];
}

export class RunningAgent extends Background {
  readonly port: number;
  readonly folder: string;

  private constructor(folder: string, port: number, environment: object) {
    const variables = { AWS_TOKEN: "local-token", ...environment };
    super([...holdfast, "agent", "--config", "agent.toml"], variables, folder);
    this.port = port;
    this.folder = folder;
  }

  /** In a new folder below `parent`. It may not be listening yet. */
  static async launch(parent: string, environment: object, toml = ""): Promise<RunningAgent> {
    const folder = mkdtempSync(join(parent, "agent-"));
    const [port = 0] = await findFreePorts(1);
    writeFileSync(join(folder, "agent.toml"), `http_port = ${port}\n${toml}`);
    return new RunningAgent(folder, port, environment);
  }

  static async start(parent: string, environment: object, toml = ""): Promise<RunningAgent> {
    const agent = await RunningAgent.launch(parent, environment, toml);
    try {
      await agent.prints(/The agent has started/);
      return agent;
    } catch (error) {
      await agent[Symbol.asyncDispose]();
      throw error;
    }
  }

  async get(path: string, options: RequestOptions = {}): Promise<Answer> {
    const usual = { host: "127.0.0.1", port: this.port, agent: false, headers: ssrfHeader };
    const sent = request({ ...usual, path, ...options }).end();
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  }

  /** The value, or the status and the type of the error. */
  async value(idAndQuery: string): Promise<string> {
    const { status, body } = await this.get(`/v1/${idAndQuery}`);
    const parsed = JSON.parse(body) as { SecretString?: string; __type: string };
    return parsed.SecretString ?? `${status ?? ""} ${parsed.__type}`;
  }
}
