// Checks a node's health on its HTTPS port, trusting only its region's CA.
import { Agent, request } from "node:https";
import * as z from "zod";

const healthSchema = z.object({
  nodeId: z.string(),
  region: z.string(),
  role: z.enum(["leader", "follower", "candidate"]),
  term: z.number(),
  leader: z.string().nullish(),
  locked: z.boolean(),
  applied: z.number(),
  /** The node's member role (such as voter). Absent while it knows of none. */
  standing: z.string().nullish(),
});

/** The response of `/healthz`. */
export type NodeHealth = z.infer<typeof healthSchema>;

/** Checks the nodes of one region over keep-alive connections. */
export class HealthProbe implements Disposable {
  readonly #agent: Agent;

  /** `ca`: the CA certificate in PEM format. */
  constructor(ca: string) {
    this.#agent = new Agent({ ca, keepAlive: true });
  }

  /** Returns undefined if the node does not respond in time or the response is malformed. */
  async health(https: string, timeoutMs: number): Promise<NodeHealth | undefined> {
    const response = await this.#get(`${https}/healthz`, timeoutMs);
    if (response === undefined) return undefined;
    const parsed = healthSchema.safeParse(parseJson(response.body));
    return parsed.success ? parsed.data : undefined;
  }

  async isReady(https: string, timeoutMs: number): Promise<boolean> {
    const response = await this.#get(`${https}/readyz`, timeoutMs);
    return response?.status === 200;
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  #get(url: string, timeoutMs: number): Promise<Reply | undefined> {
    return new Promise((settle) => {
      const asking = request(url, { agent: this.#agent, signal: AbortSignal.timeout(timeoutMs) });
      asking.on("error", () => {
        // An unreachable node is an expected result of a health check, not an error.
        settle(undefined);
      });
      asking.on("response", (response) => {
        let body = "";
        response.setEncoding("utf8");
        response.on("data", (piece: string) => (body += piece));
        response.on("error", () => {
          settle(undefined);
        });
        response.on("end", () => {
          settle({ status: response.statusCode ?? 0, body });
        });
      });
      asking.end();
    });
  }
}

interface Reply {
  readonly status: number;
  readonly body: string;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
