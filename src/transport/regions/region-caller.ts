// Asks other regions over the network: one node after the other, until one answers for its region.
import { Agent, request as httpsRequest } from "node:https";
import {
  describeRefusal,
  RefusedError,
  type Refusal,
  type RefusalCode,
} from "../../contract/errors/errors.ts";
import type { PeerCertificates } from "../../consensus/peers/peer-identity.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import {
  decodeLinkAnswer,
  encodeLinkRequest,
  type LinkAnswer,
  type LinkCall,
  type LinkRequest,
  RegionUnreachable,
  type RegionWire,
} from "../../replication/region-wire.ts";
import { namesRegion } from "../../replication/receiving/answer-link.ts";

/** Whom to ask, and by what it is recognised. */
export type RegionAddress = Pick<KnownRegion, "region" | "clusterId" | "authority" | "addresses">;

/** How long a node may take to answer. */
export interface AnswerTimes {
  readonly usualMs: number;
  /** It reads all of its secrets for that, and there may be a million of them. */
  readonly comparisonMs: number;
}

const defaultTimes: AnswerTimes = { usualMs: 10_000, comparisonMs: 600_000 };
const answerBytesMost = 4 * 1_048_576;
/** Another node of the region may do it. */
const notThere: ReadonlySet<RefusalCode> = new Set(["no_leader", "node_locked", "timed_out"]);

export class RegionCaller implements RegionWire, Disposable {
  readonly #certificates: PeerCertificates;
  readonly #agents = new Map<string, Agent>();
  /** Of each region, the address that answered last. */
  readonly #answering = new Map<string, string>();
  readonly #times: AnswerTimes;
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
  ): Promise<LinkAnswer<Call>> {
    const body = encodeLinkRequest(call, request);
    const last = this.#answering.get(region.region);
    const addresses = [...region.addresses].sort(
      (one, other) => Number(other === last) - Number(one === last),
    );
    const reasons: string[] = [];
    for (const address of addresses) {
      const answer = await this.#askAt(region, address, { call, body });
      if (answer instanceof Uint8Array) {
        this.#answering.set(region.region, address);
        return decodeLinkAnswer(call, answer);
      }
      reasons.push(answer);
    }
    const reason = reasons.length === 0 ? "it has announced no address" : reasons.join("; ");
    throw new RegionUnreachable(`${region.region} is unreachable: ${reason}`);
  }

  /** Whoever waits for an answer is told that there is none. */
  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const agent of this.#agents.values()) agent.destroy();
  }

  /** The answer, or why another node is to be asked. Throws a definite refusal. */
  async #askAt(
    region: RegionAddress,
    address: string,
    asked: { readonly call: LinkCall; readonly body: Uint8Array },
  ): Promise<Uint8Array | string> {
    let answer: Answer;
    try {
      answer = await this.#send(region, address, asked);
    } catch (error) {
      return `${address}: ${error instanceof Error ? error.message : String(error)}`;
    }
    if (answer.http === 200) return answer.body;
    const refusal = refusalIn(answer.body);
    if (refusal === undefined) return `${address}: it returned HTTP ${answer.http}`;
    if (!notThere.has(refusal.code)) throw new RefusedError(refusal);
    return `${address}: ${describeRefusal(refusal)}`;
  }

  #send(
    region: RegionAddress,
    address: string,
    { call, body }: { readonly call: LinkCall; readonly body: Uint8Array },
  ): Promise<Answer> {
    const { usualMs, comparisonMs } = this.#times;
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new Error("this node is stopping");
      const sent = httpsRequest(`https://${address}/${call}`, {
        method: "POST",
        agent: this.#agentFor(region),
        headers: { "content-length": body.length },
        signal: AbortSignal.timeout(["compare", "reads"].includes(call) ? comparisonMs : usualMs),
      });
      let hasAnswer = false;
      sent.on("error", (error: NodeJS.ErrnoException) => {
        // A connection that was kept has broken, which says nothing about the node. Every call may
        // come twice: a parcel that was taken is refused as out of order.
        const isStale = sent.reusedSocket && !hasAnswer && error.code === "ECONNRESET";
        if (isStale) resolve(this.#send(region, address, { call, body }));
        else reject(error);
      });
      sent.on("response", (response) => {
        hasAnswer = true;
        const chunks: Buffer[] = [];
        let length = 0;
        response.on("data", (chunk: Buffer) => {
          length += chunk.length;
          if (length > answerBytesMost) sent.destroy(new Error("the response is too long"));
          else chunks.push(chunk);
        });
        response.on("error", reject);
        response.on("end", () => {
          resolve({ http: response.statusCode ?? 0, body: Buffer.concat(chunks) });
        });
      });
      sent.end(body);
    });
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
      // The host name means nothing: the one URI of the certificate says whose it is.
      checkServerIdentity: (_host, { subjectaltname }) =>
        namesRegion(subjectaltname, region)
          ? undefined
          : new Error(`its certificate is not that of a node of ${region.region}`),
    });
    this.#agents.set(key, agent);
    return agent;
  }
}

/** Calls under way end as they would, and none begins on a connection of before. */
function retire(agent: Agent): void {
  agent.maxFreeSockets = 0;
  for (const socket of Object.values(agent.freeSockets).flatMap((free) => free ?? [])) {
    socket.destroy();
  }
}

interface Answer {
  readonly http: number;
  readonly body: Uint8Array;
}

function refusalIn(body: Uint8Array): Refusal | undefined {
  try {
    const refusal = JSON.parse(Buffer.from(body).toString("utf8")) as Partial<Refusal>;
    // Checked by describing it: a code of a newer release has no sentence here.
    if (refusal.code !== undefined && refusal.facts !== undefined) {
      describeRefusal(refusal as Refusal);
      return refusal as Refusal;
    }
  } catch {
    // Not one that this release knows: all that can be said is that it did not answer.
  }
  return undefined;
}
