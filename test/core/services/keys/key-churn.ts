// A region in memory whose keys are rotated, and whose values are rewrapped, while a search waits.
import { setImmediate as nextTurn } from "node:timers/promises";
import { requireKeyring } from "../../../../src/core/services/deps.ts";
import { rewrapSome } from "../../../../src/core/services/keys/rewrap.ts";
import { Random } from "../../../nemesis/random.ts";
import { callOn } from "../access/known-user.ts";
import type { ServiceNode } from "../service-node.ts";

export class KeyChurn {
  /** Counts the rotations whose rewrap has ended. */
  rotations = 0;
  readonly #node: ServiceNode;
  readonly #keyId: string;
  readonly #random: Random;

  /**
   * From now on, each read of a range takes some turns of the event loop, as on a disk. Each time
   * slice is over as soon as it begins, so a search also waits wherever a long one would.
   */
  constructor(node: ServiceNode, keyId: string, seed: number) {
    this.#node = node;
    this.#keyId = keyId;
    this.#random = new Random(seed);
    const { view } = node.group;
    view.indexed = this.#delayed(view.indexed.bind(view));
    view.namesByOrder = this.#delayed(view.namesByOrder.bind(view));
    view.records = this.#delayed(view.records.bind(view));
    const monotonicMs = node.clock.monotonicMs.bind(node.clock);
    let spentMs = 0;
    node.clock.monotonicMs = () => monotonicMs() + (spentMs += 2);
  }

  /** Rotates the given key and the default key until `work` has ended. */
  async during<Result>(work: () => Promise<Result>): Promise<Result> {
    const state = { isOver: false };
    const working = work().finally(() => (state.isOver = true));
    const rotating = (async () => {
      await nextTurn();
      while (!state.isOver) {
        await this.#rotate();
        await nextTurn();
      }
    })();
    await Promise.allSettled([working, rotating]);
    await rotating;
    return working;
  }

  async #rotate(): Promise<void> {
    const own = { keyId: this.#keyId, destroyRetired: this.#random.isTrue(0.7) };
    // The default key keeps every version, so it would reach their limit in a long run.
    const isDefault = this.rotations < 60 && this.#random.isTrue(0.4);
    const request = isDefault ? { keyId: "alias/aws/secretsmanager" } : own;
    await this.#node.call("RotateKeyOnDemand", request);
    await rewrapAll(this.#node);
    this.rotations += 1;
  }

  #delayed<Range, Page>(read: (range: Range) => Promise<Page>): (range: Range) => Promise<Page> {
    return async (range) => {
      const page = await read(range);
      for (let turns = this.#random.below(4); turns > 0; turns -= 1) await nextTurn();
      return page;
    };
  }
}

/** Does what the leader's job does after a key's rotation. */
export async function rewrapAll(node: ServiceNode): Promise<void> {
  const keyring = requireKeyring(node.parts.keys);
  for (let isMore = true; isMore;) isMore = await rewrapSome({ ...callOn(node), keyring });
}
