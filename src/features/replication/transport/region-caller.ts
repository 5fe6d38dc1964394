// Calls other regions over HTTPS, trying a region's nodes in turn until one responds for it.
import type { IncomingMessage } from "node:http";
import { Agent, request as httpsRequest } from "node:https";
import {
  describeRefusal,
  RefusedError,
  type Refusal,
  type RefusalCode,
} from "../../../contract/errors/errors.ts";
import type { PeerCertificates } from "../../../core/consensus/peers/peer-identity.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import {
  decodeLinkResponse,
  encodeLinkRequest,
  type LinkResponse,
  type LinkCall,
  type LinkRequest,
  RegionUnreachable,
  type RegionWire,
} from "../region-wire.ts";
import { namesRegion } from "../receiving/serve-link-call.ts";

/** A region's addresses, and the identity that its nodes must prove. */
export type RegionAddress = Pick<KnownRegion, "region" | "clusterId" | "authority" | "addresses">;

/** The response timeouts for one node. */
export interface ResponseTimeouts {
  readonly usualMs: number;
  /** For a comparison, the node reads all of its secrets, of which there may be a million. */
  readonly comparisonMs: number;
}

const defaultTimes: ResponseTimeouts = { usualMs: 10_000, comparisonMs: 600_000 };
const maxResponseBytes = 4 * 1_048_576;
/** The errors after which another node of the region may still serve the call. */
const notThere: ReadonlySet<RefusalCode> = new Set(["no_leader", "node_locked", "timed_out"]);

export class RegionCaller implements RegionWire, Disposable {
  readonly #certificates: PeerCertificates;
  readonly #agents = new Map<string, Agent>();
  /** For each region, the address that last responded successfully. */
  readonly #responding = new Map<string, string>();
  readonly #times: ResponseTimeouts;
  #isClosed = false;

  constructor(certificates: PeerCertificates, times = defaultTimes) {
    this.#certificates = certificates;
    this.#times = times;
    certificates.onReplaced?.(() => {
      for (const agent of this.#agents.values()) retire(agent);
      this.#agents.clear();
    });
  }

  async ask<Call extends LinkCall>(
    region: RegionAddress,
    call: Call,
    request: LinkRequest<Call>,
  ): Promise<LinkResponse<Call>> {
    const body = encodeLinkRequest(call, request);
    const last = this.#responding.get(region.region);
    const addresses = [...region.addresses].sort(
      (one, other) => Number(other === last) - Number(one === last),
    );
    const reasons: string[] = [];
    for (const address of addresses) {
      const response = await this.#requestAt(region, address, { call, body });
      if (response instanceof Uint8Array) {
        this.#responding.set(region.region, address);
        return decodeLinkResponse(call, response);
      }
      reasons.push(response);
    }
    const reason = reasons.length === 0 ? "it has announced no address" : reasons.join("; ");
    throw new RegionUnreachable(`${region.region} is unreachable: ${reason}`);
  }

  /** Fails all calls in flight. */
  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const agent of this.#agents.values()) agent.destroy();
  }

  /** Returns the response body, or the reason to try another node. Throws a final rejection. */
  async #requestAt(
    region: RegionAddress,
    address: string,
    request: Request,
  ): Promise<Uint8Array | string> {
    let response: Reply;
    try {
      response = await this.#send(region, address, request);
    } catch (error) {
      return `${address}: ${error instanceof Error ? error.message : String(error)}`;
    }
    if (response.http === 200) return response.body;
    const refusal = refusalIn(response.body);
    if (refusal === undefined) return `${address}: it returned HTTP ${response.http}`;
    if (!notThere.has(refusal.code)) throw new RefusedError(refusal);
    return `${address}: ${describeRefusal(refusal)}`;
  }

  async #send(region: RegionAddress, address: string, request: Request): Promise<Reply> {
    const [{ call, body }, { usualMs, comparisonMs }] = [request, this.#times];
    if (this.#isClosed) throw new Error("this node is stopping");
    const sent = httpsRequest(`https://${address}/${call}`, {
      method: "POST",
      agent: this.#agentFor(region),
      headers: { "content-length": body.length },
      signal: AbortSignal.timeout(["compare", "reads"].includes(call) ? comparisonMs : usualMs),
    });
    const response = await new Promise<IncomingMessage | undefined>((resolve, reject) => {
      sent.on("response", resolve).end(body);
      sent.on("error", (error: NodeJS.ErrnoException) => {
        if (sent.reusedSocket && error.code === "ECONNRESET") resolve(undefined);
        else reject(error);
      });
    });
    // A reset of a reused connection says nothing about the node, so retry. Every call is safe to
    // repeat: a batch that was already accepted is rejected as out of order.
    if (response === undefined) return this.#send(region, address, request);
    const chunks: Buffer[] = [];
    let length = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      if ((length += chunk.length) > maxResponseBytes) throw new Error("the response is too long");
      chunks.push(chunk);
    }
    return { http: response.statusCode ?? 0, body: Buffer.concat(chunks) };
  }

  #agentFor(region: RegionAddress): Agent {
    const key = `${region.region} ${region.clusterId} ${region.authority}`;
    const known = this.#agents.get(key);
    if (known !== undefined) return known;
    const { cert, key: privateKey } = this.#certificates;
    const agent = new Agent({
      keepAlive: true,
      maxSockets: 4,
      ca: region.authority,
      cert,
      key: privateKey,
      minVersion: "TLSv1.3",
      // Ignore the host name: the certificate's only URI identifies its owner.
      checkServerIdentity: (_host, { subjectaltname }) =>
        namesRegion(subjectaltname, region)
          ? undefined
          : new Error(`its certificate is not that of a node of ${region.region}`),
    });
    this.#agents.set(key, agent);
    return agent;
  }
}

/** Lets calls in flight finish, and keeps new calls off the agent's old connections. */
function retire(agent: Agent): void {
  agent.maxFreeSockets = 0;
  for (const socket of Object.values(agent.freeSockets).flatMap((free) => free ?? [])) {
    socket.destroy();
  }
}

type Request = Readonly<{ call: LinkCall; body: Uint8Array }>;

interface Reply {
  readonly http: number;
  readonly body: Uint8Array;
}

function refusalIn(body: Uint8Array): Refusal | undefined {
  try {
    const refusal = JSON.parse(Buffer.from(body).toString("utf8")) as Partial<Refusal>;
    // Validate by formatting: an error code from a newer release has no message here, and throws.
    if (refusal.code !== undefined && refusal.facts !== undefined) {
      describeRefusal(refusal as Refusal);
      return refusal as Refusal;
    }
  } catch {
    // Not an error that this release knows. The caller reports only the HTTP status.
  }
  return undefined;
}
