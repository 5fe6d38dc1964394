// Starts the features of a node in the order of their list, and stops them in the opposite order.
import type { Handlers } from "../services/operation-call.ts";
import { type Running, type NodeParts, type Feature, extend } from "./feature.ts";
import { assert } from "../../base/assert.ts";

export class RunningFeatures {
  /** Complete once `start` has returned. */
  readonly handlers: Handlers = {};
  readonly #started = new Map<object, Running>();

  start<Node extends NodeParts>(features: readonly Feature<Node>[], node: Node): void {
    for (const feature of features) {
      for (const needed of feature.needs ?? []) {
        assert(this.#started.has(needed), `${feature.name} is listed after ${needed.name}`);
      }
      const running = feature.start(node);
      Object.assign(this.handlers, running.handlers);
      extend(node.services.extensions, running.hooks);
      this.#started.set(feature, running);
    }
  }

  readonly providedBy: NodeParts["providedBy"] = (feature) => {
    const provided = this.#started.get(feature)?.provides;
    assert(provided !== undefined, "a feature takes only from those that it needs");
    return provided as never;
  };

  /** What the features add at one extension point. */
  all<Point extends keyof Running>(point: Point): readonly NonNullable<Running[Point]>[] {
    const added = [...this.#started.values()].map((each) => each[point]);
    return added.filter((each): each is NonNullable<Running[Point]> => each !== undefined);
  }

  /** The fields that the features add to a response. */
  fields<Point extends "status" | "health" | "report">(
    point: Point,
  ): ReturnType<NonNullable<Running[Point]>> {
    return Object.assign({}, ...this.all(point).map((read) => read())) as never;
  }

  async listen(): Promise<void> {
    for (const listen of this.all("listen")) await listen();
  }

  async beforeStop(): Promise<void> {
    for (const step of this.all("beforeStop").toReversed()) await step();
  }

  /** The steps begin in order and run together, because each may wait out a deadline. */
  async stop(step: "close" | "finish"): Promise<void> {
    await Promise.all(
      this.all(step)
        .toReversed()
        .map(async (each) => each()),
    );
  }
}
