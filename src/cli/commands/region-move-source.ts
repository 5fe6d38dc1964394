// Keeps the requests of a planned move going to the region that gives up its secrets.
//
// A move takes several requests, and the active region changes with the first. A load balancer then
// follows, and sends the next request to the successor, which cannot fetch the secrets that are
// left. They would stay unwritable behind the balancer. So once the endpoint leads to another
// region, the requests go directly to the nodes of the first one.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { attempt } from "../core/attempt.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";

type Request<Response> = (client: HoldfastClient) => Promise<Response>;

interface SourceDeps {
  readonly client: HoldfastClient;
  readonly self: Command;
  readonly deadlineMs: number;
}

export class MoveSource implements Disposable {
  readonly #deps: SourceDeps;
  readonly #region: string | undefined;
  readonly #addresses: readonly string[];
  #direct: HoldfastClient | undefined;

  private constructor(deps: SourceDeps, region: string | undefined, addresses: readonly string[]) {
    this.#deps = deps;
    this.#region = region;
    this.#addresses = addresses;
  }

  /** Notes which region the endpoint leads to, before anything moves. */
  static async open(deps: SourceDeps): Promise<MoveSource> {
    const { region, members } = await deps.client.status();
    const addresses = members.flatMap(({ grpcAddress }) => grpcAddress ?? []);
    return new MoveSource(deps, region, addresses);
  }

  /**
   * Sends one request, which must be safe to repeat. `isFromSource` says whether only the source
   * could have given a response. After any other response or an error, the endpoint is checked.
   */
  async send<Response>(
    request: Request<Response>,
    isFromSource: (response: Response) => boolean,
  ): Promise<Response> {
    if (this.#direct !== undefined) return this.#sendDirectly(request);
    let response: Response;
    try {
      response = await request(this.#deps.client);
    } catch (error) {
      const hasMoved = isCallError(error) && (await this.#locateEndpoint()) === "other region";
      if (hasMoved) return this.#sendDirectly(request);
      throw error;
    }
    const isTrusted = isFromSource(response) || (await this.#locateEndpoint()) === "source";
    return isTrusted ? response : this.#sendDirectly(request);
  }

  [Symbol.dispose](): void {
    this.#direct?.close();
  }

  async #locateEndpoint(): Promise<"source" | "other region" | "unknown"> {
    try {
      const { region } = await this.#deps.client.status();
      return region === this.#region ? "source" : "other region";
    } catch (error) {
      if (isCallError(error)) return "unknown";
      throw error;
    }
  }

  async #sendDirectly<Response>(request: Request<Response>): Promise<Response> {
    const { self, deadlineMs } = this.#deps;
    if (this.#direct === undefined) {
      // A token that came through a pipe cannot be read again.
      const options = attempt(() => clientOptionsOf(self));
      if (options === undefined || this.#addresses.length === 0) throw this.#unfinished();
      const endpoints = this.#addresses;
      this.#direct = await connect({ ...options, endpoints, otherRegions: [], deadlineMs });
    }
    try {
      return await request(this.#direct);
    } catch (error) {
      throw isCallError(error) && error.code === "unreachable" ? this.#unfinished() : error;
    }
  }

  #unfinished(): CommandFailure {
    const region = String(this.#region);
    return new CommandFailure(
      "move_unfinished",
      `The load balancer has followed the move, but secrets may be left in ${region}, whose nodes this command cannot reach`,
      `Nobody can change those secrets through the balancer. Run this command again now, with --endpoint set to a node of ${region}.`,
    );
  }
}
