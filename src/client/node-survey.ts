// Keeps a client on the nodes that are near and respond. It probes them before the first call,
// after a failure, when a response is overdue, and once a minute while the client is in use.
import { later, type Clock } from "../base/clock.ts";
import { responding } from "../base/nearby-addresses.ts";
import type { Routes } from "./routes.ts";

const surveyEveryMs = 60_000;
/** A call that takes this long makes the client check whether its node is silent. */
const overdueMs = 500;

/** Resolves to undefined if the node does not say. */
type HasLeader<Node> = (node: Node) => Promise<boolean | undefined>;

export class NodeSurvey<Node extends { readonly endpoint: string }> {
  readonly #routes: Routes<Node>;
  readonly #clock: Clock;
  readonly #hasLeader: HasLeader<Node>;
  #surveyedAt = -Infinity;
  #near: readonly Node[] = [];
  #survey: Promise<void> | undefined;
  #rollCall: Promise<readonly Node[]> | undefined;

  constructor(routes: Routes<Node>, clock: Clock, hasLeader: HasLeader<Node>) {
    this.#hasLeader = hasLeader;
    this.#routes = routes;
    this.#clock = clock;
  }

  /** Returns a promise if the choice of a node should wait for a survey. */
  refresh(mostMs: number): Promise<void> | undefined {
    const { candidates } = this.#routes;
    if (candidates.length < 2) return undefined;
    const hasNear = this.#near.some((node) => candidates.includes(node));
    const hasLostNear = !hasNear && this.#near.length > 0;
    if (hasLostNear || this.#clock.monotonicMs() - this.#surveyedAt >= surveyEveryMs) {
      this.#survey ??= probed(candidates, "nearest").then((near) => {
        [this.#near, this.#surveyedAt, this.#survey] = [near, this.#clock.monotonicMs(), undefined];
        this.#routes.prefer(near);
      });
    }
    const survey = this.#survey;
    if (hasNear || survey === undefined) return undefined;
    return new Promise((resolve) => void survey.then(later(mostMs, resolve)).then(resolve));
  }

  /** Resolves as `call` does, or to undefined once another node can serve and its own cannot. */
  unlessSilent<Result>(node: Node, call: Promise<Result>): Promise<Result | undefined> {
    if (this.#routes.size < 2) return call;
    return new Promise((resolve, reject) => {
      const cancel = later(overdueMs, () => {
        this.#rollCall ??= this.#serving().finally(() => (this.#rollCall = undefined));
        void this.#rollCall.then((alive) => {
          if (alive.length > 0 && !alive.includes(node)) resolve(undefined);
        });
      });
      void call.then(resolve, reject).then(cancel);
    });
  }

  /** A node that is cut off from its peers still responds to probes, but has no leader. */
  async #serving(): Promise<readonly Node[]> {
    const alive = await probed(this.#routes.nodes, "all");
    const led = await Promise.all(alive.map(this.#hasLeader));
    return led.includes(true) ? alive.filter((_, at) => led[at] !== false) : alive;
  }
}

async function probed<Node extends { readonly endpoint: string }>(
  nodes: readonly Node[],
  which: "all" | "nearest",
): Promise<readonly Node[]> {
  const found = await responding(
    nodes.map(({ endpoint }) => endpoint),
    which,
  );
  return nodes.filter(({ endpoint }) => found.includes(endpoint));
}
